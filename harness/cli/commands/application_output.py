"""The output of `fencepost exec` and `fencepost cluster`."""

from collections.abc import Iterator, Sequence

from fencepost.harness.application.verdict import ApplicationResult
from fencepost.harness.terminal import junit, output
from fencepost.harness.text.printer import Printer
from fencepost.histories.plurals import count

#: The result of each schedule, with its name.
Results = Sequence[tuple[str, ApplicationResult]]


def print_results(results: Results, is_table: bool, as_json: bool, verbose: bool) -> str:
    """Print one result, or the failures and a table of all. Return the worst verdict."""
    verdicts = [result.verdict for _, result in results]
    verdict = next(one for one in ("invalid", "unknown", "valid") if one in verdicts)
    page = Printer()
    if as_json:
        runs = [{"schedule": name, **result.data} for name, result in results]
        output.print_json({"verdict": verdict, "runs": runs} if is_table else runs[0])
    elif not is_table:
        results[0][1].print(page, verbose)
    else:
        for name, result in results:
            if result.verdict != "valid" or verbose:
                page.line((name, "bold"))
                result.print(page, verbose)
                page.line()
        page.table(("scenario", "verdict", "why"), [(name, result.verdict.upper(), _why(result))
                                                    for name, result in results])
        page.line()
        page.line((verdict.upper(), output.COLOURS[verdict]),
                  f": {verdicts.count('valid')} of {count(len(results), 'scenario')} passed.")
        happened = [name for name, result in results if _why(result) != _NOT_TRIGGERED]
        if 0 < len(happened) < len(results):
            page.line(f"To leave out those that were not triggered: --schedule {','.join(happened)}", hang=2)
    output.warn_unstored(dict.fromkeys(result.data["unstored"] for _, result in results if result.data["unstored"]))
    return verdict


_NOT_TRIGGERED = "not triggered"


def _why(result: ApplicationResult) -> str:
    data = result.data
    if data["violations"]:
        return ", ".join(output.rules(data["violations"]))
    if data["application"].get("failures"):
        return "the command failed"
    if any("the scenario" in gap for gap in data["evidence"]["gaps"]):
        return _NOT_TRIGGERED
    return "see above" if data["evidence"]["gaps"] else "with allowed damage" if any(
        note.startswith("allowed") for note in data["application"]["notes"]) else ""


def junit_cases(results: Results) -> Iterator[junit.Case]:
    """Yield a case for each schedule."""
    for name, result in results:
        yield junit.case_of(name, result.data, result.data["replay"] or "the run was not stored")
