"""How much the slow tests try: little in CI, more in `make soak`, and all in `make soak-all`."""

import os
from collections.abc import Sequence

IS_SOAK = "FENCEPOST_SOAK_EXAMPLES" in os.environ
_IS_ALL = "FENCEPOST_SOAK_ALL" in os.environ


def examples(full: int) -> int:
    """Return the number of examples of a property test: a quarter in CI."""
    return full if IS_SOAK else full // 4


def all_scenarios_or(one: str) -> str:
    """Return `all` in `make soak-all`, and otherwise this scenario: all of them take five minutes in real time."""
    return "all" if _IS_ALL else one


def spread[T](most: int, cases: Sequence[T]) -> list[T]:
    """Return all cases in `make soak-all`, and otherwise at most this many, from all over the list."""
    return list(cases) if _IS_ALL else evenly(most, cases)


def evenly[T](most: int, cases: Sequence[T]) -> list[T]:
    """Return at most this many cases, at equal distances from the first on."""
    number = min(most, len(cases))
    return [cases[place * len(cases) // number] for place in range(number)]
