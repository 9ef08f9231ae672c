"""Linearizability models of nondeterministic objects, whose `step` returns all possible next states.

The wrapper tracks the set of possible states, which the search treats as one state (the subset construction). No
operation is read-only here: a read that returned 3 removes all other states from the set, and so changes it.

One example is a log whose producers retry without idempotence, so that an append may be written twice:
    append("a"), read(0) -> "a", read(1) -> "a"                            valid: written twice
    append("a"), read(0) -> "a", read(1) -> None, read(1) -> "a"           invalid: it was written once

`KINDS` registers this log for `--model`; its histories are read like those of the plain log.
"""

from collections.abc import Hashable, Iterable
from dataclasses import dataclass, replace
from typing import Any, Protocol

from fencepost.checkers.linearizability.models.base import SequentialModel, Step, unknown_function
from fencepost.checkers.linearizability.models.kind import ModelKind, list_of
from fencepost.checkers.linearizability.models.log import KINDS as LOG_KINDS
from fencepost.checkers.linearizability.models.log import Log
from fencepost.checkers.linearizability.models.reading import exchange, hashable
from fencepost.checkers.linearizability.operation import Inconsistent, Operation
from fencepost.histories.foreign.names import ResultMeaning


class Choice(Protocol):
    """A nondeterministic specification."""

    @property
    def name(self) -> str:
        """The model's name, as in `--model`."""

    def init(self) -> Iterable[Any]:
        """Return the possible initial states."""

    def step(self, state: Any, operation: Operation) -> Iterable[Any] | Inconsistent:
        """Return the possible next states, or an `Inconsistent` if there are none. Must be a pure function."""


@dataclass(frozen=True, slots=True)
class Nondeterministic(SequentialModel):
    """Turns a `Choice` into a model. Its state is the tuple of possible states, sorted by their repr."""

    choice: Choice

    @property
    def name(self) -> str:
        return self.choice.name

    def init(self) -> Hashable:
        return _canonical(self.choice.init())

    def step(self, state: Any, operation: Operation) -> Step:
        """The operation is illegal only if it is illegal in every possible state."""
        after: list[Any] = []
        reasons: dict[str, None] = {}
        for possible in state:
            stepped = self.choice.step(possible, operation)
            if isinstance(stepped, Inconsistent):
                reasons[stepped.reason] = None
            else:
                after.extend(stepped)
        return _canonical(after) if after else Inconsistent(" and, if not, ".join(reasons))

    def tells(self, operation: Operation) -> bool:
        """Use the specification's `tells` if it has one."""
        return bool(getattr(self.choice, "tells", super(Nondeterministic, self).tells)(operation))


def _canonical(states: Iterable[Any]) -> tuple[Any, ...]:
    return tuple(sorted(dict.fromkeys(states), key=repr))


@dataclass(frozen=True, slots=True)
class AtLeastOnceLog:
    """A log whose appends are written once or twice: append(value), read(offset) -> the value or None."""

    name: str = "at-least-once-log"
    initial: tuple[Any, ...] = ()

    def init(self) -> Iterable[Any]:
        return [self.initial]

    def step(self, state: Any, operation: Operation) -> Iterable[Any] | Inconsistent:
        if operation.f == "append":
            once = (*state, operation.argument)
            return [once, (*once, operation.argument)]
        if operation.f == "append-at":  # its result is the offset of one of the copies
            logs = [(*state, *[operation.argument] * copies) for copies in (1, 2)]
            fitting = [log for log in logs if len(state) <= operation.result < len(log)]
            return fitting or Inconsistent(f"appended at offset {operation.result} but the log ends at {len(state)}")
        if operation.f != "read":
            return unknown_function(operation, self.name)
        after = Log().step(state, operation)
        return after if isinstance(after, Inconsistent) else [after]

    def tells(self, operation: Operation) -> bool:
        """Whether the operation's result could contradict the model, so that it counts as a test."""
        return operation.f == "read" and not operation.crashed


def make(initial: Any = None) -> Nondeterministic:
    return Nondeterministic(AtLeastOnceLog(initial=hashable(list_of("at-least-once-log", initial))))


KINDS = (
    ModelKind(
        "at-least-once-log",
        "a log whose producers retry without idempotence, so an append may occur twice",
        make,
        read=replace(
            LOG_KINDS[0].read,
            answers={"append": {ResultMeaning.OFFSET: "append-at"}},
            answering={"append-at": exchange},
        ),
        initial="a list of its values",
    ),
)
