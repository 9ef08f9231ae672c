package fencepost.core;

import java.io.IOException;
import java.nio.ByteBuffer;
import sun.nio.ch.FileChannelImpl;

/** The hook of reading a file at a position. That takes virtual time, so that a fault can interrupt a long load. */
public final class Reads {
    private static final long READ_NS = 50_000;
    /** The time is charged in parts of this size, so a step that reads little does not give way. */
    private static final long CHARGE_NS = 500_000;
    /** 500 MB a second. */
    private static final long BYTE_NS = 2;
    /** A thread that has only read for two seconds is probably in an endless loop. It is slowed down, to save CPU time. */
    private static final int STEPS_OF_BUSY_LOOP = 4_000;
    private static final int SLOWDOWN = 200;

    private Reads() {}

    public static void beforeRead(FileChannelImpl channel, ByteBuffer into, long position) throws IOException {
        if (!Simulation.isSimulated() || !Simulation.process().host.disk.has(channel.path)) return;
        SimulatedThread thread = Simulation.thread();
        Loop.turn();
        thread.readNs += READ_NS + into.remaining() * BYTE_NS;
        if (thread.readNs >= CHARGE_NS) thread.work(thread.readNs * (thread.busySteps > STEPS_OF_BUSY_LOOP ? SLOWDOWN : 1));
        thread.process.host.disk.requireFolder(channel.path);
        thread.process.host.disk.beforeAccess(AccessFault.Access.READ, channel.path);
    }
}
