"""Decides which violations of a run with Kafka's own code come from known flaws of its coordinator or its Raft.

The history must show the flaw's trigger on the same object before the violation, and the unpatched build must break
the same rule on that object after the same trigger, in one of the timings. With the trigger alone, the cause is open.
"""

from fencepost.harness.checked_run.trials import Trials
from fencepost.harness.checked_run.triggers import flaws_in_parts, triggered_flaws
from fencepost.harness.checked_run.variants import timings_of, without_patch
from fencepost.harness.engines.model.checked_execution import CheckedExecution
from fencepost.harness.results.runs.result import FlawsBySubject
from fencepost.harness.results.violations.reported import Subject, violations_of


def ask_about_triggers(run: CheckedExecution, trials: Trials) -> FlawsBySubject:
    """Return the flaws behind the violations that follow a trigger, and nothing about the others."""
    violations = violations_of(run.results)
    triggered = triggered_flaws(
        flaws_in_parts(run.spec.kafka_code), violations, run.header, run.execution.recorder.events
    )
    if not run.header.different_decisions:
        return dict(triggered)

    def is_usual(subject: Subject, flaw: str) -> bool:
        unpatched = map(trials.of, timings_of(without_patch(run.spec)))
        return any(flaw in one.triggered.get(subject, ()) for one in unpatched)

    def is_listed_in_full(rule: str) -> bool:
        return sum(one.rule == rule for one in violations) >= sum(one.counts.get(rule, 0) for one in run.results)

    return {
        subject: flaws if is_listed_in_full(subject[0]) and all(is_usual(subject, flaw) for flaw in flaws) else None
        for subject, flaws in triggered.items()
    }
