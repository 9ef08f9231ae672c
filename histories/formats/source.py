"""Opens the source of a history. `Lines` yields its text, and can look ahead to detect the format.

A history is a file, a run directory of Fencepost, Jepsen or Maelstrom, or standard input (`-`), gzipped or not. Files
are read line by line, but a JSON array and the formats of isolation checkers are held in memory as a whole.

These are errors: a line over 512 MiB, nesting over 200 levels, a multi-line EDN string over 100,000 characters, an
integer over 4,300 digits, and a time over 64 bits.

`--time-limit` (60 s) and `--memory` (2 GiB) also apply to reading. If either is reached, or the system runs out of
memory, the verdict is `unknown`. That memory is enough for one to two million operations on registers, but only for
about 400,000 transactions of `list-append` (`python -m benchmarks.list_memory`).
"""

import gzip
import io
import os
import re
import select
import stat
import sys
import zlib
from collections import deque
from collections.abc import Callable, Iterator
from contextlib import closing
from pathlib import Path
from typing import IO, Any

from fencepost.histories.errors import HistoryError, InputError
from fencepost.histories.foreign.context import ReadContext
from fencepost.histories.store import HISTORY, history_file
from fencepost.histories.text.decoding import encoding_of

#: A path, "-" for standard input, or a binary stream.
Source = Path | str | IO[bytes]

_GZIP_MAGIC = b"\x1f\x8b"
#: The first bytes of Jepsen's binary test.jepsen.
_JEPSEN_MAGIC = b"JEPSEN"
#: The start of a log of Cobra: the first transaction, and the letter of the next record.
_COBRA_START = re.compile(rb"S(?=.{0,7}[\0-\x08]).{8}[RWC]", re.DOTALL)
_BUFFER_BYTES = 65_536
#: The objects that are parsed from a block of this size stay in the processor's cache.
_BLOCK_BYTES = 16_384
#: The compression and the encoding are detected from this many bytes.
_START_BYTES = 1_024
#: The longest line. Go's json.Marshal and Clojure's pr write a whole history on one line.
MAX_LINE_BYTES = 512 * 1024**2
#: The maximum nesting of lists and maps. Real histories have only a few levels.
MAX_DEPTH = 200
TOO_DEEP = f"nested too deep: there can be {MAX_DEPTH} levels at most"
#: A long line is read in pieces of this size, with a check of the limits after each.
_PIECE_BYTES = 1024**2
#: The limits are checked every `_PACE_BYTES`. Each line counts as its length plus `_LINE_BYTES`.
_PACE_BYTES, _LINE_BYTES = 65_536, 64
#: The time between two checks of the limits while a pipe is idle.
_POLL_INTERVAL_S = 0.05
#: A sample has this many lines, and this many characters of each.
_SAMPLE_LINES, _SAMPLE_CHARACTERS = 200, 20_000
_READ_ERRORS = (OSError, EOFError, zlib.error)


