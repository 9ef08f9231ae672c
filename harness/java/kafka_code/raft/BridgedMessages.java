package org.apache.kafka.raft;

import static org.apache.kafka.raft.BridgedRecords.*;
import static fencepost.bridge.Reflection.implementation;

import com.fasterxml.jackson.databind.JsonNode;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.util.*;
import org.apache.kafka.common.message.*;
import org.apache.kafka.common.network.TransferableChannel;
import org.apache.kafka.common.protocol.*;
import org.apache.kafka.common.record.*;
import org.apache.kafka.common.record.internal.*;

/**
 * Translates Raft's messages. Each travels as Kafka's bytes, in the highest version.
 *
 * <p>Its description is its API, those bytes, and the fields that `messages.py` shows to the witnesses and the nemesis.
 */
final class BridgedMessages {
    static List<Object> describedRequest(ApiMessage message) {
        return switch (message) {
            case FetchRequestData request -> {
                var partition = request.topics().getFirst().partitions().getFirst();
                yield described(message, partition.currentLeaderEpoch(), partition.fetchOffset(), partition.lastFetchedEpoch());
            }
            case VoteRequestData request -> {
                var partition = request.topics().getFirst().partitions().getFirst();
                yield described(message, partition.replicaEpoch(), request.voterId(), partition.lastOffsetEpoch(), partition.lastOffset(), partition.preVote());
            }
            case BeginQuorumEpochRequestData request -> {
                var partition = request.topics().getFirst().partitions().getFirst();
                yield described(message, partition.leaderId(), partition.leaderEpoch(), request.voterId());
            }
            case EndQuorumEpochRequestData request -> {
                var partition = request.topics().getFirst().partitions().getFirst();
                var successors = partition.preferredCandidates().stream().map(candidate -> candidate.candidateId()).toList();
                yield described(message, partition.leaderId(), partition.leaderEpoch(), successors);
            }
            case FetchSnapshotRequestData request -> {
                var partition = request.topics().getFirst().partitions().getFirst();
                yield described(message, partition.currentLeaderEpoch(), partition.snapshotId().endOffset(), partition.snapshotId().epoch(), partition.position());
            }
            case UpdateRaftVoterRequestData request ->
                described(message, request.currentLeaderEpoch());
            default -> described(message);
        };
    }

    /** The fields begin with the error, the leader and its epoch. mostRecords: about how many a fetch may return. */
    static List<Object> describedResponse(ApiMessage message, int mostRecords) throws IOException {
        short error = errorCodeOf(message);
        if (error != 0 && !(message instanceof UpdateRaftVoterResponseData)) return described(message, nameOf(error), -1, -1);
        return switch (message) {
            case UpdateRaftVoterResponseData response ->
                described(message, nameOf(error), response.currentLeader().leaderId(), response.currentLeader().leaderEpoch());
            case FetchResponseData response -> {
                var partition = response.responses().getFirst().partitions().getFirst();
                List<Long> offsets = load(partition, mostRecords);
                yield described(message, nameOf(partition.errorCode()), partition.currentLeader().leaderId(), partition.currentLeader().leaderEpoch(),
                    partition.highWatermark(), offsets, pairOf(partition.divergingEpoch().epoch(), partition.divergingEpoch().endOffset()),
                    pairOf(partition.snapshotId().endOffset(), partition.snapshotId().epoch()));
            }
            case VoteResponseData response -> {
                var partition = response.topics().getFirst().partitions().getFirst();
                yield described(message, nameOf(partition.errorCode()), partition.leaderId(), partition.leaderEpoch(), partition.voteGranted());
            }
            case BeginQuorumEpochResponseData response -> {
                var partition = response.topics().getFirst().partitions().getFirst();
                yield described(message, nameOf(partition.errorCode()), partition.leaderId(), partition.leaderEpoch());
            }
            case EndQuorumEpochResponseData response -> {
                var partition = response.topics().getFirst().partitions().getFirst();
                yield described(message, nameOf(partition.errorCode()), partition.leaderId(), partition.leaderEpoch());
            }
            case FetchSnapshotResponseData response -> {
                var partition = response.topics().getFirst().partitions().getFirst();
                load(partition);
                yield described(message, nameOf(partition.errorCode()), partition.currentLeader().leaderId(), partition.currentLeader().leaderEpoch());
            }
            default -> described(message, null, -1, -1);
        };
    }

