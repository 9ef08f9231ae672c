package fencepost.core;

/** Delays or fails some of the reads, or some of the writes, of one disk. */
public final class AccessFault {
    public enum Access { READ, WRITE }

    private final Access access;
    private final String folder;
    private final long first;
    private final long times;
    private final long delayNs;
    private final Dice dice;
    private long accesses;

    /**
     * @param number tells the faults of a run apart
     * @param folder it hits only the files in folders with this name; all files if it is empty
     * @param first the number of the first access that it hits, from 1
     * @param times how many it hits; 0 for all later ones
     * @param delayNs an access takes from half of this time to all of it; with 0 it fails
     */
    public AccessFault(Host host, int number, Access access, String folder, long first, long times, long delayNs) {
        this.access = access;
        this.folder = folder.isEmpty() ? "/" : "/" + folder + "/";
        this.first = first;
        this.times = times == 0 ? Long.MAX_VALUE : times;
        this.delayNs = delayNs;
        dice = new Dice(-host.id, 2, number);
    }

    /** Counts an access, and returns whether the fault hits it. */
    boolean hits(Access made, String path) {
        return made == access && path.contains(folder) && ++accesses >= first && accesses - first < times;
    }

    boolean isFirstHit() {
        return accesses == first;
    }

    boolean fails() {
        return delayNs == 0;
    }

    long nextDelayNs() {
        return delayNs - dice.below(delayNs / 2);
    }
}
