"""Separates the causes of an UNKNOWN from what only follows from them."""

from fencepost.checkers.core.gaps import GapKind
from fencepost.harness.results.runs.report import RunReport

#: With one of these, a part of the run or of its history is missing.
_CUT_SHORT = (GapKind.CRASH, GapKind.DAMAGED, GapKind.ENVIRONMENT, GapKind.UNFINISHED)
#: Such a run then lacks checks and faults.
_MISSING = (GapKind.NOT_CHECKED, GapKind.FAULT_MISSED)


def causes_and_consequences(report: RunReport) -> tuple[list[str], list[str]]:
    """Return the reasons against VALID in two lists. The first is empty only if both are."""
    kinds = {gap.message: gap.kind.reported for gap in report.gaps}
    if not any(kinds.get(reason) in _CUT_SHORT for reason in report.reasons):
        return list(report.reasons), []
    consequences = [reason for reason in report.reasons if kinds.get(reason) in _MISSING]
    return [reason for reason in report.reasons if reason not in consequences], consequences
