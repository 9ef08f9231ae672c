package example;

import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.context.annotation.Bean;
import org.springframework.kafka.annotation.KafkaListener;
import org.springframework.kafka.core.KafkaTemplate;
import org.springframework.kafka.listener.DefaultErrorHandler;
import org.springframework.util.backoff.FixedBackOff;

/** Writes an invoice for each order, at least once. All timeouts are Spring Boot's defaults. */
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

  /** Spring's own handler skips an order after ten failed attempts. */
  @Bean
  static DefaultErrorHandler retryForever() {
    return new DefaultErrorHandler(new FixedBackOff(1000, FixedBackOff.UNLIMITED_ATTEMPTS));
  }

  public static void main(String[] arguments) {
    SpringApplication.run(Billing.class, arguments);
  }
}
