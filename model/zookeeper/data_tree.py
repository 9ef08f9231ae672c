"""The data tree: znodes and sessions. Only transactions change it.

The same transactions produce the same tree and the same digest on every server (DataTree.processTxn). They cannot fail,
because the leader has already validated them (see `preparation`). A znode's stored `cversion` counts the children ever
created. Clients see `2 * cversion - current children` (DataNode.copyStat).

The servers of a run share the work of a transaction: a tree reuses the znodes that another has computed, but only for
the same transaction and only if both trees had the same digest before it. So a tree that has diverged stays different.
"""

import hashlib
import zlib
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from functools import lru_cache
from typing import Any

from fencepost.model.protocol import zookeeper as zk
from fencepost.model.zookeeper import transactions as txns
from fencepost.model.zookeeper.paths import SPECIAL_PATHS, name_of, parent_of

_DIGEST_MASK = (1 << 64) - 1
_SUCCESS = zk.ZkResult()
#: The number of recent transactions whose effects are kept for the other servers.
_SHARED_EFFECTS = 256


@dataclass(slots=True)
class Znode:
    """One state of a znode. A change of the znode or of its list of children replaces it.

    owner: an ephemeral's session id, or 0.
    digest: covers the path and the fields before it.
    stat: set by the first call of `DataTree.stat`.
    """

    data: Any
    acl: zk.Acls
    czxid: int
    mzxid: int
    pzxid: int
    version: int
    cversion: int
    aversion: int
    owner: int
    digest: int
    data_length: int
    stat: zk.Stat | None = field(default=None, compare=False)


@dataclass(frozen=True, slots=True)
class Snapshot:
    """A copy of the whole tree at one zxid. Its content must not be changed."""

    zxid: int
    nodes: dict[str, Znode]
    children: dict[str, dict[str, None]]
    ephemerals: dict[int, dict[str, None]]
    sessions: dict[int, int]
    digest: int


@dataclass(slots=True)
class Applied:
    """The result of a transaction: the response to its request, and its watch events in order."""

    result: zk.ZkResult
    events: tuple[zk.WatchEvent, ...]


@dataclass(slots=True)
class _Effect:
    """What a transaction does to a tree with this digest: (path, znode or None if deleted) in order, and its result."""

    transaction: txns.ZkTransaction
    digest: int
    changes: list[tuple[str, Znode | None]]
    applied: Applied


class SharedEffects(dict[int, _Effect]):
    """The effects of recent transactions, for all trees of a run."""


