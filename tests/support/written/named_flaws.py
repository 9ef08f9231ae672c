"""The account of damage for a written history and written violations."""

from collections.abc import Collection, Iterable, Sequence

from fencepost.checkers.core.findings import Result, Violation
from fencepost.harness.judging.damage.account import account_of
from fencepost.harness.results.violations.reported import ReportedViolation, Subject
from fencepost.histories.event import Event
from fencepost.histories.header import Header


def triggered_flaws(
    flaws: Collection[str], violations: Iterable[ReportedViolation], header: Header, events: Sequence[Event]
) -> dict[Subject, tuple[str, ...]]:
    """Return the flaws behind each rule and key whose violations are all known."""
    found = [
        Violation(one.rule, "", tuple(one.events), one.time_us, one.node, one.key, details=one.details)
        for one in violations
    ]
    return dict(account_of(flaws, [Result("checker", found)], header, events).flaws_by_subject)
