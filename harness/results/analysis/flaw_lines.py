"""The words for the flaws behind the violations of a run as released."""

from collections.abc import Iterable

from fencepost.harness.results.violations.reported import ReportedViolation


def flaw_lines(violations: Iterable[ReportedViolation]) -> list[str]:
    """Return a line for each traced violation that no flaw explains, and then one for each flaw."""
    traced = [violation for violation in violations if violation.flaws is not None]
    lines = [f"no known flaw of this release explains {other.rule}" for other in traced if not other.flaws]
    lines += [f"{flaw['id']}: {flaw['summary']}" for violation in traced for flaw in violation.flaws or ()]
    return list(dict.fromkeys(lines))
