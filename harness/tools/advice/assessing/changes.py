"""The changes that could make a cluster safer, cheapest first.

`advise` simulates each of these candidates, and proposes those that prevent a loss. A change is a setting, such as
min.insync.replicas=2, or a property of the cluster, such as the number of brokers.

A subject's `spec` describes its cluster to the simulator. Its `limits` say what the platform forbids, as a managed
service may fix a setting. `changed` returns a subject as it would be after some changes.
"""

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, replace
from math import ceil

from fencepost.harness.spec.configuration import config_of
from fencepost.harness.spec.release_defaults import DEFAULT_RETENTION_MINUTES, RETENTION, Release
from fencepost.harness.tools.advice.cluster.subjects import AdviceSubject
from fencepost.harness.tools.advice.results.rows import PAUSE_MINUTES
from fencepost.model.configuration.cluster.precedence import (
    ELR,
    MIN_ISR,
    OFFSETS_REPLICATION,
    REPLICATION,
    TRANSACTIONS_MIN_ISR,
    TRANSACTIONS_REPLICATION,
    UNCLEAN,
)
from fencepost.model.configuration.known import TOPIC_PROPERTIES

FLUSH = "log.flush.interval.messages"
PRODUCER_SETTINGS = ("acks", "enable.idempotence")
#: Names of the changes that are not settings.
BROKERS, CONTROLLERS, ZOOKEEPERS, PLACEMENT = "brokers", "controllers", "ZooKeeper servers", "placement"
#: The settings that give new topics their replicas.
FACTORS = (REPLICATION, OFFSETS_REPLICATION, TRANSACTIONS_REPLICATION)
#: With three replicas and a minimum of two, one broker can fail while writes continue.
_SAFE_COUNT = 3

#: What a change costs in normal operation, which a simulated failure does not show.
PRICES = {
    "acks": "each write waits for the in-sync replicas",
    UNCLEAN: "after a wide outage, a partition waits for a replica that was in sync",
    OFFSETS_REPLICATION: "an existing __consumer_offsets needs a reassignment",
    REPLICATION: "more disk space and traffic; existing topics need a reassignment",
    TRANSACTIONS_REPLICATION: "an existing __transaction_state needs a reassignment",
    TRANSACTIONS_MIN_ISR: "an existing __transaction_state needs its own min.insync.replicas changed",
    PLACEMENT: "a reassignment, and traffic between racks",
    ELR: "see the flaws ELR-CLEARED, ELR-RAISED-MINIMUM and ELR-REMOVED-REPLICA",
    CONTROLLERS: "more nodes",
    ZOOKEEPERS: "more nodes",
    BROKERS: "more nodes",
    FLUSH: "an fsync for each write, which is slow; most operators use racks with separate power instead",
}


@dataclass(frozen=True, slots=True)
class SettingChange:
    """A setting under Kafka's name, or a property of the cluster, with its proposed and its present value."""

    name: str
    value: str
    before: str

    @property
    def is_setting(self) -> bool:
        """Whether the change is a line of a properties file."""
        return self.name not in (BROKERS, CONTROLLERS, ZOOKEEPERS, PLACEMENT)

    @property
    def brokers_needed(self) -> int:
        """The number of brokers that the change needs. A higher minimum ISR needs a spare one, so that one can stop."""
        if self.name in (MIN_ISR, TRANSACTIONS_MIN_ISR) and int(self.value) > int(self.before):
            return int(self.value) + 1
        return int(self.value) if self.name in FACTORS else 0


def possible_changes(subject: AdviceSubject, release: Release) -> list[tuple[SettingChange, ...]]:
    """Return the safer values that the platform allows, cheapest first. Those in one tuple only help together."""
    if subject.is_transaction_log:
        return _of_transaction_log(subject)
    spec, config = subject.spec, config_of(subject.spec)
    shape, kafka, producer = spec.shape, config.kafka, config.producer
    replicas = min(_SAFE_COUNT, shape.brokers)
    minimum = min(subject.given_minimum, kafka.min_insync_replicas)
    quorum, members = (ZOOKEEPERS, shape.zookeepers) if spec.mode != "kraft" else (CONTROLLERS, shape.controllers)
    # The flush intervals of the topic and of the brokers that do not sync every write.
    flushes = {subject.setting(FLUSH, "flush.messages"), config.properties[FLUSH]} - {"1"}
    numbers = ((OFFSETS_REPLICATION, kafka.offsets_topic_replication_factor), (REPLICATION, subject.replicas))
    may_duplicate = not producer.enable_idempotence and producer.retries > 0
    for_three_brokers = (
        more_brokers(subject, _SAFE_COUNT),
        *(SettingChange(name, str(_SAFE_COUNT), str(now)) for name, now in numbers if now < _SAFE_COUNT),
        *([SettingChange(MIN_ISR, "2", str(minimum))] if minimum < 2 else []),
    )
    retention = spec.properties.get(RETENTION, str(DEFAULT_RETENTION_MINUTES))
    # Each entry is (whether the cluster has this weakness, the changes that remove it).
    candidates: list[tuple[bool, tuple[SettingChange, ...]]] = [
        (producer.acks != "all", (SettingChange("acks", "all", producer.acks),)),
        (may_duplicate and release.version >= (0, 11), (SettingChange("enable.idempotence", "true", "false"),)),
        (subject.is_unclean or kafka.unclean_leader_election_enable, (SettingChange(UNCLEAN, "false", "true"),)),
        # Offsets must outlast the simulated pause of a consumer group.
        (int(retention) <= PAUSE_MINUTES, (SettingChange(RETENTION, str(DEFAULT_RETENTION_MINUTES), retention),)),
        # These two are set only if the real replicas are crowded into one rack.
        (bool(subject.racks or subject.offsets_racks), (SettingChange(PLACEMENT, "over all racks", "uneven"),)),
        *((now < replicas, (SettingChange(name, str(replicas), str(now)),)) for name, now in numbers),
        (minimum < replicas - 1, (SettingChange(MIN_ISR, str(replicas - 1), str(minimum)),)),
        (shape.brokers < _SAFE_COUNT, for_three_brokers),
        (members < _SAFE_COUNT, (SettingChange(quorum, str(_SAFE_COUNT), str(members)),)),
        (release.can_have_elr and not kafka.eligible_leader_replicas_enable, (SettingChange(ELR, "true", "false"),)),
        (bool(flushes), (SettingChange(FLUSH, "1", min(flushes, default="")),)),
    ]
    return [changes for applies, changes in candidates if applies and _is_allowed(changes[0], subject)]


