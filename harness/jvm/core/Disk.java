package fencepost.core;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.File;
import java.io.IOException;
import java.util.List;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;

/** The disk of a host. It is a real folder (see `Folders`), but a sync only takes virtual time. */
public final class Disk {
    /** A sync takes 1 to 3 ms. */
    private static final long LEAST_SYNC_NS = 1_000_000;
    private static final long SYNC_SPREAD_NS = 2_000_000;
    private static final long STALL_CHECK_NS = 10_000_000;

    /** Each sync takes this much longer. */
    public long extraSyncNs;
    /** No sync ends while this is above 0. */
    public int stalls;
    /** The absolute paths of the folders whose open files fail, each with a slash at its end. */
    public final Set<String> failedFolders = new TreeSet<>();
    private final String prefix;
    private final Host host;
    private final Dice dice;
    /** The files that a process has opened, by their absolute paths. */
    private final TreeMap<String, SimulatedFile> files = new TreeMap<>();

    Disk(Host host) {
        this.host = host;
        prefix = Folders.PREFIX + host.id + "/";
        dice = new Dice(-host.id);
    }

    /** Returns whether the file with this absolute path is on this disk. A library's own files are not. */
    boolean has(String path) {
        return path != null && path.startsWith(prefix);
    }

    /** Tells `Simulation.syncListener` that the sync of a file begins, or has ended. */
    void announceSync(String path, boolean hasEnded) {
        if (Simulation.syncListener != null) Simulation.syncListener.accept(host, (hasEnded ? "1\t" : "0\t") + path.substring(prefix.length()));
    }

    void requireWorking(String path) throws IOException {
        for (String folder : failedFolders) {
            if (path != null && path.startsWith(folder)) throw new IOException("Input/output error");
        }
    }

    /** Takes the time of a sync in the calling thread, which no interrupt ends. */
    void sync() {
        Threads.work(LEAST_SYNC_NS + dice.below(SYNC_SPREAD_NS) + extraSyncNs);
        for (Loop.end(); stalls > 0; Loop.end()) Threads.work(STALL_CHECK_NS);
    }

    /** Returns the file that a process has just opened, or null for a folder and for what is not on this disk. */
    SimulatedFile opened(String path) {
        if (!has(path) || !files.containsKey(path) && new File(path).isDirectory()) return null;
        SimulatedFile file = files.get(path);
        if (file == null) files.put(path, file = new SimulatedFile(this, path));
        report(FileWatcher.Change.OPENED, path, 0, null);
        file.measure();
        return file;
    }

    void moved(String from, String to) {
        if (!has(from) || !has(to) || new File(from).exists()) return;
        List<SimulatedFile> within = List.copyOf(files.subMap(from + "/", from + "0").values());
        for (SimulatedFile file : files.containsKey(from) ? List.of(files.get(from)) : within) {
            files.remove(file.path);
            file.path = to + file.path.substring(from.length());
            files.put(file.path, file);
        }
        report(FileWatcher.Change.MOVED, from, 0, to.substring(prefix.length()).getBytes(UTF_8));
    }

    void deleted(String path) {
        if (has(path) && !new File(path).exists() && files.remove(path) != null) report(FileWatcher.Change.DELETED, path, 0, null);
    }

    boolean isWatched(String path) {
        return Simulation.fileWatcher != null && Simulation.fileWatcher.watches(path.substring(prefix.length()));
    }

    void report(FileWatcher.Change change, String path, long number, byte[] bytes) {
        if (Simulation.fileWatcher != null && (change.isAlwaysReported() || isWatched(path))) {
            Simulation.fileWatcher.changed(host, change, path.substring(prefix.length()), number, bytes);
        }
    }

    /** Counts all that has been written as synced. */
    public void writeBack() {
        files.values().forEach(SimulatedFile::writeBack);
    }

    /** Drops what was written to each file after its last sync. Creations, renames and deletions are durable at once. */
    public void losePower() throws IOException {
        for (SimulatedFile file : files.values()) file.loseUnsynced();
    }

    /** Forgets the files whose relative paths begin so, because the driver has replaced them. */
    public void forgetFiles(String within) {
        files.keySet().removeIf(path -> path.startsWith(prefix + within));
    }
}
