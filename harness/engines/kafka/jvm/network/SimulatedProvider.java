package fencepost.network;

import fencepost.core.Simulation;
import java.net.ProtocolFamily;
import java.nio.channels.DatagramChannel;
import java.nio.channels.Pipe;
import java.nio.channels.ServerSocketChannel;
import java.nio.channels.SocketChannel;
import java.nio.channels.spi.AbstractSelector;
import java.nio.channels.spi.SelectorProvider;

/** The JVM's only source of channels and selectors. */
public final class SimulatedProvider extends SelectorProvider {
    @Override
    public AbstractSelector openSelector() {
        return new SimulatedSelector(this);
    }

    @Override
    public SocketChannel openSocketChannel() {
        return new SimulatedChannel(this, Endpoint.open());
    }

    @Override
    public ServerSocketChannel openServerSocketChannel() {
        return new SimulatedServerChannel(this);
    }

    @Override
    public DatagramChannel openDatagramChannel() {
        throw refused("use UDP");
    }

    @Override
    public DatagramChannel openDatagramChannel(ProtocolFamily family) {
        return openDatagramChannel();
    }

    @Override
    public Pipe openPipe() {
        throw refused("open a pipe");
    }

    private static UnsupportedOperationException refused(String what) {
        Simulation.refuse(what);
        return new UnsupportedOperationException(what);
    }
}