class Lines:
    """An iterator over the lines of a text.

    number: the number of the current line, from 1.
    remarks: notes for the user about how the text was interpreted, without duplicates.
    first_index: how many operations the files before it have, if several are one history.
    """

    def __init__(
        self, file: IO[bytes], name: str, owned: IO[bytes] | None = None, reading: ReadContext | None = None
    ) -> None:
        self.name = name
        self.reading = reading or ReadContext()
        self._unpaced_bytes = 0
        self.number = self.first_index = 0
        self._binary = file
        self._file: IO[bytes] | _Recoded = file
        self._owned = owned
        self._start: bytes | None = None
        self._ahead: deque[str] = deque()
        self.remarks: dict[str, None] = {}
        self._skipped, self._first_skipped = 0, ""

    def __iter__(self) -> Iterator[str]:
        return self

    def __next__(self) -> str:
        line = self._ahead.popleft() if self._ahead else self._read(self.number + 1)
        if not line:
            raise StopIteration
        self.number += 1
        return line

    def close(self) -> None:
        """Close the file, if it was opened here."""
        if self._owned is not None:
            self._owned.close()

    def look_ahead(self, most: int) -> Iterator[str]:
        """Yield up to `most` of the next lines, without consuming them."""
        for place in range(most):
            if place == len(self._ahead):
                line = self._read(self.number + place + 1)
                if not line:
                    return
                self._ahead.append(line)
            yield self._ahead[place]

    def sample(self) -> list[str]:
        """Return the beginnings of the next lines that are not blank, without consuming them."""
        return [line[:_SAMPLE_CHARACTERS] for line in self.look_ahead(_SAMPLE_LINES) if not line.isspace()]

    def blocks(self) -> Iterator[tuple[int, str]]:
        """Yield the rest of the text in pieces of whole lines, each with the number of its first line.

        This is several times faster than iterating, if the lines are short.
        """
        while block := "".join(self._ahead) or self._read(self.number + 1, _BLOCK_BYTES):
            self._ahead.clear()
            first = self.number + 1
            self.number += block.count("\n", 0, -1) + 1
            yield first, block

    def scanned_by(self, scan: Callable[[bytes], tuple[int, int]]) -> Iterator[None]:
        """Offer the next lines to a faster reader until it leaves one, and yield after each piece that it has taken.

        scan: reads whole lines from the start of some bytes, and returns how many bytes and lines it has read.
        """
        # A line that crosses the end of the buffer is read as usual. Then the scanner gets the rest of the new buffer.
        while (line := next(self.look_ahead(1), "")) and len(line) < _PIECE_BYTES and scan(line.encode())[0]:
            next(self)
            yield
            if not self._ahead and isinstance(self._file, io.BufferedReader):
                try:
                    size, count = scan(self._file.peek())
                except _READ_ERRORS as error:
                    raise self._read_error(error, self.number + 1) from None
                self._file.read(size)
                self.number += count
                self._unpaced_bytes += size
                yield

    def put_back(self, block: str) -> None:
        """Undo the reading of the latest block, so that it can be read line by line."""
        self._ahead.extend(io.StringIO(block, newline="\n"))
        self.number -= len(self._ahead)

    def start(self) -> bytes:
        """Return the first bytes, after decompression, without consuming them. Raises HistoryError."""
        if self._start is None:
            try:
                file = _unzipped(self._binary)
                self._start = _start(file)
            except _READ_ERRORS as error:
                raise self._read_error(error, 1) from None
            if self._start.startswith(_JEPSEN_MAGIC):
                raise self.error("Jepsen's binary format; give the history.edn beside it, or the folder", 1)
            self._binary, self._file = file, _recoded(file)
        return self._start

    def content(self) -> bytes:
        """Return all bytes of a binary file. Raises HistoryError."""
        self.start()
        pieces = []
        try:
            while piece := self._binary.read(_PIECE_BYTES):
                pieces.append(piece)
                self.pace()
        except _READ_ERRORS as error:
            raise self._read_error(error, 1) from None
        return b"".join(pieces)

    def remark(self, words: str) -> None:
        """Add a note for the user."""
        self.remarks[words] = None

    def skip(self, line: str, number: int | None = None) -> None:
        """Count a line, by default the current one, as skipped because it holds no operation."""
        if not self._skipped:
            self._first_skipped = f"line {number or self.number}: {line.strip()[:60]!r}"
        self._skipped += 1
        self.reading.left_out["lines without an operation"] += 1

    def pace(self) -> None:
        """Check the limits on time and memory. Raises whatever `ReadContext.pace` raises."""
        self._unpaced_bytes = 0
        self.reading.spend()

    def notes(self) -> list[str]:
        """Return the remarks, and a note about the skipped lines."""
        lines = "1 line holds" if self._skipped == 1 else f"{self._skipped:,} lines hold"
        skipped = (
            [f"{lines} no operation and {'is' if self._skipped == 1 else 'are'} skipped, first {self._first_skipped}"]
            if self._skipped
            else []
        )
        return [*self.remarks, *skipped]

    def error(self, what: str, number: int | None = None) -> HistoryError:
        """Return an error that names this source and a line, by default the current one."""
        return HistoryError(f"{self.name} line {self.number if number is None else number}: {what}")

    def line_error(self, line: str, what: str, number: int | None = None) -> HistoryError:
        """Return an error that quotes the line. If it has no newline, report it as truncated instead of `what`."""
        how = what if line.endswith("\n") else "truncated (its writer was killed or the disk was full)"
        return self.error(f"{how}: {line.strip()[:60]!r}", number)

    def _read(self, number: int, at_least_bytes: int = 0) -> str:
        """Return the next line, or as many whole lines as it takes to reach this size."""
        if number == 1:
            self.start()
        try:
            line = self._file.read(at_least_bytes) if at_least_bytes else b""
            line += self._file.readline(_PIECE_BYTES)
            self._unpaced_bytes += len(line) + _LINE_BYTES
            if self._unpaced_bytes > _PACE_BYTES:
                self.pace()
                if len(line) >= _PIECE_BYTES:
                    return self._long_line(line, number).decode("utf-8-sig")
            return line.decode("utf-8-sig") if number == 1 else line.decode()  # some editors add a byte-order mark
        except UnicodeDecodeError as error:
            before = error.object[: error.start]
            column = len(before.rpartition(b"\n")[2])
            raise self.error(
                f"not UTF-8 text ({error.reason} at byte {column} of the line); save it as UTF-8",
                number + (before.count(b"\n") if at_least_bytes else 0),
            ) from None
        except _READ_ERRORS as error:
            raise self._read_error(error, number) from None

    def _read_error(self, error: Exception, number: int) -> HistoryError:
        if isinstance(error, OSError) and not isinstance(error, gzip.BadGzipFile):
            return HistoryError(f"{self.name}: cannot be read: {error.strerror or error}")
        return self.error("the gzipped data is truncated here (its writer was killed or the disk was full)", number)

    def _long_line(self, piece: bytes, number: int) -> bytearray:
        """Read the rest of the line that begins with this piece."""
        line = bytearray(piece)
        while piece and not piece.endswith(b"\n"):
            piece = self._file.readline(_PIECE_BYTES)
            line += piece
            self.pace()
            if len(line) > MAX_LINE_BYTES:
                raise self.error(
                    f"this line is longer than the limit of {MAX_LINE_BYTES // 1024**2} MiB; write one "
                    "operation a line",
                    number,
                )
        return line


