"""The table of a broker's running replicas, which its request handlers share."""

from fencepost.model.broker.log_manager import LogManager
from fencepost.model.broker.partition import Partition
from fencepost.model.metadata.image import MetadataImage
from fencepost.model.protocol import errors


class HostedPartitions:
    """The partitions with a running replica on this broker, by name. `ReplicaManager` adds and removes them."""

    def __init__(self, image: MetadataImage, logs: LogManager) -> None:
        self.image = image
        self.logs = logs
        self.partitions: dict[str, Partition] = {}

    def missing_error(self, topic: str, partition: int, topic_id: str | None = None) -> str:
        """Return the error for a topic-partition that this broker does not host."""
        if topic_id is not None and topic_id not in self.image.topic_names:
            return errors.UNKNOWN_TOPIC_ID
        topic_id = self.image.topics.get(topic, "")
        if self.logs.is_offline(f"{topic}-{partition}/{topic_id}"):
            return errors.KAFKA_STORAGE_ERROR
        known = (topic_id, partition) in self.image.partitions
        return errors.NOT_LEADER_OR_FOLLOWER if known else errors.UNKNOWN_TOPIC_OR_PARTITION
