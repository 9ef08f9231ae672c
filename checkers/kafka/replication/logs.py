"""Compares the logs of a partition's replicas. The rules are named as in the published TLA+ specifications.

The logs come from the ledger. Two logs agree up to an offset exactly if they hold the same entry object there, so one
`is` compares two prefixes. A log's `outstanding` disk faults are those after which it has not yet grown back to its
former end. A *fork* is a range of offsets at which replicas may differ, because a leader lost them and resumed its
epoch. `withdraw` counts a check as not made, with the reason.

*WeakIsr.* Example: leader 1 has the high watermark 10 and the ISR {1, 2}, but the log of replica 2 ends at 9. When the
high watermark moves, the members of the maximal ISR are checked too (KIP-497).

*StrongIsr.* This is checked for the leader of the current epoch. The check waits while that leader knows a newer ISR
than the controllers have reported.

*LeaderCandidateCompleteness.* It covers ISR members and eligible leader replicas. Example: the ISR {1, 2} has committed
"p1-7" at offset 9. The controller has added replica 3, whose log ends at 9, but the leader does not wait for it.

*MonotonicHighWatermark.* A follower's high watermark may decrease until its first successful fetch in an epoch. A
truncation can lower it, and the first fetch sets it to the leader's, which may lag.

*WeakIsr*, *StrongIsr*, *LeaderCandidateCompleteness*, *LogMatching.* These are exempt:

- A replica that lost records in a disk fault, until it has fetched them again or has left the ISR. A broker that
  registers again leaves the controller's committed ISR, unless it is the last member.
- A replica whose deletion was requested, or that has no log. NamedStateExists checks whether it must have one.
- The offsets that a ZooKeeper-mode leader lost before it resumed its epoch, in a restart that the controller missed.
  NoEpochResumedWithLoss reports that once, except in a history of an earlier release. All other offsets are compared.
- A replica that was reassigned and is still listed by a replaced leader. Its broker has deleted the log, and starts
  with an empty one if the replica is assigned to it again.
- Records at the end of a truncated log that the replica had already compacted away or deleted.
- Records whose loss is already recorded. A replica may keep them only until it follows the leader that lacks them.

The logs are compared when a high watermark or an ISR changes, when a leader starts, and when a log shrinks.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.details import Details
from fencepost.checkers.core.findings import Offsets
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import INTACT_RECORDS, MECHANISM, MESSAGES_AND_FILES, WITH_ZOOKEEPER, Layer, Rule
from fencepost.checkers.kafka.checker import BaseChecker
from fencepost.checkers.policy.causes import NO_CAUSE, NOT_OBSERVED, Cause
from fencepost.checkers.state import exemptions
from fencepost.checkers.state.event_index import NOW
from fencepost.checkers.state.partition_ledger import LeaderView, PartitionLedger
from fencepost.checkers.state.replica_logs import LogEntry, ReplicaLog, first_difference
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.header import Header
from fencepost.histories.text.durations import seconds

WEAK = Rule(
    "WeakIsr",
    "Every replica that a leader counts as in sync has the leader's log up to the high watermark.",
    "TLA+",
    assumes=INTACT_RECORDS,
    kind=MECHANISM,
    layer=Layer.REPLICATION,
)
STRONG = Rule(
    "StrongIsr",
    "Every member of the controller's committed ISR has the current leader's log up to the high watermark.",
    "TLA+",
    assumes=INTACT_RECORDS,
    kind=MECHANISM,
    layer=Layer.REPLICATION,
    evidence=MESSAGES_AND_FILES,
)
CANDIDATES = Rule(
    "LeaderCandidateCompleteness",
    "Every replica that can be elected cleanly has all committed records.",
    "TLA+",
    assumes=INTACT_RECORDS,
    kind=MECHANISM,
    layer=Layer.REPLICATION,
    evidence=MESSAGES_AND_FILES,
)
MATCHING = Rule(
    "LogMatching",
    "Two replicas of a partition have the same records below both of their high watermarks.",
    "KIP-101",
    assumes=INTACT_RECORDS,
    layer=Layer.REPLICATION,
    refutes=(ClaimKind.ACKNOWLEDGED_RECORDS,),
    evidence=MESSAGES_AND_FILES,
)
RESUMED = Rule(
    "NoEpochResumedWithLoss",
    "A leader that has lost records in a restart that no controller noticed does not resume its epoch.",
    "KIP-101",
    modes=WITH_ZOOKEEPER,
    assumes=INTACT_RECORDS,
    kind=MECHANISM,
    layer=Layer.REPLICATION,
    evidence=MESSAGES_AND_FILES,
)
MONOTONIC = Rule(
    "MonotonicHighWatermark",
    "Within a leader epoch, a partition's high watermark never decreases on the leader, or on a follower after its "
    "first fetch.",
    "TLA+",
    assumes=INTACT_RECORDS,
    kind=MECHANISM,
    layer=Layer.REPLICATION,
    evidence=MESSAGES_AND_FILES,
)


#: How far a replica is in its epoch. A follower's high watermark may decrease until the last phase.
_STARTED, _APPENDED, _MONOTONIC = range(3)


@dataclass(slots=True)
class _LastHighWatermark:
    """The last high watermark of a replica in an epoch."""

    epoch: int
    value: int
    event: int
    phase: int


class Replication(BaseChecker):
    """Checks that the replicas' logs match, and that ISR members and electable replicas have the committed records.

    Two logs are compared in constant time, so the cost of an event grows with the number of replicas.
    """

    name = "replication"
    claim = ClaimKind.REPLICATED_LOGS
    rules = (WEAK, STRONG, CANDIDATES, MATCHING, RESUMED, MONOTONIC)
    due = MappingProxyType({WEAK: ev.LeaderStart})
    is_local = True
    needs = frozenset({"log-append", "log-truncate", "leader-start", "high-watermark", "metadata-applied"})

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        self._high_watermarks: dict[tuple[str, int], _LastHighWatermark] = {}

    # --- events ---------------------------------------------------------------------------------------------------

    @handles()
    def _high_watermark(self, event: ev.HighWatermark) -> None:
        partition, node = self.state.ledger.of(event), event.node
        leads = event.role == "leader"
        self._monotonic(partition, event, node, leads)
        self._matching(partition, partition.replicas.get(node) or partition.replica(node), event)
        if leads and (leader := partition.leaders.get(node)) is not None:
            self._check_leader(partition, leader, event)
            for member in leader.maximal:
                if member not in leader.isr:
                    self.compared(WEAK)
                    self._check_member(WEAK, partition, leader, member, event, pending=True)
            self._check_candidates(partition, event)

    @handles()
    def _leader_start(self, event: ev.LeaderStart) -> None:
        partition = self.state.ledger.of(event)
        leader = partition.leaders[event.node]
        if (self.header.is_witnessed or self.header.is_tapped) and self.header.mode in RESUMED.modes:
            self._check_resumption(partition, event)
        if partition.starts[-1].resumed:
            # The leader restarts from its checkpointed high watermark. Followers copy it within the same epoch.
            for replica in partition.replicas:
                self._high_watermarks.pop((partition.name, replica), None)
        self._high_watermarks[(partition.name, event.node)] = _LastHighWatermark(
            leader.epoch, leader.high_watermark, event.index, _MONOTONIC
        )
        self._check_leader(partition, leader, event)
        self._check_candidates(partition, event)

    def _check_resumption(self, partition: PartitionLedger, event: ev.LeaderStart) -> None:
        self.compared(RESUMED)
        if partition.forks and (fork := partition.forks[-1]).start is partition.starts[-1] and fork.offsets:
            message = (
                f"At {seconds(event.time_us)} broker {event.node} resumed leader epoch {event.leader_epoch} of "
                f"{event.key}, although it had lost the offsets {fork.offsets.start} to {fork.offsets.stop - 1}. "
                "Followers cannot notice that, and may keep other records there"
            )
            self.report(RESUMED, message, event, [fault.event for fault in partition.replica(event.node).outstanding])

    @handles()
    def _isr_changed(self, event: ev.IsrChanged) -> None:
        partition = self.state.ledger.of(event)
        leader = partition.leaders.get(event.node)
        if leader is not None:
            self._check_leader(partition, leader, event)
            self._check_candidates(partition, event)

    @handles()
    def _log_append(self, event: ev.LogAppend) -> None:
        last = self._high_watermarks.get((self.state.ledger.of(event).name, event.node))
        if last is not None and last.phase == _STARTED:
            last.phase = _APPENDED

    @handles()
    def _shrunk(self, event: ev.LogTruncate | ev.LogOpened) -> None:
        partition = self.state.ledger.of(event)
        self._high_watermarks.pop((partition.name, event.node), None)
        for leader in partition.leaders.values():
            if leader.running and leader.node != event.node:
                self.compared(WEAK)
                self._check_member(WEAK, partition, leader, event.node, event)
        self._check_strong(partition, event)
        self._check_candidates(partition, event)

    @handles()
    def _disk_lost(self, event: ev.DiskLost) -> None:
        self._high_watermarks.pop((event.key, event.node), None)

    @handles()
    def _forget(self, event: ev.FollowerStart | ev.ReplicaStopped) -> None:
        self._high_watermarks.pop((self.state.ledger.of(event).name, event.node), None)

    @handles()
    def _metadata_applied(self, event: ev.MetadataApplied) -> None:
        changes = self.state.metadata.changes
        if changes is None:
            return
        names = dict.fromkeys(change.partition for change in changes.partitions)
        for name in names:
            partition = self.state.ledger.partitions.get(name)
            if partition is not None:
                self._check_strong(partition, event)
                self._check_candidates(partition, event)

    # --- high watermarks ------------------------------------------------------------------------------------------

    def _monotonic(self, partition: PartitionLedger, event: ev.HighWatermark, node: int, leads: bool) -> None:
        value, epoch = event.high_watermark, event.leader_epoch
        key = (partition.name, node)
        last = self._high_watermarks.get(key)
        if last is None or last.epoch != epoch:
            phase = _MONOTONIC if leads else _STARTED
            self._high_watermarks[key] = _LastHighWatermark(epoch, value, event.index, phase)
            return
        self.compared(MONOTONIC)
        if last.phase == _MONOTONIC and value < last.value:
            fork = partition.fork_at(last.value - 1)
            role = "the leader" if leads else "a follower"
            self.report(
                MONOTONIC,
                f"The high watermark of broker {node}, {role} of {partition.key} in epoch {epoch}, "
                f"decreased from {last.value} to {value} at {seconds(event.time_us)}",
                event,
                (last.event,),
                node,
                partition.key,
                cause=NO_CAUSE if fork is None else fork.consequence(),
            )
        if last.phase == _APPENDED:
            last.phase = _MONOTONIC
        last.value, last.event = value, event.index

    def _matching(self, partition: PartitionLedger, log: ReplicaLog, event: Event) -> None:
        if log.high_watermark is None:
            return
        self.compared(MATCHING, len(partition.replicas) - 1)
        for other in partition.replicas.values():
            if other is log or other.high_watermark is None or other.agrees_with(log):
                continue
            end = min(log.high_watermark, other.high_watermark, len(log.entries), len(other.entries))
            if end <= 0 or log.entries[end - 1] is other.entries[end - 1]:
                continue
            offset, cause = _difference(partition, log, other, end)
            mine, theirs = log.entries[offset], other.entries[offset]
            kept = exemptions.untruncated_loss(self.state, partition, (log, other), offset, event)
            if cause is NO_CAUSE and self.is_exempt(MATCHING, kept, event, partition.key):
                continue
            if self.is_new(MATCHING, partition, cause.reason or (log.node, other.node, mine.epoch)):
                self.report(
                    MATCHING,
                    f"Two replicas of {partition.key} differ below their high watermarks "
                    f"({log.high_watermark} and {other.high_watermark}). Replica {log.node} has {mine}, but replica "
                    f"{other.node} has {theirs}",
                    event,
                    node=log.node,
                    key=partition.key,
                    cause=cause,
                    against=self.state.timeline.last(NOW, ev.HighWatermark, node=other.node, key=partition.key),
                    offsets=Offsets(offset, offset, min(mine.epoch, theirs.epoch)),
                )

    # --- in-sync replicas -----------------------------------------------------------------------------------------

    def _check_leader(self, partition: PartitionLedger, leader: LeaderView, event: Event) -> None:
        self.compared(WEAK, len(leader.isr))
        for member in _behind(partition, leader, leader.isr):
            self._check_member(WEAK, partition, leader, member, event)
        self._check_strong(partition, event)

    def _check_strong(self, partition: PartitionLedger, event: Event) -> None:
        """Compare the leader of the current epoch with each member of the controller's committed ISR."""
        state = self.state.metadata.partitions.get(partition.name)
        if state is None:
            return
        for leader in partition.leaders_in(state.leader_epoch, state.partition_epoch):
            self.compared(STRONG, len(state.isr))
            for member in _behind(partition, leader, state.isr):
                self._check_member(STRONG, partition, leader, member, event)

    def _check_member(
        self,
        rule: Rule,
        partition: PartitionLedger,
        leader: LeaderView,
        member: int,
        event: Event,
        pending: bool = False,
    ) -> None:
        """Check that a member has the leader's log up to the leader's high watermark."""
        if member == leader.node or (rule is WEAK and not pending and member not in leader.isr):
            return
        theirs, ours = partition.replica(member), partition.replica(leader.node)
        end = min(leader.high_watermark, len(ours.entries))
        if end <= 0 or theirs.holds(ours.entries[end - 1]):
            return
        if self._is_being_deleted(rule, partition, theirs, event):
            return
        if not theirs.hosted:
            self.withdraw(rule, NOT_OBSERVED)
            return
        if self.is_exempt(
            rule, exemptions.reassigned_replica(self.state, partition, leader, theirs, event), event, member
        ):
            return
        if self.is_exempt(rule, exemptions.lost_tail(theirs, event, leader if rule is WEAK else None), event, member):
            return
        offset, cause = _difference(partition, ours, theirs, end)
        while offset < end and theirs.ends_before_removed(ours.entries[offset]):
            offset += 1
        if offset >= end:
            return
        entry = ours.entries[offset]
        held = theirs.entries[offset] if offset < theirs.end else None
        lost = exemptions.lost_records(self.state, partition, (entry,), event)
        if cause is NO_CAUSE and self.is_exempt(rule, lost, event, partition.key):
            return
        if not self.is_new(rule, partition, cause.reason or (leader.node, member, leader.epoch)):
            return
        isr = "the leader's ISR" if rule == WEAK else "the controller's committed ISR"
        difference = f"its log ends at offset {theirs.end}" if held is None else f"it has {held}"
        self.report(
            rule,
            f"Broker {leader.node} leads {partition.key} in epoch {leader.epoch} and has {entry} below its high "
            f"watermark {leader.high_watermark}. Replica {member} is in {isr} at {seconds(event.time_us)}, but "
            f"{difference}",
            event,
            (leader.event,),
            leader.node,
            partition.key,
            cause=cause,
            details=Details(nodes=(member,)),
            offsets=Offsets(offset, offset, min(entry.epoch, (held or entry).epoch)),
        )

    def _is_being_deleted(self, rule: Rule, partition: PartitionLedger, log: ReplicaLog, event: Event) -> bool:
        """In ZooKeeper mode, a broker may host the replica again, empty, after an interrupted deletion."""
        created = self.state.metadata.created.get(partition.topic_id, 0)
        deletions = exemptions.deleted_topic(self.state, partition.name, created)
        return log.deleted and self.is_exempt(rule, deletions, event, partition.topic)

    def _check_candidates(self, partition: PartitionLedger, event: Event) -> None:
        """Check that every electable replica has all committed records."""
        state = self.state.metadata.partitions.get(partition.name)
        if state is None or not (partition.committed or partition.acknowledged_only):
            return
        members: Sequence[int] = state.isr + state.eligible_leader_replicas
        self.compared(CANDIDATES, len(members))
        # For speed: a replica with the last committed record has them all. That is not enough if some records were
        # acknowledged without being below the newest leader's high watermark (`acknowledged_only`).
        if not partition.acknowledged_only and not (members := partition.without(partition.committed[-1], members)):
            return
        incomplete = [node for node in members if self._lacks(partition, node, event)]
        if not incomplete or self.state.ledger.is_unsettled(partition):
            return
        for node in incomplete:
            log = partition.replica(node)
            missing = [
                entry
                for entry in partition.missing(log)
                if partition.fork_behind(entry, log.entries) is None
                and self.state.ledger.is_required(partition, entry, event)
            ]
            lost = exemptions.lost_or_forked(self.state, partition, log, event)
            if missing or not self.is_exempt(CANDIDATES, lost, event, partition.key):
                missing = missing or partition.missing(log)
                if self.is_new(CANDIDATES, partition, node, -1, missing[0].offset):
                    self._report_candidate(partition, node, missing, event)

    def _report_candidate(self, partition: PartitionLedger, node: int, missing: list[LogEntry], event: Event) -> None:
        log, entry = partition.replica(node), missing[0]
        committed = partition.committed_by(entry)
        # If the replica still has a lost record at this offset, that loss is the cause of the finding, as in StrongIsr.
        held = log.entries[entry.offset] if entry.offset < log.end else entry
        self.report(
            CANDIDATES,
            f"Replica {node} of {partition.key} can be elected at {seconds(event.time_us)}, because it is "
            f"in the controller's committed ISR or is an eligible leader replica. But it lacks {len(missing)} "
            f"committed {'record' if len(missing) == 1 else 'records'}, starting with {entry}. Its log ends at offset "
            f"{log.end}",
            event,
            () if committed is None else (committed,),
            node,
            partition.key,
            offsets=Offsets(entry.offset, entry.offset, min(entry.epoch, held.epoch)),
        )

    def _lacks(self, partition: PartitionLedger, node: int, event: Event) -> bool:
        """Whether a replica lacks committed records and is not exempt. An exemption is counted as not checked."""
        log = partition.replica(node)
        if all(map(log.ends_before_removed, partition.missing(log))):
            return False
        if not log.hosted:
            self.withdraw(CANDIDATES, NOT_OBSERVED)
            return False
        is_refetching = self.is_exempt(CANDIDATES, exemptions.lost_tail(log, event), event, node)
        return not (is_refetching or self._is_being_deleted(CANDIDATES, partition, log, event))


def _difference(partition: PartitionLedger, one: ReplicaLog, other: ReplicaLog, end: int) -> tuple[int, Cause]:
    """Return an offset at which two logs differ, and the cause that explains the difference, if any.

    If a `Fork` explains every difference below `end`, that is the first difference with the fork as its cause.
    Otherwise it is the first unexplained difference, with `NO_CAUSE`.
    """
    first = first_difference(one.entries, other.entries)
    fork = partition.fork_at(first)
    if fork is None:
        return first, NO_CAUSE
    unexplained = (entry.offset for entry in one.entries[first:end] if not partition.fork_behind(entry, other.entries))
    offset = next(unexplained, None)
    return (first, fork.consequence()) if offset is None else (offset, NO_CAUSE)


def _behind(partition: PartitionLedger, leader: LeaderView, members: Sequence[int]) -> Sequence[int]:
    """Return the members that may lack a record below the leader's high watermark."""
    entries, end = partition.replicas[leader.node].entries, leader.high_watermark
    return partition.without(entries[end - 1], members) if 0 < end <= len(entries) else members
