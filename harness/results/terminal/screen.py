"""Fit a result into a number of lines. Each row has a rank, and the lowest ranks are left out first.

Rows that must be shown are never left out, even if the limit is then exceeded. A pipe gets the same rows as a
terminal of 80 columns.
"""

import contextlib
import math
import re
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from enum import Enum, auto

from rich.cells import cell_len
from rich.text import Text

from fencepost.checkers.core.verdict import Verdict
from fencepost.harness.results.terminal.layout import LATEST_FIRST, Rank
from fencepost.harness.runtime.text.printer import Printer, wrapped
from fencepost.harness.runtime.text.program import runnable
from fencepost.histories.text.escaping import printable

#: The most lines of a valid result besides its guarantees, and of any other.
#: The latter leaves room for the prompt on a screen of 24.
VALID_LINES, SCREEN_LINES = 10, 23
COLUMNS = 80
#: The columns before a label, its minimum width, the columns after it, and the mark for text that is left out.
_INDENT, _LABEL, _GAP, _CUT = 2, 7, 2, "..."

#: A text, or (text, style).
Part = str | tuple[str, str]


class _Form(Enum):
    HEADING = auto()
    BLOCK = auto()
    PROSE = auto()
    COMMAND = auto()
    QUOTE = auto()


@dataclass(eq=False, slots=True)
class Row:
    """Lines that are shown or left out together. Only `Screen` makes rows.

    label: the word in the left column, such as "replay".
    hang: the further indentation of a wrapped line.
    below: a row without which this one is not shown.
    brief: for a caveat, the form of one line that is shown if the row does not fit. That form points back to the row.
    prefix: gets the rows that are shown, and returns the beginning of the first line, such as a step's number.
    """

    form: _Form
    label: str
    lines: Sequence[Part]
    rank: Rank
    style: str = ""
    hang: int = 0
    below: "Row | None" = None
    brief: "Row | None" = None
    prefix: "Callable[[Sequence[Row]], str] | None" = None


class Screen:
    """Collects the rows of one result, and prints those that fit.

    The methods that add a row take its `rank`, and `below`: a row without which it is not shown.
    """

    def __init__(self, page: Printer | None = None, verbose: bool = False) -> None:
        self.page, self.verbose = page or Printer(), verbose
        self._rows: list[Row] = []
        self._table: list[Row] = []
        self._retests: list[Row] = []

    @contextlib.contextmanager
    def verbose_if(self, condition: bool) -> Iterator[None]:
        """If the condition holds, only --verbose shows the rows that are added in the block."""
        first = len(self._rows)
        yield
        if condition:
            for row in self._rows[first:]:
                row.rank, row.brief = Rank.VERBOSE, None

    def heading(
        self, *parts: Part, hang: int = _INDENT, rank: Rank = Rank.ALWAYS, style: str = "", below: Row | None = None
    ) -> Row:
        """Add one line without a label.

        hang: the indentation of its continuation.
        """
        return self._add(Row(_Form.HEADING, "", parts, rank, style, hang, below))

    def table_row(self, line: str, hang: int) -> None:
        """Add a line of the table at the top of a valid result. These lines do not count against the line limit."""
        self._table.append(self.heading(line, hang=hang))

    def block(self, lines: Iterable[str], rank: Rank) -> Row:
        """Add lines without a label that are shown or left out together, such as a grid."""
        return self._add(Row(_Form.BLOCK, "", list(lines), rank, hang=2 * _INDENT))

    def listed(
        self,
        label: str,
        lines: Iterable[str],
        rank: Rank = Rank.ALWAYS,
        style: str = "",
        hang: int = 0,
        below: Row | None = None,
    ) -> Row:
        """Add lines after a label. Rows that follow each other show the same label once."""
        return self._add(Row(_Form.PROSE, label, list(lines), rank, style, hang, below))

    def caveats(self, label: str, lines: Iterable[str], style: str = "") -> None:
        """Add lines that qualify a verdict. None is left out, but one that does not fit is cut to its beginning."""
        for line in lines:
            row = self.listed(label, [line], Rank.CAVEAT, style)
            row.brief = replace(row, rank=Rank.ALWAYS, brief=row)

    def command(self, label: str, command: str, rank: Rank = Rank.ALWAYS, below: Row | None = None) -> Row:
        """Add a command for the user to copy. It is never wrapped."""
        return self._add(Row(_Form.COMMAND, label, [runnable(command)], rank, below=below))

    def retest(self, command: str, rank: Rank = Rank.ALWAYS) -> None:
        """Add the command that tests a fix of the user's program. It comes after all other rows."""
        self._retests.append(self.command("retest", command, rank))

    def path(self, label: str, path: object) -> Row:
        """Add the path of a file. It is never wrapped."""
        return self._add(Row(_Form.COMMAND, label, [str(path)], Rank.ALWAYS))

    def quote(self, label: str, lines: Iterable[str], rank: Rank = Rank.ALWAYS, below: Row | None = None) -> Row:
        """Add a program's output, such as a traceback. Only its last line is wrapped; others lose their middle."""
        return self._add(Row(_Form.QUOTE, label, list(lines), rank, below=below))

    def extend(self, other: "Screen") -> None:
        """Add the rows of another screen."""
        self._rows += other._rows

    def _add(self, row: Row) -> Row:
        if row.lines:
            self._rows.append(row)
        return row

    def show(self, verdict: Verdict | None = None) -> None:
        """Print the rows that fit: few for VALID, else a screenful. Without a verdict, the length has no limit."""
        rows = [row for row in self._rows if self.verbose or row.rank > Rank.VERBOSE]
        if verdict is not None and not self.verbose:
            table_lines = len(list(_rendered(self._table, max(COLUMNS, self.page.width or COLUMNS))))
            most = min(VALID_LINES + table_lines, SCREEN_LINES) if verdict == "valid" else SCREEN_LINES
            rows = self._fitting(rows, most)
        rows.sort(key=lambda row: row in self._retests)
        for text in _rendered(rows, self.page.width):
            self.page.console.print(text)

    def _fitting(self, rows: list[Row], most: int) -> list[Row]:
        width = max(COLUMNS, self.page.width or COLUMNS)
        chosen = _chosen(rows, most, width)
        if any(row.rank >= Rank.IMPORTANT and row not in chosen and row.brief not in chosen for row in rows):
            hint = Row(_Form.PROSE, "more", ["--verbose shows what is left out"], Rank.ALWAYS, "dim")
            return _chosen([*rows, hint], most, width)
        return chosen


