package fencepost.network;

import fencepost.core.SimulatedProcess;
import fencepost.core.Simulation;
import java.net.InetSocketAddress;
import java.net.SocketException;
import java.net.SocketOption;
import java.net.SocketOptions;
import java.net.SocketTimeoutException;
import java.net.StandardSocketOptions;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BooleanSupplier;

/** What a kernel keeps for a socket. It works while its process is paused, and is closed when that dies. */
abstract class Port {
    static final int BUFFER_BYTES = 102_400;
    /** Linux keeps a buffer's size between SOCK_MIN_SNDBUF and net.core.wmem_max. */
    private static final int LEAST_BUFFER_BYTES = 4_608;
    private static final int MOST_BUFFER_BYTES = 212_992;

    final SimulatedProcess process;
    /** Null until it is bound or connected. */
    InetSocketAddress local;
    /** SO_SNDBUF and SO_RCVBUF. An accepted socket inherits them. */
    int sendBufferBytes = BUFFER_BYTES;
    int receiveBufferBytes = BUFFER_BYTES;
    final List<SimulatedSelector.Key> keys = new ArrayList<>(1);
    private final List<Thread> waiting = new ArrayList<>(0);
    private final Runnable closeAtDeath = this::close;
    private boolean isClosed;

    Port(SimulatedProcess process) {
        this.process = process;
        process.atDeath(closeAtDeath);
    }

    /** Returns the operations of SelectionKey that would not block. */
    abstract int readyOperations();

    abstract void onClose();

    /** Takes an option of SocketOptions. Only the sizes of the buffers have an effect. */
    final void setOption(int option, Object value) {
        if (option == SocketOptions.SO_SNDBUF) sendBufferBytes = Math.clamp((Integer) value, LEAST_BUFFER_BYTES, MOST_BUFFER_BYTES);
        if (option == SocketOptions.SO_RCVBUF) receiveBufferBytes = Math.clamp((Integer) value, LEAST_BUFFER_BYTES, MOST_BUFFER_BYTES);
    }

    final void setOption(SocketOption<?> option, Object value) {
        if (option == StandardSocketOptions.SO_SNDBUF) setOption(SocketOptions.SO_SNDBUF, value);
        if (option == StandardSocketOptions.SO_RCVBUF) setOption(SocketOptions.SO_RCVBUF, value);
    }

    final boolean isClosed() {
        return isClosed;
    }

    final void close() {
        if (isClosed) return;
        isClosed = true;
        process.cancelAtDeath(closeAtDeath);
        onClose();
        signal();
    }

    /** Wakes the selectors and the threads that wait for this socket. */
    void signal() {
        for (SimulatedSelector.Key key : keys) key.wakeSelectorIfReady();
        waiting.forEach(LockSupport::unpark);
    }

    /** Blocks until the condition holds, for at most `timeoutMs` unless that is 0. As in Java, an interrupt is kept. */
    final void await(BooleanSupplier condition, int timeoutMs) throws SocketException, SocketTimeoutException {
        long deadlineNs = timeoutMs == 0 ? Long.MAX_VALUE : Simulation.nowNs() + timeoutMs * 1_000_000L;
        boolean wasInterrupted = false;
        waiting.add(Thread.currentThread());
        try {
            while (!isClosed && !condition.getAsBoolean()) {
                if (Simulation.nowNs() >= deadlineNs) throw new SocketTimeoutException("timed out");
                wasInterrupted |= Thread.interrupted();
                if (timeoutMs == 0) {
                    LockSupport.park();
                } else {
                    LockSupport.parkNanos(deadlineNs - Simulation.nowNs());
                }
            }
            if (isClosed) throw new SocketException("Socket closed");
        } finally {
            waiting.remove(Thread.currentThread());
            if (wasInterrupted) Thread.currentThread().interrupt();
        }
    }
}
