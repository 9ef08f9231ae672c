package fencepost.kafka;

import fencepost.core.Simulation;
import java.util.ArrayDeque;
import java.util.HashMap;
import java.util.Map;

/** Finds the messages of the point `sent:rare`, with the limits of the model's `rare_messages.py`. */
final class RareMessages {
    private static final int OFTEN = 3;
    private static final long WINDOW_NS = 10_000_000_000L;

    private record Sent(int sender, String purpose) {}

    private final Map<Sent, ArrayDeque<Long>> lastNs = new HashMap<>();

    /** Takes note of a message, and returns whether its sender has lately sent few with this purpose. */
    boolean isRare(int sender, String purpose) {
        ArrayDeque<Long> times = lastNs.computeIfAbsent(new Sent(sender, purpose), _ -> new ArrayDeque<>());
        times.add(Simulation.nowNs());
        return times.size() <= OFTEN || times.remove() <= Simulation.nowNs() - WINDOW_NS;
    }
}
