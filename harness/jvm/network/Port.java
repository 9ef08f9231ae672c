package fencepost.network;

import fencepost.core.SimulatedProcess;
import fencepost.core.Simulation;
import java.net.InetSocketAddress;
import java.net.SocketException;
import java.net.SocketTimeoutException;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BooleanSupplier;

/** What a kernel keeps for a socket. It works while its process is paused, and is closed when that dies. */
abstract class Port {
    final SimulatedProcess process;
    /** Null until it is bound or connected. */
    InetSocketAddress local;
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
    final void signal() {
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
