import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Copies orders to invoices at least once, with the default timeouts of the Java client. */
public class WithJava {
    public static void main(String[] arguments) throws InterruptedException {
        Map<String, Object> settings = Map.of(
            "bootstrap.servers", System.getenv("KAFKA_BOOTSTRAP_SERVERS"),
            "group.id", "billing",
            "auto.offset.reset", "earliest",
            "enable.auto.commit", false,
            "max.poll.records", 10);
        var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
        var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
        consumer.subscribe(List.of("orders"));
        while (true) {
            var orders = consumer.poll(Duration.ofSeconds(1));
            for (var order : orders) {
                Thread.sleep(40);
                while (!isSent(producer, new ProducerRecord<>("invoices", order.key(), order.value()))) Thread.sleep(100);
            }
            try {
                if (!orders.isEmpty()) consumer.commitSync();
            } catch (KafkaException error) {
                // The partition's next owner repeats these orders.
            }
        }
    }

    static boolean isSent(KafkaProducer<String, String> producer, ProducerRecord<String, String> invoice)
            throws InterruptedException {
        try {
            producer.send(invoice).get();
            return true;
        } catch (ExecutionException error) {
            return false;
        }
    }
}
