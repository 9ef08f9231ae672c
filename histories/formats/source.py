"""Opens the source of a history: a file, a run directory, standard input or a stream. It may be gzipped.

`Lines` yields the text line by line, and keeps only one line in memory. It can also look ahead to detect the format.
"""

import gzip
import io
import os
import select
import stat
import sys
import zlib
from collections import deque
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import IO, Any

from fencepost.histories.errors import HistoryError, InputError
from fencepost.histories.foreign.context import ReadContext
from fencepost.histories.store import HISTORY, history_file
from fencepost.histories.text import encoding_of

#: A path, "-" for standard input, or a binary stream.
Source = Path | str | IO[bytes]

_GZIP_MAGIC = b"\x1f\x8b"
#: The first bytes of Jepsen's binary test.jepsen.
_JEPSEN_MAGIC = b"JEPSEN"
_BUFFER_BYTES = 65_536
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


class Lines:
    """An iterator over the lines of a text.

    number: the number of the current line, from 1.
    remarks: notes for the user about how the text was interpreted, without duplicates.
    """

    def __init__(self, file: IO[bytes], name: str, owned: IO[bytes] | None = None,
                 reading: ReadContext | None = None) -> None:
        self.name = name
        self.reading = reading or ReadContext()
        self._unpaced_bytes = 0
        self.number = 0
        self._file: IO[bytes] | _Recoded = file
        self._owned = owned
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

    def remark(self, words: str) -> None:
        """Add a note for the user."""
        self.remarks[words] = None

    def skip(self, line: str) -> None:
        """Count the current line as skipped, because it holds no operation."""
        if not self._skipped:
            self._first_skipped = f"line {self.number}: {line.strip()[:60]!r}"
        self._skipped += 1
        self.reading.left_out["lines without an operation"] += 1

    def pace(self) -> None:
        """Check the limits on time and memory. Raises whatever `ReadContext.pace` raises."""
        self._unpaced_bytes = 0
        self.reading.spend()

    def notes(self) -> list[str]:
        """Return the remarks, and a note about the skipped lines."""
        lines = "1 line holds" if self._skipped == 1 else f"{self._skipped:,} lines hold"
        skipped = [f"{lines} no operation and {'is' if self._skipped == 1 else 'are'} skipped, first "
                       f"{self._first_skipped}"] if self._skipped else []
        return [*self.remarks, *skipped]

    def error(self, what: str, number: int | None = None) -> HistoryError:
        """Return an error that names this source and a line, by default the current one."""
        return HistoryError(f"{self.name} line {self.number if number is None else number}: {what}")

    def line_error(self, line: str, what: str, number: int | None = None) -> HistoryError:
        """Return an error that quotes the line. If the line has no newline, report it as truncated instead of `what`.
        """
        how = what if line.endswith("\n") else "truncated (its writer was killed or the disk was full)"
        return self.error(f"{how}: {line.strip()[:60]!r}", number)

    def _read(self, number: int) -> str:
        try:
            if number == 1:
                self._open()
            line = self._file.readline(_PIECE_BYTES)
            self._unpaced_bytes += len(line) + _LINE_BYTES
            if self._unpaced_bytes > _PACE_BYTES:
                self.pace()
                if len(line) >= _PIECE_BYTES:
                    return self._long_line(line, number).decode("utf-8-sig")
            return line.decode("utf-8-sig") if number == 1 else line.decode()  # some editors add a byte-order mark
        except UnicodeDecodeError as error:
            raise self.error(f"not UTF-8 text ({error.reason} at byte {error.start} of the line); save it as UTF-8",
                               number) from None
        except (EOFError, gzip.BadGzipFile, zlib.error):
            raise self.error("the gzipped data is truncated here (its writer was killed or the disk was full)",
                               number) from None
        except OSError as error:
            raise HistoryError(f"{self.name}: cannot be read: {error.strerror or error}") from None

    def _open(self) -> None:
        if not isinstance(self._file, _Recoded):
            file = _unzipped(self._file)
            if _start(file).startswith(_JEPSEN_MAGIC):
                raise self.error("Jepsen's binary format; give the history.edn beside it, or the folder", 1)
            self._file = _recoded(file)

    def _long_line(self, piece: bytes, number: int) -> bytearray:
        """Read the rest of the line that begins with this piece."""
        line = bytearray(piece)
        while piece and not piece.endswith(b"\n"):
            piece = self._file.readline(_PIECE_BYTES)
            line += piece
            self.pace()
            if len(line) > MAX_LINE_BYTES:
                raise self.error(f"this line is longer than the limit of {MAX_LINE_BYTES // 1024**2} MiB; write one "
                                   "operation a line", number)
        return line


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
    except (OSError, ValueError):  # a stream in memory
        return file
    return io.BufferedReader(_Pipe(file.fileno(), reading.pace), _BUFFER_BYTES)


def _without_waiting(path: str, flags: int) -> int:
    """Open a named pipe without waiting for a writer."""
    return os.open(path, flags | os.O_NONBLOCK)


def parts_of(source: Source) -> list[Source]:
    """Return the files of one history: one per client for a report of etcd's robustness tests, else just the source."""
    if isinstance(source, (str, Path)) and str(source) != "-":
        clients = sorted(Path(source).glob("client-*/operations.json"), key=lambda path: (len(str(path)), path))
        return [*clients] or [source]
    return [source]


def account_for_watches(source: Source, reading: ReadContext) -> None:
    """Count the watch files in a report of etcd's robustness tests. They are not checked."""
    is_path = isinstance(source, (str, Path)) and str(source) != "-"
    if clients := len([*Path(str(source)).glob("client-*/watch.json")]) if is_path else 0:
        reading.note(f"the watches of {clients} client{'' if clients == 1 else 's'} are not checked")
        reading.left_out["files of watches"] += clients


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
            file = open(path, "rb", opener=_without_waiting if is_limited else None)  # noqa: SIM115  # `Lines` closes it
            lines = Lines(_paced(file, reading), name or str(path), file, reading)
            if path.parent not in (Path(source), Path(source).parent):
                lines.remark(f"{source} holds several runs: {path} is read")
            return lines
        except OSError as error:
            raise InputError(f"{path}: cannot be read: {error.strerror or error}") from None
    return Lines(source, name or getattr(source, "name", None) or "history", None, reading)


#: The files in which Jepsen stores a history, best first. A test that crashed may have only its log.
_JEPSEN_FILES = [name + end for name in ("history.edn", "history.txt", "jepsen.log") for end in ("", ".gz")]


def _file(path: Path) -> Path:
    """Return the history file for a path: the path itself, or the file in a run directory of Fencepost or Jepsen.

    For a store of Jepsen or Maelstrom, or the folder of one test in it, use the latest run.
    """
    if path.is_dir() and not (path / HISTORY).is_file():
        runs = sorted((*path.glob("*/"), *path.glob("*/*/")), key=_run_name, reverse=True)
        for folder in (path, path / "latest", path / "current", *runs):
            for name in _JEPSEN_FILES:
                if (folder / name).is_file():
                    return folder / name
    return history_file(path)


def _run_name(folder: Path) -> str:
    """Jepsen names a run after its start time."""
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

    def readline(self, most: int) -> bytes:
        return self._text.readline(most).encode()


def _recoded(file: IO[bytes]) -> IO[bytes] | _Recoded:
    """Return a stream that yields the lines in UTF-8."""
    start = _start(file)
    encoding = encoding_of(start)
    return _Recoded(file, encoding) if encoding == "utf-16" or (b"\r" in start[:-1] and b"\n" not in start) else file
