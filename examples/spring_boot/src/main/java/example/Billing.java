package example;

import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.kafka.annotation.KafkaListener;
import org.springframework.kafka.core.KafkaTemplate;

/** Writes an invoice for each order, at least once. All Kafka settings are Spring Boot's defaults. */
@SpringBootApplication
public class Billing {
  private final KafkaTemplate<String, String> template;

  Billing(KafkaTemplate<String, String> template) {
    this.template = template;
  }

  /** Spring commits the offset after this method returns, so it waits for the acknowledgement. */
  @KafkaListener(topics = "orders", groupId = "billing")
  void onOrder(ConsumerRecord<String, String> order) throws ExecutionException, InterruptedException {
    template.send("invoices", order.key(), "{\"invoice_for\": " + order.value() + "}").get();
  }

  public static void main(String[] arguments) {
    SpringApplication.run(Billing.class, arguments);
  }
}
