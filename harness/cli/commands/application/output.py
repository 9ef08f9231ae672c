"""The writers of `fencepost exec` with scenarios or a single run, and of `fencepost cluster`.

A case is the result of one schedule: the run without faults (the reference), a scenario, or a file of faults. One
case is printed in full. Several get a verdict on all, a list by verdict, and the details of the first that did not
pass. A failure is reduced if it was repeated and shrunk, and then its smallest run is shown.

A case is *accepted* if it failed only by a known bug of a client that --accept names.
"""

from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import replace
from functools import partial, reduce
from typing import Any

from fencepost.checkers.core.conclusion import Conclusion
from fencepost.checkers.core.notes import shared_notes
from fencepost.checkers.core.verdict import NOT_APPLICABLE, NOT_RUN, Verdict
from fencepost.checkers.policy.causes import ALLOWED
from fencepost.harness.cli.commands.common.ending import Writers
from fencepost.harness.cli.commands.common.reduced_output import add_reduced, shrunk_report
from fencepost.harness.cli.commands.common.retest import Retest, narrowed_command
from fencepost.harness.results.runs.application_facts import ApplicationFacts
from fencepost.harness.results.runs.report import RunReport, StoredAt
from fencepost.harness.results.runs.report_json import report_to_data
from fencepost.harness.results.terminal import guarantees, junit, output
from fencepost.harness.results.terminal.screen import Screen, Shown
from fencepost.harness.results.violations.order import rules
from fencepost.harness.runtime.text.printer import Printer
from fencepost.harness.tools.applications.deployment.scenarios import SCENARIOS
from fencepost.harness.tools.applications.results import summary
from fencepost.harness.tools.applications.results.durations import add_durations
from fencepost.harness.tools.applications.results.outcome_rows import add_outcomes
from fencepost.harness.tools.applications.running.exec_result import CaseState
from fencepost.harness.tools.applications.running.scenario_runs import ScenarioResult, ScenarioResults
from fencepost.histories.text.plurals import count


def scenario_writers(result: ScenarioResults, is_table: bool = False, has_program: bool = True) -> Writers:
    """Return the writers of one run, or of several scenarios.

    is_table: even one run is written as a list of runs.
    has_program: False for `fencepost cluster`, which has no command that could test a fix.
    """
    cases, conclusion, done = result.cases, result.conclusion(), result.campaign
    is_table, resumed = is_table or len(cases) > 1, done.resumed if done else 0
    failed = result.having(CaseState.FAILED) if has_program else []

    def retests() -> Iterator[Retest]:
        for case in failed:
            shrunk = case.reduced.run_directory if case.reduced else None
            yield Retest(_retest_command([case]), [_report(case).run_directory, shrunk])

    def data() -> dict[str, Any]:
        runs = list(map(_data, cases))
        whole = {"runs": runs, "resumed": resumed, "stopped": done and done.stopped}
        return {"verdict": conclusion.verdict, **conclusion.to_json(), **whole} if is_table else runs[0]

    def add_rows(screen: Screen) -> None:
        if is_table and screen.verbose:
            _print_table(screen.page, cases, conclusion)
        elif is_table or cases[0].report is None:
            _add_scenarios(screen, cases, conclusion)
        else:
            _add_case(screen, cases[0], cases[0].is_reference)
        screen.listed("resumed", [count(resumed, "scenario")] if resumed else [])
        if done is not None and done.can_resume:
            screen.heading("To continue, repeat the command with --resume.")
        if failed:
            screen.retest(_retest_command(failed))

    return Writers(data, add_rows, partial(_junit_cases, cases, conclusion), retests)


def _retest_command(failed: Sequence[ScenarioResult]) -> str:
    """Return the typed command for only these scenarios. A file of faults, or the run without any, needs all of it."""
    names = [case.name for case in failed]
    if all(name.partition(":")[0] in SCENARIOS for name in names):
        return narrowed_command(["--schedule", ",".join(names)], ["--schedule"])
    return narrowed_command()


def _add_case(screen: Screen, case: ScenarioResult, is_named: bool) -> None:
    """Add the result of one run; of a failure that was shrunk, the smallest run."""
    if (outcome := case.outcome) is None:
        return
    if is_named:
        screen.heading(("without faults" if case.is_reference else case.name, "bold"))
    if (report := case.report) is None:
        screen.listed("unknown", [gap.message for gap in outcome.gaps])
        return
    shrunk = shrunk_report(case.reduced, outcome.run_directory)
    summary.add_result(screen, shrunk or report, () if shrunk else case.profile.quoted_notes)
    if case.reduced is not None:
        add_reduced(screen, case.reduced)
    summary.add_stored(screen, shrunk or report)


