"""Schedules the searches: round-robin over the parts and over each part's searches, with turns that double in length.

A search looks for a linearization of a part. Its work is counted in configurations. `placed` is how far it has got in
the history. A search ends as ACCEPTED, as REJECTED (invalid, with a counterexample), as REFUTED (invalid, without one),
or as GAVE_UP.

No search is best for all histories. The depth-first search is usually the fastest. The timely search accepts histories
with many crashed operations, and the lookahead search those with very high concurrency. The search of possible states
refutes histories that have too many configurations to try. All turns grow at the same rate, so the portfolio costs only
a small multiple of the best search, and an invalid part is found early even if other parts are hard.

After one part is found invalid, the verdict is known. The remaining work is then limited to about as much as was
already done. The budget is checked every few milliseconds.
"""

from collections.abc import Callable, Hashable, Sequence
from dataclasses import dataclass, field
from typing import Any, NamedTuple, Protocol

from fencepost.checkers.core.budget import Budget, Exhausted
from fencepost.checkers.linearizability.operation import Operation
from fencepost.checkers.linearizability.search.interface import Search, SearchStatus

#: The length of the first turn, in configurations: a constant, plus an amount per operation.
_FIRST_TURN = 500
_FIRST_TURN_PER_OPERATION = 4
#: Each return that a search passes for the first time lengthens its turn by this much. A search that advances steadily
#: is therefore not interrupted, and the others wait only for a time that is linear in the part's size.
_WORK_PER_RETURN = 48
#: Each turn is this many times as long as the one before.
_GROWTH = 2
#: After a part is found invalid, at least this many configurations are spent on the other parts and on the
#: counterexample: a constant, plus an amount per operation.
_AFTER_VIOLATION = 2_000
_AFTER_VIOLATION_PER_OPERATION = 2
#: In a part with fewer operations, the lookahead search runs last, because the others usually decide it first.
_SMALL = 500
#: The lookahead search pays off only if at least this many operations are pending at once.
HIGH_CONCURRENCY = 13
#: With fewer crashed updates, the depth-first search tries all their orders quickly.
_MANY_CRASHED = 3


#: Starts a search on a part.
Begin = Callable[[Any], Search]


class SearchStrategy(NamedTuple):
    """One search in the portfolio.

    share: its turns are this many times the basic length.
    only_refutes: it can only prove a part invalid, so its progress does not count as linearized operations.
    min_concurrency: it runs only on parts in which at least this many operations can be pending at once.
    min_crashed: it runs only on parts with at least this many crashed updates.
    """

    begin: Begin
    share: int
    only_refutes: bool = False
    min_concurrency: int = 0
    min_crashed: int = 0

    def suits(self, part: SearchablePart) -> bool:
        """Return whether the search is worth running on this part."""
        return part.width >= self.min_concurrency and (not self.min_crashed or part.crashed_count >= self.min_crashed)


class SearchablePart(Protocol):
    """A part of a history, as the Python engine or the compiled one prepares it."""

    @property
    def key(self) -> Hashable:
        """The part's name."""

    @property
    def size(self) -> int:
        """The number of operations."""

    @property
    def width(self) -> int:
        """The most operations that are pending at once, including crashed ones."""

    @property
    def crashed_count(self) -> int:
        """The number of crashed operations that may change the state."""

    @property
    def order(self) -> Sequence[Operation] | None:
        """For a user's model, the linearization that a search has found. Otherwise None."""

    @property
    def operations(self) -> Sequence[Operation]:
        """The operations, as the caller gave them."""

    @property
    def explored(self) -> int:
        """The number of configurations that `SearchEngine.probe` explored."""


class SearchEngine(NamedTuple):
    """An implementation of the searches.

    parts: splits a history, given (operations, model, per_key, spend) and the `Contract` of a user's model.
        Raises ValueError, and whatever `Spend` raises.
    probe: runs a depth-first search on a part, with a limit on its work.
    slice_work: the amount of work that takes a few milliseconds.
    strategies: the searches, in the order of their turns.
    """

    name: str
    parts: Callable[..., Sequence[SearchablePart]]
    probe: Callable[[Any, int], SearchStatus]
    slice_work: int
    strategies: tuple[SearchStrategy, ...]


def strategies(
    depth_first: Begin, possible_states: Begin, lookahead_search: Begin, timely_search: Begin
) -> tuple[SearchStrategy, ...]:
    """Return an engine's searches, with their shares of the work."""
    return (
        SearchStrategy(timely_search, 1, min_crashed=_MANY_CRASHED),
        SearchStrategy(lookahead_search, 1, min_concurrency=HIGH_CONCURRENCY),
        SearchStrategy(depth_first, 1),
        SearchStrategy(possible_states, 4, only_refutes=True),
    )


