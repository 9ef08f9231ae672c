package fencepost.kafka;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import java.util.Arrays;
import java.util.List;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;

/** The keys and values of records. The history has only a record's id, and the rest follows from that. */
final class Values {
    private Values() {}

    /** The id is the key too. A compacted topic refuses or drops a record without one, and keeps each with its own. */
    static ProducerRecord<byte[], byte[]> recordFor(TopicPartition partition, String record, int fillerBytes) {
        return new ProducerRecord<>(partition.topic(), partition.partition(), of(record, 0), of(record, fillerBytes));
    }

    /** Returns the id, and then a filler that compresses to about half. */
    private static byte[] of(String record, int fillerBytes) {
        if (fillerBytes == 0) return record.getBytes(ISO_8859_1);
        byte[] value = Arrays.copyOf((record + " ").getBytes(ISO_8859_1), record.length() + 1 + fillerBytes);
        long bits = 31L * record.hashCode() + fillerBytes;
        for (int index = record.length() + 1; index < value.length; index++) {
            bits = bits * 6364136223846793005L + 1442695040888963407L;
            value[index] = (byte) ('a' + (bits >>> 60));
        }
        return value;
    }

    /** Returns [offset, id] of a record that was read. A value that has changed gives an id that nobody has sent. */
    static List<Object> entryOf(ConsumerRecord<byte[], byte[]> read) {
        byte[] value = read.value() == null ? new byte[0] : read.value();
        int end = 0;
        while (end < value.length && value[end] != ' ') end++;
        String record = new String(value, 0, end, ISO_8859_1);
        boolean isIntact = Arrays.equals(value, of(record, Math.max(0, value.length - end - 1)));
        return List.of(read.offset(), isIntact ? record : record + " (changed)");
    }
}
