"""Where a history comes from: a file, a run directory, standard input, or an open stream; gzipped or not.

`Lines` gives its text line by line with their numbers, keeps one line in memory, and lets a recogniser look at the
first lines before they are read for good.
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

#: What a caller may give: a path, "-" for standard input, or a binary stream.
Source = Path | str | IO[bytes]

_GZIP_MAGIC = b"\x1f\x8b"
#: How Jepsen's binary test.jepsen begins.
_JEPSEN_MAGIC = b"JEPSEN"
_BUFFER_BYTES = 65_536
#: So many bytes at a stream's start tell how it is written.
_START_BYTES = 1_024
#: The longest line. Go's json.Marshal and Clojure's pr write a whole history as one.
MAX_LINE_BYTES = 512 * 1024**2
#: Lists and maps may be nested so deep; a history's values are nested a handful of levels.
MAX_DEPTH = 200
TOO_DEEP = f"nested too deep: there can be {MAX_DEPTH} levels at most"
#: A long line is read in pieces of this size, so that the limits hold meanwhile.
_PIECE_BYTES = 1024**2
#: The limits are looked at after so many bytes; a line counts as at least `_LINE_BYTES`.
_PACE_BYTES, _LINE_BYTES = 65_536, 64
#: How long a silent pipe is waited for between two looks at the limits.
_PATIENCE_S = 0.05


class Lines:
    """The numbered lines of a text, read once. `number` is that of the line read last, from 1.

    remarks: what a reader should know of how the text was taken, in words, each once.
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
        self._passed_over, self._first_passed_over = 0, ""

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
        """Up to `most` of the lines that come next, without reading them for good."""
        for place in range(most):
            if place == len(self._ahead):
                line = self._read(self.number + place + 1)
                if not line:
                    return
                self._ahead.append(line)
            yield self._ahead[place]

    def remark(self, words: str) -> None:
        """Keep a remark, once."""
        self.remarks[words] = None

    def pass_over(self, line: str) -> None:
        """Count the line read last as one that holds no operation."""
        if not self._passed_over:
            self._first_passed_over = f"line {self.number}: {line.strip()[:60]!r}"
        self._passed_over += 1
        self.reading.left_out["lines without an operation"] += 1

    def pace(self) -> None:
        """Look at the limits of time and memory; raises what `ReadContext.pace` raises."""
        self._unpaced_bytes = 0
        self.reading.spend()

    def notes(self) -> list[str]:
        """The remarks, and how many lines were passed over."""
        lines = "1 line holds" if self._passed_over == 1 else f"{self._passed_over:,} lines hold"
        passed_over = [f"{lines} no operation and {'is' if self._passed_over == 1 else 'are'} passed over, first "
                       f"{self._first_passed_over}"] if self._passed_over else []
        return [*self.remarks, *passed_over]

    def refusal(self, what: str, number: int | None = None) -> HistoryError:
        """The error that names this text and a line of it, by default the one read last."""
        return HistoryError(f"{self.name} line {self.number if number is None else number}: {what}")

    def torn_or(self, line: str, what: str, number: int | None = None) -> HistoryError:
        """As `refusal`; a line that does not end was torn."""
        how = what if line.endswith("\n") else "torn (its writer was killed or the disk was full)"
        return self.refusal(f"{how}: {line.strip()[:60]!r}", number)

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
            return line.decode("utf-8-sig") if number == 1 else line.decode()  # some editors sign a file
        except UnicodeDecodeError as error:
            raise self.refusal(f"not UTF-8 text ({error.reason} at byte {error.start} of the line); save it as UTF-8",
                               number) from None
        except (EOFError, gzip.BadGzipFile, zlib.error):
            raise self.refusal("the gzipped data is torn here (its writer was killed or the disk was full)",
                               number) from None
        except OSError as error:
            raise HistoryError(f"{self.name}: cannot be read: {error.strerror or error}") from None

    def _open(self) -> None:
        if not isinstance(self._file, _Recoded):
            file = _unzipped(self._file)
            if _start(file).startswith(_JEPSEN_MAGIC):
                raise self.refusal("Jepsen's binary format; give the history.edn beside it, or the folder", 1)
            self._file = _recoded(file)

    def _long_line(self, piece: bytes, number: int) -> bytearray:
        """The line that begins with this piece."""
        line = bytearray(piece)
        while piece and not piece.endswith(b"\n"):
            piece = self._file.readline(_PIECE_BYTES)
            line += piece
            self.pace()
            if len(line) > MAX_LINE_BYTES:
                raise self.refusal(f"this line is longer than the limit of {MAX_LINE_BYTES // 1024**2} MiB; write one "
                                   "operation a line", number)
        return line


