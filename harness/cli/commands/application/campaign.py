"""`fencepost exec --runs`: a run without faults, the campaign, and the repetition of its failures, with the output.

The run without faults is the reference: it must pass, and shows at which steps the faults can be aimed. The plan says
how to start the application. Afterwards the first failure of each rule is reduced, which means repeated and shrunk.
"""

from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple

from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.harness.application.deployment.scenarios import Schedule
from fencepost.harness.application.results import summary
from fencepost.harness.application.results.durations import add_durations
from fencepost.harness.application.results.outcome_rows import add_outcomes
from fencepost.harness.application.results.verdict import ApplicationResult
from fencepost.harness.application.running.campaign import ApplicationSubject, applicable
from fencepost.harness.application.running.generated_faults import application_kinds
from fencepost.harness.application.running.plan import ApplicationPlan
from fencepost.harness.application.running.scenario_runs import ScheduleOutcome
from fencepost.harness.application.running.series import Watched, run_without_faults
from fencepost.harness.application.shrinking.reduction import reduce_failures
from fencepost.harness.cli.commands.application import output as application_output
from fencepost.harness.cli.commands.application.options import ApplicationOptions
from fencepost.harness.cli.commands.campaign import export as campaign_export
from fencepost.harness.cli.commands.campaign import output as campaign_output
from fencepost.harness.cli.commands.campaign import page as campaign_page
from fencepost.harness.cli.commands.campaign.command import campaign_config, run_with_progress
from fencepost.harness.cli.commands.common.ending import Results, conclude
from fencepost.harness.cli.commands.common.reduced_output import shrunk_data, with_reduced
from fencepost.harness.cli.commands.common.retest import Retest, narrowed_command
from fencepost.harness.cli.options import refuse
from fencepost.harness.results.terminal.failure import FailureSummary
from fencepost.harness.results.terminal.junit import JunitCase, remove_junit
from fencepost.harness.results.terminal.progress import ProgressDisplay
from fencepost.harness.results.terminal.screen import Screen, Shown
from fencepost.harness.runtime.pool import available_cpus
from fencepost.harness.runtime.text.plain import remark, say
from fencepost.harness.search.outcome import SeedOutcome
from fencepost.harness.search.results import UNLIMITED, Campaign
from fencepost.harness.search.shrinking.reduced import Reduced
from fencepost.histories.errors import InputError
from fencepost.histories.text.durations import clock
from fencepost.histories.text.plurals import count
from fencepost.nemesis.core.fields import FaultError


class Extras(NamedTuple):
    """What `fencepost client` adds to the campaign of an application.

    subject: gets the subject and its run without faults, and returns the one to run.
    report: gets the campaign, and a screen unless the output is JSON. It adds rows to that, and returns more fields.
    most_failures: so many failing seeds end the campaign; None for no limit.
    """

    subject: Callable[[ApplicationSubject, ApplicationResult], ApplicationSubject] = lambda subject, _: subject
    report: Callable[[Campaign, Screen | None], Mapping[str, Any]] = lambda *_: {}
    most_failures: int | None = None


def run_and_print(
    plan: ApplicationPlan, schedules: Sequence[Schedule], options: ApplicationOptions, extras: Extras
) -> int:
    """Run the campaign, print its verdict, write --junit, and return the exit code. Raises InputError."""
    first = options.seed if options.first is None else options.first
    options = replace(options, first=first, jobs=wanted_jobs(plan, options))
    check_options(plan, schedules, options)
    files = changed_at()
    watched = run_without_faults(plan, 1, partial(progress_of_run, options, True))
    if not can_go_on(plan, watched, schedules):
        return application_output.conclude(plan, [never_valid(plan, watched)], options)
    options = replace(options, jobs=possible_jobs(plan, options, files))
    schedules, notes = applicable(plan, watched.reference, schedules) if schedules else ([], [])
    subject = extras.subject(ApplicationSubject(plan, watched.reference, schedules), watched.result)
    done = run_with_progress(
        campaign_config(subject, options.runs, options, most_failures=extras.most_failures), options
    )
    refusals, reduced = _refusals(done, watched.result), dict[str, Reduced]()

    def shrink() -> None:
        with ProgressDisplay() as watch:
            reduced.update(reduce_failures(done, options.budget / 1_000_000, options.shrinks, watch))

    def data() -> dict[str, Any]:
        return {**_data(done, reduced, [*notes, *refusals.values()]), **extras.report(done, None)}

    def add_rows(screen: Screen) -> None:
        remarks = [*refusals.values(), *(f"in every run: {note}" for note in done.common_notes if note not in refusals)]
        campaign_output.add_verdict(
            screen, done, _smallest(done, reduced), remarks, add_table=lambda: extras.report(done, screen)
        )
        with screen.verbose_if(done.verdict == "invalid"):
            screen.listed("not run", notes)
            _add_checked(screen, done, watched.result)
        campaign_output.add_last_details(screen, done)
        for retest in retest_of_each_rule():
            screen.retest(retest.command)

    def retest_of_each_rule() -> list[Retest]:
        return [_retest(done, failed[0], reduced.get(rule)) for rule, failed in done.failures_by_rule().items()]

    def retests() -> list[Retest]:
        return [*(_retest(done, outcome) for outcome in done.found()), *retest_of_each_rule()]

    def store_page() -> None:
        runs = [outcome.extra for outcome in done.outcomes.values() if outcome.extra]
        checked = summary.totals_words(outcome.extra for outcome in done.all_outcomes(with_claims=False))
        setup, unchecked = [f"fencepost {plan.name} checked {checked}"], [*summary.never_checked(runs), *notes]
        campaign_page.store_page(done, _smallest(done, reduced), list(refusals.values()), setup, unchecked)

    def junit_cases() -> Iterator[JunitCase]:
        minimal = {rule: one.run_directory for rule, one in reduced.items() if len(one.faults) < one.before}
        return campaign_export.junit_cases(done, minimal, notes)

    results = Results(
        plan.name, done.conclusion(), data, add_rows, junit_cases, done, shrink, retests=retests, store_page=store_page
    )
    return conclude(results, options)


