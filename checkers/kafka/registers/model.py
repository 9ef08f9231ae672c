"""The sequential model of one metadata entry, for the linearizability engine.

The committed versions are known, so the state is the version that the entry has reached. A request either creates the
next version or leaves the entry as it is. The operation `commit` stands at the moment of each commit, and demands that
the entry has reached that version. So a linearization exists only if every version has a request of its own.
"""

from dataclasses import dataclass
from typing import NamedTuple

from fencepost.checkers.linearizability.models import SequentialModel
from fencepost.checkers.linearizability.operation import Inconsistent, Operation


class EntryVersion(NamedTuple):
    """A version of the entry. It is also the argument of `commit`."""

    number: int
    value: str
    duty: str | None

    def __repr__(self) -> str:
        return f"v{self.number}: {self.value}" + (f", {self.duty}" if self.duty else "")


class Write(NamedTuple):
    """The argument of a request.

    creates: the numbers of the versions that it can have created.
    accepts: those at which it can have succeeded without a change.
    """

    value: str | None
    creates: frozenset[int]
    accepts: frozenset[int] = frozenset()

    def __repr__(self) -> str:
        return self.value or ""


@dataclass(frozen=True, slots=True)
class EntryModel(SequentialModel):
    """An entry that goes through these states."""

    states: tuple[EntryVersion, ...]
    name: str = "metadata-entry"

    def init(self) -> EntryVersion:
        return self.states[0]

    def step(self, state: EntryVersion, operation: Operation) -> EntryVersion | Inconsistent:
        argument, following = operation.argument, state.number + 1
        if isinstance(argument, EntryVersion):
            if argument.number == following and argument.duty:
                return self.states[following]
            return state if argument.number < following else Inconsistent("no request has made this change")
        if following in argument.creates:
            return self.states[following]
        if state.number in argument.accepts:
            return state
        return Inconsistent(f"the entry is {state.value}, and no committed record makes this change")
