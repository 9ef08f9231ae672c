package fencepost.network;

import fencepost.core.SimulatedProcess;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.SocketException;
import java.nio.ByteBuffer;

/**
 * A socket of a user's program. Its peer is the driver, whose network has the latencies and the faults. Only a connection to
 * the process's own port stays in the JVM: Tomcat makes one to wake its acceptor when it stops.
 */
final class ProgramEndpoint extends Endpoint implements Bridge.End {
    private final Bridge bridge = Network.current().bridge;
    private int number;
    private boolean isToItself;

    ProgramEndpoint(SimulatedProcess process) {
        super(process);
    }

    @Override
    void connect(InetSocketAddress to) {
        boolean isOwnHost = to.getAddress().isLoopbackAddress() || to.getAddress().equals(process.host.address());
        isToItself = isOwnHost && Network.current().listenerAt(process.host.id, to.getPort()) != null;
        if (isToItself) {
            super.connect(to);
            return;
        }
        remote = to;
        local = new InetSocketAddress(process.host.address(), Network.current().nextEphemeralPort());
        number = bridge.add(process.host, this, to, caller());
    }

    /** Returns the innermost class of the program on the stack, or else the thread's outermost one. */
    private String caller() {
        return StackWalker.getInstance(StackWalker.Option.RETAIN_CLASS_REFERENCE).walk(frames -> frames
            .map(StackWalker.StackFrame::getDeclaringClass)
            .reduce((inner, outer) -> inner.getClassLoader() == process.program.loader || outer.getName().startsWith("fencepost.") ? inner : outer)
            .orElseThrow()
            .getName());
    }

    void accept() {
        isEstablished = true;
        signal();
    }

    @Override
    public void take(byte[] bytes) {
        receive(bytes);
    }

    @Override
    public void takeClose() {
        if (isEstablished) {
            hasPeerFinished = true;
        } else {
            error = "Connection refused";
        }
        signal();
    }

    @Override
    int room() {
        return isToItself ? super.room() : Integer.MAX_VALUE;
    }

    @Override
    int writeSome(ByteBuffer[] from) throws IOException {
        return write(from, remaining(from));
    }

    @Override
    int write(ByteBuffer[] from, long mostBytes) throws IOException {
        if (isToItself) return super.write(from, mostBytes);
        if (error != null) throw new SocketException("Broken pipe");
        byte[] bytes = gathered(from, (int) mostBytes);
        if (bytes.length > 0) bridge.reportData(process.host, number, bytes);
        return bytes.length;
    }

    @Override
    void finish() {
        if (isToItself) {
            super.finish();
        } else {
            bridge.reportClose(process.host, number);
        }
    }

    @Override
    void onClose() {
        if (isToItself) {
            super.onClose();
        } else {
            finish();
        }
    }
}
