"""Checks that the final reads of a real cluster return the last write of each offset, topic and setting.

Examples of violations:

- CommittedOffsetReadable: a commit of offset 7 of orders-0 is acknowledged, and no other commit follows. The final read
  returns 5. An offset that no client committed is a violation too.
- AcknowledgedMetadataWrite: a topic is created, and the final read does not list it.

*CommittedOffsetReadable*, *AcknowledgedMetadataWrite.* A write may be the last one unless another acknowledged write
began after its acknowledgement. An indeterminate write may take effect at any time, or never. The verdict is UNKNOWN if
a read omits a written offset or setting.

*CommittedOffsetReadable.* A transaction writes its offsets. With auto-commit, the position after each poll counts as an
indeterminate write.

*AcknowledgedMetadataWrite.* Brokers may have stale metadata, so a read must reflect only the writes that were
acknowledged 5 s before it began.
"""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from types import MappingProxyType
from typing import Any

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.gaps import GapKind
from fencepost.checkers.core.routing import handles
from fencepost.checkers.kafka.checker import BaseChecker, HistorySource
from fencepost.checkers.kafka.offsets.balance import CommitBalance
from fencepost.checkers.kafka.offsets.committed_offsets import READABLE
from fencepost.checkers.kafka.registers.rules import ACKNOWLEDGED
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import FAIL, INVOKE, OK, Event
from fencepost.histories.header import Header
from fencepost.histories.partition_names import topic_of
from fencepost.histories.text.durations import seconds

GRACE_US = 5_000_000
#: The two values of a topic. Its id is not compared.
_PRESENT, _ABSENT = "present", "absent"
#: The value of a deleted setting. It matches any value, because the broker's default is unknown.
_DEFAULT = "its default"
#: What Kafka answers for a partition without a committed offset.
_NO_OFFSET = -1
_Writing = ev.CommitOffsets | ev.CreateTopic | ev.DeleteTopic | ev.AlterConfig
_Reading = ev.FinalOffsets | ev.DescribeTopics | ev.DescribeConfig


@dataclass(frozen=True, slots=True)
class _Offset:
    """A group's committed offset of a partition."""

    group: str
    partition: str

    @property
    def topic(self) -> str:
        return topic_of(self.partition)

    def __str__(self) -> str:
        return f"the offset of {self.partition} in group {self.group}"


@dataclass(frozen=True, slots=True)
class _Topic:
    """Whether a topic exists."""

    topic: str

    def __str__(self) -> str:
        return f"topic {self.topic}"


@dataclass(frozen=True, slots=True)
class _Setting:
    """One setting of a topic."""

    topic: str
    name: str

    def __str__(self) -> str:
        return f"{self.name} of topic {self.topic}"


#: What is written and read.
Place = _Offset | _Topic | _Setting


@dataclass(slots=True)
class _Write:
    """The value that an operation wrote to an offset, a topic or a setting.

    answer: None if the write is indeterminate.
    """

    value: Any
    invocation: Event
    answer: Event | None


