"""Which violations of a run with a patch belong to its baseline."""

from collections.abc import Collection, Sequence

from fencepost.checkers.core.findings import Result
from fencepost.harness.java.kafka_code.findings import DifferentDecision
from fencepost.harness.results.violations.reported import ReportedViolation, Subject, violations_of
from fencepost.histories.event import Event


def inherited_subjects(
    results: Sequence[Result], events: Sequence[Event], first: DifferentDecision | None, usual: Collection[Subject]
) -> set[Subject]:
    """Return each rule and object whose violations all precede the first difference, and that the baseline breaks too.

    usual: what the baseline's run breaks.
    """
    violations = violations_of(results)
    if first is None:
        return {one.subject for one in violations}.intersection(usual)

    def is_earlier(one: ReportedViolation) -> bool:
        # Only the first violations of a rule are listed, and the others may be later.
        listed = sum(other.rule == one.rule for other in violations)
        last_us = max([one.time_us, *(events[index].time_us for index in one.events)])
        return last_us < first.time_us and listed >= sum(result.counts.get(one.rule, 0) for result in results)

    later = {one.subject for one in violations if not is_earlier(one)}
    return {one.subject for one in violations}.intersection(usual) - later
