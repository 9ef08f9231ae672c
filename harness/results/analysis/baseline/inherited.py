"""Which violations of a run with a patch belong to its baseline."""

from collections.abc import Collection, Sequence

from fencepost.checkers.core.findings import Result, Violation
from fencepost.harness.java.kafka_code.findings import DifferentDecision
from fencepost.harness.results.violations.reported import Subject, every_violation
from fencepost.histories.event import Event


def inherited_subjects(
    results: Sequence[Result], events: Sequence[Event], first: DifferentDecision | None, usual: Collection[Subject]
) -> set[Subject]:
    """Return each rule and object whose violations all precede the first difference, and that the baseline breaks too.

    usual: what the baseline's run breaks.
    """
    violations = every_violation(results)

    def is_later(violation: Violation) -> bool:
        last_us = max([violation.time_us, *(events[index].time_us for index in violation.events)])
        return first is not None and last_us >= first.time_us

    later = {(violation.rule, violation.key) for violation in violations if is_later(violation)}
    return {(violation.rule, violation.key) for violation in violations}.intersection(usual) - later
