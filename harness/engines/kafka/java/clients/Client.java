package fencepost.kafka;

import com.fasterxml.jackson.databind.JsonNode;
import fencepost.core.Host;
import fencepost.core.SimulatedProcess;
import fencepost.core.Simulation;
import fencepost.launcher.Driver;
import java.time.Duration;
import java.util.Arrays;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.consumer.CooperativeStickyAssignor;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.RangeAssignor;
import org.apache.kafka.clients.consumer.RoundRobinAssignor;
import org.apache.kafka.clients.consumer.StickyAssignor;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * The process of one client, with the release's own Java clients. Its argument has its settings, and Fencepost sends it
 * the operations of its lanes. `lanes.py` describes those, and `clients.py` the settings.
 */
public final class Client {
    /** The exit code after an operation that asks for a crash. Fencepost starts the process again at once. */
    private static final int CRASHED = 99;
    private static final int CONTROLLER_PATIENCE_MS = 6_000;
    private static final long CLOSER_PAUSE_NS = 10_000_000;
    /** A workload names an assignor by its protocol. */
    private static final Map<String, String> ASSIGNORS = Map.of(
        "range", RangeAssignor.class.getName(), "roundrobin", RoundRobinAssignor.class.getName(),
        "sticky", StickyAssignor.class.getName(), "cooperative-sticky", CooperativeStickyAssignor.class.getName());

    final SimulatedProcess process = Simulation.process();
    final Host host = process.host;
    final JsonNode settings;
    /** default.api.timeout.ms */
    final Duration patience;
    private final Map<Map<String, Object>, KafkaProducer<byte[], byte[]>> sharedProducers = new HashMap<>();
    /** A shared producer, once for each lane that has more records to hand to it. */
    final List<KafkaProducer<byte[], byte[]>> inUse = new ArrayList<>();
    private Admin admin;
    private Admin groupAdmin;
    private Admin ownAdmin;
    private int namedClients;

    private Client(JsonNode settings) {
        this.settings = settings;
        this.patience = Duration.ofMillis(settings.get("admin").get("default.api.timeout.ms").asLong());
        process.onBusyLoop = lastedNs -> Messages.tell(host, Messages.fields("kind", "observed", "f", "client-spun", "group", null,
            "value", Messages.fields("thread", Thread.currentThread().getName(), "lasted_us", lastedNs / 1_000)));
    }

    public static void main(String[] arguments) throws InterruptedException {
        Client client = new Client(Messages.parse(arguments[0]));
        Map<Integer, Lane> lanes = new HashMap<>();
        while (true) {
            JsonNode batch = Messages.parse(Driver.receive());
            Lane lane = lanes.computeIfAbsent(batch.get("lane").asInt(), number -> Lane.start(client, number, batch.get("process").asInt()));
            lane.take(Operation.items(batch.get("operations")).stream().map(Operation::new).toList());
        }
    }

    /** Ends the process. Its consumers do not leave their groups, and its transactions stay open. */
    void crash() {
        Runtime.getRuntime().halt(CRASHED);
    }

    /** Returns a name for a producer or a consumer that is unique in the run. */
    String newName() {
        return host.id + "." + settings.get("life").asInt() + "." + ++namedClients;
    }

    /** Returns the client's usual Admin. It sends each request once, so that an error tells what has happened. */
    Admin admin() {
        if (admin == null) admin = Admin.create(configuration("admin", Map.of("retries", 0)));
        return admin;
    }

    /**
     * Lets the next request begin with new metadata. An Admin keeps sending a controller's requests to one broker, even a
     * silent one, for metadata.max.age.ms. The former Admin stays open, because other lanes may wait for it.
     */
    void replaceAdmin() {
        admin = null;
    }

    /** Like `admin`, but with the principal of the client's producers and consumers. */
    Admin ownAdmin() {
        String servers = settings.get("consumer").get("bootstrap.servers").asText();
        if (servers.equals(superUserServers())) return admin();
        if (ownAdmin == null) ownAdmin = Admin.create(configuration("admin", Map.of("retries", 0, "bootstrap.servers", servers)));
        return ownAdmin;
    }

    /** Returns the addresses at which no ACL applies. */
    String superUserServers() {
        return settings.get("admin").get("bootstrap.servers").asText();
    }

    /** Returns the Admin that describes groups. It asks ConsumerGroupDescribe first, and DescribeGroups counts as a retry. */
    Admin groupAdmin() {
        if (groupAdmin == null) groupAdmin = Admin.create(configuration("admin", Map.of("retries", 1)));
        return groupAdmin;
    }

    /** Returns a new Admin that talks to the controllers, as kafka-metadata-quorum does with --bootstrap-controller. */
    Admin newControllerAdmin() {
        List<String> addresses = Operation.items(settings.get("controllers")).stream().map(JsonNode::asText).toList();
        Map<String, Object> configuration = configuration("admin", Map.of("retries", 0, "bootstrap.controllers", String.join(",", addresses)));
        configuration.remove("bootstrap.servers");
        // It can wait for a former leader until its timeout, and the operators' other requests wait for it.
        for (String timeout : List.of("default.api.timeout.ms", "request.timeout.ms")) {
            configuration.computeIfPresent(timeout, (name, own) -> Math.min(Integer.parseInt(own.toString()), CONTROLLER_PATIENCE_MS));
        }
        return Admin.create(configuration);
    }

    /** Returns the producer with these further settings, which all lanes share. */
    KafkaProducer<byte[], byte[]> sharedProducer(Map<String, Object> further) {
        if (!sharedProducers.containsKey(further)) {
            KafkaProducer<byte[], byte[]> made = newProducer(further);
            sharedProducers.putIfAbsent(further, made);
        }
        return sharedProducers.get(further);
    }

    /** Makes the next `sharedProducer` a new one. The old one finishes the writes of other lanes. */
    void replaceProducer(Map<String, Object> further) {
        KafkaProducer<byte[], byte[]> old = sharedProducers.remove(further);
        if (old != null) new Thread(() -> closeWhenUnused(old), "closer").start();
    }

    private void closeWhenUnused(KafkaProducer<byte[], byte[]> producer) {
        while (inUse.contains(producer)) LockSupport.parkNanos(CLOSER_PAUSE_NS);
        producer.close(patience);
    }

    KafkaProducer<byte[], byte[]> newProducer(Map<String, Object> further) {
        return new KafkaProducer<>(configuration("producer", further), new ByteArraySerializer(), new ByteArraySerializer());
    }

    KafkaConsumer<byte[], byte[]> newConsumer(Map<String, Object> further) {
        Map<String, Object> configuration = configuration("consumer", further);
        if ("consumer".equals(configuration.get("group.protocol"))) { // with KIP-848, the brokers set these
            configuration.keySet().removeAll(List.of("session.timeout.ms", "heartbeat.interval.ms", "partition.assignment.strategy"));
        } else {
            configuration.remove("group.remote.assignor");
            configuration.computeIfPresent("partition.assignment.strategy", (setting, names) ->
                Arrays.stream(names.toString().split(",")).map(name -> ASSIGNORS.getOrDefault(name.strip(), name.strip())).toList());
        }
        return new KafkaConsumer<>(configuration, new ByteArrayDeserializer(), new ByteArrayDeserializer());
    }

    Map<String, Object> configuration(String kind, Map<String, Object> further) {
        Map<String, Object> configuration = new HashMap<>(Messages.texts(settings.get(kind)));
        configuration.putAll(further);
        return configuration;
    }
}
