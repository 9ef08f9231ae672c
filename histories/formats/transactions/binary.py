"""Reads the two binary formats in which PolySI's example histories are published.

`dbcop-bincode` is the `history.bincode` of dbcop of 2019, or its folder. It is little-endian. It has five numbers
and three strings that describe the run, and then the sessions. Each list and string begins with its length.

`cobra` is a folder with one big-endian `T*.log` for each session, without timestamps.
A record is a letter and its numbers: `S` (start) and `C` (commit)
with the transaction; `W` with the write's id, the key and a hash of the value; `R` with the writer's transaction and
the same three. The id of a write is unique, so it serves as the value.
"""

import re
import struct
from collections.abc import Iterator
from pathlib import Path

from fencepost.histories.errors import HistoryError
from fencepost.histories.foreign.operations import HistoryOp
from fencepost.histories.formats.source import Lines
from fencepost.histories.formats.transactions.dbcop import transactions_of
from fencepost.histories.formats.transactions.sessions import READ, WRITE, SessionTransaction, operations_of

#: Five numbers below 2**40, and the length of a short string.
_BINCODE = re.compile(rb"(?:.{5}\0{3}){5}..\0{6}", re.DOTALL)
_LENGTH, _FLAG, _EVENT = struct.Struct("<Q"), struct.Struct("?"), struct.Struct("<?QQ?")
_PARAMETERS, _STRINGS = 5, 3

_RECORDS = {
    b"S": struct.Struct(">q"),
    b"C": struct.Struct(">q"),
    b"W": struct.Struct(">3q"),
    b"R": struct.Struct(">4q"),
}
#: The writers that stand for the initial state and for a missing key.
_NO_WRITER = (0xBEBEEBEE, 0xDEADBEEF)


class _Bytes:
    """The content of a file, and a position in it."""

    def __init__(self, lines: Lines) -> None:
        self._name, self._content, self._place = lines.name, lines.content(), 0

    def __bool__(self) -> bool:
        return self._place < len(self._content)

    def take(self, size: int) -> bytes:
        """Return the next bytes. Raises HistoryError at the end of the file."""
        if self._place + size > len(self._content):
            raise self.error("truncated (its writer was killed or the disk was full)")
        self._place += size
        return self._content[self._place - size : self._place]

    def unpack(self, layout: struct.Struct) -> tuple[int, ...]:
        return layout.unpack(self.take(layout.size))

    def length(self) -> int:
        return self.unpack(_LENGTH)[0]

    def error(self, what: str) -> HistoryError:
        return HistoryError(f"{self._name} byte {self._place}: {what}")


def is_bincode(start: bytes) -> bool:
    """Return whether a file that begins like this is dbcop's `history.bincode`."""
    return _BINCODE.match(start) is not None


def read_bincode(lines: Lines) -> Iterator[HistoryOp]:
    """Yield the transactions, session by session. Raises HistoryError."""
    data = _Bytes(lines)
    data.take(_PARAMETERS * _LENGTH.size)
    for _ in range(_STRINGS):
        data.take(data.length())
    transactions: list[SessionTransaction] = []
    for session in range(1, data.length() + 1):
        for _ in range(data.length()):
            lines.pace()
            events = _EVENT.iter_unpack(data.take(data.length() * _EVENT.size))
            steps = [([WRITE if is_write else READ, key, value], ok) for is_write, key, value, ok in events]
            transactions += transactions_of(session, steps, bool(data.unpack(_FLAG)[0]))
    if data:
        raise data.error("something follows the last session; this is not a history of dbcop")
    return operations_of(transactions, lines)


def read_cobra(lines: Lines) -> Iterator[HistoryOp]:
    """Yield the transactions of one session, which is named after the file. Raises HistoryError."""
    data, session = _Bytes(lines), Path(lines.name).name.partition(".")[0]
    transactions: list[SessionTransaction] = []
    started = None
    while data:
        letter = data.take(1)
        if letter not in _RECORDS or (letter == b"S") != (started is None):
            raise data.error(f"the record {letter!r} is not expected here in a log of Cobra")
        numbers = data.unpack(_RECORDS[letter])
        if letter == b"S":
            lines.pace()
            started = numbers
            transactions.append(SessionTransaction(session, []))
        elif letter == b"W":
            transactions[-1].steps.append([WRITE, numbers[1], numbers[0]])
        elif letter == b"R":
            transactions[-1].steps.append([READ, numbers[2], None if numbers[0] in _NO_WRITER else numbers[1]])
        elif numbers == started:
            started = None
        else:
            raise data.error(f"transaction {numbers[0]} commits, but another one is open")
    if started is not None:
        raise data.error("truncated: the last transaction has no commit")
    return operations_of(transactions, lines, has_initial_zero=False)
