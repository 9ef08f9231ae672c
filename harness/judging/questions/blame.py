"""Finds out by experiment which overrides of a plugin's changes a failure needs.

A change shifts the timing of all that follows it, so a baseline that passes once proves little. It is tried with
further seeds, which keep the faults and the operations, and vary the timing.
"""

from fencepost.harness.judging.extra_runs import ExtraRuns
from fencepost.harness.judging.variants import baseline_of, timings_of, without_any_change, without_override
from fencepost.harness.results.runs.extra_run import Answer
from fencepost.harness.results.runs.result import RunResult
from fencepost.harness.results.violations.explanation import ChangeBlame
from fencepost.harness.spec.plugins.plugin import changes_in
from fencepost.model.kernel.change_activity import source_line
from fencepost.model.kernel.changes import overrides_of


def blame_changes(result: RunResult, rule: str) -> ChangeBlame | None:
    """Remove each override that has run in turn, and vary the baseline. Return None if the run has no change."""
    spec = result.spec
    lines = {
        f"{change.__name__}.{name}": source_line(change, name)
        for change in changes_in(spec.plugins)
        for name in overrides_of(change)
    }
    if not lines and not result.header.different_decisions:
        return None
    extra_runs, usual = ExtraRuns.after(result), baseline_of(spec, result.header)
    if extra_runs.answer(usual, rule) is Answer.BROKE:
        return ChangeBlame({}, [], timings=1, failed_timings=1)
    baseline = [extra_runs.answer(timing, rule) for timing in timings_of(usual)]
    answers = {
        method: extra_runs.answer(without_override(spec, method) if len(lines) > 1 else without_any_change(spec), rule)
        for method in lines
        if result.header.calls_of_changes.get(method)
    }
    return ChangeBlame(
        needed={method: lines[method] for method, answer in answers.items() if answer is Answer.HELD},
        undecided=[method for method, answer in answers.items() if answer is Answer.OPEN],
        timings=len(baseline) - baseline.count(Answer.OPEN),
        failed_timings=baseline.count(Answer.BROKE),
    )
