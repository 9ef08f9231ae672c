package fencepost.coordinator;

import java.util.*;
import org.apache.kafka.common.*;
import org.apache.kafka.coordinator.group.*;
import org.apache.kafka.coordinator.group.classic.*;
import org.apache.kafka.coordinator.group.modern.consumer.*;
import org.apache.kafka.timeline.TimelineHashMap;

/** Copies the state of the coordinator's partitions for the history. It changes nothing, and makes no record. */
final class Memory {
    private record Classic(String protocol, String state, int generation, String leader, Map<String, ClassicMember> members, Map<String, String> instances) { }
    private record ClassicMember(String instanceId, List<String> topics, List<List<Object>> assignment) { }
    private record Consumer(String protocol, String state, int epoch, int targetEpoch, String metadataHash, Set<String> subscribed,
        Map<String, ConsumerMember> members, Map<String, Object> targets, Object held, Map<String, String> instances,
        Map<String, Set<String>> regexes, Object topicMetadata) { }
    private record ConsumerMember(String instanceId, Set<String> topics, String regex, String assignor, boolean isClassic,
        int epoch, int previousEpoch, byte state, Object assigned, Object revoking) { }
    /** machine: Kafka makes a new state machine for each load. */
    private record Shard(String state, int epoch, Object machine, Map<String, Object> groups) { }

    private static final Shard CLOSED = new Shard("CLOSED", -1, null, Map.of());
    private static final long LATEST = Long.MAX_VALUE;

    private final Map<TopicPartition, Object> contexts;
    private final Map<TopicPartition, Shard> reported = new HashMap<>();
    private final Host host;

    Memory(Object runtime, Host host) {
        this.contexts = Releases.get(runtime, "coordinators");
        this.host = host;
    }

    boolean hasBatch(TopicPartition partition) {
        return contexts.containsKey(partition) && Releases.get(contexts.get(partition), "currentBatch") != null;
    }

    /** Tells what has changed in a partition since the last time. A group that is gone is null. */
    void report(TopicPartition partition) throws Exception {
        Shard before = reported.getOrDefault(partition, CLOSED), now = shard(contexts.get(partition));
        if (now.equals(before)) return;
        reported.put(partition, now);
        Map<String, Object> changed = new TreeMap<>(now.groups);
        before.groups.forEach((name, group) -> {
            if (group.equals(changed.get(name))) changed.remove(name);
            else changed.putIfAbsent(name, null);
        });
        boolean isLoaded = now.state.equals("ACTIVE") && !before.state.equals("ACTIVE");
        host.tell("memory", partition.partition(), now.state, now.epoch, now.machine != before.machine, changed, isLoaded ? offsets(now.machine) : null);
    }

    /** Tells a partition's offsets, unless a batch makes them differ from the log. */
    void reportOffsets(TopicPartition partition) {
        Shard shard = reported.getOrDefault(partition, CLOSED);
        if (shard.state.equals("ACTIVE") && !hasBatch(partition)) host.tell("offsets", partition.partition(), offsets(shard.machine));
    }

    private static Shard shard(Object context) throws Exception {
        if (context == null) return CLOSED;
        String state = Releases.get(context, "state").toString();
        Object machine = Releases.get(context, "coordinator");
        Map<String, Object> groups = new HashMap<>();
        if (state.equals("ACTIVE")) {
            for (Group group : Releases.<Map<String, Group>>get(machine, "coordinator", "groupMetadataManager", "groups").values()) {
                groups.put(group.groupId(), group instanceof ClassicGroup classic ? copy(classic) : copy((ConsumerGroup) group));
            }
        }
        return new Shard(state, Releases.get(context, "epoch"), machine, groups);
    }

