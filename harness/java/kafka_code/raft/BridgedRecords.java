package org.apache.kafka.raft;

import com.fasterxml.jackson.databind.JsonNode;
import java.net.InetSocketAddress;
import java.nio.ByteBuffer;
import java.util.*;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.feature.SupportedVersionRange;
import org.apache.kafka.common.message.*;
import org.apache.kafka.common.network.ListenerName;
import org.apache.kafka.common.record.*;
import org.apache.kafka.common.record.internal.*;
import org.apache.kafka.common.utils.Utils;

/**
 * Translates batches and voters, as `storage.py` reads and writes them.
 *
 * <p>A data record is the number of a record or an image that only the simulation has. A voter is its id, the number of
 * its directory, and its host.
 */
final class BridgedRecords {
    static final ListenerName LISTENER = new ListenerName("CONTROLLER");
    static final SupportedVersionRange KRAFT_VERSIONS = new SupportedVersionRange((short) 0, (short) 1);
    /** Keeps a directory's id apart from the reserved ones. */
    private static final long DIRECTORY_PREFIX = 1;

    /** Returns each record as its kind and its content. */
    static List<List<?>> contentOf(RecordBatch batch) {
        List<List<?>> content = new ArrayList<>();
        for (var record : batch) {
            if (!batch.isControlBatch()) {
                content.add(List.of("data", Integer.parseInt(Utils.utf8(record.value()))));
                continue;
            }
            var type = ControlRecordType.parse(record.key());
            content.add(switch (type) {
                case LEADER_CHANGE -> {
                    var change = ControlRecordUtils.deserializeLeaderChangeMessage(record);
                    yield List.of("leader", change.leaderId(), idsOf(change.voters()), idsOf(change.grantingVoters()));
                }
                case KRAFT_VOTERS -> List.of("voters", votersIn(ControlRecordUtils.deserializeVotersRecord(record)));
                case KRAFT_VERSION -> List.of("version", ControlRecordUtils.deserializeKRaftVersionRecord(record).kRaftVersion());
                default -> List.of(type.name());
            });
        }
        return content;
    }

    private static List<Integer> idsOf(List<LeaderChangeMessage.Voter> voters) {
        return voters.stream().map(LeaderChangeMessage.Voter::voterId).sorted().toList();
    }

    static List<?> votersIn(VotersRecord record) {
        return record.voters().stream().sorted(Comparator.comparingInt(VotersRecord.Voter::voterId))
            .map(voter -> List.of(voter.voterId(), numberOf(voter.voterDirectoryId()), voter.endpoints().iterator().next().host()))
            .toList();
    }

    static long numberOf(Uuid directory) { return directory.getLeastSignificantBits(); }

    static int idOf(JsonNode voter) { return voter.get(0).asInt(); }

    static Uuid directoryOf(JsonNode voter) { return new Uuid(DIRECTORY_PREFIX, voter.get(1).asLong()); }

    static InetSocketAddress addressOf(JsonNode voter) { return addressAt(voter.get(2).asText()); }

    static InetSocketAddress addressAt(String host) { return InetSocketAddress.createUnresolved(host, 9093); }

    static Endpoints endpointsOf(JsonNode voter) { return Endpoints.fromInetSocketAddresses(Map.of(LISTENER, addressOf(voter))); }

    static VoterSet voterSetOf(JsonNode voters) {
        Map<Integer, VoterSet.VoterNode> nodes = new HashMap<>();
        for (JsonNode voter : voters) {
            nodes.put(idOf(voter), VoterSet.VoterNode.of(ReplicaKey.of(idOf(voter), directoryOf(voter)), endpointsOf(voter), KRAFT_VERSIONS));
        }
        return VoterSet.fromMap(nodes);
    }

    static String textOf(byte[] bytes) { return Base64.getEncoder().encodeToString(bytes); }

    static ByteBuffer bytesOf(JsonNode text) { return ByteBuffer.wrap(Base64.getDecoder().decode(text.asText())); }
}
