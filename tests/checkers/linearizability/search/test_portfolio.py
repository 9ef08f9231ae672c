"""Tests the portfolio's turns, limits and refutations with scripted searches."""

from collections.abc import Sequence

import pytest

from fencepost.checkers.linearizability import Exhausted, Operation, WorkBudget
from fencepost.checkers.linearizability.search.interface import FailurePoint, SearchStatus
from fencepost.checkers.linearizability.search.portfolio import Portfolio, SearchEngine, SearchStrategy


class Scripted:
    """Explores one configuration per unit of work, and ends with a given outcome after a given number."""

    memory_bytes = 100

    def __init__(self, pieces: int, end: SearchStatus, placed: int = 0) -> None:
        self.explored = 0
        self.placed = placed
        self._pieces = pieces
        self._end = end

    def advance(self, work: int) -> SearchStatus:
        self.explored += 1
        return self._end if self.explored >= self._pieces else SearchStatus.RUNNING

    def failure_point(self) -> FailurePoint:
        return FailurePoint(0, self.placed, [], [], 0)


class ScriptedPart:
    """A part with these searches, the refuter last."""

    size = 0
    width = 20
    explored = 0
    operations: Sequence[Operation] = ()

    def __init__(self, key: str, *searches: Scripted, refuter: Scripted | None = None) -> None:
        self.key = key
        self.searches = [*searches, *([] if refuter is None else [refuter])]
        self.has_refuter = refuter is not None


def portfolio_of(*parts: ScriptedPart, budget: WorkBudget, crowds: Sequence[int] = ()) -> Portfolio:
    """All parts have the same number of searches. The first search runs only from `min_concurrency` on."""
    count = len(parts[0].searches)
    strategies = tuple(
        SearchStrategy(
            lambda part, number=number: part.searches[number],
            1,  # type: ignore[misc]
            only_refutes=parts[0].has_refuter and number == count - 1,
            min_concurrency=crowds[number] if number < len(crowds) else 0,
        )
        for number in range(count)
    )
    engine = SearchEngine("scripted", lambda *_: [], lambda *_: SearchStatus.RUNNING, 250, strategies)
    return Portfolio(parts, engine, budget)


def play(portfolio: Portfolio) -> None:
    while portfolio.open:
        portfolio.round()


def decide(*parts: ScriptedPart, budget: WorkBudget | None = None, crowds: Sequence[int] = ()) -> Portfolio:
    portfolio = portfolio_of(*parts, budget=budget or WorkBudget(10**6), crowds=crowds)
    play(portfolio)
    return portfolio


def test_the_search_that_decides_first_decides() -> None:
    slow, quick = Scripted(10**6, SearchStatus.REJECTED), Scripted(5, SearchStatus.ACCEPTED)
    (task,) = decide(ScriptedPart("x", slow, quick)).tasks
    assert (task.decided, task.by) == (SearchStatus.ACCEPTED, quick)
    assert slow.explored < 20, "turns are about as long for all"


@pytest.mark.parametrize(("min_concurrency", "explored"), [(20, 5), (21, 0)])
def test_a_search_for_high_concurrency_runs_only_there(min_concurrency: int, explored: int) -> None:
    plain, for_crowds = Scripted(9, SearchStatus.REJECTED), Scripted(5, SearchStatus.ACCEPTED)
    (task,) = decide(ScriptedPart("x", for_crowds, plain), crowds=[min_concurrency]).tasks
    assert task.decided is (SearchStatus.ACCEPTED if explored else SearchStatus.REJECTED)
    assert for_crowds.explored == explored


def test_an_invalid_part_is_found_however_hard_the_others_are() -> None:
    hard, bad = Scripted(10**9, SearchStatus.ACCEPTED), Scripted(50, SearchStatus.REJECTED)
    portfolio = portfolio_of(ScriptedPart("hard", hard), ScriptedPart("bad", bad), budget=WorkBudget(1_000))
    with pytest.raises(Exhausted):
        play(portfolio)
    assert [task.decided for task in portfolio.tasks] == [SearchStatus.RUNNING, SearchStatus.REJECTED]


def test_once_a_part_is_invalid_the_others_get_about_as_much_work_again() -> None:
    hard, bad, easy = (
        Scripted(10**9, SearchStatus.ACCEPTED),
        Scripted(5_000, SearchStatus.REJECTED),
        Scripted(6_000, SearchStatus.ACCEPTED),
    )
    parts = [ScriptedPart(key, search) for key, search in zip("hbe", (hard, bad, easy), strict=True)]
    portfolio = portfolio_of(*parts, budget=WorkBudget(10**9))
    with pytest.raises(Exhausted, match="after the first violation"):
        play(portfolio)
    assert [task.decided for task in portfolio.tasks] == [
        SearchStatus.RUNNING,
        SearchStatus.REJECTED,
        SearchStatus.ACCEPTED,
    ]
    assert hard.explored < 40_000


def test_a_part_whose_searches_all_gave_up_is_left_undecided() -> None:
    (task,) = decide(ScriptedPart("x", Scripted(1, SearchStatus.GAVE_UP), Scripted(3, SearchStatus.GAVE_UP))).tasks
    assert task.decided is SearchStatus.GAVE_UP


def test_a_refutation_is_explained_by_a_search_that_reached_that_return() -> None:
    there, elsewhere = (
        Scripted(10**9, SearchStatus.ACCEPTED, placed=7),
        Scripted(10**9, SearchStatus.ACCEPTED, placed=3),
    )
    (task,) = decide(ScriptedPart("x", elsewhere, there, refuter=Scripted(2, SearchStatus.REFUTED, placed=7))).tasks
    assert (task.decided, task.by) == (SearchStatus.REJECTED, there)


def test_a_refuters_progress_does_not_count_as_linearized() -> None:
    search, refuter = Scripted(10**9, SearchStatus.ACCEPTED, placed=3), Scripted(2, SearchStatus.GAVE_UP, placed=9)
    portfolio = portfolio_of(ScriptedPart("x", search, refuter=refuter), budget=WorkBudget(50))
    with pytest.raises(Exhausted):
        play(portfolio)
    assert portfolio.tasks[0].placed == 3


def test_beyond_the_limit_of_memory_the_largest_search_ends() -> None:
    large, small = Scripted(10**9, SearchStatus.ACCEPTED), Scripted(30, SearchStatus.ACCEPTED)
    large.memory_bytes = 1_000
    (task,) = decide(ScriptedPart("x", large, small), budget=WorkBudget(10**6, memory_bytes=500)).tasks
    assert (task.decided, task.by, large.explored) == (SearchStatus.ACCEPTED, small, 1)
