"""Checks that whole Kafka has recovered, by its committed metadata.

Polls and clients miss a fenced broker without replicas, and a partition without a leader that nobody uses. The rules
are those of `liveness`, which needs the final state of each server's memory.

*EventuallyUnfenced*, *LiveBrokerEventuallyRegistered.* In virtual time only the committed registration is checked, and
not the epoch that the broker uses.

*EventuallyLeaderElected.* In virtual time it is checked only that some running KRaft controller leads, and has
committed in its epoch.

*ReassignmentEnds.* A controller ends a reassignment with the record that completes its ISR. So in virtual time, one
that has been complete for 10 s after the faults is overdue, also before the recovery period is over.
"""

from collections.abc import Iterable, Iterator, Sequence
from types import MappingProxyType
from typing import NamedTuple

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.observations import NEVER
from fencepost.checkers.core.rule import WITH_ZOOKEEPER, Rule
from fencepost.checkers.kafka.checker import BaseChecker
from fencepost.checkers.kafka.recovery.liveness import ISR, LEADER_ELECTED, REASSIGNED, UNFENCED
from fencepost.checkers.kafka.recovery.liveness_zookeeper import REGISTERED
from fencepost.checkers.state.event_index import EventIndex
from fencepost.checkers.state.majorities import lost_majority
from fencepost.checkers.state.metadata_view import MetadataView, PartitionMetadata
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import OK
from fencepost.histories.partition_names import key_of, topic_of
from fencepost.histories.text.durations import seconds

#: A longer wait would cost many seeds more than their faults do. A shorter one would blame a fix that acts later.
_COMPLETION_US = 10_000_000


class Unrecovered(NamedTuple):
    """A broker, a partition or the quorum that is out of service.

    words: a clause such as "broker 2 was still fenced".
    shown_by: the indexes of the events that show it.
    due_us: the time from which it is a violation, even if the recovery period goes on.
    """

    rule: Rule
    words: str
    node: int | None = None
    key: str | None = None
    shown_by: tuple[int, ...] = ()
    due_us: int = NEVER


class CommittedRecovery(BaseChecker):
    """Checks at the end that every broker is unfenced, and that the quorum and each partition have a live leader."""

    name = "committed-recovery"
    claim = ClaimKind.RECOVERY
    rules = (UNFENCED, REGISTERED, ISR, LEADER_ELECTED, REASSIGNED)
    due = MappingProxyType({ISR: ev.QuietEnd})
    targets = ()
    consumes = frozenset({ev.Heal.F, ev.MetadataApplied.F})  # through the shared state

    @classmethod
    def rules_on_whole_kafka(cls) -> tuple[Rule, ...]:
        return cls.rules

    def finish(self) -> Result:
        state = self.state
        heal, end = state.faults.heal, state.faults.end
        if heal is None or end is None:
            return self.not_applicable()
        is_zookeeper = self.header.mode in WITH_ZOOKEEPER and not state.metadata.is_migrated
        self.compared(REGISTERED if is_zookeeper else UNFENCED)
        self.compared(ISR)
        self.compared(LEADER_ELECTED, int(not is_zookeeper))
        self.compared(REASSIGNED, int(not is_zookeeper))
        for pending in unrecovered(state.metadata, state.timeline, self.header.brokers, is_zookeeper):
            words = f"All faults ended at {seconds(heal.time_us)}, but at {seconds(end.time_us)} {pending.words}"
            due_us = min(pending.due_us, heal.time_us + heal.quiet_us)
            if end.time_us < due_us or not self.header.recovery_checked:
                self.gap(f"{words}. The run does not show whether it recovers by {seconds(due_us)}")
            else:
                shown = (heal.index, *pending.shown_by)
                self.report(pending.rule, words, end, shown, pending.node, pending.key, cause=lost_majority(state))
        return super().finish()


def unrecovered(
    metadata: MetadataView, events: EventIndex, brokers: Iterable[int], is_zookeeper: bool
) -> Iterator[Unrecovered]:
    """Yield what is out of service at the end of a history that has a heal.

    It leaves out the brokers that a permanent fault or an operator has removed, and the partitions that wait for them.
    """
    heal = events.all(ev.Heal)[-1]
    # Without a controller, the committed metadata stays as healthy as it was.
    if not is_zookeeper and (roles := events.all(ev.RaftState)) and not _has_leader(events, roles, heal):
        yield Unrecovered(LEADER_ELECTED, "the quorum had no leader that could commit", shown_by=(roles[-1].index,))
    gone = {*heal.outside, *(() if is_zookeeper else metadata.unregistered)}
    for broker in sorted({*brokers, *metadata.brokers} - gone):
        if metadata.is_unfenced(broker):
            continue
        rule, what = (REGISTERED, "not in /brokers/ids") if is_zookeeper else (UNFENCED, "fenced")
        registrations = tuple(index for index, registered in metadata.registered.items() if broker in registered)
        yield Unrecovered(rule, f"broker {broker} was still {what}", broker, shown_by=registrations[-1:])
    for name, partition in sorted(metadata.partitions.items()):
        is_moving = not is_zookeeper and partition.leader >= 0 and (partition.adding or partition.removing)
        if is_moving and set(partition.replicas).issubset((*partition.removing, *partition.isr)):
            words = f"partition {key_of(name)} was still being reassigned to its ISR {list(partition.isr)}"
            changed = metadata.states[name][-1][0]
            since_us = max(heal.time_us, (events.last(changed + 1, ev.MetadataApplied) or heal).time_us)
            yield Unrecovered(REASSIGNED, words, None, key_of(name), (changed,), since_us + _COMPLETION_US)
        failed = sorted(gone.intersection((partition.leader, *partition.isr)))
        if (partition.leader >= 0 and not failed) or _waits_for(gone, partition):
            continue
        # In ZooKeeper mode, a topic loses its leaders before it is removed.
        created = metadata.created[partition.topic_id]
        deletions = events.all(ev.DeleteTopic, key=topic_of(name)) if is_zookeeper else ()
        if not any(
            deletion.may_act_later or (deletion.type == OK and deletion.index > created) for deletion in deletions
        ):
            words = f"partition {key_of(name)} had no leader (ISR {list(partition.isr)})"
            if partition.leader >= 0:
                state = f"leader {partition.leader}, ISR {list(partition.isr)}"
                words = f"partition {key_of(name)} ({state}) still depended on the failed brokers {failed}"
            yield Unrecovered(ISR, words, key=key_of(name), shown_by=(metadata.states[name][-1][0],))


def _has_leader(events: EventIndex, roles: Sequence[ev.RaftState], heal: ev.Heal) -> bool:
    # A leader that stays paused or isolated may never report that it has lost its role.
    last = {role.node: role for role in roles if role.node not in heal.outside}.values()
    leaders = (role for role in last if role.state == "leader" and events.following(role, ev.NodeStopped) is None)
    # A leader whose followers cannot fetch from it is elected again and again, and never becomes the active controller.
    commits = {(commit.node, commit.leader_epoch) for commit in events.all(ev.RaftHighWatermark)}
    return any((role.node, role.leader_epoch) in commits for role in leaders)


def _waits_for(gone: set[int], partition: PartitionMetadata) -> bool:
    """Whether only removed brokers could lead the partition."""
    candidates = (*partition.isr, *partition.eligible_leader_replicas, *partition.last_known_elr)
    others = (replica for replica in partition.replicas if replica not in gone)
    return not gone.isdisjoint(candidates) and not any(map(partition.may_elect, others))
