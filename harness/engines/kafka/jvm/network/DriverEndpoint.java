package fencepost.network;

import fencepost.core.SimulatedProcess;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayDeque;

/** The driver's socket to a server. It needs no thread: it writes and reads whenever its state changes. */
final class DriverEndpoint extends Endpoint implements Bridge.End {
    private final Bridge bridge = Network.current().bridge;
    private final ArrayDeque<ByteBuffer> unsent = new ArrayDeque<>();
    private final int number;
    private boolean isClosing;

    DriverEndpoint(SimulatedProcess process, int number) {
        super(process);
        this.number = number;
    }

    @Override
    public void take(byte[] bytes) {
        unsent.add(ByteBuffer.wrap(bytes));
        signal();
    }

    /** What the driver has sent is written first. */
    @Override
    public void takeClose() {
        isClosing = true;
        signal();
    }

    @Override
    void signal() {
        if (isClosed()) return;
        try {
            if (!finishConnect()) return;
            if (available() > 0) {
                ByteBuffer bytes = ByteBuffer.allocate(available());
                read(bytes);
                bridge.reportData(process.host, number, bytes.array());
            }
            while (!unsent.isEmpty() && write(new ByteBuffer[] {unsent.peek()}, unsent.peek().remaining()) > 0) {
                if (!unsent.peek().hasRemaining()) unsent.remove();
            }
            if (isReadable() || isClosing && unsent.isEmpty()) end();
        } catch (IOException _) {
            end();
        }
    }

    private void end() {
        bridge.reportClose(process.host, number);
        close();
    }
}