    private static short errorCodeOf(ApiMessage message) {
        return switch (message) {
            case FetchResponseData response -> response.errorCode();
            case VoteResponseData response -> response.errorCode();
            case BeginQuorumEpochResponseData response -> response.errorCode();
            case EndQuorumEpochResponseData response -> response.errorCode();
            case FetchSnapshotResponseData response -> response.errorCode();
            case UpdateRaftVoterResponseData response -> response.errorCode();
            case AddRaftVoterResponseData response -> response.errorCode();
            case RemoveRaftVoterResponseData response -> response.errorCode();
            default -> 0;
        };
    }

    private static String nameOf(short error) { return error == 0 ? null : Errors.forCode(error).name(); }

    private static List<Long> pairOf(long first, long second) { return first < 0 ? null : List.of(first, second); }

    private static List<Object> described(ApiMessage message, Object... fields) {
        try {
            String bytes = encoded(message, message.highestSupportedVersion());
            return List.of(ApiKeys.forId(message.apiKey()).name, message.apiKey() + " " + bytes, fields);
        } catch (RuntimeException e) {
            throw new NotSerialisable(e);
        }
    }

    /** Its cause is the exception of Kafka's serialiser. */
    static final class NotSerialisable extends RuntimeException {
        NotSerialisable(RuntimeException cause) { super(cause); }
    }

    /** Reads the first batches of a response from the log's file. Returns their base and end offsets, or null. */
    private static List<Long> load(FetchResponseData.PartitionData partition, int mostRecords) throws IOException {
        if (!(partition.records() instanceof FileRecords file)) return null;
        ByteBuffer buffer = ByteBuffer.allocate(file.sizeInBytes());
        if (buffer.hasRemaining()) file.readInto(buffer, 0);
        long baseOffset = -1, endOffset = -1;
        int size = 0;
        for (var batch : MemoryRecords.readableRecords(buffer.duplicate()).batches()) {
            if (size == 0) baseOffset = batch.baseOffset();
            size += batch.sizeInBytes();
            endOffset = batch.nextOffset();
            if (endOffset - baseOffset >= mostRecords) break;
        }
        partition.setRecords(MemoryRecords.readableRecords(buffer.limit(size)));
        return pairOf(baseOffset, endOffset);
    }

    private static void load(FetchSnapshotResponseData.PartitionSnapshot partition) throws IOException {
        if (!(partition.unalignedRecords() instanceof UnalignedFileRecords file)) return;
        ByteBuffer buffer = ByteBuffer.allocate(file.sizeInBytes());
        var socket = implementation(TransferableChannel.class,
            (transferFrom, arguments) -> (long) ((FileChannel) arguments[0]).read(buffer, (long) arguments[1]));
        file.writeTo(socket, 0, file.sizeInBytes());
        partition.setUnalignedRecords(MemoryRecords.readableRecords(buffer.flip()));
    }

    static String encoded(Message message, short version) {
        var cache = new ObjectSerializationCache();
        ByteBuffer buffer = ByteBuffer.allocate(message.size(cache, version));
        message.write(new ByteBufferAccessor(buffer), cache, version);
        return textOf(buffer.array());
    }

    static ApiMessage decoded(JsonNode encoded, boolean isRequest) {
        String[] parts = encoded.asText().split(" ", 2);
        var type = ApiMessageType.fromApiKey(Short.parseShort(parts[0]));
        ApiMessage message = isRequest ? type.newRequest() : type.newResponse();
        message.read(new ByteBufferAccessor(ByteBuffer.wrap(Base64.getDecoder().decode(parts[1]))), message.highestSupportedVersion());
        return message;
    }

    static ApiMessage addition(JsonNode voter, int timeoutMs) {
        return new AddRaftVoterRequestData().setClusterId(null).setTimeoutMs(timeoutMs).setVoterId(idOf(voter))
            .setVoterDirectoryId(directoryOf(voter)).setListeners(endpointsOf(voter).toAddVoterRequest());
    }

    static ApiMessage removal(JsonNode voter) {
        return new RemoveRaftVoterRequestData().setClusterId(null).setVoterId(idOf(voter)).setVoterDirectoryId(directoryOf(voter));
    }

    /** The server answers ApiVersions itself, without its Raft client. */
    static ApiMessage versions() {
        var response = new ApiVersionsResponseData();
        response.supportedFeatures().add(new ApiVersionsResponseData.SupportedFeatureKey().setName("kraft.version")
            .setMinVersion(KRAFT_VERSIONS.min()).setMaxVersion(KRAFT_VERSIONS.max()));
        return response;
    }
}
