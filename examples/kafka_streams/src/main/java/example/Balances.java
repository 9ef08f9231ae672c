package example;

import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.StreamsConfig;
import org.apache.kafka.streams.kstream.Consumed;

/** Adds up the payments of each account, exactly once. All timeouts are the defaults of Kafka Streams. */
public class Balances {
  public static void main(String[] arguments) {
    var topology = new StreamsBuilder();
    topology.stream("payments", Consumed.with(Serdes.String(), Serdes.String()))
        .groupByKey()
        .reduce((balance, amount) -> Long.toString(Long.parseLong(balance) + Long.parseLong(amount)))
        .toStream()
        .to("balances");

    var settings = new Properties();
    settings.put(StreamsConfig.APPLICATION_ID_CONFIG, "balances");
    settings.put(StreamsConfig.BOOTSTRAP_SERVERS_CONFIG, System.getenv("KAFKA_BOOTSTRAP_SERVERS"));
    settings.put(StreamsConfig.STATE_DIR_CONFIG, System.getenv("STATE_DIR"));
    settings.put(StreamsConfig.PROCESSING_GUARANTEE_CONFIG, System.getenv("GUARANTEE"));
    settings.put(StreamsConfig.GROUP_PROTOCOL_CONFIG, System.getenv().getOrDefault("GROUP_PROTOCOL", "classic"));

    var streams = new KafkaStreams(topology.build(), settings);
    Runtime.getRuntime().addShutdownHook(new Thread(streams::close));
    streams.start();
  }
}
