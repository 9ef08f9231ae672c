package fencepost.coordinator;

import com.fasterxml.jackson.databind.JsonNode;
import fencepost.bridge.Arguments;
import fencepost.bridge.Reflection;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.*;
import java.util.concurrent.CompletableFuture;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.TransactionResult;
import org.apache.kafka.coordinator.common.runtime.*;

/**
 * Replays the bytes that the simulation reads. Kafka's own loader needs a log on disk.
 *
 * <p>As in Kafka, the loads of all partitions wait in one queue, and nothing cancels one.
 */
@SuppressWarnings("unchecked")
final class Loader {
    private static final class Load {
        final CompletableFuture<Object> done = new CompletableFuture<>();
        CoordinatorPlayback<CoordinatorRecord> state;
        long written, committed;

        /** The state machine needs a snapshot at the high watermark, and at each later offset. */
        void reach(long offset, long highWatermark) {
            if (offset < highWatermark) return;
            if (written < highWatermark) state.updateLastWrittenOffset(written = highWatermark);
            if (written < offset) state.updateLastWrittenOffset(written = offset);
            if (committed < highWatermark) state.updateLastCommittedOffset(committed = highWatermark);
        }
    }

    final CoordinatorLoader<CoordinatorRecord> loader = Reflection.implementation(CoordinatorLoader.class,
        (_, arguments) -> begin((TopicPartition) arguments[0], (CoordinatorPlayback<CoordinatorRecord>) arguments[1]));

    private final Deque<Load> loads = new ArrayDeque<>();
    private final Host host;

    Loader(Host host) {
        this.host = host;
    }

    private Object begin(TopicPartition partition, CoordinatorPlayback<CoordinatorRecord> state) {
        loads.add(new Load());
        loads.getLast().state = state;
        host.tell("load", partition.partition());
        return loads.getLast().done;
    }

    /** Ends the first load, because its log cannot be read. */
    void fail(String error) {
        host.tell("load-ended");
        loads.remove().done.completeExceptionally(Errors.valueOf(error).exception());
    }

    /** Gives the first load one read. position: the offset after it. */
    void replay(JsonNode records, long position, long highWatermark, boolean isLast) throws Exception {
        Load load = loads.getFirst();
        long offset = position;
        try {
            for (JsonNode record : records) {
                load.reach(offset = record.get("offset").asLong(), highWatermark);
                replay(load.state, record);
            }
            load.reach(position, highWatermark);
        } catch (RuntimeException e) {
            host.note(e);
            host.tell("load-ended", "offset " + offset + ": " + e);
            loads.remove().done.completeExceptionally(e);
            return;
        }
        if (isLast) {
            host.tell("load-ended");
            loads.remove().done.complete(Arguments.construct(CoordinatorLoader.LoadSummary.class, 0L, 0L, 0L, 0L, 0L));
        }
    }

    private static void replay(CoordinatorPlayback<CoordinatorRecord> state, JsonNode record) throws IOException {
        long producer = record.get("producer").asLong();
        short epoch = record.get("epoch").shortValue();
        if (record.has("commits")) {
            state.replayEndTransactionMarker(producer, epoch, TransactionResult.forId(record.get("commits").asBoolean()));
        } else {
            state.replay(record.get("offset").asLong(), producer, epoch, Writer.SERDE.deserialize(bytes(record.get("key")), bytes(record.get("value"))));
        }
    }

    private static ByteBuffer bytes(JsonNode text) throws IOException {
        return text.isNull() ? null : ByteBuffer.wrap(text.binaryValue());
    }
}
