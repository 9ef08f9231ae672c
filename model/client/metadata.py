"""A client's metadata cache (org.apache.kafka.clients.Metadata).

Brokers answer from images that may be stale. As in Kafka, the client ignores a partition's leader if it has seen a
higher leader epoch for the same topic id. It accepts everything else.

Not modelled: racks, replicas and the list of brokers. Clients use their bootstrap list, which has all brokers.
"""

from fencepost.model.protocol.data import MetadataResponse

#: (leader, leader epoch) of an unknown partition.
UNKNOWN = (-1, -1)


class Metadata:
    """The cached topics and leaders. max_age_us: metadata.max.age.ms."""

    __slots__ = ("_epochs", "_leaders", "_max_age_us", "_topic_ids", "_topics", "_updated_us")

    def __init__(self, max_age_us: int) -> None:
        self._max_age_us = max_age_us
        self._updated_us = 0
        #: The topics of the last response, while the same response would change nothing.
        self._topics: object = None
        self._topic_ids: dict[str, str] = {}
        #: topic -> (leader, leader epoch) by partition
        self._leaders: dict[str, list[tuple[int, int]]] = {}
        #: (topic id, partition) -> the highest leader epoch seen
        self._epochs: dict[tuple[str, int], int] = {}

    def update(self, response: MetadataResponse, now_us: int) -> None:
        """Update the cache from a response that lists all topics."""
        self._updated_us = now_us
        if response.topics == self._topics:
            return
        self._topics = response.topics
        leaders: dict[str, list[tuple[int, int]]] = {}
        for topic, (topic_id, partitions) in response.topics.items():
            known = self._leaders.get(topic, ()) if self._topic_ids.get(topic) == topic_id else ()
            leaders[topic] = [
                (partition.leader, partition.leader_epoch)
                if self._is_newest_epoch(topic_id, index, partition.leader_epoch)
                else known[index] if index < len(known) else UNKNOWN
                for index, partition in enumerate(partitions)
            ]
        self._topic_ids = {topic: topic_id for topic, (topic_id, _) in response.topics.items()}
        self._leaders = leaders

    def _is_newest_epoch(self, topic_id: str, index: int, leader_epoch: int) -> bool:
        """Return whether no higher epoch was seen for the partition; if so, remember this one."""
        if leader_epoch < self._epochs.get((topic_id, index), -1):
            return False
        self._epochs[(topic_id, index)] = leader_epoch
        return True

    def partitions_of(self, topic: str) -> int | None:
        """How many partitions the topic has, None when it is not known."""
        leaders = self._leaders.get(topic)
        return None if leaders is None else len(leaders)

    def topic_id(self, topic: str) -> str | None:
        """The topic's id, None when it is not known."""
        return self._topic_ids.get(topic)

    def topic_name(self, topic_id: str) -> str | None:
        """The name of the topic with that id, None when it is not known."""
        return next((topic for topic, known in self._topic_ids.items() if known == topic_id), None)

    def is_expired(self, now_us: int) -> bool:
        return now_us - self._updated_us > self._max_age_us

    def leader_of(self, topic: str, partition: int, now_us: int) -> tuple[int, int]:
        """Return (leader, leader epoch), or `UNKNOWN` if the entry is missing, expired or invalidated."""
        leaders = self._leaders.get(topic, ())
        if partition >= len(leaders) or self.is_expired(now_us):
            return UNKNOWN
        return leaders[partition]

    def forget_leader(self, topic: str, partition: int) -> None:
        """Invalidate the partition's leader, so that the next attempt requests metadata first."""
        leaders = self._leaders.get(topic, ())
        if partition < len(leaders):
            self._leaders[topic][partition] = UNKNOWN
            self._topics = None
