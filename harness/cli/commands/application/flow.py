"""The one way through `fencepost exec` and `fencepost client`.

1. A run without faults, the reference, shows what the application does.
2. The cases run.
3. Their outcomes become an `ExecResult`, which gives the verdict.
4. Failures are repeated and shrunk.
5. The result is written: as text or JSON, as a JUnit report and as a page.

Scenarios, seeds and a sweep are the three `CaseKind`s. Each supplies only its cases and its writers.
"""

from abc import ABC, abstractmethod
from collections.abc import Sequence
from contextlib import nullcontext
from dataclasses import dataclass, replace
from functools import partial
from typing import Any

from fencepost.harness.cli.commands.application.jobs import changed_at, check_jobs, measured_jobs, possible_jobs
from fencepost.harness.cli.commands.application.options import ApplicationOptions
from fencepost.harness.cli.commands.application.output import scenario_writers
from fencepost.harness.cli.commands.common import ending
from fencepost.harness.cli.commands.common.ending import Writers
from fencepost.harness.results.terminal.junit import remove_junit
from fencepost.harness.results.terminal.progress import ProgressDisplay
from fencepost.harness.runtime.concurrency_limit import ConcurrencyLimit
from fencepost.harness.runtime.text.plain import say
from fencepost.harness.tools.applications.deployment.scenarios import Schedule
from fencepost.harness.tools.applications.deployment.script import Script
from fencepost.harness.tools.applications.processes.footprint import watching_footprint
from fencepost.harness.tools.applications.running.campaign import ApplicationSubject
from fencepost.harness.tools.applications.running.exec_result import ExecResult
from fencepost.harness.tools.applications.running.plan import ApplicationPlan
from fencepost.harness.tools.applications.running.scenario_runs import ScenarioResults
from fencepost.harness.tools.applications.running.series import Watched, can_build_on, never_valid, run_without_faults
from fencepost.harness.tools.applications.shrinking.reduction import reduce_cases


@dataclass
class CaseKind[Subject: ApplicationSubject, Results: ExecResult[Any]](ABC):
    """A kind of cases, with the way in which their result is written.

    options: with `jobs` decided.
    schedules: those that the user has given. Without any, faults aim at the steps of the reference run.
    reference_seed, script: those of the reference run.
    is_quiet: the output of the reference run is not shown.
    is_table: a reference run that ends the command is written as a list of runs.
    measures_jobs: the number of runs at once follows from what the reference run has used.
    """

    plan: ApplicationPlan
    options: ApplicationOptions
    schedules: Sequence[Schedule]
    reference_seed: int
    script: Script | None = None
    is_quiet: bool = True
    is_table: bool = False
    measures_jobs: bool = False

    def run_without_reference(self) -> Results | None:
        """Run the cases if they need no reference run. Return None if they do. Raises InputError."""
        return None

    def needs_work(self, watched: Watched) -> bool:
        """Return whether the cases follow from the work that the application has done in the reference run."""
        return True

    @abstractmethod
    def subject(self, watched: Watched) -> Subject:
        """Return what yields the cases, given the reference run. Raises InputError."""

    def can_run_at_once(self, subject: Subject) -> bool:
        """Return whether there may be several cases."""
        return True

    @abstractmethod
    def run(self, subject: Subject, options: ApplicationOptions, room: ConcurrencyLimit | None) -> Results:
        """Run the cases, with the jobs of these options and the check that admits each. Raises FencepostError."""

    @abstractmethod
    def writers(self, result: Results) -> Writers:
        """Return the functions that write the result."""


def run_and_print(kind: CaseKind[Any, Any]) -> int:
    """Run the cases, print the verdict, write --junit, and return the exit code. Raises FencepostError."""
    plan, options = kind.plan, kind.options
    check_jobs(plan, options)
    if (result := kind.run_without_reference()) is not None:
        return end_command(plan, result, kind.writers(result), options)
    # If the reference run changes files in the working directory, parallel runs would share them.
    files, showing = changed_at(), partial(progress_of_run, options, kind.is_quiet)
    with watching_footprint() if kind.measures_jobs else nullcontext() as footprint:
        watched = run_without_faults(plan, kind.reference_seed, showing, kind.is_quiet, kind.script)
    if not can_build_on(plan, watched, kind.schedules, kind.needs_work(watched)):
        alone = ScenarioResults.of_reference(plan, never_valid(plan, watched))
        return end_command(plan, alone, scenario_writers(alone, kind.is_table), options)
    subject = kind.subject(watched)
    if kind.measures_jobs:
        jobs, room = measured_jobs(plan, watched.result.record, footprint)
    else:
        jobs, room = possible_jobs(plan, options, files) if kind.can_run_at_once(subject) else 1, None
    if jobs > 1 or options.dask:
        plan.time.forget_processes()  # the workers start their own
    result = kind.run(subject, replace(options, jobs=jobs), room)
    return end_command(plan, result, kind.writers(result), options)


def end_command(
    plan: ApplicationPlan | None, result: ExecResult[Any], writers: Writers, options: ApplicationOptions
) -> int:
    """Shrink the failures, write the result, and return the exit code.

    plan: None for `fencepost cluster`, which starts no program.
    """
    campaign = result.campaign
    unstored = [outcome.unstored for outcome in result.outcomes if outcome.unstored and campaign is None]

    def shrink() -> None:
        if plan is not None and (cases := result.to_reduce()):
            jobs, errors = (1, unstored) if campaign is None else (campaign.config.jobs, campaign.unwritten)
            with ProgressDisplay() as watch:
                reduce_cases(plan, cases, options.budget / 1_000_000, options.shrinks, watch, jobs, errors)

    name = "cluster" if plan is None else plan.name
    return ending.end_command(name, result.conclusion(), writers, options, campaign, shrink, unstored)


def progress_of_run(options: ApplicationOptions, is_quiet: bool, title: str | None) -> ProgressDisplay:
    """Return the display for a run in this process. The old --junit goes once the run has accepted its arguments.

    is_quiet: the run is named only in the progress line.
    """

    def announce() -> None:
        remove_junit(options.junit)
        if title is not None and not is_quiet:
            say(f"fencepost: {title}", err=True)

    return ProgressDisplay(on_start=announce, title=title if is_quiet else None)
