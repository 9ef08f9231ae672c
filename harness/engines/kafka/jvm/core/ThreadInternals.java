package java.lang;

import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.Executor;
import java.util.function.BiConsumer;

/** Gives the runtime what only the package java.lang can do with threads. */
public final class ThreadInternals {
    private ThreadInternals() {}

    /** Returns a virtual thread that runs whenever the scheduler runs what it is given. */
    public static Thread newVirtualThread(Executor scheduler, String name, Runnable task) {
        return new VirtualThread(scheduler, name, Thread.NO_INHERIT_THREAD_LOCALS, task);
    }

    /** Gives a thread the very map of inheritable thread-local values that another one has. */
    public static void shareInheritable(Thread from, Thread to) {
        to.setInheritableThreadLocals(from.inheritableThreadLocals());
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

    /**
     * Drops all that a thread refers to, which must never run again. The JVM holds the waiters of a monitor for ever,
     * and through their stacks their whole process. Waking the thread does nothing from now on.
     */
    public static void release(Thread thread) {
        VirtualThread dead = (VirtualThread) thread;
        dead.cont.tail = null;
        dead.cont.target = null;
        dead.scheduler = _ -> { };
        dead.timeoutTask = null;
        dead.setThreadLocals(null);
        dead.setContextClassLoader(null);
        dead.setInheritableThreadLocals(null);
    }

    /** Returns the stack of a virtual thread that is not running. Thread.getStackTrace would schedule it again. */
    public static StackTraceElement[] stackOf(Thread thread) {
        return ((VirtualThread) thread).cont.getStackTrace();
    }

    /** Visits each frame of the calling thread, with its local variables and operands. The bits of a primitive are a Long. */
    public static void visitFrames(BiConsumer<StackWalker.StackFrame, List<Object>> visitor) {
        LiveStackFrame.getStackWalker(Set.of(StackWalker.Option.RETAIN_CLASS_REFERENCE)).forEach(frame -> {
            List<Object> values = new ArrayList<>();
            for (Object[] part : new Object[][] {((LiveStackFrame) frame).getLocals(), ((LiveStackFrame) frame).getStack()}) {
                for (Object value : part) values.add(value instanceof LiveStackFrame.PrimitiveSlot slot ? (Object) slot.longValue() : value);
            }
            visitor.accept(frame, values);
        });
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
