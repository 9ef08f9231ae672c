package fencepost.core;

/** The disk of a host. It is the real folder that is named after the host's id, but a sync only takes virtual time. */
public final class Disk {
    /** A sync takes 1 to 3 ms. */
    private static final long LEAST_SYNC_NS = 1_000_000;
    private static final long SYNC_SPREAD_NS = 2_000_000;
    private static final long STALL_CHECK_NS = 10_000_000;

    /** Each sync takes this much longer. */
    public long extraSyncNs;
    /** No sync ends while this is above 0. */
    public int stalls;
    private final String prefix;
    private final Dice dice;

    Disk(int hostId) {
        prefix = Simulation.folder().resolve(String.valueOf(hostId)) + "/";
        dice = new Dice(-hostId);
    }

    /** Returns whether the file with this absolute path is on this disk. A library's own files are not. */
    boolean has(String path) {
        return path != null && path.startsWith(prefix);
    }

    /** Takes the time of a sync in the calling thread, which no interrupt ends. */
    void sync() {
        Threads.work(LEAST_SYNC_NS + dice.below(SYNC_SPREAD_NS) + extraSyncNs);
        while (stalls > 0) Threads.work(STALL_CHECK_NS);
    }
}
