package fencepost.kafka;

import com.fasterxml.jackson.databind.JsonNode;
import fencepost.kafka.Failure.Certainty;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.errors.RetriableException;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;

/** A lane's member of a share group, with explicit acknowledgements. It compiles with Kafka 4.2 and later. */
final class ShareMember implements Lane.Part {
    private static final Duration POLL = Duration.ofMillis(200);
    private static final Duration DRAINING_POLL = Duration.ofMillis(500);
    private static final Duration CLOSE = Duration.ofSeconds(1);
    /** In place of an error, for acknowledgements that the next fetch carries. Nobody waits for their response. */
    private static final String NOT_AWAITED = "NOT_AWAITED";
    private static final Duration CALLBACK_PAUSE = Duration.ofMillis(5);

    /** How the member sends its acknowledgements. */
    private enum Commit { WITH_NEXT_FETCH, SYNCHRONOUS, ASYNCHRONOUS }

    private final Lane lane;
    private final Client client;
    /** The records of the last poll. The consumer refuses to poll again before each has an answer. */
    private final List<ConsumerRecord<byte[], byte[]>> held = new ArrayList<>();
    private KafkaShareConsumer<byte[], byte[]> consumer;
    private Map<String, Object> identity;
    private List<String> topics;
    private String name;

    ShareMember(Lane lane) {
        this.lane = lane;
        this.client = lane.client;
    }

    @Override
    public void run(Operation operation) throws InterruptedException {
        boolean isMember = consumer != null && identity.get("group.id").equals(operation.text("group"));
        List<String> answers = operation.list("answers").stream().map(JsonNode::asText).toList();
        switch (operation.f()) {
            case "share-poll" -> {
                open(operation);
                if (operation.has("idle_us")) {
                    drain(operation.number("idle_us", 0));
                } else {
                    acknowledge(answers.isEmpty() ? List.of("release") : answers, Commit.WITH_NEXT_FETCH);
                    poll(false);
                }
            }
            case "share-acknowledge" -> {
                if (isMember && !answers.isEmpty()) acknowledge(answers, operation.flag("asynchronous") ? Commit.ASYNCHRONOUS : Commit.SYNCHRONOUS);
            }
            case "alter-share-offsets" -> ShareOffsets.run(lane, operation);
            default -> {
                if (isMember) leave(operation.flag("crash"));
            }
        }
    }

    /** Makes the consumer that the operation asks for, unless that is the current one. */
    private void open(Operation operation) {
        Map<String, Object> wanted = new HashMap<>(Map.of("group.id", operation.text("group"), "share.acknowledgement.mode", "explicit"));
        if (operation.has("max_records")) wanted.put("max.poll.records", (int) operation.number("max_records", 0));
        if (operation.flag("strict")) wanted.put("share.acquire.mode", "record_limit");
        if (!wanted.equals(identity)) close();
        identity = wanted;
        if (consumer == null) create();
        if (!operation.topics().equals(topics)) consumer.subscribe(topics = operation.topics());
    }

    private void create() {
        Map<String, Object> configuration = client.configuration("consumer", identity);
        // These are settings of the group, or do not apply. The consumer refuses them.
        configuration.keySet().removeAll(List.of(
            "auto.offset.reset", "enable.auto.commit", "group.instance.id", "isolation.level", "partition.assignment.strategy",
            "interceptor.classes", "session.timeout.ms", "heartbeat.interval.ms", "group.protocol", "group.remote.assignor"));
        consumer = new KafkaShareConsumer<>(configuration, new ByteArrayDeserializer(), new ByteArrayDeserializer());
        name = client.newName();
        if (topics != null) consumer.subscribe(topics);
    }

    /** Accepts all that comes, until nothing has come for so long. */
    private void drain(long idleUs) throws InterruptedException {
        for (long lastUs = Lane.nowUs(); Lane.nowUs() - lastUs < idleUs; ) {
            if (consumer == null) create();
            long beganUs = Lane.nowUs();
            poll(true);
            if (!held.isEmpty()) {
                acknowledge(List.of("accept"), Commit.SYNCHRONOUS);
                lastUs = Lane.nowUs();
            } else if (Lane.nowUs() - beganUs < POLL.toMillis() * 1_000) { // it has failed at once
                Thread.sleep(POLL);
            }
        }
        leave(false);
    }

