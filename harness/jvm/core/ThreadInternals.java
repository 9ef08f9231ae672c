package java.lang;

import java.util.concurrent.Executor;

/** Gives the runtime what only the package java.lang can do with threads. */
public final class ThreadInternals {
    private ThreadInternals() {}

    /** Returns a virtual thread that runs whenever the scheduler runs what it is given. */
    public static Thread newVirtualThread(Executor scheduler, String name, Runnable task) {
        return new VirtualThread(scheduler, name, Thread.NO_INHERIT_THREAD_LOCALS, task);
    }

    public static void startPlatformThread(Thread thread) {
        thread.start0();
    }

    public static Thread currentCarrier() {
        return Thread.currentCarrierThread();
    }

    public static Object attachmentOf(Thread thread) {
        return thread.simulated;
    }

    public static void attach(Thread thread, Object attachment) {
        thread.simulated = attachment;
    }

    /** Returns whether a virtual thread waits to enter a monitor, or in Object.wait. */
    public static boolean waitsAtMonitor(Thread thread) {
        int state = ((VirtualThread) thread).state;
        return state == VirtualThread.BLOCKED || state == VirtualThread.WAIT || state == VirtualThread.TIMED_WAIT;
    }

    /** Returns whether the JVM has listed a virtual thread as the next owner of a monitor. */
    public static boolean awaitsUnblocking(Thread thread) {
        return ((VirtualThread) thread).onWaitingList;
    }

    /** Makes all listed threads runnable, as the JDK's unblocker thread does. It blocks if none is listed. */
    public static void unblockAll() {
        VirtualThread thread = VirtualThread.takeVirtualThreadListToUnblock();
        while (thread != null) {
            VirtualThread next = thread.next;
            thread.next = null;
            thread.onWaitingList = false;
            thread.unblock();
            thread = next;
        }
    }
}
