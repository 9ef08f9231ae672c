"""What clients did with a partition's log, as operations on one append-only log with offsets."""

from typing import Any

from fencepost.checkers.core.observations import ACKS_ALL
from fencepost.checkers.linearizability import Counterexample
from fencepost.checkers.linearizability.operation import Operation
from fencepost.histories.durations import seconds
from fencepost.histories.event import OK, Event
from fencepost.histories.pairing import Call


class Produce:
    """A produce and how it ended: `completion` None while it is open."""

    __slots__ = ("completion", "invocation")

    def __init__(self, invocation: Event) -> None:
        self.invocation = invocation
        self.completion: Event | None = None

    @property
    def acknowledged(self) -> Event | None:
        """The answer, where it promises that the records stay."""
        completion = self.completion
        if completion is None or completion.type != OK or self.invocation.value["acks"] != ACKS_ALL:
            return None
        return completion


def misplaced(
    key: str, counterexample: Counterexample, operations: list[Operation], end_us: int,
) -> tuple[str, list[Operation]]:
    """Why an operation on that partition's log has no place in any order, in words, and the operations that show it.

    end_us: the history's last moment, for operations that were never answered.
    """
    operation = counterexample.operation
    late = _too_late(operation, operations)
    reasons = "; ".join(counterexample.reasons) or "no order of the operations allows it"
    because = "".join(
        f"; {found.argument!r}, whose produce by process {found.process} began only at {seconds(found.call)}, "
        f"lies before it at offset {found.result}" for found in late)
    return (
        f"no log explains what clients saw of {key}: {operation.words()} by process {operation.process}, answered at "
        f"{seconds(operation.ret or end_us)}, cannot be placed: {reasons}{because}",
        [*counterexample.related, *late, operation])


def _too_late(operation: Operation, operations: list[Operation]) -> list[Operation]:
    """The first append at an offset before this operation's that began when this one had been answered."""
    offset = operation.result if operation.f == "append" else operation.argument
    late = [other for other in operations if other.f == "append" and other.result < offset
            and operation.ret is not None and operation.ret < other.call]
    return late[:1]


def poll_call(invocation: Event, completion: Event, polled: dict[str, list[list[Any]]]) -> Call:
    """A read as `log_anomalies` takes it; polled: by partition, [offset, record] each."""
    value = [["poll", polled]]
    return Call(
        invocation.time_us, completion.time_us, OK, completion.process, "poll", None, value, value, None, {}, {},
        invocation.index, 0, completion.index)


def records_of(read: Event) -> dict[str, list[tuple[int, str]]]:
    """By partition, the (offset, record) pairs that a poll or a final read returned."""
    records = read.value["records"]
    return records if isinstance(records, dict) else {read.key or "": records}


def told_offset(answer: Event, record: str) -> int:
    """The offset that an acknowledgement gave for a record."""
    value = answer.value
    place = list(value["records"]).index(record)
    return int(value["offsets"][place] if "offsets" in value else value["base_offset"] + place)


def append_of(produce: Produce, record: str, offset: int, until: Event) -> Operation:
    """A record that lies at that offset, written between its produce's beginning and `until`."""
    invocation = produce.invocation
    return Operation(invocation.time_us, until.time_us, "append", record, offset, invocation.process)
