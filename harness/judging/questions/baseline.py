"""What happens without the plugins' changes and the patch of Kafka's code? That run is the baseline."""

from fencepost.checkers.core.gaps import GapKind
from fencepost.harness.java.kafka_code.findings import CodeFindings
from fencepost.harness.judging.examination import Examination
from fencepost.harness.judging.extra_runs import ExtraRuns, is_idle
from fencepost.harness.judging.variants import baseline_of
from fencepost.harness.results.analysis.baseline.inherited import inherited_subjects
from fencepost.harness.results.analysis.baseline.measures import Measure, measured, without_unsafe_service
from fencepost.harness.results.runs.extra_run import ExtraRun
from fencepost.harness.results.runs.result import RunResult
from fencepost.harness.results.violations.reported import subjects_of
from fencepost.harness.simulation.plugin_use import without_changes
from fencepost.harness.spec.plugins.plugin import change_names

_NOT_REPRODUCED = (
    "the schedule fails in the simulation, but not with the baseline in this timing, so the run does not show that "
    "the patch repairs it; try more seeds"
)


def ask_for_baseline(run: Examination, extra_runs: ExtraRuns) -> ExtraRun | None:
    """Return the baseline, if the run needs and has one. Note the changes that have only altered the history."""
    if run.crash or (usual := baseline_of(run.spec, run.header)) is run.spec:
        return None
    baseline = extra_runs.of(usual, baseline_of=run)
    if baseline.crash:
        run.leave_open(GapKind.NOT_CHECKED, f"the run has no baseline: {baseline.crash}")
        return None
    if run.spec.abilities.has_real_servers and run.spec.expects_failure and not (run.has_failed or baseline.rules):
        run.leave_open(GapKind.NOT_TRIGGERED, _NOT_REPRODUCED)
    if run.spec.abilities.has_real_servers and is_idle(run.results) and not baseline.is_idle:
        run.leave_open(GapKind.NOT_CHECKED, "a part of the workload tested nothing with the patch, but did without it")
    if baseline.differs and (names := change_names(run.spec.plugins)):
        answers = run.header.different_answers or {}
        answered = {method.partition(".")[0] for method, number in answers.items() if number}
        # A change without a different answer has made a difference only if the history is another one without it.
        # That includes one that ends early, because another change cannot run without this one.
        others = {name: extra_runs.of(without_changes(run.spec, [name])) for name in names if name not in answered}
        run.header.history_changed_by = [name for name, other in others.items() if other.differs]
    return baseline


def add_baseline(result: RunResult, baseline: ExtraRun | None) -> None:
    """Put the baseline's violations into a result, and the figures of both. A patch that never differed is its own."""
    if baseline is not None and any(checker.violations for checker in result.results):
        result.violations_without_change = baseline.violations
        result.rules_without_change = sorted(baseline.rules) if change_names(result.spec.plugins) else None
    if result.spec.has_patch and not (result.crash or result.spec.bugs or change_names(result.spec.plugins)):
        findings = CodeFindings.from_data(result.header.kafka_findings) or CodeFindings()
        unpatched = baseline.subjects if baseline else () if findings.first_difference else subjects_of(result.results)
        result.inherited = inherited_subjects(result.results, result.events, findings.first_difference, unpatched)
    if result.stopped_at is None and result.crash is None and (baseline or result.header.different_decisions == 0):
        own = measured(result.header, result.events, result.claims)
        own_rules = [rule for rule, _ in subjects_of(result.results)]
        usual = own if baseline is None else without_unsafe_service(baseline.measures, baseline.rules, own_rules)
        result.figures = {measure: (usual[measure], own[measure]) for measure in own if measure in usual}
        if baseline is not None and result.spec.has_patch and (flaws := result.account.flaws) != baseline.flaws:
            further = len(baseline.flaws - flaws), len(flaws - baseline.flaws)
            result.figures = {**result.figures, Measure.FURTHER_FLAWS: further}
