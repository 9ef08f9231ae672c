"""Which search gets how much work: all parts in turn, and in each part the searches in turn, with doubling budgets.

No search is best everywhere: depth first decides most quickly, with foresight it accepts also where very many are
pending, and the possible states refuse where there are too many configurations to try. As their turns grow alike, the
portfolio costs no more than a few times what the best of them would alone, and a bad part answers early however hard
the others are. Then the verdict is known, and what is left gets only about as much work again as that took. The budget
is asked every few milliseconds.
"""

from collections.abc import Callable, Hashable, Sequence
from dataclasses import dataclass, field
from typing import Any, NamedTuple, Protocol

from fencepost.checkers.core.budget import Budget, Exhausted
from fencepost.checkers.core.pace import Spend
from fencepost.checkers.linearizability.operation import Model, Operation
from fencepost.checkers.linearizability.search.interface import Progress, Search

#: The unit of the first turns, in configurations: so many, and so many for each operation.
_FIRST_TURN = 500
_FIRST_TURN_PER_OPERATION = 4
#: Each turn is this many times as long as the one before.
_GROWTH = 2
#: Once a part is refused, at least so many configurations, and so many for each operation, are spent on the others and
#: on a counterexample.
_AFTERWARDS = 2_000
_AFTERWARDS_PER_OPERATION = 2
#: A part with fewer operations is mostly decided before what is for crowds has begun.
_SMALL = 500
#: Where so many operations are pending at a time, foresight is worth its price.
HIGH_CONCURRENCY = 13


#: How to begin a search on a part.
Begin = Callable[[Any], Search]


class SearchStrategy(NamedTuple):
    """A search worth trying.

    share: of each turn. only_refutes: then what it passes is not placed. crowd: it is
        tried only where so many operations may be pending at a time.
    """

    begin: Begin
    share: int
    only_refutes: bool = False
    min_concurrency: int = 0


class SearchablePart(Protocol):
    """A part of a history, in whichever engine."""

    @property
    def key(self) -> Hashable:
        """Its name."""

    @property
    def size(self) -> int:
        """How many operations it has."""

    @property
    def width(self) -> int:
        """How many operations may be pending at a time, crashed ones included."""

    @property
    def operations(self) -> Sequence[Operation]:
        """Its operations, as they were given."""

    @property
    def explored(self) -> int:
        """How many configurations the glance looked at."""


class SearchEngine(NamedTuple):
    """The parts of a history, and the searches on them.

    parts: prepares them; raises ValueError, and what `Spend` raises.
    glance: what a depth-first search on a part says that does no more work than this.
    slice_work: how much work takes a few milliseconds.
    entrants: the searches, in the order of their turns.
    """

    name: str
    parts: Callable[[Any, Model, bool, Spend], Sequence[SearchablePart]]
    probe: Callable[[Any, int], Progress]
    slice_work: int
    strategies: tuple[SearchStrategy, ...]


def strategies(depth_first: Begin, possible_states: Begin, lookahead_search: Begin) -> tuple[SearchStrategy, ...]:
    """An engine's three searches, with their shares of the work."""
    return (SearchStrategy(lookahead_search, 1, min_concurrency=HIGH_CONCURRENCY), SearchStrategy(depth_first, 1),
            SearchStrategy(possible_states, 4, only_refutes=True))


@dataclass(slots=True, eq=False)
class PartSearch:
    """One part and the searches on it.

    decided: ACCEPTED or REJECTED once known, GAVE_UP when its searches hold too much, RUNNING before.
    by: the search that decided. refuter: one that knows that the part is not linearizable, but not from which
        configurations; the others are then given some time to get as far as it did.
    explored, placed: over all of its searches.
    """

    part: SearchablePart
    decided: Progress = Progress.RUNNING
    by: Search | None = None
    refuter: Search | None = None
    explored: int = 0
    placed: int = 0
    turn: int = 0
    waiting: list[SearchStrategy] = field(default_factory=list)
    begun: list[tuple[Search, SearchStrategy]] = field(default_factory=list)
    held_bytes: int = 0


