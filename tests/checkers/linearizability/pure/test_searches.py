"""Tests every pure search against brute force, and checks that these tests detect wrong pruning rules."""

import random
from collections.abc import Callable, Iterator
from typing import Any

import pytest
from foreign.linearizability_cases import (
    CASES,
    HintedRegister,
    brute_force,
    check_order,
    random_register_history,
    running_register,
)

from fencepost.checkers.linearizability import (
    Inconsistent,
    Model,
    Operation,
    Unlimited,
    WorkBudget,
    linearizable,
)
from fencepost.checkers.linearizability.pure.depth_first import DepthFirst
from fencepost.checkers.linearizability.pure.expansion import IDLE, Configuration, Expansion
from fencepost.checkers.linearizability.pure.lookahead import Lookahead
from fencepost.checkers.linearizability.pure.lookahead_search import LookaheadSearch
from fencepost.checkers.linearizability.pure.possible_states import PossibleStates
from fencepost.checkers.linearizability.pure.preparation import Part, Pending, prepare
from fencepost.checkers.linearizability.pure.transitions import REFUSED
from fencepost.checkers.linearizability.pure.window import Window
from fencepost.checkers.linearizability.search.explanation import build_counterexample
from fencepost.checkers.linearizability.search.interface import Search, SearchStatus

SEARCHES: dict[str, Callable[[Part], Search]] = {
    "depth-first": DepthFirst,
    "lookahead_search": LookaheadSearch,
    "possible-states": PossibleStates,
}


def run(search: Search) -> SearchStatus:
    """Run the search to its end, in small slices."""
    progress = SearchStatus.RUNNING
    while progress is SearchStatus.RUNNING:
        progress = search.advance(3)
    return progress


def only_part(operations: list[Operation], model: Model) -> Part:
    (part,) = prepare(operations, model, True, Unlimited().spend)
    return part


def histories(count: int, seed: int) -> Iterator[tuple[Model, list[Operation]]]:
    """Return a fixed sample of small histories of each kind."""
    for model, make in CASES:
        rng = random.Random(seed)
        for _ in range(count):
            yield model, make(rng)


def test_every_search_agrees_with_brute_force() -> None:
    verdicts = []
    refuted = 0
    for model, operations in histories(600, seed=1):
        possible = brute_force(operations, model)
        verdicts.append(possible)
        failure_points = set()
        for name, make in SEARCHES.items():
            search = make(only_part(operations, model))
            progress = run(search)
            if progress is SearchStatus.REFUTED or progress is SearchStatus.GAVE_UP:
                assert name != "depth-first"
                assert progress is SearchStatus.GAVE_UP or not possible
                refuted += progress is SearchStatus.REFUTED
                if name == "lookahead_search" and isinstance(model, HintedRegister):
                    assert not possible, "it leaves nothing untried in a history as small as this"
                continue
            assert progress is (SearchStatus.ACCEPTED if possible else SearchStatus.REJECTED), (name, operations)
            if progress is SearchStatus.REJECTED:
                failure_points.add(search.failure_point().operation)
        assert len(failure_points) <= 1, f"the first return that fails is the same in every search: {operations}"
    assert refuted > 50
    assert len(verdicts) // 5 < sum(verdicts) < len(verdicts) * 4 // 5, "both verdicts are tried"


def test_counterexamples_hold() -> None:
    """Each linearization in a counterexample is legal, contains all returned operations, and cannot be extended."""
    seen = 0
    for model, operations in histories(400, seed=2):
        search = DepthFirst(only_part(operations, model))
        if run(search) is not SearchStatus.REJECTED:
            continue
        seen += 1
        failure = search.failure_point()
        counterexample = build_counterexample(failure, operations, model)
        end = counterexample.operation.ret
        assert end is not None
        before = [one for one in operations if one.ret is not None and one.ret < end]
        assert len(before) <= counterexample.returned
        assert len(counterexample.frontiers) == len(failure.frontier_entries) > 0
        for frontier, order in zip(counterexample.frontiers, counterexample.partial_linearizations(), strict=True):
            check_order(order, model)
            assert not [one for one in before if not any(one is other for other in order)]
            assert counterexample.operation not in order or order.count(counterexample.operation) < operations.count(
                counterexample.operation
            )
            assert isinstance(model.step(frontier.state, counterexample.operation), Inconsistent)
        assert brute_force(
            [one for one in operations if one.ret is not None and one.ret < end]
            + [
                one._replace(ret=None, result=None)
                for one in operations
                if one.call <= end and (one.ret is None or one.ret >= end)
            ],
            model,
        )
    assert seen > 100


# --- lookahead --------------------------------------------------------------------------------------------------------


def concurrent_histories() -> Iterator[list[Operation]]:
    """Histories of many clients on a register with ten values. One result may be wrong."""
    rng = random.Random(9)
    for _ in range(4):
        yield running_register(rng, 60, 1_000, 10, 0.0)


def looks(kind: Callable[[Part], Search], operations: list[Operation], limit: int) -> tuple[SearchStatus, int]:
    search = kind(only_part(operations, HintedRegister()))
    progress = SearchStatus.RUNNING
    while progress is SearchStatus.RUNNING and search.explored < limit:
        progress = search.advance(1_000)
    return progress, search.explored


@pytest.mark.soak
def test_lookahead_accepts_where_plain_depth_first_gets_stuck() -> None:
    plain = foreseeing = accepted = 0
    for operations in concurrent_histories():
        progress, looked = looks(LookaheadSearch, operations, 10_000)
        if progress is SearchStatus.ACCEPTED:
            accepted += 1
            foreseeing += looked
            plain += looks(DepthFirst, operations, 30_000)[1]
            verdict = linearizable(operations, HintedRegister(), engine="pure", budget=WorkBudget(60_000)).verdict
            assert verdict == "valid"
    assert accepted >= 2
    assert 3 * foreseeing < plain


