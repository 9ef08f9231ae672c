package org.apache.kafka.raft;

import java.util.*;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.utils.Time;

/** A process's simulated clocks, and the timers of its purgatories. Kafka's milliseconds can be shorter than real ones. */
final class BridgedClock implements Time, ExpirationService {
    static final long NEVER = Long.MAX_VALUE;

    private record Expiry(long dueUs, int number, CompletableFuture<?> future) { }

    private final TreeSet<Expiry> expiries = new TreeSet<>(Comparator.comparingLong(Expiry::dueUs).thenComparingInt(Expiry::number));
    private final int usPerMs;
    private long nowUs, wallMs;
    private int timers;

    BridgedClock(int usPerMs) { this.usPerMs = usPerMs; }

    /** nowUs is monotonic. Faults can move wallMs. */
    void set(long nowUs, long wallMs) {
        this.nowUs = nowUs;
        this.wallMs = wallMs;
    }

    long nowUs() { return nowUs; }

    long afterUs(long delayMs) { return delayMs >= Integer.MAX_VALUE ? NEVER : nowUs + delayMs * usPerMs; }

    long nextExpiryUs() { return expiries.isEmpty() ? NEVER : expiries.first().dueUs; }

    /** Does the work of Kafka's expiration thread. */
    void expire() {
        while (nextExpiryUs() <= nowUs) expiries.pollFirst().future.completeExceptionally(Errors.REQUEST_TIMED_OUT.exception());
    }

    public <T> CompletableFuture<T> failAfter(long timeoutMs) {
        var future = new CompletableFuture<T>();
        var expiry = new Expiry(afterUs(timeoutMs), timers++, future);
        expiries.add(expiry);
        future.whenComplete((_, _) -> expiries.remove(expiry));
        return future;
    }

    public long milliseconds() { return wallMs; }

    public long nanoseconds() { return nowUs / usPerMs * 1_000_000; }

    public void sleep(long ms) { throw new LinkageError("Time.sleep is not simulated"); }

    public void waitObject(Object monitor, Supplier<Boolean> condition, long deadlineMs) {
        throw new LinkageError("Time.waitObject is not simulated");
    }
}