    private static Classic copy(ClassicGroup group) {
        Map<String, ClassicMember> members = new TreeMap<>();
        for (ClassicGroupMember member : group.allMembers()) {
            List<String> topics = Messages.topicsIn(member.supportedProtocols().iterator().next().metadata());
            members.put(member.memberId(), new ClassicMember(member.groupInstanceId().orElse(null), topics, Messages.assignment(member.assignment())));
        }
        Map<String, String> instances = new TreeMap<>(Releases.<Map<String, String>>get(group, "staticMembers"));
        return new Classic("classic", group.stateAsString(), group.generationId(), group.leaderOrNull(), members, instances);
    }

    private static Consumer copy(ConsumerGroup group) throws Exception {
        Map<String, ConsumerMember> members = new TreeMap<>();
        group.members().forEach((id, member) -> members.put(id, new ConsumerMember(
            member.instanceId(), new TreeSet<>(member.subscribedTopicNames()), member.subscribedTopicRegex(),
            member.serverAssignorName().orElse(null), member.useClassicProtocol(), member.memberEpoch(), member.previousMemberEpoch(),
            member.state().value(), indexes(member.assignedPartitions()), indexes(member.partitionsPendingRevocation()))));
        Map<String, Object> targets = new TreeMap<>();
        group.targetAssignment().forEach((id, target) -> targets.put(id, indexes(target.partitions())));
        Map<String, Set<String>> regexes = new TreeMap<>();
        Releases.<Map<String, Object>>get(group, "resolvedRegularExpressions")
            .forEach((regex, resolved) -> regexes.put(regex, new TreeSet<>(Releases.<Set<String>>get(resolved, "topics"))));
        // Kafka 4.0 keeps the subscribed topics, and later releases only a hash of them.
        Object topics = Releases.has(group, "metadataHash") ? null
            : Messages.plain(new TreeMap<>(Releases.<Map<String, ?>>call(group, List.of("subscriptionMetadata"))).values());
        String hash = String.valueOf(topics != null ? topics : Releases.<Object>call(group, List.of("metadataHash")));
        return new Consumer("consumer", group.stateAsString(), group.groupEpoch(), group.assignmentEpoch(), hash,
            new TreeSet<>(group.subscribedTopicNames().keySet()), members, targets, indexes(Releases.get(group, "currentPartitionEpoch")),
            new TreeMap<>(group.staticMembers()), regexes, topics);
    }

    /** Some releases have a set of indexes for each topic, and some a map from the index to an epoch. */
    private static Map<String, Set<Object>> indexes(Map<Uuid, ?> topics) {
        Map<String, Set<Object>> copy = new TreeMap<>();
        topics.forEach((id, part) -> copy.put(id.toString(), new TreeSet<>(part instanceof Map<?, ?> map ? map.keySet() : (Set<?>) part)));
        return copy;
    }

    private static Map<String, Object> offsets(Object machine) {
        Object manager = Releases.get(machine, "coordinator", "offsetMetadataManager"), offsets = Releases.get(manager, "offsets");
        long committed = Releases.get(machine, "lastCommittedOffset");
        Map<Long, Object> pending = new TreeMap<>();
        Releases.<Map<Long, Object>>get(manager, "pendingTransactionalOffsets").forEach((producer, own) -> pending.put(producer, rows(own, LATEST)));
        return new TreeMap<>(Map.of("committed", committed, "written", Releases.<Long>get(machine, "lastWrittenOffset"),
            "latest", rows(offsets, LATEST), "stable", rows(offsets, committed), "pending", pending));
    }

    /** Returns the group, topic, partition, offset and time of each commit, as of an offset of the log. */
    private static List<Object> rows(Object offsets, long asOf) {
        TimelineHashMap<String, TimelineHashMap<String, TimelineHashMap<Integer, OffsetAndMetadata>>> groups = Releases.get(offsets, "offsetsByGroup");
        List<Object> rows = new ArrayList<>();
        for (var group : groups.entrySet(asOf)) {
            for (var topic : group.getValue().entrySet(asOf)) {
                for (var entry : topic.getValue().entrySet(asOf)) {
                    rows.add(List.of(group.getKey(), topic.getKey(), entry.getKey(), entry.getValue().committedOffset, entry.getValue().commitTimestampMs));
                }
            }
        }
        return rows;
    }
}
