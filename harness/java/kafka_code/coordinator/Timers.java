package fencepost.coordinator;

import fencepost.bridge.Reflection;
import java.util.*;
import java.util.concurrent.ExecutorService;
import org.apache.kafka.server.util.timer.Timer;
import org.apache.kafka.server.util.timer.TimerTask;
import org.apache.kafka.server.util.timer.TimerTaskEntry;

/** The coordinator's timers and background tasks, in simulated time. */
final class Timers {
    private static final int LONGEST_BACKGROUND_TASK_MS = 20;

    private record Due(long atUs, long number, TimerTask task) { }

    final Timer timer = Reflection.implementation(Timer.class, (_, arguments) -> add((TimerTask) arguments[0]));
    final ExecutorService background = Reflection.implementation(ExecutorService.class, (_, arguments) -> submit((Runnable) arguments[0]));

    private final PriorityQueue<Due> queue = new PriorityQueue<>(Comparator.comparingLong(Due::atUs).thenComparingLong(Due::number));
    private final Host host;
    private long added;

    Timers(Host host) {
        this.host = host;
    }

    /** Returns when the next task is due, or null. */
    Long nextUs() {
        while (!queue.isEmpty() && queue.peek().task.isCancelled()) queue.remove();
        return queue.isEmpty() ? null : queue.peek().atUs;
    }

    /** Runs the next task if it is due. Returns its key if it is a timer of the state machine, and tells how long it took. */
    String runNext() {
        if (nextUs() == null || nextUs() > host.nowUs) return null;
        TimerTask task = queue.remove().task;
        String key = null;
        if (Arrays.stream(task.getClass().getDeclaredFields()).anyMatch(field -> field.getName().equals("val$key"))) {
            boolean isRetry = task.delayMs == Releases.<Long>get(task, "val$retryBackoff");
            key = Releases.get(task, "val$key");
            host.tell("timer", key, isRetry ? null : task.delayMs);
        }
        task.run();
        return key;
    }

    private Object submit(Runnable work) {
        return add(new TimerTask(1 + host.random.nextInt(LONGEST_BACKGROUND_TASK_MS)) {
            @Override public void run() { work.run(); }
        });
    }

    private Object add(TimerTask task) {
        new TimerTaskEntry(task, 0); // A task without an entry counts as cancelled.
        queue.add(new Due(host.nowUs + 1000 * Math.max(0, task.delayMs), added++, task));
        return null;
    }
}
