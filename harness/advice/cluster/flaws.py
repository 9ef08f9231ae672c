"""Known flaws of Kafka's releases that lose data or cause lasting outages. The clean model does not have them.

Sources: docs/findings/flaws-found-in-kafka.md, and the KIP or JIRA issue that names the flaw. Each id is a known bug
of the model, so `fencepost bugs replay ID` shows it.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from operator import attrgetter
from typing import NamedTuple

from fencepost.harness.advice.cluster.releases import Release
from fencepost.harness.advice.cluster.subjects import AdviceSubject
from fencepost.harness.simulation.spec import config_of
from fencepost.model.configuration.cluster.precedence import Version

_FIRST: Version = (0, 0)
_OPEN: Version = (99, 0)


def _always(subject: AdviceSubject) -> bool:
    return True


def _is_replicated(subject: AdviceSubject) -> bool:
    return subject.replicas > 1


def _has_replicated_offsets(subject: AdviceSubject) -> bool:
    return 1 < config_of(subject.spec).kafka.offsets_topic_replication_factor <= subject.spec.shape.brokers


def _is_replicated_without_fsync(subject: AdviceSubject) -> bool:
    return _is_replicated(subject) and subject.setting("log.flush.interval.messages", "flush.messages") != "1"


def _has_elr(subject: AdviceSubject) -> bool:
    return config_of(subject.spec).kafka.eligible_leader_replicas_enable


def _has_dynamic_quorum(subject: AdviceSubject) -> bool:
    return config_of(subject.spec).kafka.quorum_dynamic and subject.spec.shape.controllers > 1


def _has_several_controllers(subject: AdviceSubject) -> bool:
    return subject.spec.shape.controllers > 1


def _has_long_combined_sessions(subject: AdviceSubject) -> bool:
    kafka = config_of(subject.spec).kafka
    is_long = 2 * kafka.broker_session_timeout_us > kafka.initial_broker_registration_timeout_us
    return is_long and subject.spec.shape.combined and _has_several_controllers(subject)


def _has_transactions(subject: AdviceSubject) -> bool:
    return bool(config_of(subject.spec).producer.transactional_id)


def _has_replicated_transactions(subject: AdviceSubject) -> bool:
    replicas = config_of(subject.spec).kafka.transaction_state_log_replication_factor
    return _has_transactions(subject) and 1 < replicas <= subject.spec.shape.brokers


def _has_old_transactions(subject: AdviceSubject) -> bool:
    """Return whether the brokers or the producers have only protocol version 1."""
    config = config_of(subject.spec)
    return (
        _has_transactions(subject)
        and min(config.kafka.transaction_version, config.producer.max_transaction_version) < 2
    )


def _has_consumer_protocol(subject: AdviceSubject) -> bool:
    return config_of(subject.spec).client.uses_consumer_protocol


@dataclass(frozen=True, slots=True)
class _Flaw:
    """A flaw that exists from release `first` up to, but not including, `fixed`.

    exposes: whether a configuration can trigger it.
    seen: the releases in which it was reproduced on real nodes. None if Kafka's developers have confirmed it.
    """

    bug_id: str
    mode: str
    effect: str
    exposes: Callable[[AdviceSubject], bool] = _always
    first: Version = _FIRST
    fixed: Version = _OPEN
    seen: tuple[Version, ...] | None = None


_LATE_ISR = "a late ISR change and one crash lose acknowledged records"
_EMPTY_IN_ISR = "a broker that lost data can rejoin the ISR and be elected"
_LATE_END = "a late EndTxn of protocol version 1 ends the next transaction"
_TORN = "two coordinator failovers commit only a part of a transaction"
_FLAWS = (
    _Flaw(
        "KAFKA-20732",
        "kraft",
        "with retention.bytes, a new leader can delete tiered records early",
        attrgetter("is_tiered"),
        first=(3, 9),
        fixed=(4, 4),
    ),
    _Flaw("KAFKA-1211", "zk", "two quick leader changes lose acknowledged records", _is_replicated, fixed=(0, 11)),
    _Flaw("KAFKA-6361", "zk", "replicas diverge after two quick leader changes", _is_replicated, fixed=(2, 0)),
    _Flaw("KAFKA-7395", "zk", "a deposed leader can lose acknowledged records", _is_replicated, fixed=(2, 1)),
    _Flaw(
        "KIP-380-B",
        "zk",
        "a broker that restarts quickly stays in the ISR without its last records",
        _is_replicated_without_fsync,
        fixed=(2, 2),
    ),
    _Flaw("KIP-841", "kraft", "a fenced broker can rejoin the ISR", _is_replicated, fixed=(3, 3)),
    _Flaw("KIP-903", "kraft", _EMPTY_IN_ISR, _is_replicated, fixed=(3, 5)),
    _Flaw("KIP-903", "zk", _EMPTY_IN_ISR, _is_replicated),
    _Flaw(
        "KAFKA-15489",
        "kraft",
        "a controller that is cut off from its quorum stays active",
        _has_several_controllers,
        fixed=(3, 7),
    ),
    _Flaw(
        "KAFKA-18106",
        "kraft",
        "a broker can stay in the ISR after a power loss, and be elected",
        _is_replicated_without_fsync,
        fixed=(4, 0),
    ),
    _Flaw(
        "KAFKA-20634",
        "kraft",
        "a deposed coordinator acknowledges a commit that is lost (a fix exists: see your release notes)",
        _has_replicated_offsets,
        first=(4, 0),
    ),
    _Flaw(
        "LATE-ALTER-PARTITION", "kraft", _LATE_ISR, _is_replicated, first=(3, 3), seen=((3, 9), (4, 0), (4, 1), (4, 4))
    ),
    _Flaw("LATE-ALTER-PARTITION", "zk", _LATE_ISR, _is_replicated, first=(3, 3), seen=()),
    _Flaw("KAFKA-17754", "kraft", _LATE_END, _has_old_transactions),
    _Flaw("KAFKA-17754", "zk", _LATE_END, _has_old_transactions, first=(0, 11)),
    _Flaw("TXN-UNREPLICATED-DECISION", "kraft", _TORN, _has_replicated_transactions, seen=((4, 4),)),
    _Flaw("TXN-UNREPLICATED-DECISION", "zk", _TORN, _has_replicated_transactions, first=(0, 11), seen=()),
    _Flaw(
        "LATE-GROUP-HEARTBEAT",
        "kraft",
        "a late heartbeat gives a partition to two members of a group",
        _has_consumer_protocol,
        first=(4, 0),
        seen=((4, 4),),
    ),
    _Flaw(
        "ELR-CLEARED",
        "kraft",
        "a partition without a leader stays offline if min.insync.replicas is changed",
        _has_elr,
        first=(4, 0),
        seen=((4, 1), (4, 4)),
    ),
    _Flaw(
        "ELR-REMOVED-REPLICA",
        "kraft",
        "a partition that is reassigned to fewer replicas than min.insync.replicas stays offline after a crash, and "
        "loses its records if a removed replica is added again",
        _has_elr,
        first=(4, 0),
        seen=((4, 4),),
    ),
    _Flaw(
        "ELR-RAISED-MINIMUM",
        "kraft",
        "acknowledged records can be lost if a leader is late to apply a higher min.insync.replicas",
        _has_elr,
        first=(4, 0),
        seen=((4, 4),),
    ),
    _Flaw(
        "REASSIGNMENT-CHANGED",
        "kraft",
        "changing a running reassignment can leave a partition with too few replicas",
        first=(3, 0),
        seen=((4, 4),),
    ),
    _Flaw(
        "LATE-FORWARDED-REQUEST", "kraft", "a late deletion deletes a new topic of the same name", seen=((4, 1), (4, 4))
    ),
    _Flaw(
        "LATE-REGISTRATION",
        "kraft",
        "a late registration locks a broker out until it restarts",
        seen=((3, 9), (4, 0), (4, 1), (4, 4)),
    ),
    _Flaw(
        "REMOVED-LEADER-NEEDED",
        "kraft",
        "removing the active controller can block the quorum permanently",
        _has_dynamic_quorum,
        first=(3, 9),
        seen=((4, 0), (4, 1)),
    ),
    _Flaw(
        "COMBINED-LOCKOUT",
        "kraft",
        "combined nodes that restart one after the other can keep each other out",
        _has_long_combined_sessions,
        first=(4, 0),
        seen=(),
    ),
    _Flaw(
        "SLEPT-THROUGH-CREATION",
        "kraft",
        "a deposed controller can keep a replica out of the ISR",
        lambda subject: _is_replicated(subject) and _has_several_controllers(subject),
        seen=(),
    ),
    _Flaw("LATE-CONTROL-REQUEST", "zk", "a late controller request gives a broker old metadata", seen=((3, 9),)),
    _Flaw(
        "ZK-REASSIGNMENT-CHANGED",
        "zk",
        "changing a running reassignment can leave a partition without a leader",
        first=(2, 4),
        seen=((3, 9),),
    ),
    _Flaw(
        "ZK-LOST-ALTER-PARTITION",
        "zk",
        "a lost answer of ZooKeeper blocks changes of an ISR",
        _is_replicated,
        first=(2, 7),
        seen=((3, 9),),
    ),
    _Flaw(
        "ZK-MISSED-DELETION",
        "zk",
        "a broker that lost its session can list a deleted topic until it restarts",
        seen=((3, 9),),
    ),
    _Flaw(
        "ZK-STRAY-TOPIC",
        "zk",
        "a log that was moved off a stopped broker blocks a new topic of its name",
        _is_replicated,
        first=(2, 8),
        seen=((3, 9),),
    ),
    _Flaw(
        "ZK-SKIPPED-MARKER",
        "zk",
        "a restarted coordinator can leave a committed transaction hanging",
        first=(0, 11),
        seen=((3, 9),),
    ),
    _Flaw(
        "ZK-EMPTY-CONTROLLER",
        "zk",
        "after a ZooKeeper failover, a controller can briefly refuse valid requests",
        seen=((3, 9),),
    ),
    _Flaw(
        "ZK-REASSIGNMENT-END",
        "zk",
        "a controller failover during a reassignment loses acknowledged records",
        first=(2, 4),
        seen=(),
    ),
    _Flaw(
        "ZK-STARTED-BROKER",
        "zk",
        "a broker that obeys a deposed controller after a power loss loses records",
        _is_replicated_without_fsync,
        seen=(),
    ),
)


class Exposure(NamedTuple):
    """A flaw that can affect the cluster.

    confirmed: by Kafka's developers, or on real nodes of this release. Otherwise it was found in the sources, in the
    model, or in another release.
    """

    id: str
    effect: str
    confirmed: bool


def exposures(release: Release, subjects: Sequence[AdviceSubject]) -> list[Exposure]:
    """Return the flaws of the release that can affect any of the subjects, confirmed ones first."""
    found = [
        Exposure(flaw.bug_id, flaw.effect, flaw.seen is None or release.version in flaw.seen)
        for flaw in _FLAWS
        if flaw.mode == release.mode and flaw.first <= release.version < flaw.fixed and any(map(flaw.exposes, subjects))
    ]
    return sorted(found, key=lambda exposure: not exposure.confirmed)


def removed_replica_warning(release: Release, subjects: Sequence[AdviceSubject]) -> str | None:
    """Warn of ELR-REMOVED-REPLICA if a partition has, or is moving to, fewer replicas than its minimum."""
    states = [one for subject in subjects if _has_elr(subject) for one in (subject.state, subject.offsets_state) if one]
    if not release.can_have_elr or all(state.assigned >= state.minimum for state in states):
        return None
    return (
        "never move a partition that will have fewer replicas than min.insync.replicas; "
        "it can lose all its records (flaw ELR-REMOVED-REPLICA)"
    )
