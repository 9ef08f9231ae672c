"""Checks the start and the end of each partition, as ListOffsets returns them, also to a consumer that seeks there.

*LatestOffsetCommitted.* Example: a former leader still returns the end offset 7, long after a write at offset 9 was
acknowledged. Or the earliest offset is 3, although no client has deleted a record and none can have expired.

*LatestOffsetCommitted.* The end offset is not above that of a record which is sent afterwards. At `read_committed` it
may be as old as the beginning of a transaction that may still be open.

*LatestOffsetCommitted.* A search by time skips no acknowledged record that was sent after that time, unless the record
may have been deleted. Nor does it return a record that was acknowledged before that time. A producer's `skew` moves
these times.

*LatestOffsetCommitted.* A topic that is created again is checked from when its creation has reached every broker.
"""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from functools import cached_property
from types import MappingProxyType
from typing import NamedTuple

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.observations import NEVER, is_read_committed
from fencepost.checkers.kafka.record_rules import LISTED
from fencepost.checkers.kafka.specification.checker import ObjectChecker, Sighting, Write
from fencepost.checkers.kafka.specification.explanations import Explanations
from fencepost.checkers.kafka.specification.objects import ListedEnd, Log
from fencepost.checkers.kafka.specification.settings import settings_of
from fencepost.checkers.policy.causes import NO_CAUSE, Cause
from fencepost.checkers.state.client_calls import ClientCall
from fencepost.checkers.state.group_losses import loss_at
from fencepost.checkers.state.spans import Span, merged, overlapping
from fencepost.checkers.state.topic_lives import Life
from fencepost.checkers.state.transaction_losses import FindingBasis, loss_behind
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import OK, Event
from fencepost.histories.partition_names import topic_of
from fencepost.histories.text.durations import seconds

#: The settings that limit a log by age, with their unit in microseconds.
_AGES = {"retention.ms": 1_000, "retention.minutes": 60_000_000, "retention.hours": 3_600_000_000}


class _Append(NamedTuple):
    """The offsets of an acknowledged write, the last of them, and its operation."""

    offsets: Sequence[int]
    last: int
    write: ClientCall[ev.KeyedOperation]

    @property
    def stamped(self) -> Span:
        """The bounds of its records' timestamps, by correct clocks."""
        skew_us = self.write.asked.skew_us if isinstance(self.write.asked, ev.Produce) else 0
        return Span(self.write.asked.time_us + skew_us, self.write.answer.time_us + skew_us)


