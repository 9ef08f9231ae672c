"""Checks that tiered storage does its work after the faults.

*TieringCatchesUp.* Example: a copier gives up after its first failed upload, and the disk fills up. The rule is checked
at the end, for the segments that were closed and stable when the cluster had recovered. A leader gets two rounds of
each task from then on. ReassignmentEnds checks that new replicas catch up. The history has no ages or sizes of a
real client's records, so only their copies are checked.

*NoOrphanedSegment.* Example: an upload succeeds without an answer, and the broker marks it as deleted without asking
the remote store. An unfinished copy is no orphan while its metadata remains, because it expires with the others.
"""

from typing import NamedTuple

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import MECHANISM
from fencepost.checkers.kafka.deadlines import RecoveryChecker
from fencepost.checkers.kafka.derived.log_transactions import LogTransactions
from fencepost.checkers.kafka.tiered_storage.segments import tiering_rule
from fencepost.checkers.policy.causes import NO_CAUSE, NOT_OBSERVED
from fencepost.checkers.state.partition_ledger import PartitionLedger, RemoteCopy
from fencepost.checkers.state.remote_tier import RemoteTier
from fencepost.checkers.state.replica_logs import LogEntry, ReplicaLog
from fencepost.checkers.state.settings import (
    LOCAL_RETENTION_BYTES,
    LOCAL_RETENTION_TIME,
    RETENTION_BYTES,
    RETENTION_TIME,
    TopicSetting,
)
from fencepost.checkers.state.shared import SharedState
from fencepost.checkers.state.survivors import Survivors
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.header import Header
from fencepost.histories.offset_ranges import offsets_words
from fencepost.histories.tiered_storage import AS_WHOLE_LOG, CATCH_UP_ROUNDS, REMOTE_METADATA_TOPIC, SegmentState

CATCHES_UP = tiering_rule(
    "TieringCatchesUp", "After the faults, a leader copies its closed segments, and both tiers delete what has expired."
)
NO_ORPHAN = tiering_rule(
    "NoOrphanedSegment", "The metadata topic lists each segment that the remote store has.", kind=MECHANISM
)


class _Offsets(NamedTuple):
    """The start, stable and end offsets of a log at the time when the cluster had recovered."""

    start: int = 0
    stable: int = 0
    end: int = 0


