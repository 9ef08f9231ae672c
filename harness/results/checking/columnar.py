"""Reads register transactions straight into columns, without keeping an object for each.

It takes only regular histories, and refuses nothing itself. At the first line that needs interpretation it raises
NotCoveredError, and the general reader begins again. So both give the same errors, notes and counts.
"""

from collections.abc import Iterator
from contextlib import closing
from itertools import islice
from pathlib import Path
from typing import Any

from fencepost.checkers.anomalies.transactions.columns import Columns, NotCoveredError
from fencepost.harness.runtime.progress_listener import ProgressListener
from fencepost.histories.errors import HistoryError
from fencepost.histories.foreign.context import ReadContext
from fencepost.histories.foreign.logical_time import NO_DISTINCT_TIMES, TIES_IN_FILE_ORDER
from fencepost.histories.foreign.time_values import unix_unit
from fencepost.histories.formats.json_keywords import unmarked
from fencepost.histories.formats.json_values import read_values
from fencepost.histories.formats.recognise import JSON_LINES, PLUME, recognise
from fencepost.histories.formats.source import Lines, open_lines
from fencepost.histories.formats.transactions import plume, sessions
from fencepost.histories.pairing import nemesis_note

#: The events that are added at once.
_BATCH = 128


def read_columns(
    path: Path, format_: str | None, columns: Columns, reading: ReadContext, watch: ProgressListener
) -> None:
    """Add the transactions of a file. Raises NotCoveredError, and the errors of `read_operations`."""
    names = reading.names
    if names.fields or names.functions or names.ignored_results or names.ignored_arguments or names.result_meanings:
        raise NotCoveredError
    with closing(open_lines(path, reading=reading)) as lines:
        if (add := {PLUME: _add_plume, JSON_LINES: _add_events}.get(format_ or recognise(lines))) is None:
            raise NotCoveredError
        add(lines, columns, watch)
        reading.notes[:0] = lines.notes()


def _add_plume(lines: Lines, columns: Columns, watch: ProgressListener) -> None:
    reading = lines.reading
    for _, block in lines.blocks():
        columns.add_plume(block)
        watch.at(lines.number)
    has_own_numbers, has_zeros = columns.end_plume(is_zero_initial=reading.initial is None)
    if not has_own_numbers:
        reading.note(plume.RENUMBERED)
    if has_zeros:
        reading.note(sessions.ZERO_IS_INITIAL)
    reading.note(sessions.ONLY_SESSIONS)


def _add_events(lines: Lines, columns: Columns, watch: ProgressListener) -> None:
    reading, values = lines.reading, read_values(lines, unmarked)

    def batches() -> Iterator[list[Any]]:
        while batch := [event for _, event in islice(values, _BATCH)]:
            yield batch
            watch.at(lines.number)

    try:
        of_nemesis, first_time, last_time, has_ties = columns.add_events(batches())
    except HistoryError:  # an earlier line of its batch may have another error
        raise NotCoveredError from None
    if of_nemesis:
        reading.left_out["lines of the nemesis"] += of_nemesis
        reading.note(nemesis_note(of_nemesis))
    if first_time == last_time:
        reading.note(NO_DISTINCT_TIMES)
    elif len({unix_unit(first_time), unix_unit(last_time)} - {None}) > 1:
        raise NotCoveredError
    elif has_ties:
        reading.note(TIES_IN_FILE_ORDER)
