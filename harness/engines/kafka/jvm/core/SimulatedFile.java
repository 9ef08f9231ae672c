package fencepost.core;

import fencepost.core.FileWatcher.Change;
import java.io.File;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;

/** A file's changes that are not durable yet, each with the bytes that it has replaced. */
final class SimulatedFile {
    private static final int PAGE_BYTES = 4_096;

    /** A write, or a change of the size. The range from `begin` to `end` held `former`, and then zeros. */
    private record Edit(long number, long timeNs, boolean isResize, long begin, long end, byte[] former) {
        Edit within(long from, long to) {
            long first = Math.max(begin, from);
            long last = Math.max(first, Math.min(end, to));
            byte[] kept = Arrays.copyOfRange(former, Math.clamp(first - begin, 0, former.length), Math.clamp(last - begin, 0, former.length));
            return new Edit(number, timeNs, isResize, first, last, kept);
        }
    }

    /** The absolute path, which follows each rename. */
    String path;
    /** The journal's number of its creation, or of its last rename or resizing. */
    long lastChange;
    private final Disk disk;
    private final List<Edit> edits = new ArrayList<>();
    /** The size that is on the disk, while there are edits. */
    private long durableLength;
    /** Only zeros follow this position, such as those of a preallocated file. */
    private long dataEnd;
    /** What a mapped file held when it was last looked at. Null for other files. */
    private byte[] mappedContent;
    private boolean isDiscarded;

    SimulatedFile(Disk disk, String path) {
        this.disk = disk;
        this.path = path;
        dataEnd = length();
    }

    long length() {
        return new File(path).length();
    }

    /** Takes note that its deletion is durable. A process may still have it open. */
    void discard() {
        isDiscarded = true;
        edits.clear();
        mappedContent = null;
        new File(Folders.real(path)).delete();
    }

    // --- changes ---

    void beforeWrite(long position, byte[] bytes) throws IOException {
        if (isDiscarded || bytes.length == 0) return;
        long end = position + bytes.length;
        disk.requireWorking(path);
        if (end > dataEnd) disk.requireSpace(path);
        disk.beforeAccess(AccessFault.Access.WRITE, path);
        add(disk.journal.nextNumber(), Simulation.nowNs(), false, position, end, read(position, Math.min(end, dataEnd)));
        if (position > dataEnd && isZero(bytes)) return; // ZooKeeper preallocates its log in this way
        dataEnd = Math.max(dataEnd, end);
        disk.report(Change.WRITTEN, path, position, bytes);
    }

    void beforeResize(long length) throws IOException {
        long former = length();
        if (isDiscarded || length == former) return;
        disk.requireWorking(path);
        noticeMappedWrites(Simulation.nowNs());
        long number = disk.journal.lastNumber() + 1;
        lastChange = disk.journal.add(List.of(), () -> commitResize(number, length), () -> { });
        add(number, Simulation.nowNs(), true, Math.min(length, former), Math.max(length, former), read(length, dataEnd));
        if (length < dataEnd) {
            dataEnd = length;
            if (mappedContent != null && mappedContent.length > length) mappedContent = Arrays.copyOf(mappedContent, (int) length);
            disk.report(Change.TRUNCATED, path, length, null);
        }
    }

    private void add(long number, long timeNs, boolean isResize, long begin, long end, byte[] former) {
        if (edits.isEmpty()) durableLength = length();
        edits.add(new Edit(number, timeNs, isResize, begin, end, former));
    }

    /** Before XFS logs a larger size than that on the disk, it writes the data below it. */
    private void commitResize(long number, long length) {
        edits.removeIf(edit -> edit.number == number);
        edits.replaceAll(edit -> edit.number < number ? edit.within(0, length) : edit);
        edits.removeIf(edit -> edit.begin == edit.end);
        if (disk.kind != FileSystemKind.EXT4 && length > durableLength) markWritten(number);
        durableLength = length;
    }

    // --- mappings ---

    void mapped() {
        noticeMappedWrites(Simulation.nowNs());
        mappedContent = readMapped();
    }

    /** A mapping is written without any call, so only a comparison shows what has changed since `sinceNs`. */
    private void noticeMappedWrites(long sinceNs) {
        if (mappedContent == null || !new File(path).isFile()) return;
        byte[] content = readMapped();
        int size = (int) Math.min(length(), Math.max(content.length, mappedContent.length));
        byte[] former = Arrays.copyOf(mappedContent, size);
        int first = Arrays.mismatch(former, Arrays.copyOf(content, size));
        if (first >= 0) add(disk.journal.nextNumber(), sinceNs, false, first, size, Arrays.copyOfRange(former, first, size));
        dataEnd = Math.max(dataEnd, size);
        mappedContent = content;
    }

