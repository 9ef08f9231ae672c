package fencepost.kafka;

import static java.nio.charset.StandardCharsets.US_ASCII;

import com.fasterxml.jackson.databind.JsonNode;
import fencepost.core.Simulation;
import fencepost.launcher.Driver;
import java.io.IOException;
import java.net.Socket;
import java.net.SocketTimeoutException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.atomic.AtomicBoolean;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.message.AlterPartitionRequestData;
import org.apache.kafka.common.message.AlterPartitionResponseData;
import org.apache.kafka.common.message.BrokerHeartbeatRequestData;
import org.apache.kafka.common.message.BrokerHeartbeatResponseData;
import org.apache.kafka.common.message.DescribeQuorumRequestData;
import org.apache.kafka.common.message.DescribeQuorumResponseData;
import org.apache.kafka.common.message.ListPartitionReassignmentsRequestData;
import org.apache.kafka.common.message.ListPartitionReassignmentsResponseData;
import org.apache.kafka.common.message.MetadataRequestData;
import org.apache.kafka.common.message.MetadataResponseData;
import org.apache.kafka.common.protocol.Errors;

/**
 * Polls each server in a thread of its own, and reports the answers. No fault hits its host. Its argument has the
 * addresses of the `brokers`, `voters` and `zookeepers` by node, and a later message may add some. `observer.py` describes the messages.
 */
public final class Observer {
    interface Poll {
        void run() throws Exception;
    }

    private interface Probe {
        boolean isAnswered(Connection connection) throws IOException;
    }

    private static final int INTERVAL_MS = 250;
    private static final int TIMEOUT_MS = 500;
    private static final int LONG_TIMEOUT_MS = 10_000;
    /** An epoch below any that a controller hands out. */
    private static final int STALE_EPOCH = 0;

    private Observer() {}

    public static void main(String[] arguments) throws InterruptedException {
        watch(Messages.parse(arguments[0]));
        while (true) {
            JsonNode order = Messages.parse(Driver.receive());
            if (order.has("brokers")) {
                watch(order);
            } else if (order.has("probed")) {
                Messages.texts(order.get("probed")).forEach((node, address) -> probe(Integer.parseInt(node), address));
            } else if (order.has("described")) {
                describe(order.get("described").asInt(), order.get("address").asText());
            } else {
                sendStaleRequests(order);
            }
        }
    }

    private static void watch(JsonNode servers) {
        Messages.texts(servers.get("brokers")).forEach((node, address) -> repeat(brokerPoll(Integer.parseInt(node), address)));
        Messages.texts(servers.get("voters")).forEach((node, address) -> repeat(voterPoll(Integer.parseInt(node), address)));
        Messages.texts(servers.get("zookeepers")).forEach((node, address) -> repeat(() -> pollZooKeeper(Integer.parseInt(node), address)));
    }

    /** Polls until the process ends. A server that does not answer is polled again. */
    static void repeat(Poll poll) {
        new Thread(() -> {
            while (true) {
                try {
                    try {
                        poll.run();
                    } catch (IOException _) {
                        // That is an answer too, for those who ask for it.
                    }
                    Thread.sleep(INTERVAL_MS);
                } catch (Throwable unexpected) {
                    tell("failed", "why", unexpected.toString());
                    return;
                }
            }
        }, "poller").start();
    }

    static void tell(String kind, Object... fields) {
        Map<String, Object> message = Messages.fields(fields);
        message.put("kind", kind);
        Messages.tell(Simulation.process().host, message);
    }

    /** The partitions are reported only if they differ from those of the last poll. */
    private static Poll brokerPoll(int node, String address) {
        Connection connection = new Connection(address, TIMEOUT_MS);
        List<List<Object>> reported = new ArrayList<>();
        return () -> {
            try {
                MetadataRequestData request = new MetadataRequestData().setTopics(null).setAllowAutoTopicCreation(false);
                MetadataResponseData answer = connection.ask(request, 12, MetadataResponseData::new);
                List<List<Object>> partitions = partitionsIn(answer);
                tell("metadata", "node", node, "controller", answer.controllerId(), "brokers", answer.brokers().size(),
                    "partitions", partitions.equals(reported) ? null : partitions);
                reported.clear();
                reported.addAll(partitions);
            } catch (IOException failure) {
                reported.clear();
                tell("silent", "node", node, "error", failure instanceof SocketTimeoutException ? Failure.TIMED_OUT : "DISCONNECTED");
            }
        };
    }

