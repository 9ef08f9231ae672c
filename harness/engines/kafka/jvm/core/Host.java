package fencepost.core;

import java.io.ByteArrayOutputStream;
import java.io.FileOutputStream;
import java.io.IOException;
import java.net.InetAddress;
import java.net.UnknownHostException;
import java.nio.charset.StandardCharsets;
import java.util.function.IntConsumer;

/** A machine with a name, an address, a wall clock, a disk, a log, and at most one process at a time. */
public final class Host {
    /** One step logs at most this much, so that an endless loop cannot fill the machine's disk. */
    private static final int MOST_BYTES_OF_STEP = 4 << 20;

    public final int id;
    /** It resolves to the present address. */
    public final String name;
    public final Disk disk;
    /** How far its wall clock is ahead. */
    public long clockOffsetNs;
    /** How often it has got a new name. */
    int place;
    SimulatedProcess process;
    private FileOutputStream log;
    private boolean isInLine;
    private int starts;
    private InetAddress address;
    private int moves;
    private boolean isMoving;
    private boolean isPowered = true;
    private int boot;

    Host(int id) {
        this.id = id;
        this.disk = new Disk(this);
        this.name = Resolver.PREFIX + id;
    }

    /** Returns 10.m.x.y, where m counts its moves, and x and y are the bytes of the id. */
    public InetAddress address() {
        if (address != null) return address;
        try {
            return address = InetAddress.getByAddress(name, new byte[] {10, (byte) moves, (byte) (id >> 8), (byte) id});
        } catch (UnknownHostException impossible) {
            throw new AssertionError(impossible);
        }
    }

    /** Returns the id of the host that has or had this address, or -1 if no host can have it. */
    public static int idOf(InetAddress address) {
        byte[] bytes = address.getAddress();
        return bytes.length == 4 && bytes[0] == 10 ? (bytes[2] & 0xff) << 8 | bytes[3] & 0xff : -1;
    }

    /** Returns whether its kernel gets what is sent to this address. */
    public boolean answersAt(InetAddress destination) {
        return isPowered && address().equals(destination);
    }

    /** Returns a number that changes whenever its kernel forgets all sockets. */
    public int boot() {
        return boot;
    }

    /** Ends the process without a word to its peers. The host is silent until the next one starts. */
    public void powerOff() {
        isPowered = false;
        boot++;
        kill();
    }

    /** Lets the next process start at another address. From then on, nothing answers at the present one. */
    public void changeAddress() {
        isMoving = true;
    }

    /** Changes its address, and the name with its place. */
    public void move() {
        changeAddress();
        place++;
    }

    /** Starts a process. `onExit` gets its exit code, unless it is killed. */
    public void start(Runnable main, IntConsumer onExit) {
        if (isRunning()) throw new IllegalStateException("node " + id + " is running");
        if (isMoving) {
            moves++;
            boot++;
            address = null;
        }
        isMoving = false;
        isPowered = true;
        process = new SimulatedProcess(this, ++starts, onExit);
        process.startMain(main);
    }

    /** Returns its last process, or null. */
    public SimulatedProcess process() {
        return process;
    }

    public boolean isRunning() {
        return process != null && !process.isDead();
    }

    /** SIGKILL. Like the other signals, it does nothing without a process. */
    public void kill() {
        if (isRunning()) process.kill();
    }

    /** SIGTERM. */
    public void terminate() {
        if (isRunning()) process.terminate();
    }

    /** SIGSTOP. */
    public void pause() {
        if (isRunning()) process.pause();
    }

    /** SIGCONT. */
    public void resume() {
        if (isRunning()) process.resume();
    }

    /** Counts what the calling thread prints, and returns whether that is still kept. */
    public static boolean mayPrint(int length) {
        return (Simulation.thread().loggedBytes += length) <= MOST_BYTES_OF_STEP;
    }

    /**
     * Appends to the log in the calling thread. Each line there begins with the virtual time in microseconds, and a tab.
     * Nothing is buffered, so the log outlives the JVM.
     */
    public void write(byte[] bytes, int offset, int length) {
        if (!mayPrint(length)) return;
        ByteArrayOutputStream lines = new ByteArrayOutputStream();
        int end = offset + length;
        for (int begin = offset; begin < end; ) {
            if (!isInLine) lines.writeBytes((Simulation.nowNs() / 1_000 + "\t").getBytes(StandardCharsets.US_ASCII));
            int next = begin;
            while (next < end && bytes[next++] != '\n') { }
            lines.write(bytes, begin, next - begin);
            isInLine = bytes[next - 1] != '\n';
            begin = next;
        }
        try {
            if (log == null) log = new FileOutputStream(Folders.real(Folders.PREFIX + id + ".log"), true);
            lines.writeTo(log);
        } catch (IOException failure) {
            Simulation.failMachine(failure.getMessage());
        }
    }

    /** Kills the process and closes the log, at the end of a run. */
    void end() throws IOException {
        kill();
        if (log != null) log.close();
    }
}
