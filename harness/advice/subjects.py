"""What is assessed: topics with equal settings and an equal spread over racks share one table."""

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, replace

from fencepost.harness.cluster_files.placement import WeakPartitions
from fencepost.harness.cluster_files.topics import Topic, with_topic
from fencepost.harness.simulation.spec import RunSpec, config_of
from fencepost.histories.group_partitions import OFFSETS_TOPIC
from fencepost.model.configuration.shape import Shape

#: The kinds of weak partition that have too many replicas in one rack, worst first.
_CROWDED = ("one-rack", "rack-below-min-isr")


@dataclass(frozen=True, slots=True)
class Subject:
    """A cluster and one group of its topics.

    spec: the user's cluster, with the settings of these topics. topics: their names; empty for the brokers' defaults.
    racks, offsets_racks: the racks of the first replicas, if the real placement crowds them into one rack. Other
    replicas are spread as Kafka spreads them.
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

    weak: shows which partitions, also of __consumer_offsets, have too many replicas in one rack.
    """
    crowded = {(found.topic, number): found.kind for found in weak if found.kind in _CROWDED
               for number in found.partitions}
    kafka = config_of(spec).kafka
    offsets_kinds = {kind for (topic, _), kind in crowded.items() if topic == OFFSETS_TOPIC}
    offsets_racks = _in_one_rack(spec.shape, next((kind for kind in _CROWDED if kind in offsets_kinds), None),
                                 kafka.offsets_topic_replication_factor, kafka.min_insync_replicas)
    groups: dict[tuple[object, ...], Subject] = {}
    names: dict[tuple[object, ...], dict[str, None]] = {}
    keys: dict[tuple[object, ...], tuple[object, ...]] = {}
    for topic in topics:
        placed = dict.fromkeys(
            (min(len(partition.replicas), spec.shape.brokers), crowded.get((topic.name, partition.number)))
            for partition in topic.placement if partition.replicas)
        for replicas, kind in placed or [(topic.replicas, None)]:
            given = (replicas, topic.settings, kind)
            if given not in keys:
                subject = Subject(with_topic(spec, replace(topic, replicas=replicas)), offsets_racks=offsets_racks)
                subject = replace(subject, racks=_in_one_rack(spec.shape, kind, subject.replicas, subject.minimum))
                keys[given] = _key(subject)
                groups.setdefault(keys[given], subject)
            names.setdefault(keys[given], {})[topic.name] = None
    found = [replace(subject, topics=tuple(names[key])) for key, subject in groups.items()]
    return sorted(found, key=_strength) or [Subject(spec, offsets_racks=offsets_racks)]


def _in_one_rack(shape: Shape, kind: str | None, replicas: int, minimum: int) -> tuple[str, ...]:
    """Return the largest rack once for each crowded replica: all, or so many that fewer than `minimum` remain."""
    together = 0 if kind is None else replicas if kind == _CROWDED[0] else replicas - minimum + 1
    sizes = Counter(rack for rack in shape.racks if rack is not None)
    return tuple(rack for rack, _ in sizes.most_common(1) for _ in range(together))


def _key(subject: Subject) -> tuple[object, ...]:
    """Return a key that is equal for topics that behave alike, whether a value is their own or the brokers'."""
    return (subject.replicas, subject.minimum, subject.is_unclean,
            subject.setting("log.flush.interval.messages", "flush.messages"),
            subject.setting("log.flush.interval.ms", "flush.ms"), subject.racks)


def _strength(subject: Subject) -> tuple[bool, int, bool, int, bool]:
    return subject.replicas > 1, subject.minimum, not subject.is_unclean, subject.replicas, not subject.racks