class Portfolio:
    """All parts of a history."""

    def __init__(self, parts: Sequence[SearchablePart], engine: SearchEngine, budget: Budget) -> None:
        self.tasks = [
            PartSearch(part, turn=_FIRST_TURN + _FIRST_TURN_PER_OPERATION * part.size,
                  waiting=sorted((strategy for strategy in engine.strategies if part.width >= strategy.min_concurrency),
                                 key=lambda strategy: strategy.min_concurrency if part.size < _SMALL else 0))
            for part in parts]
        self.open = list(self.tasks)
        self._slice_work = engine.slice_work
        self._budget = budget
        self._held_bytes = 0
        self._spent = 0
        self._most: int | None = None

    def refuse(self) -> None:
        """The history is known not to be linearizable: from now on only so much is worth doing."""
        if self._most is None:
            size = sum(task.part.size for task in self.tasks)
            self._most = 2 * self._spent + _AFTERWARDS + _AFTERWARDS_PER_OPERATION * size

    def round(self) -> None:
        """A turn for every search of every open part. Raises Exhausted when the budget does, and when it is no longer
        worth going on."""
        for task in self.open:
            self._turn(task)
            task.turn *= _GROWTH
        self.close()

    def close(self) -> None:
        """Take the decided parts out."""
        self.open = [task for task in self.open if task.decided is Progress.RUNNING]

    def _turn(self, task: PartSearch) -> None:
        for search, strategy in list(task.begun):
            if self._advance(task, search, strategy, task.turn):
                return
        while task.waiting:
            if self._begin(task, task.turn):
                return

    def _begin(self, task: PartSearch, turn: int) -> bool:
        strategy = task.waiting.pop(0)
        search = strategy.begin(task.part)
        task.begun.append((search, strategy))
        return self._advance(task, search, strategy, turn)

    def _advance(self, task: PartSearch, search: Search, strategy: SearchStrategy, turn: int) -> bool:
        """One search's turn, in slices; True when the part is out of the round."""
        left = strategy.share * turn
        while left > 0:
            explored = search.explored
            work = min(left, self._slice_work)
            progress = search.advance(work)
            left -= work
            explored = search.explored - explored
            self._spent += work if progress is Progress.RUNNING else explored
            task.explored += explored
            if not strategy.only_refutes:
                task.placed = max(task.placed, search.placed)
            if progress is Progress.REFUTED:
                task.refuter, progress = search, Progress.GAVE_UP
                self.refuse()
            by = self._explained(task)
            if by is not None:
                progress = Progress.REJECTED
            if progress in (Progress.ACCEPTED, Progress.REJECTED):
                task.decided, task.by = progress, by or search
                task.begun.clear()
                task.waiting.clear()
                self._hold(task)
                if progress is Progress.REJECTED:
                    self.refuse()
                return True
            gone = search if progress is Progress.GAVE_UP else self._too_much(task)
            if gone is not None:
                self._drop(task, gone)
            self._budget.spend(explored)
            if self._most is not None and self._spent > self._most:
                raise Exhausted("the work that is done once a history is refused")
            if gone is search:
                return task.decided is Progress.GAVE_UP
        return False

    @staticmethod
    def _explained(task: PartSearch) -> Search | None:
        """A search that stands before the return that is refuted."""
        if task.refuter is None:
            return None
        return next((search for search, _ in task.begun
                     if search is not task.refuter and search.placed == task.refuter.placed), None)

    def _hold(self, task: PartSearch) -> None:
        held = sum(search.memory_bytes for search, _ in task.begun)
        self._held_bytes += held - task.held_bytes
        task.held_bytes = held

    def _too_much(self, task: PartSearch) -> Search | None:
        """The part's search that holds most, when all together hold more than they may."""
        limit = self._budget.memory_bytes
        if limit is None:
            return None
        self._hold(task)
        if self._held_bytes <= limit:
            return None
        return max((search for search, _ in task.begun), key=lambda search: search.memory_bytes)

    def _drop(self, task: PartSearch, gone: Search) -> None:
        task.begun = [(search, strategy) for search, strategy in task.begun if search is not gone]
        self._hold(task)
        if not task.begun and not task.waiting:
            task.decided = Progress.GAVE_UP
