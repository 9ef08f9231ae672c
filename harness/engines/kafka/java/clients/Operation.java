package fencepost.kafka;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.util.List;
import java.util.stream.StreamSupport;
import org.apache.kafka.common.TopicPartition;

/** An operation of a workload, with the fields of `fencepost.histories.workload.Op`. Its times are the JVM's. */
record Operation(JsonNode fields) {
    String f() {
        return text("f");
    }

    String key() {
        return text("key");
    }

    boolean has(String name) {
        return fields.hasNonNull(name);
    }

    /** Returns a field, or null if it is missing or empty. */
    String text(String name) {
        return has(name) && !fields.get(name).asText().isEmpty() ? fields.get(name).asText() : null;
    }

    long number(String name, long otherwise) {
        return fields.path(name).asLong(otherwise);
    }

    boolean flag(String name) {
        return fields.path(name).asBoolean(false);
    }

    Operation without(String name) {
        return new Operation(fields.<ObjectNode>deepCopy().without(name));
    }

    List<JsonNode> list(String name) {
        return items(fields.path(name));
    }

    List<String> topics() {
        return list("topics").stream().map(JsonNode::asText).toList();
    }

    TopicPartition partition() {
        return new TopicPartition(text("topic"), (int) number("partition", 0));
    }

    List<TopicPartition> partitions() {
        return partitions("partitions");
    }

    List<TopicPartition> partitions(String name) {
        return list(name).stream().map(pair -> new TopicPartition(pair.get(0).asText(), pair.get(1).asInt())).toList();
    }

    static List<JsonNode> items(JsonNode array) {
        return StreamSupport.stream(array.spliterator(), false).toList();
    }

    static List<Integer> numbers(JsonNode array) {
        return items(array).stream().map(JsonNode::asInt).toList();
    }

    /** Parses a name such as "orders-0". */
    static TopicPartition partitionNamed(String name) {
        int dash = name.lastIndexOf('-');
        return new TopicPartition(name.substring(0, dash), Integer.parseInt(name.substring(dash + 1)));
    }
}
