package fencepost.network;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.net.SocketAddress;
import java.net.SocketException;
import java.net.SocketOption;
import java.nio.ByteBuffer;
import java.nio.channels.ClosedChannelException;
import java.nio.channels.NotYetConnectedException;
import java.nio.channels.SocketChannel;
import java.nio.channels.UnresolvedAddressException;
import java.nio.channels.spi.SelectorProvider;
import java.util.Arrays;
import java.util.Set;

/** A SocketChannel over an `Endpoint`. */
final class SimulatedChannel extends SocketChannel {
    final Endpoint endpoint;
    private Socket socket;

    SimulatedChannel(SelectorProvider provider, Endpoint endpoint) {
        super(provider);
        this.endpoint = endpoint;
    }

    @Override
    public boolean connect(SocketAddress to) throws IOException {
        requireOpen();
        if (((InetSocketAddress) to).isUnresolved()) throw new UnresolvedAddressException();
        endpoint.connect((InetSocketAddress) to);
        return isBlocking() && finishConnect();
    }

    @Override
    public boolean finishConnect() throws IOException {
        requireOpen();
        try {
            if (isBlocking()) endpoint.await(endpoint::isAnswered, 0);
            return endpoint.finishConnect();
        } catch (IOException refused) {
            close();
            throw refused;
        }
    }

    @Override
    public int read(ByteBuffer into) throws IOException {
        requireConnected();
        if (isBlocking() && into.hasRemaining()) endpoint.await(endpoint::isReadable, 0);
        return endpoint.read(into);
    }

    @Override
    public long read(ByteBuffer[] into, int offset, int length) throws IOException {
        long total = length == 0 ? 0 : read(into[offset]);
        for (int index = offset + 1; index < offset + length && endpoint.available() > 0; index++) total += read(into[index]);
        return total;
    }

    @Override
    public int write(ByteBuffer from) throws IOException {
        return (int) write(new ByteBuffer[] {from}, 0, 1);
    }

    @Override
    public long write(ByteBuffer[] from, int offset, int length) throws IOException {
        requireConnected();
        ByteBuffer[] buffers = Arrays.copyOfRange(from, offset, offset + length);
        return isBlocking() ? endpoint.writeAll(buffers) : endpoint.writeSome(buffers);
    }

    private void requireOpen() throws ClosedChannelException {
        if (!isOpen()) throw new ClosedChannelException();
    }

    private void requireConnected() throws ClosedChannelException {
        requireOpen();
        if (!endpoint.isConnected()) throw new NotYetConnectedException();
    }

    @Override
    public Socket socket() {
        try {
            if (socket == null) socket = new View();
            return socket;
        } catch (SocketException impossible) {
            throw new UncheckedIOException(impossible);
        }
    }

    @Override
    public boolean isConnected() {
        return isOpen() && endpoint.isConnected();
    }

    @Override
    public boolean isConnectionPending() {
        return isOpen() && endpoint.remote != null && !endpoint.isConnected();
    }

    @Override
    public SocketAddress getRemoteAddress() {
        return endpoint.remote;
    }

    @Override
    public SocketAddress getLocalAddress() {
        return endpoint.local;
    }

    @Override
    public SocketChannel bind(SocketAddress local) {
        return this;
    }

    @Override
    public <T> SocketChannel setOption(SocketOption<T> option, T value) {
        endpoint.setOption(option, value);
        return this;
    }

    @Override
    public <T> T getOption(SocketOption<T> option) {
        throw new UnsupportedOperationException(option.name());
    }

    @Override
    public Set<SocketOption<?>> supportedOptions() {
        return Set.of();
    }

    @Override
    public SocketChannel shutdownInput() {
        return this;
    }

    @Override
    public SocketChannel shutdownOutput() {
        endpoint.finish();
        return this;
    }

    @Override
    protected void implCloseSelectableChannel() {
        endpoint.close();
    }

    @Override
    protected void implConfigureBlocking(boolean blocks) {}

    /** The channel as a Socket. */
    private final class View extends Socket {
        View() throws SocketException {
            super(new BlockingSocket(endpoint));
        }

        @Override
        public SocketChannel getChannel() {
            return SimulatedChannel.this;
        }

        @Override
        public boolean isConnected() {
            return endpoint.isConnected();
        }

        @Override
        public boolean isBound() {
            return endpoint.local != null;
        }

        @Override
        public boolean isClosed() {
            return !isOpen();
        }

        @Override
        public void shutdownInput() {}

        @Override
        public void shutdownOutput() {
            endpoint.finish();
        }

        @Override
        public void close() throws IOException {
            SimulatedChannel.this.close();
        }
    }
}
