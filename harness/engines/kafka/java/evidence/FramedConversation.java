package fencepost.kafka;

import fencepost.network.WireTap;
import java.nio.ByteBuffer;
import java.util.ArrayDeque;
import java.util.function.Function;

/** Splits the bytes of a connection into frames that begin with their size, as Kafka and ZooKeeper send them. */
final class FramedConversation implements WireTap.Conversation {
    private final Frames requests;
    private final Frames responses;

    /** Each function gets a whole frame without its size. It returns what to do when that has been read, or null. */
    FramedConversation(Function<ByteBuffer, Runnable> onRequest, Function<ByteBuffer, Runnable> onResponse) {
        requests = new Frames(onRequest);
        responses = new Frames(onResponse);
    }

    @Override
    public void written(boolean isByServer, byte[] bytes) {
        (isByServer ? responses : requests).written(bytes);
    }

    @Override
    public void read(boolean isByServer, int count) {
        (isByServer ? requests : responses).read(count);
    }

    /** One direction. */
    private static final class Frames {
        /** What is to be done when the receiver has read a frame, which ends after so many bytes of the connection. */
        private record Unread(long end, Runnable onRead) {}

        private final Function<ByteBuffer, Runnable> onWritten;
        private final ArrayDeque<Unread> unread = new ArrayDeque<>();
        private ByteBuffer partial = ByteBuffer.allocate(0);
        private long framedBytes;
        private long readBytes;

        Frames(Function<ByteBuffer, Runnable> onWritten) {
            this.onWritten = onWritten;
        }

        void written(byte[] bytes) {
            partial = partial.hasRemaining() ? ByteBuffer.allocate(partial.remaining() + bytes.length).put(partial).put(bytes).flip() : ByteBuffer.wrap(bytes);
            while (partial.remaining() >= Integer.BYTES && partial.remaining() - Integer.BYTES >= partial.getInt(partial.position())) {
                int size = partial.getInt();
                ByteBuffer frame = partial.slice(partial.position(), size).asReadOnlyBuffer();
                partial.position(partial.position() + size);
                framedBytes += Integer.BYTES + size;
                Runnable onRead = onWritten.apply(frame);
                if (onRead != null) unread.add(new Unread(framedBytes, onRead));
            }
        }

        void read(int count) {
            readBytes += count;
            while (!unread.isEmpty() && unread.peek().end <= readBytes) unread.poll().onRead.run();
        }
    }
}
