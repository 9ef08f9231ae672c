"""Linearizability models of nondeterministic objects, whose `step` returns all possible next states.

The wrapper tracks the set of possible states, which the search treats as one state (the subset construction). A
read-only operation may still narrow the set: a read that returned 3 removes all other states.

One example is a log whose producers retry without idempotence, so that an append may be written twice:
    append("a"), read(0) -> "a", read(1) -> "a"                            valid: written twice
    append("a"), read(0) -> "a", read(1) -> None, read(1) -> "a"           invalid: it was written once

`KINDS` registers this log for `--model`; its histories are read like those of the plain log.
"""

from collections.abc import Hashable, Iterable, Iterator
from dataclasses import dataclass, field, replace
from itertools import repeat
from typing import Any, ClassVar, Protocol, cast

from fencepost.checkers.linearizability.models.base import SequentialModel, Step, unknown_function
from fencepost.checkers.linearizability.models.kind import ModelKind, list_of
from fencepost.checkers.linearizability.models.log import KINDS as LOG_KINDS
from fencepost.checkers.linearizability.models.log import Log
from fencepost.checkers.linearizability.models.reading import exchange, hashable
from fencepost.checkers.linearizability.operation import Inconsistent, ModelError, Operation, outcome_of
from fencepost.histories.foreign.names import ResultMeaning

#: The optional members of a model that a specification has with the same meaning.
_FORWARDED = (
    "partition",
    "readonly",
    "overwrites",
    "tells",
    "near_linear",
    "has_small_states",
    "describe_operation",
    "extra_fields",
    "raw_values",
    "none_is_state",
    "false_is_state",
)
#: Those that deal with states or models.
_ADAPTED = ("init_part", "as_whole", "describe_state")
_NO_NEXT_STATE = Inconsistent("the model has no next state for it")


class Choice(Protocol):
    """A nondeterministic specification. It may have any optional method of a model, each about a single state."""

    @property
    def name(self) -> str:
        """The model's name, as in `--model`."""

    def init(self) -> Iterable[Any]:
        """Return the possible initial states."""

    def step(self, state: Any, operation: Operation) -> Iterable[Any] | Inconsistent:
        """Return the possible next states, or an `Inconsistent` if there are none. Must be a pure function."""


@dataclass(frozen=True)
class Nondeterministic(SequentialModel):
    """Turns a `Choice` into a model. Its state is the tuple of possible states, sorted by their repr."""

    choice: Choice
    _has_readonly: bool = field(default=False, init=False, repr=False, compare=False)
    has_state_sets: ClassVar[bool] = True

    def __post_init__(self) -> None:
        # The search asks which members a model has, so the wrapper gets only those that the specification has.
        members = {name: getattr(self.choice, name) for name in _FORWARDED if hasattr(self.choice, name)}
        members |= {name: getattr(self, f"_{name}") for name in _ADAPTED if hasattr(self.choice, name)}
        for name, member in members.items():
            if getattr(type(self), name, None) is getattr(SequentialModel, name, None):  # a subclass may have its own
                object.__setattr__(self, name, member)
        object.__setattr__(self, "_has_readonly", "readonly" in members)

    @property
    def name(self) -> str:
        return self.choice.name

    def init(self) -> Hashable:
        return _canonical(self.choice.init())

    def step(self, state: Any, operation: Operation) -> Step:
        """The operation is illegal only if it is illegal in every possible state."""
        if len(state) == 1:  # the usual case, which needs no merging
            try:
                stepped = self.choice.step(state[0], operation)
            except Inconsistent as rejection:
                return rejection.with_traceback(None)
            if type(stepped) is list:
                if not stepped:
                    return _NO_NEXT_STATE
                if len(stepped) == 1:
                    if stepped[0] is state[0]:
                        return state
                    if not self._has_readonly or not self.readonly(operation):
                        return (stepped[0],)
            return stepped if isinstance(stepped, Inconsistent) else self._merged(state, operation, [stepped])
        try:
            return self._merged(state, operation, map(self.choice.step, state, repeat(operation)))
        except Inconsistent:  # it rules out only one of the states
            return self._merged(state, operation, [outcome_of(self._listed, possible, operation) for possible in state])

    def _listed(self, state: Any, operation: Operation) -> Any:
        stepped = self.choice.step(state, operation)
        return list(stepped) if isinstance(stepped, Iterator) else stepped

    def _merged(self, state: tuple[Any, ...], operation: Operation, outcomes: Iterable[Any]) -> Step:
        """Return the set of next states, given the specification's outcome in each possible state."""
        after: dict[Any, None] = {}
        reasons: dict[str, None] = {}
        is_readonly = self._has_readonly and self.readonly(operation)
        for position, stepped in enumerate(outcomes):
            if isinstance(stepped, Inconsistent):
                reasons[stepped.reason] = None
                continue
            if type(stepped) is not list and _is_no_collection(stepped):
                raise ModelError(
                    f"model {self.name}: `step` returned {stepped!r} for {operation.words():.80}; return a list of the "
                    "next states, or Inconsistent(reason) to reject an operation"
                )
            for following in stepped:
                if following is False:  # it equals 0, and must stay visible to the checks of `contract`
                    after.pop(0, None)
                after[following] = None
                if is_readonly and following != state[position]:
                    raise ModelError(
                        f"model {self.name} calls {operation.words()} readonly, but in state {state[position]!r} it "
                        f"changes the state to {following!r}"
                    )
        if not after:
            return Inconsistent(" and, if not, ".join(reasons)) if reasons else _NO_NEXT_STATE
        if operation.crashed and not self.overwrites(operation):
            # The search also tries the order without it. Keeping those states would double the set at each timeout.
            for possible in state:
                after.pop(possible, None)
        return _canonical(after) if len(after) > 1 else tuple(after) or state

    def _init_part(self, part: Hashable) -> Hashable:
        return _canonical(cast(Any, self.choice).init_part(part))

    def _as_whole(self) -> Any:
        whole = cast(Any, self.choice).as_whole()
        return whole if isinstance(whole, Nondeterministic) else Nondeterministic(whole)

    def _describe_state(self, state: tuple[Any, ...]) -> str:
        return " or ".join(str(cast(Any, self.choice).describe_state(possible)) for possible in state)


def _is_no_collection(stepped: Any) -> bool:
    return stepped is None or isinstance(stepped, int | BaseException) or (isinstance(stepped, str) and " " in stepped)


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
