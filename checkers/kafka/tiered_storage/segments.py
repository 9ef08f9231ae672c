"""Compares the remote store with the replicas' logs.

*CommittedOffsetInSomeTier.* Example: segments with the offsets 3 to 9 and 5 to 7 expire together, and the log then
starts at 8 (KAFKA-16890).

*CommittedOffsetInSomeTier.* The highest log start offset of any replica counts, because a new leader may not know it
yet. If `__remote_log_metadata` has lost a segment's records by design, that segment is lost by design too. Whole Kafka
shows a new log start offset only later, so there a partition is checked whenever a client asks for that offset.

*TiersAgree.* LsoIsRight checks the aborted transactions of the same responses.

*CopiedBeforeLocalDeletion.* Example: after an unclean election, the remote store has other records at the offsets 4 to
7. The new leader assumes that its own records at those offsets were copied (KAFKA-15241).

*LogStartSurvivesRestart.* Records that it deleted before the topic was tiered may come back, unless the replica has
closed its log in a clean shutdown, or has had the time for a checkpoint.

*RebuiltFollowerMatchesLeader.* LogStateMatchesLog then compares the follower's epochs and producers with that log.
"""

from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import GUARANTEE, INTACT_RECORDS, KRAFT, MECHANISM, Layer, Rule, RuleKind
from fencepost.checkers.kafka.checker import BaseChecker
from fencepost.checkers.kafka.derived.log_transactions import LogTransactions
from fencepost.checkers.policy.causes import NO_CAUSE, NOT_OBSERVED, Cause
from fencepost.checkers.state import exemptions
from fencepost.checkers.state.partition_ledger import PartitionLedger
from fencepost.checkers.state.remote_tier import RemoteTier
from fencepost.checkers.state.replica_logs import ReplicaLog
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.header import Header
from fencepost.histories.offset_ranges import offsets_words
from fencepost.histories.text.durations import seconds
from fencepost.histories.tiered_storage import SegmentState


def tiering_rule(name: str, statement: str, kind: RuleKind = GUARANTEE, refutes: tuple[ClaimKind, ...] = ()) -> Rule:
    """Return a rule of tiered storage. Each rests on the records of the metadata topic."""
    return Rule(name, statement, "KIP-405", (KRAFT,), INTACT_RECORDS, kind, layer=Layer.REPLICATION, refutes=refutes)


IN_SOME_TIER = tiering_rule(
    "CommittedOffsetInSomeTier",
    "Each committed offset from the log start on is in the leader's local log, or in a finished remote segment.",
    refutes=(ClaimKind.ACKNOWLEDGED_RECORDS,),
)
AGREE = tiering_rule(
    "TiersAgree",
    "A read from the remote store returns the records that the leader's log had.",
    refutes=(ClaimKind.ACKNOWLEDGED_RECORDS,),
)
START_SURVIVES = tiering_rule(
    "LogStartSurvivesRestart", "A restart does not lower the start of a tiered log.", kind=MECHANISM
)
ONLY_STABLE = tiering_rule(
    "OnlyStableOffsetsCopied", "A leader copies nothing above its last stable offset.", kind=MECHANISM
)
COPIED_FIRST = tiering_rule(
    "CopiedBeforeLocalDeletion",
    "Above the log start, a replica deletes only records whose copy has finished.",
    kind=MECHANISM,
)
REBUILT = tiering_rule(
    "RebuiltFollowerMatchesLeader", "A follower is rebuilt only from a segment of its leader's log.", kind=MECHANISM
)


