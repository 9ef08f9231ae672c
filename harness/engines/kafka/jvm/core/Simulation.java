package fencepost.core;

import java.io.IOException;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.PriorityQueue;
import java.util.TreeMap;
import java.util.function.BiConsumer;

/**
 * The current run: its seed, its time, its hosts, and one queue of all that is to happen.
 *
 * <p>Everything runs on the *carrier*, which is the real thread that calls `runUntil`. In one *step*, a simulated thread
 * runs until it blocks. That takes no virtual time.
 *
 * <p>The JDK calls this package while it boots, so its classes with hooks have no static initialiser.
 */
public final class Simulation {
    static final String LEFT = "the run left virtual time: ";

    /** Null unless the driver watches the files of this run. */
    public static FileWatcher fileWatcher;
    /** Null unless the driver waits for syncs. */
    public static BiConsumer<Host, String> syncListener;
    static FileSystemKind fileSystem;
    private static boolean stopsEarly;
    private static Thread carrier;
    /** The thread of the current step. It stays set while the JDK puts that thread to sleep. */
    private static SimulatedThread current;
    private static volatile Thread mounted;
    private static PriorityQueue<Event> events;
    private static TreeMap<Integer, Host> hosts;
    private static List<SimulatedThread> atMonitors;
    /** The threads of the processes that have died since the last step. */
    private static List<SimulatedThread> killed;
    private static ArrayDeque<Runnable> observations;
    private static long seed;
    private static long nowNs;
    private static long scheduledEvents;
    private static volatile long steps;
    private static int runs;
    private static volatile String escape;
    private static boolean hasMachineFailed;

    private Simulation() {}

    /** Begins a new run at time 0. The caller becomes the carrier. */
    public static void begin(long newSeed, FileSystemKind newFileSystem) {
        fileSystem = newFileSystem;
        carrier = Thread.currentThread();
        seed = Dice.mix(newSeed);
        events = new PriorityQueue<>();
        hosts = new TreeMap<>();
        atMonitors = new ArrayList<>();
        killed = new ArrayList<>();
        observations = new ArrayDeque<>();
        fileWatcher = null;
        syncListener = null;
        nowNs = scheduledEvents = steps = 0;
        escape = null;
        hasMachineFailed = false;
        runs++;
    }

    /** Kills all processes, and forgets the run. */
    public static void end() throws IOException {
        for (Host host : hosts.values()) host.end();
        events.clear();
        hosts.clear();
        releaseDead();
        current = null;
    }

    /** Handles all events up to this time, or until something escapes or calls `stopEarly`. */
    public static void runUntil(long untilNs) {
        stopsEarly = false;
        while (escape == null && !stopsEarly && !events.isEmpty() && events.peek().timeNs <= untilNs) {
            Event event = events.poll();
            if (event.isCancelled() || event.process != null && !event.process.admits(event)) continue;
            nowNs = event.timeNs;
            if (event.thread == null) {
                event.action.run();
            } else {
                step(event.thread, event.action);
            }
        }
        if (escape == null && !stopsEarly) nowNs = Math.max(nowNs, untilNs);
    }

    /** Makes `runUntil` return after the current step, so that the driver can act at this very moment. */
    public static void stopEarly() {
        stopsEarly = true;
    }

    private static void step(SimulatedThread thread, Runnable continuation) {
        steps++;
        current = thread;
        mounted = thread.virtual;
        thread.beginStep();
        continuation.run();
        mounted = null;
        while (!observations.isEmpty()) observations.poll().run();
        if (!thread.isAtMonitor && ThreadInternals.waitsAtMonitor(thread.virtual)) {
            thread.isAtMonitor = true;
            atMonitors.add(thread);
        }
        unblockAtMonitors();
        if (!killed.isEmpty()) releaseDead();
    }

    /** Takes note that the process of these threads has died. */
    static void died(Collection<SimulatedThread> threads) {
        killed.addAll(threads);
    }

    /** Lets the collector have the dead processes, which timers, monitors and connections would keep through their threads. */
    private static void releaseDead() {
        events.removeIf(event -> event.process != null && event.process.isDead());
        for (SimulatedThread thread : killed) {
            ThreadInternals.release(thread.virtual);
            thread.process.program = null; // its host keeps the process
        }
        killed.clear();
        atMonitors.removeIf(thread -> thread.process.isDead());
    }

