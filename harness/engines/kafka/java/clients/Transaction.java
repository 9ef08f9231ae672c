package fencepost.kafka;

import com.fasterxml.jackson.databind.JsonNode;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.apache.kafka.clients.consumer.ConsumerGroupMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;

/** One transaction, in the release's own protocol. After its first error, it only aborts. */
final class Transaction {
    private final Lane lane;
    private final Operation operation;
    private final Member member;
    private final KafkaProducer<byte[], byte[]> producer;
    private final String producerName;
    /** [partition, record id, offset or null] of each record. */
    private final List<List<Object>> sends = new ArrayList<>();
    private final List<Map<String, List<List<Object>>>> polls = new ArrayList<>();
    private final Map<String, Long> offsets = new TreeMap<>();
    /** The [partition, offset] behind each output. */
    private final Map<String, List<Object>> inputs = new LinkedHashMap<>();
    /** The consumer's membership at the last poll that returned records. */
    private ConsumerGroupMetadata membership;
    private String end;
    private Long endUs;
    private String error;
    private String pollError;
    private boolean isFatal;

    Transaction(Lane lane, Operation operation, KafkaProducer<byte[], byte[]> producer, String producerName) {
        this.lane = lane;
        this.operation = operation;
        this.member = lane.memberOf(operation);
        this.producer = producer;
        this.producerName = producerName;
    }

    /** Runs and reports it. Returns whether the producer and the consumer can go on. */
    boolean run() throws InterruptedException {
        Map<String, Object> asked = Messages.fields("producer", producerName);
        if (operation.text("group") != null) {
            asked.putAll(Messages.fields(
                "group", operation.text("group"), "isolation_level", operation.text("isolation_level"), "transform", operation.text("output") != null));
        }
        lane.invoke("txn", asked, () -> completion("commit".equals(end) ? "info" : "fail", "CRASHED"));
        attempt(producer::beginTransaction);
        if (operation.text("output") != null) transform(operation.text("output"));
        for (JsonNode step : operation.list("steps")) take(step);
        return finish(operation.has("end") ? operation.text("end") : "commit");
    }

    private void take(JsonNode step) throws InterruptedException {
        switch (step.get(0).asText()) {
            case "send" -> {
                TopicPartition partition = new TopicPartition(step.get(1).asText(), step.get(2).asInt());
                for (int left = step.path(3).asInt(1); left > 0; left--) send(partition, null, false);
            }
            case "send-key", "send-tombstone" -> send(
                new TopicPartition(step.get(1).asText(), step.get(2).asInt()), step.get(3).asText(), step.get(0).asText().equals("send-tombstone"));
            case "poll" -> poll();
            case "flush" -> attempt(producer::flush);
            case "offsets" -> {
                if (step.size() == 1) {
                    sendOffsets();
                } else {
                    sendOffset(step.get(1).asText() + "-" + step.get(2).asInt(), step.get(3).asLong());
                }
            }
            case "lose-group" -> member.close();
            case "pause" -> Thread.sleep(Duration.ofNanos(step.get(1).asLong() * 1_000));
            default -> throw new IllegalArgumentException("no step " + step);
        }
    }

    private void attempt(Runnable call) {
        if (error == null) error = errorOf(call);
    }

    /** Returns the error of a call of the producer, or null. It throws IllegalStateException after an earlier error. */
    private static String errorOf(Runnable call) {
        try {
            call.run();
            return null;
        } catch (KafkaException | IllegalStateException failure) {
            return Failure.nameOf(failure);
        }
    }

    /** Hands a new record to the producer. Returns its id, or null after an error. */
    private String send(TopicPartition partition, String key, boolean deletes) {
        if (error != null) return null;
        String id = Values.keyedId(key, lane.newRecord(), deletes);
        List<Object> sent = Arrays.asList(partition.toString(), id, null);
        sends.add(sent);
        attempt(() -> producer.send(Values.recordFor(partition, id, 0, 0), (metadata, failure) -> {
            if (failure == null) {
                sent.set(2, metadata.offset());
            } else if (error == null && end == null) {
                error = Failure.nameOf(failure);
            }
        }));
        return id;
    }

    /** A failed poll returns nothing. If it has ended the consumer, the transaction fails. */
    private Map<String, List<List<Object>>> poll() {
        if (error != null) return Map.of();
        try {
            Map<String, List<List<Object>>> records = member.records(polls.isEmpty() ? operation : operation.without("restart"));
            polls.add(records);
            if (!records.isEmpty()) membership = member.membership();
            return records;
        } catch (Failure failure) {
            if (!member.isSubscribed()) error = pollError = failure.error;
            return Map.of();
        }
    }

    /** Polls, and sends one output for each input, to the same partition of the topic. */
    private void transform(String topic) {
        poll().forEach((partition, records) -> records.forEach(record -> {
            String output = send(new TopicPartition(topic, Operation.partitionNamed(partition).partition()), null, false);
            if (output != null) inputs.put(output, List.of(partition, record.get(0)));
        }));
    }

    private void sendOffsets() {
        if (error != null || membership == null) return;
        if (membership.memberId().isEmpty()) { // Kafka would not fence such a commit
            error = "UNKNOWN_MEMBER_ID";
            return;
        }
        polls.forEach(poll -> poll.forEach((partition, records) -> offsets.put(partition, (Long) records.getLast().get(0) + 1)));
        attempt(() -> producer.sendOffsetsToTransaction(Member.withOffsets(offsets), membership));
    }

    /** Sends an offset without being a member of the group. */
    @SuppressWarnings("removal")
    private void sendOffset(String partition, long offset) {
        if (error != null) return;
        offsets.put(partition, offset);
        ConsumerGroupMetadata outside = new ConsumerGroupMetadata(operation.text("group"));
        attempt(() -> producer.sendOffsetsToTransaction(Member.withOffsets(Map.of(partition, offset)), outside));
    }

    /** Once commit was called, every failure is in doubt: the producer does not tell whether EndTxn was sent. */
    private boolean finish(String how) {
        if (how.equals("crash")) lane.client.crash();
        endUs = Lane.nowUs();
        if (how.equals("commit") && error == null) {
            end = "commit";
            error = errorOf(producer::commitTransaction);
            isFatal = error != null;
            lane.complete(completion(isFatal ? "info" : "ok", error));
            return !isFatal;
        }
        end = "abort";
        String abortError = errorOf(producer::abortTransaction);
        isFatal = abortError != null;
        lane.complete(completion("fail", error != null ? error : abortError));
        // An abort does not move the consumer back (KAFKA-17582).
        polls.forEach(poll -> poll.forEach((partition, records) -> member.rewind(partition, (Long) records.getFirst().get(0))));
        return !isFatal;
    }

    private Map<String, Object> completion(String type, String why) {
        Map<String, Object> value = Messages.fields(
            "sends", sends, "polls", polls, "offsets", offsets, "inputs", inputs, "end", end, "end_us", endUs, "fatal", isFatal);
        if (pollError != null) value.put("poll_error", pollError);
        return Messages.fields("type", type, "error", why, "value", value);
    }
}
