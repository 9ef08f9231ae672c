"""In which order the cases of a sweep run."""

from collections.abc import Callable, Hashable, Iterable
from itertools import groupby, zip_longest

from fencepost.harness.tools.applications.sweep.cases import Likelihood, SweepCase


def is_quick(case: SweepCase) -> bool:
    """Return whether a case of the sweep is both likely to find a bug and quick to run."""
    return _tier(case) == (Likelihood.HIGH, False)


def in_turns(cases: Iterable[SweepCase]) -> list[SweepCase]:
    """Sort a sweep's cases: first those that are quick and likely to find a bug.

    Among equals the services take turns, and so do their kinds of fault and their requests.
    """
    return [
        case
        for _, equals in groupby(sorted(cases, key=_tier), _tier)
        for case in _alternating(
            list(equals), lambda case: case.row.service, lambda case: case.area, lambda case: case.row
        )
    ]


def _tier(case: SweepCase) -> tuple[Likelihood, bool]:
    return case.likelihood, case.is_slow


def _alternating(cases: list[SweepCase], *keys: Callable[[SweepCase], Hashable]) -> list[SweepCase]:
    """Take one case for each value of the first key in turn. Those of one value alternate by the other keys."""
    if not keys:
        return cases
    groups: dict[Hashable, list[SweepCase]] = {}
    for case in cases:
        groups.setdefault(keys[0](case), []).append(case)
    turns = zip_longest(*(_alternating(group, *keys[1:]) for group in groups.values()))
    return [case for turn in turns for case in turn if case is not None]
