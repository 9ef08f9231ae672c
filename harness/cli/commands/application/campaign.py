"""The cases of `fencepost exec --runs`, which are seeds, and the writers of their result.

The run without faults is the reference: it must pass, and shows at which steps the faults can be aimed. Afterwards
the first failure of each rule is reduced, which means repeated and shrunk.
"""

from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Any, NamedTuple

from fencepost.harness.cli.commands.application.flow import CaseKind
from fencepost.harness.cli.commands.application.jobs import wanted_jobs
from fencepost.harness.cli.commands.application.options import ApplicationOptions
from fencepost.harness.cli.commands.campaign import export as campaign_export
from fencepost.harness.cli.commands.campaign import output as campaign_output
from fencepost.harness.cli.commands.campaign import page as campaign_page
from fencepost.harness.cli.commands.campaign.command import campaign_config, run_with_progress
from fencepost.harness.cli.commands.common.ending import Writers
from fencepost.harness.cli.commands.common.reduced_output import shrunk_report, with_reduced
from fencepost.harness.cli.commands.common.retest import Retest, narrowed_command
from fencepost.harness.cli.options import refuse
from fencepost.harness.results.terminal.failure import FailureSummary
from fencepost.harness.results.terminal.junit import JunitCase
from fencepost.harness.results.terminal.screen import Screen, Shown
from fencepost.harness.runtime.concurrency_limit import ConcurrencyLimit
from fencepost.harness.search.outcome import SeedOutcome
from fencepost.harness.search.results import UNLIMITED, Campaign
from fencepost.harness.search.shrinking.reduced import Reduced
from fencepost.harness.tools.applications.deployment.scenarios import Schedule
from fencepost.harness.tools.applications.results import summary
from fencepost.harness.tools.applications.results.durations import add_durations
from fencepost.harness.tools.applications.results.outcome_rows import add_outcomes
from fencepost.harness.tools.applications.results.verdict import ApplicationResult
from fencepost.harness.tools.applications.running.campaign import ApplicationSubject, SeedResults, applicable
from fencepost.harness.tools.applications.running.generated_faults import application_kinds
from fencepost.harness.tools.applications.running.plan import ApplicationPlan
from fencepost.harness.tools.applications.running.run_summary import facts_of, summaries_of
from fencepost.harness.tools.applications.running.series import Watched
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


class SeedKind(CaseKind[ApplicationSubject, SeedResults]):
    """Seeds, each with generated faults or one of the schedules. Raises InputError for options that conflict."""

    #: `subject` sets these for the writers: the run without faults, and a line for each scenario that cannot happen.
    _reference: ApplicationResult
    _notes: Sequence[str]

    def __init__(
        self, plan: ApplicationPlan, schedules: Sequence[Schedule], options: ApplicationOptions, extras: Extras
    ) -> None:
        check_options(plan, schedules, options)
        super().__init__(plan, replace(options, first=options.seed, jobs=wanted_jobs(plan, options)), schedules, 1)
        self._extras = extras

    def subject(self, watched: Watched) -> ApplicationSubject:
        schedules, self._notes = applicable(self.plan, watched.reference, self.schedules)
        self._reference = watched.result
        return self._extras.subject(ApplicationSubject(self.plan, watched.reference, schedules), watched.result)

    def run(
        self, subject: ApplicationSubject, options: ApplicationOptions, room: ConcurrencyLimit | None
    ) -> SeedResults:
        config = campaign_config(subject, options.runs, options, most_failures=self._extras.most_failures)
        return SeedResults(subject, run_with_progress(config, options, room=room))

    def writers(self, result: SeedResults) -> Writers:
        return _writers(result, self._reference, self._notes, self._extras)


