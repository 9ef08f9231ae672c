import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.TreeSet;
import org.apache.kafka.clients.admin.ScramMechanism;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.metadata.*;
import org.apache.kafka.common.protocol.ApiMessage;
import org.apache.kafka.image.MetadataDelta;
import org.apache.kafka.image.MetadataImage;
import org.apache.kafka.image.MetadataProvenance;

/**
 * Gives records to Kafka's MetadataDelta, one for each line of standard input. "reset" begins an empty image. "apply" and
 * "snapshot" end a delta, and print the image and what broker 1 is told about its replicas, as facts separated by tabs.
 */
public class KafkaDeltas {
    private static final int BROKER = 1;
    private static final byte TOPIC = 2, BROKER_RESOURCE = 4;

    public static void main(String[] ignored) throws Exception {
        MetadataImage image = MetadataImage.EMPTY;
        List<ApiMessage> records = new ArrayList<>();
        for (String line : new BufferedReader(new InputStreamReader(System.in)).lines().toList()) {
            if (line.equals("reset")) {
                image = MetadataImage.EMPTY;
            } else if (line.equals("apply") || line.equals("snapshot")) {
                MetadataDelta delta = new MetadataDelta.Builder().setImage(image).build();
                records.forEach(delta::replay);
                records.clear();
                if (line.equals("snapshot")) delta.finishSnapshot();
                image = delta.apply(MetadataProvenance.EMPTY);
                System.out.println(String.join("\t", facts(delta, image)));
            } else {
                records.add(record(line.split("\t", -1)));
            }
        }
    }

    private static ApiMessage record(String[] fields) {
        return switch (fields[0]) {
            case "TopicRecord" -> new TopicRecord().setName(fields[1]).setTopicId(id(fields[2]));
            case "RemoveTopicRecord" -> new RemoveTopicRecord().setTopicId(id(fields[1]));
            case "PartitionRecord" -> new PartitionRecord().setTopicId(id(fields[1]))
                .setPartitionId(Integer.parseInt(fields[2])).setReplicas(ids(fields[3])).setIsr(ids(fields[4]))
                .setLeader(Integer.parseInt(fields[7])).setLeaderEpoch(Integer.parseInt(fields[8]))
                .setPartitionEpoch(Integer.parseInt(fields[9]));
            case "PartitionChangeRecord" -> new PartitionChangeRecord().setTopicId(id(fields[1]))
                .setPartitionId(Integer.parseInt(fields[2])).setIsr(ids(fields[3]))
                .setLeader(Integer.parseInt(fields[4])).setReplicas(ids(fields[5]));
            case "ConfigRecord" -> new ConfigRecord().setResourceType(fields[1].equals("topic") ? TOPIC : BROKER_RESOURCE)
                .setResourceName(fields[2]).setName(fields[3]).setValue(fields[4].equals("None") ? null : fields[4]);
            case "UserScramCredentialRecord" -> new UserScramCredentialRecord().setName(fields[1])
                .setMechanism(ScramMechanism.fromMechanismName(fields[2]).type()).setSalt(fields[3].getBytes());
            case "RemoveUserScramCredentialRecord" -> new RemoveUserScramCredentialRecord().setName(fields[1])
                .setMechanism(ScramMechanism.fromMechanismName(fields[2]).type());
            default -> throw new IllegalArgumentException(fields[0]);
        };
    }

    private static Uuid id(String number) {
        return new Uuid(1, Long.parseLong(number));
    }

    private static List<Integer> ids(String text) {
        return text.equals("None") ? null : Arrays.stream(text.split(",")).map(Integer::valueOf).toList();
    }

    private static TreeSet<String> facts(MetadataDelta delta, MetadataImage image) {
        TreeSet<String> facts = new TreeSet<>();
        image.topics().topicsById().forEach((id, topic) -> topic.partitions().forEach((index, state) -> facts.add(
            "partition " + topic.name() + "-" + index + " " + id.getLeastSignificantBits() + " " + Arrays.toString(state.replicas)
                + Arrays.toString(state.isr) + " " + state.leader + " " + state.leaderEpoch + " " + state.partitionEpoch)));
        image.configs().resourceData().forEach((resource, settings) -> settings.data().forEach((name, value) -> facts.add(
            resource.type().name().toLowerCase() + " " + resource.name() + " " + name + " " + value)));
        image.scram().mechanisms().forEach((mechanism, users) -> users.forEach((name, credential) -> facts.add(
            "user " + name + " " + mechanism.mechanismName() + " " + new String(credential.salt()))));
        if (delta.topicsDelta() != null) {
            var changes = delta.topicsDelta().localChanges(BROKER);
            changes.deletes().forEach(partition -> facts.add("stop " + partition));
            changes.leaders().keySet().forEach(partition -> facts.add("start " + partition));
            changes.followers().keySet().forEach(partition -> facts.add("start " + partition));
        }
        return facts;
    }
}
