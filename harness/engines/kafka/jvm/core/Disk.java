package fencepost.core;

import static java.nio.charset.StandardCharsets.UTF_8;

import fencepost.core.FileWatcher.Change;
import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;

/**
 * The disk of a host. Its real folder (see `Folders`) shows what the page cache has. A power loss undoes there what is not
 * durable: the changes in the `Journal`, and the unsynced writes of each `SimulatedFile`.
 */
public final class Disk {
    /** A sync takes 1 to 3 ms. */
    private static final long LEAST_SYNC_NS = 1_000_000;
    private static final long SYNC_SPREAD_NS = 2_000_000;
    private static final long STALL_CHECK_NS = 10_000_000;
    /** Every 5 s, Linux writes the files back that have been dirty for 30 s (vm.dirty_writeback_centisecs, vm.dirty_expire_centisecs). */
    static final long WRITE_BACK_PERIOD_NS = 5_000_000_000L;
    private static final long DIRTY_EXPIRY_NS = 30_000_000_000L;
    private static final String EIO = "Input/output error";

    public enum Failure {
        /** Nothing can be created, and no file can get more data. */
        FULL,
        /** Nothing can be changed or synced. */
        BROKEN
    }

    /** Each sync takes this much longer. */
    public long extraSyncNs;
    /** No sync ends while this is above 0, and nothing is written back. */
    public int stalls;
    /** Null while it works. */
    public Failure failure;
    /** The absolute paths of the folders whose open files fail, each with a slash at its end. */
    public final Set<String> failedFolders = new TreeSet<>();
    /** By their numbers. */
    public final TreeMap<Integer, AccessFault> accessFaults = new TreeMap<>();
    final FileSystemKind kind = Simulation.fileSystem;
    final Journal journal = new Journal();
    private final String prefix;
    private final Host host;
    private final Dice dice;
    /** The files that a process has opened, by their absolute paths. */
    private final TreeMap<String, SimulatedFile> files = new TreeMap<>();
    /** The files whose deletion is not durable. Each keeps its content under a spare name outside of the disk. */
    private final Set<SimulatedFile> unlinked = new LinkedHashSet<>();
    /** Of the path that the current system call takes away: the spare name if it is a file, and whether it is a folder. */
    private String spareName;
    private boolean isUnlinkingFolder;
    private int spareNames;
    /** The last change in the journal for which the sync of a folder has begun. */
    private long syncingNumber;
    private boolean writesBack;

    Disk(Host host) {
        this.host = host;
        prefix = Folders.PREFIX + host.id + "/";
        dice = new Dice(-host.id);
    }

    /** Returns whether this absolute path is on this disk. A library's own files are not. */
    boolean has(String path) {
        return path != null && (path.startsWith(prefix) || path.length() == prefix.length() - 1 && prefix.startsWith(path));
    }

    // --- failures ---

    /** The driver then moves the folder away, so nothing in it may be left to undo. */
    public void failFolder(String folder) {
        writeBack();
        failedFolders.add(folder);
    }

    void requireFolder(String path) throws IOException {
        for (String folder : failedFolders) {
            if (path.startsWith(folder)) throw new IOException(EIO);
        }
    }

    void requireWorking(String path) throws IOException {
        requireFolder(path);
        if (failure == Failure.BROKEN) throw failed(path, EIO);
    }

    void requireSpace(String path) throws IOException {
        requireWorking(path);
        if (failure == Failure.FULL) throw failed(path, "No space left on device");
    }

    /** Lets the `accessFaults` delay or fail one read or write of the calling thread. */
    void beforeAccess(AccessFault.Access access, String path) throws IOException {
        if (accessFaults.isEmpty()) return;
        long delayNs = 0;
        boolean fails = false;
        for (Map.Entry<Integer, AccessFault> numbered : accessFaults.entrySet()) {
            AccessFault fault = numbered.getValue();
            if (!path.startsWith(prefix) || !fault.hits(access, path)) continue;
            if (fault.isFirstHit()) report(Change.HIT, path, numbered.getKey(), null);
            fails |= fault.fails();
            delayNs += fault.fails() ? 0 : fault.nextDelayNs();
        }
        if (delayNs > 0) Threads.work(delayNs);
        if (fails) throw new IOException(EIO);
    }

