"""The result of repeating and shrinking a failure of an application."""

from dataclasses import dataclass, field
from typing import Any


@dataclass(slots=True)
class Reduced:
    """What became of a failure.

    returned: in how many of its `repeats`.
    before: its number of faults.
    faults, run_directory: of the smallest run that broke the rule.
    runs: all that were needed.
    finished: no single fault can be removed, as far as the tries show.
    is_exact: a repetition should be the same run.
    difference: where it first differs, or None.
    part: the name of the instances that the smallest run has, or None if it has all.
    """

    rule: str
    seed: int
    before: int
    faults: list[Any]
    run_directory: str | None
    repeats: int = 0
    returned: int = 0
    runs: int = 0
    elapsed_s: float = 0.0
    finished: bool = False
    interrupted: bool = False
    digests: list[str] = field(default_factory=list)
    is_exact: bool = False
    difference: str | None = None
    part: str | None = None
