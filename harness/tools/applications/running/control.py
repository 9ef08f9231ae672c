"""Finds out whether a fault has changed for good where an application sends its input (the rule SameOutcome).

That takes up to two kinds of further run: the same input without faults (a *control*), and the same faults with more
input.
"""

from collections.abc import Callable, Sequence
from pathlib import Path

from fencepost.checkers.core.gaps import GapKind
from fencepost.harness.runtime.progress_listener import ProgressListener
from fencepost.harness.tools.applications.cluster.scripted_services import stretch_of
from fencepost.harness.tools.applications.deployment.run_records import LiveClusterRecord
from fencepost.harness.tools.applications.deployment.script import Action, Script, ScriptStep
from fencepost.harness.tools.applications.results.verdict import ApplicationResult
from fencepost.harness.tools.applications.running.plan import RunCase, run_directory

#: The input after the recovery timeout.
_LAST_US = 10_000_000
#: Until then a feed writes at most so many records, because that limit can be minutes.
_MOST_RECORDS = 300


def with_control(
    perform: Callable[[RunCase], ApplicationResult], run: RunCase, watch: ProgressListener
) -> ApplicationResult:
    """Perform a run. If its input after the faults goes elsewhere than before, make further runs to find out why."""

    def again(other: RunCase) -> ApplicationResult:
        with run_directory() as directory:
            return perform(other._replace(directory=Path(directory), is_quiet=True))

    def compared(performed: RunCase, result: ApplicationResult) -> ApplicationResult:
        if not _asks_for(GapKind.NEEDS_CONTROL, result):
            return result
        watch.begin("repeating the input without faults")
        control = again(_without_faults(performed, result.record))
        return result.with_control(control) if control.verdict == "valid" else result

    first = compared(run, perform(run))
    can_prolong = all(feed.repeats for feed in first.record.setup.feeds) and not _prolongation(run)
    if not (can_prolong and _asks_for(GapKind.NEEDS_TIME, first)):
        return first
    watch.begin("repeating the run with more input")
    longer = _prolonged(run, first.record)
    second = compared(longer, again(longer))
    # A run in which the change did not come again says nothing about its end.
    has_recurred = all(set(routes) <= set(second.routes.get(name, ())) for name, routes in first.routes.items())
    return second if has_recurred or second.verdict == "invalid" else first


def _asks_for(kind: GapKind, result: ApplicationResult) -> bool:
    is_sound = result.verdict == "unknown" and not (result.record.failures or result.is_interrupted)
    return is_sound and any(gap.kind is kind for gap in result.run.gaps)


def _prolongation(run: RunCase) -> list[ScriptStep]:
    return [step for step in (run.script or Script()).steps if step.action is Action.PROLONG]


def _at_own_rate(amount_us: int) -> list[ScriptStep]:
    return [ScriptStep(Action.PROLONG, amount_us, period_us=amount_us)] if amount_us > 0 else []


def _script(run: RunCase, run_record: LiveClusterRecord, steps: Sequence[ScriptStep]) -> Script:
    return Script(steps, run.service or run_record.deployment.services[0].name)


def _without_faults(run: RunCase, run_record: LiveClusterRecord) -> RunCase:
    later = _prolongation(run)
    steps = [*_at_own_rate(run_record.fed.written_us - sum(step.amount_us for step in later)), *later]
    return run._replace(faults=(), script=_script(run, run_record, steps))


def _prolonged(run: RunCase, run_record: LiveClusterRecord) -> RunCase:
    script = run.script or _script(run, run_record, _at_own_rate(run_record.fed.written_us))
    # Without a script, the faults may have outlasted the input.
    wait_us = run_record.services.recovery_timeout_us + (
        0 if run.script else max(0, (run_record.processes.ended_us or 0) - run_record.fed.written_us)
    )
    most_us = round(_MOST_RECORDS / max(feed.per_second for feed in run_record.setup.feeds) * 1_000_000)
    waiting = ScriptStep(Action.PROLONG, min(wait_us, most_us), period_us=wait_us)
    last = _at_own_rate(round(_LAST_US * stretch_of(run_record.setup.feeds)))
    return run._replace(script=script._replace(steps=[*script.steps, waiting, *last]))