    static List<List<Object>> partitionsIn(MetadataResponseData answer) {
        Map<String, List<Object>> partitions = new TreeMap<>();
        answer.topics().forEach(topic -> topic.partitions().forEach(partition -> {
            String key = topic.name() + "-" + partition.partitionIndex();
            partitions.put(key, List.of(key, Messages.textOf(topic.topicId()), partition.leaderId(), partition.leaderEpoch(),
                partition.isrNodes().stream().sorted().toList(), partition.replicaNodes()));
        }));
        return List.copyOf(partitions.values());
    }

    private static Poll voterPoll(int node, String address) {
        Connection connection = new Connection(address, TIMEOUT_MS);
        DescribeQuorumRequestData request = describeQuorum();
        return () -> connection.ask(request, 2, DescribeQuorumResponseData::new).topics().forEach(topic -> topic.partitions().forEach(quorum -> {
            if (quorum.errorCode() != 0 || quorum.leaderEpoch() < 0) return;
            List<?> voters = quorum.currentVoters().stream().map(voter -> List.of(voter.replicaId(), voter.replicaDirectoryId().toString())).toList();
            tell("quorum", "node", quorum.leaderId(), "epoch", quorum.leaderEpoch(), "voters", voters);
        }));
    }

    private static DescribeQuorumRequestData describeQuorum() {
        return new DescribeQuorumRequestData().setTopics(List.of(new DescribeQuorumRequestData.TopicData()
            .setTopicName("__cluster_metadata")
            .setPartitions(List.of(new DescribeQuorumRequestData.PartitionData()))));
    }

    /** The description is null if the broker has not given it. */
    private static void describe(int node, String address) {
        CoordinatorQueries.send(new Connection(address, TIMEOUT_MS));
        Map<String, Object> description;
        try {
            description = Description.of(node, new Connection(address, LONG_TIMEOUT_MS));
        } catch (IOException _) {
            description = null;
        }
        tell("description", "node", node, "value", description);
    }

    /** Any other error than these could come from a thread before the one that is meant. */
    private static void probe(int node, String address) {
        probe(node, address, "ListPartitionReassignments", connection -> {
            ListPartitionReassignmentsRequestData request = new ListPartitionReassignmentsRequestData().setTopics(null);
            Errors error = Errors.forCode(connection.ask(request, 0, ListPartitionReassignmentsResponseData::new).errorCode());
            return error == Errors.NONE || error == Errors.NOT_CONTROLLER;
        });
        probe(node, address, "DescribeQuorum", connection -> connection.ask(describeQuorum(), 2, DescribeQuorumResponseData::new).errorCode() == 0);
    }

    private static void probe(int node, String address, String request, Probe probe) {
        Connection connection = new Connection(address, LONG_TIMEOUT_MS);
        AtomicBoolean isAnswered = new AtomicBoolean();
        repeat(() -> {
            if (isAnswered.get() || !probe.isAnswered(connection)) return;
            isAnswered.set(true);
            tell("probed", "node", node, "request", request);
        });
    }

    private static void pollZooKeeper(int node, String address) throws IOException {
        String answer = "";
        try (Socket socket = new Socket()) {
            socket.setSoTimeout(TIMEOUT_MS);
            socket.connect(Connection.parse(address), TIMEOUT_MS);
            socket.getOutputStream().write("srvr".getBytes(US_ASCII));
            answer = new String(socket.getInputStream().readAllBytes(), US_ASCII);
        } finally {
            tell("zookeeper", "node", node, "answer", answer);
        }
    }

    /** Sends the controller requests with an old epoch of a broker, which ask for no change. */
    private static void sendStaleRequests(JsonNode order) {
        Connection connection = new Connection(order.get("address").asText(), LONG_TIMEOUT_MS);
        int broker = order.get("broker").asInt();
        AlterPartitionRequestData alter = new AlterPartitionRequestData().setBrokerId(broker).setBrokerEpoch(STALE_EPOCH).setTopics(List.of(
            new AlterPartitionRequestData.TopicData().setTopicId(Uuid.ONE_UUID).setPartitions(List.of(new AlterPartitionRequestData.PartitionData()))));
        Map<String, String> errors = new TreeMap<>();
        try {
            errors.put("AlterPartition", Errors.forCode(connection.ask(alter, 3, AlterPartitionResponseData::new).errorCode()).name());
            if (order.get("has_heartbeats").asBoolean()) {
                BrokerHeartbeatRequestData heartbeat = new BrokerHeartbeatRequestData().setBrokerId(broker).setBrokerEpoch(STALE_EPOCH);
                errors.put("BrokerHeartbeat", Errors.forCode(connection.ask(heartbeat, 1, BrokerHeartbeatResponseData::new).errorCode()).name());
            }
        } catch (IOException _) {
            // Nothing is recorded of a request without a response.
        }
        tell("stale-requests", "node", order.get("node").asInt(), "errors", errors);
    }
}
