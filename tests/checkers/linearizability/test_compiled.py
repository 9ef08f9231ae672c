"""The compiled engine agrees with brute force and with the pure engine, and leaks no memory."""

import contextlib
import gc
import random
import tracemalloc
from array import array
from typing import Any

import pytest
from foreign.linearizability_cases import CASES, HintedRegister, brute_force, check_order, random_register_history
from suite.compiler import installed_with_compiler
from suite.examples_budget import examples

from fencepost.checkers.linearizability import (
    Columns,
    Inconsistent,
    Model,
    Operation,
    Unlimited,
    WorkBudget,
    compiled,
    linearizable,
    models,
)
from fencepost.checkers.linearizability.operation import NEVER
from fencepost.checkers.linearizability.pure import engine as pure
from fencepost.checkers.linearizability.search.explanation import build_counterexample
from fencepost.checkers.linearizability.search.interface import Search, SearchStatus

built = pytest.mark.skipif(not compiled.is_available(), reason="the compiled engine is not built")


@installed_with_compiler
def test_where_there_is_a_compiler_the_compiled_engine_is_the_one_in_use(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("FENCEPOST_PURE", raising=False)
    assert linearizable([Operation(0, 1, "write", 1)], models.REGISTER, specialised=False).engine == "compiled"


@built
@pytest.mark.parametrize(("value", "engine"), [("1", "pure"), ("", "compiled"), ("0", "compiled")])
def test_the_environment_chooses_the_engine(monkeypatch: pytest.MonkeyPatch, value: str, engine: str) -> None:
    monkeypatch.setenv("FENCEPOST_PURE", value)
    history = [Operation(0, 1, "write", 1)]
    assert linearizable(history, models.REGISTER, specialised=False).engine == engine
    assert linearizable(history, models.REGISTER, engine="compiled", specialised=False).engine == "compiled"


def test_without_the_extension_the_compiled_engine_is_rejected_when_asked_for(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(compiled, "_search", None)
    assert linearizable([], models.REGISTER).engine == "pure"
    with pytest.raises(ValueError, match="was not built here"):
        linearizable([], models.REGISTER, engine="compiled")


def run(search: Search) -> SearchStatus:
    """Run the search to its end, in small slices."""
    progress = SearchStatus.RUNNING
    while progress is SearchStatus.RUNNING:
        progress = search.advance(3)
    return progress


@built
def test_every_compiled_search_agrees_with_brute_force() -> None:
    for model, make in CASES:
        rng = random.Random(4)
        for _ in range(examples(1_600)):
            operations = make(rng)
            _agree(operations, model, brute_force(operations, model))


def _agree(operations: list[Operation], model: Model, possible: bool) -> None:
    plain = linearizable(operations, model, engine="pure", specialised=False)
    (part,) = compiled.ENGINE.parts(operations, model, True, Unlimited().spend)
    for strategy in compiled.ENGINE.strategies:
        search = strategy.begin(part)
        progress = run(search)
        if progress is SearchStatus.GAVE_UP or (progress is SearchStatus.REFUTED and not possible):
            continue
        assert progress is (SearchStatus.ACCEPTED if possible else SearchStatus.REJECTED), operations
        if progress is SearchStatus.REJECTED:
            counterexample = build_counterexample(search.failure_point(), operations, model)
            assert (counterexample.operation, counterexample.returned) == (
                plain.counterexamples[0][1].operation,
                plain.counterexamples[0][1].returned,
            )
            for frontier, order in zip(counterexample.frontiers, counterexample.partial_linearizations(), strict=True):
                check_order(order, model)
                assert isinstance(model.step(frontier.state, counterexample.operation), Inconsistent)


# --- what it reads ----------------------------------------------------------------------------------------------------


def bad_history() -> list[Operation]:
    """Two keys; a stale read on the second; a crashed write."""
    return [
        Operation(0, 1, "write", 1, None, 0, "x"),
        Operation(2, 3, "write", 1, None, 0, "y"),
        Operation(4, 5, "write", 2, None, 1, "y"),
        Operation(4, None, "write", 3, None, 2, "x"),
        Operation(6, 7, "read", None, 1, 3, "y"),
        Operation(6, 7, "read", None, 3, 3, "x"),
    ]


@built
@pytest.mark.parametrize("engine", ["pure", "compiled"])
@pytest.mark.parametrize("as_arrays", [False, True])
def test_columns_are_checked_as_operations(engine: Any, as_arrays: bool) -> None:
    history = bad_history()
    call, ret, f, argument, result, process, key = (list(column) for column in zip(*history, strict=True))
    if as_arrays:
        columns = Columns(
            array("q", call),
            array("q", [NEVER if end is None else end for end in ret]),
            f,
            argument,
            result,
            process,
            key,
        )
    else:
        columns = Columns(call, ret, f, argument, result, process, key)
    assert list(columns) == history
    assert columns[1:3] == history[1:3]
    analyses = [linearizable(given, models.REGISTER, engine=engine, specialised=False) for given in (columns, history)]
    assert analyses[0].to_json() == analyses[1].to_json()
    assert [(part, counterexample.operation) for part, counterexample in analyses[0].counterexamples] == [
        ("y", history[4])
    ]


@pytest.mark.parametrize("engine", [pure, pytest.param(compiled, marks=built)])
def test_a_part_shows_its_operations(engine: Any) -> None:
    history = bad_history()
    for given in (history, Columns(*map(list, zip(*history, strict=True)))):  # type: ignore[arg-type]
        for part in engine.ENGINE.parts(given, models.REGISTER, True, Unlimited().spend):
            own = [operation for operation in history if operation.key == part.key]
            assert list(part.operations) == own
            assert (len(part.operations), part.size, part.operations[1]) == (len(own), len(own), own[1])
            with pytest.raises(IndexError):
                part.operations[len(own)]


def test_pairs_of_the_same_values_are_one_class() -> None:
    """This holds for equal pairs, even if they are different objects."""
    far = 10**9
    cases = [(far, far + 1), (far, far + 1), (far, far + 2), (far + 1, far)]
    history = [Operation(0, 1, "write", far)]
    for n, expected in enumerate(cases):
        history.append(Operation(2 * n + 2, 2 * n + 3, "cas", (expected[0] + 0, expected[1] + 0), True))
    verdicts = {
        linearizable(history, models.CAS_REGISTER, engine=engine, specialised=False).verdict
        for engine in (("pure", "compiled") if compiled.is_available() else ("pure",))
    }
    assert verdicts == {"invalid"}
    assert linearizable(history[:2], models.CAS_REGISTER, specialised=False).verdict == "valid"


def test_columns_of_different_lengths_are_rejected() -> None:
    with pytest.raises(ValueError, match="the column ret has 2 entries, but there are 1 calls"):
        Columns([0], [1, 2], ["read"])


@built
@pytest.mark.parametrize(
    "columns",
    [
        Columns(array("d", [0.0]), [1], ["read"]),
        Columns(array("i", [0]), [1], ["read"]),
    ],
)
def test_times_of_another_kind_are_rejected(columns: Columns) -> None:
    with pytest.raises(ValueError, match="one signed 64-bit integer"):
        linearizable(columns, models.REGISTER, engine="compiled")


@built
@pytest.mark.parametrize(
    ("operation", "error", "words"),
    [
        (Operation(5, 4, "write", 1), ValueError, r"operation 0, write\(1\), returns at 4 before it is called at 5"),
        (Operation("0", 1, "write", 1), TypeError, "operation 0 has the time '0', which is not an integer"),  # type: ignore[arg-type]
        (Operation(2**70, None, "write", 1), ValueError, "does not fit 64 bits"),
        ((0, 1, "write"), TypeError, "operation 0 is a tuple, not an Operation"),
        (Operation(0, 1, "write", [1]), TypeError, "unhashable"),
    ],
)
def test_malformed_operations_are_rejected(operation: Any, error: type[Exception], words: str) -> None:
    with pytest.raises(error, match=words):
        linearizable([operation], models.REGISTER, engine="compiled")


@built
def test_times_far_apart_and_out_of_order_are_sorted() -> None:
    rng = random.Random(8)
    starts = sorted(rng.randrange(-(2**62), 2**62) for _ in range(500))
    history = [Operation(start, start + 1, "write", n) for n, start in enumerate(starts)]
    history += [Operation(start + 2, start + 3, "read", None, n) for n, start in enumerate(starts)]
    rng.shuffle(history)
    assert linearizable(history, models.REGISTER, engine="compiled", specialised=False).verdict == "valid"
    history.append(Operation(starts[300] + 4, starts[300] + 5, "read", None, 299))
    assert linearizable(history, models.REGISTER, engine="compiled", specialised=False).verdict == "invalid"


@built
def test_more_than_sixty_four_pending_and_crashed_operations() -> None:
    crashed = [Operation(n, None, "write", n) for n in range(150)]
    open_long = [Operation(200 + n, 10_000 + n, "cas", (n, n + 1), True) for n in range(150)]
    reads = [Operation(1_000 + 2 * n, 1_001 + 2 * n, "read", None, n) for n in range(100, 151)]
    model = models.Register("cas-register", 0, cas=True)
    history = [*crashed, *open_long, *reads]
    assert linearizable(history, model, engine="compiled", specialised=False).verdict == "valid"
    history.append(Operation(5_000, 5_001, "read", None, 151))
    analysis = linearizable(history, model, engine="compiled", specialised=False, budget=WorkBudget(2_000))
    assert analysis.verdict != "valid"


# --- hints, errors, limits --------------------------------------------------------------------------------------------


@built
@pytest.mark.parametrize("hint", ["readonly", "overwrites"])
def test_a_wrong_hint_is_reported(hint: str) -> None:
    wrong = type("Wrong", (HintedRegister,), {hint: lambda self, operation: operation.f in ("write", "cas")})()
    history = [Operation(0, 1, "write", 2), Operation(2, 3, "cas", (0, 1), True)]
    with pytest.raises(ValueError, match="hinted-register calls"):
        linearizable(history, wrong, engine="compiled")


@pytest.mark.parametrize("engine", ["pure", pytest.param("compiled", marks=built)])
@pytest.mark.parametrize("step", [1, 2**60, 2**61 - 1, 2**62, 2**63 - 1, 2**64, -(2**63), -(2**70)])
def test_numbers_of_any_size_are_added(engine: Any, step: int) -> None:
    history = [
        one
        for n in range(300)
        for one in (
            Operation(4 * n, 4 * n + 3, "add", step),
            Operation(4 * n + 2, 4 * n + 5, "read", None, step * n),
            Operation(4 * n + 2, 4 * n + 5, "get-and-add", 0, step * (n + 1)),
        )
    ]
    assert linearizable(history, models.Counter(), engine=engine).verdict == "valid"
    history[-1] = history[-1]._replace(result=step * 301)
    assert linearizable(history, models.Counter(), engine=engine).verdict == "invalid"


@built
def test_an_error_in_the_model_comes_through() -> None:
    class Broken(HintedRegister):
        def step(self, state: Any, operation: Operation) -> Any:
            raise ArithmeticError("not today")

    with pytest.raises(ArithmeticError, match="not today"):
        linearizable([Operation(0, 1, "read", None, 0)], Broken(), engine="compiled")


@built
def test_a_model_cannot_advance_the_search_that_asks_it() -> None:
    class Meddling(HintedRegister):
        search: Any = None

        def step(self, state: Any, operation: Operation) -> Any:
            if self.search is not None:
                self.search.advance(1)
            return super().step(state, operation)

    model = Meddling()
    (part,) = compiled.ENGINE.parts([Operation(0, 1, "read", None, 0)], model, True, Unlimited().spend)
    search = compiled.ENGINE.strategies[0].begin(part)
    Meddling.search = search
    with pytest.raises(RuntimeError, match="the model called back into the running search"):
        search.advance(1)
    Meddling.search = None


def hopeless(size: int) -> list[Operation]:
    """Return a history that forces a search of all subsets: overlapping increments, and a read that matches none."""
    adds = [Operation(n, 10_000 + n, "add", 2**n) for n in range(size)]
    return [*adds, Operation(5_000, 6_000, "read", None, 3**size)]


@built
@pytest.mark.parametrize("engine", ["pure", "compiled"])
def test_a_limit_gives_unknown_with_how_far_it_got(engine: Any) -> None:
    easy = [Operation(-10, -9, "add", 0), Operation(-8, -7, "read", None, 0)]
    counter = CASES[1][0]
    analysis = linearizable([*easy, *hopeless(30)], counter, engine=engine, budget=WorkBudget(20_000))
    assert analysis.verdict == "unknown"
    (undecided,) = analysis.undecided
    assert (undecided.placed, undecided.operations) == (2, 33)
    assert undecided.reason == "the limit of 20,000 configurations"
    assert 10_000 < undecided.explored < 60_000


@built
@pytest.mark.parametrize("engine", ["pure", "compiled"])
def test_a_limit_of_memory_gives_unknown(engine: Any) -> None:
    limit = 1_000_000
    analysis = linearizable(hopeless(30), CASES[1][0], engine=engine, budget=WorkBudget(10**9, memory_bytes=limit))
    assert analysis.verdict == "unknown"
    assert analysis.undecided[0].reason == "the memory limit of 1,000,000 bytes"


@pytest.mark.soak
@built
@pytest.mark.usefixtures("small_heap")
def test_nothing_leaks() -> None:
    rng = random.Random(12)
    histories = [random_register_history(rng) for _ in range(40)]

    def judge_all() -> None:
        for operations in histories:
            linearizable(operations, HintedRegister(), engine="compiled")
            with contextlib.suppress(ValueError):
                linearizable([*operations, Operation(9, 8, "read")], HintedRegister(), engine="compiled")

    rounds = 60
    held = []
    tracemalloc.start()
    try:
        for number in range(2 * rounds + 1):
            judge_all()
            if number % rounds == 0:
                gc.collect()
                held.append(tracemalloc.get_traced_memory()[0])
    finally:
        tracemalloc.stop()
    # The interpreter caches some freed objects, but that levels off. A leak would continue in the second half.
    grown = held[2] - held[1]
    assert grown < 12 * rounds * len(histories), f"{grown} bytes more after {rounds * len(histories)} checks"
