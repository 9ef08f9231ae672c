"""ZooKeeper's client protocol: operations, results, watch events and messages.

A client and its server share one ordered connection, and both can send at any time. A znode's data is any immutable,
hashable value. Kafka stores JSON, and the model stores tuples or strings.

Not modelled: session passwords, because no client guesses a session id. Also missing, because Kafka does not use them:
container and TTL znodes, quotas, persistent watches, read-only servers, dynamic reconfiguration and observers.
"""

from dataclasses import dataclass
from typing import Any, NamedTuple

CLIENT_CHANNEL = "zookeeper"

# Error codes, by ZooKeeper's own names (KeeperException.Code). None stands for OK.
NONODE = "NONODE"
NODEEXISTS = "NODEEXISTS"
BADVERSION = "BADVERSION"
NOTEMPTY = "NOTEMPTY"
NOCHILDRENFOREPHEMERALS = "NOCHILDRENFOREPHEMERALS"
CONNECTIONLOSS = "CONNECTIONLOSS"
SESSIONEXPIRED = "SESSIONEXPIRED"
SESSIONMOVED = "SESSIONMOVED"
NOAUTH = "NOAUTH"
INVALIDACL = "INVALIDACL"
BADARGUMENTS = "BADARGUMENTS"
RUNTIMEINCONSISTENCY = "RUNTIMEINCONSISTENCY"

# Permissions (ZooDefs.Perms).
READ, WRITE, CREATE, DELETE, ADMIN = 1, 2, 4, 8, 16
ALL = 31

#: An authenticated identity of a client: (scheme, id).
Identity = tuple[str, str]


class Acl(NamedTuple):
    """One entry of a znode's ACL: it grants the permissions to clients with this identity."""

    permissions: int
    scheme: str
    id: str


Acls = tuple[Acl, ...]

OPEN_ACL: Acls = (Acl(ALL, "world", "anyone"),)
READ_ACL: Acls = (Acl(READ, "world", "anyone"),)
#: Grants all permissions to the creator's authenticated identities (ZooDefs.Ids.CREATOR_ALL_ACL).
CREATOR_ALL_ACL: Acls = (Acl(ALL, "auth", ""),)


@dataclass(slots=True)
class Stat:
    """A znode's metadata, as clients see it. It is shared, and must not be changed.

    czxid, mzxid, pzxid: the zxids of its creation, its last data change, and the last change to its children.
    version, cversion, aversion: the number of changes to its data, its children and its ACL.
    ephemeral_owner: the id of the session that owns an ephemeral znode, or 0.
    """

    czxid: int
    mzxid: int
    pzxid: int
    version: int
    cversion: int
    aversion: int
    ephemeral_owner: int
    data_length: int
    num_children: int


class CreateOp(NamedTuple):
    """Create a znode. If it is sequential, its parent's counter is appended to the path."""

    path: str
    data: Any
    ephemeral: bool = False
    sequential: bool = False
    acl: Acls = OPEN_ACL


class DeleteOp(NamedTuple):
    """Delete a znode without children; version -1 matches any."""

    path: str
    version: int = -1


class SetDataOp(NamedTuple):
    """Replace a znode's data; version -1 matches any."""

    path: str
    data: Any
    version: int = -1


class SetAclOp(NamedTuple):
    """Replace a znode's ACL. `version` is the ACL's version. Not allowed in a multi."""

    path: str
    acl: Acls
    version: int = -1


class CheckOp(NamedTuple):
    """Within a multi: the znode must exist and have this version (-1: any)."""

    path: str
    version: int = -1


class MultiOp(NamedTuple):
    """Apply all operations atomically, or none of them."""

    operations: tuple[CreateOp | DeleteOp | SetDataOp | CheckOp, ...]


class CreateSessionOp(NamedTuple):
    """Create a session. A server submits this for a client that connects without one."""

    timeout_us: int


class CloseSessionOp(NamedTuple):
    """Close a session and delete its ephemeral znodes."""


class GetDataOp(NamedTuple):
    """Read a znode's data and stat. A watch fires once, when the znode changes or is deleted."""

    path: str
    watch: bool = False


class ExistsOp(NamedTuple):
    """Read a znode's stat. A watch fires once, when the znode is created, changed or deleted."""

    path: str
    watch: bool = False


class GetChildrenOp(NamedTuple):
    """Read the sorted names of a znode's children. A watch fires once, when the list changes."""

    path: str
    watch: bool = False


class GetAclOp(NamedTuple):
    """Read a znode's access control list."""

    path: str


class SyncOp(NamedTuple):
    """Make the server catch up with its leader.

    This is not a quorum read: a leader that was deposed during a pause responds at once with stale state.
    """

    path: str


class SetWatchesOp(NamedTuple):
    """Restore the watches on a new connection. Watches on znodes that changed after `relative_zxid` fire at once."""

    relative_zxid: int
    data: tuple[str, ...]
    exist: tuple[str, ...]
    child: tuple[str, ...]


WriteOp = CreateOp | DeleteOp | SetDataOp | SetAclOp | CheckOp | MultiOp | CreateSessionOp | CloseSessionOp
ReadOp = GetDataOp | ExistsOp | GetChildrenOp | GetAclOp | SyncOp | SetWatchesOp
Operation = WriteOp | ReadOp
MultiPart = CreateOp | DeleteOp | SetDataOp | CheckOp

# The types of watch events.
CREATED, DELETED, CHANGED, CHILD = "created", "deleted", "changed", "child"


class WatchEvent(NamedTuple):
    """A one-time notification: `type` is created, deleted, changed (the data) or child (the list of children)."""

    type: str
    path: str


@dataclass(slots=True)
class ZkResult:
    """The result of one operation. It is shared, and must not be changed.

    error: None or an error code. After CONNECTIONLOSS it is unknown whether the operation took effect.
    value: the data, the names of the children, or the ACL.
    path: the path of a created znode, including its sequence number.
    results: for a multi, one result per operation. If the multi fails, `error` is that of the failed operation. The
    operations before it have None, and those after it RUNTIMEINCONSISTENCY.
    """

    error: str | None = None
    value: Any = None
    stat: Stat | None = None
    path: str | None = None
    # With quotes, the search for the epochs in a message does not follow this cycle.
    results: tuple["ZkResult", ...] | None = None  # noqa: UP037


# --- messages ---------------------------------------------------------------------------------------------------------


@dataclass(slots=True)
class ConnectRequest:
    """The first message on a connection. `session_id` 0 requests a new session.

    A server that is behind `last_zxid_seen` refuses the connection.
    """

    session_id: int
    timeout_us: int
    last_zxid_seen: int
    identities: tuple[Identity, ...]


@dataclass(slots=True)
class ConnectResponse:
    """The server's response to a `ConnectRequest`.

    `session_id` is 0 if the session has expired. `timeout_us` is the negotiated session timeout.
    """

    session_id: int
    timeout_us: int


@dataclass(slots=True)
class ClientRequest:
    """An operation. The server responds in the order of the requests."""

    xid: int
    operation: Operation


@dataclass(slots=True)
class ClientReply:
    """A response. `zxid` is the write's zxid, or the server's last zxid for a read."""

    xid: int
    zxid: int
    result: ZkResult


@dataclass(slots=True)
class ClientPing:
    """A heartbeat. The server echoes it."""
