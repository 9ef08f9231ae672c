package fencepost.core;

import java.lang.ref.Cleaner;
import java.lang.ref.Reference;
import java.lang.ref.ReferenceQueue;
import java.util.List;
import java.util.concurrent.atomic.AtomicBoolean;
import jdk.internal.ref.CleanerImpl;

/** The hooks that hide the garbage collector, whose times are real. To a process, it seems never to run. */
public final class Garbage {
    private Garbage() {}

    /**
     * Only the program itself can run a cleaning action, such as the one that shuts down a forgotten pool. The actions of
     * the JDK's I/O stay with the collector: they free native memory and descriptors, which no program notices.
     */
    public static Cleaner.Cleanable register(Cleaner cleaner, Object object, Runnable action) {
        String owner = action.getClass().getName();
        if (owner.startsWith("java.util.zip.") || owner.startsWith("sun.nio.")) return new CleanerImpl.PhantomCleanableRef(object, cleaner, action);
        AtomicBoolean hasRun = new AtomicBoolean();
        return () -> {
            if (!hasRun.getAndSet(true)) action.run();
        };
    }

    /** Replaces the list of the collectors' MXBeans. A real thread would call their listeners, even those of a dead process. */
    public static List<?> collectors() {
        return List.of();
    }

    /** A weak, soft or phantom reference is not cleared while its process lives. The JDK's own kinds are its caches. */
    public static void referred(Reference<?> reference, Object referent, ReferenceQueue<?> queue) {
        if (!Simulation.isSimulated()) return;
        Class<?> type = reference.getClass();
        boolean isOfProgram = type.getClassLoader() != null || type.getName().startsWith("java.lang.ref.");
        if (isOfProgram || type.getName().equals("java.util.WeakHashMap$Entry")) Simulation.process().keep(referent);
    }
}
