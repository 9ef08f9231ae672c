"""Which runs a series sets aside, and how many."""

import pickle
from collections import Counter

import pytest

from fencepost.checkers.core.claims import Checks, Claim, ClaimKind
from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.checkers.core.series import OF_GENERATED_FAULTS, Series

NO_FAULT, CRASH = Gap(GapKind.NO_FAULT, "no fault"), Gap(GapKind.CRASH, "it crashed")


@pytest.mark.parametrize(
    ("valid", "unknown", "verdict"),
    [
        (1, [[NO_FAULT]] * 3, "valid"),
        (1, [[NO_FAULT]] * 4, "unknown"),
        (0, [[NO_FAULT]], "unknown"),
        (0, [], "unknown"),
        (99, [[CRASH]], "unknown"),
        (99, [[NO_FAULT, CRASH]], "unknown"),
        (99, [[]], "unknown"),
    ],
)
def test_only_chance_sets_a_run_aside(valid: int, unknown: list[list[Gap]], verdict: str) -> None:
    series = Series(OF_GENERATED_FAULTS)
    for _ in range(valid):
        series.add("valid", claims=[Claim(ClaimKind.SINGLE_CONTROLLER, confirmed=1)])
    for gaps in unknown:
        series.add("unknown", gaps)
    assert series.conclude().verdict == verdict
    series.add("invalid")
    assert series.conclude().verdict == "invalid"


@pytest.mark.parametrize("checks", [Checks(3, 1), Checks(3, tolerated=Counter(a=2)), Checks(skipped=Counter(b=1))])
def test_the_checks_of_a_worker_arrive_whole(checks: Checks) -> None:
    total = Checks()
    total.add(pickle.loads(pickle.dumps(checks)))
    assert total == checks
