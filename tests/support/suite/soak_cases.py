"""Parameters of which CI runs only the first few, and `make soak` the rest."""

from collections.abc import Iterable
from typing import Any

import pytest


def soak_after(count: int, values: Iterable[Any]) -> list[Any]:
    """Return the values for `parametrize`. All but the first `count` have the marker `soak`."""
    return [pytest.param(value, marks=[pytest.mark.soak] * (place >= count)) for place, value in enumerate(values)]
