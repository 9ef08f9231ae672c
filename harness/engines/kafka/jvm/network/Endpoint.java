package fencepost.network;

import fencepost.core.Dice;
import fencepost.core.Host;
import fencepost.core.SimulatedProcess;
import fencepost.core.Simulation;
import fencepost.network.Wire.Kind;
import java.io.IOException;
import java.net.ConnectException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.SocketException;
import java.nio.ByteBuffer;
import java.nio.channels.SelectionKey;
import java.util.ArrayDeque;

/** One end of a connection. It outlives its process until its data has arrived, but not a power loss of its host. */
class Endpoint extends Port {
    /** One in so many writes that need not block takes only a part, as if the kernel were short of memory. */
    private static final int SPLIT_ONE_IN = 64;

    InetSocketAddress remote;
    private final ArrayDeque<ByteBuffer> received = new ArrayDeque<>();
    private Endpoint peer;
    private Wire outgoing;
    /** Null unless a tap follows the connection. */
    private WireTap.Conversation conversation;
    private boolean isOfServer;
    /** Whether the handshake has reached this end, and whether the program has taken note of that. */
    boolean isEstablished;
    private boolean isConnected;
    boolean hasPeerFinished;
    private boolean hasFinished;
    /** Why the connection is broken, or null. */
    String error;
    private final int boot = process.host.boot();
    private Dice splits;
    /** What it has written and has not arrived, and what has arrived here and was not read. */
    private int unsentBytes;
    private int unreadBytes;

    Endpoint(SimulatedProcess process) {
        super(process);
    }

    /** Returns a new socket of the calling process. */
    static Endpoint open() {
        SimulatedProcess process = Simulation.process();
        return process.program == null ? new Endpoint(process) : new ProgramEndpoint(process);
    }

    // --- the handshake ---

    /** Begins to connect. An address that no host can have ends the run. */
    void connect(InetSocketAddress to) {
        int here = process.host.id;
        int there = to.getAddress().isLoopbackAddress() ? here : Host.idOf(to.getAddress());
        if (there < 0) Simulation.refuse("connect to " + to + ", which is outside of the simulation");
        Network network = Network.current();
        remote = to;
        local = new InetSocketAddress(process.host.address(), network.nextEphemeralPort());
        openWire(there, to.getAddress().isLoopbackAddress() ? local.getAddress() : to.getAddress(), local.getPort());
        outgoing.send(Kind.HANDSHAKE, () -> arriveAt(there));
    }

    private void openWire(int there, InetAddress address, int clientPort) {
        outgoing = new Wire(Network.current().link(process.host.id, there), this, address, clientPort);
        splits = new Dice(process.host.id, there, -clientPort);
    }

    private void arriveAt(int there) {
        Network network = Network.current();
        Listener listener = network.listenerAt(there, remote.getPort());
        if (listener == null) {
            refuseFrom(there);
            return;
        }
        peer = new Endpoint(listener.process);
        peer.peer = this;
        peer.isOfServer = true;
        if (network.tap != null && process.program == null) conversation = peer.conversation = network.tap.connected(process.host.id, there, remote.getPort());
        peer.local = listener.local;
        peer.remote = local;
        peer.isEstablished = peer.isConnected = true;
        peer.openWire(process.host.id, local.getAddress(), local.getPort());
        peer.outgoing.send(Kind.HANDSHAKE, () -> {
            isEstablished = error == null;
            if (isGone()) sendReset();
            signal();
        });
        listener.offer(peer);
    }

    /** If the refusal is lost, the handshake is repeated, and refused again. */
    private void refuseFrom(int there) {
        new Wire(Network.current().link(there, process.host.id), this, local.getAddress(), local.getPort()).send(Kind.HANDSHAKE, this::receiveReset);
    }

    boolean isAnswered() {
        return isEstablished || error != null;
    }

    /** Returns whether the connection stands. */
    boolean finishConnect() throws ConnectException {
        if (error != null && !isEstablished) throw new ConnectException(error);
        isConnected = isEstablished;
        return isConnected;
    }

    boolean isConnected() {
        return isConnected;
    }

    // --- data ---

    /** Returns how many bytes a write can take. What the peer's buffer cannot take stays in this one. */
    int room() {
        return sendBufferBytes - unsentBytes - Math.max(0, peer.unreadBytes - peer.receiveBufferBytes);
    }

    private boolean isWritable() {
        return error != null || hasFinished || room() > 0;
    }

    /** Blocks until all bytes are in the buffer, and returns their number. */
    long writeAll(ByteBuffer... from) throws IOException {
        long total = remaining(from);
        for (long rest = total; rest > 0; rest = remaining(from)) {
            await(this::isWritable, 0);
            write(from, rest);
        }
        return total;
    }

