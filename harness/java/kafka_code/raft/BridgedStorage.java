package org.apache.kafka.raft;

import static org.apache.kafka.raft.BridgedRecords.*;
import static fencepost.bridge.Reflection.*;

import com.fasterxml.jackson.databind.JsonNode;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.lang.reflect.Method;
import java.nio.ByteBuffer;
import java.nio.file.*;
import java.util.*;
import java.util.concurrent.ScheduledFuture;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.config.AbstractConfig;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.common.protocol.ByteBufferAccessor;
import org.apache.kafka.common.record.*;
import org.apache.kafka.common.record.internal.*;
import org.apache.kafka.common.utils.Time;
import org.apache.kafka.common.utils.Utils;
import org.apache.kafka.raft.generated.QuorumStateData;
import org.apache.kafka.raft.internals.StringSerde;
import org.apache.kafka.server.common.*;
import org.apache.kafka.server.util.Scheduler;
import org.apache.kafka.snapshot.*;

/**
 * Kafka's metadata log in a temporary folder, and the quorum state.
 *
 * <p>Each change is reported, so the simulated disk has the same bytes. Only that disk knows what is durable: a new
 * process builds its folder from it, and an fsync blocks until it has ended there.
 */
final class BridgedStorage {
    static final Class<?> LOG_INTERFACE = firstClass("org.apache.kafka.raft.RaftLog", "org.apache.kafka.raft.ReplicatedLog");
    private static final Class<?> LOG_CLASS = firstClass("org.apache.kafka.raft.internals.KafkaRaftLog", "kafka.raft.KafkaMetadataLog");
    private static final Class<?> CONFIG_CLASS = firstClass("org.apache.kafka.raft.MetadataLogConfig", "kafka.raft.MetadataLogConfig");
    private static final Method END_OFFSET = method(LOG_INTERFACE, "endOffset");

    private final BridgedReplica process;
    private final Path root, folder;
    private final List<Runnable> postponed = new ArrayList<>();
    private Object log;
    private Optional<ElectionState> election = Optional.empty();

    BridgedStorage(BridgedReplica process) throws IOException {
        this.process = process;
        root = Files.createTempDirectory("replica");
        folder = Files.createDirectory(root.resolve("__cluster_metadata-0"));
    }

    /** Writes what the simulated disk has kept, and lets Kafka recover from it. */
    void open(JsonNode disk, int nodeId, Time time) throws Exception {
        var segment = new ByteArrayOutputStream();
        for (JsonNode batch : disk.get("batches")) segment.write(bytesOf(batch).array());
        Files.write(folder.resolve("%020d.log".formatted(disk.get("startOffset").asLong())), segment.toByteArray());
        for (JsonNode snapshot : disk.get("snapshots")) Files.write(pathOf(snapshotIdOf(snapshot)), bytesOf(snapshot.get(2)).array());
        if (!disk.get("initialVoters").isEmpty()) format(voterSetOf(disk.get("initialVoters")), time);
        if (disk.hasNonNull("election")) {
            var bytes = new ByteBufferAccessor(bytesOf(disk.get("election").get(1)));
            election = Optional.of(ElectionState.fromQuorumStateData(new QuorumStateData(bytes, disk.get("election").get(0).shortValue())));
        }
        Method create = method(LOG_CLASS, LOG_CLASS.getName().startsWith("kafka.") ? "apply" : "createLog");
        Object[] arguments = {new TopicPartition("__cluster_metadata", 0), Uuid.METADATA_TOPIC_ID, folder.toFile(), time, scheduler(), config(nodeId), nodeId};
        log = invoke(create, null, Arrays.copyOf(arguments, create.getParameterCount()));
        process.report("recovered", endOffset());
    }

    private void format(VoterSet voters, Time time) {
        var builder = new RecordsSnapshotWriter.Builder().setTime(time).setKraftVersion(KRaftVersion.KRAFT_VERSION_1)
            .setVoterSet(Optional.of(voters)).setRawSnapshotWriter(FileRawSnapshotWriter.create(folder, Snapshots.BOOTSTRAP_SNAPSHOT_ID));
        try (var writer = builder.build(new StringSerde())) {
            writer.freeze();
        }
    }

    /** The log has one segment, and no retention by size or age, because the simulation decides what to delete. */
    private static Object config(int nodeId) throws Exception {
        if (CONFIG_CLASS.getName().startsWith("kafka.")) {
            int segmentBytes = 1 << 30, batchBytes = KafkaRaftClient.MAX_BATCH_SIZE_BYTES;
            return CONFIG_CLASS.getConstructors()[0].newInstance(segmentBytes, batchBytes, 1L << 40, -1L, -1L, batchBytes, batchBytes, 0L, nodeId);
        }
        var definition = (ConfigDef) read(field(CONFIG_CLASS, "CONFIG_DEF"), null);
        var properties = Map.of("metadata.max.retention.ms", -1, "metadata.max.retention.bytes", -1);
        return CONFIG_CLASS.getConstructor(AbstractConfig.class).newInstance(new AbstractConfig(definition, properties, false));
    }

