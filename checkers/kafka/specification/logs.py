"""Checks the start and the end of each partition, as ListOffsets returns them.

*LatestOffsetCommitted.* Example: a former leader still returns the end offset 7, long after a write at offset 9 was
acknowledged. Or the earliest offset is 3, although no client has deleted a record and none can have expired.

*LatestOffsetCommitted.* The end offset is not above that of a record which is sent afterwards. At `read_committed` it
may be as old as the beginning of a transaction that may still be open.

*LatestOffsetCommitted.* A search by time passes no acknowledged record that was sent after that time, unless the record
may have been deleted.
"""

from collections.abc import Iterator
from functools import cached_property
from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.observations import NEVER, is_read_committed
from fencepost.checkers.kafka.record_rules import LISTED
from fencepost.checkers.kafka.specification.checker import ObjectChecker, Sighting, Write
from fencepost.checkers.kafka.specification.explanations import Explanations
from fencepost.checkers.kafka.specification.objects import ListedEnd, Log
from fencepost.checkers.kafka.specification.settings import settings_of
from fencepost.checkers.policy.causes import NO_CAUSE, Cause
from fencepost.checkers.state.client_calls import ClientCall
from fencepost.checkers.state.disturbances import Span, merged
from fencepost.checkers.state.group_losses import loss_at
from fencepost.checkers.state.transaction_losses import FindingBasis, loss_behind
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import OK, Event
from fencepost.histories.partition_names import topic_of
from fencepost.histories.text.durations import seconds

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
        is_end = event.timestamp == "latest" and event.ago_us is None
        return (is_end or event.timestamp == "earliest") and self.state.lives.of(topic_of(event.key))[0].has(event)

    def collect(self) -> None:
        for call in self.state.calls.of(ev.ListOffsets):
            if self.is_due(call.answer):
                self.reads[Log(call.asked.key)].append(self._read(call))
            elif call.is_ok and call.asked.ago_us is not None:
                self._take_search(call, call.asked.ago_us)
        for key, last, write in self._appends:
            if Log(key) in self.reads:
                words = f"a record at offset {last} was acknowledged"
                self.writes[Log(key)].append(Write("append", last + 1, write.asked, write.answer, words))
        for log, reads in self.reads.items():
            if any(read.f != "latest" for read in reads):
                self.writes[log] += self._changes_of_start(log.key)

    def _read(self, call: ClientCall[ev.ListOffsets]) -> Sighting:
        asked, key, offset = call.asked, call.asked.key, call.answer.offset
        words = f"the {asked.timestamp} offset of {key} was {offset}"
        stale = self._stale(call)
        if asked.timestamp == "earliest":
            return Sighting("earliest", offset, asked, call.answer, LISTED, words, stale)
        life = self.state.lives.of(topic_of(key))[0]
        later = (
            last
            for of, last, write in self._appends
            if of == key and write.asked > call.answer and life.has(write.answer)
        )
        end = ListedEnd(offset, min(later, default=NEVER))
        if offset > end.next_written:
            words += f", although a record that was sent later got offset {end.next_written}"
        return Sighting("latest", end, asked, call.answer, LISTED, words, stale)

    def _take_search(self, call: ClientCall[ev.ListOffsets], ago_us: int) -> None:
        """Add a read for the last record that a search by time has passed, although it is recent enough."""
        asked, key, found = call.asked, call.asked.key, call.answer.offset
        if not self.state.lives.of(topic_of(key))[0].has(call.answer):
            return
        since_us = call.answer.time_us - ago_us + self.state.disturbances.clock_error_us
        passed = [
            (last, write.asked.time_us)
            for of, last, write in self._appends
            if of == key and write.asked.time_us > since_us and write.answer < asked and not 0 <= found <= last
        ]
        if not passed:
            self.compared(LISTED)
            return
        offset, sent_us = max(passed)
        words = (
            f"a search for the first record of {key} since {seconds(max(0, asked.time_us - ago_us))} returned "
            f"{'none' if found < 0 else f'offset {found}'}, although offset {offset} was sent at {seconds(sent_us)}"
        )
        self.reads[Log(key)].append(Sighting("skip", offset, asked, call.answer, LISTED, words, self._stale(call)))

    def _stale(self, call: ClientCall[ev.ListOffsets]) -> list[Span]:
        """Return when the end that a client may see can be an old one."""
        asked, stale = call.asked, self.state.disturbances.of_leader(call.asked.key)
        if asked.timestamp == "earliest" or not is_read_committed(asked):
            return stale
        explanations = Explanations(self.header, self.state)
        return merged([*stale, *explanations.open_transactions(asked.key, call.answer.time_us)])

    @cached_property
    def _appends(self) -> list[tuple[str, int, ClientCall[ev.KeyedOperation]]]:
        """The partition and the last offset of each write that was acknowledged with acks=all."""
        appends: list[tuple[str, int | None, ClientCall[ev.KeyedOperation]]] = []
        for call in self.state.calls.of(ev.Produce, ev.Txn):
            if call.is_ok and isinstance(did := call.answer, ev.Txn):
                appends += ((key, offset, call) for key, _, offset in did.sends)
            elif call.is_ok and isinstance(did := call.answer, ev.Produce) and did.acks == ev.ACKS_ALL:
                appends.append((did.key, did.offset_at(len(did.records) - 1), call))
        return [(key, last, call) for key, last, call in appends if last is not None and last >= 0]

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

    def cause_of(self, subject: Log, read: Sighting, missed: Write | None) -> Cause:
        if read.f == "skip":
            return loss_at(self.state, subject.key, read.argument)
        if read.f != "latest":
            return NO_CAUSE
        return self._lost_epoch(subject.key, read) or loss_at(self.state, subject.key, min(read.argument))

    def _lost_epoch(self, key: str, read: Sighting) -> Cause | None:
        """Return the loss after which a coordinator gave out an epoch again, if the later record is of that id.

        A leader takes the first batch of such a producer for a duplicate, and answers with an old offset.
        """
        end: ListedEnd = read.argument
        for of, last, write in self._appends:
            is_later = of == key and last == end.next_written < end.listed and write.asked > read.ended
            if is_later and isinstance(write.answer, ev.Txn):
                began = write.asked.index
                basis = FindingBasis((), {write.answer.key: began}, shown_by=began, since=began)
                return loss_behind(self.state, basis)
        return None
