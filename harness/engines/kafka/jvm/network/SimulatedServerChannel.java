package fencepost.network;

import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.SocketAddress;
import java.net.SocketOption;
import java.nio.channels.ClosedChannelException;
import java.nio.channels.ServerSocketChannel;
import java.nio.channels.SocketChannel;
import java.nio.channels.spi.SelectorProvider;
import java.util.Set;

/** A ServerSocketChannel over a `Listener`. */
final class SimulatedServerChannel extends ServerSocketChannel {
    final Listener listener = new Listener();
    private final ServerSocket socket = new View();

    SimulatedServerChannel(SelectorProvider provider) {
        super(provider);
    }

    @Override
    public ServerSocketChannel bind(SocketAddress local, int backlog) throws IOException {
        listener.bind(local == null ? 0 : ((InetSocketAddress) local).getPort());
        return this;
    }

    @Override
    public SocketChannel accept() throws IOException {
        if (!isOpen()) throw new ClosedChannelException();
        if (isBlocking()) listener.await(() -> listener.readyOperations() != 0, 0);
        Endpoint accepted = listener.accept();
        return accepted == null ? null : new SimulatedChannel(provider(), accepted);
    }

    @Override
    public ServerSocket socket() {
        return socket;
    }

    @Override
    public SocketAddress getLocalAddress() {
        return listener.local;
    }

    @Override
    public <T> ServerSocketChannel setOption(SocketOption<T> option, T value) {
        listener.setOption(option, value);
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
    protected void implCloseSelectableChannel() {
        listener.close();
    }

    @Override
    protected void implConfigureBlocking(boolean blocks) {}

    /** The channel as a ServerSocket. */
    private final class View extends ServerSocket {
        View() {
            super(new BlockingSocket(listener));
        }

        @Override
        public void bind(SocketAddress local, int backlog) throws IOException {
            SimulatedServerChannel.this.bind(local, backlog);
        }

        @Override
        public InetAddress getInetAddress() {
            return isBound() ? listener.local.getAddress() : null;
        }

        @Override
        public int getLocalPort() {
            return isBound() ? listener.local.getPort() : -1;
        }

        @Override
        public boolean isBound() {
            return listener.local != null;
        }

        @Override
        public boolean isClosed() {
            return !isOpen();
        }

        @Override
        public void close() throws IOException {
            SimulatedServerChannel.this.close();
        }
    }
}
