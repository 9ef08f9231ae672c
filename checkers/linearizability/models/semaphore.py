"""A linearizability model of a counting semaphore. Any client may acquire or release any number of permits.

    acquire(1), acquire(1), release(1), acquire(1)       valid with 2 permits
    acquire(2), acquire(1)                               invalid with 2: acquired 1 though 0 permits are left

A release returns permits that were acquired, so there are never more permits than at the start.
"""

from collections.abc import Hashable
from dataclasses import dataclass
from typing import Any

from fencepost.checkers.linearizability.models.base import SequentialModel, Step, unknown_function
from fencepost.checkers.linearizability.models.kind import ModelKind, whole_number
from fencepost.checkers.linearizability.models.reading import Reader, done, operation_of
from fencepost.checkers.linearizability.operation import Inconsistent, Operation
from fencepost.histories.errors import LineError
from fencepost.histories.pairing import FAIL, Call
from fencepost.histories.text.notation import literal


@dataclass(frozen=True, slots=True)
class Semaphore(SequentialModel):
    """acquire(n) and release(n). The state is the permits that are left."""

    name: str = "semaphore"
    permits: int = 1

    def init(self) -> Hashable:
        return self.permits

    def step(self, state: Any, operation: Operation) -> Step:
        """A crashed operation that would be illegal changes nothing."""
        if operation.f == "acquire":
            left = state - operation.argument
            refusal = f"acquired {operation.argument} though {state} permits are left"
        elif operation.f == "release":
            left = state + operation.argument
            refusal = f"released {operation.argument} though only {self.permits - state} permits are held"
        else:
            return unknown_function(operation, self.name)
        if 0 <= left <= self.permits:
            return left
        return state if operation.crashed else Inconsistent(refusal)


def make(initial: Any = None) -> Semaphore:
    return Semaphore(permits=whole_number("semaphore", initial, 1, at_least=1))


def _permits(call: Call) -> Operation | None:
    if call.type == FAIL:
        return None
    # `done` is the call's value: that of its completion if that is of the same type, or else that of its invocation.
    permits = 1 if done(call) is None else done(call)
    if not isinstance(permits, int) or isinstance(permits, bool) or permits < 1:
        raise LineError(f"line {call.line}: {call.f} should have at least 1 permit, but has {literal(permits)}")
    return operation_of(call, permits)


KINDS = (
    ModelKind(
        "semaphore",
        "a semaphore with acquire(n) and release(n); n is 1 by default",
        make,
        # `repeating`: the completion of these calls may repeat the argument, but must not contradict it.
        read=Reader("semaphore", {"acquire": _permits, "release": _permits}, repeating=("acquire", "release")),
        initial="the number of permits",
    ),
)
