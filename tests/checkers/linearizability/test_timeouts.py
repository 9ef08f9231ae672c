"""Timeouts do not stall the search, and each search agrees with brute force on a nondeterministic model."""

from random import Random
from typing import Any

import pytest

from benchmarks.ported_histories import PortedHistory
from benchmarks.ported_models import Stream
from fencepost.checkers.linearizability import Operation, Unlimited, WorkBudget, compiled, linearizable
from fencepost.checkers.linearizability.check import search_engine
from fencepost.checkers.linearizability.models import Nondeterministic
from fencepost.checkers.linearizability.operation import NEVER
from fencepost.checkers.linearizability.search.interface import SearchStatus
from fencepost.histories.formats.python_values import frozen

pytestmark = pytest.mark.parametrize("engine", ["pure", "compiled"][: 1 + compiled.is_available()])


class Digits:
    """An `append` adds its digit, an `offer` may do so, and a `set` leaves the digit or its successor."""

    name = "digits"
    calls = 0

    def init(self) -> list[int]:
        return [0]

    def step(self, number: int, op: Operation) -> list[int]:
        self.calls += 1
        if op.f == "read":
            return [number] * (op.crashed or op.result == number)
        if op.f == "set":
            return [op.argument, op.argument + 1]
        return [10 * number + op.argument, *[number] * (op.f == "offer")]

    def readonly(self, op: Operation) -> bool:
        return op.f == "read"

    def overwrites(self, op: Operation) -> bool:
        return op.f == "set"


def has_order(number: int, left: list[Operation]) -> bool:
    """Try each order and each choice, without the sets of states."""
    returns = [op.ret for op in left if op.ret is not None]
    return not returns or any(
        has_order(after, left[:at] + left[at + 1 :])
        for at, op in enumerate(left)
        if op.call <= min(returns)
        for after in Digits().step(number, op)
    )


def statuses(history: list[Operation], engine: Any) -> list[SearchStatus]:
    chosen = search_engine(engine)
    (part,) = chosen.parts(history, Nondeterministic(Digits()), True, Unlimited().spend)
    return [
        way.begin(part).advance(200 if way.only_refutes or way.min_concurrency else 10**7) for way in chosen.strategies
    ]


def test_each_search_agrees_with_brute_force(engine: Any) -> None:
    outcomes = set()
    for seed in range(150):
        random, number, history = Random(seed), 0, []
        for time in range(9):
            f, is_crashed = random.choice(["read", "read", "append", "offer", "set"]), random.random() < 0.25
            call = time - random.randrange(9 if is_crashed else 1 + seed % 3)
            op = Operation(call, None if is_crashed else time + random.randrange(2), f, random.randint(1, 2), number)
            history.append(op._replace(result=random.choice([number, number, number // 10])))
            number = random.choice(Digits().step(number, op) + [number] * is_crashed)
        outcomes.add(is_valid := has_order(0, history))
        found = set(statuses(history, engine)) - {SearchStatus.RUNNING, SearchStatus.GAVE_UP}
        assert (
            found == {SearchStatus.ACCEPTED} if is_valid else found - {SearchStatus.REFUTED} == {SearchStatus.REJECTED}
        )
        assert bool(linearizable(history, Nondeterministic(Digits()), engine=engine)) == is_valid
    assert outcomes == {True, False}


@pytest.mark.parametrize(("seen", "timely"), [(21, SearchStatus.ACCEPTED), (321, SearchStatus.GAVE_UP)])
def test_the_timely_search_leaves_many_late_effects_to_the_others(engine: Any, seen: int, timely: Any) -> None:
    history = [Operation(0, None, "append", digit) for digit in (1, 2, 3)]
    history += [Operation(time, time, "read", None, seen * (time == 119)) for time in range(1, 120)]
    assert statuses(history, engine)[0] is timely
    assert linearizable(history, Nondeterministic(Digits()), engine=engine)


@pytest.mark.parametrize("seed", range(3))
def test_a_stream_with_timeouts_takes_linear_work(engine: Any, seed: int) -> None:
    history = [
        Operation(call, None if end == NEVER else end, asked["Op"], frozen(asked), frozen(answer))
        for _, asked, call, answer, end in map(dict.values, PortedHistory("stream", 600, 5, 0.1, seed=seed).lines())
    ]
    assert linearizable(history, Stream, engine=engine, budget=WorkBudget(10_000))


def test_timeouts_that_return_at_the_end_do_not_double_the_states(engine: Any) -> None:
    history = [Operation(2 * digit, 99, "offer", digit) for digit in range(1, 13)]
    history += [Operation(time, time, "read" if time % 2 else "append", 0, 0) for time in range(30)]
    assert linearizable(history, Nondeterministic(choice := Digits()), engine=engine)
    assert choice.calls < 300


def test_no_search_calls_the_model_far_beyond_its_slice(engine: Any) -> None:
    history = [Operation(time, time, "offer", time) for time in range(1, 6)]
    history += [*(Operation(6, None, "append", digit) for digit in range(8)), Operation(7, 7, "read", None, -1)]
    for way in search_engine(engine).strategies:
        choice = Digits()
        (part,) = search_engine(engine).parts(history, Nondeterministic(choice), True, Unlimited().spend)
        way.begin(part).advance(500)
        assert choice.calls < 3_000
