package fencepost.coordinator;

import com.fasterxml.jackson.annotation.*;
import com.fasterxml.jackson.core.*;
import com.fasterxml.jackson.databind.*;
import com.fasterxml.jackson.databind.module.SimpleModule;
import com.fasterxml.jackson.databind.ser.std.ToStringSerializer;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.*;
import org.apache.kafka.clients.consumer.ConsumerPartitionAssignor.*;
import org.apache.kafka.clients.consumer.internals.ConsumerProtocol;
import org.apache.kafka.common.*;
import org.apache.kafka.common.protocol.*;
import org.apache.kafka.common.utils.Utils;

/**
 * Kafka's generated messages as JSON, field by field. A field that a release lacks is left out.
 *
 * <p>An error is its name. The bytes that classic consumers embed are a subscription or a list of partitions.
 */
final class Messages {
    @JsonIgnoreProperties(value = {"_unknownTaggedFields", "next", "prev"}, ignoreUnknown = true)
    private interface Generated { }

    private record Subscribed(List<String> topics, List<List<Object>> owned, String userData) { }

    private static final ObjectMapper MAPPER = new ObjectMapper()
        .setVisibility(PropertyAccessor.ALL, JsonAutoDetect.Visibility.NONE)
        .setVisibility(PropertyAccessor.FIELD, JsonAutoDetect.Visibility.ANY)
        .addMixIn(Message.class, Generated.class)
        .registerModule(new SimpleModule()
            .addSerializer(Uuid.class, ToStringSerializer.instance)
            .addDeserializer(Uuid.class, new JsonDeserializer<>() {
                @Override public Uuid deserialize(JsonParser in, DeserializationContext context) throws IOException {
                    return Uuid.fromString(in.getText());
                }
            })
            .addSerializer(short.class, new JsonSerializer<>() {
                @Override public void serialize(Short value, JsonGenerator out, SerializerProvider provider) throws IOException {
                    if (!fieldAt(out).equals("errorCode")) out.writeNumber(value);
                    else out.writeString(value == 0 ? null : Errors.forCode(value).name());
                }
            })
            .addSerializer(byte[].class, new JsonSerializer<>() {
                @Override public void serialize(byte[] value, JsonGenerator out, SerializerProvider provider) throws IOException {
                    boolean isAssignment = Set.of("assignment", "memberAssignment").contains(fieldAt(out));
                    provider.defaultSerializeValue(isAssignment ? assignment(value) : subscription(value), out);
                }
            })
            .addDeserializer(byte[].class, new JsonDeserializer<>() {
                @Override public byte[] deserialize(JsonParser in, DeserializationContext context) throws IOException {
                    return embedded(context.readTree(in));
                }
            }));

    static JsonNode plain(Object value) {
        return MAPPER.valueToTree(value);
    }

    static <T> T typed(JsonNode json, Class<T> type) throws IOException {
        return MAPPER.treeToValue(json, type);
    }

    static List<List<Object>> assignment(byte[] bytes) {
        return bytes.length == 0 ? List.of() : pairs(ConsumerProtocol.deserializeAssignment(ByteBuffer.wrap(bytes)).partitions());
    }

    static List<String> topicsIn(byte[] subscription) {
        return subscription(subscription).topics;
    }

    private static Subscribed subscription(byte[] bytes) {
        if (bytes.length == 0) return new Subscribed(List.of(), List.of(), null);
        Subscription read = ConsumerProtocol.deserializeSubscription(ByteBuffer.wrap(bytes));
        return new Subscribed(read.topics(), pairs(read.ownedPartitions()), read.userData() == null ? null : Utils.utf8(read.userData()));
    }

    private static byte[] embedded(JsonNode json) {
        if (json.isArray()) return Utils.toArray(ConsumerProtocol.serializeAssignment(new Assignment(partitions(json))));
        List<String> topics = new ArrayList<>();
        json.get("topics").forEach(topic -> topics.add(topic.asText()));
        ByteBuffer userData = json.get("userData").isNull() ? null : StandardCharsets.UTF_8.encode(json.get("userData").asText());
        return Utils.toArray(ConsumerProtocol.serializeSubscription(new Subscription(topics, userData, partitions(json.get("owned")))));
    }

    private static List<TopicPartition> partitions(JsonNode pairs) {
        List<TopicPartition> partitions = new ArrayList<>();
        pairs.forEach(pair -> partitions.add(new TopicPartition(pair.get(0).asText(), pair.get(1).asInt())));
        return partitions;
    }

    private static List<List<Object>> pairs(List<TopicPartition> partitions) {
        return partitions.stream().sorted(Comparator.comparing(TopicPartition::topic).thenComparingInt(TopicPartition::partition))
            .map(partition -> List.<Object>of(partition.topic(), partition.partition())).toList();
    }

    private static String fieldAt(JsonGenerator out) {
        return String.valueOf(out.getOutputContext().getCurrentName());
    }
}
