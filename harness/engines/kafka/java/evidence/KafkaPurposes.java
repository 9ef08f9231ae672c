package fencepost.kafka;

import java.lang.reflect.Field;
import java.lang.reflect.Modifier;
import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.common.message.ApiMessageType;
import org.apache.kafka.common.message.EnvelopeRequestData;
import org.apache.kafka.common.message.FetchResponseData;
import org.apache.kafka.common.protocol.Message;

/** Says what a message does where its API does not: the request in an envelope, an error, or a record of the quorum. */
final class KafkaPurposes {
    private static final String METADATA_TOPIC = "__cluster_metadata";
    /** Positions in a batch of records, and the attribute of a control batch. */
    private static final int ATTRIBUTES = 21, FIRST_RECORD = 61, CONTROL = 0x20;

    private final Map<Class<?>, List<Field>> fields = new HashMap<>();

    String of(Exchange exchange, boolean isResponse) {
        String purpose = exchange.api.name;
        if (exchange.api == ApiMessageType.ENVELOPE) {
            ByteBuffer enclosed = ((EnvelopeRequestData) exchange.request()).requestData();
            purpose += " " + enclosed.getShort(enclosed.position());
        }
        if (!isResponse) return purpose;
        Message response = exchange.response();
        return purpose + " answered " + firstError(response) + (response instanceof FetchResponseData fetched ? content(fetched) : "");
    }

    private short firstError(Object value) {
        if (value instanceof Message message) {
            for (Field field : fields.computeIfAbsent(message.getClass(), KafkaPurposes::mayHaveErrors)) {
                short error = firstError(read(field, message));
                if (error != 0) return error;
            }
        } else if (value instanceof Collection<?> items) {
            for (Object item : items) {
                short error = item instanceof Message ? firstError(item) : 0;
                if (error != 0) return error;
            }
        }
        return value instanceof Short error ? error : 0;
    }

    private static List<Field> mayHaveErrors(Class<?> type) {
        return Arrays.stream(type.getDeclaredFields())
            .filter(field -> field.getName().endsWith("rrorCode") || Collection.class.isAssignableFrom(field.getType()))
            .filter(field -> !Modifier.isStatic(field.getModifiers()) && field.trySetAccessible())
            .toList();
    }

    private static Object read(Field field, Message message) {
        try {
            return field.get(message);
        } catch (IllegalAccessException impossible) {
            throw new AssertionError(impossible);
        }
    }

    private static String content(FetchResponseData fetched) {
        for (var topic : fetched.responses()) {
            // The metadata log has a fixed id, in which only the last bits are set.
            boolean isOfQuorum = METADATA_TOPIC.equals(topic.topic())
                || topic.topicId().getMostSignificantBits() == 0 && topic.topicId().getLeastSignificantBits() == 1;
            for (var partition : topic.partitions()) {
                if (partition.divergingEpoch().epoch() >= 0) return " diverged";
                if (partition.snapshotId().epoch() >= 0) return " snapshot";
                if (isOfQuorum) return firstRecord(bytesOf(partition));
            }
        }
        return "";
    }

    /** The class of the records is in another package from release to release. */
    private static ByteBuffer bytesOf(Message partition) {
        try {
            Object records = partition.getClass().getMethod("records").invoke(partition);
            return records == null ? ByteBuffer.allocate(0) : ((ByteBuffer) records.getClass().getMethod("buffer").invoke(records)).slice();
        } catch (ReflectiveOperationException unknown) {
            throw new AssertionError(unknown);
        }
    }

    /** Every combination of records would be rare, so the type of the first stands for all. */
    private static String firstRecord(ByteBuffer batch) {
        if (batch.remaining() <= FIRST_RECORD) return "";
        if ((batch.getShort(ATTRIBUTES) & CONTROL) != 0) return " control";
        batch.position(FIRST_RECORD);
        // Its length, attributes, time, offset, empty key, the length of its value, and the version of that.
        for (int skipped = 0; skipped < 7 && batch.hasRemaining(); ) {
            if (batch.get() >= 0) skipped++;
        }
        return batch.hasRemaining() ? " record " + batch.get() : "";
    }
}
