"""Prints the results of a sweep as a table. The HTML page shares its symbols and explanations.

The grid has a row for each kind of request or call, and a column for each way to fail it. Other cases, such as unusual
input, are listed below it. A mark that stands for several cases shows the worst.
"""

import textwrap
from collections.abc import Iterable, Iterator, Mapping, Sequence

from fencepost.harness.tools.applications.running.exec_result import CaseState
from fencepost.harness.tools.applications.sweep.cases import COLUMNS, Row
from fencepost.harness.tools.applications.sweep.cells import Cell

_MARKS = {
    CaseState.FAILED: "X",
    CaseState.UNKNOWN: "?",
    CaseState.NOT_RUN: "_",
    CaseState.NOT_REACHED: "-",
    CaseState.ACCEPTED: "a",
    CaseState.NOTED: "n",
    CaseState.PASSED: "+",
}
_EXITED = "e"
#: The headings of `COLUMNS` in groups, each with what happens, and what its two marks stand for.
GROUPS = {
    ("gets an error", "once,long"): ("retriable", "applied", "abortable", "final"),
    ("its reply", "lost,late"): ("reply",),
    ("process gets a", "before,after"): ("kill", "stop", "pause"),
}
#: The headings that do not explain themselves.
MEANINGS = {
    "retriable": "an error that goes away",
    "applied": "an error although the request took effect",
    "abortable": "an error that needs an abort or a rejoin",
    "final": "an error that no retry helps",
}
_SHORT = {"retriable": "retry", "abortable": "abort"}
_TITLE_WIDTH, _MARKS_WIDTH = 24, 53


def grid_lines(rows: Mapping[Row, Sequence[Cell]], most: int | None) -> Iterator[str]:
    """Yield the lines of a sweep's table: the headings, each row of which a case was run, and the legend.

    most: beyond so many rows, those with the least to say are merged.
    """
    has_services = len({row.service for row in rows}) > 1
    rows = {row: run for row, cells in rows.items() if (run := [cell for cell in cells if cell.outcome is not None])}
    shown = sorted(rows, key=lambda row: list(CaseState).index(_worst(rows[row])))
    if most is not None and len(rows) > most:
        shown = shown[: most - 2]  # leaves room for "other requests" and "other cases"

    def titled(has_columns: bool, noun: str) -> Iterator[tuple[str, Sequence[Cell]]]:
        chosen = [row for row in rows if row.has_columns == has_columns]
        yield from (
            (f"{row.service}/{row.title}" if has_services else row.title, rows[row]) for row in chosen if row in shown
        )
        if others := [cell for row in chosen if row not in shown for cell in rows[row]]:
            yield f"other {noun}", others

    if requests := list(titled(True, "requests")):
        yield _line("request", _in_groups(what for what, _ in GROUPS))
        yield _line(
            "",
            _in_groups(
                " ".join(_SHORT.get(heading, heading) for heading in group if heading != "reply")
                for group in GROUPS.values()
            ),
        )
        yield _line("  two marks each:", _in_groups(pair for _, pair in GROUPS))
        yield from (_line(title, _in_columns(cells)) for title, cells in requests)
        marked = [cell for _, cells in requests for cell in cells]
        # Beside a failure, only what is needed to read its mark.
        told = [cell for cell in marked if cell.state is CaseState.FAILED] or marked
        key = "; ".join([f"{legend(marked)}, blank: not tried", *explanations(told, is_short=True)])
        yield from textwrap.wrap(f"({key})", _TITLE_WIDTH + _MARKS_WIDTH, initial_indent="  ", subsequent_indent="   ")
    for title, cells in titled(False, "cases"):
        first, *others = textwrap.wrap(_in_words(cells), _MARKS_WIDTH, break_on_hyphens=False)
        yield _line(title, first)
        yield from (_line("", other) for other in others)


def mark_of(cells: Sequence[Cell]) -> str:
    """Return the table's symbol for the worst result among these cases."""
    state = _worst(cells)
    return _EXITED if state is CaseState.PASSED and any(cell.has_only_exited for cell in cells) else _MARKS[state]


def legend(cells: Iterable[Cell]) -> str:
    """Return the legend for the symbols with which the table shows these cases."""
    used = {mark_of([cell]) for cell in cells}
    meanings = {mark: state.words for state, mark in _MARKS.items()} | {_EXITED: "passed by exiting"}
    return ", ".join(f"{mark} {meaning}" for mark, meaning in meanings.items() if mark in used)


def explanations(cells: Sequence[Cell], is_short: bool = False) -> list[str]:
    """Return what the table's headings and rows for these cases mean, where that is not obvious.

    is_short: with the headings of the terminal.
    """
    columns, names = {cell.case.shown_column for cell in cells}, _SHORT if is_short else {}
    lines = [
        f"{names.get(heading, heading)}: {meaning}"
        for heading, meaning in MEANINGS.items()
        if columns.intersection(COLUMNS[heading])
    ]
    if any(cell.case.row.is_call for cell in cells):
        lines.append(
            "call-N: the Nth call to that server in the work on one record, or the last before a write or commit"
        )
    return lines


def _worst(cells: Iterable[Cell]) -> CaseState:
    return min((cell.state for cell in cells), key=list(CaseState).index)


def _in_groups(texts: Iterable[str]) -> str:
    widths = (
        max(*map(len, group_title), len(" ".join(_SHORT.get(heading, heading) for heading in group)))
        for group_title, group in GROUPS.items()
    )
    return "| ".join(text.ljust(width) for text, width in zip(texts, widths, strict=True))


def _in_columns(cells: Sequence[Cell]) -> str:
    def mark(column: str) -> str:
        in_column = [cell for cell in cells if cell.case.shown_column == column]
        return mark_of(in_column) if in_column else " "

    def pair(heading: str) -> str:
        return "".join(map(mark, COLUMNS[heading])).ljust(len(_SHORT.get(heading, heading)))

    return _in_groups(" ".join(map(pair, group)) for group in GROUPS.values())


def _in_words(cells: Sequence[Cell]) -> str:
    """Summarise a row of cases in words, and name those that have not passed.

    Symbols would seem to belong to the column headings above.
    """
    parts = []
    for state in CaseState:
        if names := [cell.case.column for cell in cells if cell.state is state]:
            parts.append(f"{len(names)} passed" if state is CaseState.PASSED else f"{state.words}: {', '.join(names)}")
    if exited := [cell for cell in cells if cell.has_only_exited]:
        parts.append(f"{len(exited)} of them by exiting")
    return "; ".join(parts)


def _line(title: str, rest: str) -> str:
    return f"  {_cut(title, _TITLE_WIDTH):<{_TITLE_WIDTH}} {_cut(rest, _MARKS_WIDTH)}".rstrip()


def _cut(text: str, width: int) -> str:
    return text if len(text) <= width else f"{text[: width - 1]}~"