class TieringProgress(RecoveryChecker):
    """Checks that tiered storage goes on with its work after the faults.

    Compares each leader's segments at the end with its log at the recovery.
    """

    name = "tiering-progress"
    claim = ClaimKind.RECOVERY
    rules = (CATCHES_UP, NO_ORPHAN)

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        self._tier = RemoteTier(header, state)
        self._transactions = LogTransactions()
        #: The mark `recovered`, or else an early event in the second half of the recovery period.
        self._recovery: Event | None = None
        self._offsets: dict[ReplicaLog, _Offsets] = {}

    @classmethod
    def is_wanted(cls, header: Header) -> bool:
        return header.has_simulated_store

    @handles()
    def _on_append(self, event: ev.LogAppend) -> None:
        if event.is_of_transaction:
            self._transactions.note(event, self.state.ledger.of(event).replica(event.node))

    @handles()
    def _on_activity(self, event: ev.MetadataApplied | ev.HighWatermark) -> None:
        late_us = self.state.faults.late_us
        if self._recovery is None and late_us is not None and event.time_us >= late_us:
            self._note_offsets(event)

    @handles()
    def _on_recovered(self, event: ev.Recovered) -> None:
        self._note_offsets(event)

    def _note_offsets(self, event: Event) -> None:
        self._recovery = event
        self._offsets = {
            log: _Offsets(log.start, self._transactions.highest_stable_offset(partition.key, log), log.end)
            for partition in self.state.ledger.partitions.values()
            for log in partition.replicas.values()
        }

    @handles()
    def _on_end(self, end: ev.QuietEnd) -> None:
        if self._recovery is None and self.state.faults.late_us is not None:
            self._note_offsets(end._replace(time_us=self.state.faults.late_us))  # No log has changed since then.
        for partition in self.state.ledger.partitions.values():
            for copy in partition.copies.values():
                if copy.is_stored:
                    self._check_listed(copy)
        for local in self.state.timeline.all(ev.LocalSegments):
            if self._recovery is None:
                self.skip(CATCHES_UP, NOT_OBSERVED)
            else:
                self._check_leader(local, self._recovery)

    def _check_listed(self, copy: RemoteCopy) -> None:
        self.compared(NO_ORPHAN)
        tier = self._tier
        cause = tier.why_forgotten(copy, SegmentState.COPY_STARTED)
        if tier.has_reached(copy, SegmentState.DELETE_FINISHED):
            cause = NO_CAUSE
        elif tier.has_reached(copy, SegmentState.COPY_STARTED) and cause == NO_CAUSE:
            return
        what = f"the remote store has {_words(copy)}, but the metadata topic does not list it"
        if self.is_new(copy.begun.key, cause):
            self.report_unrecovered(NO_ORPHAN, what, copy.begun.index, key=copy.begun.key, cause=cause)

    def _due_us(self, local: ev.LocalSegments, recovery: Event) -> int:
        timing = self.header.timing
        keys = local.key, self._tier.metadata_key(local.key)
        elections = [self.state.timeline.last(local.index, ev.LeaderStart, key=key) for key in keys]
        # A new leader knows its high watermark once its followers have fetched.
        fetch_us = timing["replica_fetch_wait_max_us"] + timing["replica_fetch_backoff_us"]
        since_us = max(
            recovery.time_us,
            self.state.faults.healthy_since((local.node,)) + timing["log_initial_task_delay_us"],
            *(election.time_us + fetch_us for election in elections if election is not None),
        )
        return since_us + CATCH_UP_ROUNDS * (
            timing["remote_task_interval_us"] + timing["log_retention_check_interval_us"]
        )

    def _check_leader(self, local: ev.LocalSegments, recovery: Event) -> None:
        self.compared(CATCHES_UP)
        partition = self.state.ledger.of(local)
        what = self._local_backlog(partition, local, recovery) or self._remote_backlog(partition, local, recovery)
        wait_us = self._due_us(local, recovery) - recovery.time_us
        if what is not None and not self.is_recent(CATCHES_UP, local.key, recovery, wait_us):
            metadata_key = self._tier.metadata_key(local.key)
            needed = metadata_key if metadata_key in self.state.ledger.named else REMOTE_METADATA_TOPIC
            cause = Survivors(self.header, self.state).unavailable(needed)
            self.report_unrecovered(CATCHES_UP, what, local.index, node=local.node, key=local.key, cause=cause)

    def _limit(self, local: ev.LocalSegments, recovery: Event, *settings: TopicSetting) -> int | None:
        """Return a setting's highest value since the recovery, or None for no limit.

        A second setting is the fallback for the value -2, as retention.ms is for local.retention.ms.
        """
        values = self.state.settings.numbers(local.node, self.state.ledger.of(local).name, settings[0], recovery.index)
        if settings[1:] and values[-1] <= AS_WHOLE_LOG * (1000 if settings[0].timing else 1):
            return self._limit(local, recovery, *settings[1:])
        return None if values[0] < 0 else values[-1]

    def _local_backlog(self, partition: PartitionLedger, local: ev.LocalSegments, recovery: Event) -> str | None:
        log = partition.replica(local.node)
        then = self._offsets.get(log, _Offsets())
        closed = [end for end in local.end_offsets if end <= then.stable and end < then.end]
        if not closed:
            return None
        uncopied = self._tier.first_uncopied(partition, log, local.local_start_offset)
        if uncopied < closed[-1]:
            return f"broker {local.node} has not copied offset {uncopied} of {local.key}, whose segment is closed"
        limit_us = self._limit(local, recovery, LOCAL_RETENTION_TIME, RETENTION_TIME)
        limit_bytes = self._limit(local, recovery, LOCAL_RETENTION_BYTES, RETENTION_BYTES)
        oldest = log.entries[max(log.start, log.local_start) : closed[0]]
        rest_bytes = self.state.appends.size_bytes(partition, log, range(closed[0], closed[-1]))
        is_too_old = limit_us is not None and self._is_older(oldest, limit_us, local, recovery)
        is_too_large = limit_bytes is not None and (rest_bytes or 0) >= limit_bytes
        if is_too_old or is_too_large:
            return f"broker {local.node} still has offset {closed[0] - 1} of {local.key}, beyond its local retention"
        return None

    def _remote_backlog(self, partition: PartitionLedger, local: ev.LocalSegments, recovery: Event) -> str | None:
        log = partition.replica(local.node)
        then = self._offsets.get(log, _Offsets())
        for copy in partition.copies.values():
            # NoOrphanedSegment reports one that the metadata topic has lost.
            is_unneeded = copy.is_stored and copy.begun.end_offset <= then.start
            if is_unneeded and self._tier.why_forgotten(copy, SegmentState.COPY_STARTED) == NO_CAUSE:
                return f"the remote store still has {_words(copy)}, although the log starts at {log.start}"
        limit_us = self._limit(local, recovery, RETENTION_TIME)
        oldest = list(self._tier.copies_at(partition, log, log.start))
        if limit_us is None or not oldest or any(copy.begun.index > recovery.index for copy in oldest):
            return None
        entries = [entry for copy in oldest for entry in copy.entries[copy.begun.start_offset :]]
        if self._is_older(entries, limit_us, local, recovery):
            return f"the remote store still has {_words(oldest[0])}, beyond retention.ms"
        return None

    def _is_older(self, entries: list[LogEntry], limit_us: int, local: ev.LocalSegments, recovery: Event) -> bool:
        """Whether each record has looked older than the limit to the leader, ever since the recovery."""
        partition, clocks = self.state.ledger.of(local), self.state.clocks
        appends = (self.state.appends.of(partition, entry) for entry in entries)
        return bool(entries) and all(
            append is not None
            and clocks.shortest_age_us(append, local.node, recovery.time_us, local.time_us) > limit_us
            for append in appends
        )


def _words(copy: RemoteCopy) -> str:
    begun = copy.begun
    return f"a segment of {begun.key} with {offsets_words(begun.start_offset, begun.end_offset)}"
