package fencepost.kafka;

import static fencepost.kafka.Failure.await;

import fencepost.kafka.Failure.Certainty;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.protocol.Errors;

/** The operation `alter-share-offsets`. It moves or deletes a share group's start offsets in all partitions of a topic. */
record ShareOffsets(Admin admin, String group, String topic) {
    /** The group coordinator gives these before it asks a share coordinator. Any other error may concern only some partitions. */
    private static final Set<String> OF_WHOLE_REQUEST = Set.of(Errors.NON_EMPTY_GROUP.name(), Errors.GROUP_ID_NOT_FOUND.name());

    static void run(Lane lane, Operation operation) throws InterruptedException {
        ShareOffsets offsets = new ShareOffsets(lane.client.admin(), operation.text("group"), operation.text("topic"));
        Long offset = operation.has("offset") ? Long.valueOf(operation.number("offset", 0)) : null;
        lane.record(Messages.fields("topic", offsets.topic, "offset", offset), () -> Map.of("changed", offsets.change(offset)));
    }

    /** Returns the number of partitions that it has changed. */
    private int change(Long offset) throws Failure, InterruptedException {
        int partitions = countPartitions();
        try {
            if (offset == null) {
                await(admin.deleteShareGroupOffsets(group, Set.of(topic)).all());
            } else {
                Map<TopicPartition, Long> offsets = new HashMap<>();
                for (int index = 0; index < partitions; index++) offsets.put(new TopicPartition(topic, index), offset);
                await(admin.alterShareGroupOffsets(group, offsets).all());
            }
            return partitions;
        } catch (Failure failure) {
            // This is Kafka's answer if the group has no state of the topic.
            if (offset == null && failure.error.equals(Errors.UNKNOWN_TOPIC_OR_PARTITION.name())) return 0;
            throw OF_WHOLE_REQUEST.contains(failure.error) ? failure : new Failure(failure.error, Certainty.IN_DOUBT);
        }
    }

    private int countPartitions() throws Failure, InterruptedException {
        try {
            return await(admin.describeTopics(List.of(topic)).allTopicNames()).get(topic).partitions().size();
        } catch (Failure failure) {
            throw new Failure(failure.error, Certainty.NEVER_SENT);
        }
    }
}
