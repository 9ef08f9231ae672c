"""Divides the cases of a test between `make conformance` and `make conformance-all`."""

from collections.abc import Iterable

import pytest


def first_or_all(cases: Iterable[object]) -> list[object]:
    """Return the values of one parameter. All but the first are marked `exhaustive`."""
    first, *others = cases
    return [first, *(pytest.param(case, marks=pytest.mark.exhaustive) for case in others)]
