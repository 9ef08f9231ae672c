"""A linearizability model of a consumer group's committed offset. A member of an old generation cannot commit.

    join() -> 1, commit((1, 10)), fetch() -> 10             valid
    join() -> 1, join() -> 2, commit((1, 10)) -> False      valid: rejected because the group is in generation 2
    join() -> 1, join() -> 2, commit((1, 10))               invalid: a commit of generation 1 was accepted

A join returns the current generation or a later one, because all members of a generation get the same number. A commit
with generation None or -1 comes from a consumer outside the group protocol, and is not fenced. A crashed join may have
started a generation with an unknown number. A failed commit is evidence only if its error is about the generation
(ILLEGAL_GENERATION, STALE_MEMBER_EPOCH, FENCED_MEMBER_EPOCH).

Kafka's own groups may restart their numbering after a coordinator failover. This model does not allow that.
"""

from collections.abc import Hashable
from dataclasses import dataclass
from typing import Any

from fencepost.checkers.linearizability.models.base import SequentialModel, Step, unknown_function
from fencepost.checkers.linearizability.models.kind import ModelKind
from fencepost.checkers.linearizability.models.reading import Reader, hashable, operation_of, pair_of, query, refused_as
from fencepost.checkers.linearizability.operation import Inconsistent, Operation
from fencepost.histories.errors import LineError
from fencepost.histories.interpretation.negative_answers import NegativeAnswers
from fencepost.histories.pairing import FAIL, OK, Call
from fencepost.histories.text.notation import literal

_OUTSIDE = (None, -1)


@dataclass(frozen=True, slots=True)
class ConsumerOffset(SequentialModel):
    """join() -> generation, commit((generation, offset)) -> None or False, fetch() -> offset.

    The state is (latest known generation, whether a later one with an unknown number is current, offset or None).
    """

    name: str = "consumer-offset"
    initial: Any = None

    def init(self) -> Hashable:
        return 0, False, self.initial

    def step(self, state: Any, operation: Operation) -> Step:
        generation, replaced, offset = state
        if operation.f == "fetch":
            if operation.crashed or operation.result == offset:
                return state
            return Inconsistent(f"fetched {literal(operation.result)} but {literal(offset)} is committed")
        if operation.f == "join":
            if operation.crashed:
                return generation, True, offset
            joined = operation.result
            if joined > generation or (joined == generation and not replaced):
                return joined, False, offset
            return Inconsistent(f"joined generation {joined} but {self._current(state)}")
        if operation.f == "commit":
            return self._commit(state, operation)
        return unknown_function(operation, self.name)

    def _commit(self, state: Any, operation: Operation) -> Step:
        """Apply a commit.

        It must be accepted if its generation is current, and otherwise refused (the result False).
        """
        generation, replaced, _ = state
        own, offset = operation.argument
        if own in _OUTSIDE:
            current = True
        elif replaced and own > generation:
            # `own` may be the unknown generation. An accepted commit proves that it is.
            if operation.result is False:
                return state
            return own, False, offset
        else:
            current = own == generation and not replaced
        if operation.result is False:
            return (
                Inconsistent(f"a commit of generation {own} was refused though {self._current(state)}")
                if current
                else state
            )
        if current:
            return generation, replaced, offset
        return (
            state
            if operation.crashed
            else Inconsistent(f"a commit of generation {own} was accepted though {self._current(state)}")
        )

    @staticmethod
    def _current(state: Any) -> str:
        generation, replaced, _ = state
        return (
            f"the group is in generation {generation}"
            if not replaced
            else f"the group is in a generation after {generation}"
        )

    def readonly(self, operation: Operation) -> bool:
        return operation.f == "fetch" or (operation.f == "commit" and operation.result is False)


def make(initial: Any = None) -> ConsumerOffset:
    return ConsumerOffset(initial=hashable(initial))


def _join(call: Call) -> Operation | None:
    if call.type == OK and not isinstance(call.result, int | float):
        raise LineError(f"line {call.line}: join should return a generation's number, not {literal(call.result):.40}")
    return query(call)


def _commit(call: Call) -> Operation | None:
    """Read a commit. Its value is [generation, offset], or only the offset if it has a field `generation`."""
    if call.type == FAIL and not refused_as(call, "illegalgeneration", "stalememberepoch", "fencedmemberepoch"):
        return None
    if "generation" in call.extra_invoke:
        argument = (call.extra_invoke["generation"], call.argument)
    else:
        argument = pair_of(call, "[generation, offset], or the offset with a separate field generation")
    return operation_of(call, argument, False if call.type == FAIL else None)


KINDS = (
    ModelKind(
        "consumer-offset",
        "a consumer group's offset, fenced by generation: join, commit, fetch",
        make,
        read=Reader(
            "consumer-offset",
            {"join": _join, "commit": _commit, "fetch": query},
            fields=("generation",),
            # A commit's completion may repeat its argument, but must not contradict it.
            repeating=("commit",),
            # A fetch that failed with "not found" is checked as a fetch that returned None.
            negative_answers=NegativeAnswers({"fetch": None}),
        ),
        initial="the offset",
    ),
)
