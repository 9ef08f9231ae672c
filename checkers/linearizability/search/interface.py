"""The interface between the portfolio and a search. A search runs in slices until it accepts, rejects or gives up.

A search looks for a linearization of one part. It walks from one operation's return to the next. ACCEPTED means that a
configuration got past the last return, and REJECTED that none can. No algorithm is best for all histories, so the
*portfolio* lets several searches take turns.
"""

from collections.abc import Generator
from enum import Enum
from typing import Any, NamedTuple, Protocol


class SearchStatus(Enum):
    """The status of a search after a slice of work.

    GAVE_UP: the search can no longer decide.
    REFUTED: the history is not linearizable at return number `placed`, but the search has no configurations to show.
    """

    RUNNING = 0
    ACCEPTED = 1
    REJECTED = 2
    GAVE_UP = 3
    REFUTED = 4


#: The members by value, for the compiled engine.
PROGRESS = tuple(SearchStatus)


class FrontierEntry(NamedTuple):
    """One configuration just before the failing return. Operations are indexes into the part's operations.

    state: the object's state.
    taken: the pending operations that are linearized.
    crashed_used: the crashed operations that are linearized.
    shared, rest: the linearization is the first `shared` operations of the first entry's, then `rest`.
    """

    state: Any
    taken: list[int]
    crashed_used: list[int]
    shared: int
    rest: list[int]


class FailurePoint(NamedTuple):
    """The return at which a search failed.

    operation: the operation whose return no configuration allows.
    returned: the number of earlier returns.
    pending: the other pending operations.
    frontier_entries: the first few configurations before the return, sorted by the number of crashed operations used.
    more: the number of omitted configurations.
    """

    operation: int
    returned: int
    pending: list[int]
    frontier_entries: list[FrontierEntry]
    more: int


class Search(Protocol):
    """A search over one part."""

    @property
    def explored(self) -> int:
        """The number of configurations explored."""

    @property
    def placed(self) -> int:
        """The most returns that a configuration got past."""

    @property
    def memory_bytes(self) -> int:
        """The approximate memory use."""

    def advance(self, work: int) -> SearchStatus:
        """Explore about `work` configurations. Any work beyond that is taken from the next calls."""

    def failure_point(self) -> FailurePoint:
        """Describe the failing return.

        Call it after REJECTED or REFUTED, or if another search refuted the return that this search has reached.
        """


#: A search written as a generator. It yields at the end of each slice, and returns its outcome.
Steps = Generator[None, None, SearchStatus]


class SteppedSearch:
    """Base of the searches in plain Python: `_steps` yields when `_spent` reaches `_allowed`."""

    def __init__(self) -> None:
        self.explored = 0
        self.placed = 0
        self._spent = 0
        self._allowed = 0
        self._running = self._steps()

    def _steps(self) -> Steps:
        raise NotImplementedError

    def advance(self, work: int) -> SearchStatus:
        self._allowed += work
        if self._spent > self._allowed:
            return SearchStatus.RUNNING
        try:
            next(self._running)
        except StopIteration as stop:
            return stop.value  # type: ignore[no-any-return]
        return SearchStatus.RUNNING
