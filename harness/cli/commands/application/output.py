"""The output of `fencepost exec` and `fencepost cluster`.

An outcome is the result of one schedule: the run without faults (the reference), a scenario, or a file of faults. One
outcome is printed in full. Several get a verdict on all, a list by verdict, and the details of the first that did not
pass. A failure is reduced if it was repeated and shrunk, and then its smallest run is shown.

Lines are added to a `Screen` with a label and a `Rank`; it leaves out the lowest ranks if they do not fit. The `data`
of a result is its JSON form. Its claims are what the run was to show, and its gaps are why it could not. An outcome
`is_accepted` if it failed only by a known bug of a client that --accept names.
"""

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from functools import partial, reduce
from typing import Any

from fencepost.checkers.core.conclusion import Conclusion
from fencepost.checkers.core.notes import shared_notes
from fencepost.checkers.core.verdict import NOT_APPLICABLE, NOT_RUN, Verdict
from fencepost.checkers.policy.causes import ALLOWED
from fencepost.harness.application.deployment.scenarios import SCENARIOS
from fencepost.harness.application.results import summary
from fencepost.harness.application.results.durations import add_durations
from fencepost.harness.application.results.outcome_rows import add_outcomes
from fencepost.harness.application.running.plan import ApplicationPlan
from fencepost.harness.application.running.scenario_runs import ScheduleOutcome, combine
from fencepost.harness.application.shrinking.reduction import ApplicationReducer, Failure
from fencepost.harness.cli.commands.application.options import ApplicationOptions
from fencepost.harness.cli.commands.common import ending
from fencepost.harness.cli.commands.common.reduced_output import add_reduced, shrunk_data
from fencepost.harness.cli.commands.common.retest import Retest, narrowed_command
from fencepost.harness.results.terminal import guarantees, junit, output
from fencepost.harness.results.terminal.progress import ProgressDisplay
from fencepost.harness.results.terminal.screen import Screen, Shown
from fencepost.harness.results.violations.order import rules
from fencepost.harness.results.violations.reported import violations_in
from fencepost.harness.runtime.text.printer import Printer
from fencepost.harness.search.results import Campaign
from fencepost.histories.text.plurals import count


def conclude(
    plan: ApplicationPlan | None,
    outcomes: Sequence[ScheduleOutcome],
    options: ApplicationOptions,
    is_table: bool = False,
    done: Campaign | None = None,
) -> int:
    """Print one result, or that of several scenarios. Write --junit, and return the exit code.

    plan: None for `fencepost cluster`.
    done: the campaign that has run them.
    """
    conclusion, resumed = combine(outcomes), done.resumed if done else 0

    # `fencepost cluster` starts no program, so it has no command that could test a fix.
    failed = [outcome for outcome in outcomes if plan is not None and outcome.verdict == "invalid"]

    def retests() -> Iterator[Retest]:
        for outcome in failed:
            shrunk = outcome.reduced.run_directory if outcome.reduced else None
            yield Retest(_retest_command([outcome]), [_data(outcome)["run_directory"], shrunk])

    def data() -> dict[str, Any]:
        runs = list(map(_data, outcomes))
        whole = {"runs": runs, "resumed": resumed, "stopped": done and done.stopped}
        return {"verdict": conclusion.verdict, **conclusion.to_json(), **whole} if is_table else runs[0]

    def add_rows(screen: Screen) -> None:
        if is_table and screen.verbose:
            _print_table(screen.page, outcomes, conclusion)
        elif is_table or outcomes[0].data is None:
            _add_scenarios(screen, outcomes, conclusion)
        else:
            _add_outcome(screen, outcomes[0], outcomes[0].is_reference)
        screen.listed("resumed", [count(resumed, "scenario")] if resumed else [])
        if done is not None and done.can_resume:
            screen.heading("To continue, repeat the command with --resume.")
        if failed:
            screen.retest(_retest_command(failed))

    name, cases = "cluster" if plan is None else plan.name, partial(junit_cases, outcomes, conclusion)
    unstored = [] if done else [_data(outcome)["unstored"] for outcome in outcomes]
    shrink = partial(_reduce_exact_failures, plan, outcomes, options)
    return ending.conclude(
        ending.Results(
            name, conclusion, data, add_rows, cases, campaign=done, shrink=shrink, unstored=unstored, retests=retests
        ),
        options,
    )


