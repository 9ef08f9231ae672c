package fencepost.core;

import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.atomic.AtomicInteger;

/**
 * The ids of threads, and the numbers in their default names, for one process of a user's program. Those of the JDK depend
 * on the JVM's earlier runs, and programs put them into client ids and keys.
 */
public final class ThreadNumbers {
    /** Above the ids that the JVM gives to the virtual threads. */
    private static final long FIRST_ID = 1_000_000_001;

    private final AtomicInteger executors = new AtomicInteger(1);
    private final AtomicInteger timers = new AtomicInteger();
    /** By the JVM's id. */
    private final Map<Long, Long> ids = new HashMap<>();
    private int threads;
    private int forkJoinPools;

    ThreadNumbers() {}

    public static int nextThread() {
        return Programs.current().threadNumbers.threads++;
    }

    public static int addForkJoinPools(int added) {
        return (Programs.current().threadNumbers.forkJoinPools += added) - added;
    }

    public static AtomicInteger executors(AtomicInteger ofJvm) {
        return Programs.current() instanceof Program program ? program.threadNumbers.executors : ofJvm;
    }

    public static AtomicInteger timers(AtomicInteger ofJvm) {
        return Programs.current() instanceof Program program ? program.threadNumbers.timers : ofJvm;
    }

    /** A thread gets its id when that is first asked for. Only the JDK sees virtual threads. */
    public static long idOf(long ofJvm, Thread thread) {
        if (thread.isVirtual() || !(Programs.current() instanceof Program program)) return ofJvm;
        Map<Long, Long> ids = program.threadNumbers.ids;
        ids.putIfAbsent(ofJvm, FIRST_ID + ids.size());
        return ids.get(ofJvm);
    }
}
