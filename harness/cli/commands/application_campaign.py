"""`fencepost exec --runs`: a run without faults, the campaign, and the repetition of its failures, with the output."""

import shlex
from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from dataclasses import asdict, replace
from pathlib import Path
from typing import Any

from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.harness.application.campaign import ApplicationSubject, applicable
from fencepost.harness.application.generated_faults import application_kinds
from fencepost.harness.application.plan import Plan
from fencepost.harness.application.reduced import Reduced
from fencepost.harness.application.reduction import reduce_failures
from fencepost.harness.application.scenarios import Schedule
from fencepost.harness.application.series import Outcome, Series
from fencepost.harness.application.verdict import ApplicationResult
from fencepost.harness.cli.commands import application_output, campaign_output
from fencepost.harness.cli.commands.campaigns import campaign_config, run_with_progress
from fencepost.harness.cli.options import refuse, remark
from fencepost.harness.search.campaign import available_cpus
from fencepost.harness.search.results import UNLIMITED, Campaign
from fencepost.harness.terminal import output
from fencepost.harness.terminal.junit import remove_junit, write_junit
from fencepost.harness.terminal.progress import Progress
from fencepost.harness.text.printer import Printer
from fencepost.histories.durations import clock
from fencepost.histories.errors import EXIT_CODES, InputError
from fencepost.histories.plurals import count
from fencepost.histories.streamed_json import StreamedArray
from fencepost.nemesis.core.fields import FaultError

#: Gets the campaign, and a page unless the output is JSON. It prints on the page, or returns more fields.
Report = Callable[[Campaign, Printer | None], Mapping[str, Any] | None]


def run_and_print(plan: Plan, schedules: Sequence[Schedule], options: dict[str, Any], report: Report | None) -> int:
    """Run the campaign, print its verdict, write --junit, and return the exit code. Raises InputError."""
    first = options["seed"] if options["first"] is None else options["first"]
    jobs = options["jobs"] or (available_cpus() if plan.is_exact else 1)
    options = {**options, "first": first, "jobs": jobs}
    _check(plan, schedules, options)
    series, files = Series(plan, 1, lambda: remove_junit(options["junit"]), is_quiet=True), _changed_at()
    reference = series.run_without_faults()
    assert reference.result is not None
    if not _can_go_on(reference.result, series, schedules):
        application_output.reduce_exact_failures(plan, [reference], options)
        return application_output.conclude([_never_valid(plan, reference)], False, plan.name, options)
    if (file := plan.time.shared_file()) is not None and (jobs > 1 or options["dask"]):
        why = f"the application writes to {file}; for several runs at once, keep its files in FENCEPOST_RUN_DIR"
        if options["dask"]:
            raise InputError(f"--dask: {why}")
        remark(f"one run at a time, because {why}")
        jobs = options["jobs"] = 1
    if jobs > 1 and (shared := [name for name, time_ns in _changed_at().items() if files.get(name) != time_ns]):
        remark(f"--jobs {jobs}: {shared[0]} changed during the run; runs must keep their files in FENCEPOST_RUN_DIR")
    schedules, notes = applicable(plan, series.reference, schedules) if schedules else ([], [])
    spec = replace(reference.result.run.spec, faults=[] if schedules else None, draw_from=plan.draw_from, duration_us=1)
    config = campaign_config(
        spec, options["runs"], options, subject=ApplicationSubject(plan, series.reference, schedules)
    )
    done, page = run_with_progress(config, options["junit"], options), None if options["as_json"] else Printer()
    refusals = _refusals(done, reference.result)
    if page is not None:
        _print_campaign(page, done, reference.result, notes, refusals, report)
        campaign_output.print_last_details(page, done, options["verbose"])
    reduced: dict[str, Reduced] = {}
    if done.count("invalid") and not done.interrupted:
        with Progress() as watch:
            reduced = reduce_failures(done, options["budget"] / 1_000_000, options["shrinks"], watch)
    if page is None:
        output.print_json(
            {**_data(done, reduced, [*notes, *refusals.values()]), **((report and report(done, None)) or {})}
        )
    else:
        _print_end(page, done, reduced)
    output.warn_unstored(done.unstored)
    minimal = {rule: one.run_directory for rule, one in reduced.items() if len(one.faults) < one.before}
    write_junit(options["junit"], plan.name, lambda: campaign_output.junit_cases(done, minimal, notes))
    return EXIT_CODES[done.verdict]


def _check(plan: Plan, schedules: Sequence[Schedule], options: dict[str, Any]) -> None:
    """Raise InputError before anything has run."""
    try:
        application_kinds(plan.draw_from, plan.cluster.get("mode", "kraft"))
    except FaultError as error:
        raise InputError(f"--faults: {error}") from None
    if schedules:
        refuse(["faults"], "cannot be used with --schedule, which lists all faults; use one of them")
    if options["time_limit"] == 0:
        raise InputError("--time-limit 0: no seed fits; give a time such as 10m")
    if options["jobs"] > 1 and plan.cluster.get("port"):
        raise InputError("--port: several runs at once cannot listen on the same ports; use --jobs 1")


