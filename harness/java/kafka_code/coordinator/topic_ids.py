"""Kafka's UUIDs for the model's topic ids, which are names such as `orders@1f`."""

from base64 import urlsafe_b64encode
from collections.abc import Iterable, Mapping
from hashlib import sha256
from typing import Any

from fencepost.model.protocol.consumer_group import TopicIdPartition


class TopicIds:
    """Those of one run. A coordinator can load the id of a topic that its broker has never seen."""

    def __init__(self) -> None:
        self._of_model: dict[str, str] = {}

    def uuid(self, topic_id: str) -> str:
        """Return the UUID in Kafka's text form."""
        text = urlsafe_b64encode(sha256(topic_id.encode()).digest()[:16]).decode().rstrip("=")
        self._of_model[text] = topic_id
        return text

    def topic_id(self, uuid: str) -> str:
        """Return the model's id. A UUID that Kafka has made up stays as it is."""
        return self._of_model.get(uuid, uuid)

    def partitions(self, indexes: Mapping[str, Iterable[int]]) -> tuple[TopicIdPartition, ...]:
        """Return the sorted partitions for UUID -> indexes."""
        return tuple(sorted((self.topic_id(uuid), index) for uuid, some in indexes.items() for index in some))

    def listed_partitions(self, topics: Iterable[Mapping[str, Any]]) -> tuple[TopicIdPartition, ...]:
        """Return the sorted partitions in a list of Kafka's TopicPartitions."""
        return self.partitions({topic["topicId"]: topic["partitions"] for topic in topics})
