"""Checks the start and the end of each partition, as ListOffsets returns them.

*LatestOffsetCommitted.* Example: a former leader still returns the end offset 7, long after a write at offset 9 was
acknowledged. Or the earliest offset is 3, although no client has deleted a record and none can have expired.
"""

from collections.abc import Iterator
from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.observations import NEVER, is_read_committed
from fencepost.checkers.kafka.record_rules import LISTED
from fencepost.checkers.kafka.specification.checker import ObjectChecker, Read, Write
from fencepost.checkers.kafka.specification.objects import Log
from fencepost.checkers.kafka.specification.settings import settings_of
from fencepost.checkers.policy.causes import NO_CAUSE, Cause
from fencepost.checkers.state.group_losses import loss_at
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import OK, Event
from fencepost.histories.partition_names import topic_of

#: The settings that limit a log by age, with their unit in microseconds.
_AGES = {"retention.ms": 1_000, "retention.minutes": 60_000_000, "retention.hours": 3_600_000_000}


class KeptLogs(ObjectChecker):
    """Checks each partition until a client asks to delete its topic."""

    name = "kept-logs"
    claim = ClaimKind.ACKNOWLEDGED_RECORDS
    rules = (LISTED,)
    due = MappingProxyType({LISTED: ev.ListOffsets})
    consumes = frozenset({ev.ListOffsets.F})

    def is_due(self, event: Event) -> bool:
        if not isinstance(event, ev.ListOffsets) or event.type != OK:
            return False
        may_be_unstable = is_read_committed(event) and self.header.has_transactions
        is_end = event.timestamp == "latest" and event.ago_us is None and not may_be_unstable
        return (is_end or event.timestamp == "earliest") and self.state.lives.of(topic_of(event.key))[0].has(event)

    def collect(self) -> None:
        calls, disturbances = self.state.calls, self.state.disturbances
        for call in calls.of(ev.ListOffsets):
            asked, key = call.asked, call.asked.key
            if self.is_due(call.answer):
                words = f"the {asked.timestamp} offset of {key} was {call.answer.offset}"
                stale = disturbances.of_leader(key)
                self.reads[Log(key)].append(
                    Read(asked.timestamp, call.answer.offset, asked, call.answer, LISTED, words, stale)
                )
        for write in calls.of(ev.Produce):
            if write.is_ok and write.asked.acks == ev.ACKS_ALL and (log := Log(write.asked.key)) in self.reads:
                last = write.answer.offset_at(len(write.asked.records) - 1) or 0
                words = f"a record at offset {last} was acknowledged"
                self.writes[log].append(Write("append", last + 1, write.asked, write.answer, words))
        for log, reads in self.reads.items():
            if any(read.f == "earliest" for read in reads):
                self.writes[log] += self._changes_of_start(log.key)

    def _changes_of_start(self, key: str) -> Iterator[Write]:
        for call in self.state.calls.of(ev.DeleteRecords):
            if call.asked.key == key and not call.has_failed:
                offset = call.asked.offset
                yield Write("may-delete", NEVER if offset < 0 else offset, call.asked, call.asked)
                if call.is_ok:
                    offset = call.answer.low_watermark if offset < 0 else offset
                    yield Write("delete", offset, call.asked, call.answer, f"the records below {offset} were deleted")
        for stop in self.state.timeline.all(ev.NodeStopped):
            yield Write("crash", None, stop, stop, is_certain=False)
        if self._may_expire(topic_of(key)) and (creations := self.state.calls.of(ev.CreateTopic)):
            yield Write("may-delete", NEVER, creations[0].asked, creations[0].asked)

    def _may_expire(self, topic: str) -> bool:
        """Whether any setting that the topic has had lets records go during the run. Other rules check which."""
        calls = self.state.calls
        settings = settings_of(self.header, calls, topic)
        oldest_us = calls.of(ev.ListOffsets)[-1].answer.time_us + self.state.disturbances.clock_error_us
        for name, value in ((name.removeprefix("log."), value) for name, value in settings):
            is_limit = value.replace(".", "", 1).isdecimal()
            if (name == "cleanup.policy" and "compact" in value) or (is_limit and name == "retention.bytes"):
                return True
            if is_limit and name in _AGES and float(value) * _AGES[name] <= oldest_us:
                return True
        return any(fault.f == "retention" for fault in self.state.timeline.all(ev.Injected))

    def cause_of(self, subject: Log, read: Read, missed: Write | None) -> Cause:
        return loss_at(self.state, subject.key, read.argument) if read.f == "latest" else NO_CAUSE
