"""The extra runs and checks of a run with plugins: the baseline, determinism, shared state, and repairs.

The baseline is the same spec without the changes. Replaying, shrinking and explaining all rely on determinism.
"""

from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, redirect_stderr, suppress
from io import StringIO

from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.harness.results.analysis.baseline.measures import measured
from fencepost.harness.results.runs.replay import DETERMINISM_ADVICE
from fencepost.harness.results.runs.result import RunResult
from fencepost.harness.results.violations.reported import violations_of
from fencepost.harness.simulation.execution.execution import Execution
from fencepost.harness.simulation.execution.plugin_use import acts_during_run, without_changes
from fencepost.harness.simulation.plugins.interrupts import ignoring_breakpoints
from fencepost.harness.simulation.plugins.plugin import change_names
from fencepost.harness.simulation.spec.spec import RunSpec
from fencepost.histories.event import Event
from fencepost.histories.text.durations import seconds

#: A campaign repeats its first seed, and then one in so many. It also repeats each failure.
SEEDS_PER_REPETITION = 8
#: A repetition ends at the first of these steps in which its history differs.
_STEP_US = 2_000_000


def examine_plugins(
    execution: Execution, has_failed: bool, has_crashed: bool, repeats: bool, check: Callable[[RunSpec], RunResult]
) -> RunResult | None:
    """Make the extra runs for a run that has ended, and put what they show into its header. Return its baseline.

    has_failed, has_crashed: the run has broken a rule, or has ended with an exception.
    repeats: check determinism even if the run has not failed.
    check: runs and checks another spec.
    """
    spec, header, events = execution.spec, execution.header, execution.recorder.events
    gaps, baseline = _shared_state_gaps(spec), None
    with quietly():
        if (repeats or has_failed) and not has_crashed and acts_during_run(spec):
            gaps += _repetition_gaps(spec, events)
        if change_names(spec.plugins) and not has_crashed:
            baseline = check(without_changes(spec))
            if baseline.crash is not None:
                gaps.append(Gap(GapKind.NOT_CHECKED, f"the run has no baseline: {baseline.crash.words()}"))
                baseline = None
        if baseline is not None and first_missing_event(events, baseline.events) is not None:
            header.history_changed_by = _changing_history(execution)
    if gaps:
        header.plugin_gaps = [list(gap) for gap in gaps]
    return baseline


def add_baseline(result: RunResult, baseline: RunResult) -> None:
    """Put the baseline's violations into a result, and the figures of both."""
    if not result and violations_of(result.results):
        result.violations_without_change = violations_of(baseline.results)
        result.rules_without_change = sorted(_rules_of(baseline))
    add_figures(result, baseline)


def add_figures(result: RunResult, baseline: RunResult) -> None:
    """Put the measures of both runs into a result, if its run has reached its end."""
    if result.stopped_at is None:
        usual, own = (measured(one.header, one.events, one.claims) for one in (baseline, result))
        result.figures = {measure: (usual[measure], own[measure]) for measure in own if measure in usual}


@contextmanager
def quietly() -> Iterator[None]:
    """What the plugin prints has been shown once, and the user has stopped at its breakpoints."""
    with redirect_stderr(StringIO()), ignoring_breakpoints():
        yield


def _rules_of(result: RunResult) -> list[str]:
    return list(dict.fromkeys(violation.rule for violation in violations_of(result.results)))


def _shared_state_gaps(spec: RunSpec) -> list[Gap]:
    advice = "keep it in `self` or in `self.host.state`, and use `self.host.send` between nodes"
    return [
        Gap(GapKind.UNREALISTIC_CHANGE, f"{plugin.file} has changed {name}, which all nodes share; {advice}")
        for plugin in spec.plugins
        if plugin.changes and (name := plugin.contents.state.check())
    ]


def _repetition_gaps(spec: RunSpec, events: Sequence[Event]) -> list[Gap]:
    event = difference_from(spec, events)
    if event is None:
        return []
    files = " or ".join(plugin.file for plugin in spec.plugins)
    difference = f"a second run differs from {seconds(event.time_us)} on"
    return [Gap(GapKind.NOT_DETERMINISTIC, f"{files} is not deterministic: {difference}; {DETERMINISM_ADVICE}")]


def _changing_history(execution: Execution) -> list[str]:
    """For a run that differs from its baseline, return the changes that caused this without a different answer.

    One of several changes has made a difference only if the history is another one without it.
    """
    spec, answers = execution.spec, execution.header.different_answers or {}
    names = change_names(spec.plugins)
    answered = {method.partition(".")[0] for method, number in answers.items() if number}
    return [
        name
        for name in names
        if name not in answered
        if len(names) == 1 or difference_from(without_changes(spec, [name]), execution.recorder.events) is not None
    ]


def difference_from(spec: RunSpec, events: Sequence[Event]) -> Event | None:
    """Simulate a spec, and return the first of these events that its history lacks."""
    other: list[Event] = []
    with suppress(Exception):  # it ends the history early
        execution, end_us, compared = Execution(spec), events[-1].time_us + 1, 0
        other = execution.recorder.events
        for until_us in range(_STEP_US, end_us + _STEP_US, _STEP_US):
            execution.run_until(min(until_us, end_us))
            if other[compared:] != events[compared : len(other)]:
                break
            compared = len(other)
    return first_missing_event(events, other)


def first_missing_event(events: Sequence[Event], other: Sequence[Event]) -> Event | None:
    """Return the first of these events that the other history does not have at the same place."""
    return next((event for index, event in enumerate(events) if index == len(other) or event != other[index]), None)
