"""Finds out by experiment which overrides of a plugin's changes a failure needs.

A change shifts the timing of all that follows it, so a baseline that passes once proves little. It is tried with
further seeds, which keep the faults and the operations, and vary the timing.
"""

from dataclasses import replace

from fencepost.checkers.core.verdict import VALID
from fencepost.harness.checked_run.plugin_checks import quietly
from fencepost.harness.checked_run.run import SpecRun
from fencepost.harness.checked_run.variants import without_patch
from fencepost.harness.results.runs.result import RunResult
from fencepost.harness.results.violations.explanation import ChangeBlame
from fencepost.harness.simulation.execution.plugin_use import without_changes
from fencepost.harness.simulation.plugins.plugin import changes_in
from fencepost.harness.simulation.spec.spec import RunSpec
from fencepost.model.kernel.change_activity import source_line
from fencepost.model.kernel.changes import overrides_of

TIMINGS = 4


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
    usual = without_changes(spec) if lines else without_patch(spec)
    with quietly():
        baseline = [_breaks(usual, rule)]
        if baseline[0]:
            return ChangeBlame({}, [], timings=1, failed_timings=1)
        for number in range(1, TIMINGS):
            baseline.append(_breaks(replace(usual, seed=spec.seed + number), rule))
        have_run = [method for method in lines if result.header.calls_of_changes.get(method)]
        breaks = {
            method: _breaks(_without(spec, method), rule) if len(lines) > 1 else baseline[0] for method in have_run
        }
    return ChangeBlame(
        needed={method: lines[method] for method in have_run if breaks[method] is False},
        undecided=[method for method in have_run if breaks[method] is None],
        timings=len(baseline) - baseline.count(None),
        failed_timings=baseline.count(True),
    )


def _without(spec: RunSpec, method: str) -> RunSpec:
    return replace(spec, plugins=tuple(replace(plugin, removed_overrides=(method,)) for plugin in spec.plugins))


def _breaks(spec: RunSpec, rule: str) -> bool | None:
    """Return whether a spec breaks the rule, or None if its run does not show that."""
    try:
        result = SpecRun(spec, (rule,), is_search=True).result(examines_plugins=False)
    except Exception:  # A change may not even start without one of its methods.
        return None
    if any(rule in checker.counts for checker in result.results):
        return True
    is_checked = result.verdict == VALID or (
        result.crash is None and any(rule in one.compared for one in result.results)
    )
    return False if is_checked else None
