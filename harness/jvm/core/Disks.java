package fencepost.core;

import java.io.Closeable;
import java.io.File;
import java.io.FileDescriptor;
import java.io.FileInputStream;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.ByteBuffer;
import java.nio.MappedByteBuffer;
import java.nio.channels.ClosedChannelException;
import java.nio.channels.FileChannel;
import java.nio.file.CopyOption;
import java.nio.file.DirectoryStream;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.Iterator;
import java.util.TreeSet;
import sun.nio.ch.FileChannelImpl;

/** The hooks of files. They keep the real file system's order and times out of the run, and follow what is written. */
public final class Disks {
    /** The file that the current thread maps. The descriptor of a mapping is not that of its file. */
    private static SimulatedFile mapping;

    private Disks() {}

    public static String[] sorted(String[] names) {
        if (names != null && Simulation.isSimulated()) Arrays.sort(names);
        return names;
    }

    public static DirectoryStream<Path> sorted(DirectoryStream<Path> stream) throws IOException {
        if (!Simulation.isSimulated()) return stream;
        TreeSet<Path> entries = new TreeSet<>();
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

    public static FileChannel opened(FileChannel channel) {
        if (Simulation.isSimulated() && Simulation.process().host.disk.has(((FileChannelImpl) channel).path)) {
            FileChannelImpl file = (FileChannelImpl) channel;
            closeAtDeath(channel, file.path);
            if (file.fd.simulated == null) file.fd.simulated = disk().opened(file.path);
        }
        return channel;
    }

    /** The death of a process closes its files, and so releases its locks. Otherwise that would wait for the collector. */
    private static void closeAtDeath(Closeable file, String path) {
        if (!disk().has(path)) return;
        Simulation.process().atDeath(() -> {
            try {
                file.close();
            } catch (IOException failure) {
                Simulation.escape("a file of a dead process cannot be closed: " + failure);
            }
        });
    }

    public static void opened(FileOutputStream stream, File file, boolean appends) {
        if (!Simulation.isSimulated()) return;
        stream.fd.simulated = disk().opened(file.getPath());
        if (stream.getClass() == FileOutputStream.class) closeAtDeath(stream, file.getPath()); // a subclass could run the program's code
    }

    public static void opened(FileInputStream stream, File file) {
        if (Simulation.isSimulated() && stream.getClass() == FileInputStream.class) closeAtDeath(stream, file.getPath());
    }

    public static void opened(RandomAccessFile opened, File file, String mode) {
        if (Simulation.isSimulated() && opened.getClass() == RandomAccessFile.class) closeAtDeath(opened, file.getPath());
    }

    private static Disk disk() {
        return Simulation.process().host.disk;
    }

    // --- writes ---

    public static void beginWrite(FileChannelImpl channel, ByteBuffer buffer) throws IOException {
        beginWrite(channel, new ByteBuffer[] {buffer}, 0, 1);
    }

    public static void beginWrite(FileChannelImpl channel, ByteBuffer[] buffers, int offset, int length) throws IOException {
        if (channel.fd.simulated instanceof SimulatedFile file) {
            file.disk.requireWorking(file.path);
            file.beginWrite(buffers, offset, length);
        }
    }

    public static void endWrite(FileChannelImpl channel, ByteBuffer buffer) {
        endWrite(channel, new ByteBuffer[] {buffer}, 0, 1);
    }

    public static void endWrite(FileChannelImpl channel, ByteBuffer[] buffers, int offset, int length) {
        if (channel.fd.simulated instanceof SimulatedFile file) file.endWrite(buffers, offset);
    }

    public static void wrote(FileOutputStream stream, int one) {
        wrote(stream, new byte[] {(byte) one});
    }

    public static void wrote(FileOutputStream stream, byte[] bytes) {
        wrote(stream, bytes, 0, bytes.length);
    }

    public static void wrote(FileOutputStream stream, byte[] bytes, int offset, int length) {
        if (stream.fd.simulated instanceof SimulatedFile file) file.wrote(ByteBuffer.wrap(bytes, offset, length));
    }

    public static void resized(FileChannelImpl channel, long length) {
        if (channel.fd.simulated instanceof SimulatedFile file) file.measure();
    }

    public static void beginResize(RandomAccessFile resized, long length) {
        if (Simulation.isSimulated() && disk().opened(resized.path) instanceof SimulatedFile file) file.markWritten();
    }

    public static void resized(RandomAccessFile resized, long length) {
        if (Simulation.isSimulated()) disk().opened(resized.path);
    }

    public static void beginMap(FileChannelImpl channel, FileChannel.MapMode mode, long position, long size) {
        if (Simulation.isSimulated()) mapping = mode == FileChannel.MapMode.READ_WRITE ? (SimulatedFile) channel.fd.simulated : null;
    }

    public static MappedByteBuffer mapped(MappedByteBuffer buffer) {
        if (Simulation.isSimulated() && mapping != null && buffer.fd != null) {
            mapping.markMapped();
            buffer.fd.simulated = mapping;
        }
        return buffer;
    }

    // --- names ---

    public static void moved(Path from, Path to, CopyOption[] options) {
        if (Simulation.isSimulated()) disk().moved(from.toString(), to.toString());
    }

    public static void moved(File from, File to) {
        if (Simulation.isSimulated()) disk().moved(from.getPath(), to.getPath());
    }

    public static void deleted(Path path) {
        if (Simulation.isSimulated()) disk().deleted(path.toString());
    }

    public static void deleted(File file) {
        if (Simulation.isSimulated()) disk().deleted(file.getPath());
    }

    // --- syncs ---

    public static void force(FileChannelImpl channel, boolean withMetadata) throws IOException {
        if (!channel.isOpen()) throw new ClosedChannelException();
        disk().requireWorking(channel.path);
        sync(channel.fd);
    }

    public static MappedByteBuffer force(MappedByteBuffer buffer, int index, int length) {
        if (buffer.fd != null && buffer.fd.simulated instanceof SimulatedFile file) {
            file.syncMapped(buffer.position());
        } else {
            disk().sync();
        }
        return buffer;
    }

    public static void sync(FileDescriptor descriptor) {
        if (descriptor.simulated instanceof SimulatedFile file) {
            file.sync();
        } else {
            disk().sync();
        }
    }
}
