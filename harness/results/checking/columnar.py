"""Reads register transactions straight into columns, without keeping an object for each.

It takes only regular histories, and refuses nothing itself. At the first line that needs interpretation it raises
NotCoveredError, and the general reader begins again. So both give the same errors, notes and counts.
"""

from contextlib import closing
from functools import partial
from pathlib import Path

from fencepost.checkers.anomalies.transactions.columns import Columns, NotCoveredError
from fencepost.harness.runtime.progress_listener import ProgressListener
from fencepost.histories.foreign.context import ReadContext
from fencepost.histories.foreign.logical_time import NO_DISTINCT_TIMES, TIES_IN_FILE_ORDER
from fencepost.histories.foreign.time_values import unix_unit
from fencepost.histories.formats.edn import read_forms
from fencepost.histories.formats.json_keywords import unmarked
from fencepost.histories.formats.json_values import read_values
from fencepost.histories.formats.recognise import EDN, JSON_LINES, PLUME, recognise
from fencepost.histories.formats.scanning import BETWEEN_FORMS
from fencepost.histories.formats.source import Lines, open_lines
from fencepost.histories.formats.transactions import plume, sessions
from fencepost.histories.pairing import nemesis_note


def read_columns(
    path: Path, format_: str | None, columns: Columns, reading: ReadContext, watch: ProgressListener
) -> None:
    """Add the transactions of a file. Raises NotCoveredError, and the errors of `read_operations`."""
    names = reading.names
    if names.fields or names.functions or names.ignored_results or names.ignored_arguments or names.result_meanings:
        raise NotCoveredError
    with closing(open_lines(path, reading=reading)) as lines:
        format_ = format_ or recognise(lines)
        if format_ == PLUME:
            _add_plume(lines, columns, watch)
        elif format_ in (EDN, JSON_LINES):
            _add_events(lines, format_ == EDN, columns, watch)
        else:
            raise NotCoveredError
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


def _add_events(lines: Lines, is_edn: bool, columns: Columns, watch: ProgressListener) -> None:
    reading = lines.reading
    for _, form in read_forms(lines, pauses=True) if is_edn else read_values(lines, unmarked, pauses=True):
        if form is not BETWEEN_FORMS:
            columns.add_event(form)
            watch.at(lines.number)
            continue
        for _ in lines.scanned_by(partial(columns.add_lines, is_edn=is_edn)):
            watch.at(lines.number)
    of_nemesis, first_time, last_time, has_ties = columns.end_events()
    if of_nemesis:
        reading.left_out["lines of the nemesis"] += of_nemesis
        reading.note(nemesis_note(of_nemesis))
    if first_time == last_time:
        reading.note(NO_DISTINCT_TIMES)
    elif len({unix_unit(first_time), unix_unit(last_time)} - {None}) > 1:
        raise NotCoveredError
    elif has_ties:
        reading.note(TIES_IN_FILE_ORDER)
