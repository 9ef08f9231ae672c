"""Groups the user's topics, so that `fencepost advise` simulates each group once and not each topic.

A group with its cluster is an `AdviceSubject`. Partitions belong together if they have equal settings, equally many
replicas in sync, and an equal spread over racks. So a topic with one lagging partition is in two groups.

A partition is assessed as it is: one with 2 of 3 replicas in sync is simulated with 2 replicas. A `RunSpec` is the
input of a simulation, with the nodes (`shape`), the brokers' `properties` and the topics' `topic_config`.
"""

from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field, replace
from typing import NamedTuple

from fencepost.harness.options.cluster_files.described.placement import WeakPartitions
from fencepost.harness.options.cluster_files.described.slots import HostedLimits
from fencepost.harness.options.cluster_files.described.topics import DescribedTopic, with_topic
from fencepost.harness.spec.configuration import config_of
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories.group_partitions import OFFSETS_TOPIC, TRANSACTIONS_TOPIC
from fencepost.histories.tiered_storage import TIERED_TOPIC, is_on
from fencepost.model.configuration.cluster.precedence import MIN_ISR, OFFSETS_REPLICATION, UNCLEAN
from fencepost.model.configuration.known import TOPIC_PROPERTIES
from fencepost.model.configuration.modelled import NEVER
from fencepost.model.configuration.shape import Shape

#: Stands for the topics that get the brokers' defaults.
NEW_TOPIC = DescribedTopic("")
#: The kinds of weak partition that have too many replicas in one rack, worst first.
_CROWDED = ("one-rack", "rack-below-min-isr")


class ReplicaState(NamedTuple):
    """The state of a partition.

    minimum: its min.insync.replicas, even if that is above `assigned`.
    """

    assigned: int
    in_sync: int
    minimum: int
    has_leader: bool = True

    @property
    def is_degraded(self) -> bool:
        """Whether a replica is out of sync, or none leads."""
        return self.in_sync < self.assigned or not self.has_leader


@dataclass(frozen=True, slots=True)
class AdviceSubject:
    """A cluster and one group of its topics.

    spec: the user's cluster, with the settings of these topics.
    topics: their names; empty for the brokers' defaults.
    racks, offsets_racks: the racks of the first replicas, if the real placement crowds them into one rack. Other
        replicas are spread as Kafka spreads them.
    state, offsets_state: of the topics' partitions, and of the weakest one of __consumer_offsets.
    unmodelled: the settings of these topics, or of __consumer_offsets, that the model does not have.
    repaired: the subject with all replicas in sync, if some are not.
    own_settings: the (name, value) pairs that any of these topics really has. `spec` adapts them to the model.
    limits: what its platform prescribes.
    has_new_topics: it also stands for the topics that get the brokers' defaults.
    """

    spec: RunSpec
    topics: tuple[str, ...] = ()
    racks: tuple[str, ...] = ()
    offsets_racks: tuple[str, ...] = ()
    state: ReplicaState | None = None
    offsets_state: ReplicaState | None = None
    unmodelled: tuple[str, ...] = ()
    repaired: AdviceSubject | None = None
    has_new_topics: bool = True
    limits: HostedLimits = field(default_factory=HostedLimits)
    own_settings: tuple[tuple[str, str], ...] = ()

    @property
    def replicas(self) -> int:
        """The number of replicas that are simulated."""
        return config_of(self.spec).kafka.default_replication_factor

    @property
    def minimum(self) -> int:
        """The topics' min.insync.replicas, which is at most the replication factor (Partition.effectiveMinIsr)."""
        return min(self.replicas, int(self.setting(MIN_ISR)))

    @property
    def given_minimum(self) -> int:
        """The topics' min.insync.replicas as the user has it, even if it is above the replication factor."""
        return self.state.minimum if self.state else int(self.setting(MIN_ISR))

    @property
    def is_unclean(self) -> bool:
        """Whether a replica from outside the ISR may be elected."""
        return self.setting(UNCLEAN).lower() == "true"

    @property
    def is_tiered(self) -> bool:
        """Whether these topics are simulated with tiered storage."""
        is_asked = TIERED_TOPIC in self.unmodelled or is_on(self.spec.topic_config.get(TIERED_TOPIC))
        return is_asked and self.spec.mode == "kraft"

    @property
    def is_transaction_log(self) -> bool:
        """Whether this group of topics is __transaction_state, without which no transaction begins or ends."""
        return self.topics == (TRANSACTIONS_TOPIC,)

    def setting(self, name: str, topic_name: str | None = None) -> str:
        """Return the value of a setting that is in effect for these topics.

        topic_name: the setting's name for topics, if it differs.
        """
        return self.spec.topic_config.get(topic_name or name) or config_of(self.spec).properties[name]