def is_comment(line: str) -> bool:
    """Return whether the whole line is a comment, as in a shell script or in C."""
    return line.lstrip().startswith(("#", "//"))


def is_cobra(start: bytes) -> bool:
    """Return whether a file that begins like this is a log of Cobra."""
    return _COBRA_START.match(start) is not None


class _Pipe(io.RawIOBase):
    """A pipe or a terminal. It checks the limits while it waits for input."""

    def __init__(self, descriptor: int, pace: Callable[[], None]) -> None:
        self._descriptor, self._pace = descriptor, pace

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: Any) -> int:
        """Wait for the next bytes. Return their number, or 0 at the end."""
        self._pace()
        while not select.select([self._descriptor], [], [], _POLL_INTERVAL_S)[0]:
            self._pace()
        return os.readv(self._descriptor, [buffer])


def _paced(file: IO[bytes], reading: ReadContext | None) -> IO[bytes]:
    """Wrap the stream in a `_Pipe` if reading it can block and there are limits."""
    if reading is None or reading.pace is None or os.name != "posix":
        return file
    try:
        if stat.S_ISREG(os.fstat(file.fileno()).st_mode):
            return file
    except OSError, ValueError:  # a stream in memory
        return file
    return io.BufferedReader(_Pipe(file.fileno(), reading.pace), _BUFFER_BYTES)


def _without_waiting(path: str, flags: int) -> int:
    """Open a named pipe without waiting for a writer."""
    return os.open(path, flags | os.O_NONBLOCK)


def parts_of(source: Source) -> list[Source]:
    """Return the files of one history: one per client for a folder of etcd or Cobra, else just the source."""
    if not isinstance(source, (str, Path)) or str(source) == "-":
        return [source]
    folder = Path(source)
    clients = [*folder.glob("client-*/operations.json")] or [*folder.glob("full-history.json")] or _cobra_logs(folder)
    return [*sorted(clients, key=lambda path: (len(str(path)), path))] or [source]


