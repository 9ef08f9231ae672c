"""What is assessed: topics with equal settings and an equal spread over racks share one table."""

from collections import Counter
from collections.abc import Collection, Sequence
from dataclasses import dataclass, replace

from fencepost.harness.cluster_files.placement import WeakPartitions
from fencepost.harness.cluster_files.topics import OFFSETS_TOPIC, Topic, with_topic
from fencepost.harness.spec import RunSpec, config_of
from fencepost.model.shape import Shape


@dataclass(frozen=True, slots=True)
class Subject:
    """A cluster and one group of its topics.

    spec: the user's cluster, with the settings of these topics. topics: their names; empty for the brokers' defaults.
    racks, offsets_racks: the rack of each replica, fullest rack first, if the real placement is less even than Kafka's
    own would be; otherwise empty.
    """

    spec: RunSpec
    topics: tuple[str, ...] = ()
    racks: tuple[str, ...] = ()
    offsets_racks: tuple[str, ...] = ()

    @property
    def replicas(self) -> int:
        """The replication factor of the topics."""
        return config_of(self.spec).kafka.default_replication_factor

    @property
    def minimum(self) -> int:
        """Their min.insync.replicas, which is at most the replication factor (Partition.effectiveMinIsr)."""
        return min(self.replicas, int(self.setting("min.insync.replicas")))

    @property
    def is_unclean(self) -> bool:
        """Whether a replica from outside the ISR may be elected."""
        return self.setting("unclean.leader.election.enable").lower() == "true"

    def setting(self, name: str, topic_name: str | None = None) -> str:
        """The value that holds for these topics. topic_name: the setting's name for topics, if it differs."""
        return self.spec.topic_config.get(topic_name or name) or config_of(self.spec).properties[name]


def subjects(spec: RunSpec, topics: Sequence[Topic], weak: Sequence[WeakPartitions] = ()) -> list[Subject]:
    """The groups of the topics, weakest first. Without topics, there is one group with the brokers' defaults.

    weak: shows whether partitions of __consumer_offsets are spread unevenly over the racks.
    """
    offsets_racks = _offsets_racks(spec, {found.kind for found in weak if found.topic == OFFSETS_TOPIC})
    groups: dict[tuple[object, ...], Subject] = {}
    names: dict[tuple[object, ...], dict[str, None]] = {}
    known: dict[tuple[object, ...], tuple[object, ...]] = {}
    racks = spec.shape.node_racks()
    for topic in topics:
        placed = dict.fromkeys(
            (len(partition.replicas), tuple(racks.get(broker) for broker in partition.replicas))
            for partition in topic.placement if partition.replicas)
        for replicas, spread in placed or [(topic.replicas, ())]:
            given = (replicas, topic.settings, spread)
            if given not in known:
                subject = Subject(with_topic(spec, replace(topic, replicas=replicas)), (),
                                  uneven_racks(spec.shape, spread), offsets_racks)
                known[given] = _key(subject)
                groups.setdefault(known[given], subject)
            names.setdefault(known[given], {})[topic.name] = None
    found = [replace(subject, topics=tuple(names[key])) for key, subject in groups.items()]
    return sorted(found, key=_strength) or [Subject(spec, offsets_racks=offsets_racks)]


def uneven_racks(shape: Shape, spread: Sequence[str | None]) -> tuple[str, ...]:
    """The racks of a partition's replicas, fullest first, if Kafka would spread them more evenly; otherwise empty."""
    counts = Counter(rack for rack in spread if rack is not None)
    if not counts or counts.total() < len(spread):
        return ()
    sizes = Counter(shape.racks).values()
    fullest = max(counts.values())
    could_be_fewer = sum(min(fullest - 1, size) for size in sizes) >= len(spread)
    return tuple(rack for rack, number in counts.most_common() for _ in range(number)) if could_be_fewer else ()


def _offsets_racks(spec: RunSpec, kinds: Collection[str]) -> tuple[str, ...]:
    """All replicas in the largest rack, or so many that the others are fewer than the minimum."""
    kafka, sizes = config_of(spec).kafka, Counter(rack for rack in spec.shape.racks if rack is not None)
    replicas = kafka.offsets_topic_replication_factor
    together = replicas if "one-rack" in kinds else (
        replicas - kafka.min_insync_replicas + 1 if "rack-below-min-isr" in kinds else 0)
    return tuple(rack for rack, _ in sizes.most_common(1) for _ in range(together))


def _key(subject: Subject) -> tuple[object, ...]:
    """Equal for topics that behave alike, whether a value is their own or the brokers'."""
    return (subject.replicas, subject.minimum, subject.is_unclean,
            subject.setting("log.flush.interval.messages", "flush.messages"),
            subject.setting("log.flush.interval.ms", "flush.ms"), tuple(Counter(subject.racks).values()))


def _strength(subject: Subject) -> tuple[bool, int, bool, int, bool]:
    return subject.replicas > 1, subject.minimum, not subject.is_unclean, subject.replicas, not subject.racks
