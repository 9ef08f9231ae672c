"""Histories that others wrote, read as one: whatever the file looks like, out come `HistoryOp`s.

| format | what it is |
| --- | --- |
| `edn` | Jepsen's, Knossos', Elle's and Maelstrom's EDN: a map an operation, or one vector of them |
| `jsonl` | the same fields in JSON Lines, or in one JSON array |
| `intervals` | Porcupine's operations (`call`, `return`, `input`, `output`) or events in JSON |
| `log` | what Jepsen prints: `history.txt`, `jepsen.log` |
| `fencepost` | our own run directories and `history.jsonl`, of which only the clients' operations are read |

The format is recognised from the first lines, gzip from the first bytes. Files are read line by line, so that memory
does not grow with them; only a JSON array is held as a whole.

| limit | value | beyond it |
| --- | --- | --- |
| a line | 512 MiB, so that a whole history fits into one | refused |
| nesting of lists and maps | 200 levels | refused |
| an EDN string over several lines | 100,000 characters | refused |
| a whole number | 4,300 digits; a time has 64 bits | refused |
| the whole history | `--memory` (2 GiB: one to two million operations) and `--timeout` (60 s) | unknown |

Both options hold while the history is read. If the system runs out of memory first, the verdict is unknown too.

    >>> import io
    >>> [op] = read_operations(io.BytesIO(b'{:process 0, :type :invoke, :f :write, :value 3}'))
    >>> op.type, op.f, op.value
    ('invoke', 'write', 3)
"""

from collections.abc import Callable, Iterator

from fencepost.histories.errors import InputError
from fencepost.histories.foreign.context import ReadContext
from fencepost.histories.foreign.operations import HistoryOp
from fencepost.histories.formats.edn_history import read_edn, write_edn
from fencepost.histories.formats.fields import fields_of, operation_of
from fencepost.histories.formats.intervals import read_intervals
from fencepost.histories.formats.json_lines import read_json_lines, write_json_lines
from fencepost.histories.formats.log_lines import read_log_lines
from fencepost.histories.formats.recognise import EDN, INTERVALS, JSON_LINES, LOG, RUN, recognise
from fencepost.histories.formats.renamed import with_functions
from fencepost.histories.formats.run_history import read_run_history
from fencepost.histories.formats.source import Lines, Source, account_for_watches, open_lines, parts_of
from fencepost.histories.suggestions import did_you_mean

__all__ = ["FORMATS", "RUN", "format_of", "read_operations", "write_edn", "write_json_lines"]

#: name -> its reader
FORMATS: dict[str, Callable[[Lines], Iterator[HistoryOp]]] = {
    EDN: read_edn, JSON_LINES: read_json_lines, INTERVALS: read_intervals, LOG: read_log_lines, RUN: read_run_history,
}


def read_operations(
    source: Source, format: str | None = None, name: str | None = None, notes: list[str] | None = None,  # noqa: A002
    *, reading: ReadContext | None = None,
) -> Iterator[HistoryOp]:
    """The operations of a history, in the order in which they are written.

    source: a path (of a file, gzipped or not, or of a run directory), "-" for standard input, or a binary stream.
    format: one of `FORMATS`; recognised if it is None.
    name: what messages call the source.
    notes: gets, after the last operation, what was passed over and what else a reader should know, in words.
    reading: the user's names and limits; it gets the notes, and the counts of what was left out.
    Raises, from the first operation on, InputError for what cannot be opened and HistoryError (one line, with file and
    line) for what cannot be understood.
    """
    if format is not None and format not in FORMATS:
        raise InputError(f"unknown format {format!r}; {did_you_mean(format, FORMATS)}")
    reading = reading or ReadContext(notes=[] if notes is None else notes)
    parts = parts_of(source)
    index = 0
    for part in parts:
        lines = open_lines(part, name, reading)
        try:
            found = format or recognise(lines)
            ops = FORMATS[found](lines)
            names = reading.names
            if names.fields and found in (LOG, RUN):
                ops = _with_fields(ops, lines)
            if names.functions or names.ignored_results or names.ignored_arguments:
                ops = with_functions(ops, reading, rename=found != INTERVALS)
            for op in ops:
                yield op._replace(index=index) if len(parts) > 1 else op
                index += 1
            for note in lines.notes():
                reading.note(note)
        finally:
            lines.close()
    account_for_watches(source, reading)


def _with_fields(ops: Iterator[HistoryOp], lines: Lines) -> Iterator[HistoryOp]:
    """The operations of a format whose fields have no names of their own, mapped under Jepsen's."""
    return (operation_of(lines, op.line, op.index, fields_of(op)) for op in ops)


def format_of(source: Source) -> str | None:
    """The format of a history, None where there is nothing in it. Raises as `read_operations` does."""
    lines = open_lines(parts_of(source)[0])
    try:
        return recognise(lines) if any(True for _ in lines.look_ahead(1)) else None
    finally:
        lines.close()
