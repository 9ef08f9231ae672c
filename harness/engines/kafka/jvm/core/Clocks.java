package fencepost.core;

import java.time.Instant;

/** The clocks of simulated threads. Other threads get the real ones. */
public final class Clocks {
    /** What the clocks show at time 0. The wall clock then shows 2027-01-15. */
    private static final long MONOTONIC_ORIGIN_NS = 1_000_000_000_000L;
    private static final long WALL_ORIGIN_NS = 1_800_000_000_000_000_000L;
    /** A step that reads the clock this often is a busy loop. Once it is known, every few reads take `SPIN_NS`. */
    private static final int READS_OF_BUSY_LOOP = 20_000;
    /** The same for a thread that has had such a loop. A consumer of KIP-848 can begin one in each poll. */
    private static final int READS_OF_LATER_LOOP = 500;
    private static final int READS_PER_SPIN = 20;
    private static final long SPIN_NS = 1_000_000;

    private Clocks() {}

    public static long nanoTime() {
        return Simulation.isSimulated() ? MONOTONIC_ORIGIN_NS + Simulation.nowNs() : System.nanoTime();
    }

    public static long currentTimeMillis() {
        return Simulation.isSimulated() ? wallNs() / 1_000_000 : System.currentTimeMillis();
    }

    public static Instant instant() {
        return Instant.ofEpochSecond(0, wallNs());
    }

    private static long wallNs() {
        return wallNs(Simulation.process().host);
    }

    static long wallNs(Host host) {
        return WALL_ORIGIN_NS + Simulation.nowNs() + host.clockOffsetNs;
    }

    /** The program's own System.nanoTime. */
    public static long readNanoTime() {
        chargeBusyLoop();
        return nanoTime();
    }

    /** The program's own System.currentTimeMillis. */
    public static long readCurrentTimeMillis() {
        chargeBusyLoop();
        return currentTimeMillis();
    }

    /** Computing takes no time, so a loop that only waits for the clock would never end. */
    private static void chargeBusyLoop() {
        if (!Simulation.isSimulated()) return;
        SimulatedThread thread = Simulation.thread();
        if (thread.initialisers > 0) return;
        thread.loop.readsClock = true;
        if (++thread.clockReads > (thread.isSpinning ? READS_PER_SPIN : thread.hasSpun ? READS_OF_LATER_LOOP : READS_OF_BUSY_LOOP)) {
            thread.work(SPIN_NS);
            thread.clockReads = 0;
            thread.isSpinning = thread.hasSpun = true;
        }
    }
}
