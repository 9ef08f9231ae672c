package fencepost.kafka;

import fencepost.kafka.Failure.Certainty;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;

/** The operation `produce`. It sends all its records, and then waits for the responses. */
final class Writes {
    private Writes() {}

    static void produce(Lane lane, Operation operation) throws InterruptedException {
        List<Integer> sizes = operation.has("sizes")
            ? Operation.numbers(operation.fields().get("sizes"))
            : Collections.nCopies((int) (operation.number("count", 1) * operation.number("batches", 1)), 0);
        List<String> records = sizes.stream().map(size -> Values.keyedId(operation.key(), lane.newRecord(), operation.flag("tombstone"))).toList();
        lane.record(Map.of("records", records), () -> send(lane.client, operation, records, sizes));
    }

    private static Map<String, Object> send(Client client, Operation operation, List<String> records, List<Integer> sizes)
            throws Failure, InterruptedException {
        boolean mayRetry = operation.flag("idempotent") || operation.flag("retries");
        Map<String, Object> settings = Messages.fields(
            "acks", String.valueOf(operation.number("acks", -1)), "enable.idempotence", operation.flag("idempotent"));
        if (!mayRetry) settings.put("retries", 0);
        if (operation.text("codec") != null) settings.put("compression.type", operation.text("codec"));
        if (operation.flag("unbatched")) settings.put("batch.size", 0);
        if (operation.has("restart")) client.replaceProducer(settings);
        KafkaProducer<byte[], byte[]> producer = client.sharedProducer(settings);
        TopicPartition partition = operation.partition();
        List<Future<RecordMetadata>> sent = new ArrayList<>();
        client.inUse.add(producer);
        try {
            for (int index = 0; index < records.size(); index++) {
                if (index > 0 && operation.has("batches") && index % operation.number("count", 1) == 0) {
                    Thread.sleep(Duration.ofNanos(operation.number("linger_us", 0) * 1_000));
                }
                sent.add(handOver(producer, Values.recordFor(partition, records.get(index), sizes.get(index), operation.number("skew_us", 0))));
            }
        } catch (KafkaException | ExecutionException refused) {
            throw new Failure(refused, sent.isEmpty() ? Certainty.NEVER_SENT : Certainty.IN_DOUBT);
        } finally {
            client.inUse.remove(producer);
        }
        List<Long> offsets = new ArrayList<>();
        try {
            for (Future<RecordMetadata> one : sent) offsets.add(one.get().offset());
        } catch (ExecutionException failure) { // the error is only that of one batch, and of its last attempt
            throw new Failure(failure, mayRetry || sent.size() > 1 ? Certainty.IN_DOUBT : Certainty.ONE_ATTEMPT);
        }
        if (operation.number("acks", -1) == 0) return Messages.fields("base_offset", null);
        return offsets.size() == 1 ? Map.of("base_offset", offsets.get(0)) : Messages.fields("base_offset", offsets.get(0), "offsets", offsets);
    }

    /** Throws if the producer has refused the record. It reports some refusals to the callback, before it returns. */
    private static Future<RecordMetadata> handOver(KafkaProducer<byte[], byte[]> producer, ProducerRecord<byte[], byte[]> record)
            throws ExecutionException {
        Thread sender = Thread.currentThread();
        Exception[] refusal = new Exception[1];
        Future<RecordMetadata> result = producer.send(record, (metadata, failure) -> {
            if (Thread.currentThread() == sender) refusal[0] = failure;
        });
        if (refusal[0] != null) throw new ExecutionException(refusal[0]);
        return result;
    }
}
