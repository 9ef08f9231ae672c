"""Print a result as rows with aligned labels. Details are shown only with --verbose."""

import contextlib
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from enum import Enum, auto

from rich.cells import cell_len
from rich.text import Text

from fencepost.harness.runtime.text.printer import Printer, wrapped
from fencepost.harness.runtime.text.program import runnable
from fencepost.histories.text.escaping import printable

COLUMNS = 80
#: The columns before a label, its minimum width, the columns after it, and the mark for text that is left out.
_INDENT, _LABEL, _GAP, _CUT = 2, 7, 2, "..."

#: A text, or (text, style).
Part = str | tuple[str, str]


class Shown(Enum):
    """When a row is printed."""

    ALWAYS = auto()
    BACKGROUND = auto()
    VERBOSE = auto()


class _Form(Enum):
    HEADING = auto()
    BLOCK = auto()
    PROSE = auto()
    COMMAND = auto()
    QUOTE = auto()


@dataclass(eq=False, slots=True)
class _Row:
    """Lines that are shown or left out together.

    label: the word in the left column, such as "replay".
    hang: the further indentation of a wrapped line.
    """

    form: _Form
    label: str
    lines: Sequence[Part]
    shown: Shown
    style: str = ""
    hang: int = 0


class Screen:
    """Collects the rows of one result, and prints them."""

    def __init__(self, page: Printer | None = None, verbose: bool = False) -> None:
        self.page, self.verbose = page or Printer(), verbose
        self._rows: list[_Row] = []
        self._retests: list[_Row] = []

    @contextlib.contextmanager
    def verbose_if(self, condition: bool) -> Iterator[None]:
        """If the condition holds, only --verbose shows the rows that are added in the block."""
        first = len(self._rows)
        yield
        if condition:
            for row in self._rows[first:]:
                row.shown = Shown.VERBOSE

    def heading(self, *parts: Part, hang: int = _INDENT, shown: Shown = Shown.ALWAYS, style: str = "") -> None:
        """Add one line without a label.

        hang: the indentation of its continuation.
        """
        self._add(_Row(_Form.HEADING, "", parts, shown, style, hang))

    def block(self, lines: Iterable[str], shown: Shown = Shown.ALWAYS) -> None:
        """Add lines without a label, such as a grid."""
        self._add(_Row(_Form.BLOCK, "", list(lines), shown, hang=2 * _INDENT))

    def listed(
        self, label: str, lines: Iterable[str], shown: Shown = Shown.ALWAYS, style: str = "", hang: int = 0
    ) -> None:
        """Add lines after a label. Rows that follow each other show the same label once."""
        self._add(_Row(_Form.PROSE, label, list(lines), shown, style, hang))

    def command(self, label: str, command: str, shown: Shown = Shown.ALWAYS) -> None:
        """Add a command for the user to copy. It is never wrapped."""
        self._add(_Row(_Form.COMMAND, label, [runnable(command)], shown))

    def retest(self, command: str) -> None:
        """Add the command that tests a fix of the user's program. It comes after all other rows."""
        self.command("retest", command)
        self._retests.append(self._rows[-1])

    def path(self, label: str, path: object) -> None:
        """Add the path of a file. It is never wrapped."""
        self._add(_Row(_Form.COMMAND, label, [str(path)], Shown.ALWAYS))

    def quote(self, label: str, lines: Iterable[str], shown: Shown = Shown.ALWAYS) -> None:
        """Add a program's output, such as a traceback. Only its last line is wrapped; others lose their middle."""
        self._add(_Row(_Form.QUOTE, label, list(lines), shown))

    def extend(self, other: Screen) -> None:
        """Add the rows of another screen."""
        self._rows += other._rows

    def _add(self, row: _Row) -> None:
        if row.lines:
            self._rows.append(row)

    def show(self) -> None:
        """Print the rows."""
        rows = [row for row in self._rows if self.verbose or row.shown is not Shown.VERBOSE]
        rows.sort(key=lambda row: row in self._retests)
        for text in _rendered(rows, self.page.width):
            self.page.console.print(text)


def _rendered(rows: Sequence[_Row], width: int | None) -> Iterator[Text]:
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
                text = Text(f"{'':<{_INDENT}}{label}".ljust(lead) + line, style=row.style)
                yield from _wrapped(text, None if row.form is _Form.COMMAND else width, lead + row.hang)
        previous = row.label


def _lines(row: _Row, lead: int, width: int | None) -> list[str]:
    lines = [printable(str(line)) for line in row.lines]
    if row.form is _Form.QUOTE and width is not None:
        return [*(_without_middle(line, width - lead) for line in lines[:-1]), lines[-1]]
    return lines


def _without_middle(line: str, width: int) -> str:
    """Shorten a line by cutting out its middle: `File "/home/...lib/app.py", line 7, in main`."""
    if cell_len(line) <= width:
        return line
    start = max(1, width // 4)
    return line[:start] + _CUT + line[-max(1, width - start - len(_CUT)) :]


def _wrapped(text: Text, width: int | None, hang: int) -> Iterable[Text]:
    return [text] if width is None else wrapped(text, width, hang)
