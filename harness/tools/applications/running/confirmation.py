"""Repeats in real time a failure that skipped waits may have caused.

A server outside the run keeps real time. If the clock jumps while it prepares an answer, a correct program times out.
So a failure of a program that has called such a server counts only once its *cause* has shown in real time: the same
rule, in the same service, after the same kind of trouble. The result is that of the repeat. If the repeat passes,
it is UNKNOWN, because a rare race looks the same.
"""

import fcntl
import os
import zlib
from dataclasses import replace

from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.checkers.kafka.application.blockade import SHORT_REFUSAL_US
from fencepost.harness.results.runs.application_facts import Confirmation, Durations
from fencepost.harness.results.violations.order import rules
from fencepost.harness.runtime.progress_listener import ProgressListener
from fencepost.harness.runtime.text.plain import say
from fencepost.harness.runtime.text.words import joined
from fencepost.harness.tools.applications.deployment.description import Deployment
from fencepost.harness.tools.applications.deployment.run_records import ClockRecord
from fencepost.harness.tools.applications.deployment.script import Action
from fencepost.harness.tools.applications.results.verdict import ApplicationResult
from fencepost.harness.tools.applications.running.plan import ApplicationPlan, RunCase, Time
from fencepost.histories.text.durations import rough_duration
from fencepost.histories.vocabulary import DependencyStep, EndedEarly
from fencepost.nemesis.core.faults import Fault

#: A longer repeat is announced also among many runs, whose progress would seem to hang.
_SILENT_US = 120_000_000


def confirmed(
    plan: ApplicationPlan,
    run: RunCase,
    skipped: ApplicationResult,
    trouble: str,
    causes_file: str,
    watch: ProgressListener,
) -> ApplicationResult:
    """Return the result of a run with skipped waits, or of its repeat in real time if its failure is in doubt.

    Raises InputError.

    causes_file: has the causes that any worker of this command has confirmed, a line each.
    """
    durations = skipped.record.clock.durations
    if (
        skipped.verdict != "invalid"
        or durations is None
        or not durations.may_mislead
        or skipped.record.services.is_cut_off
    ):
        return skipped
    if plan.on_unconfirmed is not None:
        plan.on_unconfirmed(skipped)
    where = f"{run.service}/{trouble}"
    with open(causes_file, "a+", encoding="utf-8") as causes:
        # A worker with a failure of the same kind waits for this one's repeat.
        fcntl.lockf(causes, fcntl.LOCK_EX, 1, zlib.crc32(where.encode()))
        causes.seek(0)
        if {f"{where}/{rule}\n" for rule in _rules(skipped)} <= set(causes):
            return _noted(skipped, durations, Confirmation.SAME_CAUSE)
        real, how = _repeat(replace(plan, time=Time()), run, skipped, watch)
        if how is Confirmation.FAILED:
            os.write(causes.fileno(), "".join(f"{where}/{rule}\n" for rule in _rules(real)).encode())
    return _noted(real, durations._replace(rules=_rules(skipped)), how)


def _repeat(
    plan: ApplicationPlan, run: RunCase, skipped: ApplicationResult, watch: ProgressListener
) -> tuple[ApplicationResult, Confirmation]:
    failed = f"{joined(_rules(skipped))} failed with skipped waits"
    if skipped.is_interrupted:
        return _undecided(plan, run, f"{failed}, and the run was interrupted before its repeat in real time", watch)
    assert skipped.record.clock.durations is not None
    run, saved_us = _without_idle_refusal(run, skipped)
    if (time_us := skipped.record.clock.durations.clock_us - saved_us) > _SILENT_US or not run.is_quiet:
        with watch.paused():
            say(f"fencepost: {failed}; repeating the run in real time, for about {rough_duration(time_us)}", err=True)
    real = plan.run(run, watch)
    if real.verdict == "valid":
        why = (
            f"{failed}, and passed in real time: either a call timed out when the clock jumped, or the program has a "
            "rare race; test it with --no-skip-waits"
        )
        return real.with_gap(Gap(GapKind.NOT_CHECKED, why)), Confirmation.PASSED
    if real.record.services.is_cut_off:
        return real, Confirmation.UNDECIDED
    if real.record.checks.has_old_output or (real.verdict == "invalid" and not _begins_afresh(plan, run, watch)):
        advice = "let --setup reset the other servers, or give --no-skip-waits"
        return _undecided(
            plan, run, f"{failed}, and its state may have spoilt the repeat in real time; {advice}", watch
        )
    if real.verdict == "invalid":
        return real, Confirmation.FAILED
    why = f"{failed}, and the repeat in real time has decided nothing"
    return real.with_gap(Gap(GapKind.NOT_CHECKED, why)), Confirmation.UNDECIDED


def _without_idle_refusal(run: RunCase, skipped: ApplicationResult) -> tuple[RunCase, int]:
    """End a long refusal soon after the last call that it has met. Also return the time that this saves."""
    refused_us = [event.time_us for event in skipped.events if isinstance(event, DependencyStep) and event.cut]
    if run.script is None or not refused_us or any(isinstance(event, EndedEarly) for event in skipped.events):
        return run, 0
    needed_us = refused_us[-1] - refused_us[0] + SHORT_REFUSAL_US
    steps, saved_us = list(run.script.steps), 0
    for position, step in enumerate(steps):
        if step.action is Action.BLOCK and isinstance(fault := step.faults[0], Fault) and fault.duration_us > needed_us:
            saved_us += fault.duration_us - needed_us
            steps[position] = step._replace(faults=[replace(fault, duration_us=needed_us), *step.faults[1:]])
    return run._replace(script=run.script._replace(steps=steps)), saved_us


def _begins_afresh(plan: ApplicationPlan, run: RunCase, watch: ProgressListener) -> bool:
    """Whether a run starts without state from the previous one. In doubt, a further run without faults must pass."""
    if _resets_state(plan.deployment):
        return True
    plain = RunCase(run.name, run.seed, baseline=run.baseline, effects=run.effects, is_quiet=True)
    return bool(run.faults or run.script) and plan.run(plain, watch).verdict == "valid"


def _resets_state(deployment: Deployment) -> bool:
    """Whether each run is known to start with empty databases, or would notice old data.

    That holds with a setup, which can empty them, and with `--output-ids`, which shows old data. It also holds if each
    run starts all dependencies itself, unless there is a `--verify`, which may read data from elsewhere.
    """
    expected, dependencies = deployment.expected, deployment.dependencies
    has_new_servers = (
        bool(dependencies) and all(dependency.command for dependency in dependencies) and expected.verify is None
    )
    return has_new_servers or deployment.setup is not None or expected.output_ids is not None


def _undecided(
    plan: ApplicationPlan, run: RunCase, why: str, watch: ProgressListener
) -> tuple[ApplicationResult, Confirmation]:
    """Return an empty run that is UNKNOWN for this reason, when neither a failure nor its repeat can be trusted."""
    plan = replace(plan, deployment=replace(plan.deployment, dependencies=()))
    with plan.new_cluster(run._replace(baseline=None), watch) as cluster:
        cluster.diagnostics.add_gaps(Gap(GapKind.NOT_CHECKED, why))
    return cluster.result(watch).with_clock(ClockRecord(unsupported=why)), Confirmation.UNDECIDED


def _rules(result: ApplicationResult) -> list[str]:
    return rules(result.report.violations)


def _noted(result: ApplicationResult, durations: Durations, how: Confirmation) -> ApplicationResult:
    return result.with_clock(replace(result.record.clock, durations=durations._replace(confirmation=how)))
