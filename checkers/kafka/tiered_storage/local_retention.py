"""Checks that whole Kafka's leaders delete the local segments that they have copied.

*TieringCatchesUp.* On whole Kafka, only local.retention.ms is checked, for the segments that a leader copies outside of
a disturbance. The limit counts twice, because Kafka goes by a record's timestamp as soon as that has passed. Example:
one record is ten minutes ahead, and its segment and all later ones stay on the disk for that long (KAFKA-20609).
"""

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.findings import Result
from fencepost.checkers.kafka.checker import BaseChecker
from fencepost.checkers.kafka.tiered_storage.progress import CATCHES_UP
from fencepost.checkers.state.metadata_view import identity
from fencepost.checkers.state.settings import LOCAL_RETENTION_TIME
from fencepost.checkers.state.spans import Span, overlapping
from fencepost.histories import vocabulary as ev
from fencepost.histories.header import Header
from fencepost.histories.offset_ranges import offsets_words
from fencepost.histories.text.durations import seconds
from fencepost.histories.tiered_storage import REMOTE_METADATA_TOPIC


class LocalRetention(BaseChecker):
    """Looks at each stored segment at the end of the history, when the disturbances are known."""

    name = "local-retention"
    claim = ClaimKind.RECOVERY
    rules = tapped_rules = partial_rules = (CATCHES_UP,)
    targets = ()
    needs = frozenset({ev.SegmentStored.F, ev.LocalLogStart.F})
    consumes = frozenset[str]()

    @classmethod
    def is_wanted(cls, header: Header) -> bool:
        return header.has_simulated_store

    def finish(self) -> Result:
        end = self.state.faults.end
        for stored in self.state.timeline.all(ev.SegmentStored):
            due_us = self._due_us(stored)
            if end is not None and due_us is not None and due_us < end.time_us and self._is_calm(stored, due_us):
                self._check(stored, due_us)
        return super().finish()

    def _due_us(self, stored: ev.SegmentStored) -> int | None:
        """Return when the segment must be gone, or None if it has no lasting local limit."""
        name, settings, limits = identity(stored.key, stored.topic_id), self.state.settings, self.state.limits
        values_us = settings.numbers(stored.broker, name, LOCAL_RETENTION_TIME, stored.index)
        if not values_us or values_us[0] < 0 or settings.last_change(stored.broker, name) > stored.index:
            return None
        round_us = values_us[-1] + limits.setting_us("log.retention.check.interval.ms", 300_000)
        margin_us = limits.setting_us("log.initial.task.delay.ms", 30_000) + self.state.disturbances.clock_error_us
        return stored.time_us + 2 * round_us + limits.spread_us + margin_us

    def _is_calm(self, stored: ev.SegmentStored, due_us: int) -> bool:
        """Whether its broker stays the leader, and can finish the copy in the metadata topic."""
        timeline, wait = self.state.timeline, Span(stored.time_us, due_us)
        leader = timeline.last(stored.index, ev.LeaderStart, key=stored.key)
        changes = timeline.later(leader.index, ev.LeaderStart, ev.ReplicaStopped, key=stored.key) if leader else ()
        if leader is None or leader.node != stored.broker or any(change.time_us <= due_us for change in changes):
            return False
        return overlapping(wait, self.state.disturbances.of_servers([stored.key, REMOTE_METADATA_TOPIC])) is None

    def _check(self, stored: ev.SegmentStored, due_us: int) -> None:
        self.compared(CATCHES_UP)
        timeline, node, key = self.state.timeline, stored.broker, stored.key
        starts = [(start, start.local_start_offset) for start in timeline.all(ev.LocalLogStart, node=node, key=key)]
        deletions = [*starts, *((start, start.log_start_offset) for start in timeline.all(ev.LogStart, key=key))]
        in_time = (
            offset for start, offset in deletions if start.topic_id == stored.topic_id and start.time_us <= due_us
        )
        if (stalled_at := max(in_time, default=0)) < stored.end_offset and self.is_new(key, stalled_at):
            message = (
                f"Broker {node} copied {offsets_words(stored.start_offset, stored.end_offset)} of {key} at "
                f"{seconds(stored.time_us)}. At {seconds(due_us)} its disk still had that segment, beyond "
                "local.retention.ms, although no fault was active"
            )
            self.report(CATCHES_UP, message, stored, node=node, key=key)
