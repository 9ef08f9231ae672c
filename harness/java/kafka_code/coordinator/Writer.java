package fencepost.coordinator;

import com.fasterxml.jackson.databind.JsonNode;
import fencepost.bridge.Reflection;
import java.nio.ByteBuffer;
import java.util.*;
import java.util.concurrent.CompletableFuture;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.record.*;
import org.apache.kafka.common.record.internal.*;
import org.apache.kafka.common.utils.Utils;
import org.apache.kafka.coordinator.common.runtime.*;
import org.apache.kafka.coordinator.group.GroupCoordinatorRecordSerde;
import org.apache.kafka.server.common.ApiMessageAndVersion;
import org.apache.kafka.storage.internals.log.*;

/** Hands the runtime's batches to the simulated log, and tells for each record which operation has made it. */
final class Writer {
    static final GroupCoordinatorRecordSerde SERDE = new GroupCoordinatorRecordSerde();
    private static final LogConfig LOG_CONFIG = new LogConfig(Map.of());

    /** call: the number of the request that was being handled, if any. operation: the runtime's name for it, or its timer's key. */
    record Origin(Integer call, String operation, long timeUs) { }
    private record Written(Origin origin, String type, Object key, Object value, String keyBytes, String valueBytes) { }

    final PartitionWriter partitions = Reflection.implementation(PartitionWriter.class, (method, arguments) -> serve(method.getName(), arguments));
    final Serializer<CoordinatorRecord> serializer = new Serializer<>() {
        @Override public byte[] serializeKey(CoordinatorRecord record) {
            batched(partition).add(origin);
            return SERDE.serializeKey(record);
        }

        @Override public byte[] serializeValue(CoordinatorRecord record) {
            return SERDE.serializeValue(record);
        }
    };

    /** The number of the request to which the running command belongs, or null. */
    Integer call;
    /** Those of the event that is running. */
    int partition;
    Origin origin;

    private final Host host;
    private final Map<Integer, Deque<Origin>> batches = new HashMap<>();
    private final Map<Integer, PartitionWriter.Listener> listeners = new HashMap<>();
    /** By the number of their request. A guard stands for the one that the simulation has for that request. */
    private final Map<Integer, CompletableFuture<VerificationGuard>> verifications = new HashMap<>();
    private final Map<VerificationGuard, Integer> guards = new HashMap<>();

    Writer(Host host) {
        this.host = host;
    }

    /** Returns the origins of the records that wait in a partition's batch. */
    Deque<Origin> batched(int index) {
        return batches.computeIfAbsent(index, _ -> new ArrayDeque<>());
    }

    void onHighWatermark(TopicPartition place, long offset) {
        if (listeners.containsKey(place.partition())) listeners.get(place.partition()).onHighWatermarkUpdated(place, offset);
    }

    private Object serve(String method, Object[] arguments) {
        int index = ((TopicPartition) arguments[0]).partition();
        return switch (method) {
            case "config" -> LOG_CONFIG;
            case "registerListener" -> listeners.put(index, (PartitionWriter.Listener) arguments[1]);
            case "deregisterListener" -> listeners.remove(index);
            case "maybeStartTransactionVerification" -> verify(index, arguments);
            case "append" -> append(index, guards.remove(arguments[1]), (MemoryRecords) arguments[2], arguments.length > 3 ? arguments[3] : null);
            default -> throw new NoSuchMethodError("PartitionWriter." + method);
        };
    }

    private Object verify(int index, Object[] arguments) {
        host.tell("verify", index, arguments[1], arguments[2], arguments[3], arguments[4]);
        return verifications.computeIfAbsent(call, _ -> new CompletableFuture<>());
    }

    /** Ends the verification of the present request. */
    void onVerified(JsonNode error) {
        if (!error.isNull()) {
            verifications.remove(call).completeExceptionally(Errors.valueOf(error.asText()).exception());
            return;
        }
        var guard = new VerificationGuard();
        guards.put(guard, call);
        verifications.remove(call).complete(guard);
    }

    private long append(int index, Integer verified, MemoryRecords records, Object transactionVersion) {
        var batch = records.batches().iterator().next();
        JsonNode reply;
        if (batch.isControlBatch()) {
            var marker = EndTransactionMarker.deserialize(batch.iterator().next());
            boolean commits = marker.controlType() == ControlRecordType.COMMIT;
            reply = host.ask("marker", index, batch.producerId(), batch.producerEpoch(), commits, marker.coordinatorEpoch(), transactionVersion);
        } else {
            List<Written> written = new ArrayList<>();
            batch.forEach(record -> written.add(written(batched(index).remove(), record.key(), record.value())));
            reply = host.ask("records", index, batch.producerId(), batch.producerEpoch(), verified, written);
        }
        if (reply != null && reply.isNumber()) return reply.asLong();
        throw (reply == null ? Errors.NOT_LEADER_OR_FOLLOWER : Errors.valueOf(reply.asText())).exception();
    }

    private static Written written(Origin origin, ByteBuffer key, ByteBuffer value) {
        String keyBytes = text(key), valueBytes = text(value);
        CoordinatorRecord record = SERDE.deserialize(key, value);
        Object message = unwrapped(record.key());
        return new Written(origin, message.getClass().getSimpleName(), message, unwrapped(record.value()), keyBytes, valueBytes);
    }

    private static Object unwrapped(Object part) {
        return part instanceof ApiMessageAndVersion versioned ? versioned.message() : part;
    }

    private static String text(ByteBuffer bytes) {
        return bytes == null ? null : Base64.getEncoder().encodeToString(Utils.toArray(bytes));
    }
}