    /** Takes the first bytes without blocking, and returns their number. */
    int writeSome(ByteBuffer[] from) throws IOException {
        long size = remaining(from);
        return size == 0 ? 0 : write(from, size > 1 && splits.oneIn(SPLIT_ONE_IN) ? 1 + splits.below(size - 1) : size);
    }

    static long remaining(ByteBuffer[] buffers) {
        long size = 0;
        for (ByteBuffer buffer : buffers) size += buffer.remaining();
        return size;
    }

    /** Takes so many bytes out of the buffers. */
    static byte[] gathered(ByteBuffer[] from, int length) {
        byte[] bytes = new byte[length];
        for (int index = 0, filled = 0; filled < bytes.length; index++) {
            int size = Math.min(from[index].remaining(), bytes.length - filled);
            from[index].get(bytes, filled, size);
            filled += size;
        }
        return bytes;
    }

    int write(ByteBuffer[] from, long mostBytes) throws IOException {
        if (error != null || hasFinished) throw new SocketException("Broken pipe");
        if (room() <= 0) return 0;
        byte[] bytes = gathered(from, (int) Math.min(mostBytes, room()));
        unsentBytes += bytes.length;
        Network.current().addToDigest(outgoing.link, bytes);
        Wire.Arrival arrival = outgoing.send(Kind.DATA, () -> {
            unsentBytes -= bytes.length;
            peer.receive(bytes);
            signal();
        });
        if (conversation != null) {
            Simulation.observe(() -> {
                Network.current().tappedWrite = arrival;
                conversation.written(isOfServer, bytes);
            });
        }
        return bytes.length;
    }

    void receive(byte[] bytes) {
        if (isClosed() || error != null) {
            sendReset();
        } else {
            received.add(ByteBuffer.wrap(bytes));
            unreadBytes += bytes.length;
            signal();
        }
    }

    /** Moves received bytes into the buffer. Returns their number, or -1 at the end of the stream. */
    int read(ByteBuffer into) throws SocketException {
        if (received.isEmpty() && error != null) throw new SocketException(error);
        if (received.isEmpty()) return hasPeerFinished ? -1 : 0;
        int total = 0;
        while (into.hasRemaining() && !received.isEmpty()) {
            ByteBuffer first = received.peek();
            int size = Math.min(first.remaining(), into.remaining());
            into.put(first.array(), first.position(), size);
            if (!first.position(first.position() + size).hasRemaining()) received.poll();
            total += size;
        }
        boolean wasFull = unreadBytes > receiveBufferBytes;
        unreadBytes -= total;
        if (wasFull && peer != null) peer.signal();
        int count = total;
        if (conversation != null) Simulation.observe(() -> conversation.read(isOfServer, count));
        return total;
    }

    int available() {
        return unreadBytes;
    }

    boolean isReadable() {
        return !received.isEmpty() || hasPeerFinished || error != null;
    }

    @Override
    int readyOperations() {
        if (!isConnected) return isAnswered() ? SelectionKey.OP_CONNECT : 0;
        return (isWritable() ? SelectionKey.OP_WRITE : 0) | (isReadable() ? SelectionKey.OP_READ : 0);
    }

    // --- the end ---

    /** Returns whether its host has forgotten it. */
    private boolean isGone() {
        return boot != process.host.boot();
    }

    /** Returns whether the kernel still repeats what was lost. It drops a socket that is closed before its handshake ends. */
    boolean retransmits() {
        return !isGone() && error == null && (isEstablished || !isClosed());
    }

    /** Sends a FIN. */
    void finish() {
        if (hasFinished || error != null || outgoing == null) return;
        hasFinished = true;
        outgoing.send(Kind.DATA, () -> {
            if (peer == null) return;
            peer.hasPeerFinished = true;
            peer.signal();
        });
    }

    /** The answer to data that nobody will read (RFC 2525, 2.17). The socket then gives up its own data too. */
    private void sendReset() {
        receiveReset();
        outgoing.send(Kind.RESET, this::resetPeer);
    }

    /** A sender whose peer's buffer is full keeps asking for room, and so learns that the socket is gone (RFC 9293, 3.8.6.1). */
    private void probeWindow() {
        if (retransmits()) outgoing.send(Kind.DATA, peer::sendReset);
    }

    void receiveReset() {
        fail(isEstablished ? "Connection reset" : "Connection refused");
    }

    void timeOut() {
        fail("Connection timed out");
    }

    private void fail(String why) {
        if (error == null) error = why;
        outgoing.abandon();
        signal();
    }

    void resetPeer() {
        if (peer != null) peer.receiveReset();
    }

    @Override
    void onClose() {
        if (!isGone() && unreadBytes > 0) sendReset();
        if (!isGone()) finish();
        if (unreadBytes > receiveBufferBytes) peer.probeWindow();
        received.clear();
    }
}
