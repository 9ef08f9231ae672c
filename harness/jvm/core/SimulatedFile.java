package fencepost.core;

import java.io.File;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.ByteBuffer;

/** How far a file has been written and synced. A file is written from its start on, perhaps into preallocated zeros. */
final class SimulatedFile {
    final Disk disk;
    /** The absolute path, which follows each rename. */
    String path;
    /** Views of the buffers of the write that is under way. */
    private ByteBuffer[] writing;
    /** Whether a process has written to it. Otherwise it is the driver's, and no power loss changes it. */
    private boolean isWritten;
    private boolean isMapped;
    private long writtenBytes;
    private long syncedBytes;
    /** The length at the last sync, with the preallocated zeros. */
    private long syncedLength;

    SimulatedFile(Disk disk, String path) {
        this.disk = disk;
        this.path = path;
    }

    /** Takes note of the length with which the file was opened, or which it was given. */
    void measure() {
        long length = new File(path).length();
        if (!isWritten) writtenBytes = syncedBytes = syncedLength = length;
        if (length < syncedLength) syncedLength = syncedBytes = Math.min(syncedBytes, length);
        if (length < writtenBytes) {
            writtenBytes = length;
            disk.report(FileWatcher.Change.TRUNCATED, path, length, null);
        }
    }

    void markWritten() {
        isWritten = true;
    }

    void markMapped() {
        isWritten = isMapped = true;
    }

    void beginWrite(ByteBuffer[] buffers, int offset, int length) {
        writing = new ByteBuffer[length];
        for (int index = 0; index < length; index++) writing[index] = buffers[offset + index].duplicate();
    }

    void endWrite(ByteBuffer[] buffers, int offset) {
        for (int index = 0; index < writing.length; index++) wrote(writing[index].limit(buffers[offset + index].position()));
        writing = null; // a view keeps its whole buffer, and that of a snapshot has 8 MB
    }

    void wrote(ByteBuffer data) {
        long position = writtenBytes;
        isWritten = true;
        writtenBytes += data.remaining();
        if (data.hasRemaining() && disk.isWatched(path)) {
            byte[] bytes = new byte[data.remaining()];
            data.get(bytes);
            disk.report(FileWatcher.Change.WRITTEN, path, position, bytes);
        }
    }

    /** Takes the time of a sync. What is written meanwhile stays unsynced. */
    void sync() {
        long bytes = writtenBytes;
        long length = new File(path).length();
        disk.announceSync(path, false);
        disk.sync();
        syncedBytes = Math.max(syncedBytes, Math.min(bytes, writtenBytes));
        syncedLength = Math.max(syncedBytes, Math.min(length, new File(path).length()));
        disk.report(FileWatcher.Change.SYNCED, path, syncedBytes, null);
        disk.announceSync(path, true);
    }

    /** A mapped file is written without any call, so only the buffer's position shows how far. */
    void syncMapped(long position) {
        syncedBytes = Math.min(syncedBytes, writtenBytes = position);
        sync();
    }

    /** Counts all that the file has as synced. */
    void writeBack() {
        syncedLength = new File(path).length();
        syncedBytes = isMapped ? syncedLength : writtenBytes;
        disk.report(FileWatcher.Change.SYNCED, path, syncedBytes, null);
    }

    void loseUnsynced() throws IOException {
        File real = new File(path);
        if (!isWritten || !real.isFile()) return;
        // Only root may change a file that its program has made read-only, as Kafka does with snapshots.
        boolean isReadOnly = !real.canWrite() && real.setWritable(true);
        try (RandomAccessFile file = new RandomAccessFile(path, "rw")) {
            file.setLength(syncedBytes);
            file.setLength(syncedLength);
        }
        if (isReadOnly) real.setWritable(false);
        if (writtenBytes > syncedBytes) disk.report(FileWatcher.Change.LOST, path, syncedBytes, null);
        writtenBytes = syncedBytes;
    }
}
