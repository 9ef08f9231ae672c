"""What `fencepost check --model` shows: the verdict, and the counterexample."""

from collections.abc import Iterable
from typing import Any

from fencepost.harness.terminal.output import COLOURS, MAX_SHOWN, print_json
from fencepost.harness.text.printer import Printer
from fencepost.harness.text.words import count
from fencepost.histories.escaping import printable

_MOST_LINES, _MOST_COUNTS = 24, 8


def print_contracts(contracts: Iterable[tuple[str, str]], as_json: bool) -> None:
    """The contracts, a line each."""
    if as_json:
        print_json([{"model": name, "description": description} for name, description in contracts])
        return
    listed = list(contracts)
    width = max(len(name) for name, _ in listed)
    page = Printer()
    for name, description in listed:
        page.line((name.ljust(width), "bold"), f"  {description}", hang=width + 2)


def print_judgement(data: dict[str, Any], explain: bool) -> None:
    """The verdict and why; with `explain`, all that there is to say."""
    page = Printer()
    page.line(f"{data['history']}  {data['model']}  {count(data['operations'], 'operation')}  "
              f"{data['elapsed_s']:.3f} s  {data['engine']}", hang=2)
    number = len(data["violations"])
    told = f"  {count(number, 'violation')}" if number else ""
    page.line((data["verdict"].upper(), COLOURS[data["verdict"]]), told)
    lines = [line for line in data["words"].splitlines() if line not in map(printable, data["notes"])]
    shown = lines if explain else _first_findings(lines)
    for line in shown:
        page.line(f"  {line}")
    if len(shown) < len(lines):
        page.line(f"  and {count(len(lines) - len(shown), 'more line')}: --explain prints all, --json gives it as data")
    page.listed("note", data["notes"], 2, "yellow")
    evidence = data["evidence"]
    left_out = f"; left out: {_counts(evidence['left_out'])}" if evidence["left_out"] else ""
    page.listed("checked", [(_counts(evidence["checked"]) or "nothing") + left_out], 2)


def _first_findings(lines: list[str]) -> list[str]:
    """The first findings, each with the indented lines that explain it."""
    begins = [place for place, line in enumerate(lines) if not line.startswith(" ")]
    end = min(begins[MAX_SHOWN] if len(begins) > MAX_SHOWN else len(lines), _MOST_LINES)
    return lines if end == len(lines) - 1 else lines[:end]


def _counts(counts: dict[str, int]) -> str:
    """Counts by plural nouns, such as "answers (2), failed operations (1)"; this order needs no singular."""
    told = [f"{what} ({number:,})" for what, number in counts.items()]
    more = [f"and {len(told) - _MOST_COUNTS} more (see --json)"] if len(told) > _MOST_COUNTS else []
    return ", ".join(told[:_MOST_COUNTS] + more)
