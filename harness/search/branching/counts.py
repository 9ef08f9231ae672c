"""How many branches were tried, and what became of them."""

from collections import Counter
from dataclasses import dataclass, field
from typing import Any, Self

from fencepost.histories.text.plurals import count


@dataclass(slots=True)
class BranchCounts:
    """How many branches, or copies of a run with one more fault, a seed or a campaign has tried.

    handovers: their number by the kind of handover at which they began.
    finished: those whose own fault was injected, and that got all checks.
    nested: always 0, except in the results of releases before 0.7.
    failed: those that decided their seed's verdict.
    """

    handovers: Counter[str] = field(default_factory=Counter)
    finished: int = 0
    nested: int = 0
    failed: int = 0

    @property
    def tried(self) -> int:
        return self.handovers.total()

    def add(self, other: BranchCounts) -> None:
        """Add the counts of another seed."""
        self.handovers.update(other.handovers)
        self.finished += other.finished
        self.nested += other.nested
        self.failed += other.failed

    def words(self) -> str:
        """Return the counts as a line for the terminal."""
        missed = f" ({self.tried - self.finished:,} did not fire)" if self.finished < self.tried else ""
        return f"{count(self.tried, 'extra run')} aimed at failovers{missed}"

    def to_data(self) -> dict[str, Any]:
        """Return the field `branches` of `--json`."""
        counts = {"tried": self.tried, "finished": self.finished, "nested": self.nested, "failed": self.failed}
        return {**counts, "handovers": dict(sorted(self.handovers.items()))}

    @classmethod
    def from_data(cls, data: dict[str, Any]) -> Self:
        """The inverse of `to_data`."""
        return cls(Counter(data["handovers"]), data["finished"], data["nested"], data["failed"])
