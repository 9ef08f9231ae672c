"""A patch that has run without making a difference is tried in other timings."""

from types import SimpleNamespace
from typing import Any

import pytest

from fencepost import RunSpec
from fencepost.harness.judging import confirmation
from fencepost.harness.runtime.progress_listener import NO_PROGRESS
from fencepost.histories.header import Header


def result_of(spec: RunSpec, differences: int, has_run: bool = True, must_differ: bool = True) -> Any:
    header = Header(different_decisions=differences, changed_lines={"A:1": has_run}, must_differ=must_differ)
    return SimpleNamespace(spec=spec, header=header, verdict="valid" if differences else "unknown")


@pytest.mark.parametrize(
    ("first", "differing_seed", "tried", "reported"),
    [
        ({}, 7, [6, 7], 7),
        ({}, 9, [6, 7, 8], 5),
        ({"has_run": False}, 7, [], 5),
        ({"must_differ": False}, 7, [], 5),
    ],
)
def test_the_first_timing_with_a_difference_is_reported(
    monkeypatch: pytest.MonkeyPatch, first: dict[str, bool], differing_seed: int, tried: list[int], reported: int
) -> None:
    seeds = []

    def run(spec: RunSpec, *_: object, **__: object) -> Any:
        seeds.append(spec.seed)
        return result_of(spec, int(spec.seed == differing_seed))

    monkeypatch.setattr(confirmation, "run_with_triage", run)
    result = confirmation.with_differing_seed(result_of(RunSpec(seed=5), 0, **first), NO_PROGRESS)
    assert (seeds, result.spec.seed) == (tried, reported)
