"""The data tree: znodes and sessions. Only transactions change it.

The same transactions produce the same tree and the same digest on every server (DataTree.processTxn). They cannot fail,
because the leader has already validated them (see `preparation`). A znode's stored `cversion` counts the children ever
created. Clients see `2 * cversion - current children` (DataNode.copyStat).
"""

import hashlib
import zlib
from collections.abc import Iterable
from dataclasses import dataclass
from functools import lru_cache
from typing import Any, NamedTuple

from fencepost.model.protocol.zookeeper import (
    CHANGED,
    CHILD,
    CREATED,
    DELETED,
    OPEN_ACL,
    READ_ACL,
    Acls,
    Stat,
    WatchEvent,
    ZkResult,
)
from fencepost.model.zookeeper.paths import SPECIAL_PATHS, name_of, parent_of
from fencepost.model.zookeeper.transactions import (
    CloseSessionTxn,
    CreateSessionTxn,
    CreateTxn,
    DeleteTxn,
    ErrorTxn,
    MultiTxn,
    SetAclTxn,
    SetDataTxn,
    Transaction,
)

_DIGEST_MODULUS = 1 << 64
_SUCCESS = ZkResult()


class Znode(NamedTuple):
    """An immutable znode. `owner` is an ephemeral's session id, or 0. `digest` covers the path and the other fields."""

    data: Any
    acl: Acls
    czxid: int
    mzxid: int
    pzxid: int
    version: int
    cversion: int
    aversion: int
    owner: int
    digest: int


@dataclass(frozen=True, slots=True)
class Snapshot:
    """A copy of the whole tree at one zxid. Its content must not be changed."""

    zxid: int
    nodes: dict[str, Znode]
    children: dict[str, dict[str, None]]
    ephemerals: dict[int, dict[str, None]]
    sessions: dict[int, int]
    digest: int


class Applied(NamedTuple):
    """The result of a transaction: the response to its request, and its watch events in order."""

    result: ZkResult
    events: tuple[WatchEvent, ...]


