"""A linearizability model of a queue that returns its elements in any order (Knossos' unordered-queue).

    enqueue(2), enqueue(1), dequeue() -> 1, dequeue() -> 2        valid
    enqueue(2), dequeue() -> 2, dequeue() -> 2                    invalid: dequeue gave 2 but it is not there
    enqueue(2), dequeue() -> None                                 invalid: nil means that the queue is empty

A crashed dequeue, whose outcome is unknown, may have removed any element. So `step` returns all possible next states,
and `Nondeterministic` tracks them as a set.
"""

from collections import Counter
from collections.abc import Hashable, Iterable, Sequence
from dataclasses import dataclass
from typing import Any

from fencepost.checkers.core.budget import Spend, paced
from fencepost.checkers.linearizability.models.base import rank, unknown_function
from fencepost.checkers.linearizability.models.kind import ModelKind, list_of
from fencepost.checkers.linearizability.models.nondeterministic import Nondeterministic
from fencepost.checkers.linearizability.models.reading import Reader, command, hashable, query
from fencepost.checkers.linearizability.operation import Inconsistent, Operation, PartOutcome
from fencepost.histories.interpretation.negative_answers import NegativeAnswers
from fencepost.histories.text.notation import literal


@dataclass(frozen=True, slots=True)
class AnyOrder:
    """enqueue(x), dequeue() -> some element. A state is the sorted elements."""

    name: str = "unordered-queue"
    initial: tuple[Any, ...] = ()

    def init(self) -> Iterable[Any]:
        return [self.initial]

    def step(self, state: Any, operation: Operation) -> Iterable[Any] | Inconsistent:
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
        return Inconsistent(f"dequeue gave {literal(operation.result)} but it is not there")

    def tells(self, operation: Operation) -> bool:
        """Whether the operation's result could contradict the model, so that it counts as a test."""
        return operation.f == "dequeue" and not operation.crashed


def _without(state: tuple[Any, ...], element: Any) -> tuple[Any, ...]:
    place = state.index(element)
    return state[:place] + state[place + 1 :]


@dataclass(frozen=True, slots=True)
class UnorderedQueue(Nondeterministic):
    """The model of `AnyOrder`, with a near-linear checker."""

    choice: AnyOrder = AnyOrder()

    def near_linear(self, operations: Sequence[Operation], spend: Spend) -> PartOutcome | None:
        """Check each element separately: its n-th dequeue must not return before n of its enqueues were called.

        This proves the history valid only if no dequeue found the queue empty. None leaves the decision to the search.
        """
        enqueues: dict[Hashable, list[Operation]] = {}
        dequeues: dict[Hashable, list[Operation]] = {}
        is_empty_seen = False
        for operation in paced(operations, spend):
            if operation.f == "enqueue":
                enqueues.setdefault(operation.argument, []).append(operation)
            elif operation.f != "dequeue":
                return None
            elif operation.result is not None and not operation.crashed:
                dequeues.setdefault(operation.result, []).append(operation)
            else:
                is_empty_seen = is_empty_seen or not operation.crashed
        there = Counter(self.choice.initial)
        for element, taken in dequeues.items():
            calls = sorted([operation.call for operation in enqueues.get(element, ())])
            for position, operation in enumerate(sorted(taken, key=_returned), 1):
                # The number of enqueues that this dequeue needs, after the copies that were there from the start.
                number = position - there[element]
                if number > 0 and (number > len(calls) or calls[number - 1] > _returned(operation)):
                    others = [other for other in (*enqueues.get(element, ()), *taken) if other is not operation]
                    # The method's name, the verdict, the operations that prove it, and the message.
                    return PartOutcome(
                        "any order",
                        False,
                        (*others, operation),
                        f"{operation.words()} returned an element that was not in the queue",
                    )
        return None if is_empty_seen else PartOutcome("any order", True)


def _returned(operation: Operation) -> int:
    return operation.call if operation.ret is None else operation.ret


def make(initial: Any = None) -> UnorderedQueue:
    return UnorderedQueue(AnyOrder(initial=tuple(sorted(hashable(list_of("unordered-queue", initial)), key=rank))))


KINDS = (
    ModelKind(
        "unordered-queue",
        "a queue whose elements come out in any order; a dequeue of nil found it empty (as in Knossos)",
        make,
        read=Reader(
            "unordered-queue",
            {"enqueue": command, "dequeue": query},
            # A dequeue that failed with "empty" is checked as one that returned None.
            negative_answers=NegativeAnswers({"dequeue": None}),
            is_queue=True,
        ),
        initial="a list of its elements",
    ),
)
