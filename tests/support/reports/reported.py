"""Violations for tests that need no run."""

from typing import Any

from fencepost.harness.results.violations.reported import ReportedViolation


def reported(data: dict[str, Any]) -> ReportedViolation:
    """Return a violation with these fields of `results.json`."""
    return ReportedViolation.from_data({"message": "", "time_us": 0, **data})
