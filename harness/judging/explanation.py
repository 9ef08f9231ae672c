"""Explains a failing run: replays it with a trace, and varies it if it is small.

The trace shows which event caused which, and gives the steps that led to the violation. An experiment is the same run
with one variation, such as one fault less. If it passes, that fault was needed, and the divergence is where the two
runs begin to differ. A budget of simulation work limits the replay and the experiments.
"""

from collections.abc import Callable
from dataclasses import replace

from fencepost.harness.judging.experiments import (
    FAILS,
    PASSES,
    Budget,
    Experiment,
    try_on_whole_kafka,
    try_variation,
    variations,
)
from fencepost.harness.judging.questions.blame import blame_changes
from fencepost.harness.results.analysis.causes import Causes
from fencepost.harness.results.analysis.causes.contrast import PassingRun
from fencepost.harness.results.analysis.causes.scheduler_trace import SchedulerTrace
from fencepost.harness.results.analysis.causes.trace import Trace
from fencepost.harness.results.runs.result import RunResult
from fencepost.harness.results.runs.run_report import add_known_causes
from fencepost.harness.results.runs.state_difference import add_state_differences
from fencepost.harness.results.violations.explanation import ChangeBlame, Explanation
from fencepost.harness.results.violations.order import lowest_first, rules
from fencepost.harness.results.violations.reported import ReportedViolation, violations_of
from fencepost.harness.runtime.gc_tuning import infrequent_gc
from fencepost.harness.runtime.progress_listener import NO_PROGRESS, ProgressListener
from fencepost.harness.simulation.execution import Execution

#: The work for the replay and all experiments together (see `Budget`).
WORK = 200_000
#: A run with more faults before its violation is not varied, because few of them would be needed. Shrink it first.
MAX_FAULTS = 8
#: A known flaw may turn out to explain the lowest rule, and another one then leads.
_TRACED_RULES = 3
#: Each experiment on whole Kafka costs seconds. So they only leave out faults, and only of a run with at most so many.
MAX_FAULTS_OF_WHOLE_KAFKA = 3


def explain(result: RunResult, rule: str | None = None, watch: ProgressListener = NO_PROGRESS) -> None:
    """Add the explanation of one violation to a run's result: the first of `rule`, or else the leading one.

    If the run was judged with a `Triage`, the leading violation is one that no flaw explains.
    """
    violations = violations_of(result.results)
    add_known_causes(violations, result)
    violation = next((violation for violation in lowest_first(violations) if rule in (None, violation.rule)), None)
    if violation is None or not WORK:
        return
    if not result.spec.abilities.sees_memory:
        _vary_whole_kafka(result, violations.index(violation), violation, watch)
        return
    watch.begin("explaining")
    with infrequent_gc():
        add_state_differences([violation], result.events, lambda: Execution(result.spec))
        budget = Budget(WORK)
        causes = Causes(result.header, result.events, _trace(result, violation.time_us, budget))
        experiments, untried = _experiments(result, causes, violation, budget)
        blame = blame_changes(result, violation.rule)
        result.explained[violations.index(violation)] = explanation(causes, violation, experiments, untried, blame)


def _vary_whole_kafka(result: RunResult, position: int, violation: ReportedViolation, watch: ProgressListener) -> None:
    """Add experiments to the explanation that the run's messages have given."""
    if result.header.doubts:  # the run cannot be repeated
        return
    causes = Causes(result.header, result.events)
    changes = [
        variation
        for variation in variations(result.spec, causes.history_index, violation.time_us)
        if variation.without is not None
    ]
    experiments: list[Experiment] = []
    if len(changes) <= MAX_FAULTS_OF_WHOLE_KAFKA:
        for change in changes:
            watch.begin(f"running it {change.words}")
            experiments += filter(None, [try_on_whole_kafka(change, violation.rule)])
    varied = explanation(causes, violation, experiments, len(changes) - len(experiments))
    if (traced := result.explained.get(position)) is not None:
        steps = causes.with_faults(traced.steps, _needed(experiments))
        varied = replace(varied, steps=steps, before=causes.before(violation, steps))
    result.explained[position] = varied


def _needed(experiments: list[Experiment]) -> dict[int, bool]:
    """Return, by the index of each fault that was left out, whether the violation then disappeared."""
    return {
        experiment.variation.without: experiment.outcome != FAILS
        for experiment in experiments
        if experiment.variation.without is not None
    }


def explain_by_messages(result: RunResult, trace_for: Callable[[ReportedViolation], Trace | None]) -> None:
    """Explain the first violations of the lowest rules in the result of a run that takes too long to be varied."""
    violations = violations_of(result.results)
    ordered = lowest_first(violations)
    for rule in rules(ordered)[:_TRACED_RULES]:
        violation = next(violation for violation in ordered if violation.rule == rule)
        causes = Causes(result.header, result.events, trace_for(violation))
        result.explained[violations.index(violation)] = replace(explanation(causes, violation, [], 0), experiments=None)


def explanation(
    causes: Causes,
    violation: ReportedViolation,
    experiments: list[Experiment],
    untried: int,
    blame: ChangeBlame | None = None,
) -> Explanation:
    """Return the explanation of a violation, with what the experiments have shown."""
    passing = [
        PassingRun(experiment.variation.words, experiment.events)
        for experiment in experiments
        if experiment.outcome == PASSES
    ]
    needed = _needed(experiments)
    steps = causes.steps(violation, passing, needed, blame.needed if blame and not blame.failed_timings else ())
    return Explanation(
        steps,
        is_about_servers=True,
        before=causes.before(violation, steps),
        experiments=[experiment.summary() for experiment in experiments],
        untried=untried,
        divergence=causes.divergence(violation, passing),
        difference=violation.explanation.difference,
        blame=blame,
    )


def _trace(result: RunResult, until_us: int, budget: Budget) -> Trace | None:
    """Replay the run up to a time, or until that has used most of the budget. Return None if the replay differs."""
    execution = Execution(result.spec)
    share = Budget(budget.left * 3 // 4)  # what the replay does not use is given back below
    trace = SchedulerTrace.of(execution)
    budget.left -= share.left
    try:
        share.run(execution, until_us + 1)
    except Exception:  # The model crashed, as it did in the run itself.
        return None
    budget.left += share.left
    replayed = execution.recorder.events
    return trace if all(event == other for event, other in zip(replayed, result.events, strict=False)) else None


def _experiments(
    result: RunResult, causes: Causes, violation: ReportedViolation, budget: Budget
) -> tuple[list[Experiment], int]:
    """Repeat the failing run with one change at a time, such as a fault less.

    Return the results, and the number of changes without a result, for example because the budget ran out.
    """
    history_index, time_us = causes.history_index, violation.time_us
    faults = {fault.fault or 0 for fault in history_index.faults if fault.time_us <= time_us}
    changes = list(variations(result.spec, history_index, time_us))
    if len(faults) > MAX_FAULTS:
        return [], len(changes)
    tried = [try_variation(change, violation.rule, faults, budget) if budget.left > 0 else None for change in changes]
    experiments = [experiment for experiment in tried if experiment is not None]
    return experiments, len(changes) - len(experiments)