    private IOException failed(String path, String error) {
        report(Change.FAILED, path, 0, null);
        return new IOException(error);
    }

    // --- names ---

    /** Takes note of an opening for writing. */
    void beforeOpen(String path, boolean creates, boolean truncates) throws IOException {
        File real = new File(path);
        if (real.isFile()) {
            if (truncates) fileAt(path).beforeResize(0);
        } else if (creates && !real.exists() && real.getParentFile().isDirectory()) {
            requireSpace(path);
            files.remove(path);
            fileAt(path).lastChange = addCreation(path);
        }
    }

    void madeFolder(String path) {
        addCreation(path);
    }

    private long addCreation(String path) {
        return addChange(List.of(path, parentOf(path)), () -> { }, () -> {
            Files.delete(realPath(path));
            files.remove(path);
            reportUndone(path, "its creation");
        });
    }

    /** Returns the file that a process has just opened, or null for a folder and for what is not on this disk. */
    SimulatedFile opened(String path) {
        if (!has(path) || !files.containsKey(path) && !new File(path).isFile()) return null;
        report(Change.OPENED, path, 0, null);
        return fileAt(path);
    }

    private SimulatedFile fileAt(String path) {
        beginWriteBack();
        SimulatedFile file = files.get(path);
        if (file == null) files.put(path, file = new SimulatedFile(this, path));
        return file;
    }

    /** Keeps the content of a file that is about to be deleted or replaced. */
    void beforeUnlink(String path) throws IOException {
        requireWorking(path);
        spareName = null;
        isUnlinkingFolder = new File(path).isDirectory();
        if (new File(path).isFile()) {
            fileAt(path);
            spareName = Folders.PREFIX + host.id + ".unlinked-" + ++spareNames;
            Files.createLink(realPath(spareName), realPath(path));
        }
    }

    void deleted(String path) {
        boolean isFile = spareName != null;
        addUnlink(path, "its deletion");
        if (isFile) report(Change.DELETED, path, 0, null);
    }

    private void addUnlink(String path, String words) {
        SimulatedFile file = spareName == null ? null : files.remove(path);
        if (file != null) {
            file.path = spareName;
            unlinked.add(file);
        }
        addChange(List.of(parentOf(path)), () -> {
            if (unlinked.remove(file)) file.discard();
        }, () -> {
            if (file == null) {
                Files.createDirectory(realPath(path));
            } else {
                Files.move(realPath(file.path), realPath(path));
                unlinked.remove(file);
                files.put(file.path = path, file);
            }
            if (words != null) reportUndone(path, words);
        });
    }

    void moved(String from, String to) {
        if (from.equals(to)) return;
        boolean replaces = spareName != null || isUnlinkingFolder;
        if (replaces) addUnlink(to, null);
        rename(from, to);
        journal.follow(from, to);
        SimulatedFile file = new File(to).isFile() ? fileAt(to) : null;
        long earlier = journal.lastNumber();
        long number = addChange(List.of(to, parentOf(from), parentOf(to)), () -> {
            if (file != null && replaces && kind == FileSystemKind.EXT4) file.markWritten(earlier);
            report(Change.MOVE_SYNCED, from, 0, null);
        }, () -> {
            Files.move(realPath(to), realPath(from));
            rename(to, from);
            reportUndone(from, "its renaming to " + new File(to).getName());
        });
        if (file != null) file.lastChange = number;
        Simulation.observe(() -> report(Change.MOVED, from, number <= syncingNumber ? 1 : 0, to.substring(prefix.length()).getBytes(UTF_8)));
    }

