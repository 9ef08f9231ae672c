"""Linearizability models of a FIFO queue, a priority queue and a stack.

FIFO queue:      enqueue(2), enqueue(1), dequeue() -> 2        valid
                 enqueue(2), enqueue(1), dequeue() -> 1        invalid: the head is 2
Priority queue:  enqueue(2), enqueue(1), dequeue() -> 1        valid: the smallest; strings sort after numbers
Stack:           push(2), push(1), pop() -> 1                  valid
All three:       dequeue() -> None                             valid only if it is empty

A failed dequeue is dropped, unless its error is "empty". A crashed dequeue may have removed the next element.
"""

from collections.abc import Hashable, Sequence
from dataclasses import dataclass
from typing import Any

from fencepost.checkers.core.budget import Spend
from fencepost.checkers.linearizability.models.base import SequentialModel, Step, rank, unknown_function
from fencepost.checkers.linearizability.models.kind import ModelKind, list_of
from fencepost.checkers.linearizability.models.reading import Reader, command, hashable, query
from fencepost.checkers.linearizability.near_linear import queue_order
from fencepost.checkers.linearizability.operation import Inconsistent, Operation, PartOutcome
from fencepost.histories.interpretation.negative_answers import NegativeAnswers
from fencepost.histories.text.notation import literal


@dataclass(frozen=True, slots=True)
class _OrderedContainer(SequentialModel):
    """A container whose state is its elements, in the order in which they will be removed."""

    initial: tuple[Any, ...] = ()

    def init(self) -> Hashable:
        return self.initial

    def tells(self, operation: Operation) -> bool:
        """Whether the operation's result could contradict the model, so that it counts as a test."""
        return operation.f in ("dequeue", "pop") and not operation.crashed

    def readonly(self, operation: Operation) -> bool:
        return operation.f in ("dequeue", "pop") and operation.result is None and not operation.crashed

    @staticmethod
    def _taken(state: tuple[Any, ...], operation: Operation, next_one: str) -> Step:
        """Apply a dequeue or a pop. `next_one` is the message's word for the element that is due."""
        took = operation.result
        if not state:
            return state if took is None else Inconsistent(f"{operation.f} gave {literal(took)} but nothing is left")
        if operation.crashed or took == state[0]:
            return state[1:]
        return Inconsistent(
            f"{operation.f} gave {'nothing' if took is None else literal(took)} but the {next_one} is "
            f"{literal(state[0])}"
        )


@dataclass(frozen=True, slots=True)
class FifoQueue(_OrderedContainer):
    """enqueue(x), dequeue() -> the oldest. The state is the elements, the oldest first."""

    name: str = "fifo-queue"

    def step(self, state: Any, operation: Operation) -> Step:
        if operation.f == "enqueue":
            return (*state, operation.argument)
        if operation.f == "dequeue":
            return self._taken(state, operation, "head")
        return unknown_function(operation, self.name)

    def near_linear(self, operations: Sequence[Operation], spend: Spend) -> PartOutcome | None:
        """Decide linearizability without a search, or return None. Not for subclasses, which may override `step`."""
        return queue_order.decide(operations, self.initial, spend) if type(self) is FifoQueue else None


@dataclass(frozen=True, slots=True)
class PriorityQueue(_OrderedContainer):
    """enqueue(x), dequeue() -> the smallest. The state is the elements, the smallest first."""

    name: str = "priority-queue"

    def step(self, state: Any, operation: Operation) -> Step:
        if operation.f == "enqueue":
            return tuple(sorted((*state, operation.argument), key=rank))
        if operation.f == "dequeue":
            return self._taken(state, operation, "smallest")
        return unknown_function(operation, self.name)


@dataclass(frozen=True, slots=True)
class Stack(_OrderedContainer):
    """push(x), pop() -> the newest. The state is the elements, the newest first."""

    name: str = "stack"

    def step(self, state: Any, operation: Operation) -> Step:
        if operation.f == "push":
            return (operation.argument, *state)
        if operation.f == "pop":
            return self._taken(state, operation, "top")
        return unknown_function(operation, self.name)


def make_fifo_queue(initial: Any = None) -> FifoQueue:
    """Return a queue with the elements `initial`, oldest first."""
    return FifoQueue(hashable(list_of("fifo-queue", initial)))


def make_priority_queue(initial: Any = None) -> PriorityQueue:
    return PriorityQueue(tuple(sorted(hashable(list_of("priority-queue", initial)), key=rank)))


def make_stack(initial: Any = None) -> Stack:
    """Return a stack with the elements `initial`, newest first."""
    return Stack(hashable(list_of("stack", initial)))


#: `command` keeps only a call's argument, and `query` only its result.
_QUEUE = {"enqueue": command, "dequeue": query}
#: A dequeue or a pop that failed with "empty" is checked as one that returned None.
_EMPTY = NegativeAnswers({"dequeue": None, "pop": None})

KINDS = (
    ModelKind(
        "fifo-queue",
        "a queue with enqueue and dequeue, the oldest first; a dequeue of nil found it empty",
        make_fifo_queue,
        read=Reader("fifo-queue", _QUEUE, negative_answers=_EMPTY, is_queue=True),
        initial="a list, the oldest first",
    ),
    ModelKind(
        "priority-queue",
        "a queue whose dequeue gives the smallest element",
        make_priority_queue,
        read=Reader("priority-queue", _QUEUE, negative_answers=_EMPTY, is_queue=True),
        initial="a list of its elements",
    ),
    ModelKind(
        "stack",
        "a stack with push and pop, the newest first; a pop of nil found it empty",
        make_stack,
        read=Reader("stack", {"push": command, "pop": query}, negative_answers=_EMPTY, is_queue=True),
        initial="a list, the newest first",
    ),
)
