"""The progress line of a Hypothesis test that runs long: "fencepost: example 37 of 100   0:21".

It is drawn below pytest's own line, and erased before pytest prints the test's result. So it needs a terminal: a pipe,
a log file and the workers of pytest-xdist get nothing.
"""

from collections.abc import Callable
from time import monotonic

from fencepost.histories.text.durations import clock

#: Wall-clock seconds before the line is first drawn, and between its updates.
FIRST_S, NEXT_S = 2.0, 0.2
#: Moving down and up again scrolls the terminal if the cursor is in its last line. Then the cursor's position is saved.
_TO_NEXT_LINE = "\x1bD\x1bM\x1b7\r\n\x1b[K"
_RESTORE_CURSOR, _ERASE_BELOW = "\x1b8", "\x1b[J"


class ExampleProgress:
    """Counts the examples of one test, and shows their number.

    write: prints text on the terminal, past pytest's capturing.
    columns: the terminal's width.
    """

    def __init__(self, write: Callable[[str], None], columns: int) -> None:
        self._write, self._columns = write, columns
        self._began_s = monotonic()
        self._due_s = self._began_s + FIRST_S
        self._example: object = None
        self._examples = 0
        self._is_drawn = False

    def count(self, example: object, max_examples: int) -> None:
        """Count the running example, unless it is counted already, and update the line if that is due."""
        if example is not self._example:
            self._example = example
            self._examples += 1
        if (now_s := monotonic()) < self._due_s:
            return
        self._due_s, self._is_drawn = now_s + NEXT_S, True
        # Rejected examples and shrinking go beyond `max_examples`.
        total = f" of {max_examples:,}" if self._examples <= max_examples else ""
        line = f"fencepost: example {self._examples:,}{total}   {clock(now_s - self._began_s)}"
        self._write(f"{_TO_NEXT_LINE}{line[: self._columns - 1]}{_RESTORE_CURSOR}")

    def erase(self) -> None:
        """Remove the line from the terminal."""
        if self._is_drawn:
            self._write(_ERASE_BELOW)
