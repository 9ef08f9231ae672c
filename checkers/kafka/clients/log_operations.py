"""Converts produces and reads into operations on one append-only log, for the linearizability check."""

from collections.abc import Mapping
from typing import Any

from fencepost.checkers.core.observations import (
    ACKS_ALL,
    ProduceResponse,
    has_transactions,
    is_read_committed,
    polls_of,
)
from fencepost.checkers.linearizability import Counterexample
from fencepost.checkers.linearizability.operation import Operation
from fencepost.histories.durations import seconds
from fencepost.histories.event import OK, Event
from fencepost.histories.pairing import Call


class Produce:
    """A produce operation. `completion` is None while it is open."""

    __slots__ = ("completion", "invocation")

    def __init__(self, invocation: Event) -> None:
        self.invocation = invocation
        self.completion: Event | None = None

    @property
    def acknowledged(self) -> Event | None:
        """The completion, if it acknowledges an acks=all write; otherwise None."""
        completion = self.completion
        if completion is None or completion.type != OK or self.invocation.value["acks"] != ACKS_ALL:
            return None
        return completion


def explain_failure(
    key: str, counterexample: Counterexample, operations: list[Operation], end_us: int,
) -> tuple[str, list[Operation]]:
    """Explain why an operation on a partition is not linearizable. Return the message and the related operations.

    end_us: the end of the history, used for an operation without a response.
    """
    operation = counterexample.operation
    late = _too_late(operation, operations)
    reasons = "; ".join(counterexample.reasons) or "no order of the operations allows it"
    because = "".join(
        f". Record {found.argument!r} is before it, at offset {found.result}, although process {found.process} sent "
        f"that record only at {seconds(found.call)}" for found in late)
    return (
        f"The operations on {key} do not fit one append-only log. The operation {operation.words()} by process "
        f"{operation.process}, completed at {seconds(operation.ret or end_us)}, cannot be linearized: {reasons}"
        f"{because}", [*counterexample.related, *late, operation])


def _too_late(operation: Operation, operations: list[Operation]) -> list[Operation]:
    """Return the first append that has a lower offset but started after this operation had completed, if any."""
    offset = operation.result if operation.f == "append" else operation.argument
    late = [other for other in operations if other.f == "append" and other.result < offset
            and operation.ret is not None and operation.ret < other.call]
    return late[:1]


def poll_call(invocation: Event, completion: Event, polled: dict[str, list[list[Any]]]) -> Call:
    """Convert a read into a call for the anomaly analysis. polled: partition -> [offset, record] pairs."""
    value = [["poll", polled]]
    return Call(
        invocation.time_us, completion.time_us, OK, completion.process, "poll", None, value, value, None, {}, {},
        invocation.index, 0, completion.index)


def polls_in(invocation: Event, completion: Event) -> list[tuple[Event, Event]]:
    """Return the polls of a `txn` that returned records, each as the invocation and the `ok` of a `poll`."""
    return [(invocation, completion._replace(f="poll", type=OK, value={**invocation.value, "records": records}))
            for records in polls_of(completion) if records]


def is_checked_elsewhere(rule_name: str, read: Event, header: Mapping[str, Any]) -> bool:
    """Whether `NoCommittedRecordSkipped` replaces the rule for this read, which must skip aborted records."""
    return rule_name == "int-poll-skip" and is_read_committed(read) and has_transactions(header)


def acknowledged_offset(completion: Event, record: str) -> int:
    """Return the offset that an acknowledgement gave for a record."""
    response = ProduceResponse(completion)
    position = response.records.index(record)
    if response.offsets is not None:
        return response.offsets[position]
    assert response.base_offset is not None
    return response.base_offset + position


def append_of(produce: Produce, record: str, offset: int, until: Event) -> Operation:
    """Return the append of a record at that offset, between the produce's invocation and `until`."""
    invocation = produce.invocation
    return Operation(invocation.time_us, until.time_us, "append", record, offset, invocation.process)