def _retest_command(failed: Sequence[ScheduleOutcome]) -> str:
    """Return the typed command for only these scenarios. A file of faults, or the run without any, needs all of it."""
    names = [outcome.name for outcome in failed]
    if all(name.partition(":")[0] in SCENARIOS for name in names):
        return narrowed_command(["--schedule", ",".join(names)], ["--schedule"])
    return narrowed_command()


def _reduce_exact_failures(
    plan: ApplicationPlan | None, outcomes: Sequence[ScheduleOutcome], options: ApplicationOptions
) -> None:
    """If runs repeat exactly, repeat each failure to prove that, and shrink it."""
    if plan is None or not plan.is_exact or any(outcome.profile.is_interrupted for outcome in outcomes):
        return
    for outcome in outcomes:
        if outcome.run is not None and outcome.result is not None and (rule := outcome.result.first_rule):
            with ProgressDisplay() as watch:
                failure = Failure(plan, outcome.run._replace(is_quiet=True), rule, outcome.result.run_directory)
                outcome.reduced = ApplicationReducer(failure, options.budget / 1_000_000, watch).run(options.shrinks)
            if outcome.reduced.interrupted:
                return


def _add_outcome(screen: Screen, outcome: ScheduleOutcome, is_named: bool) -> None:
    """Add the result of one run; of a failure that was shrunk, the smallest run."""
    if (result := outcome.result) is None:
        return
    if is_named:
        screen.heading(("without faults" if outcome.is_reference else outcome.name, "bold"))
    if (data := outcome.data) is None:
        screen.listed("unknown", [gap.message for gap in result.gaps])
        return
    shrunk = shrunk_data(outcome.reduced, result.run_directory)
    summary.add_result(screen, shrunk or data, () if shrunk else outcome.profile.quoted_notes)
    if outcome.reduced is not None:
        add_reduced(screen, outcome.reduced)
    summary.add_stored(screen, shrunk or data)


def _add_scenarios(screen: Screen, outcomes: Sequence[ScheduleOutcome], conclusion: Conclusion) -> None:
    """Add the verdict on several scenarios, the first that has this verdict unless it is VALID, and the others."""
    verdict = conclusion.verdict
    _add_total(screen, outcomes, conclusion)
    by_verdict: dict[str, list[ScheduleOutcome]] = {
        "invalid": [],
        "unknown": [],
        "valid": [],
        NOT_APPLICABLE: [],
        NOT_RUN: [],
    }
    for outcome in outcomes:
        if not outcome.is_accepted:
            by_verdict[outcome.verdict].append(outcome)
    accepted = ", ".join(outcome.name for outcome in outcomes if outcome.is_accepted)
    screen.listed("accepted", [f"{accepted} (a known bug of a client)"] if accepted else [])
    for label, name in (("failed", "invalid"), ("unknown", "unknown")):
        causes = _by_reason(by_verdict[name])
        screen.listed(label, [causes] if causes else [])
    shown = Shown.ALWAYS if verdict == "valid" else Shown.VERBOSE
    screen.listed("passed", [passed] if (passed := _by_reason(by_verdict["valid"])) else [], shown)
    not_run = _by_reason([*by_verdict[NOT_RUN], *by_verdict[NOT_APPLICABLE]])
    screen.listed("not run", [not_run] if not_run else [], Shown.ALWAYS if verdict == "unknown" else shown)
    _add_triggered(screen, outcomes)
    _add_left_to_sweep(screen, outcomes, verdict)
    runs = list(map(_data, outcomes))
    refusals = dict.fromkeys(line for run in runs for line in run["application"]["refusals"])
    if verdict == "valid":
        _add_totals(screen, [_data(outcome) for outcome in by_verdict["valid"]], refusals)
        output.add_unchecked(screen, verdict, conclusion.claims)
    elif first := next((outcome for outcome in by_verdict[verdict] if outcome.result is not None), None):
        own = _data(first)["application"]["refusals"]
        output.add_caveats(screen, verdict, "note", [line for line in refusals if line not in own])
        _add_outcome(screen, first, is_named=True)
        for other in by_verdict[verdict][1:]:
            if replay := (shrunk_data(other.reduced, None) or _data(other))["replay"]:
                screen.command("others", replay)


