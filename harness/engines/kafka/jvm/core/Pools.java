package fencepost.core;

import java.util.concurrent.ForkJoinPool;
import java.util.concurrent.ForkJoinWorkerThread;
import java.util.concurrent.locks.LockSupport;
import jdk.internal.misc.Unsafe;

/** The hooks of ForkJoinPool, which expects platform threads. Each process of a user's program has a common pool of its own. */
public final class Pools {
    /** As on a machine with 16 cores. With the JVM's two, a task that never ends would keep all others from running. */
    private static final int COMMON_PARALLELISM = 15;
    private static final String PARALLELISM_PROPERTY = "java.util.concurrent.ForkJoinPool.common.parallelism";

    private Pools() {}

    public static ForkJoinPool common(ForkJoinPool ofJvm) {
        if (!(Programs.current() instanceof Program program)) return ofJvm;
        if (program.commonPool == null) {
            program.commonPool = new ForkJoinPool((byte) 0);
            // CompletableFuture raises a parallelism of 0 too.
            int asked = Integer.getInteger(PARALLELISM_PROPERTY, COMMON_PARALLELISM);
            program.commonPool.parallelism = asked > 0 ? asked : 2;
        }
        return program.commonPool;
    }

    /** The JDK keeps this number in static fields, so it must be the same for all processes. */
    public static int parallelismOfJvm() {
        return ForkJoinPool.common.getParallelism();
    }

    public static boolean isCommonPoolOfKafka(ForkJoinPool pool) {
        return Simulation.isSimulated() && !Programs.isCurrent() && pool == ForkJoinPool.common;
    }

    /** All processes would share the common pool's threads. Tiered storage gives it a few short tasks. */
    public static void executeInOwnThread(ForkJoinPool pool, Runnable task) {
        Thread thread = new Thread(task, "common-pool-task");
        thread.setDaemon(true);
        thread.start();
    }

    /** Returns whether a thread that the caller starts belongs to the common pool that all processes would share. */
    static boolean isOfSharedPool(Thread thread) {
        if (thread instanceof ForkJoinWorkerThread worker) return worker.getPool() == ForkJoinPool.common;
        return !Programs.isCurrent() && thread.getName().startsWith("ForkJoinPool.commonPool");
    }

    /** Unsafe.park would stop the carrier. */
    public static void park(Unsafe unsafe, boolean isAbsolute, long time) {
        if (isAbsolute) {
            LockSupport.parkUntil(time);
        } else if (time == 0) {
            LockSupport.park();
        } else {
            LockSupport.parkNanos(time);
        }
    }

    public static void unpark(Unsafe unsafe, Object thread) {
        LockSupport.unpark((Thread) thread);
    }

    /** Returns the number from which a thread chooses its queues. That of the JDK depends on the JVM's earlier runs. */
    public static int probe(int ofJvm) {
        return Simulation.isSimulated() ? (int) Dice.mix(Simulation.seed() + Simulation.thread().hashCode()) | 1 : ofJvm;
    }
}
