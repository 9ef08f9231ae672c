package org.apache.kafka.raft; // Only here is the constructor visible that takes a queue and a Random.

import static org.apache.kafka.raft.BridgedRecords.*;
import static fencepost.bridge.Reflection.*;

import com.fasterxml.jackson.databind.JsonNode;
import fencepost.bridge.Arguments;
import fencepost.bridge.Bridge;
import fencepost.bridge.Bridged;
import java.lang.reflect.Field;
import java.net.InetSocketAddress;
import java.nio.ByteBuffer;
import java.util.*;
import java.util.stream.IntStream;
import org.apache.kafka.common.config.AbstractConfig;
import org.apache.kafka.common.memory.MemoryPool;
import org.apache.kafka.common.metrics.Metrics;
import org.apache.kafka.common.utils.*;
import org.apache.kafka.common.utils.internals.*;
import org.apache.kafka.raft.errors.NotLeaderException;
import org.apache.kafka.raft.internals.KRaftControlRecordStateMachine;
import org.apache.kafka.raft.internals.StringSerde;
import org.apache.kafka.server.common.*;
import org.apache.kafka.snapshot.SnapshotReader;

/**
 * One process's KafkaRaftClient, as `replica.py` drives it. It opens no socket.
 *
 * <p>An input has a command, its arguments and the clocks. The answer has what the client has done, in order, and the time
 * of the next `wake`. It can also have the command's result, or the exception that ends the process.
 */
@SuppressWarnings("unchecked")
public final class BridgedReplica implements Bridged {
    private static final String OWN_CLASSES = "org.apache.kafka.raft.Bridged";
    private static final Field ROLE = field(QuorumState.class, "state");
    private static final Field CONTROL_RECORDS = field(KafkaRaftClient.class, "partitionState");

    private List<Object> effects = new ArrayList<>();
    private BridgedClock clock;
    private BridgedThread thread;
    private BridgedNetwork network;
    private BridgedStorage storage;
    private KafkaRaftClient<String> client;
    private Object reportedRole, reportedVoters;
    private OffsetAndEpoch deleteBefore;
    private Throwable misfit;
    private boolean mustYield;

    @Override
    public Object serve(JsonNode input) throws Exception {
        JsonNode arguments = input.get("with");
        if (clock == null) create(arguments.get(0));
        clock.set(input.get("us").asLong(), input.get("ms").asLong());
        Map<String, Object> answer = new TreeMap<>();
        try {
            Object result = follow(input.get("do").asText(), arguments.get(0), arguments.get(1), arguments.path(2).asBoolean());
            if (result != null) answer.put("result", result);
        } catch (Throwable e) {
            answer.putAll(described(e));
        }
        if (misfit != null) throw new LinkageError(misfit.toString());
        reportState();
        long wakeUs = Math.min(thread.dueUs(), clock.nextExpiryUs());
        if (wakeUs != BridgedClock.NEVER) answer.put("wakeUs", wakeUs);
        answer.put("effects", effects);
        effects = new ArrayList<>();
        return answer;
    }

    private void create(JsonNode settings) throws Exception {
        clock = new BridgedClock(settings.get("usPerMs").asInt());
        network = new BridgedNetwork(this, settings);
        storage = new BridgedStorage(this);
        thread = new BridgedThread(clock, () -> live(settings), () -> report("busy_loop"));
    }

    /** Does what another thread of the process would do. isStale: the message has an old epoch. */
    private Object follow(String command, JsonNode first, JsonNode second, boolean isStale) throws Throwable {
        switch (command) {
            case "start", "synced" -> thread.resume();
            case "wake" -> {
                clock.expire();
                runIfDue(false);
            }
            case "request" -> {
                network.takeRequest(client, first.asInt(), BridgedMessages.decoded(second, true), clock.milliseconds());
                runIfDue(isStale);
            }
            case "response" -> {
                network.takeResponse(first.asInt(), second);
                runIfDue(isStale);
            }
            case "add-voter" -> {
                var request = BridgedMessages.addition(second.get(0), second.get(1).asInt());
                network.takeRequest(client, first.asInt(), request, clock.milliseconds());
            }
            case "remove-voter" -> network.takeRequest(client, first.asInt(), BridgedMessages.removal(second), clock.milliseconds());
            case "resign" -> client.resign(first.asInt());
            case "shut-down" -> client.shutdown(first.asInt());
            case "delete-before" -> deleteBefore = BridgedStorage.snapshotIdOf(first);
            case "append" -> { return append(first.asInt(), second.get(0).asInt(), second.get(1).asInt()); }
            case "snapshot" -> { return snapshot(BridgedStorage.snapshotIdOf(first), second.asText()); }
            case "end-offsets" -> { return voterEndOffsets(); }
            default -> throw new NoSuchMethodError(command);
        }
        return null;
    }