def _add_totals(screen: Screen, runs: Sequence[Mapping[str, Any]], refusals: Collection[str]) -> None:
    """Add what the valid runs have checked, and what qualifies that."""
    about = [run["application"] for run in runs]
    allowed = [run["schedule"] for run in runs if _has_allowed_damage(run)]
    common = reduce(shared_notes, (application["notes"] for application in about))
    notes = [*refusals, *(f"in every run: {note}" for note in common if note not in refusals)]
    screen.listed("note", notes + ([f"allowed damage in {', '.join(allowed)}"] if allowed else []))
    output.add_tolerated(screen, "valid", (loss for run in runs for loss in run["excused"]))
    summary.add_not_checked(screen, about)
    add_outcomes(screen, about)
    screen.listed("checked", [summary.totals_words(about)])
    summary.add_release(screen, about)
    add_durations(screen, about)


def _by_reason(outcomes: Iterable[ScheduleOutcome]) -> str:
    """Return "zombie, rebalance (NoDuplicate); deploy (the command failed)"."""
    names: dict[str, list[str]] = {}
    for outcome in outcomes:
        names.setdefault(_why(outcome), []).append(outcome.name)
    return "; ".join(", ".join(same) + (f" ({reason})" if reason else "") for reason, same in names.items())


def _add_total(screen: Screen, outcomes: Sequence[ScheduleOutcome], conclusion: Conclusion) -> None:
    verdicts = [outcome.verdict for outcome in outcomes]
    left_out, verdict = verdicts.count(NOT_APPLICABLE), conclusion.verdict
    faults = f" {guarantees.faults_words(guarantees.faults_in(conclusion.claims))}" if verdict == "valid" else ""
    screen.heading(
        (verdict.upper(), output.COLOURS[verdict]),
        f": {verdicts.count('valid')} of {count(len(outcomes) - left_out, 'scenario')} passed{faults}",
        guarantees.unchecked_words(conclusion.claims),
        f"; {left_out} not applicable." if left_out else ".",
    )
    output.add_guarantees(screen, verdict, conclusion.claims)
    if verdict == "unknown" and "unknown" not in verdicts:
        screen.listed("unknown", [gap.message for gap in conclusion.gaps])


def _add_left_to_sweep(screen: Screen, outcomes: Sequence[ScheduleOutcome], verdict: Verdict) -> None:
    """After `--schedule all`, say what even that has not tried."""
    if any(outcome.is_of_all for outcome in outcomes):
        left = "each request's errors, unusual input, moved partitions (--sweep)"
        screen.listed("not tried", [left])


def _add_triggered(screen: Screen, outcomes: Sequence[ScheduleOutcome]) -> None:
    """If the application reached the trigger of only some scenarios, add the option that selects those."""
    applicable = [outcome for outcome in outcomes if outcome.verdict != NOT_APPLICABLE]
    happened = [outcome.name for outcome in applicable if not _is_not_triggered(_data(outcome))]
    if 0 < len(happened) < len(applicable):
        advice = f"to leave out those that were not triggered: --schedule {','.join(happened)}"
        screen.listed("advice", [advice])


