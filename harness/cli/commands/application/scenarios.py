"""`fencepost exec` without `--runs` or `--sweep`: perhaps a run without faults, and then one for each schedule."""

from collections.abc import Sequence
from dataclasses import replace
from functools import partial

from fencepost.checkers.core.gaps import GapKind
from fencepost.harness.application.deployment.scenarios import Schedule
from fencepost.harness.application.results.verdict import ApplicationResult
from fencepost.harness.application.running.plan import ApplicationPlan
from fencepost.harness.application.running.scenario_runs import ScenarioSubject, ScheduleOutcome, require_applicable
from fencepost.harness.application.running.series import Reference, run_without_faults
from fencepost.harness.cli.commands.application import campaign as application_campaign
from fencepost.harness.cli.commands.application import output as application_output
from fencepost.harness.cli.commands.application.options import ApplicationOptions
from fencepost.harness.cli.commands.campaign.command import run_cases
from fencepost.harness.cli.options import typed_parameters
from fencepost.harness.search.results import Campaign


def run_and_print(plan: ApplicationPlan, schedules: Sequence[Schedule], options: ApplicationOptions) -> int:
    """Run each schedule once, print the verdict, write --junit, and return the exit code. Raises InputError."""
    require_applicable(plan, schedules)
    has_one_port = plan.deployment.cluster.port and not typed_parameters(["jobs"])
    options = replace(options, jobs=1 if has_one_port else options.jobs or 1)
    application_campaign.check_jobs(plan, options)
    is_table, is_quiet = len(schedules) > 1, len(schedules) > 1 and not options.verbose
    showing = partial(application_campaign.progress_of_run, options, is_quiet)
    subject = ScenarioSubject(plan, Reference(), schedules, seed=options.seed, showing=None if is_quiet else showing)
    # It also shows whether runs at once would share files, and gives exact runs the same input in all processes.
    wants_reference = is_table and (options.jobs > 1 or (plan.is_exact and plan.deployment.setup is not None))
    done = None if wants_reference or subject.needs_reference() else _run(subject, replace(options, jobs=1))
    # A run may show several groups, of which it has hit only one.
    if done is None or (not done.interrupted and subject.needs_reference(list(done.named.values()))):
        files = application_campaign.changed_at()
        watched = run_without_faults(plan, options.seed, showing, is_quiet)
        subject = replace(subject, reference=watched.reference)
        if not _can_build_on(watched.result, subject):
            return application_output.conclude(plan, [ScheduleOutcome.of_reference(watched)], options, is_table)
        jobs = application_campaign.possible_jobs(plan, options, files) if len(subject.planned) > 1 else 1
        subject = replace(subject, showing=None) if jobs > 1 else subject
        done = _run(subject, replace(options, jobs=jobs))
    outcomes = subject.outcomes(done)
    return application_output.conclude(plan, outcomes, options, is_table or len(outcomes) > 1, done)


def _run(subject: ScenarioSubject, options: ApplicationOptions) -> Campaign:
    return run_cases(subject, options, is_here=subject.showing is not None)


def _can_build_on(result: ApplicationResult, subject: ScenarioSubject) -> bool:
    # After UNKNOWN, a service may not have shown its work, and its scenarios would wrongly seem not to apply.
    may_lack_work = any(gap.kind.reported != GapKind.ENVIRONMENT for gap in result.run.gaps)
    is_useless = subject.plan.needs_baseline or result.is_interrupted or (subject.has_several_aims() and may_lack_work)
    return result.verdict == "valid" or (result.verdict == "unknown" and not is_useless)
