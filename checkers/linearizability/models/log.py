"""A linearizability model of an append-only log, like a partition that is read one offset at a time.

    append("a") -> 0, append("b") -> 1, read(1) -> "b", read(2) -> None      valid: offset 2 is not written yet
    append("a") -> 0, read(0) -> None                                        invalid: found nothing at offset 0

Offsets have no gaps. The offset of an append is not checked if it is None. A read that found nothing counts as
evidence. For Kafka it proves nothing, because a new leader's high watermark may lag and a deposed leader may still
answer. So for Kafka, include only the reads that returned a record.
"""

from collections.abc import Hashable, Sequence
from dataclasses import dataclass
from typing import Any

from fencepost.checkers.core.budget import Spend
from fencepost.checkers.linearizability.models.base import SequentialModel, Step, unknown_function
from fencepost.checkers.linearizability.models.kind import ModelKind, list_of
from fencepost.checkers.linearizability.models.reading import Reader, hashable, operation_of
from fencepost.checkers.linearizability.near_linear import offsets
from fencepost.checkers.linearizability.operation import Inconsistent, Operation, PartOutcome
from fencepost.histories.errors import LineError
from fencepost.histories.interpretation.negative_answers import NegativeAnswers
from fencepost.histories.pairing import FAIL, OK, Call
from fencepost.histories.text.notation import literal


@dataclass(frozen=True, slots=True)
class Log(SequentialModel):
    """append(value) -> offset, read(offset) -> value, or None beyond the end. The state is the tuple of values."""

    name: str = "log"
    initial: tuple[Any, ...] = ()

    def init(self) -> Hashable:
        return self.initial

    def step(self, state: Any, operation: Operation) -> Step:
        if operation.f == "append":
            if operation.result in (None, len(state)):
                return (*state, operation.argument)
            return Inconsistent(
                f"appended {literal(operation.argument)} at offset {operation.result} but the log's end is {len(state)}"
            )
        if operation.f == "read":
            offset = operation.argument
            there = state[offset] if offset < len(state) else None
            if operation.crashed or operation.result == there:
                return state
            found = _describe(operation.result)
            return Inconsistent(f"found {found} at offset {offset}, where the log has {_describe(there)}")
        return unknown_function(operation, self.name)

    def near_linear(self, operations: Sequence[Operation], spend: Spend) -> PartOutcome | None:
        """Decide linearizability without a search, or return None. Not for subclasses, which may override `step`."""
        return offsets.decide(operations, self.initial, spend) if type(self) is Log else None

    def tells(self, operation: Operation) -> bool:
        """Whether the operation's result could contradict the model, so that it counts as a test."""
        return not operation.crashed and (operation.f == "read" or operation.result is not None)

    def readonly(self, operation: Operation) -> bool:
        return operation.f == "read"


def _describe(value: Any) -> str:
    return "nothing" if value is None else literal(value)


def make(initial: Any = None) -> Log:
    return Log(initial=hashable(list_of("log", initial)))


def _offset(call: Call, value: Any) -> int:
    if not isinstance(value, int) or isinstance(value, bool) or value < 0:
        raise LineError(f"line {call.line}: {call.f} should have an offset of at least 0, but has {literal(value)}")
    return value


def _append(call: Call) -> Operation | None:
    """Convert an append. The offset is the completion's field `offset`, or else its value."""
    if call.type == FAIL:
        return None
    offset = call.extra_ok.get("offset", call.result)
    return operation_of(call, call.argument, None if call.type != OK or offset is None else _offset(call, offset))


def _read(call: Call) -> Operation | None:
    """Convert a read. The offset is the invocation's field `offset`, or else its value."""
    if call.type == FAIL:
        return None
    return operation_of(call, _offset(call, call.extra_invoke.get("offset", call.argument)), call.result)


KINDS = (
    ModelKind(
        "log",
        "a log without gaps: append(value) -> offset, read(offset) -> value or nil",
        make,
        read=Reader(
            "log",
            {"append": _append, "read": _read},
            fields=("offset",),
            # A read that failed with "not found" is checked as a read that returned None.
            negative_answers=NegativeAnswers({"read": None}),
        ),
        initial="a list of its values",
    ),
)
