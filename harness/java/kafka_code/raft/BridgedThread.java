package org.apache.kafka.raft;

import static fencepost.bridge.Reflection.*;

import java.util.concurrent.Callable;
import java.util.concurrent.Semaphore;
import org.apache.kafka.raft.internals.BlockingMessageQueue;

/**
 * A process's Raft thread, with its message queue.
 *
 * <p>Kafka blocks in the middle of a poll, on its queue or in an fsync, so this is a real thread. It runs only while the
 * bridge's main thread waits for it, which keeps the run deterministic.
 */
final class BridgedThread {
    /** More polls in a row without a message or a timeout are a busy loop, in which simulated time would stand still. */
    private static final int MOST_EMPTY_POLLS = 3;
    private static final int BUSY_LOOP_PAUSE_MS = 100;

    /** Unwinds the thread of a process that has ended. */
    private static final class ProcessEnded extends Error { }

    private final Semaphore ownTurn = new Semaphore(0), mainTurn = new Semaphore(0);
    private final RaftMessageQueue messages = new BlockingMessageQueue();
    private final BridgedClock clock;
    private final Runnable onBusyLoop;
    private final Thread thread;
    private Throwable failure;
    private long wakeUs = BridgedClock.NEVER;
    private int queued, emptyPolls;
    private boolean waitsForMessage, isClosed;

    BridgedThread(BridgedClock clock, Callable<?> work, Runnable onBusyLoop) {
        this.clock = clock;
        this.onBusyLoop = onBusyLoop;
        thread = new Thread(() -> live(work), "raft-io-thread");
        thread.setDaemon(true);
        thread.start();
    }

    // --- on the main thread

    /** Lets the thread run until it blocks or ends. Throws what has ended it. */
    void resume() throws Throwable {
        ownTurn.release();
        mainTurn.acquireUninterruptibly();
        if (failure != null) throw failure;
    }

    /** Returns when the thread has something to do, unless a message comes first. */
    long dueUs() { return waitsForMessage && queued > 0 ? clock.nowUs() : wakeUs; }

    void close() throws InterruptedException {
        isClosed = true;
        ownTurn.release();
        thread.join();
    }

    // --- on the Raft thread

    private void live(Callable<?> work) {
        ownTurn.acquireUninterruptibly();
        try {
            work.call();
        } catch (Throwable e) {
            failure = e;
        }
        mainTurn.release();
    }

    /** Blocks until the simulation resumes the thread. untilUs: when it should. */
    void block(long untilUs) {
        if (!isClosed) {
            wakeUs = untilUs;
            mainTurn.release();
            ownTurn.acquireUninterruptibly();
            wakeUs = BridgedClock.NEVER;
        }
        if (isClosed) throw new ProcessEnded();
    }

    /** Returns Kafka's queue, on which the thread waits in simulated time. Its signatures differ between releases. */
    RaftMessageQueue queue() {
        return implementation(RaftMessageQueue.class, (method, arguments) -> {
            switch (method.getName()) {
                case "poll" -> {
                    awaitMessage((long) arguments[0]);
                    return messages.poll(0);
                }
                case "add", "wakeup" -> queued++;
                default -> { }
            }
            return invoke(method, messages, arguments);
        });
    }

    private void awaitMessage(long timeoutMs) {
        if (queued == 0 && timeoutMs <= 0) {
            if (++emptyPolls <= MOST_EMPTY_POLLS) return;
            onBusyLoop.run();
            timeoutMs = BUSY_LOOP_PAUSE_MS;
        }
        emptyPolls = 0;
        if (queued == 0) {
            waitsForMessage = true;
            block(clock.afterUs(timeoutMs));
            waitsForMessage = false;
        }
        if (queued > 0) queued--;
    }
}
