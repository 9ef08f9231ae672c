package fencepost.kafka;

import fencepost.kafka.Failure.Certainty;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;

/** The operation `final-read`: a partition from its log start offset to its high watermark. */
final class FinalRead {
    private static final Duration POLL = Duration.ofMillis(100);

    private final Client client;
    private final TopicPartition partition;
    private final List<List<Object>> records = new ArrayList<>();
    private long valueBytes;

    private FinalRead(Client client, TopicPartition partition) {
        this.client = client;
        this.partition = partition;
    }

    static Map<String, Object> of(Client client, Operation operation) throws Failure {
        return new FinalRead(client, operation.partition()).read("read_committed".equals(operation.text("isolation_level")));
    }

    private Map<String, Object> read(boolean isCommitted) throws Failure {
        KafkaConsumer<byte[], byte[]> reader = newReader("read_uncommitted");
        try {
            if (reader.partitionsFor(partition.topic()).stream().noneMatch(one -> one.partition() == partition.partition())) {
                throw new Failure("UNKNOWN_TOPIC_OR_PARTITION", Certainty.ONE_ATTEMPT);
            }
            reader.assign(List.of(partition));
            long start = reader.beginningOffsets(List.of(partition)).get(partition);
            long end = endOffset(reader);
            if (isCommitted) return readCommitted(start, end);
            if (readUpTo(reader, start, end, client.patience.toMillis()) < end) throw new Failure(Failure.TIMED_OUT, Certainty.ONE_ATTEMPT);
            return Messages.fields("records", records, "log_start_offset", start, "value_bytes", valueBytes);
        } finally {
            reader.close(Duration.ZERO);
        }
    }

    /** If a transaction is open below the high watermark, this waits until it must have timed out. */
    private Map<String, Object> readCommitted(long start, long end) throws Failure {
        KafkaConsumer<byte[], byte[]> reader = newReader("read_committed");
        try {
            reader.assign(List.of(partition));
            long stable = readUpTo(reader, start, end, client.patience.toMillis() + client.settings.get("open_transaction_ms").asLong());
            // Only the leader's answer tells a hanging transaction from a slow read.
            if (stable < end && endOffset(reader) != stable) throw new Failure(Failure.TIMED_OUT, Certainty.ONE_ATTEMPT);
            return Messages.fields("records", records, "log_start_offset", start, "end_offset", end, "stable_offset", stable);
        } finally {
            reader.close(Duration.ZERO);
        }
    }

    /** Returns the position at which it has reached the end, or has made no progress for so long. */
    private long readUpTo(KafkaConsumer<byte[], byte[]> reader, long start, long end, long patienceMs) {
        reader.seek(partition, start);
        long position = start;
        for (long movedUs = Lane.nowUs(); position < end && Lane.nowUs() - movedUs < patienceMs * 1_000; ) {
            for (ConsumerRecord<byte[], byte[]> record : reader.poll(POLL)) {
                records.add(Values.entryOf(record));
                valueBytes += Math.max(0, record.serializedValueSize());
            }
            if (reader.position(partition) > position) movedUs = Lane.nowUs();
            position = reader.position(partition);
        }
        return position;
    }

    private long endOffset(KafkaConsumer<byte[], byte[]> reader) {
        return reader.endOffsets(List.of(partition)).get(partition);
    }

    private KafkaConsumer<byte[], byte[]> newReader(String isolationLevel) {
        return client.newConsumer(Messages.fields(
            "isolation.level", isolationLevel, "group.protocol", "classic", "enable.auto.commit", false, "auto.offset.reset", "none", "client.rack", "",
            "bootstrap.servers", client.superUserServers(), "max.poll.records", Integer.MAX_VALUE, "max.partition.fetch.bytes", 1 << 20));
    }
}