def progress_of_run(options: ApplicationOptions, is_quiet: bool, title: str | None) -> ProgressDisplay:
    """Return the display for a run in this process. The old --junit goes once the run has accepted its arguments.

    is_quiet: the run is named only in the progress line.
    """

    def announce() -> None:
        remove_junit(options.junit)
        if title is not None and not is_quiet:
            say(f"fencepost: {title}", err=True)

    return ProgressDisplay(on_start=announce, title=title if is_quiet else None)


def wanted_jobs(plan: ApplicationPlan, options: ApplicationOptions) -> int:
    """Return the value of --jobs, or its default: all CPUs in virtual time, where runs are exact, and otherwise 1."""
    return options.jobs or (available_cpus() if plan.is_exact else 1)


def possible_jobs(plan: ApplicationPlan, options: ApplicationOptions, files: Mapping[str, int]) -> int:
    """Return how many runs can go on at once, and warn of files that they share. Raises InputError.

    files: the result of `changed_at` before the run without faults.
    """
    jobs = options.jobs
    if (file := plan.time.shared_file()) is not None and (jobs > 1 or options.dask):
        why = f"the application writes to {file}; for several runs at once, keep its files in FENCEPOST_RUN_DIR"
        if options.dask:
            raise InputError(f"--dask: {why}")
        remark(f"one run at a time, because {why}")
        return 1
    if jobs > 1 and (shared := [name for name, time_ns in changed_at().items() if files.get(name) != time_ns]):
        remark(f"--jobs {jobs}: {shared[0]} changed during the run; runs must keep their files in FENCEPOST_RUN_DIR")
    return jobs


def check_options(plan: ApplicationPlan, schedules: Sequence[Schedule], options: ApplicationOptions) -> None:
    """Raise InputError before anything has run."""
    try:
        application_kinds(plan.draw_from, plan.deployment.cluster.mode)
    except FaultError as error:
        raise InputError(f"--faults: {error}") from None
    if schedules:
        refuse(["faults"], "cannot be used with --schedule, which lists all faults; use one of them")
    if options.time_limit == 0:
        raise InputError("--time-limit 0: no seed fits; give a time such as 10m")
    check_jobs(plan, options)


def check_jobs(plan: ApplicationPlan, options: ApplicationOptions) -> None:
    """Raise InputError if several runs cannot go on at once."""
    if options.jobs > 1 and plan.deployment.cluster.port:
        raise InputError("--port: several runs at once cannot listen on the same ports; use --jobs 1")


def changed_at() -> dict[str, int]:
    """Return when each file of the working directory was changed, except for what looks like a log."""
    times = {}
    try:
        for path in Path().iterdir():
            if path.is_file() and path.suffix not in (".log", ".out", ".txt", ".json", ".xml"):
                times[path.name] = path.stat().st_mtime_ns
    except OSError:
        pass  # it is only a warning
    return times


def can_go_on(plan: ApplicationPlan, watched: Watched, schedules: Sequence[Schedule]) -> bool:
    """Whether runs with faults can say anything, given the result of the run without faults.

    Faults need a given schedule, or a step of the application to aim at, such as a commit. And that run must be valid.
    It may also be unknown only because the machine was busy, unless later runs compare their output with it
    (`needs_baseline`).
    """
    result, profile = watched.result, watched.reference.profile
    is_busy = result.verdict == "unknown" and all(gap.kind.reported == GapKind.ENVIRONMENT for gap in result.run.gaps)
    has_steps = bool(schedules or (profile and profile.points))
    return has_steps and (result.verdict == "valid" or (is_busy and not plan.needs_baseline))