    /** After a stale message the thread yields, or the witness would blame that message for the next poll's work. */
    private void runIfDue(boolean isStale) throws Throwable {
        if (thread.dueUs() > clock.nowUs()) return;
        mustYield = isStale;
        thread.resume();
    }

    /** Appends the records with these numbers. Returns the last offset, or null if the replica does not lead. */
    private Long append(int epoch, int from, int to) {
        try {
            long lastOffset = client.prepareAppend(epoch, IntStream.range(from, to).mapToObj(Integer::toString).toList());
            client.schedulePreparedAppend();
            return lastOffset;
        } catch (NotLeaderException _) {
            return null;
        }
    }

    private Object snapshot(OffsetAndEpoch id, String image) throws Exception {
        try (var writer = client.createSnapshot(id, clock.milliseconds()).orElse(null)) {
            if (writer == null) return null;
            writer.append(List.of(image));
            writer.freeze();
        }
        return storage.describedSnapshot(id);
    }

    private Object voterEndOffsets() {
        Map<Integer, Long> offsets = new TreeMap<>();
        client.quorum().leaderStateOrThrow().voterStates()
            .forEach((id, state) -> offsets.put(id, state.endOffset().map(LogOffsetMetadata::offset).orElse(-1L)));
        return offsets;
    }

    // --- on the Raft thread

    private Void live(JsonNode settings) throws Exception {
        storage.open(settings.get("disk"), idOf(settings.get("own")), clock);
        client = newClient(settings);
        client.register(implementation(RaftClient.Listener.class, (method, arguments) -> notify(method.getName(), arguments[0])));
        Map<Integer, InetSocketAddress> staticVoters = new HashMap<>();
        settings.get("staticVoters").forEach(voter -> staticVoters.put(idOf(voter), addressOf(voter)));
        client.initialize(staticVoters, storage.quorumState(), new Metrics(clock), implementation(ExternalKRaftMetrics.class, (_, _) -> null));
        report("listening");
        while (client.isRunning()) {
            if (deleteBefore != null) storage.deleteBefore(deleteBefore);
            deleteBefore = null;
            client.poll();
            if (mustYield) thread.block(clock.nowUs());
        }
        report("ended");
        return null;
    }

    private KafkaRaftClient<String> newClient(JsonNode settings) throws Exception {
        JsonNode own = settings.get("own");
        boolean isController = settings.get("isController").asBoolean();
        List<InetSocketAddress> bootstrapServers = new ArrayList<>();
        settings.get("bootstrapServers").forEach(host -> bootstrapServers.add(addressAt(host.asText())));
        var properties = Bridge.JSON.convertValue(settings.get("properties"), Map.class);
        // Kafka asks for the largest batch, and its buffers grow as needed.
        var smallBuffers = implementation(MemoryPool.class, (method, _) -> method.getName().equals("tryAllocate") ? ByteBuffer.allocate(512) : null);
        return Arguments.construct(KafkaRaftClient.class,
            OptionalInt.of(idOf(own)), directoryOf(own), new StringSerde(), network.channel(), thread.queue(), storage.reportingLog(),
            smallBuffers, clock, clock, settings.get("fetchWaitMs").asInt(), isController, "cluster", bootstrapServers,
            isController ? endpointsOf(own) : Endpoints.empty(), KRAFT_VERSIONS, new LogContext(), new Random(settings.get("seed").asLong()),
            new QuorumConfig(new AbstractConfig(QuorumConfig.CONFIG_DEF, properties, false)));
    }