    /** The log's single tasks close and delete files, so they run at the end. Its periodic ones never run. */
    private Scheduler scheduler() {
        return implementation(Scheduler.class, (method, arguments) -> {
            if (method.getName().equals("scheduleOnce")) postponed.add((Runnable) arguments[1]);
            return implementation(ScheduledFuture.class, (cancel, _) -> true);
        });
    }

    /** Returns the log as the client gets it. */
    Object reportingLog() {
        return implementation(LOG_INTERFACE, (method, arguments) -> switch (method.getName()) {
            case "flush" -> {
                process.sync("sync_log");
                yield null;
            }
            case "appendAsLeader", "appendAsFollower" -> {
                long fromOffset = endOffset();
                Object info = invoke(method, log, arguments);
                process.report("appended", describedBatches((MemoryRecords) arguments[0], fromOffset, endOffset()));
                yield info;
            }
            default -> reported(method.getName(), arguments, invoke(method, log, arguments));
        });
    }

    private Object reported(String method, Object[] arguments, Object result) throws Exception {
        switch (method) {
            case "truncateTo", "truncateToEndOffset" -> process.report("truncated", endOffset());
            case "updateHighWatermark" -> process.report("high_watermark", ((LogOffsetMetadata) arguments[0]).offset());
            case "truncateToLatestSnapshot" -> {
                var latest = (Optional<?>) invoke(method(LOG_INTERFACE, "latestSnapshotId"), log);
                if ((boolean) result) process.sync("sync_download", describedSnapshot((OffsetAndEpoch) latest.orElseThrow()));
            }
            default -> { }
        }
        return result;
    }

    QuorumStateStore quorumState() {
        return implementation(QuorumStateStore.class, (method, arguments) -> switch (method.getName()) {
            case "readElectionState" -> election;
            case "writeElectionState" -> {
                var state = (ElectionState) arguments[0];
                short version = ((KRaftVersion) arguments[1]).quorumStateVersion();
                election = Optional.of(state);
                process.sync("sync_election", describedElection(state), List.of(version, BridgedMessages.encoded(state.toQuorumStateData(version), version)));
                yield null;
            }
            case "path" -> Path.of("quorum-state");
            default -> throw new NoSuchMethodError(method.toString());
        });
    }

    void deleteBefore(OffsetAndEpoch snapshotId) throws Exception {
        invoke(method(LOG_INTERFACE, "deleteBeforeSnapshot"), log, snapshotId);
        process.report("log_start", invoke(method(LOG_INTERFACE, "startOffset"), log), snapshotId.epoch());
    }

    private long endOffset() throws Exception { return ((LogOffsetMetadata) invoke(END_OFFSET, log)).offset(); }

    private static List<?> describedBatches(MemoryRecords records, long fromOffset, long endOffset) {
        List<Object> described = new ArrayList<>();
        for (var batch : records.batches()) {
            if (batch.baseOffset() < fromOffset || batch.baseOffset() >= endOffset) continue;
            ByteBuffer bytes = ByteBuffer.allocate(batch.sizeInBytes());
            batch.writeTo(bytes);
            described.add(List.of(textOf(bytes.array()), batch.baseOffset(), batch.partitionLeaderEpoch(), contentOf(batch)));
        }
        return described;
    }

    List<?> describedSnapshot(OffsetAndEpoch id) throws IOException {
        byte[] bytes = Files.readAllBytes(pathOf(id));
        List<Object> content = new ArrayList<>();
        for (var batch : MemoryRecords.readableRecords(ByteBuffer.wrap(bytes)).batches()) content.addAll(contentOf(batch));
        return List.of(textOf(bytes), id.offset(), id.epoch(), content);
    }

    static List<Integer> describedElection(ElectionState state) {
        return Arrays.asList(state.hasLeader() ? state.leaderId() : null, state.epoch(), state.hasVoted() ? state.votedKey().id() : null);
    }

    static OffsetAndEpoch snapshotIdOf(JsonNode pair) { return new OffsetAndEpoch(pair.get(0).asLong(), pair.get(1).asInt()); }

    private Path pathOf(OffsetAndEpoch id) { return Snapshots.snapshotPath(folder, id); }

    /** Removes the folder's random name from an exception's message. */
    String withoutFolder(String text) { return text.replace(root.toString(), ""); }

    void close() throws IOException {
        try {
            List.copyOf(postponed).forEach(Runnable::run);
            if (log != null) ((AutoCloseable) log).close();
        } catch (Exception e) { // The process has ended, so this says nothing about it.
            e.printStackTrace();
        }
        Utils.delete(root.toFile());
    }
}
