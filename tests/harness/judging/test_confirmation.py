"""A patch that has run without making a difference is tried in other timings."""

from types import SimpleNamespace
from typing import Any

import pytest

from fencepost import RunSpec
from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.checkers.core.plugin_claims import NO_DIFFERENCE
from fencepost.harness.judging import confirmation
from fencepost.harness.runtime.progress_listener import NO_PROGRESS
from fencepost.histories.header import Header

OTHER = Gap(GapKind.NOT_CHECKED, "a fault was skipped")


def result_of(spec: RunSpec, gaps: list[Gap]) -> Any:
    header = Header(different_decisions=int(NO_DIFFERENCE not in gaps))
    return SimpleNamespace(spec=spec, header=header, gaps=gaps, verdict="unknown" if gaps else "valid")


@pytest.mark.parametrize(
    ("first", "differing_seed", "tried", "reported"),
    [
        ([NO_DIFFERENCE], 7, [6, 7], 7),
        ([NO_DIFFERENCE], 9, [6, 7, 8], 5),
        ([NO_DIFFERENCE, OTHER], 7, [], 5),
        ([], 7, [], 5),
    ],
)
def test_the_first_timing_with_a_difference_is_reported(
    monkeypatch: pytest.MonkeyPatch, first: list[Gap], differing_seed: int, tried: list[int], reported: int
) -> None:
    seeds = []

    def run(spec: RunSpec, *_: object, **__: object) -> Any:
        seeds.append(spec.seed)
        return result_of(spec, [] if spec.seed == differing_seed else [NO_DIFFERENCE])

    monkeypatch.setattr(confirmation, "run_with_triage", run)
    result = confirmation.with_differing_seed(result_of(RunSpec(seed=5), first), NO_PROGRESS)
    assert (seeds, result.spec.seed) == (tried, reported)
