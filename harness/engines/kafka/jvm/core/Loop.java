package fencepost.core;

import java.util.HashMap;
import java.util.Map;

/**
 * What a thread has done since it last blocked, selected or synced. Computing takes no time, so an endless loop would stop
 * the whole run.
 *
 * <p>A *turn* is a lock, a read of a file, a yield or a spin wait. After many turns, the thread's variables are compared from
 * one to the next. If they come back to the same values, the loop *repeats*: it makes no progress until another thread
 * changes something. Only then do its turns take time, so that the other threads go on. All this follows from counts and
 * not from the machine's speed. Other loops are left to the watchdog.
 *
 * <p>A loop that reads the clock is left to `Clocks`. Its variables change whenever time passes, so few of its states are
 * equal, and whether they are enough would depend on the JIT compiler.
 */
public final class Loop {
    /** The variables are first compared after this many turns, and again whenever that number has doubled. */
    private static final long FIRST_COMPARISON = 20_000;
    private static final int COMPARED_TURNS = 200;
    private static final int EQUAL_STATES = 4;
    /** A turn of a repeating loop takes a hundredth of the loop's age, within these limits. */
    private static final long SHORTEST_TURN_NS = 100_000;
    private static final long LONGEST_TURN_NS = 100_000_000;

    final long beganNs = Simulation.nowNs();
    boolean repeats;
    /** Whether it has read the clock during the current comparison. */
    boolean readsClock;
    /** The CPU time that the watchdog has seen it use. */
    public long cpuNs;
    private long turns;
    private long comparedFrom = FIRST_COMPARISON;
    /** How often each hash of the variables was seen in the current comparison. */
    private Map<Long, Integer> states;
    private boolean hasEqualStates;

    /** The program's own Thread.onSpinWait. */
    public static void onSpinWait() {
        if (Simulation.isSimulated()) turn();
    }

    /** The program's own Thread.yield. */
    public static void giveWay() {
        if (Simulation.isSimulated()) {
            turn();
            Threads.work(1);
        }
    }

    /** Says that the calling thread attends to the outside, so that it is in no endless loop. */
    public static void end() {
        Simulation.thread().loop = new Loop();
    }

    static void turn() {
        SimulatedThread thread = Simulation.thread();
        if (thread.initialisers > 0) return;
        Loop loop = thread.loop;
        if (loop.repeats) {
            thread.work(Math.clamp((Simulation.nowNs() - loop.beganNs) / 100, SHORTEST_TURN_NS, LONGEST_TURN_NS));
        } else if (++loop.turns >= loop.comparedFrom) {
            loop.compare(thread);
        }
    }

    /** The JIT compiler may drop dead variables at any turn. So the result takes effect only after the last one. */
    private void compare(SimulatedThread thread) {
        if (states == null) {
            states = new HashMap<>();
            hasEqualStates = readsClock = false;
        }
        if (!hasEqualStates && !readsClock) hasEqualStates = states.merge(Variables.hash(), 1, Integer::sum) == EQUAL_STATES;
        if (turns == comparedFrom + COMPARED_TURNS) {
            repeats = hasEqualStates && !readsClock;
            thread.hasSpun |= readsClock;
            comparedFrom *= 2;
            states = null;
        }
    }
}