def _chosen(rows: Sequence[Row], most: int, width: int) -> list[Row]:
    """Return the rows that fit into `most` lines, in order. A caveat that does not fit is cut to one line."""
    shown = {row for row in rows if row.rank >= Rank.ALWAYS}

    def forms(whole: set[Row]) -> list[Row]:
        candidates = (row if row in whole else row.brief for row in rows)
        return [form for form in candidates if form is not None]

    def height(whole: set[Row]) -> int:
        # Paths count without their folders, so that the place of the store does not decide what is shown.
        lines = (re.sub(r"\S*/", "", text.plain) for text in _rendered(forms(whole), width))
        return sum(max(1, math.ceil(cell_len(line) / width)) for line in lines)

    most = max(most, height(shown))
    for row in _by_rank(rows):
        if (row.below is None or row.below in shown) and height(shown | {row}) <= most:
            shown.add(row)
    return forms(shown)


def _by_rank(rows: Sequence[Row]) -> Iterator[Row]:
    """Yield the rows in the order in which they get room."""
    for rank in reversed(Rank):
        of_rank = [row for row in rows if row.rank == rank]
        yield from reversed(of_rank) if rank in LATEST_FIRST else of_rank


def _rendered(rows: Sequence[Row], width: int | None) -> Iterator[Text]:
    """Yield the lines, with all labels aligned.

    width: None for lines of any length.
    """
    lead = _INDENT + max([_LABEL, *(len(row.label) for row in rows)]) + _GAP
    previous = ""
    for row in rows:
        if row.form is _Form.HEADING:
            parts = [printable(part) if isinstance(part, str) else (printable(part[0]), part[1]) for part in row.lines]
            yield from _wrapped(Text.assemble(*parts, style=row.style), width, row.hang)
        elif row.form is _Form.BLOCK:
            for line in _lines(row, lead, width):
                yield from _wrapped(Text(line), width, row.hang)
        else:
            for number, line in enumerate(_lines(row, lead, width)):
                label = row.label if number == 0 and row.label != previous else ""
                prefix = row.prefix(rows) if number == 0 and row.prefix is not None else ""
                text = Text(f"{'':<{_INDENT}}{label}".ljust(lead) + prefix + line, style=row.style)
                yield from _wrapped(text, None if row.form is _Form.COMMAND else width, lead + row.hang)
        previous = row.label


def _lines(row: Row, lead: int, width: int | None) -> list[str]:
    lines = [printable(str(line)) for line in row.lines]
    is_brief_form = row.brief is not None and row.rank == Rank.ALWAYS
    if is_brief_form:
        return [_beginning(line, max(COLUMNS, width or COLUMNS) - lead) for line in lines]
    if row.form is _Form.QUOTE and width is not None:
        return [*(_without_middle(line, width - lead) for line in lines[:-1]), lines[-1]]
    return lines


def _beginning(line: str, width: int) -> str:
    if cell_len(line) <= width:
        return line
    return f"{next(wrapped(Text(line), width - len(_CUT) - 1, 0)).plain} {_CUT}"


def _without_middle(line: str, width: int) -> str:
    """Shorten a line by cutting out its middle: `File "/home/...lib/app.py", line 7, in main`."""
    if cell_len(line) <= width:
        return line
    start = max(1, width // 4)
    return line[:start] + _CUT + line[-max(1, width - start - len(_CUT)) :]


def _wrapped(text: Text, width: int | None, hang: int) -> Iterable[Text]:
    return [text] if width is None else wrapped(text, width, hang)
