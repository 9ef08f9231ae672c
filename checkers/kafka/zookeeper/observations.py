"""Typed readers for the frequent observations of ZooKeeper. They work like those of `core.observations`."""

from collections.abc import Sequence

from fencepost.checkers.core.observations import Reader


class ZkState(Reader):
    """A server entered the state `looking`, `following` or `leading`. It has a leader only in the last two."""

    reads = ("zk-state",)
    state: str
    leader: int


class ZkSession(Reader):
    """A session was `created` or `closed`. left: the ephemeral znodes that a closed session still owns."""

    reads = ("zk-session",)
    session: int
    zxid: int
    what: str
    left: Sequence[str]


class ZkAnswered(Reader):
    """A client got a response. mzxid, pzxid and owner come from the znode's stat, which not every response has."""

    reads = ("zk-answered",)
    session: int
    xid: int
    operation: str
    path: str
    zxid: int
    mzxid: int
    pzxid: int
    owner: int = 0
    watch: bool = False


class ZkWatch(Reader):
    """A watch fired. type: `created`, `deleted`, `changed` or `child`."""

    reads = ("zk-watch",)
    session: int
    type: str
    path: str
