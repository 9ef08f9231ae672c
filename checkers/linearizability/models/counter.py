"""A linearizability model of a counter.

add(2), add(-1), read() -> 1                    valid, starting from 0
add(2), read() -> 1                             invalid: read 1 but the counter is at 2
add-and-get(2) -> 2, get-and-add(1) -> 2        valid: the value after, and the value before

`effect` describes an operation to the search as three values: the state that it needs, the state after it, and what it
does in any other state. An `add` needs no state, and is marked ADDED instead. SAME means no change, and
REFUSED that the operation is illegal.
"""

from collections.abc import Hashable
from dataclasses import dataclass
from typing import Any

from fencepost.checkers.linearizability.models.base import unknown_function
from fencepost.checkers.linearizability.models.effects import (
    ADDED,
    ALWAYS_SAME,
    NEVER_POSSIBLE,
    REFUSED,
    SAME,
    Effect,
    EffectModel,
)
from fencepost.checkers.linearizability.models.kind import ModelKind, whole_number
from fencepost.checkers.linearizability.models.reading import Reader, done, exchange, operation_of, query
from fencepost.checkers.linearizability.operation import Operation
from fencepost.histories.errors import LineError
from fencepost.histories.interpretation.negative_answers import NegativeAnswers
from fencepost.histories.pairing import FAIL, OK, Call
from fencepost.histories.text.notation import literal


@dataclass(frozen=True, slots=True)
class Counter(EffectModel):
    """read() -> value, add(n), add-and-get(n) -> value after, get-and-add(n) -> value before."""

    name: str = "counter"
    initial: int = 0

    def init(self) -> Hashable:
        return self.initial

    def effect(self, f: str, argument: Any, result: Any, crashed: bool) -> Effect:
        if f == "read":
            return ALWAYS_SAME if crashed else (result, SAME, REFUSED)
        if f not in ("add", "add-and-get", "get-and-add"):
            return NEVER_POSSIBLE
        if crashed or f == "add":
            return ADDED, argument, argument
        if not isinstance(result, int):
            return NEVER_POSSIBLE
        before = result if f == "get-and-add" else result - argument
        return before, before + argument, REFUSED

    def refusal(self, state: Any, operation: Operation) -> str:
        if operation.f == "read":
            return f"read {literal(operation.result)} but the counter is at {state}"
        if operation.f not in ("add-and-get", "get-and-add"):
            return unknown_function(operation, self.name).reason
        right = state if operation.f == "get-and-add" else state + operation.argument
        return f"{operation.f} returned {literal(operation.result)} but should have returned {right}"

    def tells(self, operation: Operation) -> bool:
        """Whether the operation's result could contradict the model, so that it counts as a test."""
        return operation.f != "add" and not operation.crashed


def make(initial: Any = None) -> Counter:
    return Counter(initial=whole_number("counter", initial, 0))


def _added(call: Call) -> Operation | None:
    if call.type == FAIL or call.result is False:
        return None
    # `done` prefers the completion's value. For the other functions, that is the counter and not the amount.
    added = done(call) if call.f == "add" else call.argument
    amount = 1 if added is None else added
    if not isinstance(amount, int) or isinstance(amount, bool):
        raise LineError(f"line {call.line}: {call.f} should add a whole number, but adds {literal(amount)}")
    return operation_of(call, amount)


def _added_with_result(call: Call) -> Operation | None:
    added = _added(call)
    return exchange(call if added is None else call._replace(argument=added.argument))


def _read(call: Call) -> Operation | None:
    """Convert a read. A counter that does not exist yet reads as nil, which counts as 0."""
    return query(call._replace(result=0) if call.type == OK and call.result is None else call)


KINDS = (
    ModelKind(
        "counter",
        "a counter with add(n), read, add-and-get(n) and get-and-add(n)",
        make,
        read=Reader(
            "counter",
            {"read": _read, "add": _added, "add-and-get": _added_with_result, "get-and-add": _added_with_result},
            # A read that failed with "not found" is checked as a read of 0.
            negative_answers=NegativeAnswers({"read": 0}),
        ),
        initial="its value",
    ),
)
