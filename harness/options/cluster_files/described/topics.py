"""A user's topics: their own settings, the placement of their replicas, and the spec that simulates one of them.

The readers of cluster files produce `DescribedTopic`s. A `RunSpec` is the input of one simulation, in which all topics
have the same settings: `properties` are the brokers', `sources` says where each came from, and `topic_config` has the
overrides of `--topic-config`. So the caller picks one topic, such as the `weakest`, and applies it `with_topic`.
"""

from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING

from fencepost.harness.options.cluster_files.described.slots import Slot
from fencepost.histories.group_partitions import INTERNAL_TOPICS
from fencepost.histories.tiered_storage import REMOTE_METADATA_TOPIC
from fencepost.model.configuration.cluster.precedence import MIN_ISR as MIN_ISR
from fencepost.model.configuration.cluster.precedence import REPLICATION, UNCLEAN
from fencepost.model.configuration.known import LOG_PROPERTIES, TOPIC_PROPERTIES
from fencepost.model.configuration.properties_file import Property

if TYPE_CHECKING:
    from fencepost.harness.spec.run_spec import RunSpec

#: The topics that are not the user's.
KAFKAS_TOPICS = (*INTERNAL_TOPICS, REMOTE_METADATA_TOPIC)
#: The settings of topics that decide how much they keep -> the brokers' defaults for them.
OF_RETENTION = LOG_PROPERTIES


@dataclass(frozen=True, slots=True)
class Partition:
    """Where the replicas of one partition are, by broker id."""

    number: int
    replicas: tuple[int, ...]
    isr: tuple[int, ...]
    #: None while the partition is offline.
    leader: int | None
    #: The replicas that are left after a running reassignment, if that takes some away.
    target: tuple[int, ...] = ()

    def reassigning(self, adding: Sequence[int], removing: Sequence[int]) -> Partition:
        """The partition during a reassignment. A replica that is being added does not count before it is in sync."""
        return replace(
            self,
            replicas=tuple(replica for replica in self.replicas if replica in self.isr or replica not in adding),
            target=tuple(replica for replica in self.replicas if replica not in removing) if removing else (),
        )


@dataclass(frozen=True, slots=True)
class DescribedTopic:
    """One topic of the user's cluster.

    partitions, replicas: None where the brokers' default applies. If partitions differ, `replicas` is what most have.
    settings: (name, value) pairs, sorted by name, of the topic's own settings that the model uses
    (`known.TOPIC_PROPERTIES`). Values are normalized, so equal settings compare equal. A setting of
    `unmodelled.UNMODELLED` that is switched on has the value "true".
    placement: its partitions; empty unless a running cluster or `kafka-topics --describe` showed them.
    origin: where the topic is described, such as "topics.txt line 3".
    """

    name: str
    partitions: int | None = None
    replicas: int | None = None
    settings: tuple[tuple[str, str], ...] = ()
    placement: tuple[Partition, ...] = ()
    origin: str = "given"
    #: The line that gives its replicas, if it is safe to change that for a topic that exists.
    stated_replicas: Property | None = field(default=None, compare=False)
    #: The lines that give its settings, if a file declares them.
    stated_settings: Sequence[Property] = field(default=(), compare=False, repr=False)
    #: Its settings from a command or a running cluster, which no patch can change.
    other_settings: Sequence[Property] = field(default=(), compare=False, repr=False)
    #: Where its file takes a new setting.
    slot: Slot | None = field(default=None, compare=False, repr=False)
    #: The key of its replicas, if `stated_replicas` does not have it.
    replicas_key: str = field(default="replication factor", compare=False, repr=False)

    @property
    def stages(self) -> list[Partition]:
        """The topic's partitions as they are, and as the running reassignments will leave them."""
        moving = [partition for partition in self.placement if partition.target]
        return [
            *self.placement,
            *(
                Partition(partition.number, partition.target, partition.target, partition.target[0])
                for partition in moving
            ),
        ]

    def spare_replicas(self, default_replicas: int, minimum: int) -> int:
        """Return how many in-sync replicas its weakest partition has above this min.insync.replicas."""
        return (
            min((len(partition.isr) for partition in self.placement), default=self.replicas or default_replicas)
            - minimum
        )

    @property
    def modelled(self) -> dict[str, str]:
        """The settings that the model uses."""
        return {name: value for name, value in self.settings if name in TOPIC_PROPERTIES}

    @property
    def unmodelled(self) -> tuple[str, ...]:
        """The names of the topic's settings that the model does not use."""
        return tuple(name for name, _ in self.settings if name not in TOPIC_PROPERTIES)


def usual_replicas(placement: Iterable[Partition]) -> int | None:
    """The number of replicas that most partitions have, the higher one in a tie; None without partitions."""
    counts = Counter(len(partition.target or partition.replicas) for partition in placement)
    return max(counts, key=lambda replicas: (counts[replicas], replicas), default=None)


def with_topic(spec: RunSpec, topic: DescribedTopic) -> RunSpec:
    """The spec whose topics all have the replicas and settings of this one. The spec's own `topic_config` wins.

    A minimum above the number of replicas is lowered to it, as Kafka does since 3.7 (KIP-966).
    """
    from fencepost.harness.spec.configuration import config_of

    if topic.replicas is not None:
        spec = replace(
            spec,
            properties={**spec.properties, REPLICATION: str(topic.replicas)},
            sources={**spec.sources, REPLICATION: topic.origin},
        )
    settings = {**topic.modelled, **spec.topic_config}
    if MIN_ISR in settings:
        settings[MIN_ISR] = str(min(int(settings[MIN_ISR]), config_of(spec).kafka.default_replication_factor))
    return replace(spec, topic_config=settings)


def weakest(spec: RunSpec, topics: Sequence[DescribedTopic]) -> DescribedTopic:
    """The topic that loses data most easily on the spec's cluster, the first of equals.

    One replica is weakest. Then the lower minimum counts, then unclean elections, then fewer replicas, then no flushes.
    """
    from fencepost.harness.spec.configuration import config_of

    kafka = config_of(spec).kafka

    def strength(topic: DescribedTopic) -> tuple[bool, int, bool, int, bool]:
        settings = {**dict(topic.settings), **spec.topic_config}
        replicas = topic.replicas or kafka.default_replication_factor
        is_unclean = (
            settings[UNCLEAN].lower() == "true" if UNCLEAN in settings else (kafka.unclean_leader_election_enable)
        )
        minimum = min(replicas, int(settings.get(MIN_ISR, kafka.min_insync_replicas)))
        return replicas > 1, minimum, not is_unclean, replicas, settings.get("flush.messages") == "1"

    return min(topics, key=strength)
