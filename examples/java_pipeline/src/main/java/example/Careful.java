package example;

import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Writes an invoice for each order, exactly once: the invoices and the offsets are one transaction. */
public class Careful {
  public static void main(String[] arguments) {
    while (true) {
      try {
        work(arguments[0]);
      } catch (KafkaException failure) {
        // New clients end the open transaction, and go on from the committed offsets.
        System.out.println("starting again after " + failure);
      }
    }
  }

  private static void work(String brokers) {
    Map<String, Object> reading = Map.of(
        "bootstrap.servers", brokers, "group.id", "invoices", "auto.offset.reset", "earliest", "enable.auto.commit", false,
        "isolation.level", "read_committed");
    Map<String, Object> writing = Map.of(
        "bootstrap.servers", brokers, "transactional.id", "invoices-" + System.getenv("FENCEPOST_INSTANCE"));
    try (var consumer = new KafkaConsumer<>(reading, new StringDeserializer(), new StringDeserializer());
        var producer = new KafkaProducer<>(writing, new StringSerializer(), new StringSerializer())) {
      producer.initTransactions();
      consumer.subscribe(List.of("orders"));
      while (true) {
        var orders = consumer.poll(Duration.ofSeconds(1));
        if (orders.isEmpty()) continue;
        producer.beginTransaction();
        for (var order : orders) producer.send(new ProducerRecord<>("invoices", order.key(), "invoice for " + order.value()));
        producer.sendOffsetsToTransaction(orders.nextOffsets(), consumer.groupMetadata());
        producer.commitTransaction();
      }
    }
  }
}