def _writers(result: SeedResults, reference: ApplicationResult, notes: Sequence[str], extras: Extras) -> Writers:
    """Return the writers of a campaign.

    notes: a line for each scenario that is not applicable.
    """
    done = result.campaign
    refusals = _refusals(done, reference)

    def data() -> dict[str, Any]:
        return {**_data(done, result.reduced, [*notes, *refusals.values()]), **extras.report(done, None)}

    def add_rows(screen: Screen) -> None:
        remarks = [*refusals.values(), *(f"in every run: {note}" for note in done.common_notes if note not in refusals)]
        campaign_output.add_verdict(
            screen, done, _smallest(done, result.reduced), remarks, add_table=lambda: extras.report(done, screen)
        )
        with screen.verbose_if(done.verdict == "invalid"):
            screen.listed("not run", notes)
            _add_checked(screen, done, reference)
        campaign_output.add_last_details(screen, done)
        for retest in retest_of_each_rule():
            screen.retest(retest.command)

    def retest_of_each_rule() -> list[Retest]:
        return [_retest(done, failed[0], result.reduced.get(rule)) for rule, failed in done.failures_by_rule().items()]

    def retests() -> list[Retest]:
        return [*(_retest(done, outcome) for outcome in done.found()), *retest_of_each_rule()]

    def store_page() -> None:
        runs = list(facts_of(done.outcomes.values()))
        checked = summary.totals_words(facts_of(done.all_outcomes(with_claims=False)))
        setup, unchecked = [f"fencepost {done.config.name} checked {checked}"], [*summary.never_checked(runs), *notes]
        campaign_page.store_page(done, _smallest(done, result.reduced), list(refusals.values()), setup, unchecked)

    def junit_cases() -> Iterator[JunitCase]:
        minimal = {
            rule: shrunk.run_directory for rule, shrunk in result.reduced.items() if len(shrunk.faults) < shrunk.before
        }
        return campaign_export.junit_cases(done, minimal, notes)

    return Writers(data, add_rows, junit_cases, retests, store_page)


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


def _refusals(campaign: Campaign, reference: ApplicationResult) -> dict[str, str]:
    """Return a note for each reason why any run's cluster closed a connection, such as an unsupported request."""
    runs = Counter(line for run in facts_of(campaign.all_outcomes()) for line in run.refusals)
    where = dict.fromkeys(reference.report.application_facts.refusals, "the run without faults")
    where |= {line: f"{number} of {count(campaign.done, 'run')}" for line, number in runs.items()}
    return {line: f"in {words}: {line}" for line, words in where.items()}


def _add_checked(screen: Screen, campaign: Campaign, reference: ApplicationResult) -> None:
    """Add what the runs have checked, what none has, and their faults."""
    config = campaign.config
    summary.add_not_checked(screen, list(facts_of(campaign.outcomes.values())))
    add_outcomes(screen, facts_of(campaign.all_outcomes()))
    screen.listed("checked", [summary.totals_words(facts_of(campaign.all_outcomes()))])
    without_faults = "; ".join(reference.report.application_facts.checked) or "nothing"
    screen.listed("checked", [f"for example, in the run without faults: {without_faults}"], Shown.VERBOSE)
    runs = count(campaign.done, "run") if config.seeds == UNLIMITED else f"{campaign.done}/{campaign.seeds} runs"
    runs += f" ({campaign.resumed} of them resumed)" if campaign.resumed else ""
    runs += f" in {clock(campaign.ended - campaign.started)}, {config.jobs} at a time"
    screen.listed("runs", [runs])
    summary.add_release(screen, [reference.report.application_facts])
    summary.add_settings(screen, reference.report)
    add_durations(screen, facts_of(campaign.all_outcomes()))
    if late := sum(run.was_late for run in summaries_of(campaign.all_outcomes())):
        screen.listed("repeated", [f"{count(late, 'run')}, because the machine was too slow to keep time"])
    faults = ", ".join(f"{number} {kind}" for kind, number in Counter(campaign.coverage.faults).most_common())
    screen.listed("faults", [faults or "none were injected"])


def _smallest(campaign: Campaign, reduced: Mapping[str, Reduced]) -> dict[str, FailureSummary]:
    """Return each failure that was repeated, in its smallest form."""
    failures = {}
    for rule, reduction in reduced.items():
        first = campaign.failures_by_rule()[rule][0]
        failure = campaign_output.failure_of(campaign, first)
        if (report := shrunk_report(reduction, first.run_directory)) is not None:
            violation, details = summary.shown_violations(report)[0], summary.details(report)
            failure = FailureSummary(
                violation, details, report.replay or "", reduction.run_directory, faults=len(reduction.faults)
            )
        failures[rule] = with_reduced(failure, reduction)
    return failures


def _retest(campaign: Campaign, outcome: SeedOutcome, reduction: Reduced | None = None) -> Retest:
    """Return the command that runs the program under the faults of a failure, or of its shrunk form."""
    directory = outcome.run_directory if reduction is None else reduction.run_directory
    of_campaign, seed = ["--runs", "--seed", "--time-limit"], ["--seed", str(outcome.seed)]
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
    shrunk = {rule: shrunk.to_data() for rule, shrunk in reduced.items()}
    return campaign_export.runs_data(campaign) | {"shrunk": shrunk, "notes": notes}
