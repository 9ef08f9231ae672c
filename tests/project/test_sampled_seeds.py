"""`sample(N)` leaves out only seeds."""

from types import SimpleNamespace

import pytest
from suite.sampled_seeds import surplus_seeds


def case(**parameters: object) -> SimpleNamespace:
    return SimpleNamespace(
        nodeid=f"test_it[{parameters}]",
        callspec=SimpleNamespace(params=parameters),
        get_closest_marker=lambda _: pytest.mark.sample(1),
    )


def test_each_guard_keeps_a_seed() -> None:
    cases = [case(guard=guard, seed=seed) for guard in ("loss", "duplicate") for seed in (1, 2)]
    assert surplus_seeds(cases) == cases[1::2]


def test_it_is_refused_without_seeds() -> None:
    with pytest.raises(pytest.UsageError, match="test_it: sample"):
        surplus_seeds([case(guard="loss")])
