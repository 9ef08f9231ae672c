import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.state.Stores;

/** Adds up the amounts of each key, exactly once, in a cached store in memory with a standby: the setting of KAFKA-14172. */
public class Sums {
    public static void main(String[] arguments) {
        var topology = new StreamsBuilder();
        topology.stream("payments", Consumed.with(Serdes.String(), Serdes.String()))
            .groupByKey()
            .reduce((sum, amount) -> Long.toString(Long.parseLong(sum) + Long.parseLong(amount)),
                Materialized.<String, String>as(Stores.inMemoryKeyValueStore("sums")))
            .toStream()
            .to("balances");
        var settings = new Properties();
        settings.put("application.id", "sums");
        settings.put("bootstrap.servers", arguments[0]);
        settings.put("processing.guarantee", "exactly_once_v2");
        settings.put("num.standby.replicas", "1");
        settings.put("commit.interval.ms", "1000");
        var streams = new KafkaStreams(topology.build(), settings);
        Runtime.getRuntime().addShutdownHook(new Thread(streams::close));
        streams.start();
    }
}
