"""How a pair is declared. Its docstring says what is tolerated, and what lies just outside."""

from collections.abc import Callable
from typing import NamedTuple

from fencepost.checkers.core.findings import Result
from fencepost.checkers.policy.causes import Reason

#: Checks the tolerated history or, if the argument is true, the one with the mistake.
Build = Callable[[bool], list[Result]]


class Pair(NamedTuple):
    """rule: the one that the mistake must break. also: other reasons that the tolerated history meets."""

    reason: Reason
    rule: str
    build: Build
    also: tuple[Reason, ...]


def pair(reason: Reason, rule: str, also: tuple[Reason, ...] = ()) -> Callable[[Build], Pair]:
    return lambda build: Pair(reason, rule, build, also)
