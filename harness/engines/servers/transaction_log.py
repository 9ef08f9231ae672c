"""Reads what real ZooKeeper servers have committed from their transaction logs (FileTxnLog, `zookeeper.jute` of 3.8).

A server logs a transaction before it is committed. It counts as committed if a majority has logged it.
"""

import struct
from collections import Counter
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

FILE_HEADER_BYTES, _ENTRY_HEADER, _TXN_HEADER = 16, 12, 32
_CREATE, _DELETE, _SET_DATA, _CHECK, _MULTI, _CREATE2, _CLOSE_SESSION = 1, 2, 5, 13, 14, 15, -11


class ZnodeChange(NamedTuple):
    """A znode is created (version 0), set, or deleted (data None, version -1)."""

    path: str
    data: bytes | None
    version: int
    zxid: int


class ZkLogEntry(NamedTuple):
    """An entry of a log. `session` is that of the client which has asked for it."""

    zxid: int
    kind: int
    body: bytes
    session: int

    def changes(self) -> Iterator[ZnodeChange]:
        """Yield what it does to the znodes."""
        return (change for kind, reader in self._parts() for change in _changes(self.zxid, kind, reader))

    def checked_paths(self) -> list[str]:
        """Return the znodes on whose versions it is conditional."""
        return [reader.text() for kind, reader in self._parts() if kind == _CHECK]

    def _parts(self) -> list[tuple[int, JuteReader]]:
        reader = JuteReader(self.body)
        if self.kind != _MULTI:
            return [(self.kind, reader)]
        return [(reader.number(), JuteReader(reader.buffer())) for _ in range(reader.number())]


def committed_changes(data_folders: Sequence[Path]) -> list[ZnodeChange]:
    """Return the ensemble's committed changes in order.

    data_folders: the dataDir of each server.
    """
    holders: Counter[ZkLogEntry] = Counter()
    for folder in data_folders:
        files = folder.glob("version-2/log.*")
        holders.update({logged for file in files for _, logged in transactions_in(file.read_bytes())})
    committed = sorted(logged for logged, servers in holders.items() if 2 * servers > len(data_folders))
    return [change for transaction in committed for change in transaction.changes()]


def transactions_in(content: bytes | bytearray, at: int = FILE_HEADER_BYTES) -> Iterator[tuple[int, ZkLogEntry]]:
    """Yield each complete entry of a file from this position on, with its end. The file is padded with zeros."""
    while at + _ENTRY_HEADER <= len(content):
        # An entry has a checksum (8 bytes), a length (4), the transaction, and the end mark "B".
        (size,) = struct.unpack_from(">i", content, at + 8)
        begin = at + _ENTRY_HEADER
        at = begin + size + 1
        if size < _TXN_HEADER or at > len(content) or content[at - 1 : at] != b"B":
            return
        # The transaction's header: session (8 bytes), cxid (4), zxid (8), time (8), type (4).
        session, zxid, kind = struct.unpack_from(">q4xq8xi", content, begin)
        yield at, ZkLogEntry(zxid, kind, bytes(content[begin + _TXN_HEADER : begin + size]), session)


def _changes(zxid: int, kind: int, reader: JuteReader) -> Iterator[ZnodeChange]:
    if kind in (_CREATE, _CREATE2):
        yield ZnodeChange(reader.text(), reader.buffer(), 0, zxid)
    elif kind == _SET_DATA:
        yield ZnodeChange(reader.text(), reader.buffer(), reader.number(), zxid)
    elif kind == _DELETE:
        yield ZnodeChange(reader.text(), None, -1, zxid)
    elif kind == _CLOSE_SESSION and reader.is_left():
        # The session's ephemeral znodes. Older releases do not list them.
        for path in sorted(reader.text() for _ in range(reader.number())):
            yield ZnodeChange(path, None, -1, zxid)


class JuteReader:
    """Reads jute's binary encoding."""

    def __init__(self, data: bytes) -> None:
        self._data = data
        self._at = 0

    def number(self) -> int:
        """Read a 32-bit integer."""
        self._at += 4
        return int(struct.unpack_from(">i", self._data, self._at - 4)[0])

    def long(self) -> int:
        """Read a 64-bit integer."""
        self._at += 8
        return int(struct.unpack_from(">q", self._data, self._at - 8)[0])

    def flag(self) -> bool:
        self._at += 1
        return self._data[self._at - 1] != 0

    def buffer(self) -> bytes:
        """Read a byte string. Null becomes empty."""
        size = max(self.number(), 0)
        self._at += size
        return self._data[self._at - size : self._at]

    def text(self) -> str:
        return self.buffer().decode()

    def is_left(self) -> bool:
        return self._at < len(self._data)
