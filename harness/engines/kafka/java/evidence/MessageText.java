package fencepost.kafka;

import java.lang.reflect.Field;
import java.lang.reflect.Modifier;
import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.StringJoiner;
import java.util.zip.CRC32C;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.protocol.Message;

/** Describes one of Kafka's messages in a line: the fields that are not at their defaults, with topics by their names. */
final class MessageText {
    /** A zero says something in these. */
    private static final Set<String> ALWAYS = Set.of("partition", "partitionIndex", "index", "fetchOffset", "offset", "baseOffset", "committedOffset");
    /** Those of the linked collections that hold a message. */
    private static final Set<String> NEVER = Set.of("next", "prev", "_unknownTaggedFields");
    /** The places in a record batch of its length, its last offset's delta and its checksum, and the size of its header. */
    private static final int LENGTH = 8, LAST_DELTA = 23, CHECKSUM = 17, HEADER = 61;

    private record Shape(List<Field> fields, Object defaults) {}

    private final Map<Class<?>, Shape> shapes = new HashMap<>();
    private final Map<Uuid, String> topics = new HashMap<>(Map.of(Uuid.METADATA_TOPIC_ID, "__cluster_metadata"));

    String of(Object value) {
        try {
            return switch (value) {
                case null -> "null";
                case Message message -> fieldsOf(message);
                case Collection<?> items -> items.stream().map(this::of).toList().toString();
                case Uuid id -> topics.getOrDefault(id, id.toString());
                case byte[] bytes -> bytesOf(ByteBuffer.wrap(bytes));
                case ByteBuffer bytes -> bytesOf(bytes.duplicate());
                // The package of this class differs between releases.
                case Object records when records.getClass().getSimpleName().endsWith("MemoryRecords") ->
                    batchesOf(((ByteBuffer) records.getClass().getMethod("buffer").invoke(records)).slice());
                default -> value.toString().replaceAll("\\R|\t", " ");
            };
        } catch (ReflectiveOperationException impossible) {
            throw new AssertionError(impossible);
        }
    }

    private String fieldsOf(Message message) throws ReflectiveOperationException {
        if (!shapes.containsKey(message.getClass())) shapes.put(message.getClass(), shapeOf(message.getClass()));
        Shape shape = shapes.get(message.getClass());
        StringJoiner text = new StringJoiner(", ", "(", ")");
        String topic = "";
        for (Field field : shape.fields) {
            Object value = field.get(message);
            if (field.getName().equals("name") && value instanceof String name) topic = name;
            if (field.getName().equals("topicId") && !topic.isEmpty() && !Uuid.ZERO_UUID.equals(value)) {
                topics.put((Uuid) value, topic);
            } else if (ALWAYS.contains(field.getName()) || !isDefault(value, field.get(shape.defaults))) {
                text.add(field.getName() + "=" + (field.getName().equals("errorCode") ? Errors.forCode((Short) value).name() : of(value)));
            }
        }
        return text.toString();
    }

    private static boolean isDefault(Object value, Object usual) {
        return Objects.deepEquals(value, usual) || value instanceof Collection<?> items && items.isEmpty() && usual != null;
    }

    private static Shape shapeOf(Class<?> type) throws ReflectiveOperationException {
        List<Field> fields = Arrays.stream(type.getDeclaredFields())
            .filter(field -> !Modifier.isStatic(field.getModifiers()) && !NEVER.contains(field.getName()) && field.trySetAccessible())
            .toList();
        return new Shape(fields, type.getConstructor().newInstance());
    }

    /** The history has the records themselves, by their offsets. */
    private static String batchesOf(ByteBuffer bytes) {
        StringJoiner text = new StringJoiner(", ", "[", "]");
        for (int at = 0; at >= 0 && at + HEADER <= bytes.limit(); at += LENGTH + Integer.BYTES + Math.max(0, bytes.getInt(at + LENGTH))) {
            long first = bytes.getLong(at);
            text.add("offsets " + first + " to " + (first + bytes.getInt(at + LAST_DELTA)) + " (checksum " + Integer.toHexString(bytes.getInt(at + CHECKSUM)) + ")");
        }
        return text.toString();
    }

    private static String bytesOf(ByteBuffer bytes) {
        int size = bytes.remaining();
        CRC32C checksum = new CRC32C();
        checksum.update(bytes);
        return size + " bytes (checksum " + Long.toHexString(checksum.getValue()) + ")";
    }
}