def _cobra_logs(folder: Path) -> list[Path]:
    """Return all logs that are not empty, if one of them is Cobra's. Raises InputError."""
    starts = {}
    for path in folder.glob("T*.log"):
        with closing(open_lines(path)) as lines:
            starts[path] = lines.start()
    return [path for path, start in starts.items() if start] if any(map(is_cobra, starts.values())) else []


def watch_files(source: Source) -> list[Path]:
    """Return the watch files in a report of etcd's robustness tests; none for any other source."""
    is_path = isinstance(source, (str, Path)) and str(source) != "-"
    return sorted(Path(str(source)).glob("client-*/watch.json")) if is_path else []


def open_lines(source: Source, name: str | None = None, reading: ReadContext | None = None) -> Lines:
    """Open a source. Gzip is detected from the first bytes. Raises InputError."""
    if isinstance(source, (str, Path)):
        if str(source) == "-":
            if sys.stdin is None:
                raise InputError("standard input is closed; give a file, or pipe the history in")
            return Lines(_paced(sys.stdin.buffer, reading), name or "standard input", None, reading)
        path = _file(Path(source))
        try:
            is_limited = reading is not None and reading.pace is not None and path.is_fifo()
            file = open(path, "rb", _BUFFER_BYTES, opener=_without_waiting if is_limited else None)  # noqa: SIM115  # `Lines` closes it
            lines = Lines(_paced(file, reading), name or str(path), file, reading)
            if path.parent not in (Path(source), Path(source).parent):
                lines.remark(f"{source} holds several runs: {path} is read")
            return lines
        except OSError as error:
            raise InputError(f"{path}: cannot be read: {error.strerror or error}") from None
    return Lines(source, name or getattr(source, "name", None) or "history", None, reading)


#: The files in which Jepsen and dbcop store a history, best first. A test that crashed may have only its log.
_HISTORY_FILES = [
    name + end for name in ("history.edn", "history.txt", "jepsen.log", "history.bincode") for end in ("", ".gz")
]


def _file(path: Path) -> Path:
    """Return the history file for a path: the path itself, or the file in a run directory of Fencepost or Jepsen.

    For a store of Jepsen or Maelstrom, or the folder of one test in it, use the latest run.
    """
    if path.is_dir() and not (path / HISTORY).is_file():
        runs = sorted((*path.glob("*/"), *path.glob("*/*/")), key=_run_name, reverse=True)
        for folder in (path, path / "latest", path / "current", *runs):
            for name in _HISTORY_FILES:
                if (folder / name).is_file():
                    return folder / name
    return history_file(path)


def _run_name(folder: Path) -> str:
    """Return the name of a run's folder. Jepsen names a run after its start time."""
    return folder.name


def _unzipped(file: IO[bytes]) -> IO[bytes]:
    """Return the stream, decompressed if it is gzipped. A stream that cannot be peeked at is returned unchanged."""
    if not _start(file).startswith(_GZIP_MAGIC):
        return file
    # GzipFile's own readline is written in Python, which is slow for many short lines.
    return io.BufferedReader(gzip.GzipFile(fileobj=file), _BUFFER_BYTES)


def _start(file: IO[bytes]) -> bytes:
    """Return the first bytes without consuming them."""
    peek = getattr(file, "peek", None)
    if peek is not None:
        return bytes(peek(_START_BYTES))
    start = file.read(_START_BYTES) if file.seekable() else b""
    if start:
        file.seek(-len(start), 1)
    return start


class _Recoded:
    """Converts a text in UTF-16, or with CR line ends, to lines in UTF-8."""

    def __init__(self, file: IO[bytes], encoding: str) -> None:
        self._text = io.TextIOWrapper(file, encoding)

    def read(self, most: int) -> bytes:
        return self._text.read(most).encode()

    def readline(self, most: int) -> bytes:
        return self._text.readline(most).encode()


def _recoded(file: IO[bytes]) -> IO[bytes] | _Recoded:
    """Return a stream that yields the lines in UTF-8."""
    start = _start(file)
    encoding = encoding_of(start)
    return _Recoded(file, encoding) if encoding == "utf-16" or (b"\r" in start[:-1] and b"\n" not in start) else file