    private void poll(boolean isFinal) throws InterruptedException {
        lane.record("share-poll", Messages.fields("consumer", name, "topics", topics, "final", isFinal), () -> {
            try {
                consumer.poll(isFinal ? DRAINING_POLL : POLL).forEach(held::add);
            } catch (KafkaException failure) {
                if (!(failure instanceof RetriableException)) close();
                throw new Failure(failure, Certainty.IN_DOUBT);
            }
            Map<String, List<List<Object>>> records = new TreeMap<>();
            for (ConsumerRecord<byte[], byte[]> record : held) {
                List<Object> entry = new ArrayList<>(Values.entryOf(record));
                entry.add(record.deliveryCount().orElseThrow());
                records.computeIfAbsent(partitionOf(record), _ -> new ArrayList<>()).add(entry);
            }
            return Map.of("records", records);
        });
    }

    /** Answers all held records. Offset n gets the answer at n modulo their number. */
    private void acknowledge(List<String> answers, Commit commit) throws InterruptedException {
        if (held.isEmpty()) return;
        Map<String, Set<Long>> unconfirmed = new TreeMap<>();
        Map<String, List<List<Object>>> offsets = new TreeMap<>();
        for (ConsumerRecord<byte[], byte[]> record : held) {
            String how = answers.get((int) (record.offset() % answers.size()));
            offsets.computeIfAbsent(partitionOf(record), _ -> new ArrayList<>()).add(List.of(record.offset(), how));
            unconfirmed.computeIfAbsent(partitionOf(record), _ -> new HashSet<>()).add(record.offset());
            consumer.acknowledge(record, AcknowledgeType.valueOf(how.toUpperCase(Locale.ROOT)));
        }
        held.clear();
        Map<String, Object> asked = Messages.fields("consumer", name, "offsets", offsets);
        if (commit == Commit.ASYNCHRONOUS) asked.put("asynchronous", true);
        lane.record("share-acknowledge", asked, () -> {
            if (commit == Commit.ASYNCHRONOUS) return Map.of("errors", commitAsynchronously(unconfirmed));
            boolean isAwaited = commit == Commit.SYNCHRONOUS;
            Map<String, String> errors = new TreeMap<>();
            offsets.keySet().forEach(partition -> errors.put(partition, isAwaited ? Failure.TIMED_OUT : NOT_AWAITED));
            if (isAwaited) {
                consumer.commitSync(client.patience).forEach((partition, error) ->
                    errors.compute(partition.topicPartition().toString(), (_, _) -> error.map(Failure::nameOf).orElse(null)));
            }
            return Map.of("errors", errors);
        });
    }

    /** Waits until the callback has had each of these offsets, and returns the errors of their partitions. */
    private Map<String, String> commitAsynchronously(Map<String, Set<Long>> unconfirmed) throws Failure, InterruptedException {
        Map<String, String> errors = new TreeMap<>();
        // Without a callback, the consumer drops the results of earlier acknowledgements, which could pass for these.
        consumer.setAcknowledgementCommitCallback((completed, error) -> completed.forEach((partition, offsets) -> {
            String key = partition.topicPartition().toString();
            if (!unconfirmed.containsKey(key) || !unconfirmed.get(key).removeAll(offsets)) return;
            if (error != null) errors.put(key, Failure.nameOf(error));
            if (unconfirmed.get(key).isEmpty()) unconfirmed.remove(key);
        }));
        try {
            // The consumer's own deadline is as long as the patience, and ends with a callback too.
            long deadlineUs = Lane.nowUs() + 2_000 * client.patience.toMillis();
            // With nothing left to send, commitAsync only runs the callbacks. A poll would also acquire records.
            for (consumer.commitAsync(); !unconfirmed.isEmpty(); consumer.commitAsync()) {
                if (Lane.nowUs() >= deadlineUs) throw new Failure(Failure.TIMED_OUT, Certainty.IN_DOUBT);
                Thread.sleep(CALLBACK_PAUSE);
            }
            return errors;
        } finally {
            consumer.setAcknowledgementCommitCallback(null);
        }
    }

    private void leave(boolean isCrash) throws InterruptedException {
        lane.record("share-close", Messages.fields("consumer", name, "crash", isCrash), () -> {
            if (!isCrash) close();
            return Map.of();
        });
        if (isCrash) client.crash();
    }

    private void close() {
        try {
            if (consumer != null) consumer.close(CLOSE);
        } catch (KafkaException ignored) {
            // Its threads and connections end all the same.
        }
        consumer = null;
        held.clear();
    }

    private static String partitionOf(ConsumerRecord<?, ?> record) {
        return record.topic() + "-" + record.partition();
    }
}
