"""The output of `fencepost exec` and `fencepost cluster`."""

from collections.abc import Iterator, Sequence
from typing import Any

from fencepost.harness.application.series import NOT_APPLICABLE, Outcome
from fencepost.harness.terminal import junit, output
from fencepost.harness.text.printer import Printer
from fencepost.histories.errors import EXIT_CODES
from fencepost.histories.plurals import count

_NOT_TRIGGERED = "not triggered"


def conclude(outcomes: Sequence[Outcome], is_table: bool, command: str, options: dict[str, Any]) -> int:
    """Print the results, write --junit, and return the exit code."""
    verdict = _print_results(outcomes, is_table, options["as_json"], options["verbose"])
    junit.write_junit(options["junit"], command, lambda: junit_cases(outcomes))
    return EXIT_CODES[verdict]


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