def never_valid(plan: ApplicationPlan, watched: Watched) -> ScheduleOutcome:
    """Return the run without faults as the campaign's only result. No fault was tested, so VALID becomes UNKNOWN."""
    if watched.result.verdict == "valid":
        why = "the application neither wrote, fetched nor committed, so there is no step to aim a fault at"
        watched = watched._replace(result=watched.result.with_gap(Gap(GapKind.FAULT_MISSED, why)))
        plan.store(watched.result, watched.run.name)
    return ScheduleOutcome.of_reference(watched)


def _refusals(campaign: Campaign, reference: ApplicationResult) -> dict[str, str]:
    """Return a note for each reason why any run's cluster closed a connection, such as an unsupported request."""
    runs = Counter(line for outcome in campaign.all_outcomes() for line in outcome.extra.get("refusals", ()))
    where = dict.fromkeys(reference.report["application"]["refusals"], "the run without faults")
    where |= {line: f"{number} of {count(campaign.done, 'run')}" for line, number in runs.items()}
    return {line: f"in {words}: {line}" for line, words in where.items()}


def _add_checked(screen: Screen, campaign: Campaign, reference: ApplicationResult) -> None:
    """Add what the runs have checked, what none has, and their faults."""
    config = campaign.config
    summary.add_not_checked(screen, [outcome.extra for outcome in campaign.outcomes.values() if outcome.extra])
    add_outcomes(screen, (outcome.extra for outcome in campaign.all_outcomes()))
    screen.listed("checked", [summary.totals_words(outcome.extra for outcome in campaign.all_outcomes())])
    without_faults = "; ".join(reference.report["application"]["checked"]) or "nothing"
    screen.listed("checked", [f"for example, in the run without faults: {without_faults}"], Shown.VERBOSE)
    runs = count(campaign.done, "run") if config.seeds == UNLIMITED else f"{campaign.done}/{campaign.seeds} runs"
    runs += f" ({campaign.resumed} of them resumed)" if campaign.resumed else ""
    runs += f" in {clock(campaign.ended - campaign.started)}, {config.jobs} at a time"
    screen.listed("runs", [runs])
    summary.add_release(screen, [reference.report["application"]])
    add_durations(screen, (outcome.extra for outcome in campaign.all_outcomes()))
    if late := sum(bool(outcome.extra.get("repeated_for_load")) for outcome in campaign.all_outcomes()):
        screen.listed("repeated", [f"{count(late, 'run')}, because the machine was too slow to keep time"])
    faults = ", ".join(f"{number} {kind}" for kind, number in Counter(campaign.coverage.faults).most_common())
    screen.listed("faults", [faults or "none were injected"])


def _smallest(campaign: Campaign, reduced: Mapping[str, Reduced]) -> dict[str, FailureSummary]:
    """Return each failure that was repeated, in its smallest form."""
    failures = {}
    for rule, reduction in reduced.items():
        first = campaign.failures_by_rule()[rule][0]
        failure = campaign_output.failure_of(campaign, first)
        if (data := shrunk_data(reduction, first.run_directory)) is not None:
            violation, details = summary.shown_violations(data)[0], summary.details(data)
            failure = FailureSummary(
                violation, details, data["replay"], reduction.run_directory, faults=len(reduction.faults)
            )
        failures[rule] = with_reduced(failure, reduction)
    return failures


def _retest(campaign: Campaign, outcome: SeedOutcome, reduction: Reduced | None = None) -> Retest:
    """Return the command that runs the program under the faults of a failure, or of its shrunk form."""
    directory = outcome.run_directory if reduction is None else reduction.run_directory
    of_campaign, seed = ["--runs", "--seed", "--first", "--time-limit"], ["--seed", str(outcome.seed)]
    if outcome.case is not None:
        command = narrowed_command(["--case", outcome.case], ["--case", "--sweep", "--faults", *of_campaign])
    elif directory is None or campaign.config.subject.about.draw_from is None:
        # The seed chooses among the given scenarios, which may also need further instances.
        command = narrowed_command([*seed, "--runs", "1"], of_campaign)
    else:
        # A changed program would get other faults from the same seed, so name the stored ones.
        of_campaign += ["--faults", "--budget", "--shrink", "--keep", "--sweep"]
        command = narrowed_command([*seed, "--schedule", directory], of_campaign)
    return Retest(command, [directory])


def _data(campaign: Campaign, reduced: Mapping[str, Reduced], notes: Sequence[str]) -> dict[str, Any]:
    shrunk = {rule: one.to_data() for rule, one in reduced.items()}
    return campaign_export.runs_data(campaign) | {"shrunk": shrunk, "notes": notes}
