package fencepost.network;

import fencepost.core.Loop;
import fencepost.core.Simulation;
import fencepost.core.Threads;
import java.nio.channels.CancelledKeyException;
import java.nio.channels.ClosedSelectorException;
import java.nio.channels.SelectableChannel;
import java.nio.channels.SelectionKey;
import java.nio.channels.Selector;
import java.nio.channels.spi.AbstractSelectableChannel;
import java.nio.channels.spi.AbstractSelectionKey;
import java.nio.channels.spi.AbstractSelector;
import java.nio.channels.spi.SelectorProvider;
import java.util.ArrayList;
import java.util.Collections;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;

/** A Selector over simulated channels. It reports their keys in the order of their registration. */
final class SimulatedSelector extends AbstractSelector {
    /** After this many selections without blocking, each takes time: 10 microseconds, and then twice as long. */
    private static final int FREE_SELECTIONS = 4;
    private static final long FIRST_CHARGE_NS = 10_000;
    private static final long HIGHEST_CHARGE_NS = 1_000_000;
    private static final long MILLISECOND_NS = 1_000_000;
    /** A busy loop is reported when it has lasted this long, as `clients/busy_loops.py` says. */
    private static final long REPORTED_LOOP_NS = 5_000 * MILLISECOND_NS;
    /**
     * A busy loop has a credit of time, up to the slack, and ends when that is spent. A futile selection earns a turn, and any
     * other costs several. So a loop outlasts a rare wait, but neither a thread that sleeps elsewhere nor one with work has one.
     */
    private static final long LOOP_TURN_NS = 3 * MILLISECOND_NS;
    private static final long LOOP_COST_NS = 10 * MILLISECOND_NS;
    private static final long LOOP_SLACK_NS = 50 * MILLISECOND_NS;

    private final List<Key> keys = new ArrayList<>();
    private final Set<SelectionKey> selected = new LinkedHashSet<>();
    private Thread waiter;
    private boolean isWoken;
    private int busySelections;
    private long chargeNs;
    private long loopBeganNs;
    private long loopDueNs;

    SimulatedSelector(SelectorProvider provider) {
        super(provider);
    }

    @Override
    protected SelectionKey register(AbstractSelectableChannel channel, int interest, Object attachment) {
        requireOpen();
        Port port = channel instanceof SimulatedChannel connection ? connection.endpoint : ((SimulatedServerChannel) channel).listener;
        Key key = new Key(channel, port, interest);
        key.attach(attachment);
        port.keys.add(key);
        keys.add(key);
        return key;
    }

    @Override
    public int selectNow() {
        return selectWithin(0);
    }

    @Override
    public int select(long timeoutMs) {
        return selectWithin(timeoutMs == 0 ? Long.MAX_VALUE : withSlack(TimeUnit.MILLISECONDS.toNanos(timeoutMs)));
    }

    /**
     * Linux lets epoll wait a thousandth longer (`select_estimate_accuracy`). Programs rely on that: a client that finds
     * its request exactly as old as the timeout waits for a whole timeout again. A shortened timeout must pass the next
     * millisecond as well, so it gets up to a hundredth.
     */
    private static long withSlack(long timeoutNs) {
        long slackNs = Math.clamp(timeoutNs / 1_000, Math.min(timeoutNs / 100, MILLISECOND_NS), 100 * MILLISECOND_NS);
        return Math.min(timeoutNs, Long.MAX_VALUE - slackNs) + slackNs;
    }

    @Override
    public int select() {
        return select(0);
    }

    private int selectWithin(long timeoutNs) {
        requireOpen();
        long beganNs = Simulation.nowNs();
        long step = Simulation.steps();
        int ready = scan();
        while (ready == 0 && !isWoken && Simulation.nowNs() - beganNs < timeoutNs && !Thread.currentThread().isInterrupted()) {
            waiter = Thread.currentThread();
            LockSupport.parkNanos(timeoutNs - (Simulation.nowNs() - beganNs));
            waiter = null;
            ready = scan();
        }
        isWoken = false;
        Loop.end();
        boolean hasBlocked = step != Simulation.steps();
        watchBusyLoop(!hasBlocked && ready == 0);
        chargeBusyLoop(hasBlocked);
        return ready;
    }