def subjects(
    spec: RunSpec,
    topics: Sequence[DescribedTopic],
    weak: Sequence[WeakPartitions] = (),
    offsets: DescribedTopic | None = None,
) -> list[AdviceSubject]:
    """The groups of the topics, weakest first. Without topics, there is one group with the brokers' defaults.

    weak: shows which partitions, also of __consumer_offsets, have too many replicas in one rack.
    offsets: __consumer_offsets, if it is described.
    """
    crowded = {
        (found.topic, number): found.kind
        for found in reversed(weak)
        if found.kind in _CROWDED
        for number in found.partitions
    }
    cluster = _Cluster(
        spec,
        offsets or DescribedTopic(OFFSETS_TOPIC),
        {kind for (topic, _), kind in crowded.items() if topic == OFFSETS_TOPIC},
    )
    # `groups` and `names` are indexed by `_key`. `keys` caches that key, because thousands of topics may be alike.
    groups: dict[tuple[object, ...], AdviceSubject] = {}
    names: dict[tuple[object, ...], dict[str, DescribedTopic]] = {}
    keys: dict[tuple[object, ...], tuple[object, ...]] = {}
    for topic in topics or [NEW_TOPIC]:
        for state, kind in dict.fromkeys(
            (state, crowded.get((topic.name, number))) for number, state in cluster.states(topic)
        ):
            given = (state, topic.settings, kind)
            if given not in keys:
                subject = cluster.subject(topic, state, kind)
                keys[given] = _key(subject)
                groups.setdefault(keys[given], subject)
            names.setdefault(keys[given], {})[topic.name] = topic
    return sorted((_named(subject, names[key], spec.topic_config) for key, subject in groups.items()), key=_strength)


def transaction_log(
    spec: RunSpec,
    described: DescribedTopic | None,
    weak: Sequence[WeakPartitions] = (),
    offsets: DescribedTopic | None = None,
) -> list[AdviceSubject]:
    """Return the groups of partitions of __transaction_state.

    Its coordinators write to it like producers with acks=all.
    """
    kafka = config_of(spec).kafka
    topic = described or DescribedTopic(TRANSACTIONS_TOPIC)
    settings = {MIN_ISR: str(kafka.transaction_state_log_min_isr), UNCLEAN: "false", **dict(topic.settings)}
    topic = replace(
        topic,
        replicas=topic.replicas or kafka.transaction_state_log_replication_factor,
        settings=tuple(sorted(settings.items())),
    )
    return subjects(replace(spec, producer_properties={}, topic_config={}), [topic], weak, offsets)