@pytest.mark.soak
def test_lookahead_restarts_and_makes_progress(monkeypatch: pytest.MonkeyPatch) -> None:
    """With frequent restarts it skips many configurations, and is still correct."""
    monkeypatch.setattr("fencepost.checkers.linearizability.pure.lookahead_search._PATIENCE", 1)
    monkeypatch.setattr("fencepost.checkers.linearizability.pure.lookahead_search._SPAN", 2)
    gone_back = accepted = 0
    for model, operations in histories(2_000, seed=5):
        search = LookaheadSearch(only_part(operations, model))
        progress = run(search)
        gone_back += search._has_left and progress is SearchStatus.ACCEPTED
        accepted += progress is SearchStatus.ACCEPTED
        assert progress is SearchStatus.GAVE_UP or brute_force(operations, model)
    assert gone_back > 3
    assert accepted > 400


@pytest.mark.parametrize("blind", ["_is_supplied", "_next_supply"])
def test_lookahead_that_overlooks_a_supply_is_noticed(monkeypatch: pytest.MonkeyPatch, blind: str) -> None:
    overlooked: Any = {"_is_supplied": lambda *_: False, "_next_supply": lambda *_: 1 << 62}[blind]
    monkeypatch.setattr(Lookahead, blind, overlooked)
    rng = random.Random(6)
    for _ in range(3_000):
        operations = random_register_history(rng)
        if run(LookaheadSearch(only_part(operations, CASES[0][0]))) is SearchStatus.GAVE_UP and brute_force(
            operations, CASES[0][0]
        ):
            return
    pytest.fail("nothing was noticed")


# --- mutants ----------------------------------------------------------------------------------------------------------


def is_noticed(tries: int = 30_000, model: Model = CASES[0][0]) -> bool:
    """Return whether some search gives a wrong verdict, or reports a wrong hint, on one of the small histories."""
    rng = random.Random(3)
    for _ in range(tries):
        operations = random_register_history(rng)
        expected = SearchStatus.ACCEPTED if brute_force(operations, model) else SearchStatus.REJECTED
        try:
            if run(DepthFirst(only_part(operations, model))) is not expected:
                return True
        except ValueError:
            return True
    return False


def test_without_a_mutation_nothing_is_noticed() -> None:
    assert not is_noticed(3_000)


def test_read_without_purity_is_noticed(monkeypatch: pytest.MonkeyPatch) -> None:
    """The mutation linearizes every operation that leaves the current state unchanged, even if it is needed later."""
    enter = Expansion.enter

    def greedy(self: Expansion, configuration: Configuration, pures: list[Pending]) -> Configuration:
        state, done, crashed, path = enter(self, configuration, pures)
        for pending in self._window.active:
            if self._after(state, pending.class_id) == state:
                done |= pending.bit
        return Configuration(state, done, crashed, path)

    monkeypatch.setattr(Expansion, "enter", greedy)
    assert is_noticed()


def test_symmetry_without_deadlines_is_noticed(monkeypatch: pytest.MonkeyPatch) -> None:
    insert = Window._insert

    def latest_first(self: Window, pending: Pending) -> None:
        insert(self, pending)
        self.active.sort(reverse=True)

    def remove(self: Window, pending: Pending) -> None:
        for kept in (self.pure, self.active):
            if pending in kept:
                kept.remove(pending)

    monkeypatch.setattr(Window, "_insert", latest_first)
    monkeypatch.setattr(Window, "_remove", remove)
    assert is_noticed()


@pytest.mark.parametrize("field", ["state", "done", "crashed"])
def test_dominance_that_ignores_something_is_noticed(monkeypatch: pytest.MonkeyPatch, field: str) -> None:
    remember = DepthFirst._remember

    def forgetful(self: DepthFirst, configuration: Configuration, entered: bool) -> bool:
        return remember(self, configuration._replace(**{field: 0}), entered)

    monkeypatch.setattr(DepthFirst, "_remember", forgetful)
    assert is_noticed()


def test_leaving_out_a_crashed_overwrite_that_was_read_is_noticed(monkeypatch: pytest.MonkeyPatch) -> None:
    enter = Expansion.enter

    def still_idle(self: Expansion, configuration: Configuration, pures: list[Pending]) -> Configuration:
        entered = enter(self, configuration, pures)
        return entered._replace(crashed=entered.crashed | configuration.crashed & IDLE)

    monkeypatch.setattr(Expansion, "enter", still_idle)
    assert is_noticed()


def test_a_transition_refused_is_not_a_state() -> None:
    """`REFUSED` is not the number of any state."""
    transitions = only_part([Operation(0, 1, "read", None, 5)], HintedRegister()).transitions
    assert transitions.ask(transitions.initial, 0) == REFUSED < transitions.initial


# --- hints ------------------------------------------------------------------------------------------------------------


def test_a_wrong_overwrites_hint_is_reported() -> None:
    class Wrong(HintedRegister):
        def overwrites(self, operation: Operation) -> bool:
            return operation.f in ("write", "cas")

    history = [Operation(0, 1, "write", 2), Operation(0, 2, "cas", (0, 1), True)]
    with pytest.raises(ValueError, match=r"hinted-register calls cas\(\[0, 1\]\) -> true overwriting, but in state"):
        linearizable(history, Wrong(), engine="pure")
