"""The one place that turns claims into a verdict.

`check`, simulated runs, applications, pytest and real clusters all use it. A verdict starts as UNKNOWN. It is INVALID
if a claim was violated. It is VALID only if no claim is open, and at least one guarantee has held.

Example: a checker raises at event 812. It has found no violation before, but its claim stays open, so the verdict is
UNKNOWN, and the claim's gap says why.
"""

from collections.abc import Iterable
from dataclasses import dataclass, field
from typing import Any

from fencepost.checkers.core.claims import Claim, ClaimId, ClaimKind, Status
from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.checkers.core.verdict import INVALID, UNKNOWN, VALID, Verdict

#: The reason for UNKNOWN if there is no gap, but nothing was checked.
NOTHING_CHECKED = "nothing was tested: no observation could have contradicted a rule"


@dataclass(slots=True)
class Evidence:
    """What a verdict rests on, as the field `evidence` of `--json` has it.

    For a run it is derived from the claims. The check of a history against a model has only one claim, and collects
    its evidence here.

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
    def combined(cls, parts: Iterable[Evidence]) -> Evidence:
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

    def as_claim(self, about: ClaimId, violations: int) -> Claim:
        """Return a claim that this evidence and this number of violations settle."""
        claim = Claim(*about, confirmed=sum(self.checked.values()), refuted=violations)
        claim.gaps = [Gap(GapKind.NOT_CHECKED, reason) for reason in (self.gaps if violations else self.reasons)]
        for what, count in self.left_out.items():
            claim.waive(what, count)
        return claim


def verdict_of(claims: Iterable[Claim]) -> Verdict:
    """Return INVALID if a claim was violated, VALID if none is open and a guarantee has held, and else UNKNOWN."""
    statuses = [(claim.status, claim.kind.is_guarantee) for claim in claims]
    if any(status == Status.VIOLATED for status, _ in statuses):
        return INVALID
    is_settled = all(status != Status.OPEN for status, _ in statuses)
    return VALID if is_settled and (Status.HELD, True) in statuses else UNKNOWN


def decide(violated: bool, evidence: Evidence) -> Verdict:
    """Return the verdict on a check with only one claim."""
    return verdict_of([evidence.as_claim(ClaimId(ClaimKind.CONSISTENCY), int(violated))])