def _add_scenarios(screen: Screen, cases: Sequence[ScenarioResult], conclusion: Conclusion) -> None:
    """Add the verdict on several scenarios, the first that has this verdict unless it is VALID, and the others."""
    verdict = conclusion.verdict
    _add_total(screen, cases, conclusion)
    by_verdict: dict[str, list[ScenarioResult]] = {
        "invalid": [],
        "unknown": [],
        "valid": [],
        NOT_APPLICABLE: [],
        NOT_RUN: [],
    }
    for case in cases:
        if case.state is not CaseState.ACCEPTED:
            by_verdict[case.verdict].append(case)
    accepted = ", ".join(case.name for case in cases if case.state is CaseState.ACCEPTED)
    screen.listed("accepted", [f"{accepted} (a known bug of a client)"] if accepted else [])
    for label, name in (("failed", "invalid"), ("unknown", "unknown")):
        causes = _by_reason(by_verdict[name])
        screen.listed(label, [causes] if causes else [])
    shown = Shown.ALWAYS if verdict == "valid" else Shown.VERBOSE
    screen.listed("passed", [passed] if (passed := _by_reason(by_verdict["valid"])) else [], shown)
    not_run = _by_reason([*by_verdict[NOT_RUN], *by_verdict[NOT_APPLICABLE]])
    screen.listed("not run", [not_run] if not_run else [], Shown.ALWAYS if verdict == "unknown" else shown)
    _add_triggered(screen, cases)
    _add_left_to_sweep(screen, cases, verdict)
    runs = list(map(_report, cases))
    refusals = dict.fromkeys(line for run in runs for line in run.application_facts.refusals)
    if verdict == "valid":
        _add_totals(screen, by_verdict["valid"], refusals)
        output.add_unchecked(screen, verdict, conclusion.claims)
    elif first := next((case for case in by_verdict[verdict] if case.outcome is not None), None):
        own = _report(first).application_facts.refusals
        output.add_caveats(screen, verdict, "note", [line for line in refusals if line not in own])
        _add_case(screen, first, is_named=True)
        for other in by_verdict[verdict][1:]:
            if replay := (shrunk_report(other.reduced, None) or _report(other)).replay:
                screen.command("others", replay, Shown.USEFUL)


def _add_totals(screen: Screen, cases: Sequence[ScenarioResult], refusals: Collection[str]) -> None:
    """Add what the valid runs have checked, and what qualifies that."""
    runs = list(map(_report, cases))
    about = [run.application_facts for run in runs]
    allowed = [case.name for case in cases if _has_allowed_damage(_report(case))]
    common = reduce(shared_notes, (list(application.notes) for application in about))
    notes = [*refusals, *(f"in every run: {note}" for note in common if note not in refusals)]
    screen.listed("note", notes + ([f"allowed damage in {', '.join(allowed)}"] if allowed else []))
    output.add_tolerated(screen, "valid", (loss for run in runs for loss in run.losses_by_design))
    summary.add_not_checked(screen, about)
    add_outcomes(screen, about)
    screen.listed("checked", [summary.totals_words(about)])
    summary.add_release(screen, about)
    summary.add_settings(screen, runs[0])
    add_durations(screen, about)


def _by_reason(cases: Iterable[ScenarioResult]) -> str:
    """Return "zombie, rebalance (NoDuplicate); deploy (the command failed)"."""
    names: dict[str, list[str]] = {}
    for case in cases:
        names.setdefault(_why(case), []).append(case.name)
    return "; ".join(", ".join(same) + (f" ({reason})" if reason else "") for reason, same in names.items())


def _add_total(screen: Screen, cases: Sequence[ScenarioResult], conclusion: Conclusion) -> None:
    verdicts = [case.verdict for case in cases]
    left_out, verdict = verdicts.count(NOT_APPLICABLE), conclusion.verdict
    faults = f" {guarantees.faults_words(guarantees.faults_in(conclusion.claims))}" if verdict == "valid" else ""
    screen.heading(
        (verdict.upper(), output.COLOURS[verdict]),
        f": {verdicts.count('valid')} of {count(len(cases) - left_out, 'scenario')} passed{faults}",
        guarantees.unchecked_words(conclusion.claims),
        f"; {left_out} not applicable." if left_out else ".",
    )
    output.add_guarantees(screen, verdict, conclusion.claims)
    if verdict == "unknown" and "unknown" not in verdicts:
        screen.listed("unknown", [gap.message for gap in conclusion.gaps])


