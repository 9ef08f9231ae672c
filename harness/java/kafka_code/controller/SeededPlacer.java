package org.apache.kafka.controller;

import com.fasterxml.jackson.databind.JsonNode;
import java.util.*;
import org.apache.kafka.metadata.placement.*;

/** Kafka's placer with a seed. It takes a proposed placement instead, if that has the same form as its own. */
final class SeededPlacer implements ReplicaPlacer {
    /** Of the current request: its seed, any proposed replicas, and whether the user has pinned those. */
    JsonNode request;

    @Override
    public TopicAssignment place(PlacementSpec spec, ClusterDescriber cluster) {
        List<PartitionAssignment> partitions = new ArrayList<>();
        for (JsonNode row : request.get("proposed")) {
            List<Integer> replicas = new ArrayList<>();
            row.forEach(broker -> replicas.add(broker.asInt()));
            partitions.add(new PartitionAssignment(replicas, cluster));
        }
        var proposed = new TopicAssignment(partitions);
        if (request.get("isPinned").asBoolean()) return proposed;
        var own = new StripedReplicaPlacer(new Random(request.get("seed").asLong())).place(spec, cluster);
        Map<Integer, UsableBroker> usable = new HashMap<>();
        cluster.usableBrokers().forEachRemaining(broker -> usable.put(broker.id(), broker));
        boolean isUsable = partitions.stream().allMatch(partition -> usable.keySet().containsAll(partition.replicas()));
        return isUsable && form(proposed, usable).equals(form(own, usable)) ? proposed : own;
    }

    /** Returns what no seed changes: each partition's size, and which replicas are fenced. With racks, only the first. */
    private static List<?> form(TopicAssignment topic, Map<Integer, UsableBroker> usable) {
        boolean hasRacks = usable.values().stream().anyMatch(broker -> broker.rack().isPresent());
        return topic.assignments().stream().map(partition -> {
            List<Boolean> fenced = partition.replicas().stream().map(id -> usable.get(id).fenced()).toList();
            return List.of(Set.copyOf(partition.replicas()).size(), hasRacks ? fenced.subList(0, 1) : fenced);
        }).toList();
    }
}
