"""Prints the grid of a sweep as lines of text.

A *sweep* fails each kind of request of an application in each way, one short run for each *case*. The grid has a row
for each kind of request, and a column for each way to fail it, with one mark for the result. Other cases, such as
unusual input, have rows without columns. `State` lists the results with the worst first, and a mark that stands for
several cases shows the worst.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence

from fencepost.harness.application.sweep.cases import COLUMNS, Row
from fencepost.harness.application.sweep.cells import Cell, State

MARKS = {
    State.FAILED: "X",
    State.UNKNOWN: "?",
    State.NOT_RUN: "_",
    State.NOT_REACHED: "-",
    State.ACCEPTED: "a",
    State.PASSED: ".",
}
#: For the legend: what the two marks under a heading stand for.
PAIRS = "once, long; lost, late; before, after"
_TITLE_WIDTH, _MARKS_WIDTH = 28, 49
_SHORT = {"retriable": "retry", "abortable": "abort"}
_HEADINGS = {_SHORT.get(heading, heading): pair for heading, pair in COLUMNS.items()}


def grid_lines(rows: Mapping[Row, Sequence[Cell]], most: int | None) -> Iterator[str]:
    """Yield the headings and the rows. Beyond `most` rows, those with the least to say are merged."""
    order = list(State)
    shown = sorted(rows, key=lambda row: order.index(_worst(rows[row])))
    if most is not None and len(rows) > most:
        shown = shown[: most - 2]  # leaves room for "other requests" and "other cases"
    has_services = len({row.service for row in rows}) > 1
    if any(row.has_columns for row in rows):
        yield _line("", " ".join(_HEADINGS))
    for has_columns, noun in ((True, "requests"), (False, "cases")):
        marks_of = _in_columns if has_columns else _in_a_row
        own = [row for row in rows if row.has_columns == has_columns]
        for row in own:
            if row in shown:
                yield _line(f"{row.service}/{row.title}" if has_services else row.title, marks_of(rows[row]))
        if others := [cell for row in own if row not in shown for cell in rows[row]]:
            yield _line(f"other {noun}", marks_of(others))


def legend(cells: Sequence[Cell]) -> str:
    """Return the meaning of the marks that these cells have."""
    return "  ".join(
        f"{mark} {state.words}" for state, mark in MARKS.items() if any(one.state is state for one in cells)
    )


def _worst(cells: Iterable[Cell]) -> State:
    return min((cell.state for cell in cells), key=list(State).index)


def _in_columns(cells: Sequence[Cell]) -> str:
    def mark(column: str) -> str:
        own = [cell for cell in cells if cell.case.column == column]
        return MARKS[_worst(own)] if own else " "

    return " ".join("".join(map(mark, pair)).ljust(len(heading)) for heading, pair in _HEADINGS.items())


def _in_a_row(cells: Sequence[Cell]) -> str:
    """The cases with the worst mark are named."""
    marks, worst = "".join(MARKS[cell.state] for cell in cells), _worst(cells)
    if worst in (State.PASSED, State.NOT_RUN):
        return marks
    return f"{marks}  ({MARKS[worst]} {', '.join(cell.case.column for cell in cells if cell.state is worst)})"


def _line(title: str, rest: str) -> str:
    return f"  {_cut(title, _TITLE_WIDTH):<{_TITLE_WIDTH}} {_cut(rest, _MARKS_WIDTH)}".rstrip()


def _cut(text: str, width: int) -> str:
    return text if len(text) <= width else f"{text[: width - 1]}~"