class RemoteSegments(BaseChecker):
    """Checks each copy, deletion and read of a remote segment against the replicas' logs."""

    name = "remote-segments"
    claim = ClaimKind.REPLICATED_LOGS
    rules = (IN_SOME_TIER, AGREE, START_SURVIVES, ONLY_STABLE, COPIED_FIRST, REBUILT)
    tapped_rules = partial_rules = (IN_SOME_TIER,)
    due = MappingProxyType(
        {
            IN_SOME_TIER: ev.SegmentDeleted,
            AGREE: ev.RemoteRead,
            ONLY_STABLE: ev.SegmentCopying,
            COPIED_FIRST: ev.LocalLogStart,
        }
    )

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        self._tier = RemoteTier(header, state)
        self._transactions = LogTransactions()
        #: The local start of each log before the current event.
        self._local_starts: dict[ReplicaLog, int] = {}

    @classmethod
    def is_wanted(cls, header: Header) -> bool:
        return header.has_simulated_store

    def finish(self) -> Result:
        if self.header.is_tapped and not self.state.timeline.all(ev.LocalLogStart):
            self.gap(
                "no segment moved to the remote store; raise --duration, or lower segment.ms and local.retention.ms"
            )
        return super().finish()

    def _replica(self, event: ev.ReplicaEvent) -> tuple[PartitionLedger, ReplicaLog]:
        partition = self.state.ledger.of(event)
        return partition, partition.replica(event.node)

    def _is_deleted(self, rule: Rule, event: ev.ReplicaEvent | ev.SegmentDeleted) -> bool:
        """Whether the event's topic may be in deletion. If so, the check counts as skipped.

        The leader of a deleted topic deletes all its segments, perhaps before the other replicas know.
        """
        partition = self.state.ledger.of(event)
        return self.is_exempt(rule, exemptions.deleted_topic(self.state, partition.name), event, partition.topic)

    def _report(
        self, rule: Rule, event: ev.ReplicaEvent, what: str, against: Event | None = None, cause: Cause = NO_CAUSE
    ) -> None:
        if rule in (IN_SOME_TIER, COPIED_FIRST) and self._is_deleted(rule, event):
            return
        if self.is_new(rule, event.node, event.key, cause.reason):
            message = f"At {seconds(event.time_us)} replica {event.node} of {event.key} {what}"
            self.report(rule, message, event, cause=cause, against=against)

    @handles()
    def _on_append(self, event: ev.LogAppend) -> None:
        _, log = self._replica(event)
        self._local_starts[log] = log.local_start
        if event.is_of_transaction:
            self._transactions.note(event, log)

    @handles()
    def _on_copying(self, event: ev.SegmentCopying) -> None:
        self.compared(ONLY_STABLE)
        stable = self._transactions.highest_stable_offset(event.key, self._replica(event)[1])
        if event.end_offset > stable:
            self._report(ONLY_STABLE, event, f"copied {_offsets(event)}, but its last stable offset was {stable}")

    @handles()
    def _on_local_deletion(self, event: ev.LocalLogStart) -> None:
        self.compared(COPIED_FIRST)
        partition, log = self._replica(event)
        first = max(self._local_starts.get(log, 0), _highest_start(partition, event))
        self._local_starts[log] = log.local_start
        missing = self._tier.first_uncopied(partition, log, first)
        if missing < event.local_start_offset:
            what = f"deleted its local records below offset {event.local_start_offset}"
            self._report(COPIED_FIRST, event, f"{what}, but no finished remote segment has {log.entries[missing]}")

    @handles()
    def _on_remote_deletion(self, event: ev.SegmentDeleted) -> None:
        self.compared(IN_SOME_TIER)
        if self.header.is_tapped:
            self.withdraw(IN_SOME_TIER, NOT_OBSERVED)
            return
        partition = self.state.ledger.of(event)
        copy = partition.copies[event.segment]
        start = _highest_start(partition, event)
        is_needed = event.end_offset > start and self._tier.has_reached(copy, SegmentState.COPY_FINISHED)
        if is_needed and not self._is_deleted(IN_SOME_TIER, event):
            what = f"At {seconds(event.time_us)} broker {event.broker} deleted {_offsets(event)} of {event.key}"
            message = f"{what} from the remote store, but the log starts at offset {start}"
            self.report(IN_SOME_TIER, message, event, node=event.broker, against=copy.begun)

    @handles()
    def _on_log_start(self, event: ev.LogStart) -> None:
        if self.header.is_tapped or event.why != "remote":
            return
        self.compared(IN_SOME_TIER)
        partition, log = self._replica(event)
        start = _highest_start(partition, event)
        if event.log_start_offset > start:
            copies = self._tier.copies_at(partition, log, event.log_start_offset - 1)
            causes = [self._tier.why_forgotten(copy, SegmentState.COPY_FINISHED) for copy in copies]
            cause = causes[0] if causes and NO_CAUSE not in causes else NO_CAUSE
            what = f"gave up {offsets_words(start, event.log_start_offset)}, which had not expired"
            self._report(IN_SOME_TIER, event, f"found a gap in the remote segments and {what}", cause=cause)

    @handles()
    def _on_final_state(self, event: ev.LocalSegments) -> None:
        self.compared(IN_SOME_TIER)
        partition, log = self._replica(event)
        missing = self._tier.first_uncopied(partition, log, _highest_start(partition, event))
        if missing < event.local_start_offset:
            what = f"led with a local log from offset {event.local_start_offset}"
            self._report(IN_SOME_TIER, event, f"{what}, but no finished remote segment has offset {missing}")

    @handles()
    def _on_read(self, event: ev.RemoteRead) -> None:
        self.compared(AGREE)
        partition, log = self._replica(event)
        copy = partition.copies[event.segment]
        own = [entry.record for entry in log.entries[event.start_offset : event.end_offset]]
        if event.end_offset > copy.offsets_shared_with(log).stop or not _are_named(own, event):
            served = list(event.records[:4])
            what = f"served {_offsets(event)} from the remote store as {served}, but its log had {own[:4]}"
            self._report(AGREE, event, what, copy.begun)

    @handles()
    def _on_opened(self, event: ev.LogOpened) -> None:
        partition, log = self._replica(event)
        if partition.copies:
            self.compared(START_SURVIVES)
            if event.log_start_offset < log.former_start and not self._may_lack_checkpoint(event):
                what = f"opened a log that starts at {event.log_start_offset}, but it had started at {log.former_start}"
                deletion = self.state.timeline.last(event.index, ev.LogStart, node=event.node, key=event.key)
                self._report(START_SURVIVES, event, what, deletion)

    def _may_lack_checkpoint(self, event: ev.LogOpened) -> bool:
        timeline = self.state.timeline
        last = timeline.last(event.index, ev.LogOpened, ev.ReplicaStopped, node=event.node, key=event.key)
        closed = timeline.following(last, ev.NodeStopped) if isinstance(last, ev.LogOpened) else last
        return closed is not None and self.is_exempt(
            START_SURVIVES, exemptions.unwritten_log_start(self.state, event, closed), event, began=closed
        )

    @handles()
    def _on_reset(self, event: ev.LogReset) -> None:
        if event.segment is None:
            return
        self.compared(REBUILT)
        partition, log = self._replica(event)
        last = log.entries[-1]
        # The leader may have lost its log since it answered. It has had what it began with, and what it wrote.
        starts = (start for start in partition.starts if start.epoch == event.leader_epoch)
        is_of_leader = last.epoch == event.leader_epoch or any(start.holds(last) for start in starts)
        if log.end != event.end_offset or not is_of_leader:
            what = f"went on at offset {event.end_offset} with the state of a remote segment after {last}"
            against = partition.copies[event.segment].begun
            self._report(REBUILT, event, f"{what}, which is not that of its leader, broker {event.leader}", against)


def _highest_start(partition: PartitionLedger, event: Event) -> int:
    """Return the highest log start offset that any replica has had before the event."""
    return next((start.log_start_offset for start in reversed(partition.expiries) if start.index < event.index), 0)


def _are_named(records: list[str], read: ev.RemoteRead) -> bool:
    """Whether a remote read names exactly these records, or their batches.

    A real client's batch has one name, and its records are `<name>#0`, `<name>#1` and so on.
    """
    batches = [record.removesuffix("#0") for record in records if "#" not in record or record.endswith("#0")]
    return list(read.records) in (records, batches)


def _offsets(event: ev.SegmentCopying | ev.SegmentDeleted | ev.RemoteRead) -> str:
    return offsets_words(event.start_offset, event.end_offset)
