package fencepost.coordinator;

import com.fasterxml.jackson.databind.JsonNode;
import fencepost.bridge.Arguments;
import java.util.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.metadata.*;
import org.apache.kafka.common.utils.*;
import org.apache.kafka.common.utils.internals.*;
import org.apache.kafka.coordinator.group.GroupCoordinatorService;
import org.apache.kafka.image.*;
import org.apache.kafka.server.common.MetadataVersion;

/** The coordinator's metadata image. It has only the topics, with their numbers of partitions. */
final class Topics {
    private MetadataImage image = MetadataImage.EMPTY;

    /** Tells the service of a new image, as the broker's publisher does. topics: id -> name and number of partitions. */
    Object publish(JsonNode topics, GroupCoordinatorService service) throws Exception {
        MetadataDelta delta = new MetadataDelta.Builder().setImage(image).build();
        if (image == MetadataImage.EMPTY) {
            delta.replay(new FeatureLevelRecord().setName(MetadataVersion.FEATURE_NAME).setFeatureLevel(MetadataVersion.LATEST_PRODUCTION.featureLevel()));
        }
        List<TopicPartition> deleted = new ArrayList<>();
        for (TopicImage topic : new TreeMap<>(image.topics().topicsByName()).values()) {
            if (topics.has(topic.id().toString())) continue;
            new TreeSet<>(topic.partitions().keySet()).forEach(index -> deleted.add(new TopicPartition(topic.name(), index)));
            delta.replay(new RemoveTopicRecord().setTopicId(topic.id()));
        }
        topics.fieldNames().forEachRemaining(id -> grow(delta, Uuid.fromString(id), topics.get(id).get(0).asText(), topics.get(id).get(1).asInt()));
        image = delta.apply(new MetadataProvenance(image.offset() + 1, 0, 0, true));
        if (!deleted.isEmpty()) Releases.callIfPresent(service, "onPartitionsDeleted", deleted, BufferSupplier.NO_CACHING);
        return Releases.call(service, List.of("onMetadataUpdate", "onNewMetadataImage"), delta, image, wrapped(delta, "Delta"), wrapped(image, "Image"));
    }

    private void grow(MetadataDelta delta, Uuid id, String name, int partitions) {
        TopicImage known = image.topics().getTopic(id);
        if (known == null) delta.replay(new TopicRecord().setName(name).setTopicId(id));
        for (int index = known == null ? 0 : known.partitions().size(); index < partitions; index++) {
            delta.replay(new PartitionRecord().setTopicId(id).setPartitionId(index));
        }
    }

    /** Kafka 4.2 takes its own views of both. */
    private static Object wrapped(Object metadata, String kind) throws Exception {
        try {
            return Arguments.construct(Class.forName("org.apache.kafka.coordinator.common.runtime.KRaftCoordinatorMetadata" + kind), metadata);
        } catch (ClassNotFoundException _) {
            return null;
        }
    }
}
