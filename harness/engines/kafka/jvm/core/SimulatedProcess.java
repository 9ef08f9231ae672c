package fencepost.core;

import java.io.File;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.locks.LockSupport;
import java.util.function.IntConsumer;
import java.util.function.LongConsumer;

/** One life of a program on a host. Those without a `program` share the JVM's classes, and so their static fields. */
public final class SimulatedProcess {
    private static final int EXIT_ON_SIGTERM = 143;
    /** After a pause, the threads that were due wake within this time, in a random order. */
    private static final long WAKING_NS = 1_000_000;

    public final Host host;
    /** Null unless it is a process of a user's program. */
    public Program program;
    /** A thread that has long selected without blocking calls this with that time, in nanoseconds. */
    public LongConsumer onBusyLoop = _ -> { };
    /** How many processes the host has started, with this one. */
    final int life;
    final List<Thread> shutdownHooks = new ArrayList<>();
    final Resolver resolver = new Resolver();
    private final IntConsumer onExit;
    private final Set<Runnable> atDeath = new LinkedHashSet<>();
    /** A list, because all objects have one identity hash, and a set of thousands would be slow. */
    private final List<Runnable> closings = new ArrayList<>();
    private final List<Event> overdue = new ArrayList<>();
    /** Those that have not ended. */
    final Set<SimulatedThread> threads = new LinkedHashSet<>();
    private final List<Object> kept = new ArrayList<>();
    private final Dice dice;
    private boolean isDead;
    private boolean isPaused;
    private boolean isExiting;
    private boolean hasMainFailed;
    private int startedThreads;
    private int liveUserThreads;

    SimulatedProcess(Host host, int life, IntConsumer onExit) {
        this.host = host;
        this.life = life;
        this.onExit = onExit;
        this.dice = new Dice(host.id, life);
    }

    public boolean isDead() {
        return isDead;
    }

    /** Runs the action when the process dies, as a kernel closes its files and sockets. It must not block. */
    public void atDeath(Runnable action) {
        atDeath.add(action);
    }

    /** Like `atDeath`, for an action that is never cancelled. */
    void closeAtDeath(Runnable closing) {
        closings.add(closing);
    }

    public void cancelAtDeath(Runnable action) {
        atDeath.remove(action);
    }

    /** Keeps the collector from an object until the process dies. */
    void keep(Object object) {
        kept.add(object);
    }

    /** Returns whether the event may happen now. A paused process keeps it until it is resumed. */
    boolean admits(Event event) {
        if (isPaused && !isDead) overdue.add(event);
        return !isPaused && !isDead;
    }

    void startMain(Runnable main) {
        start(new Thread(() -> {
            hasMainFailed = true;
            main.run();
            hasMainFailed = false;
        }, "main"));
    }

    void start(Thread facade) {
        if (!facade.isDaemon()) liveUserThreads++;
        SimulatedThread thread = new SimulatedThread(this, facade, ++startedThreads);
        threads.add(thread);
        thread.start();
    }

    /** Like a JVM, the process exits when its last thread has ended that is no daemon. */
    void threadEnded(SimulatedThread thread) {
        if (!thread.facade.isDaemon() && --liveUserThreads == 0 && !isExiting) exit(hasMainFailed ? 1 : 0);
        threads.remove(thread);
    }

    void pause() {
        isPaused = true;
    }

    void resume() {
        isPaused = false;
        overdue.forEach(event -> Simulation.postpone(event, dice.below(WAKING_NS)));
        overdue.clear();
    }

    /** Its threads never run again, so no `finally` does. */
    void kill() {
        isDead = true;
        Simulation.died(threads);
        threads.clear();
        kept.clear();
        List<Runnable> actions = List.copyOf(atDeath);
        atDeath.clear();
        actions.forEach(Runnable::run);
        closings.forEach(Runnable::run);
        closings.clear();
        overdue.clear();
        shutdownHooks.clear();
    }

    void terminate() {
        start(new Thread(() -> exit(EXIT_ON_SIGTERM), "SIGTERM handler"));
    }

    /** Runs the shutdown hooks, and ends the process. Called by one of its threads, it never returns. */
    void exit(int code) {
        while (isExiting) LockSupport.park();
        isExiting = true;
        List<Thread> hooks = List.copyOf(shutdownHooks);
        hooks.forEach(Thread::start);
        for (Thread hook : hooks) {
            while (hook.isAlive()) {
                try {
                    hook.join();
                } catch (InterruptedException _) {
                    // A JVM goes on waiting too.
                }
            }
        }
        if (program != null) program.deletedAtExit.reversed().forEach(File::delete);
        halt(code);
    }

    void halt(int code) {
        kill();
        if (Simulation.escape() == null) onExit.accept(code); // otherwise the escape may be its cause
        while (true) {
            Thread.interrupted();
            LockSupport.park();
        }
    }
}
