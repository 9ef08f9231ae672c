package fencepost.kafka;

import fencepost.core.Simulation;
import fencepost.core.Threads;
import fencepost.network.Link;
import fencepost.network.Network;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.util.EnumMap;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import org.apache.kafka.server.log.remote.storage.LogSegmentData;
import org.apache.kafka.server.log.remote.storage.RemoteLogSegmentId;
import org.apache.kafka.server.log.remote.storage.RemoteLogSegmentMetadata;
import org.apache.kafka.server.log.remote.storage.RemoteResourceNotFoundException;
import org.apache.kafka.server.log.remote.storage.RemoteStorageException;
import org.apache.kafka.server.log.remote.storage.RemoteStorageManager;

/**
 * A broker's client of the remote store (KIP-405). The segments are in memory. A request suffers the faults of the links
 * between the broker and the store. `evidence/remote_store.py` takes the reports.
 */
public final class SimulatedStore implements RemoteStorageManager {
    /** As in `histories/tiered_storage.py`. */
    private static final int STORE_ID = 1_000;
    private static final long ONE_WAY_NS = 2_000_000;
    /** A request without an answer fails after this time. */
    private static final long TIMEOUT_NS = 500_000_000;

    private record Segment(byte[] records, Map<IndexType, byte[]> indexes) {}

    /** All brokers share the segments. Each run has a new network, and so begins without any. */
    private static final Map<RemoteLogSegmentId, Segment> SEGMENTS = new HashMap<>();
    private static Network networkOfSegments;

    private int broker;

    @Override
    public void configure(Map<String, ?> settings) {
        broker = Simulation.process().host.id;
        if (networkOfSegments != Network.current()) SEGMENTS.clear();
        networkOfSegments = Network.current();
    }

    @Override
    public Optional<RemoteLogSegmentMetadata.CustomMetadata> copyLogSegmentData(RemoteLogSegmentMetadata metadata, LogSegmentData data)
            throws RemoteStorageException {
        report("copying", metadata);
        Segment segment = read(data);
        send();
        SEGMENTS.put(metadata.remoteLogSegmentId(), segment);
        report("stored", metadata);
        awaitAnswer(true);
        return Optional.empty();
    }

    private static Segment read(LogSegmentData data) throws RemoteStorageException {
        try {
            Map<IndexType, byte[]> indexes = new EnumMap<>(IndexType.class);
            indexes.put(IndexType.OFFSET, Files.readAllBytes(data.offsetIndex()));
            indexes.put(IndexType.TIMESTAMP, Files.readAllBytes(data.timeIndex()));
            indexes.put(IndexType.PRODUCER_SNAPSHOT, Files.readAllBytes(data.producerSnapshotIndex()));
            if (data.transactionIndex().isPresent()) indexes.put(IndexType.TRANSACTION, Files.readAllBytes(data.transactionIndex().get()));
            ByteBuffer epochs = data.leaderEpochIndex().duplicate();
            indexes.put(IndexType.LEADER_EPOCH, new byte[epochs.remaining()]);
            epochs.get(indexes.get(IndexType.LEADER_EPOCH));
            return new Segment(Files.readAllBytes(data.logSegment()), indexes);
        } catch (IOException failure) {
            throw new RemoteStorageException(failure);
        }
    }

    @Override
    public InputStream fetchLogSegment(RemoteLogSegmentMetadata metadata, int startPosition) throws RemoteStorageException {
        return fetchLogSegment(metadata, startPosition, Integer.MAX_VALUE - 1);
    }

    /** `endPosition` is inclusive. */
    @Override
    public InputStream fetchLogSegment(RemoteLogSegmentMetadata metadata, int startPosition, int endPosition) throws RemoteStorageException {
        return new ByteArrayInputStream(fetch(metadata).records(), startPosition, endPosition - startPosition + 1);
    }

    @Override
    public InputStream fetchIndex(RemoteLogSegmentMetadata metadata, IndexType type) throws RemoteStorageException {
        byte[] index = fetch(metadata).indexes().get(type);
        if (index == null) throw new RemoteResourceNotFoundException("the segment has no index " + type);
        return new ByteArrayInputStream(index);
    }

    private Segment fetch(RemoteLogSegmentMetadata metadata) throws RemoteStorageException {
        send();
        Segment segment = SEGMENTS.get(metadata.remoteLogSegmentId());
        awaitAnswer(false);
        if (segment == null) throw new RemoteResourceNotFoundException("the store has no segment " + metadata.remoteLogSegmentId());
        return segment;
    }

    @Override
    public void deleteLogSegmentData(RemoteLogSegmentMetadata metadata) throws RemoteStorageException {
        send();
        if (SEGMENTS.remove(metadata.remoteLogSegmentId()) != null) report("deleted", metadata);
        awaitAnswer(true);
    }

    @Override
    public void close() {}

    private void send() throws RemoteStorageException {
        travel(Network.current().link(broker, STORE_ID));
    }

    /** Waits for the store's answer. lose-store-answers sets a total loss on the link back, which fails only writes. */
    private void awaitAnswer(boolean isOfWrite) throws RemoteStorageException {
        Link back = Network.current().link(STORE_ID, broker);
        if (isOfWrite && back.lossPerMille >= 1_000) {
            reportFault("lose-store-answers");
            throw new RemoteStorageException("the store has closed the connection");
        }
        travel(back);
    }

    private void travel(Link link) throws RemoteStorageException {
        if (link.isCut) {
            reportFault("store-outage");
            Threads.work(TIMEOUT_NS);
            throw new RemoteStorageException("the store does not answer");
        }
        if (link.extraLatencyNs > 0) reportFault("slow-store");
        Threads.work(ONE_WAY_NS + link.extraLatencyNs);
    }

    private static void reportFault(String kind) {
        Messages.tell(Simulation.host(STORE_ID), Map.of("step", "met", "fault", kind));
    }

    private void report(String step, RemoteLogSegmentMetadata metadata) {
        Messages.tell(Simulation.host(STORE_ID), Messages.fields(
            "step", step, "broker", broker, "key", metadata.topicIdPartition().topicPartition().toString(),
            "topic_id", Messages.textOf(metadata.topicIdPartition().topicId()), "segment", Messages.textOf(metadata.remoteLogSegmentId().id()),
            "start_offset", metadata.startOffset(), "end_offset", metadata.endOffset() + 1, "max_timestamp_ms", metadata.maxTimestampMs()));
    }
}
