"""A linearizability model of a set, with operations on single elements and a read of all elements.

    add(1), contains(1) -> True, remove(1), read() -> ()        valid
    add(1), add(2), read() -> (1,)                              invalid: read (1,) but the set holds (1, 2)

An add or a remove may return whether it changed the set. That result is checked only if it is present.
"""

from collections.abc import Hashable, Sequence
from dataclasses import dataclass
from typing import Any

from fencepost.checkers.core.budget import Spend
from fencepost.checkers.linearizability.models.base import SequentialModel, Step, rank, unknown_function
from fencepost.checkers.linearizability.models.kind import ModelKind, list_of
from fencepost.checkers.linearizability.models.reading import Reader, done, exchange, hashable, operation_of
from fencepost.checkers.linearizability.near_linear import elements
from fencepost.checkers.linearizability.operation import Inconsistent, Operation, PartOutcome
from fencepost.histories.errors import LineError
from fencepost.histories.foreign.names import ResultMeaning
from fencepost.histories.interpretation.negative_answers import NegativeAnswers
from fencepost.histories.pairing import FAIL, OK, Call
from fencepost.histories.text.notation import literal


@dataclass(frozen=True, slots=True)
class ElementSet(SequentialModel):
    """add(x), remove(x), contains(x) -> bool, read() -> sorted elements. The state is the sorted elements."""

    name: str = "set"
    initial: tuple[Any, ...] = ()

    def init(self) -> Hashable:
        return self.initial

    def step(self, state: Any, operation: Operation) -> Step:
        element = operation.argument
        if operation.f == "read":
            if operation.crashed or operation.result == state or tuple(sorted(operation.result, key=rank)) == state:
                return state
            return Inconsistent(f"read {literal(operation.result)} but the set holds {literal(state)}")
        present = element in state
        if operation.f == "contains":
            if operation.crashed or operation.result is present:
                return state
            return Inconsistent(self._found(element, present, operation))
        if operation.f not in ("add", "remove"):
            return unknown_function(operation, self.name)
        # A remove changes the set if the element is present, and an add if it is absent.
        changes = present == (operation.f == "remove")
        if operation.result not in (None, changes):
            return Inconsistent(self._found(element, present, operation))
        if not changes:
            return state
        if present:
            return tuple(other for other in state if other != element)
        return tuple(sorted((*state, element), key=rank))

    @staticmethod
    def _found(element: Any, present: bool, operation: Operation) -> str:
        return (
            f"{operation.f}({literal(element)}) gave {literal(operation.result)} "
            f"but the set {'holds' if present else 'does not hold'} {literal(element)}"
        )

    def near_linear(self, operations: Sequence[Operation], spend: Spend) -> PartOutcome | None:
        """Decide linearizability without a search, or return None. Not for subclasses, which may override `step`."""
        return elements.decide(operations, self.initial, spend) if type(self) is ElementSet else None

    def tells(self, operation: Operation) -> bool:
        """Whether the operation's result could contradict the model, so that it counts as a test."""
        return not operation.crashed and (operation.f in ("contains", "read") or operation.result is not None)

    def readonly(self, operation: Operation) -> bool:
        return operation.f in ("contains", "read") or operation.result is False


def make(initial: Any = None) -> ElementSet:
    elements = dict.fromkeys(hashable(list_of("set", initial)))
    return ElementSet(initial=tuple(sorted(elements, key=rank)))


def _changed(call: Call) -> Operation | None:
    """Read an add or a remove. Its completion repeats the element, as in Jepsen, or says whether the set changed."""
    if call.type == FAIL:
        return None
    is_flag = isinstance(call.result, bool) and not isinstance(call.argument, bool)
    # `done` is the call's value: that of its completion if that is of the same type, or else that of its invocation.
    return operation_of(call, call.argument if is_flag else done(call), call.result if is_flag else None)


def _read(call: Call) -> Operation | None:
    if call.type == FAIL:
        return None
    if call.type != OK:
        return operation_of(call)
    if not isinstance(call.result, list | tuple | set | frozenset):
        raise LineError(f"line {call.line}: read should give the set's elements, but gives {literal(call.result)}")
    return operation_of(call, None, tuple(sorted((hashable(element) for element in call.result), key=rank)))


KINDS = (
    ModelKind(
        "set",
        "a set with add, remove, contains, and read of all elements",
        make,
        read=Reader(
            "set",
            {"add": _changed, "remove": _changed, "contains": exchange, "read": _read},
            # The error "not found" counts as these results. A remove that got it counts as contains -> False.
            negative_answers=NegativeAnswers({"read": (), "contains": False}, {"remove": "contains"}),
            answers={f: {ResultMeaning.CHANGED: f} for f in ("add", "remove")},
        ),
        initial="a list of its elements",
    ),
)
