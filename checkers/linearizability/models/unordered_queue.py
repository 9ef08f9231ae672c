"""A queue whose elements come out in any order (Knossos' unordered-queue): what comes out must have gone in before.

    enqueue(2), enqueue(1), dequeue() -> 1, dequeue() -> 2        allowed
    enqueue(2), dequeue() -> 2, dequeue() -> 2                    refused: dequeue gave 2 but it is not there
    enqueue(2), dequeue() -> None                                 refused: nil only when empty

A crashed dequeue may have taken any element, so that the queue may then be in several states.
"""

from collections import Counter
from collections.abc import Hashable, Iterable, Sequence
from dataclasses import dataclass
from typing import Any

from fencepost.checkers.core.pace import Spend, paced
from fencepost.checkers.linearizability.models.base import rank, unknown_function
from fencepost.checkers.linearizability.models.kind import ModelKind, list_of
from fencepost.checkers.linearizability.models.nondeterministic import Nondeterministic
from fencepost.checkers.linearizability.models.reading import Reader, command, hashable, query
from fencepost.checkers.linearizability.operation import Inconsistent, Operation, PartOutcome


@dataclass(frozen=True, slots=True)
class AnyOrder:
    """enqueue(x), dequeue() -> some element. A state is the sorted elements."""

    name: str = "unordered-queue"
    initial: tuple[Any, ...] = ()

    def init(self) -> Iterable[Any]:
        """Empty, unless told otherwise."""
        return [self.initial]

    def step(self, state: Any, operation: Operation) -> Iterable[Any] | Inconsistent:
        """See `Choice`."""
        if operation.f == "enqueue":
            return [tuple(sorted((*state, operation.argument), key=rank))]
        if operation.f != "dequeue":
            return unknown_function(operation, self.name)
        if operation.crashed:
            return [_without(state, element) for element in dict.fromkeys(state)] or [state]
        if operation.result is None:
            return [state] if not state else Inconsistent(f"dequeue gave nothing but the queue holds {len(state)}")
        if operation.result in state:
            return [_without(state, operation.result)]
        return Inconsistent(f"dequeue gave {operation.result!r} but it is not there")

    def tells(self, operation: Operation) -> bool:
        """What took something out, or found nothing."""
        return operation.f == "dequeue" and not operation.crashed


def _without(state: tuple[Any, ...], element: Any) -> tuple[Any, ...]:
    place = state.index(element)
    return state[:place] + state[place + 1:]


@dataclass(frozen=True, slots=True)
class UnorderedQueue(Nondeterministic):
    """The model; the states are those that are possible."""

    choice: AnyOrder = AnyOrder()

    def near_linear(self, operations: Sequence[Operation], spend: Spend) -> PartOutcome | None:
        """See `operation`. Unless a dequeue found it empty, each element is on its own: the dequeue that returns as the
        n-th needs n enqueues that were called by then."""
        came: dict[Hashable, list[Operation]] = {}
        went: dict[Hashable, list[Operation]] = {}
        is_empty_seen = False
        for operation in paced(operations, spend):
            if operation.f == "enqueue":
                came.setdefault(operation.argument, []).append(operation)
            elif operation.f != "dequeue":
                return None
            elif operation.result is not None and not operation.crashed:
                went.setdefault(operation.result, []).append(operation)
            else:
                is_empty_seen = is_empty_seen or not operation.crashed
        there = Counter(self.choice.initial)
        for element, taken in went.items():
            calls = sorted([operation.call for operation in came.get(element, ())])
            for place, operation in enumerate(sorted(taken, key=_returned), 1):
                number = place - there[element]
                if number > 0 and (number > len(calls) or calls[number - 1] > _returned(operation)):
                    others = [one for one in (*came.get(element, ()), *taken) if one is not operation]
                    return PartOutcome("any order", False, (*others, operation),
                                       f"{operation.words()} took out what was not there")
        return None if is_empty_seen else PartOutcome("any order", True)


def _returned(operation: Operation) -> int:
    return operation.call if operation.ret is None else operation.ret


def make(initial: Any = None) -> UnorderedQueue:
    """A queue of these elements."""
    return UnorderedQueue(AnyOrder(initial=tuple(sorted(hashable(list_of("unordered-queue", initial)), key=rank))))


KINDS = (
    ModelKind("unordered-queue", "a queue whose elements come out in any order; a dequeue of nil found it empty "
              "(Knossos')",
              make, Reader("unordered-queue", {"enqueue": command, "dequeue": query}), "a list of its elements"),
)
