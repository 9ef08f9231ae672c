package fencepost.core;

import java.io.Closeable;
import java.io.File;
import java.io.FileDescriptor;
import java.io.FileInputStream;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.io.UncheckedIOException;
import java.nio.MappedByteBuffer;
import java.nio.channels.ClosedChannelException;
import java.nio.channels.FileChannel;
import java.nio.file.DirectoryStream;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.Iterator;
import java.util.TreeSet;
import sun.nio.ch.FileChannelImpl;

/** The hooks that list, open and sync files. They keep the real file system's order and times out of the run. */
public final class Disks {
    private Disks() {}

    public static String[] sorted(String[] names) {
        if (names != null && Simulation.isSimulated()) Arrays.sort(names);
        return names;
    }

    public static DirectoryStream<Path> sorted(DirectoryStream<Path> stream) throws IOException {
        if (!Simulation.isSimulated()) return stream;
        return joined(stream, new TreeSet<>());
    }

    /** Adds the stream's entries to the set, closes the stream, and returns a new stream over the whole set. */
    static DirectoryStream<Path> joined(DirectoryStream<Path> stream, TreeSet<Path> entries) throws IOException {
        try (stream) {
            stream.forEach(entries::add);
        }
        return new DirectoryStream<>() {
            @Override
            public Iterator<Path> iterator() {
                return entries.iterator();
            }

            @Override
            public void close() {}
        };
    }

    /** Every file seems to have been written just now. */
    public static long lastModified(File file) {
        return file.exists() ? Clocks.currentTimeMillis() : 0;
    }

    public static FileChannel opened(
            FileChannel channel, FileDescriptor descriptor, String path, boolean reads, boolean writes, boolean isSynchronous, boolean isDirect, Closeable parent) {
        if (Simulation.isSimulated()) {
            closeAtDeath(channel, path);
            if (descriptor.simulated == null) attach(descriptor, path, isSynchronous);
        }
        return channel;
    }

    private static void attach(FileDescriptor descriptor, String path, boolean isSynchronous) {
        if (disk().opened(Folders.normal(path)) instanceof SimulatedFile file) descriptor.simulated = new OpenFile(file, isSynchronous);
    }

    /** The death of a process closes its files, and so releases its locks. Otherwise that would wait for the collector. */
    private static void closeAtDeath(Closeable file, String path) {
        if (Programs.isCurrent() ? path == null || !Folders.isReal(Folders.real(path)) : !disk().has(path)) return;
        Simulation.process().closeAtDeath(() -> {
            try {
                file.close();
            } catch (IOException failure) {
                Simulation.escape("a file of a dead process cannot be closed: " + failure);
            }
        });
    }

    public static void opened(FileOutputStream stream, File file, boolean appends) {
        if (!Simulation.isSimulated()) return;
        attach(stream.fd, file.getPath(), false);
        if (stream.getClass() == FileOutputStream.class) closeAtDeath(stream, file.getPath()); // a subclass could run the program's code
    }

    public static void opened(FileInputStream stream, File file) {
        if (!Simulation.isSimulated()) return;
        attach(stream.fd, file.getPath(), false);
        if (stream.getClass() == FileInputStream.class) closeAtDeath(stream, file.getPath());
    }

    public static void opened(RandomAccessFile opened, File file, String mode) {
        if (!Simulation.isSimulated()) return;
        attach(opened.fd, file.getPath(), mode.equals("rws") || mode.equals("rwd"));
        if (opened.getClass() == RandomAccessFile.class) closeAtDeath(opened, file.getPath());
    }

    static Disk disk() {
        return Simulation.process().host.disk;
    }

    // --- syncs ---

    public static void force(FileChannelImpl channel, boolean withMetadata) throws IOException {
        if (!channel.isOpen()) throw new ClosedChannelException();
        if (channel.fd.simulated != null || Programs.isCurrent()) {
            sync(channel.fd);
        } else if (disk().has(Folders.normal(channel.path))) {
            disk().syncFolder(Folders.normal(channel.path));
        } else {
            Simulation.refuse("sync " + channel.path + ", which is not on its disk");
        }
    }

    public static MappedByteBuffer force(MappedByteBuffer buffer, int index, int length) {
        if (index != 0 || length != buffer.capacity()) Simulation.refuse("sync a part of a mapped file");
        try {
            if (buffer.fd != null) sync(buffer.fd);
        } catch (IOException failure) {
            throw new UncheckedIOException(failure);
        }
        return buffer;
    }

    public static void sync(FileDescriptor descriptor) throws IOException {
        if (descriptor.simulated instanceof OpenFile open) {
            open.file().sync();
        } else {
            disk().awaitSync();
        }
    }
}
