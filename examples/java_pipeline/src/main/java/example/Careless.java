package example;

import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Writes an invoice for each order. It commits before Kafka has acknowledged the invoices, so a crash loses some. */
public class Careless {
  public static void main(String[] arguments) {
    Map<String, Object> reading = Map.of(
        "bootstrap.servers", arguments[0], "group.id", "invoices", "auto.offset.reset", "earliest", "enable.auto.commit", false);
    Map<String, Object> writing = Map.of("bootstrap.servers", arguments[0], "linger.ms", 50);
    var consumer = new KafkaConsumer<>(reading, new StringDeserializer(), new StringDeserializer());
    var producer = new KafkaProducer<>(writing, new StringSerializer(), new StringSerializer());
    consumer.subscribe(List.of("orders"));
    while (true) {
      var orders = consumer.poll(Duration.ofSeconds(1));
      for (var order : orders) producer.send(new ProducerRecord<>("invoices", order.key(), "invoice for " + order.value()));
      if (!orders.isEmpty()) consumer.commitSync();
    }
  }
}
