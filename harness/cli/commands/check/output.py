"""Prints the result of `fencepost check --model`, and the list of models."""

from collections.abc import Iterable

from fencepost.harness.results.history_check import HistoryResult, summary_of
from fencepost.harness.runtime.text.printer import Printer
from fencepost.harness.runtime.text.results import COLOURS, MAX_SHOWN, print_json
from fencepost.histories.text.escaping import printable
from fencepost.histories.text.plurals import count

_MOST_LINES, _MOST_COUNTS = 24, 8
#: The first finding may be this long, because half of a proof explains nothing.
_MOST_LINES_OF_FIRST = 60


def print_models(models: Iterable[tuple[str, str]], as_json: bool) -> None:
    """Print each model's name and description."""
    if as_json:
        print_json([{"model": name, "description": description} for name, description in models])
        return
    listed = list(models)
    width = max(len(name) for name, _ in listed)
    page = Printer()
    for name, description in listed:
        page.line((name.ljust(width), "bold"), f"  {description}", hang=width + 2)


def print_result(result: HistoryResult, explain: bool) -> None:
    """Print the verdict and its reasons. Without `explain`, print only the first findings."""
    page, summary, number = Printer(), summary_of(result), len(result.violations)
    violations = f"  {count(number, 'violation')}" if number else ""
    page.line((result.verdict.upper(), COLOURS[result.verdict]), violations)
    lines = [line for line in summary.words.splitlines() if line not in map(printable, summary.notes)]
    shown = lines if explain else _first_findings(lines)
    for line in shown:
        page.line(f"  {line}")
    if len(shown) < len(lines):
        page.line(f"  and {count(len(lines) - len(shown), 'more line')}: --explain prints all, --json gives it as data")
    page.listed("note", summary.notes, 2, "yellow")
    page.listed(
        "history",
        [
            f"{summary.history}: {count(summary.operations, 'operation')}, model {summary.model}, "
            f"engine {summary.engine}, {summary.elapsed_s:.3f} s"
        ],
        2,
    )
    evidence = result.evidence
    left_out = f"; left out: {_counts(evidence.left_out)}" if evidence.left_out else ""
    page.listed("checked", [(_counts(evidence.checked) or "nothing") + left_out], 2)


def _first_findings(lines: list[str]) -> list[str]:
    """Return the first findings, each with the indented lines that explain it."""
    begins = [position for position, line in enumerate(lines) if not line.startswith(" ")]
    first = min(begins[1] if len(begins) > 1 else len(lines), _MOST_LINES_OF_FIRST)
    end = min(begins[MAX_SHOWN] if len(begins) > MAX_SHOWN else len(lines), max(first, _MOST_LINES))
    # A single line that is left over takes no more room than the notice about it.
    return lines if end == len(lines) - 1 else lines[:end]


def _counts(counts: dict[str, int]) -> str:
    """Return a text such as "answers (2), failed operations (1)". This form needs no singular nouns."""
    items = [f"{what} ({number:,})" for what, number in counts.items()]
    more = [f"and {len(items) - _MOST_COUNTS} more (see --json)"] if len(items) > _MOST_COUNTS else []
    return ", ".join(items[:_MOST_COUNTS] + more)