class _Cluster:
    """The state of the cluster that all groups of topics share. It builds the `AdviceSubject` of each group.

    kinds: the ways in which partitions of __consumer_offsets have too many replicas in one rack.
    """

    def __init__(self, spec: RunSpec, offsets: DescribedTopic, kinds: set[str]) -> None:
        self._spec, self._offsets, self._config = spec, offsets, config_of(spec)
        kafka = self._config.kafka
        self._crowding = next((kind for kind in _CROWDED if kind in kinds), None)
        minimum = int(offsets.modelled.get(MIN_ISR, kafka.min_insync_replicas))
        self._offsets_state = min(
            (state for _, state in self._states(offsets, kafka.offsets_topic_replication_factor, minimum)),
            key=lambda state: (state.has_leader, state.in_sync, -state.assigned),
        )

    def states(self, topic: DescribedTopic) -> Iterator[tuple[int, ReplicaState]]:
        """Yield the number and the state of each partition, or one state if the placement is not known."""
        kafka = self._config.kafka
        minimum = int({**topic.modelled, **self._spec.topic_config}.get(MIN_ISR, kafka.min_insync_replicas))
        return self._states(topic, topic.replicas or kafka.default_replication_factor, minimum)

    def _states(self, topic: DescribedTopic, factor: int, minimum: int) -> Iterator[tuple[int, ReplicaState]]:
        # `stages` has each partition as it is, and again as a running reassignment will leave it.
        placed = [partition for partition in topic.stages if partition.replicas]
        for described_partition in placed:
            assigned = min(len(described_partition.replicas), self._spec.shape.brokers)
            yield (
                described_partition.number,
                ReplicaState(
                    assigned,
                    max(1, min(len(described_partition.isr), assigned)),
                    minimum,
                    described_partition.leader is not None,
                ),
            )
        if not placed:
            yield 0, ReplicaState(factor, factor, minimum)

    def subject(self, topic: DescribedTopic, state: ReplicaState, crowding: str | None) -> AdviceSubject:
        """Return the `AdviceSubject` for the topic's partitions in this state."""
        subject = self._build_subject(topic, state, self._offsets_state, crowding)
        if not (state.is_degraded or self._offsets_state.is_degraded):
            return subject
        whole, offsets = (
            replication._replace(in_sync=replication.assigned, has_leader=True)
            for replication in (state, self._offsets_state)
        )
        return replace(
            subject, repaired=self._build_subject(topic, whole, offsets, None if state.is_degraded else crowding)
        )

    def _build_subject(
        self, topic: DescribedTopic, state: ReplicaState, offsets: ReplicaState, crowding: str | None
    ) -> AdviceSubject:
        spec, shape, defaults = self._spec, self._spec.shape, self._config.properties
        # The model gives __consumer_offsets the brokers' settings. So its overrides (`own`) become broker settings,
        # and the user's topic gets the brokers' former values as overrides (`kept`). TOPIC_PROPERTIES maps a topic's
        # name for a setting to the brokers'.
        own = {
            name: value for name, value in self._offsets.modelled.items() if value != defaults[TOPIC_PROPERTIES[name]]
        }
        kept = {name: defaults[TOPIC_PROPERTIES[name]] or str(NEVER) for name in own}
        properties = {TOPIC_PROPERTIES[name]: value for name, value in own.items()}
        if self._offsets.placement:
            properties[OFFSETS_REPLICATION] = str(offsets.in_sync)
        spec = replace(spec, properties={**spec.properties, **properties})
        if topic.name or kept:
            spec = with_topic(
                spec,
                replace(
                    topic,
                    replicas=min(state.in_sync, shape.brokers),
                    settings=tuple({**kept, **topic.modelled}.items()),
                ),
            )
        return AdviceSubject(
            spec,
            racks=_in_one_rack(shape, crowding, state),
            offsets_racks=_in_one_rack(shape, self._crowding, offsets),
            state=state,
            offsets_state=offsets,
            unmodelled=tuple(dict.fromkeys((*topic.unmodelled, *self._offsets.unmodelled))),
        )


def _named(subject: AdviceSubject, topics: dict[str, DescribedTopic], of_all: dict[str, str]) -> AdviceSubject:
    own = {pair for topic in topics.values() for pair in (topic.modelled | of_all).items()}
    return replace(
        subject,
        topics=tuple(filter(None, topics)),
        has_new_topics=NEW_TOPIC.name in topics,
        repaired=subject.repaired and _named(subject.repaired, topics, of_all),
        own_settings=tuple(sorted(own)),
    )


def _in_one_rack(shape: Shape, kind: str | None, state: ReplicaState) -> tuple[str, ...]:
    """Return the name of the largest rack once for each replica that is placed in it.

    These are all in-sync replicas, or so many that fewer than min.insync.replicas remain outside the rack.
    """
    replicas = state.in_sync
    if kind is None:
        together = 0
    elif kind == "one-rack":
        together = replicas
    else:
        together = state.assigned - state.minimum + 1
    sizes = Counter(rack for rack in shape.racks if rack is not None)
    return tuple(rack for rack, _ in sizes.most_common(1) for _ in range(min(together, replicas)))


def _key(subject: AdviceSubject) -> tuple[object, ...]:
    """Return a key that is equal for topics that behave alike, whether a value is their own or the brokers'."""
    return (
        subject.state,
        subject.is_unclean,
        subject.setting("log.flush.interval.messages", "flush.messages"),
        subject.setting("log.flush.interval.ms", "flush.ms"),
        subject.racks,
        subject.unmodelled,
    )


def _strength(subject: AdviceSubject) -> tuple[bool, int, bool, int, bool]:
    return subject.replicas > 1, subject.minimum, not subject.is_unclean, subject.replicas, not subject.racks
