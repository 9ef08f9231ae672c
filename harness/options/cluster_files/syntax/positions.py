"""The file and the line of an origin, such as "compose.yaml line 3"."""

import re
from typing import NamedTuple


class FilePosition(NamedTuple):
    """A line of a file, counted from 1."""

    file: str
    line: int


def position_of(origin: str) -> FilePosition | None:
    """Parse an origin into its file and line.

    Return None for an origin without a line, such as a default or an option.
    """
    match = re.fullmatch(r"(.+) line (\d+)", origin)
    return None if match is None else FilePosition(match[1], int(match[2]))


def file_of(origin: str) -> str:
    """The origin without its line."""
    position = position_of(origin)
    return origin if position is None else position.file
