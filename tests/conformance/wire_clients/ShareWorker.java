import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.TreeSet;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;

/** Releases each record of "input" once, then renews it, then accepts it. Prints so many accepted values. */
public class ShareWorker {
    public static void main(String[] arguments) {
        Map<String, Object> settings = Map.of(
            "bootstrap.servers", arguments[0], "group.id", "workers", "share.acknowledgement.mode", "explicit");
        TreeSet<String> released = new TreeSet<>(), renewed = new TreeSet<>(), accepted = new TreeSet<>();
        try (var consumer = new KafkaShareConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of("input"));
            while (accepted.size() < Integer.parseInt(arguments[1])) {
                for (var record : consumer.poll(Duration.ofSeconds(1))) {
                    if (released.add(record.value())) {
                        consumer.acknowledge(record, AcknowledgeType.RELEASE);
                    } else if (renewed.add(record.value())) {
                        consumer.acknowledge(record, AcknowledgeType.RENEW);
                    } else {
                        consumer.acknowledge(record, AcknowledgeType.ACCEPT);
                        accepted.add(record.value());
                    }
                }
                consumer.commitSync();
            }
        }
        accepted.forEach(System.out::println);
    }
}
