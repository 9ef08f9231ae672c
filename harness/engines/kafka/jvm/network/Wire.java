package fencepost.network;

import fencepost.core.Dice;
import fencepost.core.Simulation;
import java.net.InetAddress;
import java.util.ArrayDeque;

/**
 * One direction of a connection. It delivers its segments in order, each after a random latency.
 *
 * <p>A segment that meets a cut or a silent host is sent again after a timeout that doubles each time. So it can arrive long
 * after the cut has ended, also if its sender has closed the socket meanwhile. The numbers are the defaults in tcp(7).
 */
final class Wire {
    /** A segment takes 0.2 to 1 ms. One in 200 takes up to 20 ms more. */
    private static final long LEAST_LATENCY_NS = 200_000;
    private static final long LATENCY_SPREAD_NS = 800_000;
    private static final long SPIKE_ONE_IN = 200;
    private static final long SPIKE_NS = 20_000_000;
    /** The first timeout of data, which is TCP_RTO_MIN rounded up to the kernel's ticks, and that of a handshake. */
    private static final long RETRANSMISSION_NS = 208_000_000;
    private static final long HANDSHAKE_RETRANSMISSION_NS = 1_000_000_000;
    private static final long LONGEST_RETRANSMISSION_NS = 120_000_000_000L;
    /** tcp_syn_linear_timeouts, since Linux 6.5: so many retries of a handshake neither count nor double the timeout. */
    private static final int LINEAR_RETRIES = 4;
    /** tcp_syn_retries, tcp_retries2 and tcp_orphan_retries. */
    private static final int HANDSHAKE_RETRIES = 6;
    private static final int RETRIES = 15;
    private static final int ORPHAN_RETRIES = 8;

    enum Kind {
        HANDSHAKE,
        DATA,
        /** It is never sent again. */
        RESET
    }

    /** What one step has sent. */
    private record Segment(long step, long sentNs, long dueNs, ArrayDeque<Arrival> arrivals) {}

    /** One write, or one step of the handshake or of the end. */
    final class Arrival {
        private final Kind kind;
        private Runnable action;
        private boolean isHeld;

        private Arrival(Kind kind, Runnable action) {
            this.kind = kind;
            this.action = action;
        }

        /** While it is held, so is all that follows it. */
        void setHeld(boolean held) {
            if (isHeld && !held) Simulation.after(0, Wire.this::deliver);
            isHeld = held;
        }

        void becomeReset() {
            action = Wire.this::reset;
        }
    }

    final Link link;
    private final Endpoint sender;
    private final InetAddress destination;
    private final ArrayDeque<Segment> segments = new ArrayDeque<>();
    private final Dice dice;
    private boolean isHeld;
    /** How often the first segment was lost, and when it is sent again. */
    private int losses;
    private long retransmissionNs;

    Wire(Link link, Endpoint sender, InetAddress destination, int clientPort) {
        this.link = link;
        this.sender = sender;
        this.destination = destination;
        this.dice = new Dice(link.from, link.to, clientPort);
        link.wires.add(this);
    }

    /** Runs the action when this reaches the other host. */
    Arrival send(Kind kind, Runnable action) {
        Segment last = segments.peekLast();
        long nowNs = Simulation.nowNs();
        if (last == null || last.step != Simulation.steps() || last.sentNs != nowNs) {
            long dueNs = Math.max(nowNs + latencyNs(), last == null ? 0 : last.dueNs);
            last = new Segment(Simulation.steps(), nowNs, dueNs, new ArrayDeque<>(2));
            segments.add(last);
            link.wires.add(this);
            Simulation.after(dueNs - nowNs, this::deliver);
        }
        last.arrivals.add(new Arrival(kind, action));
        return last.arrivals.getLast();
    }

    private long latencyNs() {
        long latencyNs = LEAST_LATENCY_NS + dice.below(LATENCY_SPREAD_NS) + link.extraLatencyNs;
        if (dice.oneIn(SPIKE_ONE_IN)) latencyNs += dice.below(SPIKE_NS);
        long timeoutNs = RETRANSMISSION_NS;
        while (link.lossPerMille > 0 && timeoutNs < LONGEST_RETRANSMISSION_NS && dice.below(1_000) < link.lossPerMille) {
            latencyNs += timeoutNs;
            timeoutNs *= 2;
        }
        return latencyNs;
    }

    private void deliver() {
        long nowNs = Simulation.nowNs();
        while (!isHeld && nowNs >= retransmissionNs && !segments.isEmpty() && segments.peek().dueNs <= nowNs) {
            Arrival first = segments.peek().arrivals.element();
            if (first.isHeld) break;
            boolean passes = !link.isCut && Simulation.host(link.to).answersAt(destination);
            if (losses > 0 && !sender.retransmits()) {
                drop();
            } else if (passes || first.kind == Kind.RESET) {
                losses = 0;
                segments.peek().arrivals.remove();
                if (segments.peek().arrivals.isEmpty()) segments.remove();
                if (passes) first.action.run();
            } else {
                retransmitLater(first.kind);
            }
        }
        if (segments.isEmpty() && sender.isClosed()) link.wires.remove(this);
    }

    /** The first retransmission of data is a probe (RFC 8985), which neither counts nor doubles the timeout. */
    private void retransmitLater(Kind kind) {
        boolean isHandshake = kind == Kind.HANDSHAKE;
        int retries = Math.max(0, losses - (isHandshake ? LINEAR_RETRIES : 1));
        if (retries >= (isHandshake ? HANDSHAKE_RETRIES : sender.isClosed() ? ORPHAN_RETRIES : RETRIES)) {
            drop();
            sender.timeOut();
            return;
        }
        long timeoutNs = Math.min((isHandshake ? HANDSHAKE_RETRANSMISSION_NS : RETRANSMISSION_NS) << retries, LONGEST_RETRANSMISSION_NS);
        losses++;
        retransmissionNs = Simulation.nowNs() + timeoutNs;
        Simulation.after(timeoutNs, this::deliver);
    }

    /** Drops what waits for a retransmission. What is on its way, or held, has left the sender, and still arrives. */
    void abandon() {
        if (losses > 0) drop();
    }

    private void drop() {
        segments.clear();
        losses = 0;
        retransmissionNs = 0;
    }

    void setHeld(boolean held) {
        if (isHeld && !held) Simulation.after(0, this::deliver);
        isHeld = held;
    }

    /** Drops what is on its way, and resets both ends. */
    void reset() {
        drop();
        link.wires.remove(this);
        sender.receiveReset();
        sender.resetPeer();
    }
}
