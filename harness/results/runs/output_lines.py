"""The lines that an application printed in virtual time, and their file in a stored run."""

import json
from collections.abc import Iterable
from pathlib import Path
from typing import NamedTuple

from fencepost.histories.errors import InputError
from fencepost.histories.store import OUTPUT, read_json

#: How many of the last lines are kept.
MOST_LINES = 5_000


class OutputLine(NamedTuple):
    """A line of standard output or standard error."""

    time_us: int
    instance: int
    text: str


def write_lines(lines: Iterable[OutputLine], path: Path) -> None:
    """Write the file. Raises OSError."""
    path.write_text('{"lines": [\n' + ",\n".join(map(json.dumps, lines)) + "\n]}\n", encoding="ascii")


def read_lines(run_directory: Path) -> list[OutputLine]:
    """Return the lines of a stored run; none if it has no such file. Raises InputError if that is damaged."""
    if not (path := run_directory / OUTPUT).is_file():
        return []
    data = read_json(path)
    rows = data.get("lines") if isinstance(data, dict) else None
    if not isinstance(rows, list) or any(
        not isinstance(row, list) or [*map(type, row)] != [int, int, str] for row in rows
    ):
        raise InputError(f"{path}: the application's output is damaged; delete this file, or run the application again")
    return [OutputLine(*row) for row in rows]