    /** An index has megabytes of zeros after its entries, so this stops at the first empty page. No later page is ever lost. */
    private byte[] readMapped() {
        long length = length();
        for (long size = PAGE_BYTES; ; size *= 2) {
            byte[] content = read(0, Math.min(size + PAGE_BYTES, length));
            if (content.length == length || isZero(Arrays.copyOfRange(content, (int) size, content.length))) return content;
        }
    }

    private static boolean isZero(byte[] bytes) {
        return Arrays.equals(bytes, new byte[bytes.length]);
    }

    private byte[] read(long begin, long end) {
        byte[] bytes = new byte[(int) Math.max(0, end - begin)];
        if (bytes.length == 0) return bytes;
        try (RandomAccessFile file = new RandomAccessFile(Folders.real(path), "r")) {
            file.seek(begin);
            file.read(bytes);
        } catch (IOException failure) {
            Simulation.failMachine(failure.getMessage());
        }
        return bytes;
    }

    // --- what becomes durable ---

    /** Takes the time of a sync. What is changed meanwhile stays unsynced. A file without changes does not touch the journal. */
    void sync() throws IOException {
        disk.requireWorking(path);
        noticeMappedWrites(Simulation.nowNs());
        long covered = edits.isEmpty() && disk.journal.isCommitted(lastChange) ? 0 : disk.journal.lastNumber();
        disk.announceSync(path, false);
        disk.awaitSync();
        disk.journal.commit(covered);
        markWritten(covered);
        disk.announceSync(path, true);
    }

    boolean isDirtySince(long timeNs) {
        noticeMappedWrites(Simulation.nowNs() - Disk.WRITE_BACK_PERIOD_NS);
        return !edits.isEmpty() && edits.getFirst().timeNs <= timeNs;
    }

    void writeBack() {
        noticeMappedWrites(Simulation.nowNs());
        if (edits.isEmpty()) return;
        disk.journal.commit(disk.journal.lastNumber());
        markWritten(disk.journal.lastNumber());
    }

    /** Takes note that the writes up to this change are on the disk. The journal must be committed that far. */
    void markWritten(long number) {
        for (Edit edit : edits) {
            if (edit.number <= number) durableLength = Math.max(durableLength, edit.end);
        }
        edits.removeIf(edit -> edit.number <= number);
        disk.report(Change.SYNCED, path, firstUnsynced(), null);
    }

    private long firstUnsynced() {
        long first = dataEnd;
        for (Edit edit : edits) first = Math.min(first, edit.begin);
        return first;
    }

    /** Lets a write-back that the power loss interrupts reach some page of the unsynced tail, or none. */
    void writeBackSomePages(Dice dice) {
        noticeMappedWrites(Simulation.nowNs());
        long firstPage = firstUnsynced() / PAGE_BYTES;
        long pages = firstUnsynced() == dataEnd ? 0 : dice.below((dataEnd - 1) / PAGE_BYTES - firstPage + 1);
        if (pages == 0) return;
        disk.journal.commit(disk.journal.lastNumber());
        long end = (firstPage + pages) * PAGE_BYTES;
        durableLength = Math.max(durableLength, end);
        edits.replaceAll(edit -> edit.within(end, Long.MAX_VALUE));
        edits.removeIf(edit -> edit.begin == edit.end);
        disk.report(Change.SYNCED, path, firstUnsynced(), null);
    }

    void loseUnsynced() throws IOException {
        noticeMappedWrites(Simulation.nowNs());
        mappedContent = null;
        File real = new File(Folders.real(path));
        if (edits.isEmpty()) return;
        long length = lengthAfterPowerLoss();
        // Only root may change a file that its program has made read-only, as Kafka does with snapshots.
        boolean isReadOnly = !real.canWrite() && real.setWritable(true);
        try (RandomAccessFile file = new RandomAccessFile(real, "rw")) {
            for (Edit edit : edits.reversed()) {
                file.seek(edit.begin);
                file.write(edit.isResize ? edit.former : Arrays.copyOf(edit.former, (int) (edit.end - edit.begin)));
            }
            file.setLength(length);
        }
        if (isReadOnly) real.setWritable(false);
        if (firstUnsynced() < dataEnd) disk.report(Change.LOST, path, firstUnsynced(), null);
        long end = firstUnsynced();
        for (Edit edit : edits) {
            if (edit.former.length > 0) end = Math.max(end, edit.begin + edit.former.length);
            if (edit.isResize && edit.former.length > 0) disk.reportUndone(path, "its truncation to " + edit.begin + " bytes");
        }
        dataEnd = Math.min(end, length);
        edits.clear();
    }

    private long lengthAfterPowerLoss() {
        long length = durableLength;
        long endOfBlock = Math.ceilDiv(durableLength, PAGE_BYTES) * PAGE_BYTES;
        for (Edit edit : edits) {
            if (disk.kind == FileSystemKind.EXT4 && disk.journal.isCommitted(edit.number) && edit.end <= endOfBlock) length = Math.max(length, edit.end);
        }
        return length;
    }
}
