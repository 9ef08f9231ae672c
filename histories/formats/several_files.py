"""Joins the files of one history.

Several files, such as one for each client, are one history. They need one format, and a time from one clock
in each operation. Equal times overlap, and a process keeps its name across files. Lines without a process are those
of their file.
"""

from codecs import BOM_UTF8
from collections.abc import Iterator, Sequence
from pathlib import Path

from fencepost.histories.errors import InputError
from fencepost.histories.event import INFO
from fencepost.histories.foreign.context import ReadContext
from fencepost.histories.foreign.operations import NEMESIS, FileLine, HistoryOp
from fencepost.histories.formats.source import Lines

#: Jepsen and Elle write these if they know no times.
_NO_TIMES = ({0}, {-1})
_NEEDS_TIMES = "only times can order the operations of several files; give each its time, or join them in their order"


def checked_files(paths: Sequence[Path]) -> list[Path]:
    """Return the paths. Raises InputError unless each is another file."""
    seen = set()
    for path in paths:
        if str(path) == "-" or path.is_dir():
            raise InputError(f"{path}: only files can be checked together; check a folder or standard input alone")
        if path.resolve() in seen:
            raise InputError(f"{path}: this file is given twice; give each once")
        seen.add(path.resolve())
    return list(paths)


class JoinedFiles:
    """Numbers the operations of several files through, and checks that their times can be compared."""

    def __init__(self, reading: ReadContext) -> None:
        self._reading = reading
        self._count = 0
        #: The name, the format and the unit of time of the first file with an operation.
        self._first: tuple[str, str, int | None] | None = None
        self._file_of_process: dict[object, str] = {}
        #: Up to two of all times.
        self._times: set[int] = set()

    def begin(self, lines: Lines) -> None:
        """Prepare for a file, before its reader starts. Raises HistoryError if it is empty."""
        if not lines.start().removeprefix(BOM_UTF8).strip():
            raise lines.error("the file is empty; leave it out if its client did nothing, or else record it again", 1)
        lines.first_index = self._count
        self._reading.time_unit_ns = None

    def operations(self, ops: Iterator[HistoryOp], lines: Lines, format_: str) -> Iterator[HistoryOp]:
        """Yield the operations of one file, with lines that name it. Raises HistoryError."""
        line_type = FileLine.of(lines.name, self._count)
        times: set[int] = set()
        for op in ops:
            process = op.process
            if process != NEMESIS:
                if op.time is None and op.type != INFO:
                    raise lines.error(f"this operation has no time, but {_NEEDS_TIMES}", op.line)
                if op.time is not None and len(times) < 2:
                    times.add(op.time)
                process = self._process(process, lines.name)
            yield op._replace(index=self._count, process=process, line=line_type(op.line))
            self._count += 1
        if times in _NO_TIMES:
            raise lines.error(f"each time is {min(times)}, but {_NEEDS_TIMES}", 1)
        self._times |= times
        if times:
            self._compare(lines, format_)
        else:
            self._reading.note(f"{lines.name} has no operation of a client")
            self._reading.time_unit_ns = self._first and self._first[2]

    def end(self) -> None:
        """Raise InputError if the times do not order anything."""
        if len(self._times) == 1:
            raise InputError(f"all operations have the time {min(self._times)}, but {_NEEDS_TIMES}")

    def _process(self, process: object, name: str) -> object:
        if process is None:
            self._reading.note("lines name no process: each file is taken as one")
            return name
        if self._file_of_process.setdefault(process, name) != name:
            self._reading.note("a process that is in several files is taken as one client")
        return process

    def _compare(self, lines: Lines, format_: str) -> None:
        self._first = self._first or (lines.name, format_, self._reading.time_unit_ns)
        name, first_format, unit_ns = self._first
        if format_ != first_format:
            raise lines.error(f"the format is {format_}, but that of {name} is {first_format}; write all in one", 1)
        if unit_ns != self._reading.time_unit_ns:
            raise lines.error(f"the times are named with another unit than in {name}; write all in one unit", 1)
