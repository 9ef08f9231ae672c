"""Which flaws of the user's release, as the catalogue in `model/bugs` has them, can hit a configuration."""

from collections.abc import Callable, Sequence
from operator import attrgetter
from typing import NamedTuple

from fencepost.checkers.state.settings import FLUSH_MESSAGES, FLUSH_PERIOD, FLUSH_TIME, NO_FLUSH
from fencepost.harness.spec.configuration import config_of
from fencepost.harness.spec.release_defaults import Release
from fencepost.harness.tools.advice.cluster.subjects import AdviceSubject
from fencepost.model.bugs.affected import Condition
from fencepost.model.bugs.catalogue import all_entries
from fencepost.model.bugs.released import flaws_of
from fencepost.model.configuration.known import version_of

#: The first protocol version in which leaders ask the controller to change an ISR.
_ALTER_PARTITION = (2, 7)


def _always(subject: AdviceSubject) -> bool:
    return True


def _is_replicated(subject: AdviceSubject) -> bool:
    return subject.replicas > 1


def _has_replicated_offsets(subject: AdviceSubject) -> bool:
    return 1 < config_of(subject.spec).kafka.offsets_topic_replication_factor <= subject.spec.shape.brokers


def _is_replicated_without_fsync(subject: AdviceSubject) -> bool:
    return _is_replicated(subject) and subject.setting("log.flush.interval.messages", "flush.messages") != "1"


def _is_flushed(subject: AdviceSubject) -> bool:
    values = [subject.setting(flush.of_brokers, flush.name) for flush in (FLUSH_MESSAGES, FLUSH_TIME)]
    return any(value not in NO_FLUSH for value in (*values, subject.setting(FLUSH_PERIOD)))


def _has_elr(subject: AdviceSubject) -> bool:
    return config_of(subject.spec).kafka.eligible_leader_replicas_enable


def _has_elr_on_jbod(subject: AdviceSubject) -> bool:
    return _has_elr(subject) and config_of(subject.spec).kafka.log_directories > 1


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


def _has_old_protocol(subject: AdviceSubject) -> bool:
    protocol = version_of(subject.spec.properties.get("inter.broker.protocol.version"))
    return protocol is not None and protocol < _ALTER_PARTITION


#: Whether a configuration meets each condition. No file shows whether a cluster has share groups.
_MEETS: dict[Condition, Callable[[AdviceSubject], bool]] = {
    Condition.NONE: _always,
    Condition.REPLICAS: _is_replicated,
    Condition.UNSYNCED_REPLICAS: _is_replicated_without_fsync,
    Condition.FLUSHED_LOGS: _is_flushed,
    Condition.REPLICATED_OFFSETS: _has_replicated_offsets,
    Condition.ELIGIBLE_LEADERS: _has_elr,
    Condition.ELIGIBLE_LEADERS_ON_JBOD: _has_elr_on_jbod,
    Condition.CONTROLLERS: _has_several_controllers,
    Condition.ONE_CONTROLLER: lambda subject: not _has_several_controllers(subject),
    Condition.DYNAMIC_QUORUM: _has_dynamic_quorum,
    Condition.ANY_DYNAMIC_QUORUM: lambda subject: config_of(subject.spec).kafka.quorum_dynamic,
    Condition.STATIC_QUORUM: lambda subject: not config_of(subject.spec).kafka.quorum_dynamic,
    Condition.LONG_COMBINED_SESSIONS: _has_long_combined_sessions,
    Condition.ENSEMBLE: lambda subject: subject.spec.shape.zookeepers > 1,
    Condition.ACLS: lambda subject: bool(config_of(subject.spec).kafka.authorizer_class_name),
    Condition.OLD_PROTOCOL: _has_old_protocol,
    Condition.TRANSACTIONS: _has_transactions,
    Condition.REPLICATED_TRANSACTIONS: _has_replicated_transactions,
    Condition.OLD_TRANSACTIONS: _has_old_transactions,
    Condition.CONSUMER_PROTOCOL: _has_consumer_protocol,
    Condition.SHARE_GROUPS: _always,
    Condition.TIERED_STORAGE: attrgetter("is_tiered"),
}


class Exposure(NamedTuple):
    """A flaw that can affect the cluster.

    confirmed: by Kafka's developers, or on real nodes of this release. Otherwise it was found in the sources, in the
    model, or in another release.
    """

    id: str
    effect: str
    confirmed: bool
    evidence: str
    remedy: str


def exposures(release: Release, subjects: Sequence[AdviceSubject]) -> list[Exposure]:
    """Return the flaws of the release that can affect any of the subjects, confirmed ones first."""
    met = {condition for condition, meets in _MEETS.items() if any(map(meets, subjects))}
    if release.version < _ALTER_PARTITION:
        met.add(Condition.OLD_PROTOCOL)
    exposed = [
        Exposure(
            flaw.bug.bug_id, flaw.bug.harm_words, flaw.affected.is_confirmed(release.name), flaw.evidence, flaw.remedy
        )
        for flaw in flaws_of(release.name, release.mode)
        if flaw.bug.condition in met
    ]
    return sorted(exposed, key=lambda exposure: not exposure.confirmed)


def removed_replica_warning(release: Release, subjects: Sequence[AdviceSubject]) -> str | None:
    """Warn of ELR-REMOVED-REPLICA if a reassignment can end while the ISR is below its minimum.

    Before KAFKA-19975 that needs fewer replicas than the minimum. With that change, stopped replicas are enough.
    """
    with_elr = [subject for subject in subjects if release.can_have_elr and _has_elr(subject)]
    states = [state for subject in with_elr for state in (subject.state, subject.offsets_state) if state]
    if any(state.assigned < state.minimum for state in states):
        partition = "will have fewer replicas than min.insync.replicas"
    elif any(state.minimum > 1 for state in states) and not _awaits_every_replica(release):
        partition = "is offline or below min.insync.replicas"
    else:
        return None
    return f"never move a partition that {partition}; it can lose all its records (flaw ELR-REMOVED-REPLICA)"


def _awaits_every_replica(release: Release) -> bool:
    return all_entries()["KAFKA-19975"].releases.includes(release.name)
