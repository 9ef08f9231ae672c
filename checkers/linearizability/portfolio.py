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
from fencepost.checkers.linearizability.searching import Progress, Search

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
CROWD = 13


#: How to begin a search on a part.
Begin = Callable[[Any], Search]


class Entrant(NamedTuple):
    """A search worth trying.

    share: of each turn. only_refutes: then what it passes is not placed. crowd: it is
        tried only where so many operations may be pending at a time.
    """

    begin: Begin
    share: int
    only_refutes: bool = False
    crowd: int = 0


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
    glance: Callable[[Any, int], Progress]
    slice_work: int
    entrants: tuple[Entrant, ...]


def entrants(depth_first: Begin, possible_states: Begin, foresighted: Begin) -> tuple[Entrant, ...]:
    """An engine's three searches, with their shares of the work."""
    return (Entrant(foresighted, 1, crowd=CROWD), Entrant(depth_first, 1),
            Entrant(possible_states, 4, only_refutes=True))


@dataclass(slots=True, eq=False)
class Trial:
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
    waiting: list[Entrant] = field(default_factory=list)
    begun: list[tuple[Search, Entrant]] = field(default_factory=list)
    held_bytes: int = 0


class Portfolio:
    """All parts of a history."""

    def __init__(self, parts: Sequence[SearchablePart], engine: SearchEngine, budget: Budget) -> None:
        self.trials = [
            Trial(part, turn=_FIRST_TURN + _FIRST_TURN_PER_OPERATION * part.size,
                  waiting=sorted((entrant for entrant in engine.entrants if part.width >= entrant.crowd),
                                 key=lambda entrant: entrant.crowd if part.size < _SMALL else 0))
            for part in parts]
        self.open = list(self.trials)
        self._slice_work = engine.slice_work
        self._budget = budget
        self._held_bytes = 0
        self._spent = 0
        self._most: int | None = None

    def refuse(self) -> None:
        """The history is known not to be linearizable: from now on only so much is worth doing."""
        if self._most is None:
            size = sum(trial.part.size for trial in self.trials)
            self._most = 2 * self._spent + _AFTERWARDS + _AFTERWARDS_PER_OPERATION * size

    def round(self) -> None:
        """A turn for every search of every open part. Raises Exhausted when the budget does, and when it is no longer
        worth going on."""
        for trial in self.open:
            self._turn(trial)
            trial.turn *= _GROWTH
        self.close()

    def close(self) -> None:
        """Take the decided parts out."""
        self.open = [trial for trial in self.open if trial.decided is Progress.RUNNING]

    def _turn(self, trial: Trial) -> None:
        for search, entrant in list(trial.begun):
            if self._advance(trial, search, entrant, trial.turn):
                return
        while trial.waiting:
            if self._begin(trial, trial.turn):
                return

    def _begin(self, trial: Trial, turn: int) -> bool:
        entrant = trial.waiting.pop(0)
        search = entrant.begin(trial.part)
        trial.begun.append((search, entrant))
        return self._advance(trial, search, entrant, turn)

    def _advance(self, trial: Trial, search: Search, entrant: Entrant, turn: int) -> bool:
        """One search's turn, in slices; True when the part is out of the round."""
        left = entrant.share * turn
        while left > 0:
            explored = search.explored
            work = min(left, self._slice_work)
            progress = search.advance(work)
            left -= work
            explored = search.explored - explored
            self._spent += work if progress is Progress.RUNNING else explored
            trial.explored += explored
            if not entrant.only_refutes:
                trial.placed = max(trial.placed, search.placed)
            if progress is Progress.REFUTED:
                trial.refuter, progress = search, Progress.GAVE_UP
                self.refuse()
            by = self._explained(trial)
            if by is not None:
                progress = Progress.REJECTED
            if progress in (Progress.ACCEPTED, Progress.REJECTED):
                trial.decided, trial.by = progress, by or search
                trial.begun.clear()
                trial.waiting.clear()
                self._hold(trial)
                if progress is Progress.REJECTED:
                    self.refuse()
                return True
            gone = search if progress is Progress.GAVE_UP else self._too_much(trial)
            if gone is not None:
                self._drop(trial, gone)
            self._budget.spend(explored)
            if self._most is not None and self._spent > self._most:
                raise Exhausted("the work that is done once a history is refused")
            if gone is search:
                return trial.decided is Progress.GAVE_UP
        return False

    @staticmethod
    def _explained(trial: Trial) -> Search | None:
        """A search that stands before the return that is refuted."""
        if trial.refuter is None:
            return None
        return next((search for search, _ in trial.begun
                     if search is not trial.refuter and search.placed == trial.refuter.placed), None)

    def _hold(self, trial: Trial) -> None:
        held = sum(search.memory_bytes for search, _ in trial.begun)
        self._held_bytes += held - trial.held_bytes
        trial.held_bytes = held

    def _too_much(self, trial: Trial) -> Search | None:
        """The part's search that holds most, when all together hold more than they may."""
        limit = self._budget.memory_bytes
        if limit is None:
            return None
        self._hold(trial)
        if self._held_bytes <= limit:
            return None
        return max((search for search, _ in trial.begun), key=lambda search: search.memory_bytes)

    def _drop(self, trial: Trial, gone: Search) -> None:
        trial.begun = [(search, entrant) for search, entrant in trial.begun if search is not gone]
        self._hold(trial)
        if not trial.begun and not trial.waiting:
            trial.decided = Progress.GAVE_UP
