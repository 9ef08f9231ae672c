"""Tests the near-linear checkers against brute force."""

import os
from collections import Counter
from random import Random
from typing import Any

import pytest
from foreign.linearizability_cases import brute_force
from foreign.unique_histories import (
    Propose,
    few_strings,
    history,
    log,
    queue,
    register,
    register_without_refusals,
    set_read_whole,
    set_with_lookups,
    strings,
    versioned,
)
from hypothesis import given, settings
from hypothesis import strategies as st

from fencepost.checkers.core.budget import no_limit
from fencepost.checkers.linearizability import Exhausted, Model, Operation, compiled, linearizable
from fencepost.checkers.linearizability.models import Register, make_model


def any_order(random: Random, state: Any, number: int) -> tuple[str, Any, list[Any]]:
    """Enqueues of elements, some of them twice, and dequeues of any that may be there."""
    if random.random() < 0.5:
        return "enqueue", random.choice([number, number // 2]), [None]
    return "dequeue", None, [random.choice(state[0]) if state[0] else None]


#: About thirty of each kind; `make soak` sets FENCEPOST_SOAK_EXAMPLES for thousands of each.
EXAMPLES = 3 * int(os.environ.get("FENCEPOST_SOAK_EXAMPLES", "170"))
#: name -> (model, initial value, generator of operations, the minimum fraction of histories to decide).
KINDS: dict[str, tuple[str, Any, Propose, float]] = {
    "register": ("register", 0, register_without_refusals, 0.9),
    "cas-register": ("cas-register", 0, register_without_refusals, 0.9),
    "etcd": ("etcd", None, register, 0.7),
    "versioned-register": ("versioned-register", None, versioned, 0.8),
    "versioned-register with a known value": ("versioned-register", "init", versioned, 0.8),
    "kv": ("kv", None, strings, 0.9),
    "kv with content": ("kv", {"x": "w", "y": "v"}, strings, 0.9),
    "kv with few strings": ("kv", None, few_strings, 0.6),
    "log": ("log", None, log, 0.6),
    "log with content": ("log", ["x", "y"], log, 0.6),
    "fifo-queue": ("fifo-queue", None, queue, 0.8),
    "fifo-queue with content": ("fifo-queue", ["x", "y"], queue, 0.7),
    "unordered-queue": ("unordered-queue", None, any_order, 0.4),
    "set read whole": ("set", None, set_read_whole, 0.9),
    "set read whole with content": ("set", ["x"], set_read_whole, 0.9),
    "set looked into": ("set", None, set_with_lookups, 0.3),
    "set looked into with content": ("set", [0, 1], set_with_lookups, 0.2),
}


def generated(kind: str, seed: int) -> tuple[Any, list[Operation]]:
    name, initial, propose, _ = KINDS[kind]
    model: Any = make_model(name, initial)
    operations = history(Random(seed), model, propose)
    if name == "register":
        operations = [operation for operation in operations if operation.f != "cas"]
    return model, operations


@settings(max_examples=EXAMPLES, derandomize="FENCEPOST_SOAK_EXAMPLES" not in os.environ, deadline=None)
@given(st.sampled_from(list(KINDS)), st.integers(0, 2**32))
def test_every_decision_agrees_with_brute_force(kind: str, seed: int) -> None:
    model, operations = generated(kind, seed)
    outcome = model.near_linear(operations, no_limit)
    if outcome is not None:
        assert outcome.valid is brute_force(operations, model), outcome.reason


@pytest.mark.parametrize("kind", KINDS)
def test_most_histories_are_decided_and_violations_have_a_reason(kind: str) -> None:
    verdicts: Counter[bool | None] = Counter()
    for seed in range(300):
        model, operations = generated(kind, seed)
        outcome = model.near_linear(operations, no_limit)
        verdicts[None if outcome is None else outcome.valid] += 1
        if outcome is not None and not outcome.valid:
            assert outcome.reason
            assert outcome.operations
            assert all(operation in operations for operation in outcome.operations)
            assert any(operation.words() in outcome.reason for operation in outcome.operations)
    assert verdicts[True] > 30
    assert verdicts[False] > 8
    assert verdicts[None] <= (1 - KINDS[kind][3]) * 300


def test_a_string_that_was_put_and_also_appended_does_not_lose_its_put() -> None:
    history = [
        Operation(0, 3, "put", ("x", "a")),
        Operation(1, 11, "append", ("x", "a")),
        Operation(1, 11, "get", "x", "ac"),
        Operation(4, 7, "append", ("x", "c")),
        Operation(6, 10, "get", "x", ""),
    ]
    assert linearizable(history, make_model("kv")).verdict == "invalid"


def test_nil_is_an_element_of_a_set_like_any_other() -> None:
    lost = [
        Operation(0, None, "add", None),
        Operation(1, 2, "read", None, (None,)),
        Operation(3, 4, "add", 1),
        Operation(5, 6, "read", None, (1,)),
    ]
    never_added = [Operation(0, 1, "read", None, (None,))]
    for operations in (lost, never_added):
        outcome = make_model("set").near_linear(operations, no_limit)
        assert outcome is not None
        assert outcome.valid is False


def test_a_contradiction_counts_whichever_of_several_appends_is_which() -> None:
    again = [Operation(0, 90, "append", ("x", f"{piece:02};"), process=piece) for piece in range(12) for _ in range(2)]
    history = [
        *again,
        Operation(0, 1, "append", ("x", "a")),
        Operation(2, 3, "append", ("x", "b")),
        Operation(4, 90, "get", "x", "".join(f"{piece:02};{piece:02};" for piece in range(12)) + "ba"),
    ]
    outcome = make_model("kv").near_linear(history, no_limit)
    assert outcome is not None
    assert outcome.valid is False
    assert outcome.operations == (history[-3], history[-2])


# --- how they are used ------------------------------------------------------------------------------------------------

STALE = [
    Operation(0, 1, "write", "a", 1, 0),
    Operation(2, 3, "write", "b", 2, 0),
    Operation(4, 5, "read", None, (1, "a"), 7),
]


def test_near_linear_checkers_run_first_and_a_search_explains_their_violations() -> None:
    analysis = linearizable(STALE, make_model("versioned-register"), engine="pure")
    assert (analysis.verdict, analysis.engine) == ("invalid", "near-linear: versions")
    ((_, counterexample),) = analysis.counterexamples
    assert counterexample.related == (STALE[1], STALE[2])
    assert counterexample.reasons == ("read version 1 but the register is at version 2",)
    assert counterexample.linearization == tuple(STALE[:2])


def test_near_linear_checkers_can_be_disabled() -> None:
    assert "near-linear" not in linearizable(STALE, make_model("versioned-register"), specialised=False).engine


def test_an_undecided_part_is_searched() -> None:
    twice = [Operation(0, 1, "write", 1), Operation(2, 3, "write", 1), Operation(4, 5, "read", None, 1)]
    analysis = linearizable(twice, make_model("register"))
    assert analysis.verdict == "valid"
    assert "near-linear" not in analysis.engine


def test_a_model_that_inherits_is_searched_since_it_may_step_otherwise() -> None:
    class Sticky(Register):
        def step(self, state: Any, operation: Operation) -> Any:
            return state if operation.f == "write" and state else super().step(state, operation)

    history = [Operation(0, 1, "write", 1), Operation(2, 3, "write", 2), Operation(4, 5, "read", None, 1)]
    assert Sticky().near_linear(history, no_limit) is None
    assert Register().near_linear(history, no_limit) is not None


LONG = ["register", "versioned-register", "log", "fifo-queue", "set", "set-read", "kv"]


def long_history(name: str, rounds: int) -> tuple[Model, list[Operation]]:
    """Operations that overlap the next one, about two a round."""
    steps: dict[str, Any] = {
        "register": lambda n: [("write", n, None), ("read", None, n)],
        "versioned-register": lambda n: [("write", n, n + 1), ("read", None, (n + 1, n))],
        "log": lambda n: [("append", n, n), ("read", n, n)],
        "fifo-queue": lambda n: [("enqueue", n, None), ("dequeue", None, n)],
        "set": lambda n: [("add", n, None), ("contains", n, True)],
        "set-read": lambda n: [("add", n, None), ("read", None, tuple(range(n - n % 1_000)))][: 1 + (n % 1_000 == 0)],
        "kv": lambda n: [("put", ("x", f"{n} "), None), ("get", "x", f"{n} ")],
    }
    history = [
        Operation(20 * n + 10 * place, 20 * n + 10 * place + 15, *step)
        for n in range(rounds)
        for place, step in enumerate(steps[name](n))
    ]
    return make_model(name.removesuffix("-read")), history


@pytest.mark.parametrize("name", LONG)
def test_a_long_history_is_decided_without_a_search(name: str) -> None:
    model, history = long_history(name, 5_000)
    analysis = linearizable(history, model, engine="pure")
    assert (analysis.verdict, analysis.explored) == ("valid", 0)
    assert analysis.engine.startswith("near-linear: ")


class CountdownBudget:
    """A budget that runs out after a given number of checks."""

    memory_bytes = None

    def __init__(self, after: int) -> None:
        self.looks = 0
        self._after = after

    def spend(self, configurations: int) -> None:
        self.looks += 1
        if self.looks > self._after:
            raise Exhausted("the limit of looks")


@pytest.mark.parametrize(
    "engine",
    [
        "pure",
        pytest.param(
            "compiled", marks=pytest.mark.skipif(not compiled.is_available(), reason="the compiled engine is not built")
        ),
    ],
)
@pytest.mark.parametrize("name", LONG)
def test_the_budget_is_checked_throughout_and_its_end_gives_unknown(engine: Any, name: str) -> None:
    model, history = long_history(name, 2_000)
    ample = CountdownBudget(10**9)
    assert linearizable(history, model, engine=engine, budget=ample).verdict == "valid"
    assert ample.looks > len(history) // 1_024
    for after in (0, ample.looks // 3, ample.looks * 2 // 3, ample.looks - 1):
        short = CountdownBudget(after)
        analysis = linearizable(history, model, engine=engine, budget=short)
        assert analysis.verdict == "unknown"
        assert short.looks == after + 1, "the first time that it is over is the last time that it is asked"
        assert {undecided.reason for undecided in analysis.undecided} == {"the limit of looks"}