class DataTree:
    """The data tree of one server.

    last_zxid: the last applied zxid. On a new leader that has applied nothing yet, the start of its epoch.
    sessions: session id -> negotiated timeout in microseconds.
    """

    __slots__ = ("_changes", "_children", "_digest", "_effects", "_ephemerals", "_nodes", "last_zxid", "sessions")

    def __init__(self, effects: SharedEffects | None = None) -> None:
        self._effects = SharedEffects() if effects is None else effects
        #: The changes of the last transaction that this tree has computed.
        self._changes: list[tuple[str, Znode | None]] = []
        self.last_zxid = 0
        self.sessions: dict[int, int] = {}
        self._nodes: dict[str, Znode] = {}
        self._children: dict[str, dict[str, None]] = {}
        self._ephemerals: dict[int, dict[str, None]] = {}
        self._digest = 0
        for path in SPECIAL_PATHS:
            acl = zk.READ_ACL if path == "/zookeeper/config" else zk.OPEN_ACL
            self._put(path, "", acl, 0, 0, 0, 0, 0, 0, 0)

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

    def stat(self, path: str, node: Znode) -> zk.Stat:
        """Return the znode's stat, as clients see it."""
        if node.stat is None:
            count = len(self._children.get(path, ()))
            node.stat = zk.Stat(
                node.czxid,
                node.mzxid,
                node.pzxid,
                node.version,
                2 * node.cversion - count,
                node.aversion,
                node.owner,
                node.data_length,
                count,
            )
        return node.stat

    @property
    def nodes(self) -> Mapping[str, Znode]:
        """All znodes, by their paths."""
        return self._nodes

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
        children = [f"{parent.rstrip('/')}/{name}" for parent, names in self._children.items() for name in names]
        rows = {f"ephemerals/{owner}": sorted(paths) for owner, paths in self._ephemerals.items()}
        source: dict[str, Any] = {}
        for path in sorted(path for path, node in self._nodes.items() if node.owner):
            source.setdefault(f"ephemerals/{self._nodes[path].owner}", []).append(path)
        digest = sum(node.digest for node in self._nodes.values()) & _DIGEST_MASK
        return (
            {**rows, "digest": self.digest, "paths": _checksum(["/", *children])},
            {**source, "digest": f"{digest:016x}", "paths": _checksum(self._nodes)},
        )

    # --- snapshots ----------------------------------------------------------------------------------------------------

    def snapshot(self) -> Snapshot:
        """Return a copy of the whole tree at `last_zxid`."""
        return Snapshot(
            self.last_zxid,
            dict(self._nodes),
            _copy(self._children),
            _copy(self._ephemerals),
            dict(self.sessions),
            self._digest,
        )

    def restore(self, snapshot: Snapshot) -> None:
        """Replace the tree with the snapshot's content."""
        self.last_zxid = snapshot.zxid
        self._nodes = dict(snapshot.nodes)
        self._children = _copy(snapshot.children)
        self._ephemerals = _copy(snapshot.ephemerals)
        self.sessions = dict(snapshot.sessions)
        self._digest = snapshot.digest

    # --- applying transactions ----------------------------------------------------------------------------------------

    def apply(self, transaction: txns.ZkTransaction) -> Applied:
        """Apply a transaction; its zxid must be above `last_zxid`."""
        zxid, session_id, _, body, _ = transaction
        assert zxid > self.last_zxid, "transactions are applied once, in the order of their zxids"
        self.last_zxid = zxid
        if type(body) is txns.CreateSessionTxn:
            self.sessions[session_id] = body.timeout_us
        elif type(body) is txns.CloseSessionTxn:
            self.sessions.pop(session_id, None)
        effect = self._effects.get(zxid % _SHARED_EFFECTS)
        if effect is not None and effect.transaction is transaction and effect.digest == self._digest:
            for path, node in effect.changes:
                self._store(path, node)
            return effect.applied
        digest, self._changes = self._digest, []
        events: list[zk.WatchEvent] = []
        applied = Applied(self._apply(zxid, session_id, body, events), tuple(events))
        self._effects[zxid % _SHARED_EFFECTS] = _Effect(transaction, digest, self._changes, applied)
        return applied

    def _apply(self, zxid: int, session_id: int, body: Any, events: list[zk.WatchEvent]) -> zk.ZkResult:
        if type(body) is txns.SetDataTxn:
            return self._set_data(zxid, body, events)
        if type(body) is txns.CreateTxn:
            return self._create(zxid, session_id, body, events)
        if type(body) is txns.DeleteTxn:
            self._delete(zxid, body.path, events)
        elif type(body) is txns.MultiTxn:
            return self._multi(zxid, session_id, body, events)
        elif type(body) is txns.ErrorTxn:
            return zk.ZkResult(body.error)
        elif type(body) is txns.SetAclTxn:
            return self._set_acl(body)
        elif type(body) is txns.CloseSessionTxn:
            # A tree that has diverged can have more of them (DataTree.killSession).
            for path in dict.fromkeys((*body.paths, *self.ephemerals(session_id))):
                self._delete(zxid, path, events)
        return _SUCCESS

    def _create(self, zxid: int, session_id: int, body: txns.CreateTxn, events: list[zk.WatchEvent]) -> zk.ZkResult:
        path, parent_path = body.path, parent_of(body.path)
        # Only a tree that has diverged refuses a transaction. The server goes on (DataTree.processTxn).
        if path in self._nodes or parent_path not in self._nodes:
            return zk.ZkResult(zk.NODEEXISTS if path in self._nodes else zk.NONODE)
        self._note_child_change(parent_path, zxid, body.parent_cversion)
        node = self._put(path, body.data, body.acl, zxid, zxid, zxid, 0, 0, 0, session_id if body.ephemeral else 0)
        events += (zk.WatchEvent(zk.CREATED, path), zk.WatchEvent(zk.CHILD, parent_path))
        return zk.ZkResult(None, None, self.stat(path, node), path)

    def _delete(self, zxid: int, path: str, events: list[zk.WatchEvent]) -> None:
        if path not in self._nodes or parent_of(path) not in self._nodes:
            return
        self._changes.append((path, None))
        self._store(path, None)
        parent_path = parent_of(path)
        self._note_child_change(parent_path, zxid, self._nodes[parent_path].cversion)
        events += (zk.WatchEvent(zk.DELETED, path), zk.WatchEvent(zk.CHILD, parent_path))

    def _note_child_change(self, path: str, zxid: int, cversion: int) -> None:
        old = self._nodes[path]
        self._put(path, old.data, old.acl, old.czxid, old.mzxid, zxid, old.version, cversion, old.aversion, old.owner)

    def _set_data(self, zxid: int, body: txns.SetDataTxn, events: list[zk.WatchEvent]) -> zk.ZkResult:
        path, data, version = body
        if (old := self._nodes.get(path)) is None:
            return zk.ZkResult(zk.NONODE)
        node = self._put(
            path, data, old.acl, old.czxid, zxid, old.pzxid, version, old.cversion, old.aversion, old.owner
        )
        events.append(zk.WatchEvent(zk.CHANGED, path))
        return zk.ZkResult(None, None, self.stat(path, node))

    def _set_acl(self, body: txns.SetAclTxn) -> zk.ZkResult:
        path, acl, aversion = body
        if (old := self._nodes.get(path)) is None:
            return zk.ZkResult(zk.NONODE)
        node = self._put(
            path, old.data, acl, old.czxid, old.mzxid, old.pzxid, old.version, old.cversion, aversion, old.owner
        )
        return zk.ZkResult(None, None, self.stat(path, node))

    def _multi(self, zxid: int, session_id: int, body: txns.MultiTxn, events: list[zk.WatchEvent]) -> zk.ZkResult:
        results, error = [], None
        for part in body.parts:
            result = self._apply(zxid, session_id, part, events)
            results.append(result)
            error = error or result.error
        return zk.ZkResult(error, results=tuple(results))

    def _put(
        self,
        path: str,
        data: Any,
        acl: zk.Acls,
        czxid: int,
        mzxid: int,
        pzxid: int,
        version: int,
        cversion: int,
        aversion: int,
        owner: int,
    ) -> Znode:
        """Create or replace a znode."""
        text = repr(data)
        material = (
            f"({path!r}, ({text}, {_text_of(acl)}, {czxid}, {mzxid}, {pzxid}, {version}, {cversion}, {aversion}, "
            f"{owner}))"
        )
        digest = int.from_bytes(hashlib.blake2b(material.encode(), digest_size=8).digest(), "big")
        length = 0 if data is None else len(data) if isinstance(data, str) else len(text)
        node = Znode(data, acl, czxid, mzxid, pzxid, version, cversion, aversion, owner, digest, length)
        self._changes.append((path, node))
        self._store(path, node)
        return node

    def _store(self, path: str, node: Znode | None) -> None:
        """Set or remove a znode, and update the digest and the indexes."""
        if node is None:
            gone = self._nodes.pop(path)
            self._digest = (self._digest - gone.digest) & _DIGEST_MASK
            _remove(self._children, parent_of(path), name_of(path))
            if gone.owner:
                _remove(self._ephemerals, gone.owner, path)
            return
        old = self._nodes.get(path)
        self._nodes[path] = node
        self._digest = (self._digest + node.digest - (0 if old is None else old.digest)) & _DIGEST_MASK
        if old is None and path != "/":
            self._children.setdefault(parent_of(path), {})[name_of(path)] = None
            if node.owner:
                self._ephemerals.setdefault(node.owner, {})[path] = None


@lru_cache(maxsize=64)
def _text_of(acl: zk.Acls) -> str:
    return repr(acl)


def _remove(index: dict[Any, dict[str, None]], key: Any, name: str) -> None:
    del index[key][name]
    if not index[key]:
        del index[key]


def _checksum(paths: Iterable[str]) -> str:
    return f"{zlib.crc32(' '.join(sorted(paths)).encode()):08x}"


def _copy(index: dict[Any, dict[str, None]]) -> dict[Any, dict[str, None]]:
    return {key: dict(names) for key, names in index.items()}
