"""Reads the ordinary lines of EDN and JSON Lines in C (`../native/scanner.c`), exactly as the Python readers would.

A line is ordinary if it is one whole map, of at most 1 MiB and 32 levels. Any other line, such as a comment or a
mistake, is left to the Python reader. After that form it yields the marker `BETWEEN_FORMS`, and C takes over again.
"""

from collections.abc import Callable, Iterator
from functools import lru_cache
from typing import Any, NamedTuple

from fencepost.histories import compiled
from fencepost.histories.foreign.operations import HistoryOp
from fencepost.histories.foreign.time_values import NUMBER
from fencepost.histories.formats.renamed import has_spelling
from fencepost.histories.formats.source import Lines

#: In place of a form: the reader is at the start of a line, and its caller may consume lines that are whole maps.
BETWEEN_FORMS = object()


class Notation(NamedTuple):
    """The Python functions that the C scanner calls to decode EDN or JSON values.

    decode_atom: returns the value of a token that is no collection, plain string or integer. It raises ValueError to
        leave the line to the Python reader.
    make_key, make_set: for EDN, convert a string that is a map's key, and the elements of a set.
    """

    is_edn: bool
    decode_atom: Callable[[str], Any]
    make_key: Callable[[str], Any] | None = None
    make_set: Callable[[list[Any]], Any] | None = None


class Scanner:
    """Reads ordinary lines. It needs the C extension."""

    def __init__(self, lines: Lines, notation: Notation) -> None:
        self._lines = lines
        self._native = compiled.extension().Scanner(HistoryOp, {}, _is_extra, lines.reading.shares_values, *notation)

    def batches(self, position: Callable[[], int]) -> Iterator[tuple[list[HistoryOp], Iterator[tuple[int, Any]]]]:
        """Read ordinary lines for as long as there are any, and yield them in batches.

        A batch has two parts: the events that the C code could build by itself, and then (line number, fields) for the
        lines that Python must still interpret.

        position: returns the index to give the next event if its line has none.
        """
        lines, reading = self._lines, self._lines.reading
        events: list[HistoryOp] = []
        maps: list[dict[Any, Any]] = []

        def scan(text: bytes) -> tuple[int, int]:
            wants_events, are_numbers = not reading.names.fields, reading.time_notation == NUMBER
            size = self._native.scan(text, lines.number + 1, position(), wants_events, are_numbers, events, maps)
            return size, len(events) + len(maps)

        for _ in lines.scanned_by(scan):
            yield events, enumerate(maps, lines.number - len(maps) + 1)
            events, maps = [], []


@lru_cache(maxsize=1_024)
def _is_extra(name: str) -> bool:
    return not has_spelling((name,))
