"""The output of `fencepost exec` and `fencepost cluster`."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import asdict
from typing import Any

from fencepost.harness.application.plan import Plan
from fencepost.harness.application.reduced import Reduced
from fencepost.harness.application.reduction import Attempt, reduce_failure
from fencepost.harness.application.series import NOT_APPLICABLE, Outcome
from fencepost.harness.terminal import junit, output
from fencepost.harness.terminal.progress import Progress
from fencepost.harness.text.fault_words import scheduled_fault_words
from fencepost.harness.text.printer import Printer
from fencepost.histories.durations import clock, rounded_duration
from fencepost.histories.errors import EXIT_CODES
from fencepost.histories.plurals import count
from fencepost.nemesis.core.events import APPLICATION, FAULT_BEGAN, FAULT_ENDED

_NOT_TRIGGERED = "not triggered"


def conclude(outcomes: Sequence[Outcome], is_table: bool, command: str, options: dict[str, Any]) -> int:
    """Print the results, write --junit, and return the exit code."""
    verdict = _print_results(outcomes, is_table, options["as_json"], options["verbose"])
    junit.write_junit(options["junit"], command, lambda: junit_cases(outcomes))
    return EXIT_CODES[verdict]


def reduce_exact_failures(plan: Plan, outcomes: Sequence[Outcome], options: dict[str, Any]) -> None:
    """If runs repeat exactly, repeat each failure to prove that, and shrink it."""
    for outcome in outcomes if plan.is_exact else ():
        result = outcome.result
        if result is None or result.is_interrupted:
            return
        if outcome.run is not None and outcome.verdict == "invalid":
            rule, run = result.data["violations"][0]["rule"], outcome.run._replace(is_quiet=True)
            with Progress() as watch:
                failure = Attempt(plan, run, rule, repeats=result.data["run_directory"])
                outcome.reduced = reduce_failure(failure, options["budget"] / 1_000_000, options["shrinks"], watch)
            if outcome.reduced.interrupted:
                return


def print_reduced(page: Printer, one: Reduced) -> None:
    """Print whether a failure has returned, and the faults that it needs."""
    how = f"returned in {one.returned} of {count(one.repeats, 'repeat')}"
    if one.is_exact and one.digests:
        returned = "returned, but in another run" if one.returned else "did not return"
        how = "repeats exactly" if one.difference is None and one.returned else returned
    page.line((one.rule, "bold"), f" of seed {one.seed} {how}")
    page.listed("differs", [one.difference] if one.difference else [], 2)
    if one.runs > one.repeats or len(one.faults) < one.before:
        effort = f"({count(one.runs, 'run')}, {clock(one.elapsed_s)})"
        page.listed("shrunk", [f"{count(one.before, 'fault')} to {len(one.faults)}   {effort}"], 2)
        for place, fault in enumerate(one.faults, 1):
            page.line(f"    {place}. {_when(fault, one.faults)}: {scheduled_fault_words(fault, one.faults)}", hang=7)
        if not one.finished:
            why = "interrupted" if one.interrupted else "the time limit was reached; a larger --budget may help"
            page.line(f"  {why}", style="yellow")


def _when(fault: Mapping[str, Any], schedule: Sequence[Mapping[str, Any]]) -> str:
    """Return "at committed 17", or "300 ms after fault 1 began"."""
    trigger = fault.get("at_point")
    if trigger is None:
        return f"at {rounded_duration(fault['at_us'])}"
    place = next((place for place, one in enumerate(schedule, 1) if one.get("name", "") == trigger.get("after")), None)
    when = f"{rounded_duration(trigger['delay_us'])} after" if trigger.get("delay_us") else "at"
    if trigger["point"] in (FAULT_BEGAN, FAULT_ENDED):
        return f"{when} the {'start' if trigger['point'] == FAULT_BEGAN else 'end'} of fault {place}"
    since = f" since fault {place}" if place else ""
    return f"{when} `{trigger['point'].removeprefix(APPLICATION)}` number {trigger['count']}{since}"


def _print_results(outcomes: Sequence[Outcome], is_table: bool, as_json: bool, verbose: bool) -> str:
    """Print one result, or the failures and a table of all. Return the worst verdict; `unknown` if nothing applied."""
    verdicts = [outcome.verdict for outcome in outcomes]
    verdict = next((one for one in ("invalid", "unknown", "valid") if one in verdicts), "unknown")
    runs, page = list(map(_data, outcomes)), Printer()
    if as_json:
        output.print_json({"verdict": verdict, "runs": runs} if is_table else runs[0])
    else:
        for outcome in outcomes:
            if outcome.result is not None and (outcome.verdict in ("invalid", "unknown") or verbose or not is_table):
                if is_table or outcome.is_reference:
                    page.line(("without faults" if outcome.is_reference else outcome.name, "bold"))
                outcome.result.print(page, verbose)
                if (reduced := outcome.reduced) is not None:
                    print_reduced(page, reduced)
                    if reduced.run_directory not in (None, outcome.result.data["run_directory"]):
                        output.print_replay_lines(page, output.replay_line(str(reduced.run_directory)), explains=True)
                if is_table:
                    page.line()
        if is_table:
            _print_table(page, outcomes, verdict)
    output.warn_unstored(run["unstored"] for run in runs)
    return verdict


def _print_table(page: Printer, outcomes: Sequence[Outcome], verdict: str) -> None:
    page.table(
        ("scenario", "verdict", "why"),
        [
            (one.name, "not applicable" if one.verdict == NOT_APPLICABLE else one.verdict.upper(), _why(one))
            for one in outcomes
        ],
    )
    refusals = (line for outcome in outcomes for line in _data(outcome)["application"].get("refusals", ()))
    page.listed("note", list(dict.fromkeys(refusals)), 0)
    page.line()
    verdicts = [outcome.verdict for outcome in outcomes]
    left_out = verdicts.count(NOT_APPLICABLE)
    page.line(
        (verdict.upper(), output.COLOURS[verdict]),
        f": {verdicts.count('valid')} of {count(len(outcomes) - left_out, 'scenario')} passed",
        f"; {left_out} not applicable." if left_out else ".",
    )
    happened = [one.name for one in outcomes if one.verdict != NOT_APPLICABLE and _why(one) != _NOT_TRIGGERED]
    if 0 < len(happened) < len(outcomes) - left_out:
        page.line(f"To leave out those that were not triggered: --schedule {','.join(happened)}", hang=2)


def _data(outcome: Outcome) -> dict[str, Any]:
    """A scenario that was not run has the fields that programs read of every run."""
    about = {"scenarios": [outcome.name], "faults": [], "failures": [], "notes": []}
    empty = {"violations": [], "gaps": [], "evidence": {"gaps": []}, "application": about}
    data = (
        empty | dict.fromkeys(("run_directory", "replay", "unstored"))
        if outcome.result is None
        else outcome.result.data
    )
    data = data if outcome.reduced is None else data | {"shrunk": asdict(outcome.reduced)}
    return {"schedule": outcome.name, **data, "verdict": outcome.verdict, "not_applicable": outcome.not_applicable}


def _why(outcome: Outcome) -> str:
    data = _data(outcome)
    if outcome.not_applicable:
        return outcome.not_applicable
    if data["violations"]:
        return ", ".join(output.rules(data["violations"]))
    if data["application"]["failures"]:
        return "the command failed"
    if data["application"]["missed_scenarios"]:
        return _NOT_TRIGGERED
    if data["gaps"]:
        return "see above"
    return "with allowed damage" if any(note.startswith("allowed") for note in data["application"]["notes"]) else ""


def junit_cases(outcomes: Sequence[Outcome]) -> Iterator[junit.Case]:
    """Yield a case for each schedule."""
    for outcome in outcomes:
        result = outcome.result
        if result is None or outcome.not_applicable:
            yield junit.Case(
                outcome.name, junit.SKIPPED, f"not applicable: {outcome.not_applicable}", seconds=outcome.seconds
            )
        else:
            case = junit.case_of(
                outcome.name, result.data, result.data["replay"] or "the run was not stored", outcome.seconds
            )
            yield case._replace(
                details=(*case.details, *result.details()),
                notes=tuple(dict.fromkeys((*case.notes, *result.data["application"]["notes"]))),
            )