class KeptWrites(BaseChecker):
    """Checks that the final reads return the last write of each offset, topic and setting."""

    name = "kept-writes"
    claim = ClaimKind.COMMITTED_OFFSETS
    rules = (READABLE, ACKNOWLEDGED)
    other_claims = MappingProxyType({ACKNOWLEDGED: ClaimKind.METADATA_CONSISTENCY})
    targets = (HistorySource.REAL_KAFKA,)

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        if header.consumer_properties.get("enable.auto.commit") == "true":
            self.consumes = frozenset({*(self.consumes or ()), ev.Poll.F})
        self._open: dict[int, Event] = {}
        #: Accounts for each acknowledged commit: it must be compared with a later read, or the verdict is UNKNOWN.
        self._balance = CommitBalance(header, state)
        self._writes: dict[Place, list[_Write]] = {}
        #: place -> (value, invocation, completion) of its last read
        self._read: dict[Place, tuple[Any, Event, Event]] = {}
        #: topic -> the names in the last answer about its settings
        self._described: dict[str, frozenset[str]] = {}

    @handles()
    def _on_operation(self, event: _Writing | _Reading | ev.Txn | Event) -> None:
        if event.process is None:
            return
        if event.type == INVOKE:
            self._open[event.process] = event
        elif (invocation := self._open.pop(event.process, None)) is not None and event.type != FAIL:
            self._complete(invocation, event)

    def _complete(self, invocation: Event, event: Event) -> None:
        answer = event if event.type == OK else None
        if isinstance(invocation, _Writing):
            self._note(_values_written(invocation), invocation, answer)
            # An earlier attempt got no response, and is an indeterminate write of its own.
            if isinstance(answer, _Writing) and answer.may_act_later:
                self._note(_values_written(invocation), invocation, None)
            if isinstance(invocation, ev.CommitOffsets) and isinstance(answer, ev.CommitOffsets):
                self._balance.acknowledged(invocation, answer)
        elif isinstance(event, ev.Txn):
            self._note(_offsets(event.group, event.offsets), invocation, answer)
            if answer:
                self._balance.transaction_committed(invocation, event)
        elif isinstance(event, ev.Poll) and answer:
            positions = {partition: records[-1][0] + 1 for partition, records in event.records.items()}
            self._note(_offsets(event.group, positions), invocation, None)
        elif isinstance(event, _Reading) and answer:
            if isinstance(event, ev.DescribeConfig):
                self._described[event.key] = frozenset(event.entries)
            for place, value in _values_read(event, self._writes).items():
                self._read[place] = (value, invocation, event)

    def _note(self, values: dict[Place, Any], invocation: Event, answer: Event | None) -> None:
        for place, value in values.items():
            self._writes.setdefault(place, []).append(_Write(value, invocation, answer))

    def finish(self) -> Result:
        for invocation in self._open.values():
            if isinstance(invocation, _Writing):
                self._note(_values_written(invocation), invocation, None)
        deleted = {place.topic for place in self._writes if self.state.lives.lasting(place.topic) is None}
        for place, writes in self._writes.items():
            for write in writes:
                if self._may_be_deleted(place, write.invocation.index):
                    write.answer = None
        for place, (value, reading, read) in self._read.items():
            if place.topic not in deleted or isinstance(place, _Topic):
                self._check_read(place, value, reading, read)
        unread = [place for place in self._writes if place.topic not in deleted and self._is_unread(place)]
        if unread:
            more = f" and {len(unread) - 1} more" if len(unread) > 1 else ""
            self.gap(f"a write was not read back at the end: {unread[0]}{more}")
        for sentence in self._balance.settle(
            self.claim_of(READABLE), lambda key, since: self._may_be_deleted(_Offset("", key), since)
        ):
            self.gap(sentence, GapKind.UNSETTLED)
        return super().finish()

    def _may_be_deleted(self, place: Place, invoked: int) -> bool:
        """Whether a topic's deletion can have taken with it an offset or a setting that was written from this event on.

        A coordinator deletes offsets when it learns of the deletion, which can be after the next creation.
        """
        if isinstance(place, _Topic):
            return False
        life = self.state.lives.lasting(place.topic)
        return life is None or invoked < (life.known_from if isinstance(place, _Offset) else life.begin)

    def _is_unread(self, place: Place) -> bool:
        """Whether an offset or a setting has an acknowledged write, but the reads have omitted it."""
        if all(write.answer is None for write in self._writes[place]):
            return False
        if isinstance(place, _Setting):
            return place.topic in self._described and place.name not in self._described[place.topic]
        return isinstance(place, _Offset) and place not in self._read

    def _check_read(self, place: Place, value: Any, reading: Event, read: Event) -> None:
        """Check that a read's value is that of a write which may be the last. `reading` is the read's invocation."""
        rule = READABLE if isinstance(place, _Offset) else ACKNOWLEDGED
        self.compared(rule)
        if isinstance(place, _Offset):
            self._balance.compared(place.group, place.partition, reading)
            until_us = reading.time_us
        else:
            until_us = reading.time_us - GRACE_US
        writes = self._writes.get(place, [])
        settled = [write for write in writes if write.answer is not None and write.answer.time_us < until_us]
        if any(write.value in (value, _DEFAULT) and not _is_overwritten(write, settled) for write in writes):
            return
        if not settled:
            if isinstance(place, _Offset) and value != _NO_OFFSET:
                self.report(
                    READABLE,
                    f"At {seconds(read.time_us)} a read returned {value} for {place}. No "
                    "client has committed that offset.",
                    read,
                    (reading.index,),
                    key=read.key,
                )
            return
        last = max(settled, key=lambda write: write.invocation.index)
        assert last.answer is not None
        done, change = f"set to {last.value}", "changed"
        if isinstance(place, _Topic):
            done, change = ("created", "deleted") if last.value == _PRESENT else ("deleted", "created")
        message = (
            f"At {seconds(read.time_us)} a read showed that {place} is {value}. But it was {done}, with an "
            f"acknowledgement at {seconds(last.answer.time_us)}, and no client is known to have {change} it since."
        )
        reason = self.report(
            rule, message, read, (last.invocation.index, last.answer.index, reading.index), key=read.key
        )
        self._balance.lost(last.answer.index, reason)


def _is_overwritten(write: _Write, settled: Iterable[_Write]) -> bool:
    """Return whether an acknowledged write began after this one was acknowledged."""
    answer = write.answer
    return answer is not None and any(other.invocation.index > answer.index for other in settled)


def _offsets(group: str | None, offsets: Mapping[str, int]) -> dict[Place, Any]:
    return {_Offset(group or "", partition): offset for partition, offset in offsets.items()}


def _values_written(write: _Writing) -> dict[Place, Any]:
    if isinstance(write, ev.CommitOffsets):
        return _offsets(write.key, write.offsets or {})
    if isinstance(write, ev.AlterConfig):
        return {_Setting(write.key, write.name): _DEFAULT if write.value_ is None else str(write.value_)}
    return {_Topic(write.key): _PRESENT if isinstance(write, ev.CreateTopic) else _ABSENT}


def _values_read(read: _Reading, written: Iterable[Place]) -> dict[Place, Any]:
    if isinstance(read, ev.FinalOffsets):
        return _offsets(read.key, read.offsets)
    if isinstance(read, ev.DescribeConfig):
        return {_Setting(read.key, name): str(setting) for name, setting in read.entries.items()}
    topics = [place for place in written if isinstance(place, _Topic)]
    return {place: _PRESENT if place.topic in read.topics else _ABSENT for place in topics}
