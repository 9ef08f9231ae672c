package fencepost.network;

import fencepost.core.SimulatedProcess;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.SocketException;
import java.nio.ByteBuffer;

/** A socket of a user's program. Its peer is the driver, whatever the address. The driver's network has the latencies and the faults. */
final class ProgramEndpoint extends Endpoint implements Bridge.End {
    private final Bridge bridge = Network.current().bridge;
    private int number;

    ProgramEndpoint(SimulatedProcess process) {
        super(process);
    }

    @Override
    void connect(InetSocketAddress to) {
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
        return Integer.MAX_VALUE;
    }

    @Override
    int writeSome(ByteBuffer[] from) throws IOException {
        return write(from, remaining(from));
    }

    @Override
    int write(ByteBuffer[] from, long mostBytes) throws IOException {
        if (error != null) throw new SocketException("Broken pipe");
        byte[] bytes = gathered(from, (int) mostBytes);
        if (bytes.length > 0) bridge.reportData(process.host, number, bytes);
        return bytes.length;
    }

    @Override
    void finish() {
        bridge.reportClose(process.host, number);
    }

    @Override
    void onClose() {
        finish();
    }
}
