package fencepost.network;

import fencepost.core.Dice;
import fencepost.core.Simulation;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.BiConsumer;
import java.util.zip.CRC32C;

/** TCP in memory: the links and the listening ports of the current run, and a digest of all that was sent. */
public final class Network {
    private static final int FIRST_EPHEMERAL_PORT = 30_000;
    private static final int EPHEMERAL_PORTS = 35_000;

    private static Network current;

    public final Bridge bridge = new Bridge();
    /** Null unless the connections of this run are observed. */
    public WireTap tap;
    /** The numbers that the taps have given to connections and to exchanges. Each class path has its own tap. */
    public int tappedConnections;
    public long tappedExchanges;
    /** Null unless all that is sent is listed. */
    public BiConsumer<Link, byte[]> sendListener;
    private final Map<Long, Link> links = new LinkedHashMap<>();
    private final Map<Long, Listener> listeners = new HashMap<>();
    private final CRC32C checksum = new CRC32C();
    private final List<Wire.Arrival> markedWrites = new ArrayList<>();
    Wire.Arrival tappedWrite;
    private int ephemeralPorts;
    private int selectionKeys;
    private long digest;

    private Network() {}

    /** Replaces the network of the last run. */
    public static void begin() {
        current = new Network();
    }

    /** Forgets all but the digest, because connections refer to their processes. */
    public void end() {
        links.clear();
        bridge.clear();
        markedWrites.clear();
        tappedWrite = null;
    }

    public static Network current() {
        return current;
    }

    /** Returns the link from one host to another. */
    public Link link(int from, int to) {
        return links.computeIfAbsent(pair(from, to), _ -> new Link(from, to));
    }

    /** Resets every connection between two hosts, at both ends. */
    public void reset(int host, int other) {
        link(host, other).reset();
        link(other, host).reset();
    }

    /** Returns a hash of every byte that was sent, with its link and its time. */
    public long digest() {
        return digest;
    }

    void addToDigest(Link link, byte[] bytes) {
        if (sendListener != null) sendListener.accept(link, bytes);
        checksum.reset();
        checksum.update(ByteBuffer.wrap(bytes));
        digest = Dice.mix(Dice.mix(Dice.mix(digest + Simulation.nowNs()) + pair(link.from, link.to)) + checksum.getValue());
    }

    /** Returns a number for the write that the tap is being told of. The driver can then hold or reset that write. */
    public int markTappedWrite() {
        markedWrites.add(tappedWrite);
        return markedWrites.size() - 1;
    }

    /** Holds or releases a marked write with all later ones of its connection, or resets that in its place. */
    public void changeWrite(int number, String change) {
        Wire.Arrival write = markedWrites.get(number);
        if (change.equals("reset")) {
            write.becomeReset();
        } else {
            write.setHeld(change.equals("hold"));
        }
    }

    Listener listenerAt(int host, int port) {
        return listeners.get(pair(host, port));
    }

    /** Returns false if the port is taken. */
    boolean addListener(int host, int port, Listener listener) {
        return listeners.putIfAbsent(pair(host, port), listener) == null;
    }

    void removeListener(Listener listener) {
        listeners.values().remove(listener);
    }

    int nextEphemeralPort() {
        return FIRST_EPHEMERAL_PORT + ephemeralPorts++ % EPHEMERAL_PORTS;
    }

    int nextSelectionKey() {
        return selectionKeys++;
    }

    private static long pair(int first, int second) {
        return (long) first << 32 | second;
    }
}
