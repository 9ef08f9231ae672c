package org.apache.kafka.controller;

import java.util.*;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.message.*;

/**
 * Gives every other request several partitions, as those of real brokers and tools have. The model's have only one.
 *
 * <p>The added ones do not exist, so Kafka must refuse each, and still decide the others. One is of another topic, and
 * comes first. Two are of the request's own topic, before and after its partition.
 */
final class BridgedRequests {
    private static final String TOPIC = "fencepost-no-such-topic";
    private static final Uuid TOPIC_ID = new Uuid(Long.MAX_VALUE, Long.MAX_VALUE);
    private static final int OF_OTHER_TOPIC = Integer.MAX_VALUE, BEFORE = OF_OTHER_TOPIC - 1, AFTER = OF_OTHER_TOPIC - 2;

    private final Set<Class<?>> singleNext = new HashSet<>();
    private boolean hasAdded;

    AlterPartitionRequestData widen(AlterPartitionRequestData request) {
        if (!isNext(request)) return request;
        var partitions = request.topics().getFirst().partitions();
        var own = partitions.getFirst();
        partitions.addFirst(own.duplicate().setPartitionIndex(BEFORE));
        partitions.add(own.duplicate().setPartitionIndex(AFTER));
        request.topics().addFirst(new AlterPartitionRequestData.TopicData().setTopicId(TOPIC_ID)
            .setPartitions(List.of(own.duplicate().setPartitionIndex(OF_OTHER_TOPIC))));
        return request;
    }

    AlterPartitionReassignmentsRequestData widen(AlterPartitionReassignmentsRequestData request) {
        if (!isNext(request)) return request;
        var partitions = request.topics().getFirst().partitions();
        var own = partitions.getFirst();
        partitions.addFirst(own.duplicate().setPartitionIndex(BEFORE));
        partitions.add(own.duplicate().setPartitionIndex(AFTER));
        request.topics().addFirst(new AlterPartitionReassignmentsRequestData.ReassignableTopic().setName(TOPIC)
            .setPartitions(List.of(own.duplicate().setPartitionIndex(OF_OTHER_TOPIC))));
        return request;
    }

    ElectLeadersRequestData election(byte type, String topic, int partition) {
        var request = new ElectLeadersRequestData().setElectionType(type);
        if (isNext(request))
            request.topicPartitions().add(new ElectLeadersRequestData.TopicPartitions().setTopic(TOPIC).setPartitions(List.of(OF_OTHER_TOPIC)));
        request.topicPartitions().add(new ElectLeadersRequestData.TopicPartitions().setTopic(topic)
            .setPartitions(hasAdded ? List.of(BEFORE, partition, AFTER) : List.of(partition)));
        return request;
    }

    /** Every other change of a topic is an AlterConfigs with all its settings. For a broker, that would write each again. */
    boolean isLegacy(ConfigResource resource) {
        return resource.type() == ConfigResource.Type.TOPIC && !isNext(resource);
    }

    AlterPartitionResponseData.PartitionData ownAnswer(AlterPartitionResponseData response) {
        return own(response.topics().stream().flatMap(topic -> topic.partitions().stream())
            .map(partition -> new Answer<>(partition.partitionIndex(), partition.errorCode(), partition)).toList());
    }

    short ownError(AlterPartitionReassignmentsResponseData response) {
        return own(response.responses().stream().flatMap(topic -> topic.partitions().stream())
            .map(partition -> new Answer<>(partition.partitionIndex(), partition.errorCode(), partition.errorCode())).toList());
    }

    short ownError(ElectLeadersResponseData response) {
        return own(response.replicaElectionResults().stream().flatMap(topic -> topic.partitionResult().stream())
            .map(partition -> new Answer<>(partition.partitionId(), partition.errorCode(), partition.errorCode())).toList());
    }

    private record Answer<T>(int partition, short error, T value) { }

    /** Each kind of request begins with several partitions, so that a short run has such a request too. */
    private boolean isNext(Object request) {
        hasAdded = singleNext.add(request.getClass());
        if (!hasAdded) singleNext.remove(request.getClass());
        return hasAdded;
    }

    private <T> T own(List<Answer<T>> answers) {
        Set<Integer> added = hasAdded ? Set.of(OF_OTHER_TOPIC, BEFORE, AFTER) : Set.of();
        List<Answer<T>> own = answers.stream().filter(answer -> !added.contains(answer.partition)).toList();
        if (own.size() != 1 || answers.size() != added.size() + 1)
            throw new IllegalStateException("the response has " + answers.size() + " partitions, and its request had " + (added.size() + 1));
        if (answers.stream().anyMatch(answer -> added.contains(answer.partition) && answer.error == 0))
            throw new IllegalStateException("the response has no error for a partition that does not exist");
        return own.getFirst().value;
    }
}