class DataTree:
    """The data tree of one server.

    last_zxid: the last applied zxid. On a new leader that has applied nothing yet, the start of its epoch.
    sessions: session id -> negotiated timeout in microseconds.
    """

    __slots__ = ("_children", "_digest", "_ephemerals", "_nodes", "last_zxid", "sessions")

    def __init__(self) -> None:
        self.last_zxid = 0
        self.sessions: dict[int, int] = {}
        self._nodes: dict[str, Znode] = {}
        self._children: dict[str, dict[str, None]] = {}
        self._ephemerals: dict[int, dict[str, None]] = {}
        self._digest = 0
        for path in SPECIAL_PATHS:
            acl = READ_ACL if path == "/zookeeper/config" else OPEN_ACL
            self._put(path, "", acl, 0, 0, 0, 0, 0, 0, 0)
            if path != "/":
                self._children.setdefault(parent_of(path), {})[name_of(path)] = None

    # --- reading ------------------------------------------------------------------------------------------------------

    def get(self, path: str) -> Znode | None:
        return self._nodes.get(path)

    def children(self, path: str) -> tuple[str, ...]:
        """Return the sorted names of the children."""
        return tuple(sorted(self._children.get(path, ())))

    def child_count(self, path: str) -> int:
        return len(self._children.get(path, ()))

    def ephemerals(self, session_id: int) -> tuple[str, ...]:
        """Return the sorted paths of a session's ephemeral znodes."""
        return tuple(sorted(self._ephemerals.get(session_id, ())))

    def stat(self, path: str, node: Znode) -> Stat:
        """Return the znode's stat, as clients see it."""
        count = len(self._children.get(path, ()))
        data, _, czxid, mzxid, pzxid, version, cversion, aversion, owner, digest = node
        length = 0 if data is None else len(data) if isinstance(data, str) else _length_of(data, digest)
        return Stat(czxid, mzxid, pzxid, version, 2 * cversion - count, aversion, owner, length, count)

    @property
    def size(self) -> int:
        """The number of znodes."""
        return len(self._nodes)

    @property
    def digest(self) -> str:
        """A hash that is equal for equal trees. Every change updates it, so reading it is cheap."""
        return f"{self._digest:016x}"

    def describe(self) -> dict[str, Any]:
        """Return the tree's zxid and size as plain data."""
        return {"zxid": self.last_zxid, "znodes": self.size, "sessions": len(self.sessions)}

    def index_rows(self) -> tuple[dict[str, Any], dict[str, Any]]:
        """Return the indexes and the digest as rows of plain data, and the same rows from a scan of the znodes."""
        children = [
            f"{parent.rstrip('/')}/{name}" for parent, names in self._children.items() for name in names]
        rows = {f"ephemerals/{owner}": sorted(paths) for owner, paths in self._ephemerals.items()}
        source: dict[str, Any] = {}
        for path in sorted(path for path, node in self._nodes.items() if node.owner):
            source.setdefault(f"ephemerals/{self._nodes[path].owner}", []).append(path)
        digest = sum(node.digest for node in self._nodes.values()) % _DIGEST_MODULUS
        return (
            {**rows, "digest": self.digest, "paths": _checksum(["/", *children])},
            {**source, "digest": f"{digest:016x}", "paths": _checksum(self._nodes)})

    # --- snapshots ----------------------------------------------------------------------------------------------------

    def snapshot(self) -> Snapshot:
        """Return a copy of the whole tree at `last_zxid`."""
        return Snapshot(
            self.last_zxid, dict(self._nodes), _copy(self._children), _copy(self._ephemerals), dict(self.sessions),
            self._digest)

    def restore(self, snapshot: Snapshot) -> None:
        """Replace the tree with the snapshot's content."""
        self.last_zxid = snapshot.zxid
        self._nodes = dict(snapshot.nodes)
        self._children = _copy(snapshot.children)
        self._ephemerals = _copy(snapshot.ephemerals)
        self.sessions = dict(snapshot.sessions)
        self._digest = snapshot.digest

    # --- applying transactions ----------------------------------------------------------------------------------------

    def apply(self, transaction: Transaction) -> Applied:
        """Apply a transaction; its zxid must be above `last_zxid`."""
        assert transaction.zxid > self.last_zxid, "transactions are applied once, in the order of their zxids"
        events: list[WatchEvent] = []
        result = self._apply(transaction.zxid, transaction.session_id, transaction.body, events)
        self.last_zxid = transaction.zxid
        return Applied(result, tuple(events))

    def _apply(self, zxid: int, session_id: int, body: Any, events: list[WatchEvent]) -> ZkResult:
        if isinstance(body, SetDataTxn):
            return self._set_data(zxid, body, events)
        if isinstance(body, CreateTxn):
            return self._create(zxid, session_id, body, events)
        if isinstance(body, DeleteTxn):
            self._delete(zxid, body.path, events)
        elif isinstance(body, MultiTxn):
            return self._multi(zxid, session_id, body, events)
        elif isinstance(body, ErrorTxn):
            return ZkResult(body.error)
        elif isinstance(body, SetAclTxn):
            return self._set_acl(body)
        elif isinstance(body, CreateSessionTxn):
            self.sessions[session_id] = body.timeout_us
        elif isinstance(body, CloseSessionTxn):
            for path in body.paths:
                self._delete(zxid, path, events)
            self.sessions.pop(session_id, None)
        return _SUCCESS

    def _create(self, zxid: int, session_id: int, body: CreateTxn, events: list[WatchEvent]) -> ZkResult:
        path, parent_path = body.path, parent_of(body.path)
        owner = session_id if body.ephemeral else 0
        self._note_child_change(parent_path, zxid, body.parent_cversion)
        self._children.setdefault(parent_path, {})[name_of(path)] = None
        node = self._put(path, body.data, body.acl, zxid, zxid, zxid, 0, 0, 0, owner)
        if owner:
            self._ephemerals.setdefault(owner, {})[path] = None
        events += (WatchEvent(CREATED, path), WatchEvent(CHILD, parent_path))
        return ZkResult(path=path, stat=self.stat(path, node))

    def _delete(self, zxid: int, path: str, events: list[WatchEvent]) -> None:
        node = self._nodes.pop(path)
        self._digest = (self._digest - node.digest) % _DIGEST_MODULUS
        parent_path = parent_of(path)
        siblings = self._children[parent_path]
        del siblings[name_of(path)]
        if not siblings:
            del self._children[parent_path]
        self._note_child_change(parent_path, zxid, self._nodes[parent_path].cversion)
        if node.owner:
            owned = self._ephemerals[node.owner]
            del owned[path]
            if not owned:
                del self._ephemerals[node.owner]
        events += (WatchEvent(DELETED, path), WatchEvent(CHILD, parent_path))

    def _note_child_change(self, path: str, zxid: int, cversion: int) -> None:
        data, acl, czxid, mzxid, _, version, _, aversion, owner, _ = self._nodes[path]
        self._put(path, data, acl, czxid, mzxid, zxid, version, cversion, aversion, owner)

    def _set_data(self, zxid: int, body: SetDataTxn, events: list[WatchEvent]) -> ZkResult:
        path, data, version = body
        _, acl, czxid, _, pzxid, _, cversion, aversion, owner, _ = self._nodes[path]
        node = self._put(path, data, acl, czxid, zxid, pzxid, version, cversion, aversion, owner)
        events.append(WatchEvent(CHANGED, path))
        return ZkResult(stat=self.stat(path, node))

    def _set_acl(self, body: SetAclTxn) -> ZkResult:
        node = self._put(body.path, *self._nodes[body.path]._replace(acl=body.acl, aversion=body.version)[:-1])
        return ZkResult(stat=self.stat(body.path, node))

    def _multi(self, zxid: int, session_id: int, body: MultiTxn, events: list[WatchEvent]) -> ZkResult:
        results, error = [], None
        for part in body.parts:
            result = self._apply(zxid, session_id, part, events)
            results.append(result)
            error = error or result.error
        return ZkResult(error, results=tuple(results))

    def _put(self, path: str, *content: Any) -> Znode:
        """Create or replace a znode. content: its fields without the digest."""
        old = self._nodes.get(path)
        node = self._nodes[path] = tuple.__new__(Znode, (*content, _digest_of(path, content)))
        self._digest = (self._digest + node.digest - (0 if old is None else old.digest)) % _DIGEST_MODULUS
        return node


@lru_cache(maxsize=256)  # every server applies the same transactions
def _digest_of(path: str, content: tuple[Any, ...]) -> int:
    return int.from_bytes(hashlib.blake2b(repr((path, content)).encode(), digest_size=8).digest(), "big")


@lru_cache(maxsize=256)
def _length_of(data: Any, digest: int) -> int:
    """The znode's digest is part of the cache key, because equal tuples of different types differ in length."""
    return len(repr(data))


def _checksum(paths: Iterable[str]) -> str:
    return f"{zlib.crc32(' '.join(sorted(paths)).encode()):08x}"


def _copy(index: dict[Any, dict[str, None]]) -> dict[Any, dict[str, None]]:
    return {key: dict(names) for key, names in index.items()}
