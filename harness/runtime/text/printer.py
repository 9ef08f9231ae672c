"""Print text with hanging indentation. It is wrapped between words on a terminal, and not wrapped elsewhere.

Lines in a file or a pipe stay whole, so that `grep` finds them. COLUMNS sets a width in any case. All text passes
through `printable`, so input cannot control the terminal.
"""

import os
import re
import sys
import textwrap
from collections.abc import Iterable, Iterator, Sequence
from typing import IO, Any

from rich.cells import cell_len
from rich.console import Console
from rich.text import Text

from fencepost.harness.runtime.text.program import runnable
from fencepost.histories.text.escaping import printable

#: A word with its leading spaces. A time stays with its unit, and a short list such as [1, 2, 3] stays together.
_WORD = re.compile(r"\s*(?:\[[^][]{0,20}\]\S*|\S+(?: (?:us|ms|s)\b\S*)?)")
#: The minimum width for wrapping.
_MIN_WIDTH = 20


class Printer:
    """Prints to a file; the default is standard output.

    width: in characters. None means the terminal's width, or no wrapping without a terminal.
    """

    def __init__(self, file: IO[str] | None = None, width: int | None = None) -> None:
        self.console = Console(file=file, soft_wrap=True, highlight=False)
        self._file = file or sys.stdout
        self.width = width
        if width is None:
            self.fit()
        #: The character for bar charts.
        self.block = "█" if self.console.encoding.startswith("utf") else "#"

    def fit(self) -> None:
        """Adopt the current width of the terminal."""
        self.width = _width_of(self.console, self._file)

    def line(self, *parts: str | tuple[str, str], hang: int | None = None, style: str = "") -> None:
        """Print one line. Each part is a text or a (text, style) pair.

        hang: the indentation of continuation lines; None means that of the first line.
        """
        text = Text.assemble(
            *(printable(part) if isinstance(part, str) else (printable(part[0]), part[1]) for part in parts),
            style=style,
        )
        if self.width is None:
            self.console.print(text)
            return
        begin = len(text.plain) - len(text.plain.lstrip())
        for part in wrapped(text, self.width, begin if hang is None else hang):
            self.console.print(part)

    def listed(self, label: str, lines: Iterable[str], indent: int = 0, style: str = "") -> None:
        """Print aligned lines, with a label before the first."""
        for number, text in enumerate(lines):
            lead = f"{' ' * indent}{label if number == 0 else '':<{max(7, len(label))}}  "
            self.line(lead + text, hang=len(lead), style=style)

    def table(self, heads: Sequence[str], rows: Sequence[Sequence[str]], indent: int = 0) -> None:
        """Print a table with numbers aligned right.

        If the terminal is too narrow, the first cell of each row gets its own line. If the other cells still do not
        fit, they become a paragraph.
        """
        rows = [[printable(cell) for cell in row] for row in rows]
        lines = _columns(heads, rows, wraps=False)
        if self.width is None or _widest(lines) + indent <= self.width:
            for number, line in enumerate(lines):
                self.line((" " * indent + line, "" if number else "bold"))
            return
        others = [row[1:] for row in rows]
        lines = _columns(heads[1:], others, wraps=True)
        fits = _widest(lines) + indent + 2 <= self.width
        above = len(lines) - len(rows)
        if fits:
            for line in lines[:above]:
                self.line((f"{' ' * indent}  {line}", "bold"))
        for number, (first, *cells) in enumerate(rows):
            if number == 0 or first != rows[number - 1][0]:
                self.line(" " * indent + first)
            sentence = ", ".join(f"{head} {cell}" for head, cell in zip(heads[1:], cells, strict=True) if cell)
            self.line(f"{' ' * indent}  {lines[above + number] if fits else sentence}", hang=indent + 4)

    def command(self, label: str, command: str, indent: int = 0) -> None:
        """Print a command for the user to copy. It is never wrapped, and it runs from the current directory."""
        lead = f"{' ' * indent}{f'{label:<7}  ' if label else ''}"
        self.console.print(Text(printable(lead + runnable(command))))


def _columns(heads: Sequence[str], rows: Sequence[Sequence[str]], *, wraps: bool) -> list[str]:
    """Return the header and the rows as aligned lines.

    wraps: a heading may take several lines.
    """
    columns = []
    for head, *cells in zip(heads, *rows, strict=True):
        width = max(map(cell_len, [*cells, *(head.split() if wraps else [head])]))
        top = textwrap.wrap(head, width)
        is_number = all(cell[:1].isdecimal() or cell in ("", "-") for cell in cells)
        columns.append((top, cells, width, is_number))
    height = max(len(top) for top, *_ in columns)
    lines = []
    for place in range(height + len(rows)):
        line = []
        for top, cells, width, is_number in columns:
            cell = [*[""] * (height - len(top)), *top, *cells][place]
            spaces = " " * (width - cell_len(cell))
            line.append(spaces + cell if is_number else cell + spaces)
        lines.append("  ".join(line).rstrip())
    return lines


def _widest(lines: Iterable[str]) -> int:
    return max(map(cell_len, lines))


def wrapped(text: Text, width: int, hang: int) -> Iterator[Text]:
    """Wrap text between words to `width` characters. All lines but the first are indented by `hang`."""
    hang = min(hang, width // 2)
    begin = end = used = 0
    for word in _WORD.finditer(text.plain):
        size = cell_len(word[0])
        if end > begin and used + size > width:
            yield _indented(text[begin:end], hang if begin else 0)
            begin = word.start() + len(word[0]) - len(word[0].lstrip())
            used, size = hang, cell_len(word[0].lstrip())
        end = word.end()
        used += size
    yield _indented(text[begin:end], hang if begin else 0)


def _indented(text: Text, spaces: int) -> Text:
    return Text(" " * spaces).append_text(text)


def _width_of(console: Console, file: Any) -> int | None:
    if os.environ.get("COLUMNS", "").isdecimal() or file.isatty():
        return max(_MIN_WIDTH, console.width)
    return None