    /** Reports a call of the listener, which stands for the controller and the broker's metadata loader. */
    private Object notify(String method, Object news) {
        if (news instanceof LeaderAndEpoch leader) {
            report("leader_change", leader.leaderId().isPresent() ? leader.leaderId().getAsInt() : null, leader.epoch());
        } else if (news instanceof SnapshotReader<?> reader) {
            try (reader) {
                if (reader.snapshotId().offset() == 0) return null;
                List<Integer> images = new ArrayList<>();
                // The loader does not read what it gets as the bootstrap snapshot.
                if (!method.equals("handleLoadBootstrap")) reader.forEachRemaining(batch -> images.addAll(numbersIn(batch)));
                report("load_snapshot", reader.lastContainedLogOffset() + 1, reader.lastContainedLogEpoch(), images);
            }
        } else if (news instanceof BatchReader<?> reader) {
            List<Object> batches = new ArrayList<>();
            try (reader) {
                reader.forEachRemaining(batch -> batches.add(List.of(batch.baseOffset(), batch.lastOffset() + 1, batch.epoch(), numbersIn(batch))));
            }
            if (!batches.isEmpty()) report("commit", batches);
        }
        return null;
    }

    private static List<Integer> numbersIn(Batch<?> batch) { return batch.records().stream().map(record -> Integer.valueOf((String) record)).toList(); }

    /** Reports a write, and blocks until the simulated disk has synced it. */
    void sync(Object... effect) {
        report(effect);
        thread.block(BridgedClock.NEVER);
    }

    // --- on either thread

    /** Adds an effect to the answer, after any change of the voters or the role that came before it. */
    void report(Object... effect) {
        reportState();
        effects.add(effect);
    }

    /** The voters are those in the client's memory. A set that is derived from the log would hide a mistake there. */
    private void reportState() {
        if (client == null || client.quorum() == null) return;
        var controlRecords = (KRaftControlRecordStateMachine) read(CONTROL_RECORDS, client);
        VoterSet voters = controlRecords.lastVoterSet();
        if (voters != reportedVoters) {
            reportedVoters = voters;
            effects.add(List.of("voters", votersIn(voters.toVotersRecord((short) 0)), controlRecords.lastVoterSetOffset().orElse(-1)));
        }
        if (read(ROLE, client.quorum()) instanceof EpochState role && role != reportedRole) {
            reportedRole = role;
            effects.add(List.of("role", nameOf(role), BridgedStorage.describedElection(role.election())));
        }
    }

    /** Kafka tells roles apart by their classes. Their `name` is only a label, which a patch may change. */
    private static String nameOf(EpochState role) {
        return switch (role) {
            case LeaderState _ -> "leader";
            case FollowerState _ -> "follower";
            case CandidateState _ -> "candidate";
            case ProspectiveState _ -> "prospective";
            case UnattachedState _ -> "unattached";
            case ResignedState _ -> "resigned";
            default -> throw new LinkageError("the simulation lacks the role " + role.getClass().getSimpleName());
        };
    }

    void noteMisfit(Throwable e) { misfit = e; }

    /** Describes an exception of Kafka's. One that the bridge itself has thrown says nothing about Kafka. */
    private Map<String, Object> described(Throwable e) {
        while (e.getCause() != null) e = e.getCause();
        var frames = Arrays.stream(e.getStackTrace()).filter(frame -> frame.getModuleName() == null && frame.getFileName() != null).toList();
        boolean isOwn = !frames.isEmpty() && frames.getFirst().getClassName().startsWith(OWN_CLASSES);
        if (isOwn || e instanceof LinkageError || e instanceof OutOfMemoryError || e instanceof java.io.IOException) noteMisfit(e);
        e.setStackTrace(frames.stream().filter(frame -> !frame.getClassName().startsWith(OWN_CLASSES)).toArray(StackTraceElement[]::new));
        Map<String, Object> described = Bridge.described(e, "fencepost.");
        described.put("fault", storage.withoutFolder(e.toString()).replaceAll("@\\p{XDigit}+\\b", ""));
        return described;
    }

    @Override
    public void close() throws Exception {
        thread.close();
        storage.close();
    }
}
