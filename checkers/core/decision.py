"""The one place that turns findings and evidence into a verdict.

`check`, simulated runs, pytest and real clusters all use it. VALID needs evidence:

1. all input was read, or is known to be irrelevant;
2. the requested faults happened;
3. something was observed that could have contradicted a rule.

Code that finds that 1 or 2 is false, or that cannot finish its check, records a *gap*. Example: a checker raises at
event 812. It has found no violation before, but the verdict is UNKNOWN, and the gap says why.
"""

from collections.abc import Iterable
from dataclasses import dataclass, field
from typing import Any

VALID, INVALID, UNKNOWN = "valid", "invalid", "unknown"

#: The reason for UNKNOWN if there is no gap, but nothing was checked.
NOTHING_CHECKED = "nothing was tested: no observation could have contradicted a rule"


@dataclass(slots=True)
class Evidence:
    """What a verdict rests on.

    checked: counts of observations that could have contradicted a rule, by a plural noun, such as {"reads": 40}.
    left_out: counts of input that is known to prove nothing, such as {"failed operations": 3}.
    gaps: why the absence of violations proves nothing, a sentence each.
    """

    checked: dict[str, int] = field(default_factory=dict)
    left_out: dict[str, int] = field(default_factory=dict)
    gaps: list[str] = field(default_factory=list)

    def check(self, what: str, count: int = 1) -> None:
        """Count observations that could have contradicted a rule."""
        if count:
            self.checked[what] = self.checked.get(what, 0) + count

    def leave_out(self, what: str, count: int = 1) -> None:
        """Count input that is known to prove nothing."""
        if count:
            self.left_out[what] = self.left_out.get(what, 0) + count

    def gap(self, *reasons: str) -> None:
        """Record why the verdict cannot be VALID."""
        self.gaps += [reason for reason in dict.fromkeys(reasons) if reason not in self.gaps]

    @classmethod
    def combined(cls, parts: Iterable["Evidence"]) -> "Evidence":
        """Combine the evidence of several parts of one check: add the counts, and keep every gap."""
        total = cls()
        for part in parts:
            for what, count in part.checked.items():
                total.check(what, count)
            for what, count in part.left_out.items():
                total.leave_out(what, count)
            total.gap(*part.gaps)
        return total

    @property
    def reasons(self) -> list[str]:
        """Why this evidence does not support VALID; empty if it does."""
        return list(self.gaps) or ([] if any(self.checked.values()) else [NOTHING_CHECKED])

    def to_json(self) -> dict[str, Any]:
        """The field `evidence` of `--json` and of `results.json`."""
        return {"checked": dict(self.checked), "left_out": dict(self.left_out), "gaps": self.reasons}


def decide(violated: bool, evidence: Evidence) -> str:
    """Return INVALID if a rule was violated, VALID if the evidence supports it, and otherwise UNKNOWN."""
    if violated:
        return INVALID
    return UNKNOWN if evidence.reasons else VALID
