package fencepost.kafka;

import java.util.HashMap;
import java.util.Map;
import java.util.TreeMap;
import org.apache.kafka.clients.consumer.KafkaConsumer;

/** The operation `commit-offsets` with `offsets` of its own. A consumer that is no member of the group sends them. */
final class OutsideCommits {
    private final Client client;
    private final Map<String, KafkaConsumer<byte[], byte[]>> byGroup = new HashMap<>();

    OutsideCommits(Client client) {
        this.client = client;
    }

    void commit(Lane lane, Operation operation) throws InterruptedException {
        Map<String, Long> offsets = new TreeMap<>();
        operation.list("offsets").forEach(one -> offsets.put(one.get(0).asText() + "-" + one.get(1).asInt(), one.get(2).asLong()));
        KafkaConsumer<byte[], byte[]> consumer = byGroup.computeIfAbsent(operation.text("group"), group ->
            client.newConsumer(Messages.fields("group.id", group, "group.protocol", "classic", "enable.auto.commit", false)));
        lane.record(Messages.fields("offsets", offsets, "member", "", "generation", -1), () -> Member.commit(client, consumer, offsets));
    }
}