    private void rename(String from, String to) {
        List<SimulatedFile> within = List.copyOf(files.subMap(from + "/", from + "0").values());
        for (SimulatedFile file : files.containsKey(from) ? List.of(files.get(from)) : within) {
            files.remove(file.path);
            file.path = to + file.path.substring(from.length());
            files.put(file.path, file);
        }
    }

    private long addChange(List<String> folders, Runnable onCommit, Journal.Undo undo) {
        beginWriteBack();
        return journal.add(folders, onCommit, undo);
    }

    private static String parentOf(String path) {
        return path.substring(0, path.lastIndexOf('/'));
    }

    private static Path realPath(String path) {
        return Path.of(Folders.real(path));
    }

    /** Forgets the files whose relative paths begin so, because the driver has replaced them. */
    public void forgetFiles(String within) {
        files.keySet().removeIf(path -> path.startsWith(prefix + within));
        journal.commit(journal.lastNumber());
    }

    // --- what becomes durable ---

    /** Takes the time of a sync in the calling thread, which no interrupt ends. */
    void awaitSync() {
        Threads.work(LEAST_SYNC_NS + dice.below(SYNC_SPREAD_NS) + extraSyncNs);
        for (Loop.end(); stalls > 0; Loop.end()) Threads.work(STALL_CHECK_NS);
    }

    void syncFolder(String path) throws IOException {
        requireWorking(path);
        boolean hasMovedSinceOpen = !new File(path).isDirectory();
        long covered = hasMovedSinceOpen || journal.concerns(path) ? journal.lastNumber() : 0;
        syncingNumber = Math.max(syncingNumber, covered);
        awaitSync();
        journal.commit(covered);
    }

    private void beginWriteBack() {
        if (!writesBack) Simulation.after(new Dice(-host.id, 1).below(WRITE_BACK_PERIOD_NS), this::writeBackExpired);
        writesBack = true;
    }

    private void writeBackExpired() {
        Simulation.after(WRITE_BACK_PERIOD_NS, this::writeBackExpired);
        if (stalls > 0 || failure == Failure.BROKEN) return;
        long nowNs = Simulation.nowNs();
        if (kind.commitNs <= WRITE_BACK_PERIOD_NS || journal.hasEntryFrom(nowNs - kind.commitNs)) journal.commit(journal.lastNumber());
        for (SimulatedFile file : files.values()) {
            if (file.isDirtySince(nowNs - DIRTY_EXPIRY_NS)) file.writeBack();
        }
    }

    /** Makes everything durable. */
    public void writeBack() {
        files.values().forEach(SimulatedFile::writeBack);
        journal.commit(journal.lastNumber());
    }

    /** Drops what is not durable. The host must have no process. */
    public void loseUnsynced() throws IOException {
        if (kind == FileSystemKind.BUSY_XFS && failure == null && stalls == 0) files.values().forEach(file -> file.writeBackSomePages(dice));
        List<SimulatedFile> all = new ArrayList<>(files.values());
        all.addAll(unlinked);
        for (SimulatedFile file : all) file.loseUnsynced();
        journal.undo();
    }

    // --- reports ---

    /** Tells `Simulation.syncListener` that the sync of a file begins, or has ended. */
    void announceSync(String path, boolean hasEnded) {
        if (Simulation.syncListener != null && path.startsWith(prefix)) {
            Simulation.syncListener.accept(host, (hasEnded ? "1\t" : "0\t") + path.substring(prefix.length()));
        }
    }

    void reportUndone(String path, String words) {
        report(Change.UNDONE, path, 0, words.getBytes(UTF_8));
    }

    void report(Change change, String path, long number, byte[] bytes) {
        FileWatcher watcher = Simulation.fileWatcher;
        if (watcher == null || !path.startsWith(prefix)) return;
        String relative = path.substring(prefix.length());
        if (change.isAlwaysReported() || watcher.watches(relative)) watcher.changed(host, change, relative, number, bytes);
    }
}
