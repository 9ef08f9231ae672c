package fencepost.kafka;

import java.time.Duration;
import java.util.Map;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.errors.TimeoutException;

/** A lane's transactional producer. It runs the operations `init-transactions` and `txn`. */
final class Transactions {
    private final Lane lane;
    private KafkaProducer<byte[], byte[]> producer;
    private String id;
    private String name;

    Transactions(Lane lane) {
        this.lane = lane;
    }

    void run(Operation operation) throws InterruptedException {
        boolean isInitialisation = operation.f().equals("init-transactions");
        if (isInitialisation || producer == null || !operation.key().equals(id)) initialise(operation);
        if (isInitialisation || producer == null) return;
        if (!new Transaction(lane, operation, producer, name).run()) {
            close();
            lane.memberOf(operation).close(); // the next consumer begins at the committed offsets
        }
    }

    /** Creates a producer, which fences its predecessors. After a failure there is none. */
    private void initialise(Operation operation) {
        close();
        long configuredUs = lane.client.settings.get("producer").get("transaction.timeout.ms").asLong() * 1_000;
        long timeoutUs = operation.number("timeout_us", 0) > 0 ? operation.number("timeout_us", 0) : configuredUs;
        id = operation.key();
        name = lane.client.newName();
        producer = lane.client.newProducer(Messages.fields(
            "transactional.id", id, "transaction.timeout.ms", (int) (timeoutUs / 1_000), "acks", "all", "enable.idempotence", true));
        lane.invoke("init-transactions", Messages.fields("producer", name, "timeout_us", timeoutUs), () -> inDoubt("CRASHED", false));
        try {
            producer.initTransactions();
            lane.complete(Messages.fields("type", "ok"));
        } catch (KafkaException failure) {
            lane.complete(inDoubt(Failure.nameOf(failure), !(failure instanceof TimeoutException)));
            close();
        }
    }

    private static Map<String, Object> inDoubt(String error, boolean isFatal) {
        return Messages.fields("type", "info", "error", error, "value", Map.of("fatal", isFatal));
    }

    /** Drops the producer and the records that it has not sent. An open transaction stays open. */
    private void close() {
        if (producer != null) producer.close(Duration.ZERO);
        producer = null;
    }
}
