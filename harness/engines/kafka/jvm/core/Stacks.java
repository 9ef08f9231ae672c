package fencepost.core;

import java.util.Arrays;
import java.util.List;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.Collectors;

/** Describes the threads of the living processes, without changing the run. `threads.py` reads the lines. */
public final class Stacks {
    /** By the beginning of the name of the class on which a thread is parked. */
    private static final List<String> LOCKS = List.of("locks.ReentrantLock$", "locks.ReentrantReadWriteLock$", "locks.StampedLock");
    private static final List<String> RESULTS = List.of("CompletableFuture$", "FutureTask", "CountDownLatch$", "Semaphore$");
    private static final List<String> HIDDEN = List.of(
        "fencepost.core.", "fencepost.launcher.", "fencepost.network.", "jdk.internal.", "java.lang.invoke.", "java.lang.System$",
        "java.lang.ThreadInternals", "java.lang.VirtualThread");

    private Stacks() {}

    /** Another thread than the carrier may call this only while that is stuck in a step. */
    public static String lines() {
        StringBuilder lines = new StringBuilder();
        for (Host host : Simulation.hosts()) {
            if (host.isRunning()) host.process.threads.forEach(thread -> lines.append(lineOf(thread)));
        }
        return lines.toString();
    }

    private static String lineOf(SimulatedThread thread) {
        String activity = activityOf(thread);
        long sinceNs = thread.virtual.getState() == Thread.State.RUNNABLE ? thread.loop.beganNs : thread.lastStepNs;
        StackTraceElement[] stack = thread == Simulation.running() ? thread.virtual.getStackTrace() : ThreadInternals.stackOf(thread.virtual);
        String frames = Arrays.stream(stack)
            .filter(frame -> HIDDEN.stream().noneMatch(frame.getClassName()::startsWith) && !frame.getClassName().contains("/"))
            .map(frame -> "\t" + frame.getClassName() + "." + frame.getMethodName() + "(" + frame.getFileName() + ":" + frame.getLineNumber() + ")")
            .collect(Collectors.joining());
        String name = thread.facade.getName().replaceAll("\\s", " ");
        return "thread\t" + thread.process.host.id + "\t" + name + "\t" + activity + "\t" + sinceNs / 1_000 + frames + "\n";
    }

    private static String activityOf(SimulatedThread thread) {
        if (thread.hasRunAway) return "RUNS_AWAY";
        Object blocker = LockSupport.getBlocker(thread.virtual);
        String awaited = blocker == null ? "" : blocker.getClass().getName().replace("java.util.concurrent.", "");
        return switch (thread.virtual.getState()) {
            case RUNNABLE -> thread.loop.repeats ? "REPEATS" : "RUNS";
            case BLOCKED -> "AWAITS_LOCK";
            case WAITING -> {
                if (LOCKS.stream().anyMatch(awaited::startsWith)) yield "AWAITS_LOCK";
                yield RESULTS.stream().anyMatch(awaited::startsWith) ? "AWAITS_RESULT" : "WAITS";
            }
            default -> "WAITS";
        };
    }
}
