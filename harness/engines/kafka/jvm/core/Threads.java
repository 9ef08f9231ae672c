package fencepost.core;

import java.util.Arrays;
import java.util.List;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import jdk.internal.vm.Continuation;

/** The hooks of Thread and VirtualThread. They pass what is done to a facade on to its virtual thread. */
public final class Threads {
    /** Linux ends a timed wait this much later than it was asked to (`timer_slack_ns`). */
    private static final long TIMER_SLACK_NS = 50_000;

    private static List<String> neverStarted;

    private Threads() {}

    /**
     * Never starts the threads whose names contain one of these texts. That is for a library's static pool, whose
     * threads would belong to the first process of the JVM's first run.
     */
    public static void neverStart(List<String> names) {
        neverStarted = names;
    }

    public static void start(Thread thread) {
        if (!Simulation.isSimulated()) {
            ThreadInternals.startPlatformThread(thread);
            return;
        }
        if (isFacade(thread)) throw new IllegalThreadStateException("already started");
        if (Pools.isOfSharedPool(thread)) Simulation.refuse("use the common ForkJoinPool, which all processes would share");
        if (neverStarted == null || neverStarted.stream().noneMatch(thread.getName()::contains)) {
            Simulation.process().start(thread);
        }
    }

    /** Lets virtual time pass in the calling thread, as if it were computing. */
    public static void work(long timeNs) {
        Simulation.thread().work(timeNs);
    }

    /** Replaces Thread.currentThread for the program, which expects the Thread that it has made. */
    public static Thread currentThread() {
        return Simulation.isSimulated() ? Simulation.thread().facade : Thread.currentThread();
    }

    /** Returns the thread from which a new one inherits. The thread-local values of a facade are in its virtual thread. */
    public static Thread parent() {
        if (Simulation.isSimulated()) ThreadInternals.shareInheritable(Thread.currentThread(), currentThread());
        return currentThread();
    }

    public static boolean isFacade(Thread thread) {
        return ThreadInternals.attachmentOf(thread) != null;
    }

    /** Returns the virtual thread behind a facade. Any other thread is returned as it is. */
    public static Thread behind(Thread thread) {
        return thread != null && isFacade(thread) ? of(thread).virtual : thread;
    }

    public static boolean isAlive(Thread facade) {
        return !of(facade).hasEnded;
    }

    public static Thread.State stateOf(Thread facade) {
        return of(facade).hasEnded ? Thread.State.TERMINATED : behind(facade).getState();
    }

    /** As in the JDK, the caller's own stack begins with Thread.getStackTrace. Programs find their callers by position. */
    public static StackTraceElement[] stackOf(Thread facade) {
        if (of(facade).hasEnded) return new StackTraceElement[0];
        if (behind(facade) != Thread.currentThread()) return ThreadInternals.stackOf(behind(facade));
        StackTraceElement[] frames = new Exception().getStackTrace();
        return Arrays.copyOfRange(frames, 1, frames.length);
    }

    public static void interrupt(Thread facade) {
        behind(facade).interrupt();
    }

    public static boolean isInterrupted(Thread facade) {
        return behind(facade).isInterrupted();
    }

    private static SimulatedThread of(Thread facade) {
        return (SimulatedThread) ThreadInternals.attachmentOf(facade);
    }

    /** Sets the timeout of the thread that has just blocked. */
    public static Future<?> schedule(Thread blocked, Runnable timeout, long delay, TimeUnit unit) {
        long delayNs = Math.min(unit.toNanos(delay), Long.MAX_VALUE - TIMER_SLACK_NS) + TIMER_SLACK_NS;
        return Simulation.schedule(delayNs, Simulation.process(), null, timeout);
    }

    public static void leaveUnblockingToScheduler() {}

    public static void parkWhilePinned(Thread thread, boolean isTimed, long timeNs) {
        Simulation.refuse("block in a class initialiser or below native code");
    }

    public static void pin() {
        if (Simulation.isSimulated()) Continuation.pin();
    }

    public static void unpin() {
        if (Simulation.isSimulated()) Continuation.unpin();
    }

    /** Returns whether the caller runs inside the initialiser of a shared class, which only the first run in a JVM does. */
    static boolean isInitialisingClass() {
        Program program = Programs.current();
        return StackWalker.getInstance(StackWalker.Option.RETAIN_CLASS_REFERENCE).walk(frames -> frames.anyMatch(frame ->
            frame.getMethodName().equals("<clinit>") && (program == null || frame.getDeclaringClass().getClassLoader() != program.loader)));
    }

    /** The program's class initialisers call this first, and `endInitialiser` when they return. */
    public static void beginInitialiser() {
        if (Simulation.isSimulated()) Simulation.thread().initialisers++;
    }

    public static void endInitialiser() {
        if (Simulation.isSimulated()) Simulation.thread().initialisers--;
    }
}
