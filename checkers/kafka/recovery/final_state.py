"""The parts of the final state (`quiet-end`) that rules read. A role is None on a node that does not run it.

The last event of a simulated run has the state of every server as nested JSON. The recovery rules turn it into these
typed records, for example with `read(Server, end.nodes["2"])`, and check that the servers agree.
"""

from collections.abc import Callable, Mapping, Sequence
from typing import Any, NamedTuple


class Image(NamedTuple):
    """The metadata that a KRaft node has applied: up to which offset, and a hash of it."""

    offset: int
    digest: str


class Raft(NamedTuple):
    state: str
    epoch: int
    leader: int | None


class ZooKeeper(NamedTuple):
    state: str
    current_epoch: int


class Controller(NamedTuple):
    active: bool
    controller_epoch: int = -1
    metadata: Image | None = None


class CachedPartition(NamedTuple):
    leader: int | None = None
    leader_epoch: int | None = None
    partition_epoch: int | None = None
    isr: Sequence[int] | None = None


class Cache(NamedTuple):
    """What a ZooKeeper-mode broker knows.

    partitions: name -> the data of a `CachedPartition`.
    """

    partitions: Mapping[str, Mapping[str, Any]]


class Broker(NamedTuple):
    state: str
    broker_epoch: int
    metadata: Image | None = None
    cache: Cache | None = None
    #: None in the histories of the first release.
    logs: Sequence[str] | None = None
    #: In a migration, the registration of a ZooKeeper-mode broker with the quorum.
    quorum: Mapping[str, Any] | None = None


class Server(NamedTuple):
    roles: Sequence[str] = ()
    raft: Raft | None = None
    zookeeper: ZooKeeper | None = None
    controller: Controller | None = None
    broker: Broker | None = None


#: The step at which the operator of a migration waits for the quorum, and restarts nothing.
AWAIT = "await-dual-writes"


class Operator(NamedTuple):
    """The operator of a migration.

    next: the step that it has not completed.
    node: the node of that step.
    """

    next: str | None = None
    rolls_back: bool = False
    node: int | None = None


#: name of a field -> the class of the record that is nested in it
_PARTS = {kind.__name__.lower(): kind for kind in (Raft, ZooKeeper, Controller, Broker, Cache)} | {"metadata": Image}


def read[T](kind: Callable[..., T], data: Mapping[str, Any]) -> T:
    """Return the data as a record of this kind. Raises TypeError if a required field is missing."""
    fields = {name: data[name] for name in kind.__annotations__ if name in data}
    fields |= {name: read(_PARTS[name], part) for name, part in fields.items() if name in _PARTS and part}
    return kind(**fields)
