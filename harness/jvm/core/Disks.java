package fencepost.core;

import java.io.File;
import java.io.FileDescriptor;
import java.io.IOException;
import java.nio.MappedByteBuffer;
import java.nio.channels.ClosedChannelException;
import java.nio.channels.FileChannel;
import java.nio.file.DirectoryStream;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.Iterator;
import java.util.TreeSet;
import sun.nio.ch.FileChannelImpl;

/** The hooks of files. They keep the real file system's order and times out of the run. */
public final class Disks {
    private Disks() {}

    public static String[] sorted(String[] names) {
        if (names != null && Simulation.isSimulated()) Arrays.sort(names);
        return names;
    }

    public static DirectoryStream<Path> sorted(DirectoryStream<Path> stream) {
        if (!Simulation.isSimulated()) return stream;
        TreeSet<Path> entries = new TreeSet<>();
        stream.forEach(entries::add);
        return new DirectoryStream<>() {
            @Override
            public Iterator<Path> iterator() {
                return entries.iterator();
            }

            @Override
            public void close() throws IOException {
                stream.close();
            }
        };
    }

    /** Every file seems to have been written just now. */
    public static long lastModified(File file) {
        return file.exists() ? Clocks.currentTimeMillis() : 0;
    }

    /** The death of a process closes its channels, and so releases its locks. */
    public static FileChannel opened(FileChannel channel) {
        if (Simulation.isSimulated() && Simulation.process().host.disk.has(((FileChannelImpl) channel).path)) {
            Simulation.process().atDeath(() -> close(channel));
        }
        return channel;
    }

    private static void close(FileChannel channel) {
        try {
            channel.close();
        } catch (IOException failure) {
            Simulation.escape("a file of a dead process cannot be closed: " + failure);
        }
    }

    public static void force(FileChannelImpl channel, boolean withMetadata) throws IOException {
        if (!channel.isOpen()) throw new ClosedChannelException();
        Simulation.process().host.disk.sync();
    }

    public static MappedByteBuffer force(MappedByteBuffer buffer, int index, int length) {
        Simulation.process().host.disk.sync();
        return buffer;
    }

    public static void sync(FileDescriptor descriptor) {
        Simulation.process().host.disk.sync();
    }
}