def _add_left_to_sweep(screen: Screen, cases: Sequence[ScenarioResult], verdict: Verdict) -> None:
    """After `--schedule all`, say what even that has not tried."""
    if any(case.is_of_all for case in cases):
        left = "each request's errors, unusual input, moved partitions (--sweep)"
        screen.listed("not tried", [left])


def _add_triggered(screen: Screen, cases: Sequence[ScenarioResult]) -> None:
    """If the application reached the trigger of only some scenarios, add the option that selects those."""
    applicable = [case for case in cases if case.verdict != NOT_APPLICABLE]
    happened = [case.name for case in applicable if not _is_not_triggered(_report(case))]
    if 0 < len(happened) < len(applicable):
        advice = f"to leave out those that were not triggered: --schedule {','.join(happened)}"
        screen.listed("advice", [advice])


def _print_table(page: Printer, cases: Sequence[ScenarioResult], conclusion: Conclusion) -> None:
    """Print every run in full, then a table of all."""
    for case in cases:
        _add_case(screen := Screen(page, verbose=True), case, is_named=True)
        screen.show()
        if case.outcome is not None:
            page.line()
    page.table(
        ("scenario", "verdict", "why"),
        [
            (
                case.name,
                case.verdict.replace("-", " ") if case.verdict in (NOT_APPLICABLE, NOT_RUN) else case.verdict.upper(),
                _why(case),
            )
            for case in cases
        ],
    )
    page.line()
    _add_total(screen := Screen(page, verbose=True), cases, conclusion)
    _add_triggered(screen, cases)
    _add_left_to_sweep(screen, cases, conclusion.verdict)
    screen.show()


def _report(case: ScenarioResult) -> RunReport:
    """Return the report of a scenario. One that was not run has only its name, and perhaps its gaps."""
    report = case.report or replace(
        RunReport.of_gaps("unknown", case.outcome.gaps if case.outcome else ()),
        application=ApplicationFacts(scenarios=[case.name]),
        stored_at=StoredAt(),
    )
    if case.outcome is None:
        return report
    # JSON, from which a resumed result is read, has only the text of a note.
    return replace(report, application=replace(report.application_facts, notes=case.outcome.notes))


def _data(case: ScenarioResult) -> dict[str, Any]:
    shrunk = {} if case.reduced is None else {"shrunk": case.reduced.to_data()}
    own = {"verdict": case.verdict, "not_applicable": case.not_applicable}
    return {"schedule": case.name, **report_to_data(_report(case)), **shrunk, **own}


def _is_not_triggered(report: RunReport) -> bool:
    """Whether the scenario did not happen, and nothing worse did."""
    about = report.application_facts
    return bool(about.missed_scenarios) and not report.violations and not about.failures


def _why(case: ScenarioResult) -> str:
    report = _report(case)
    if why := case.not_applicable or case.stopped:
        return why
    if report.violations:
        return ", ".join(rules(report.violations))
    if report.application_facts.failures:
        return "the command failed"
    if _is_not_triggered(report):
        return "not triggered"
    if report.gaps:
        return str(report.gaps[0].kind.reported).replace("-", " ")
    return "with allowed damage" if _has_allowed_damage(report) else ""


def _has_allowed_damage(report: RunReport) -> bool:
    """Whether the run had losses, duplicates or the like that --allow accepts."""
    return any(ALLOWED.name in claim.waived for claim in report.claims or ())


def _junit_cases(cases: Sequence[ScenarioResult], conclusion: Conclusion) -> Iterator[junit.JunitCase]:
    """Yield a JUnit case for each schedule."""
    for case in cases:
        report, seconds = _report(case), case.outcome.wall_seconds if case.outcome else 0
        if case.outcome is None or case.not_applicable:
            yield junit.JunitCase(
                case.name, junit.SKIPPED, f"{case.verdict.replace('-', ' ')}: {_why(case)}", seconds=seconds
            )
        elif case.state is CaseState.ACCEPTED and conclusion.verdict != "unknown":
            yield junit.JunitCase(case.name, junit.SKIPPED, "not counted because of --accept", seconds=seconds)
        elif case.report is None:
            yield junit.JunitCase(case.name, case.outcome.verdict, report.gaps[0].message)
        else:
            of_run = junit.case_of(case.name, report, report.replay or "the run was not stored", seconds)
            yield of_run._replace(
                details=(*of_run.details, *map(str, summary.details(report))),
                notes=tuple(dict.fromkeys((*of_run.notes, *report.application_facts.notes))),
            )
    if conclusion.verdict == "unknown" and all(case.verdict != "unknown" for case in cases):
        yield junit.JunitCase(
            "all scenarios", "unknown", conclusion.gaps[0].message
        )  # skipped cases would let the job pass
