package fencepost.core;

import java.util.concurrent.locks.Lock;

/**
 * Stalls a thread now and then before it takes a Lock, as a scheduler or a collector would. Other threads then overtake
 * it where it would never block. The seed decides how often that happens, and a third of the seeds have no stalls.
 */
public final class Stalls {
    private static final long[] ONE_IN = {0, 5_000, 500};
    private static final long LONGEST_NS = 20_000_000;
    /** The locks at which a stall was possible, and the stalls, since the JVM began. */
    public static long locks, stalls;

    private Stalls() {}

    /** The program's own Lock.lock. The choice follows from the step, as in `Randomness`. */
    public static void lock(Lock lock) {
        if (Simulation.isSimulated()) Loop.turn();
        long oneIn = ONE_IN[Math.floorMod(Simulation.seed(), ONE_IN.length)];
        if (oneIn > 0 && Simulation.isSimulated() && Simulation.thread().initialisers == 0) {
            SimulatedThread thread = Simulation.thread();
            long bits = Dice.mix(Dice.mix(Simulation.seed() - Simulation.steps()) + ++thread.locks) >>> 1;
            locks++;
            if (bits % oneIn == 0) {
                stalls++;
                thread.work(bits / oneIn % LONGEST_NS);
            }
        }
        lock.lock();
    }
}