class KeptLogs(ObjectChecker):
    """Checks each partition in each life of its topic."""

    name = "kept-logs"
    claim = ClaimKind.ACKNOWLEDGED_RECORDS
    rules = (LISTED,)
    due = MappingProxyType({LISTED: ev.ListOffsets})
    consumes = frozenset({ev.ListOffsets.F})

    def is_due(self, event: Event) -> bool:
        if not isinstance(event, ev.ListOffsets) or event.type != OK:
            return False
        return _is_of_limit(event) and self.state.lives.of(topic_of(event.key))[0].has(event)

    def collect(self) -> None:
        for call in self.state.calls.of(ev.ListOffsets):
            if not call.is_ok or (log := self._log_of(call.asked.key, call)) is None:
                continue
            if _is_of_limit(call.asked):
                self.reads[log].append(
                    self._read(log, call.asked.timestamp, call.answer.offset, call.asked, call.answer)
                )
            elif call.asked.ago_us is not None:
                self._take_search(log, call, call.asked.ago_us)
            elif call.asked.timestamp == "max-timestamp":
                self._take_newest(log, call)
        for seek in self.state.timeline.all(ev.ConsumerSought):
            poll = None if seek.where == "back" else self._poll_of(seek)
            if poll is not None and (log := self._log_of(seek.partition, poll)) is not None:
                limit = "latest" if seek.where == "end" else "earliest"
                self.reads[log].append(self._read(log, limit, seek.offset, poll.asked, seek))
        for log, reads in self.reads.items():
            for _, last, write in self._appends[log]:
                words = f"a record at offset {last} was acknowledged"
                self.writes[log].append(Write("append", last + 1, write.asked, write.answer, words))
            if any(read.f != "latest" for read in reads):
                self.writes[log] += self._changes_of_start(log)

    def _poll_of(self, seek: ev.ConsumerSought) -> ClientCall[ev.Poll] | None:
        """Return the poll operation that began with a seek."""
        polls = (
            poll for poll in self.state.calls.of(ev.Poll) if (poll.client, poll.asked.group) == (seek.node, seek.key)
        )
        return next((poll for poll in polls if poll.asked < seek < poll.answer), None)

    def _log_of(self, key: str, call: ClientCall[ev.KafkaOperation]) -> Log | None:
        """Return the log that an operation has used, or None if that may be one of another topic of the same name."""
        for life in self.state.lives.of(topic_of(key)):
            if life.has(call.answer) and (life.is_first or call.asked.time_us > self._known_us(life)):
                return Log(key, life.begin)
        return None

    def _known_us(self, life: Life) -> int:
        """Return when every broker knew of a topic's creation."""
        created = self.state.timeline.last(life.begin + 1, ev.CreateTopic)
        assert created is not None
        spreading = Span(created.time_us, created.time_us + self.state.limits.spread_us)
        disturbance = overlapping(spreading, self.state.disturbances.of_copies()) or spreading
        return max(spreading.until_us, disturbance.until_us)

    def _read(self, log: Log, limit: str, offset: int, asked: Event, answer: Event) -> Sighting:
        words = f"the {limit} offset of {log.key} was {offset}"
        if limit == "earliest":
            return Sighting(limit, offset, asked, answer, LISTED, words, self.state.disturbances.of_leader(log.key))
        later = (last for _, last, write in self._appends[log] if write.asked > answer)
        end = ListedEnd(offset, min(later, default=NEVER))
        if offset > end.next_written:
            words += f", although a record that was sent later got offset {end.next_written}"
        return Sighting("latest", end, asked, answer, LISTED, words, self._stale(log, asked, answer))

    def _take_search(self, log: Log, call: ClientCall[ev.ListOffsets], ago_us: int) -> None:
        """Check that a search by time has returned no record from before that time, and has skipped no later one."""
        asked, found, error_us = call.asked, call.answer.offset, self.state.disturbances.clock_error_us
        searched = (
            f"a search for the first record of {log.key} since {seconds(max(0, asked.time_us - ago_us))} returned "
            f"{'none' if found < 0 else f'offset {found}'}"
        )
        self.compared(LISTED)
        appends = [append for append in self._appends[log] if found in append.offsets]
        # Kafka's timestamps are whole milliseconds.
        if appends and all(append.stamped.until_us + error_us + 1_000 < asked.time_us - ago_us for append in appends):
            acknowledged, cause = appends[-1].write.answer, loss_at(self.state, log.key, found)
            message = (
                f"At {seconds(call.answer.time_us)} {searched}, although that record had been acknowledged at "
                f"{seconds(acknowledged.time_us)}"
            )
            self.report(LISTED, message, call.answer, (acknowledged.index, asked.index), cause=cause)
        self._take_passed(log, call, call.answer.time_us - ago_us + error_us, searched, is_below=True)

    def _take_newest(self, log: Log, call: ClientCall[ev.ListOffsets]) -> None:
        """Check that a search for the highest timestamp has missed no newer record."""
        found, error_us = call.answer.offset, self.state.disturbances.clock_error_us + 1_000
        if stamps_us := [append.stamped.until_us for append in self._appends[log] if found in append.offsets]:
            self.compared(LISTED)
            searched = f"a search for the newest record of {log.key} returned offset {found}"
            self._take_passed(log, call, max(stamps_us) + error_us, searched, is_below=False)

    def _take_passed(
        self, log: Log, call: ClientCall[ev.ListOffsets], since_us: int, searched: str, is_below: bool
    ) -> None:
        """Record that a search has skipped a record stamped after `since_us`. Only a deletion can explain that.

        is_below: only records below the result count.
        """
        asked, found = call.asked, call.answer.offset
        passed = [
            (append.last, append.write.asked.time_us)
            for append in self._appends[log]
            if append.stamped.from_us > since_us
            and append.write.answer < asked
            and not (is_below and 0 <= found <= append.last)
        ]
        if passed:
            offset, sent_us = max(passed)
            words = f"{searched}, although offset {offset} was sent at {seconds(sent_us)}"
            stale = self._stale(log, asked, call.answer)
            self.reads[log].append(Sighting("skip", offset, asked, call.answer, LISTED, words, stale))

    def _stale(self, log: Log, asked: Event, answer: Event) -> list[Span]:
        """Return when the end that a client may see can be an old one."""
        stale = self.state.disturbances.of_leader(log.key)
        if not is_read_committed(asked):
            return stale
        return merged([*stale, *self._explanations.open_transactions(log.key, answer.time_us)])

    @cached_property
    def _explanations(self) -> Explanations:
        return Explanations(self.header, self.state)

    @cached_property
    def _appends(self) -> dict[Log, list[_Append]]:
        """The writes that were acknowledged with acks=all, by their logs."""
        appends: dict[Log, list[_Append]] = defaultdict(list)
        for call in self.state.calls.of(ev.Produce, ev.Txn):
            if not call.is_ok:
                continue
            for key, offsets in _acknowledged(call.answer):
                if min(offsets, default=-1) >= 0 and (log := self._log_of(key, call)) is not None:
                    appends[log].append(_Append(offsets, offsets[-1], call))
        return appends

    def _changes_of_start(self, log: Log) -> Iterator[Write]:
        key = log.key
        for call in self.state.calls.of(ev.DeleteRecords):
            if call.asked.key == key and not call.has_failed:
                offset = call.asked.offset
                yield Write("may-delete", NEVER if offset < 0 else offset, call.asked, call.asked)
                if call.is_ok and self._log_of(key, call) == log:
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
        reads = self.state.timeline.all(ev.ListOffsets, ev.ConsumerSought)
        oldest_us = max(read.time_us for read in reads) + self.state.disturbances.clock_error_us
        oldest_us += self.state.clocks.largest_skew_us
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
        return self._lost_epoch(subject, read) or loss_at(self.state, subject.key, min(read.argument))

    def _lost_epoch(self, log: Log, read: Sighting) -> Cause | None:
        """Return the loss after which a coordinator gave out an epoch again, if the later record is of that id.

        A leader takes the first batch of such a producer for a duplicate, and answers with an old offset.
        """
        end: ListedEnd = read.argument
        for _, last, write in self._appends[log]:
            is_later = last == end.next_written < end.listed and write.asked > read.ended
            if is_later and isinstance(write.answer, ev.Txn):
                began = write.asked.index
                basis = FindingBasis((), {write.answer.key: began}, shown_by=began, since=began)
                return loss_behind(self.state, basis)
        return None


def _is_of_limit(request: ev.ListOffsets) -> bool:
    """Whether a request asks for the start or the end of a log, and not for a time."""
    return request.timestamp == "earliest" or (request.timestamp == "latest" and request.ago_us is None)


def _acknowledged(write: ev.KeyedOperation) -> Iterator[tuple[str, list[int]]]:
    """Yield the partition and the offsets of a successful write, if it has waited for all replicas."""
    if isinstance(write, ev.Txn):
        yield from ((key, [offset]) for key, _, offset in write.sends if offset is not None)
    elif isinstance(write, ev.Produce) and write.acks == ev.ACKS_ALL:
        offsets = map(write.offset_at, range(len(write.records)))
        yield write.key, [offset for offset in offsets if offset is not None]
