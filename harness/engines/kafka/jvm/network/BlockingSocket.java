package fencepost.network;

import fencepost.core.Simulation;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.SocketAddress;
import java.net.SocketException;
import java.net.SocketImpl;
import java.net.UnknownHostException;
import java.nio.ByteBuffer;
import java.util.HashMap;
import java.util.Map;

/** What stands behind a java.net.Socket or ServerSocket. Of its options, only SO_TIMEOUT and the sizes of the buffers have an effect. */
public final class BlockingSocket extends SocketImpl {
    private final Map<Integer, Object> options = new HashMap<>(Map.of(
        SO_TIMEOUT, 0, SO_SNDBUF, Port.BUFFER_BYTES, SO_RCVBUF, Port.BUFFER_BYTES, SO_LINGER, -1, IP_TOS, 0));
    /** A connected socket has the first, and a listening one the second. */
    private Endpoint endpoint;
    private Listener listener;

    public BlockingSocket() {}

    BlockingSocket(Endpoint endpoint) {
        this.endpoint = endpoint;
    }

    BlockingSocket(Listener listener) {
        this.listener = listener;
    }

    @Override
    protected void create(boolean isStream) {}

    @Override
    protected void connect(String host, int port) throws IOException {
        connect(new InetSocketAddress(host, port), 0);
    }

    @Override
    protected void connect(InetAddress host, int port) throws IOException {
        connect(new InetSocketAddress(host, port), 0);
    }

    @Override
    protected void connect(SocketAddress to, int timeoutMs) throws IOException {
        InetSocketAddress remote = (InetSocketAddress) to;
        if (remote.isUnresolved()) throw new UnknownHostException(remote.getHostString());
        endpoint = Endpoint.open();
        options.forEach(endpoint::setOption);
        endpoint.connect(remote);
        endpoint.await(endpoint::isAnswered, timeoutMs);
        endpoint.finishConnect();
    }

    /** Only `listen` shows whether this is a server's socket. A client's gets its port when it connects. */
    @Override
    protected void bind(InetAddress host, int port) {
        localport = port;
    }

    @Override
    protected void listen(int backlog) throws IOException {
        if (listener == null) listener = new Listener();
        options.forEach(listener::setOption);
        listener.bind(localport);
    }

    @Override
    protected void accept(SocketImpl accepted) throws IOException {
        listener.await(() -> listener.readyOperations() != 0, timeoutMs());
        ((BlockingSocket) accepted).endpoint = listener.accept();
    }

    @Override
    protected InputStream getInputStream() {
        return new InputStream() {
            @Override
            public int read() throws IOException {
                byte[] single = new byte[1];
                return read(single, 0, 1) < 0 ? -1 : single[0] & 0xff;
            }

            @Override
            public int read(byte[] into, int offset, int length) throws IOException {
                if (length == 0) return 0;
                endpoint.await(endpoint::isReadable, timeoutMs());
                return endpoint.read(ByteBuffer.wrap(into, offset, length));
            }
        };
    }

    @Override
    protected OutputStream getOutputStream() {
        return new OutputStream() {
            @Override
            public void write(int value) throws IOException {
                write(new byte[] {(byte) value}, 0, 1);
            }

            @Override
            public void write(byte[] from, int offset, int length) throws IOException {
                if (endpoint.isClosed()) throw new SocketException("Socket closed");
                endpoint.writeAll(ByteBuffer.wrap(from, offset, length));
            }
        };
    }

    @Override
    protected int available() {
        return endpoint.available();
    }

    @Override
    protected void shutdownInput() {}

    @Override
    protected void shutdownOutput() {
        endpoint.finish();
    }

    @Override
    protected void close() {
        if (port() != null) port().close();
    }

    @Override
    protected void sendUrgentData(int data) {
        Simulation.refuse("send urgent data");
    }

    @Override
    protected InetAddress getInetAddress() {
        return listener != null ? listener.local.getAddress() : endpoint.remote.getAddress();
    }

    @Override
    protected int getPort() {
        return endpoint.remote.getPort();
    }

    @Override
    protected int getLocalPort() {
        return port().local.getPort();
    }

    @Override
    public void setOption(int option, Object value) {
        options.put(option, value);
        if (port() != null) port().setOption(option, value);
    }

    @Override
    public Object getOption(int option) {
        return option == SO_BINDADDR ? port().local.getAddress() : options.getOrDefault(option, false);
    }

    private Port port() {
        return listener != null ? listener : endpoint;
    }

    private int timeoutMs() {
        return (Integer) options.get(SO_TIMEOUT);
    }
}
