"""Reads the histories of other tools. Every format yields `HistoryOp`s.

docs/reference/formats.md is generated from the docstrings of the readers.

    >>> import io
    >>> [op] = read_operations(io.BytesIO(b'{:process 0, :type :invoke, :f :write, :value 3}'))
    >>> op.type, op.f, op.value
    ('invoke', 'write', 3)

The optional C reader only saves time and memory, and leaves what is unusual to Python. It parses plain lines
(`scanning`, `templates`), pairs the events (`histories/tables.py`), and sorts the calls into kinds, so that only a
sample needs interpretation. A new step of interpretation must say which kinds it leaves alone.
"""

from codecs import BOM_UTF8
from collections.abc import Callable, Generator, Iterator
from contextlib import closing
from itertools import chain, count
from pathlib import Path
from typing import TYPE_CHECKING, Any

from fencepost.histories.errors import InputError
from fencepost.histories.foreign.context import ReadContext
from fencepost.histories.foreign.operations import HistoryOp
from fencepost.histories.formats.fields import fields_of, operations_of
from fencepost.histories.formats.recognise import (
    BINCODE,
    COBRA,
    DBCOP,
    EDN,
    INTERVALS,
    JSON_LINES,
    LOG,
    PLUME,
    RUN,
    S2,
    recognise,
)
from fencepost.histories.formats.renamed import with_functions
from fencepost.histories.formats.several_files import JoinedFiles, checked_files
from fencepost.histories.formats.source import Lines, Source, open_lines, parts_of, watch_files
from fencepost.histories.formats.times import with_whole_times
from fencepost.histories.on_demand import OnDemand, imported
from fencepost.histories.text.suggestions import did_you_mean

if TYPE_CHECKING:
    from fencepost.histories.formats.edn_history import write_edn
    from fencepost.histories.formats.json_lines import write_json_lines

__all__ = ["FORMATS", "RUN", "format_of", "read_operations", "write_edn", "write_json_lines"]

#: The module and the reader of each format.
_READERS = {
    EDN: "edn_history:read_edn",
    JSON_LINES: "json_lines:read_json_lines",
    INTERVALS: "intervals:read_intervals",
    LOG: "log_lines:read_log_lines",
    RUN: "run_history:read_run_history",
    PLUME: "transactions.plume:read_plume",
    DBCOP: "transactions.dbcop:read_dbcop",
    BINCODE: "transactions.binary:read_bincode",
    COBRA: "transactions.binary:read_cobra",
    S2: "s2_events:read_s2_events",
}
_WRITERS = {"write_edn": "edn_history:write_edn", "write_json_lines": "json_lines:write_json_lines"}
FORMATS: OnDemand[Callable[[Lines], Iterator[HistoryOp]]] = OnDemand(
    _READERS, lambda name: imported(__name__, _READERS[name])
)


def __getattr__(name: str) -> Any:
    if name not in _WRITERS:
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    return imported(__name__, _WRITERS[name])


def read_operations(
    source: Source | tuple[Path, ...],
    format: str | None = None,  # noqa: A002
    name: str | None = None,
    notes: list[str] | None = None,
    *,
    reading: ReadContext | None = None,
) -> Iterator[HistoryOp]:
    """Yield the operations of a history, in file order.

    source: the path of a file (may be gzipped) or of a run directory, "-" for standard input, or a binary stream.
        A tuple of files is one history, if their operations have times.
    format: one of `FORMATS`, or None to detect it.
    name: the source's name in messages.
    notes: a list that receives notes, such as which lines were skipped. It is complete after the last operation.
    reading: the user's name mapping and limits. If given, it receives the notes and the counts of skipped data.

    During iteration, raises InputError if the source cannot be opened, and HistoryError (with file and line) if it
    cannot be parsed.
    """
    if format is not None and format not in FORMATS:
        raise InputError(f"unknown format {format!r}; {did_you_mean(format, FORMATS)}")
    reading = reading or ReadContext(notes=[] if notes is None else notes)
    with closing(_read_parts(source, format, name, reading)) as parts:
        yield from with_whole_times(chain.from_iterable(parts), reading)


def _read_parts(
    source: Source | tuple[Path, ...], format_: str | None, name: str | None, reading: ReadContext
) -> Generator[Iterator[HistoryOp]]:
    """Yield the operations of each file. They must be used up before the next file is asked for."""
    parts = checked_files(source) if isinstance(source, tuple) else parts_of(source)
    joined = JoinedFiles(reading) if isinstance(source, tuple) else None
    indexes = count()
    for part in parts:
        lines = open_lines(part, name, reading)
        try:
            if joined:
                joined.begin(lines)
            found = format_ or recognise(lines)
            ops = FORMATS[found](lines)
            names = reading.names
            if names.fields and found in (LOG, RUN):
                ops = _with_fields(ops, lines)
            if names.functions or names.ignored_results or names.ignored_arguments:
                ops = with_functions(ops, reading, rename=found != INTERVALS)
            if joined:
                yield joined.operations(ops, lines, found)
            else:
                yield ops if len(parts) == 1 else (op._replace(index=next(indexes)) for op in ops)
            for note in lines.notes():
                reading.note(f"{lines.name}: {note}" if joined and note not in lines.remarks else note)
        finally:
            lines.close()
    if joined:
        joined.end()
    if not isinstance(source, tuple) and (watches := watch_files(source)):
        from fencepost.histories.formats.etcd_reports import read_watches

        read_watches(watches, reading)


def _with_fields(ops: Iterator[HistoryOp], lines: Lines) -> Iterator[HistoryOp]:
    """Apply `--field` to a format without field names, by using Jepsen's names."""
    return operations_of(lines, ((op.line, fields_of(op)) for op in ops))


def format_of(source: Source) -> str | None:
    """Return the format of a history, or None if it is empty. Raises the same errors as `read_operations`."""
    lines = open_lines(parts_of(source)[0])
    try:
        return recognise(lines) if lines.start().removeprefix(BOM_UTF8) else None
    finally:
        lines.close()