    /** The JDK leaves this to a real thread, which would do it at any time. */
    private static void unblockAtMonitors() {
        boolean isAnyListed = false;
        for (int index = atMonitors.size() - 1; index >= 0; index--) {
            SimulatedThread thread = atMonitors.get(index);
            isAnyListed |= ThreadInternals.awaitsUnblocking(thread.virtual);
            if (!ThreadInternals.waitsAtMonitor(thread.virtual)) {
                thread.isAtMonitor = false;
                atMonitors.remove(index);
            }
        }
        if (isAnyListed) ThreadInternals.unblockAll();
    }

    /** Runs the action when the current step has ended, so that no process pays for it or notices it. The order is kept. */
    public static void observe(Runnable action) {
        if (mounted == null) {
            action.run();
        } else {
            observations.add(action);
        }
    }

    /** Runs the action on the carrier after this delay, outside of any process. It must not block. */
    public static void after(long delayNs, Runnable action) {
        schedule(delayNs, null, null, action);
    }

    static Event schedule(long delayNs, SimulatedProcess process, SimulatedThread thread, Runnable action) {
        long timeNs = delayNs > Long.MAX_VALUE - nowNs ? Long.MAX_VALUE : nowNs + Math.max(0, delayNs);
        Event event = new Event(timeNs, scheduledEvents++, process, thread, action);
        events.add(event);
        return event;
    }

    static void postpone(Event event, long delayNs) {
        event.timeNs = nowNs + delayNs;
        events.add(event);
    }

    /** Returns the host with this id, which is created at its first use. */
    public static Host host(int id) {
        return hosts.computeIfAbsent(id, Host::new);
    }

    public static Collection<Host> hosts() {
        return hosts.values();
    }

    /** Returns whether the caller is a simulated thread. */
    public static boolean isSimulated() {
        return mounted != null && mounted == Thread.currentThread();
    }

    static boolean isOnCarrier() {
        return carrier != null && ThreadInternals.currentCarrier() == carrier;
    }

    static SimulatedThread thread() {
        return current;
    }

    /** Returns the thread of the step that is under way, or null. Any thread may ask. */
    static SimulatedThread running() {
        return mounted == null ? null : current;
    }

    public static boolean isInStep() {
        return mounted != null;
    }

    /** Adds CPU time to the loop of the running thread, if there is one, and returns its sum. */
    public static long chargeLoop(long cpuNs) {
        return running() instanceof SimulatedThread thread ? thread.loop.cpuNs += cpuNs : 0;
    }

    /** Returns the process of the calling thread, which must be simulated. */
    public static SimulatedProcess process() {
        return current.process;
    }

    public static long nowNs() {
        return nowNs;
    }

    /** Returns how many steps the run has begun. Any thread may ask. */
    public static long steps() {
        return steps;
    }

    static long seed() {
        return seed;
    }

    /** Returns the number of this run in this JVM, from 1. */
    static int run() {
        return runs;
    }

    // --- what escapes the simulation ---

    /** Ends the run, because it can no longer be trusted. The first reason is kept. */
    public static void escape(String why) {
        if (escape == null) escape = why;
    }

    /** Returns why the run has ended early, or null. */
    public static String escape() {
        return escape;
    }

    /** Ends the run from outside, and marks the thread that is running. */
    public static void stopRunaway(String why) {
        if (escape == null && running() instanceof SimulatedThread thread) thread.hasRunAway = true;
        escape(why);
    }

    /** Ends the run, because the real machine has reported this error. */
    static void failMachine(String error) {
        hasMachineFailed |= escape == null;
        escape(error);
    }

    /** Returns whether `escape` is an error of the real machine. */
    public static boolean hasMachineFailed() {
        return hasMachineFailed;
    }

    /** In a simulated thread, ends the run and throws an Error. `what` completes "tried to". */
    public static void refuse(String what) {
        if (!isSimulated()) return;
        String why = describeStep() + " tried to " + what;
        escape(LEFT + why);
        throw new Error(why);
    }

    /** Returns words for the thread of the current step. */
    public static String describeStep() {
        SimulatedThread thread = current;
        return thread == null ? "the runtime" : "thread " + thread.facade.getName() + " of node " + thread.process.host.id;
    }
}
