package fencepost.kafka;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import java.util.Arrays;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.header.Header;

/** The keys and values of records. The history has only a record's id, and the rest follows from that. */
final class Values {
    /** The forms of `histories/record_keys.py`. */
    private static final String DELETES = "None:";
    private static final Pattern KEYED = Pattern.compile("(?<key>[\\w.-]+)=(?<deletes>" + DELETES + ")?p\\d+-\\d+");
    /** A tombstone has no value that could hold its id. */
    private static final String ID_HEADER = "fencepost-id";

    private Values() {}

    /** Returns the id that a new record gets with this key. Without a key, it keeps its own. */
    static String keyedId(String key, String record, boolean deletes) {
        return key == null ? record : key + "=" + (deletes ? DELETES : "") + record;
    }

    /**
     * Returns the record with this id. If the id names no key, the whole id is the key: a compacted topic refuses or drops a
     * record without a key, and keeps each record whose key is unique.
     */
    static ProducerRecord<byte[], byte[]> recordFor(TopicPartition partition, String record, int fillerBytes, long skewUs) {
        Long timestampMs = skewUs == 0 ? null : System.currentTimeMillis() + skewUs / 1_000;
        Matcher keyed = KEYED.matcher(record);
        boolean hasKey = keyed.matches();
        boolean deletes = hasKey && keyed.group("deletes") != null;
        ProducerRecord<byte[], byte[]> made = new ProducerRecord<>(
            partition.topic(), partition.partition(), timestampMs, of(hasKey ? keyed.group("key") : record, 0), deletes ? null : of(record, fillerBytes));
        if (deletes) made.headers().add(ID_HEADER, of(record, 0));
        return made;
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

    /** Returns [offset, id] of a record that was read. A key or value that has changed gives an id that nobody has sent. */
    static List<Object> entryOf(ConsumerRecord<byte[], byte[]> read) {
        Header id = read.headers().lastHeader(ID_HEADER);
        byte[] value = read.value() != null ? read.value() : id == null ? new byte[0] : id.value();
        int end = 0;
        while (end < value.length && value[end] != ' ') end++;
        String record = new String(value, 0, end, ISO_8859_1);
        boolean isIntact = Arrays.equals(value, of(record, Math.max(0, value.length - end - 1)));
        Matcher keyed = KEYED.matcher(record);
        if (keyed.matches()) {
            isIntact &= Arrays.equals(read.key(), of(keyed.group("key"), 0)) && (read.value() == null) == (keyed.group("deletes") != null);
        }
        return List.of(read.offset(), isIntact ? record : record + " (changed)");
    }
}
