"""Turns the claims of a run into its verdict, and chooses the reasons that are shown with it.

One cause often leads to many gaps, as when a run ends early and no later check is made. Only the cause is shown then.

`Evidence` is the same result as totals: what was checked, and what was left out.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any, Self

from fencepost.checkers.core.claims import Claim, ClaimKind
from fencepost.checkers.core.decision import NOTHING_CHECKED, Evidence, verdict_of
from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.checkers.core.verdict import INVALID, UNKNOWN, Verdict

#: The reason for which the claim about the schedule leaves out a generated fault.
NOT_INJECTED = "not-injected"
#: The reason for which the violations of an accepted run count as not checked.
AFTER_FLAW = "accepted-flaw"
#: These gaps are not worth a line if the run has ended early, or has a violation.
_CONSEQUENCES = (GapKind.UNSETTLED, GapKind.NO_FAULT)
#: Nothing that a client does explains these gaps.
_OF_FENCEPOST = (GapKind.CRASH, GapKind.DAMAGED)
#: The gaps that a run to its end can have. They cannot explain why a claim was not settled.
_OF_WHOLE_RUNS = (
    GapKind.FAULT_MISSED,
    GapKind.NOT_TRIGGERED,
    GapKind.IDLE_WORKLOAD,
    GapKind.IDLE_RULE,
    GapKind.NOTHING_RECEIVED,
)


@dataclass(frozen=True, slots=True)
class Conclusion:
    """The verdict on a run or on a series of runs, and what it rests on.

    A command takes its first word, its JUnit result and its exit code from one conclusion. Whatever can change the
    verdict, such as the outcome of an extra run, goes into the claims before that is made.
    gaps: the reasons against VALID that are worth telling.
    """

    verdict: Verdict
    claims: Sequence[Claim]
    gaps: Sequence[Gap]
    evidence: Evidence

    @classmethod
    def of(cls, claims: Sequence[Claim], idle_checkers: int = 0, told: Sequence[Gap] = ()) -> Self:
        """Conclude from the claims.

        idle_checkers: the number of checkers that had nothing to check.
        told: the gaps to show to the user. By default they are chosen from the gaps of the claims.
        """
        verdict = verdict_of(claims)
        gaps = list(told) or _root_causes([gap for claim in claims for gap in claim.gaps], verdict)
        if verdict == UNKNOWN and not gaps:
            gaps = [Gap(GapKind.NOT_CHECKED, NOTHING_CHECKED)]
        evidence = _evidence(claims)
        evidence.leave_out("checkers with nothing to check", idle_checkers)
        evidence.gap(*(gap.message for gap in gaps))
        return cls(verdict, claims, gaps, evidence)

    @classmethod
    def of_comparison(cls, agreements: int, differences: int, gaps: Sequence[Gap] = ()) -> Self:
        """Conclude from a comparison of two runs, such as a stored run and its replay."""
        return cls.of([Claim(ClaimKind.CONSISTENCY, confirmed=agreements, refuted=differences, gaps=list(gaps))])

    def to_json(self) -> dict[str, Any]:
        """Return the fields `claims`, `evidence` and `gaps` of `--json`."""
        return {
            "claims": [claim.to_json() for claim in self.claims],
            "evidence": self.evidence.to_json(),
            "gaps": [gap.to_json() for gap in self.gaps],
        }


def _root_causes(gaps: Sequence[Gap], verdict: Verdict) -> list[Gap]:
    """Return the gaps without those that only follow from another gap or from a violation. Crashes come first."""
    ordered = sorted(dict.fromkeys(gaps), key=lambda gap: gap.kind.reported not in _OF_FENCEPOST)
    # A plugin's exception has ended the run, which explains all that is missing from it.
    if any(gap.kind == GapKind.PLUGIN_FAILED for gap in ordered):
        return [gap for gap in ordered if gap.kind.reported in (GapKind.COMMAND_FAILED, *_OF_FENCEPOST)]
    # A client that needs a feature which the simulation lacks fails in many ways, and that explains them all.
    if missing := [gap for gap in ordered if gap.kind == GapKind.MISSING_FEATURE]:
        return [*(gap for gap in ordered if gap.kind.reported in _OF_FENCEPOST), *missing]
    causes = [gap for gap in ordered if gap.kind not in _CONSEQUENCES]
    if verdict == INVALID or any(gap.kind not in _OF_WHOLE_RUNS for gap in causes):
        return causes
    # No cause explains why a claim was left unsettled, so that is shown too.
    unsettled = [gap for gap in ordered if gap.kind == GapKind.UNSETTLED]
    return [*causes, *unsettled] if any(gap.kind != GapKind.IDLE_RULE for gap in causes) else ordered


def _evidence(claims: Sequence[Claim]) -> Evidence:
    evidence = Evidence()
    for claim in claims:
        if claim.kind.is_guarantee:
            evidence.check(f"comparisons for {claim.title}", claim.comparisons)
        if claim.kind == ClaimKind.FAULT:
            evidence.leave_out("faults that were not injected", claim.waivers[NOT_INJECTED])
        for rule, checks in claim.rules.items():
            evidence.leave_out("expected losses", checks.tolerated.total())
            for reason, number in checks.skipped.items():
                evidence.leave_out(f"checks of {rule} ({reason})", number)
    return evidence
