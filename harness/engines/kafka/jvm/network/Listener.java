package fencepost.network;

import fencepost.core.Simulation;
import java.net.BindException;
import java.net.InetSocketAddress;
import java.nio.channels.SelectionKey;
import java.util.ArrayDeque;

/** A listening socket. Its backlog has no limit. */
final class Listener extends Port {
    private final ArrayDeque<Endpoint> backlog = new ArrayDeque<>();

    Listener() {
        super(Simulation.process());
    }

    /** Listens at the host's own address, whichever was asked for. Port 0 chooses a free one. */
    void bind(int port) throws BindException {
        int chosen = port == 0 ? Network.current().nextEphemeralPort() : port;
        if (!Network.current().addListener(process.host.id, chosen, this)) throw new BindException("Address already in use");
        local = new InetSocketAddress(process.host.address(), chosen);
    }

    void offer(Endpoint accepted) {
        accepted.sendBufferBytes = sendBufferBytes;
        accepted.receiveBufferBytes = receiveBufferBytes;
        backlog.add(accepted);
        signal();
    }

    /** Returns the next connection, or null. */
    Endpoint accept() {
        return backlog.poll();
    }

    @Override
    int readyOperations() {
        return backlog.isEmpty() ? 0 : SelectionKey.OP_ACCEPT;
    }

    @Override
    void onClose() {
        Network.current().removeListener(this);
        backlog.forEach(Endpoint::close);
        backlog.clear();
    }
}