def _changed_at() -> dict[str, int]:
    """Return when each file of the working directory was changed, except for what looks like a log."""
    times = {}
    try:
        for path in Path().iterdir():
            if path.is_file() and path.suffix not in (".log", ".out", ".txt", ".json", ".xml"):
                times[path.name] = path.stat().st_mtime_ns
    except OSError:
        pass  # it is only a warning
    return times


def _can_go_on(result: ApplicationResult, series: Series, schedules: Sequence[Schedule]) -> bool:
    """Whether runs with faults can say anything. A busy machine may be less so in the next run."""
    is_busy = result.verdict == "unknown" and all(gap.kind == GapKind.ENVIRONMENT for gap in result.run.gaps)
    has_steps = bool(schedules or (series.reference.profile and series.reference.profile.points))
    return has_steps and (result.verdict == "valid" or (is_busy and not series.plan.needs_baseline))


def _never_valid(plan: Plan, reference: Outcome) -> Outcome:
    """Return the run without faults as the campaign's only result."""
    if reference.result is not None and reference.verdict == "valid":
        why = "the application neither wrote, fetched nor committed, so there is no step to aim a fault at"
        reference.result = reference.result.with_gap(Gap(GapKind.FAULT_MISSED, why))
        plan.store(reference.result, reference.name)
    return reference


def _refusals(campaign: Campaign, reference: ApplicationResult) -> dict[str, str]:
    """Return a note for each reason why any run's cluster closed a connection, such as an unsupported request."""
    runs = Counter(line for outcome in campaign.all_outcomes() for line in outcome.extra.get("refusals", ()))
    where = dict.fromkeys(reference.data["application"]["refusals"], "the run without faults")
    where |= {line: f"{number} of {count(campaign.done, 'run')}" for line, number in runs.items()}
    return {line: f"in {words}: {line}" for line, words in where.items()}


def _print_campaign(
    page: Printer,
    campaign: Campaign,
    reference: ApplicationResult,
    notes: Sequence[str],
    refusals: Mapping[str, str],
    report: Report | None,
) -> None:
    campaign_output.print_verdict(page, campaign)
    common = [f"in every run: {note}" for note in campaign.common_notes if note not in refusals]
    page.listed("note", [*notes, *refusals.values(), *common], 2)
    campaign_output.print_failures(page, campaign)
    campaign_output.print_unknown(page, campaign)
    page.line()
    if report is not None:
        report(campaign, page)
    config, about = campaign.config, reference.data["application"]
    runs = count(campaign.done, "run") if config.seeds == UNLIMITED else f"{campaign.done}/{config.seeds} runs"
    runs += f" ({campaign.resumed} of them resumed)" if campaign.resumed else ""
    output.print_detail(
        page, "runs", [f"{runs} in {clock(campaign.ended - campaign.started)}, {config.jobs} at a time"]
    )
    faults = Counter(campaign.coverage.faults).most_common()
    output.print_detail(
        page, "faults", [", ".join(f"{number} {kind}" for kind, number in faults) or "none were injected"]
    )
    output.print_detail(page, "checked", ["; ".join(about["checked"]) or "nothing"])
    # What no run has checked.
    unchecked = [outcome.extra["not_checked"] for outcome in campaign.outcomes.values() if outcome.extra]
    never = [phrase for phrase in next(iter(unchecked), ()) if all(phrase in others for others in unchecked)]
    output.print_detail(page, "not checked", ["; ".join(never)] if never else [])


def _print_end(page: Printer, campaign: Campaign, reduced: Mapping[str, Reduced]) -> None:
    for one in reduced.values():
        page.line()
        application_output.print_reduced(page, one)
        if one.run_directory is not None:
            output.print_replay_lines(page, output.replay_line(one.run_directory), explains=True)
            output.print_report_line(page, one.run_directory)
            again = f"--seed {one.seed} --schedule {shlex.quote(one.run_directory)}"
            again = f"to run the application under these faults, give {again} instead of --runs"
            page.listed("again", [again] * (not one.is_exact), 2)
    if reduced:
        page.line()
        campaign_output.print_verdict(page, campaign)


def _data(campaign: Campaign, reduced: Mapping[str, Reduced], notes: Sequence[str]) -> dict[str, Any]:
    def runs() -> Any:
        for one in campaign.all_outcomes():
            yield {"seed": one.seed, "verdict": one.verdict, "run_directory": one.run_directory, **one.extra}

    shrunk = {rule: asdict(one) for rule, one in reduced.items()}
    return campaign_output.campaign_data(campaign) | {"runs": StreamedArray(runs), "shrunk": shrunk, "notes": notes}