@dataclass(slots=True, eq=False)
class PartSearch:
    """One part and the state of its searches.

    decided: RUNNING at first; then ACCEPTED, REJECTED, or GAVE_UP if no search is left. A search is dropped if it
        needs too much memory, finds that its method cannot decide the part, or has become the `refuter`.
    by: the search that decided.
    refuter: a search that proved the part invalid, but has no configurations for a counterexample. The other searches
        then get some time to reach the operation's return at which it found the contradiction.
    explored, placed: the sum and the maximum over its searches.
    turn: the basic length of its next turn.
    waiting, begun: the searches that have not started, and those that are running.
    """

    part: SearchablePart
    decided: SearchStatus = SearchStatus.RUNNING
    by: Search | None = None
    refuter: Search | None = None
    explored: int = 0
    placed: int = 0
    turn: int = 0
    waiting: list[SearchStrategy] = field(default_factory=list)
    begun: list[tuple[Search, SearchStrategy]] = field(default_factory=list)
    held_bytes: int = 0


class Portfolio:
    """Runs the searches on all parts of a history."""

    def __init__(self, parts: Sequence[SearchablePart], engine: SearchEngine, budget: Budget) -> None:
        self.tasks = [
            PartSearch(
                part,
                turn=_FIRST_TURN + _FIRST_TURN_PER_OPERATION * part.size,
                waiting=sorted(
                    (strategy for strategy in engine.strategies if strategy.suits(part)),
                    key=lambda strategy: strategy.min_concurrency if part.size < _SMALL else 0,
                ),
            )
            for part in parts
        ]
        self.open = list(self.tasks)
        self._slice_work = engine.slice_work
        self._budget = budget
        self._held_bytes = 0
        self._spent = 0
        self._work_limit: int | None = None

    def mark_invalid(self) -> None:
        """Note that the history is not linearizable, and limit the remaining work."""
        if self._work_limit is None:
            size = sum(task.part.size for task in self.tasks)
            self._work_limit = 2 * self._spent + _AFTER_VIOLATION + _AFTER_VIOLATION_PER_OPERATION * size

    def round(self) -> None:
        """Give each search of each open part one turn.

        Raises Exhausted if the budget runs out, or the limit set by `mark_invalid` is reached.
        """
        for task in self.open:
            self._turn(task)
            task.turn *= _GROWTH
        self.close()

    def close(self) -> None:
        """Remove the decided parts from `open`."""
        self.open = [task for task in self.open if task.decided is SearchStatus.RUNNING]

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
        """Run one turn of a search, in slices. Return True if the part needs no more turns."""
        left = strategy.share * turn
        while left > 0:
            explored, placed = search.explored, search.placed
            work = min(left, self._slice_work)
            progress = search.advance(work)
            left -= work
            explored = search.explored - explored
            self._spent += work if progress is SearchStatus.RUNNING else explored
            task.explored += explored
            if not strategy.only_refutes:
                left = min(left + _WORK_PER_RETURN * (search.placed - placed), strategy.share * turn)
                task.placed = max(task.placed, search.placed)
            # The verdict is now known. Drop this search, and let the others look for a counterexample.
            if progress is SearchStatus.REFUTED:
                task.refuter, progress = search, SearchStatus.GAVE_UP
                self.mark_invalid()
            by = self._explaining_search(task)
            if by is not None:
                progress = SearchStatus.REJECTED
            if progress in (SearchStatus.ACCEPTED, SearchStatus.REJECTED):
                task.decided, task.by = progress, by or search
                task.begun.clear()
                task.waiting.clear()
                self._update_memory(task)
                if progress is SearchStatus.REJECTED:
                    self.mark_invalid()
                return True
            gone = search if progress is SearchStatus.GAVE_UP else self._search_to_evict(task)
            if gone is not None:
                self._drop(task, gone)
            self._budget.spend(explored)
            if self._work_limit is not None and self._spent > self._work_limit:
                raise Exhausted("the work limit that applies after the first violation")
            if gone is search:
                return task.decided is SearchStatus.GAVE_UP
        return False

    @staticmethod
    def _explaining_search(task: PartSearch) -> Search | None:
        """Return a search that has reached the refuted return, and can therefore give a counterexample."""
        if task.refuter is None:
            return None
        return next(
            (search for search, _ in task.begun if search is not task.refuter and search.placed == task.refuter.placed),
            None,
        )

    def _update_memory(self, task: PartSearch) -> None:
        held = sum(search.memory_bytes for search, _ in task.begun)
        self._held_bytes += held - task.held_bytes
        task.held_bytes = held

    def _search_to_evict(self, task: PartSearch) -> Search | None:
        """Return the part's largest search if all searches together exceed the memory limit."""
        limit = self._budget.memory_bytes
        if limit is None:
            return None
        self._update_memory(task)
        if self._held_bytes <= limit:
            return None
        return max((search for search, _ in task.begun), key=lambda search: search.memory_bytes)

    def _drop(self, task: PartSearch, gone: Search) -> None:
        task.begun = [(search, strategy) for search, strategy in task.begun if search is not gone]
        self._update_memory(task)
        if not task.begun and not task.waiting:
            task.decided = SearchStatus.GAVE_UP
