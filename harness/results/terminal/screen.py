"""Print a result as rows with aligned labels. Details are shown only with --verbose.

A failure fits one screen. Its most important rows are shortened if they must be, and the others fill the room that is
left. That is measured for a fixed size, so every terminal and pipe gets the same text.
"""

import contextlib
import math
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from enum import Enum, IntEnum, auto

from rich.cells import cell_len
from rich.text import Text

from fencepost.harness.runtime.text.printer import Printer, wrapped
from fencepost.harness.runtime.text.program import runnable
from fencepost.histories.text.escaping import printable

COLUMNS = 80
#: The size of the screen that a failure fits.
SCREEN_LINES, SCREEN_COLUMNS = 30, 100
#: On a full screen, each text is cut to the first of these numbers of lines with which all fit.
_CUTS = (4, 3, 2, 1)
#: The columns before a label, its minimum width, the columns after it, and the mark for text that is left out.
_INDENT, _LABEL, _GAP, _CUT = 2, 7, 2, "..."

#: A text, or (text, style).
Part = str | tuple[str, str]


class Shown(IntEnum):
    """When a row is printed. A failure has its USEFUL rows, and then those of the BACKGROUND, as far as they fit."""

    ALWAYS = auto()
    USEFUL = auto()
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
    """Collects the rows of one result, and prints them.

    in_test: the rows are the message of a test, which has no --verbose.
    """

    def __init__(self, page: Printer | None = None, verbose: bool = False, in_test: bool = False) -> None:
        self._rest = "the report has the rest" if in_test else "--verbose and the report have the rest"
        self.page, self.verbose = page or Printer(), verbose
        self._rows: list[_Row] = []
        self._retests: list[_Row] = []
        self._room: int | None = None

    def verbose_if(self, condition: bool) -> contextlib.AbstractContextManager[None]:
        """If the condition holds, only --verbose shows the rows that are added in the block."""
        return self.at_most(Shown.VERBOSE if condition else Shown.ALWAYS)

    @contextlib.contextmanager
    def at_most(self, shown: Shown) -> Iterator[None]:
        """No row that is added in the block is more important than this."""
        first = len(self._rows)
        yield
        for row in self._rows[first:]:
            row.shown = max(row.shown, shown)

    def fit(self, lines: int = SCREEN_LINES) -> None:
        """Without --verbose, print only what fits into so many lines."""
        self._room = lines

    @property
    def height(self) -> int:
        """The lines that all rows take without --verbose, on a screen of the fixed size."""
        return _height([row for row in self._rows if row.shown is not Shown.VERBOSE])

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
        if self._room is not None and not self.verbose and _height(rows) > self._room:
            rows = _fitted(rows, self._room, self._rest)
        rows.sort(key=lambda row: row in self._retests)
        for text in _rendered(rows, self.page.width):
            self.page.console.print(text)


def _fitted(rows: Sequence[_Row], room: int, rest: str) -> list[_Row]:
    """Return the rows that fit, and a last one that says where the rest is."""
    more, lead = _Row(_Form.PROSE, "more", [rest], Shown.ALWAYS), _lead(rows)
    kept: dict[_Row, _Row] = {}

    def chosen() -> list[_Row]:
        return [*(kept[row] for row in rows if row in kept), more]

    for most in _CUTS:
        kept = {row: _cut(row, most, lead) for row in rows if row.shown is Shown.ALWAYS}
        if _height(chosen()) <= room:
            break
    for row in sorted(rows, key=lambda row: row.shown):
        if row not in kept:
            kept[row] = _cut(row, min(most, 2), lead)
            if _height(chosen()) > room:
                del kept[row]
    return chosen()


def _cut(row: _Row, most: int, lead: int) -> _Row:
    """Return the row with at most so many lines for each of its texts. A violation's message may have one more."""
    if row.form is _Form.PROSE:
        return replace(row, lines=[_beginning(str(line), most, lead, lead + row.hang) for line in row.lines])
    if row.form is _Form.HEADING and isinstance(last := row.lines[-1], str):
        used = sum(cell_len(part if isinstance(part, str) else part[0]) for part in row.lines[:-1])
        return replace(row, lines=[*row.lines[:-1], _beginning(last, most + 1, used, row.hang)])
    return row


def _beginning(text: str, most: int, used: int, hang: int) -> str:
    """Return the words of a text that fill so many lines, of which the first has `used` columns already."""
    lead = "x" * used

    def fits(words: str) -> bool:
        return len(list(wrapped(Text(lead + printable(words)), SCREEN_COLUMNS, hang))) <= most

    if fits(text):
        return text
    text = text[: most * SCREEN_COLUMNS]
    while " " in text.strip() and not fits(f"{text} {_CUT}"):
        text = text.rpartition(" ")[0]
    return f"{text} {_CUT}"


def height_of(lines: Iterable[str]) -> int:
    """Return how many lines of the screen these take. A command is never wrapped, but the terminal breaks it."""
    return sum(max(1, math.ceil(cell_len(line) / SCREEN_COLUMNS)) for line in lines)


def _height(rows: Sequence[_Row]) -> int:
    return height_of(text.plain for text in _rendered(rows, SCREEN_COLUMNS))


def _lead(rows: Sequence[_Row]) -> int:
    return _INDENT + max([_LABEL, *(len(row.label) for row in rows)]) + _GAP


def _rendered(rows: Sequence[_Row], width: int | None) -> Iterator[Text]:
    """Yield the lines, with all labels aligned.

    width: None for lines of any length.
    """
    lead, previous = _lead(rows), ""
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
