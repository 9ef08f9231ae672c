package fencepost.core;

import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.Executor;

/**
 * A thread of a simulated process. The Thread that the program has made is only a *facade*: its `run` method is called
 * by a virtual thread, which this class schedules. So the JVM itself handles monitors and parking.
 */
final class SimulatedThread implements Executor {
    /** A runnable thread waits for a processor for 2 to 42 microseconds. One in 1,000 waits up to 3 ms more. */
    private static final long LEAST_WAIT_NS = 2_000;
    private static final long WAIT_SPREAD_NS = 40_000;
    private static final long LONG_WAIT_ONE_IN = 1_000;
    private static final long LONG_WAIT_NS = 3_000_000;

    final SimulatedProcess process;
    final Thread facade;
    final Thread virtual;
    boolean hasEnded;
    boolean isAtMonitor;
    /** What the thread has done in its current step. */
    int clockReads;
    int draws;
    int locks;
    long readNs;
    long loggedBytes;
    /** The program's class initialisers that it is in. They run only once in a JVM, so nothing that they do counts. */
    int initialisers;
    final Map<Integer, Integer> rareDraws = new HashMap<>();
    /** Whether it was last stopped because it did nothing but read the clock. */
    boolean isSpinning;
    /** Whether it has ever waited for the clock in a busy loop. */
    boolean hasSpun;
    /** How many of its steps in a row have ended in `work`, and not because it blocked. */
    int busySteps;
    Loop loop = new Loop();
    long lastStepNs;
    /** Whether the watchdog has ended the run while it ran. */
    boolean hasRunAway;
    private final int number;
    private final Dice dice;
    private long busyNs;

    SimulatedThread(SimulatedProcess process, Thread facade, int number) {
        this.process = process;
        this.facade = facade;
        this.number = number;
        this.dice = new Dice(process.host.id, process.life, number);
        this.virtual = ThreadInternals.newVirtualThread(this, facade.getName(), this::runFacade);
        virtual.setContextClassLoader(facade.getContextClassLoader());
        ThreadInternals.shareInheritable(facade, virtual);
    }

    /** All objects have the same identity hash. */
    @Override
    public int hashCode() {
        return number;
    }

    void start() {
        ThreadInternals.attach(facade, this);
        virtual.start();
    }

    private void runFacade() {
        try {
            facade.run();
        } catch (Throwable uncaught) {
            facade.getUncaughtExceptionHandler().uncaughtException(facade, uncaught);
        } finally {
            synchronized (facade) {
                hasEnded = true;
                facade.notifyAll(); // for Thread.join
            }
            process.threadEnded(this);
        }
    }

    /** The JDK calls this whenever the thread can go on. */
    @Override
    public void execute(Runnable continuation) {
        if (!Simulation.isOnCarrier()) {
            Simulation.escape(Simulation.LEFT + "a real thread woke thread " + facade.getName() + " of node " + process.host.id);
            return;
        }
        long waitNs = LEAST_WAIT_NS + dice.below(WAIT_SPREAD_NS);
        if (dice.oneIn(LONG_WAIT_ONE_IN)) waitNs += dice.below(LONG_WAIT_NS);
        busySteps = busyNs > 0 ? busySteps + 1 : 0;
        if (busyNs == 0) loop = new Loop();
        Simulation.schedule(busyNs + waitNs, process, this, continuation);
        busyNs = 0;
    }

    void beginStep() {
        lastStepNs = Simulation.nowNs();
        clockReads = draws = locks = initialisers = 0;
        readNs = loggedBytes = 0;
        if (!rareDraws.isEmpty()) rareDraws.clear();
        isSpinning = false;
    }

    /** Lets virtual time pass, without using up the thread's permit or its interrupt. */
    void work(long timeNs) {
        busyNs = timeNs;
        Thread.yield();
        busyNs = 0; // a thread cannot yield inside a class initialiser
    }
}