    private void watchBusyLoop(boolean isFutile) {
        long nowNs = Simulation.nowNs();
        if (nowNs > loopDueNs) {
            loopBeganNs = nowNs;
            loopDueNs = nowNs + LOOP_SLACK_NS;
        } else if (nowNs - loopBeganNs >= REPORTED_LOOP_NS) {
            Simulation.process().onBusyLoop.accept(nowNs - loopBeganNs);
            loopBeganNs = nowNs;
        }
        loopDueNs = Math.min(loopDueNs + (isFutile ? LOOP_TURN_NS : -LOOP_COST_NS), nowNs + LOOP_SLACK_NS);
    }

    /** A loop that selects without ever blocking must let time pass, and other threads run. */
    private void chargeBusyLoop(boolean hasBlocked) {
        if (hasBlocked) {
            busySelections = 0;
            chargeNs = 0;
        } else if (++busySelections > FREE_SELECTIONS) {
            chargeNs = Math.clamp(2 * chargeNs, FIRST_CHARGE_NS, HIGHEST_CHARGE_NS);
            Threads.work(chargeNs);
        }
    }

    /** Adds the ready keys to the selected ones, and returns their number. */
    private int scan() {
        if (!cancelledKeys().isEmpty()) removeCancelled();
        int count = 0;
        for (Key key : keys) {
            int ready = key.interest & key.port.readyOperations();
            if (ready != 0) {
                key.ready = selected.add(key) ? ready : key.ready | ready;
                count++;
            }
        }
        return count;
    }

    private void removeCancelled() {
        cancelledKeys().clear();
        for (Key key : List.copyOf(keys)) {
            if (key.isValid()) continue;
            keys.remove(key);
            selected.remove(key);
            key.port.keys.remove(key);
            deregister(key);
        }
    }

    @Override
    public Selector wakeup() {
        isWoken = true;
        wakeWaiter();
        return this;
    }

    private void wakeWaiter() {
        LockSupport.unpark(waiter);
        waiter = null;
    }

    @Override
    public Set<SelectionKey> keys() {
        requireOpen();
        return Collections.unmodifiableSet(new LinkedHashSet<>(keys));
    }

    @Override
    public Set<SelectionKey> selectedKeys() {
        requireOpen();
        return selected;
    }

    @Override
    protected void implCloseSelector() {
        keys.forEach(Key::cancel);
        removeCancelled();
        wakeup();
    }

    private void requireOpen() {
        if (!isOpen()) throw new ClosedSelectorException();
    }

    final class Key extends AbstractSelectionKey {
        private final int number = Network.current().nextSelectionKey();
        private final SelectableChannel channel;
        private final Port port;
        private int interest;
        private int ready;

        Key(SelectableChannel channel, Port port, int interest) {
            this.channel = channel;
            this.port = port;
            this.interest = interest;
        }

        void wakeSelectorIfReady() {
            if (isValid() && (interest & port.readyOperations()) != 0) wakeWaiter();
        }

        @Override
        public SelectableChannel channel() {
            return channel;
        }

        @Override
        public Selector selector() {
            return SimulatedSelector.this;
        }

        @Override
        public int interestOps() {
            requireValid();
            return interest;
        }

        @Override
        public SelectionKey interestOps(int operations) {
            requireValid();
            interest = operations;
            return this;
        }

        @Override
        public int readyOps() {
            requireValid();
            return ready;
        }

        @Override
        public int hashCode() {
            return number;
        }

        private void requireValid() {
            if (!isValid()) throw new CancelledKeyException();
        }
    }
}