def _print_table(page: Printer, outcomes: Sequence[ScheduleOutcome], conclusion: Conclusion) -> None:
    """Print every run in full, then a table of all."""
    for outcome in outcomes:
        _add_outcome(screen := Screen(page, verbose=True), outcome, is_named=True)
        screen.show()
        if outcome.result is not None:
            page.line()
    page.table(
        ("scenario", "verdict", "why"),
        [
            (
                outcome.name,
                outcome.verdict.replace("-", " ")
                if outcome.verdict in (NOT_APPLICABLE, NOT_RUN)
                else outcome.verdict.upper(),
                _why(outcome),
            )
            for outcome in outcomes
        ],
    )
    page.line()
    _add_total(screen := Screen(page, verbose=True), outcomes, conclusion)
    _add_triggered(screen, outcomes)
    _add_left_to_sweep(screen, outcomes, conclusion.verdict)
    screen.show()


def _data(outcome: ScheduleOutcome) -> dict[str, Any]:
    """A scenario that was not run has the fields that programs read of every run."""
    about = {"scenarios": [outcome.name]} | {
        name: [] for name in ("faults", "failures", "notes", "refusals", "missed_scenarios")
    }
    gaps = outcome.result.gaps if outcome.result else []
    data = outcome.data or {
        "violations": [],
        "claims": [],
        "gaps": [gap.to_json() for gap in gaps],
        "evidence": {"gaps": [gap.message for gap in gaps]},
        "application": about,
        **dict.fromkeys(("run_directory", "replay", "unstored")),
    }
    if outcome.result is not None:  # JSON, from which a resumed result is read, has only the text of a note
        data = data | {"application": data["application"] | {"notes": outcome.result.notes}}
    data = data if outcome.reduced is None else data | {"shrunk": outcome.reduced.to_data()}
    return {"schedule": outcome.name, **data, "verdict": outcome.verdict, "not_applicable": outcome.not_applicable}


def _is_not_triggered(data: dict[str, Any]) -> bool:
    """Whether the scenario did not happen, and nothing worse did."""
    about = data["application"]
    return bool(about["missed_scenarios"]) and not violations_in(data) and not about["failures"]


def _why(outcome: ScheduleOutcome) -> str:
    data = _data(outcome)
    if why := outcome.not_applicable or outcome.stopped:
        return why
    if violations_in(data):
        return ", ".join(rules(violations_in(data)))
    if data["application"]["failures"]:
        return "the command failed"
    if _is_not_triggered(data):
        return "not triggered"
    if data["gaps"]:
        return str(data["gaps"][0]["kind"]).replace("-", " ")
    return "with allowed damage" if _has_allowed_damage(data) else ""


def _has_allowed_damage(data: Mapping[str, Any]) -> bool:
    """Whether the run had losses, duplicates or the like that --allow accepts."""
    return any(ALLOWED.name in claim["waived"] for claim in data["claims"])


def junit_cases(outcomes: Sequence[ScheduleOutcome], conclusion: Conclusion) -> Iterator[junit.JunitCase]:
    """Yield a case for each schedule."""
    for outcome in outcomes:
        data, seconds = _data(outcome), outcome.result.wall_seconds if outcome.result else 0
        if outcome.result is None or outcome.not_applicable:
            yield junit.JunitCase(
                outcome.name, junit.SKIPPED, f"{outcome.verdict.replace('-', ' ')}: {_why(outcome)}", seconds=seconds
            )
        elif outcome.is_accepted and conclusion.verdict != "unknown":
            yield junit.JunitCase(outcome.name, junit.SKIPPED, "set aside by --accept", seconds=seconds)
        elif outcome.data is None:
            yield junit.JunitCase(outcome.name, outcome.result.verdict, data["gaps"][0]["message"])
        else:
            case = junit.case_of(outcome.name, data, data["replay"] or "the run was not stored", seconds)
            yield case._replace(
                details=(*case.details, *map(str, summary.details(data))),
                notes=tuple(dict.fromkeys((*case.notes, *data["application"]["notes"]))),
            )
    if conclusion.verdict == "unknown" and all(outcome.verdict != "unknown" for outcome in outcomes):
        yield junit.JunitCase(
            "all scenarios", "unknown", conclusion.gaps[0].message
        )  # skipped cases would let the job pass
