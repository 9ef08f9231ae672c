"""Decides which violations of a run with Kafka's own code come from known flaws of its controller.

A flaw explains a violation only if all of this holds:

1. It has acted on the violation's partition or broker before (see `flaw_tracing`).
2. The violation is gone when the same run gets the repaired decisions for that object.
3. A patch has no part in it. Either the baseline has the same violation, or the flaw is known to do such harm and does
   it without any later decision of the patch about that object.

If only the first two hold, or an extra run shows nothing, the cause is open.
"""

from collections.abc import Collection, Iterable, Sequence

from fencepost.harness.engines.model.checked_execution import CheckedExecution
from fencepost.harness.java.kafka_code.choice import Experiment
from fencepost.harness.java.kafka_code.controller.flaw_tracing import controller_flaws
from fencepost.harness.java.kafka_code.part import WHOLE_CLUSTER, Act
from fencepost.harness.judging.examination import Examination
from fencepost.harness.judging.extra_runs import ExtraRuns
from fencepost.harness.judging.variants import in_experiment
from fencepost.harness.results.analysis.causes import Causes
from fencepost.harness.results.runs.extra_run import Answer
from fencepost.harness.results.runs.result import FlawsBySubject
from fencepost.harness.results.violations.reported import ReportedViolation, Subject, violations_of
from fencepost.histories.partition_names import topic_of
from fencepost.model.bugs.catalogue import is_known_for


class FlawSearch:
    """The search in one failed run.

    acts: those of all known flaws in it.
    usual: what the baseline breaks; without a patch, what the run breaks.
    """

    def __init__(
        self, run: Examination, extra_runs: ExtraRuns, acts: Sequence[Act], usual: Collection[Subject]
    ) -> None:
        assert isinstance(run.performed, CheckedExecution)
        execution, results = run.performed.execution, run.results
        assert execution.code_activity is not None
        self._spec, self._extra_runs = run.spec, extra_runs
        self._activity, self._results, self._usual = execution.code_activity, results, usual
        self._violations: dict[Subject, list[ReportedViolation]] = {}
        for violation in violations_of(results):
            self._violations.setdefault(violation.subject, []).append(violation)
        causes = Causes(execution.header, execution.recorder.events)
        self._objects = {subject: _objects_of(first, causes) for subject, (first, *_) in self._violations.items()}
        self._acts = {
            subject: [act for act in acts if act.time_us <= first.time_us and self._concerns(subject, [act.object])]
            for subject, (first, *_) in self._violations.items()
        }

    def flaws(self) -> FlawsBySubject:
        """Return the flaws behind each violation."""
        found: FlawsBySubject = dict.fromkeys(self._violations, ())
        suspected = {subject: acts for subject, acts in self._acts.items() if acts}
        likely = {
            subject: [act for act in acts if is_known_for(act.flaw, subject[0])] or acts
            for subject, acts in suspected.items()
        }
        objects = frozenset(act.object for acts in suspected.values() for act in acts)
        # The repair of one flaw can lead the same partition into another, so the second attempt repairs all.
        for suspects, repairs in (
            (likely, frozenset(act.flaw for acts in likely.values() for act in acts)),
            (suspected, frozenset(controller_flaws(self._activity.code.release))),
        ):
            for subject, acts in suspects.items():
                if found[subject] != ():
                    continue
                repaired = self._answer(Experiment(repairs=repairs, objects=objects), subject)
                if repaired is Answer.HELD and self._is_only_cause(subject, acts):
                    found[subject] = tuple(dict.fromkeys(act.flaw for act in acts))
                elif repaired is not Answer.BROKE:
                    found[subject] = None
        return found

    def _answer(self, experiment: Experiment, subject: Subject) -> Answer:
        return self._extra_runs.answer(in_experiment(self._spec, experiment), subject)

    def _concerns(self, subject: Subject, objects: Iterable[str]) -> bool:
        return any(
            name == WHOLE_CLUSTER or name in self._objects[subject] or topic_of(name) == subject[1] for name in objects
        )

    def _is_only_cause(self, subject: Subject, acts: Sequence[Act]) -> bool:
        rule, differences = subject[0], self._activity.differences
        kept = sum(len(violations) for other, violations in self._violations.items() if other[0] == rule)
        if differences and kept < sum(result.counts.get(rule, 0) for result in self._results):
            return False  # the objects of the other violations are not known
        if subject in self._usual and self._spec.flaws is None:
            return True
        # A flaw's typical harm to an object brings the violations of other rules with it.
        if not any(
            is_known_for(act.flaw, other[0]) and act in others for other, others in self._acts.items() for act in acts
        ):
            return False
        from_us, until_us = acts[-1].time_us, self._violations[subject][-1].time_us
        later = (name for time_us, objects in differences if from_us <= time_us <= until_us for name in objects)
        if self._activity.has_diverged:
            return subject in self._usual
        return (
            subject in self._usual
            or (is_known_for(acts[-1].flaw, rule) and not self._concerns(subject, later))
            or self._answer(Experiment(baseline_from_us=from_us), subject) is Answer.BROKE
        )


def _objects_of(violation: ReportedViolation, causes: Causes) -> set[str]:
    """Return a violation's partition, or else the partitions and the broker on which it depends."""
    scope = causes.scope(violation)
    if violation.key is not None and violation.key in scope.partitions:
        return {violation.key}
    return {*scope.partitions, f"broker {violation.node}"}
