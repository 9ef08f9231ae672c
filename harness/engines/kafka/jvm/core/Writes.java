package fencepost.core;

import java.io.ByteArrayOutputStream;
import java.io.FileDescriptor;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.ByteBuffer;
import java.nio.MappedByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.channels.WritableByteChannel;
import java.util.Arrays;
import java.util.Objects;
import jdk.internal.access.SharedSecrets;
import jdk.internal.misc.Unsafe;
import sun.nio.ch.FileChannelImpl;
import sun.nio.ch.IOStatus;
import sun.nio.ch.UnixFileDispatcherImpl;

/** The hooks of all that changes a file's content. Each runs just before the system call, whose failure would end the run. */
public final class Writes {
    private static final long OWN_POSITION = -1;

    private Writes() {}

    private static SimulatedFile fileOf(FileDescriptor descriptor) {
        return descriptor.simulated instanceof OpenFile open && descriptor.valid() ? open.file() : null;
    }

    private static void beforeWrite(FileDescriptor descriptor, long position, byte[] bytes, int offset, int length) throws IOException {
        if (!(fileOf(descriptor) instanceof SimulatedFile file)) return;
        Objects.checkFromIndexSize(offset, length, bytes.length);
        boolean appends = SharedSecrets.getJavaIOFileDescriptorAccess().getAppend(descriptor);
        long at = appends ? file.length() : position == OWN_POSITION ? UnixFileDispatcherImpl.seek0(descriptor, -1) : position;
        file.beforeWrite(at, Arrays.copyOfRange(bytes, offset, offset + length));
    }

    private static void syncIfAsked(FileDescriptor descriptor) throws IOException {
        if (descriptor.simulated instanceof OpenFile open && open.isSynchronous()) open.file().sync();
    }

    // --- streams ---

    public static void beforeWrite(FileOutputStream stream, int value) throws IOException {
        beforeWrite(stream, new byte[] {(byte) value});
    }

    public static void beforeWrite(FileOutputStream stream, byte[] bytes) throws IOException {
        beforeWrite(stream, bytes, 0, bytes.length);
    }

    public static void beforeWrite(FileOutputStream stream, byte[] bytes, int offset, int length) throws IOException {
        beforeWrite(stream.fd, OWN_POSITION, bytes, offset, length);
    }

    public static void beforeWrite(RandomAccessFile file, int value) throws IOException {
        beforeWrite(file, new byte[] {(byte) value}, 0, 1);
    }

    public static void beforeWrite(RandomAccessFile file, byte[] bytes, int offset, int length) throws IOException {
        beforeWrite(file.fd, OWN_POSITION, bytes, offset, length);
    }

    public static void wrote(RandomAccessFile file, int value) throws IOException {
        syncIfAsked(file.fd);
    }

    public static void wrote(RandomAccessFile file, byte[] bytes, int offset, int length) throws IOException {
        syncIfAsked(file.fd);
    }

    public static void beforeResize(RandomAccessFile resized, long length) throws IOException {
        if (length >= 0 && fileOf(resized.fd) instanceof SimulatedFile file) file.beforeResize(length);
    }

    // --- channels ---

    public static void beforeWrite(UnixFileDispatcherImpl calls, FileDescriptor descriptor, long address, int length) throws IOException {
        beforeWrite(calls, descriptor, address, length, OWN_POSITION);
    }

    public static void beforeWrite(UnixFileDispatcherImpl calls, FileDescriptor descriptor, long address, int length, long position) throws IOException {
        if (fileOf(descriptor) != null) beforeWrite(descriptor, position, bytesAt(address, length), 0, length);
    }

    /** `address` is that of `count` pairs of an address and a length (struct iovec). */
    public static void beforeGatheringWrite(UnixFileDispatcherImpl calls, FileDescriptor descriptor, long address, int count) throws IOException {
        if (fileOf(descriptor) == null) return;
        Unsafe memory = Unsafe.getUnsafe();
        ByteArrayOutputStream all = new ByteArrayOutputStream();
        for (long pair = address; pair < address + 2L * count * Unsafe.ADDRESS_SIZE; pair += 2L * Unsafe.ADDRESS_SIZE) {
            all.writeBytes(bytesAt(memory.getAddress(pair), (int) memory.getAddress(pair + Unsafe.ADDRESS_SIZE)));
        }
        beforeWrite(descriptor, OWN_POSITION, all.toByteArray(), 0, all.size());
    }

    private static byte[] bytesAt(long address, int length) {
        byte[] bytes = new byte[length];
        Unsafe.getUnsafe().copyMemory(null, address, bytes, Unsafe.ARRAY_BYTE_BASE_OFFSET, length);
        return bytes;
    }

    public static void wrote(FileChannelImpl channel, ByteBuffer buffer) throws IOException {
        syncIfAsked(channel.fd);
    }

    public static void wrote(FileChannelImpl channel, ByteBuffer buffer, long position) throws IOException {
        syncIfAsked(channel.fd);
    }

    public static void wrote(FileChannelImpl channel, ByteBuffer[] buffers, int offset, int length) throws IOException {
        syncIfAsked(channel.fd);
    }

    public static void beforeResize(UnixFileDispatcherImpl calls, FileDescriptor descriptor, long length) throws IOException {
        if (fileOf(descriptor) instanceof SimulatedFile file) file.beforeResize(length);
    }

    /** The JDK then copies with ordinary writes, and not inside the kernel. */
    public static long declineTransfer(FileChannelImpl channel, long position, int count, WritableByteChannel target) {
        return IOStatus.UNSUPPORTED_CASE;
    }

    public static long declineTransfer(FileChannelImpl channel, FileChannelImpl source, long position, long count) {
        return IOStatus.UNSUPPORTED_CASE;
    }

    /** The descriptor of a mapping is not that of its file. */
    public static MappedByteBuffer mapped(MappedByteBuffer buffer, FileChannelImpl channel, FileChannel.MapMode mode, long position, long size) {
        if (buffer.fd != null && fileOf(channel.fd) instanceof SimulatedFile file) {
            buffer.fd.simulated = channel.fd.simulated;
            if (mode == FileChannel.MapMode.READ_WRITE && position > 0) Simulation.refuse("map a file for writing, but not from its start");
            if (mode == FileChannel.MapMode.READ_WRITE) file.mapped();
        }
        return buffer;
    }
}