class _Pipe(io.RawIOBase):
    """A pipe or a terminal that is waited for only as long as the limits allow."""

    def __init__(self, descriptor: int, pace: Callable[[], None]) -> None:
        self._descriptor, self._pace = descriptor, pace

    def readable(self) -> bool:
        """It is."""
        return True

    def readinto(self, buffer: Any) -> int:
        """Wait for the next bytes; 0 at the end."""
        self._pace()
        while not select.select([self._descriptor], [], [], _PATIENCE_S)[0]:
            self._pace()
        return os.readv(self._descriptor, [buffer])


def _paced(file: IO[bytes], reading: ReadContext | None) -> IO[bytes]:
    """The stream, as a `_Pipe` if reading it can block and there are limits."""
    if reading is None or reading.pace is None or os.name != "posix":
        return file
    try:
        if stat.S_ISREG(os.fstat(file.fileno()).st_mode):
            return file
    except (OSError, ValueError):  # a stream in memory
        return file
    return io.BufferedReader(_Pipe(file.fileno(), reading.pace), _BUFFER_BYTES)


def _without_waiting(path: str, flags: int) -> int:
    """Open a named pipe though it has no writer yet."""
    return os.open(path, flags | os.O_NONBLOCK)


def parts_of(source: Source) -> list[Source]:
    """The files that make up one history: of a report of etcd's robustness tests one a client, else the source itself.
    """
    if isinstance(source, (str, Path)) and str(source) != "-":
        clients = sorted(Path(source).glob("client-*/operations.json"), key=lambda path: (len(str(path)), path))
        return [*clients] or [source]
    return [source]


def account_for_watches(source: Source, reading: ReadContext) -> None:
    """Count the files that lie beside the operations of a report of etcd's and are not read."""
    is_path = isinstance(source, (str, Path)) and str(source) != "-"
    if clients := len([*Path(str(source)).glob("client-*/watch.json")]) if is_path else 0:
        reading.note(f"the watches of {clients} client{'' if clients == 1 else 's'} are passed over")
        reading.left_out["files of watches"] += clients


def open_lines(source: Source, name: str | None = None, reading: ReadContext | None = None) -> Lines:
    """The lines of a source; gzip is known by its first bytes. Raises InputError, in one line."""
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


#: What Jepsen leaves of a test, the best first; a test that crashed may have its log alone.
_JEPSENS = [name + end for name in ("history.edn", "history.txt", "jepsen.log") for end in ("", ".gz")]


def _file(path: Path) -> Path:
    """The history that a path means: itself, or that of a run directory of ours or of Jepsen's.

    In a store of Jepsen's or Maelstrom's, or the folder of one test there, that is the latest run.
    """
    if path.is_dir() and not (path / HISTORY).is_file():
        runs = sorted((*path.glob("*/"), *path.glob("*/*/")), key=_run_name, reverse=True)
        for folder in (path, path / "latest", path / "current", *runs):
            for name in _JEPSENS:
                if (folder / name).is_file():
                    return folder / name
    return history_file(path)


def _run_name(folder: Path) -> str:
    """Runs are named by the time at which they began."""
    return folder.name


def _unzipped(file: IO[bytes]) -> IO[bytes]:
    """The stream, or what is zipped in it. A stream that cannot be looked into is taken as it is."""
    if not _start(file).startswith(_GZIP_MAGIC):
        return file
    # Its own buffer is Python's, and lines are short.
    return io.BufferedReader(gzip.GzipFile(fileobj=file), _BUFFER_BYTES)


def _start(file: IO[bytes]) -> bytes:
    """The first bytes, not read for good."""
    peek = getattr(file, "peek", None)
    if peek is not None:
        return bytes(peek(_START_BYTES))
    start = file.read(_START_BYTES) if file.seekable() else b""
    if start:
        file.seek(-len(start), 1)
    return start


class _Recoded:
    """The lines of a text in UTF-16, or with the old Mac's line ends, as those of one in UTF-8."""

    def __init__(self, file: IO[bytes], encoding: str) -> None:
        self._text = io.TextIOWrapper(file, encoding)

    def readline(self, most: int) -> bytes:
        """As that of a binary file."""
        return self._text.readline(most).encode()


def _recoded(file: IO[bytes]) -> IO[bytes] | _Recoded:
    """The stream, its lines in UTF-8."""
    start = _start(file)
    encoding = encoding_of(start)
    return _Recoded(file, encoding) if encoding == "utf-16" or (b"\r" in start[:-1] and b"\n" not in start) else file
