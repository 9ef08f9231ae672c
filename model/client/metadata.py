"""A client's metadata cache (org.apache.kafka.clients.Metadata).

Brokers answer from images that may be stale. As in Kafka, the client ignores a partition's leader if it has seen a
higher leader epoch for the same topic id. It also ignores a response without brokers, which a ZooKeeper-mode broker
gives until it hears from the controller (NetworkClient.handleSuccessfulResponse). It accepts everything else.

Not modelled: racks and replicas. Kafka's clients always choose among the brokers of their last metadata. These use
their bootstrap list, which has all brokers, unless a broker keeps refusing them a producer id.
"""

from fencepost.model.protocol.data import MetadataResponse, PartitionMetadata

#: (leader, leader epoch) of an unknown partition.
UNKNOWN = (-1, -1)


class Metadata:
    """The cached topics and leaders. max_age_us: metadata.max.age.ms. brokers: those of the last response."""

    __slots__ = (
        "_epochs",
        "_ever_listed",
        "_leaders",
        "_max_age_us",
        "_topic_ids",
        "_topics",
        "_updated_us",
        "brokers",
    )

    def __init__(self, max_age_us: int) -> None:
        self._max_age_us = max_age_us
        self._updated_us = 0
        self.brokers: tuple[int, ...] = ()
        #: The topics of the last response, each while the same description would change nothing.
        self._topics: dict[str, object] = {}
        self._ever_listed: set[str] = set()
        self._topic_ids: dict[str, str] = {}
        #: topic -> (leader, leader epoch) by partition
        self._leaders: dict[str, list[tuple[int, int]]] = {}
        #: (topic id, partition) -> the highest leader epoch seen. A name stands for an id that is not known yet.
        self._epochs: dict[tuple[str, int], int] = {}

    def update(self, response: MetadataResponse, now_us: int) -> None:
        """Update the cache from a response that lists all topics."""
        if not response.brokers:
            return
        self._updated_us, self.brokers = now_us, response.brokers
        last = self._topics
        if response.topics == last:
            return
        self._topics = dict(response.topics)
        leaders, topic_ids = {}, {}
        for topic, described in response.topics.items():
            topic_ids[topic] = described[0]
            leaders[topic] = self._leaders[topic] if described == last.get(topic) else self._merged(topic, *described)
        self._ever_listed.update(topic_ids)
        self._leaders, self._topic_ids = leaders, topic_ids

    def _merged(self, topic: str, topic_id: str, partitions: tuple[PartitionMetadata, ...]) -> list[tuple[int, int]]:
        """Return the topic's leaders. A partition keeps the known one if a higher epoch was seen for it."""
        known = self._leaders[topic] if self._topic_ids.get(topic) == topic_id else ()
        leaders = []
        for index, (leader, leader_epoch, _) in enumerate(partitions):
            if (topic, index) in self._epochs:
                noted = self._epochs.pop((topic, index))
                self._epochs[topic_id, index] = max(noted, self._epochs.get((topic_id, index), -1))
            if leader_epoch >= self._epochs.get((topic_id, index), -1):
                self._epochs[topic_id, index] = leader_epoch
                leaders.append((leader, leader_epoch))
            else:
                leaders.append(known[index] if index < len(known) else UNKNOWN)
        return leaders

    def note_epoch(self, topic: str, partition: int, leader_epoch: int) -> None:
        """Use no leader of an earlier epoch from now on (Metadata.updateLastSeenEpochIfNewer)."""
        place = self._topic_ids.get(topic, topic), partition
        if leader_epoch > self._epochs.get(place, -1):
            self._epochs[place] = leader_epoch
            self.forget_leader(topic, partition)

    def partitions_of(self, topic: str) -> int | None:
        """How many partitions the topic has, None when it is not known."""
        leaders = self._leaders.get(topic)
        return None if leaders is None else len(leaders)

    def has_listed(self, topic: str) -> bool:
        """Whether any response has had the topic, even if it is gone since."""
        return topic in self._ever_listed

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
        if partition >= len(leaders) or now_us - self._updated_us > self._max_age_us:
            return UNKNOWN
        return leaders[partition]

    def forget_leader(self, topic: str, partition: int) -> None:
        """Invalidate the partition's leader, so that the next attempt requests metadata first."""
        leaders = self._leaders.get(topic, ())
        if partition < len(leaders):
            self._leaders[topic][partition] = UNKNOWN
            self._topics[topic] = None
