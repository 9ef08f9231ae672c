import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;

import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.stream.IntStream;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Run it with `mvn test`, with `fencepost` on the PATH. */
class FailoverTest {
    @Test
    @Timeout(300)
    void ordersSurviveTheDeathOfTheirLeader() throws Exception {
        String password = UUID.randomUUID().toString();
        List<String> orders = IntStream.range(0, 20).mapToObj(number -> "order " + number).toList();
        try (var cluster = new Fencepost("--topic", "orders", "--tls", "--user", "shop:" + password)) {
            Map<String, Object> settings = new HashMap<>(Map.of(
                "bootstrap.servers", cluster.get("bootstrap_servers"),
                "security.protocol", "SASL_SSL",
                "ssl.truststore.type", "PEM",
                "ssl.truststore.location", cluster.get("ca_file"),
                "sasl.mechanism", "SCRAM-SHA-512",
                "sasl.jaas.config", "org.apache.kafka.common.security.scram.ScramLoginModule required "
                    + "username=\"shop\" password=\"" + password + "\";"));

            int firstLeader = leader(cluster);
            try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
                for (String order : orders) {
                    if (order.equals("order 10")) cluster.inject("kill leader orders-0");
                    producer.send(new ProducerRecord<>("orders", order)).get();
                }
            }
            assertNotEquals(firstLeader, leader(cluster));
            cluster.request("DELETE", "/faults", "");

            settings.putAll(Map.of("group.id", "billing", "auto.offset.reset", "earliest"));
            List<String> read = new ArrayList<>();
            try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
                consumer.subscribe(List.of("orders"));
                while (read.size() < orders.size()) {
                    consumer.poll(Duration.ofMillis(100)).forEach(record -> read.add(record.value()));
                }
                consumer.commitSync();
            }
            assertEquals(orders, read);
        }
    }

    private static int leader(Fencepost cluster) throws Exception {
        return cluster.request("GET", "/partitions", "").requiredAt("/partitions/orders-0/leader").asInt();
    }
}
