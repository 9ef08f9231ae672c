package fencepost.launcher;

import fencepost.core.Host;
import fencepost.core.Simulation;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;

/** A simulated program's line to the process that drives this JVM. A text has neither a line break nor a tab. */
public final class Driver {
    private static final Map<Integer, BlockingQueue<String>> MAILBOXES = new HashMap<>();
    private static final StringBuilder MESSAGES = new StringBuilder();

    /** Whether each message returns the control to the driver. */
    static boolean stopsAtMessages;

    private Driver() {}

    /** Waits for the next text that the driver sends to the calling process. */
    public static String receive() throws InterruptedException {
        return MAILBOXES.get(Simulation.process().host.id).take();
    }

    /** Sends a text to the driver, in the name of a host. That takes no time, and no fault delays it. */
    public static void tell(Host host, String text) {
        addMessage("said", host, text);
    }

    static void addMessage(String kind, Host host, Object text) {
        if (stopsAtMessages) Simulation.stopEarly();
        long timeUs = Simulation.nowNs() / 1_000;
        Simulation.observe(() -> MESSAGES.append(kind).append('\t').append(timeUs).append('\t').append(host.id).append('\t').append(text).append('\n'));
    }

    /** Returns the lines for the driver since the last call. */
    static String takeMessages() {
        String taken = MESSAGES.toString();
        MESSAGES.setLength(0);
        return taken;
    }

    /** A new process does not get what was sent to its predecessor. */
    static void openMailbox(Host host) {
        MAILBOXES.put(host.id, new LinkedBlockingQueue<>());
    }

    static void deliver(Host host, String text) {
        if (host.isRunning()) MAILBOXES.get(host.id).add(text);
    }
}
