"""All engines and searches agree with brute force and with each other.

`make soak` sets FENCEPOST_SOAK_EXAMPLES to run many more examples.
"""

import os
import random
from collections.abc import Iterator
from typing import Any

import pytest
from foreign.linearizability_cases import Counter, HintedRegister, brute_force, check_order, running_register
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from fencepost.checkers.linearizability import (
    Model,
    Operation,
    Unlimited,
    WorkBudget,
    compiled,
    linearizable,
    models,
)
from fencepost.checkers.linearizability.pure import engine as pure
from fencepost.checkers.linearizability.search.explanation import build_counterexample
from fencepost.checkers.linearizability.search.interface import SearchStatus
from fencepost.checkers.linearizability.search.portfolio import SearchablePart, SearchEngine

EXAMPLES = int(os.environ.get("FENCEPOST_SOAK_EXAMPLES", "40"))
ENGINES = (pure.ENGINE, *((compiled.ENGINE,) if compiled.is_available() else ()))


def bounded(examples: int) -> settings:
    """Return Hypothesis settings for this many examples, without a deadline. A soak uses new examples."""
    return settings(
        max_examples=examples,
        derandomize="FENCEPOST_SOAK_EXAMPLES" not in os.environ,
        deadline=None,
        suppress_health_check=[HealthCheck.too_slow, HealthCheck.data_too_large],
    )


_VALUE = st.integers(0, 3)
_READ = st.tuples(st.just("read"), st.none(), _VALUE)
_CAS = st.tuples(st.just("cas"), st.tuples(_VALUE, _VALUE), st.booleans())
_WRITE = st.tuples(st.just("write"), _VALUE, st.none())
#: The possible operations of each model: (f, argument, result). A crashed operation has no result.
KINDS: list[tuple[Model, st.SearchStrategy[tuple[str, Any, Any]]]] = [
    (HintedRegister(), st.one_of(_READ, _WRITE, _CAS)),
    (models.Register("etcd", 0, cas=True), st.one_of(_READ, _WRITE, _CAS)),
    (
        Counter(),
        st.one_of(
            st.tuples(st.just("add"), st.integers(1, 2), st.none()),
            st.tuples(st.just("reset"), st.none(), st.none()),
            st.tuples(st.sampled_from(["read", "take"]), st.none(), _VALUE),
        ),
    ),
    (
        models.Counter(),
        st.one_of(
            st.tuples(st.just("add"), st.integers(-1, 2), st.none()),
            st.tuples(st.just("read"), st.none(), _VALUE),
            st.tuples(st.sampled_from(["add-and-get", "get-and-add"]), st.integers(0, 2), _VALUE),
        ),
    ),
    (
        models.FifoQueue(),
        st.one_of(
            st.tuples(st.just("enqueue"), _VALUE, st.none()),
            st.tuples(st.just("dequeue"), st.none(), st.one_of(st.none(), _VALUE)),
        ),
    ),
    (models.Mutex(), st.tuples(st.sampled_from(["acquire", "release"]), st.none(), st.none())),
    (
        models.KV,
        st.one_of(
            st.tuples(st.sampled_from(["put", "append"]), st.tuples(st.just("a"), st.sampled_from("xy")), st.none()),
            st.tuples(st.just("get"), st.just("a"), st.sampled_from(["", "x", "y", "xy", "yx"])),
        ),
    ),
    (
        models.Log(),
        st.one_of(
            st.tuples(st.just("append"), _VALUE, st.integers(0, 2)),
            st.tuples(st.just("read"), st.integers(0, 2), st.one_of(st.none(), _VALUE)),
        ),
    ),
]


@st.composite
def small_histories(draw: st.DrawFn) -> tuple[Model, list[Operation]]:
    model, kinds = draw(st.sampled_from(KINDS))
    operations = []
    for process in range(draw(st.integers(1, 7))):
        call = draw(st.integers(0, 10))
        ret = draw(st.one_of(st.none(), st.integers(call, 14)))
        f, argument, result = draw(kinds)
        operations.append(Operation(call, ret, f, argument, None if ret is None else result, process))
    return model, operations


def outcomes(engine: SearchEngine, part: SearchablePart, work: int) -> Iterator[tuple[SearchStatus, Any]]:
    """Return each search's decision and failure point. Searches that reach the work limit are omitted."""
    for strategy in engine.strategies:
        search = strategy.begin(part)
        progress, left = SearchStatus.RUNNING, work
        while progress is SearchStatus.RUNNING and left > 0:
            progress, left = search.advance(7), left - 7
        if progress is SearchStatus.ACCEPTED:
            yield progress, None
        elif progress is SearchStatus.REJECTED or progress is SearchStatus.REFUTED:
            yield progress, search.failure_point()


@bounded(EXAMPLES)
@given(small_histories())
def test_small_histories(history: tuple[Model, list[Operation]]) -> None:
    model, operations = history
    expected = SearchStatus.ACCEPTED if brute_force(operations, model) else SearchStatus.REJECTED
    failure_points = set()
    refuted: list[int] = []
    for engine in ENGINES:
        (part,) = engine.parts(operations, model, True, Unlimited().spend)
        for progress, failure in outcomes(engine, part, 10**6):
            if progress is SearchStatus.REFUTED:
                assert expected is SearchStatus.REJECTED
                refuted.append(failure.returned)
                continue
            assert progress is expected
            if failure is not None:
                failure_points.add((failure.operation, failure.returned))
                for order in build_counterexample(failure, operations, model).partial_linearizations():
                    check_order(order, model)
    assert len(failure_points) == (expected is SearchStatus.REJECTED)
    assert all(returned >= place for returned in refuted for _, place in failure_points), "a refutation may come late"
    verdict = "valid" if expected is SearchStatus.ACCEPTED else "invalid"
    assert linearizable(operations, model).verdict == verdict, "with near-linear checkers"


@pytest.mark.skipif(len(ENGINES) < 2, reason="the compiled engine is not built")
@bounded(EXAMPLES // 4)
@given(
    st.integers(0, 2**32),
    st.integers(2, 40),
    st.integers(10, 80),
    st.sampled_from([2, 4, 30]),
    st.sampled_from([0.0, 0.05, 0.2]),
)
def test_longer_histories(seed: int, clients: int, count: int, values: int, crashed: float) -> None:
    operations = running_register(random.Random(seed), clients, count, values, crashed)
    model = HintedRegister()
    found = set()
    refuted = False
    for engine in ENGINES:
        (part,) = engine.parts(operations, model, True, Unlimited().spend)
        for progress, failure in outcomes(engine, part, 1_000):
            if progress is SearchStatus.REFUTED:
                refuted = True
            else:
                found.add((progress, None if failure is None else (failure.operation, failure.returned)))
    assert len(found) <= 1, "those that decide agree"
    assert not (refuted and any(progress is SearchStatus.ACCEPTED for progress, _ in found))
    verdicts = {
        linearizable(operations, model, engine=name, budget=WorkBudget(4_000)).verdict for name in ("pure", "compiled")
    }
    assert verdicts <= {"valid", "unknown"} or verdicts <= {"invalid", "unknown"}
