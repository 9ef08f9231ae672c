package fencepost.core;

import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;

/** Something that happens at a virtual time. It is a Future because the JDK cancels a thread's timeout through one. */
final class Event implements Comparable<Event>, Future<Void> {
    long timeNs;
    /** Orders the events of one moment. */
    final long number;
    /** The process whose pause delays the event, and whose death drops it. Null for the network's events. */
    SimulatedProcess process;
    /** The thread that the action continues, or null. */
    final SimulatedThread thread;
    Runnable action;

    Event(long timeNs, long number, SimulatedProcess process, SimulatedThread thread, Runnable action) {
        this.timeNs = timeNs;
        this.number = number;
        this.process = process;
        this.thread = thread;
        this.action = action;
    }

    @Override
    public int compareTo(Event other) {
        return timeNs != other.timeNs ? Long.compare(timeNs, other.timeNs) : Long.compare(number, other.number);
    }

    @Override
    public boolean cancel(boolean mayInterrupt) {
        action = null;
        process = null;
        return true;
    }

    @Override
    public boolean isCancelled() {
        return action == null;
    }

    @Override
    public boolean isDone() {
        return action == null;
    }

    @Override
    public Void get() {
        throw new UnsupportedOperationException();
    }

    @Override
    public Void get(long timeout, TimeUnit unit) {
        throw new UnsupportedOperationException();
    }
}
