import java.time.Duration;
import java.util.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.serialization.*;
import org.apache.kafka.streams.*;
import org.apache.kafka.streams.kstream.*;

/** Counts 600 words with exactly_once_v2, and prints every committed count. Arguments: servers, state directory. */
public class WordCount {
    static final List<String> WORDS = List.of("fence", "post", "wire");
    static final int LINES = 200;

    public static void main(String[] arguments) throws Exception {
        String servers = arguments[0];
        StreamsBuilder builder = new StreamsBuilder();
        builder.stream("input", Consumed.with(Serdes.String(), Serdes.String()))
            .flatMapValues(line -> List.of(line.split(" ")))
            .groupBy((key, word) -> word, Grouped.with(Serdes.String(), Serdes.String()))
            .count()
            .toStream()
            .to("output", Produced.with(Serdes.String(), Serdes.Long()));
        Properties settings = new Properties();
        settings.putAll(Map.of(
            "bootstrap.servers", servers, "application.id", "count", "processing.guarantee", "exactly_once_v2",
            "state.dir", arguments[1], "statestore.cache.max.bytes", "0", "transaction.timeout.ms", "60000",
            "repartition.purge.interval.ms", "500", "max.poll.records", "50"));
        Map<String, Object> reading = Map.of(
            "bootstrap.servers", servers, "group.id", "reader", "group.protocol", "consumer",
            "isolation.level", "read_committed", "auto.offset.reset", "earliest");
        try (var streams = new KafkaStreams(builder.build(), settings);
             var producer = new KafkaProducer<>(
                 Map.<String, Object>of("bootstrap.servers", servers), new StringSerializer(), new StringSerializer());
             var consumer = new KafkaConsumer<>(reading, new StringDeserializer(), new LongDeserializer())) {
            streams.start();
            consumer.subscribe(List.of("output"));
            int sent = 0, read = 0;
            while (read < LINES * WORDS.size() && !streams.state().hasStartedOrFinishedShuttingDown()) {
                // New input waits for the output of the last, so that there are many transactions.
                for (boolean isDue = read == sent * WORDS.size(); isDue && sent < LINES; isDue = sent % 20 != 0) {
                    producer.send(new ProducerRecord<>("input", "line " + sent++, String.join(" ", WORDS))).get();
                }
                for (var record : consumer.poll(Duration.ofMillis(100))) {
                    System.out.println(record.key() + " " + record.value());
                    read++;
                }
            }
        }
    }
}