def _is_allowed(change: SettingChange, subject: AdviceSubject) -> bool:
    """Return whether the platform lets the user make this change.

    A topic's own value can be changed even where that of the brokers cannot.
    """
    if change.name == REPLICATION and not subject.has_new_topics:
        return True
    return change.name not in subject.limits.fixed or subject.spec.topic_config.get(change.name) == change.before


def more_brokers(subject: AdviceSubject, wanted: int) -> SettingChange:
    """Return the change to the smallest number of brokers that the platform allows and that is at least `wanted`."""
    step = subject.limits.zones or 1
    return SettingChange(BROKERS, str(ceil(wanted / step) * step), str(subject.spec.shape.brokers))


def _of_transaction_log(subject: AdviceSubject) -> list[tuple[SettingChange, ...]]:
    """Return safer values for the replication factor and the minimum ISR of __transaction_state.

    Changes that concern the whole cluster are proposed with the other topics.
    """
    replicas = min(_SAFE_COUNT, subject.spec.shape.brokers)
    wanted = (
        (TRANSACTIONS_REPLICATION, replicas, subject.replicas),
        (TRANSACTIONS_MIN_ISR, replicas - 1, subject.given_minimum),
    )
    return [(SettingChange(name, str(value), str(now)),) for name, value, now in wanted if now < value]


def changed(subject: AdviceSubject, changes: Iterable[SettingChange]) -> AdviceSubject:
    """Apply the changes to the subject. A changed setting applies to all topics, including __consumer_offsets."""
    for change in changes:
        spec, name = subject.spec, change.name
        if name == PLACEMENT:
            subject = replace(subject, racks=(), offsets_racks=())
        elif not change.is_setting:
            subject = _with_nodes(subject, name, int(change.value))
        elif name in (REPLICATION, TRANSACTIONS_REPLICATION):  # __transaction_state is simulated as an ordinary topic
            subject = _with_replicas(subject, change.value)
        elif name == TRANSACTIONS_MIN_ISR:
            subject = replace(subject, spec=replace(spec, topic_config={**spec.topic_config, MIN_ISR: change.value}))
        elif name in PRODUCER_SETTINGS:
            subject = replace(
                subject, spec=replace(spec, producer_properties={**spec.producer_properties, name: change.value})
            )
        else:
            # A topic's own minimum stays if it is higher.
            kept = {
                own: value
                for own, value in spec.topic_config.items()
                if TOPIC_PROPERTIES[own] != name or (name == MIN_ISR and int(value) > int(change.value))
            }
            subject = replace(
                subject,
                spec=replace(spec, properties={**spec.properties, name: _stricter(subject, change)}, topic_config=kept),
            )
    return subject


def _with_replicas(subject: AdviceSubject, replicas: str) -> AdviceSubject:
    """Return the subject with a new replication factor.

    The model caps a topic's own min.insync.replicas at its replicas, so more replicas bring back the user's value.
    """
    spec, own = subject.spec, dict(subject.spec.topic_config)
    if MIN_ISR in own:
        own[MIN_ISR] = str(max(int(own[MIN_ISR]), min(subject.given_minimum, int(replicas))))
    return replace(subject, spec=replace(spec, properties={**spec.properties, REPLICATION: replicas}, topic_config=own))


def _stricter(subject: AdviceSubject, change: SettingChange) -> str:
    if change.name != MIN_ISR:
        return change.value
    return str(max(int(change.value), config_of(subject.spec).kafka.min_insync_replicas))


def _with_nodes(subject: AdviceSubject, name: str, number: int) -> AdviceSubject:
    """Add nodes. New brokers get new racks, unless the zones are fixed. A combined cluster gets combined nodes."""
    shape = subject.spec.shape
    if name == ZOOKEEPERS:
        shape = replace(shape, zookeepers=number, zookeeper_racks=())
    elif name == CONTROLLERS:
        shape = replace(shape, controllers=number, own_controller_ids=(), controller_racks=())
    if number > shape.brokers and (name == BROKERS or (name == CONTROLLERS and shape.combined)):
        zones = subject.limits.zones
        added = [
            shape.racks[place % zones] if zones else f"new rack {place}"
            for place in range(shape.brokers, number)
            if shape.racks
        ]
        shape = replace(shape, brokers=number, own_broker_ids=(), own_controller_ids=(), racks=(*shape.racks, *added))
    return replace(subject, spec=replace(subject.spec, shape=shape))


def needed[T](changes: Sequence[T], helps: Callable[[Sequence[T]], bool]) -> list[T]:
    """Return the changes that are needed to help, dropping the most expensive first. All together must help."""
    left = list(changes)
    for change in reversed(changes):
        without = [other for other in left if other is not change]
        if helps(without):
            left = without
    return left
