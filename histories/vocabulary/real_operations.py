"""The requests of real applications, and the operations of ZooKeeper's own clients."""

from collections.abc import Mapping, Sequence

from fencepost.histories.vocabulary.declaration import (
    EMPTY,
    SOME,
    Epoch,
    Operation,
    Section,
)

#: The client id under which Fencepost writes for a test. These requests are not the application's.
OWN_CLIENT_ID = "fencepost-input"


class AppRequest(Operation, section=Section.APPLICATION_OPERATIONS, key="group"):
    """Each attempt at a request of a real application is an operation, as the application's host sees it."""

    key: str
    instance: int
    connection: int
    client_id: str | None
    broker: int


class AppProduce(AppRequest, f="app-produce", key="partition"):
    """An application's producer sent a batch.

    `batch` is the name by which other events refer to it. `producer` is [producer id, epoch, base sequence]. `ok` adds
    `base_offset`.
    """

    batch: str
    count_: int
    acks: int
    producer: tuple[int, int, int] | None
    transactional_id: str | None
    timeout_ms: int | None = None
    base_offset: int | None = SOME


class AppFetch(AppRequest, f="app-fetch", key="partition"):
    """An application's consumer fetched records.

    `batches` has [name, base offset, end offset] for each batch. In a share group, each range of acquired records is an
    operation of its own, and `deliveries` is its delivery count.
    """

    offset: int
    read_committed: bool
    batches: Sequence[tuple[str | None, int, int]]
    aborted: Sequence[tuple[int, int]]
    share_group: str | None = None
    deliveries: int | None = None


class AppWait(AppRequest, f="app-wait", key="partition"):
    """A connection's first fetch found nothing."""

    offset: int


class AppJoin(AppRequest, f="app-join"):
    """A consumer asked to join."""

    topics: Sequence[str]
    session_timeout_ms: int | None = None
    rebalance_timeout_ms: int | None = None


class AppLeave(AppRequest, f="app-leave"):
    """A consumer asked to leave."""


class AppCommit(AppRequest, f="app-commit"):
    """An application's consumer committed offsets.

    In `ok`, the partitions whose commit failed are in `refused`, with their errors, and not in `offsets`.
    """

    offsets: Mapping[str, int]
    member: str
    generation: int
    producer: tuple[int, int] | None
    transactional_id: str | None
    refused: Mapping[str, str] = EMPTY


class AppAcknowledge(AppCommit, f="app-acknowledge"):
    """A share consumer acknowledged records.

    For each partition, `ranges` has a list of [first offset, last offset, type of acknowledgement].
    """

    ranges: Mapping[str, Sequence[tuple[int, int, str]]]


class AppFetchOffsets(AppRequest, f="app-fetch-offsets"):
    """A consumer got the committed offsets."""

    offsets: Mapping[str, int]


class AppAssignment(AppRequest, f="app-assignment"):
    """A consumer got its partitions."""

    member: str
    generation: int | None
    partitions: Sequence[str]


class AppInitProducer(AppRequest, f="app-init-producer", key="transactional id"):
    """An application's producer asked for its id. `ok` adds the producer's id and epoch."""

    timeout_ms: int | None = None
    producer: tuple[int, int] = SOME


class AppEndTransaction(AppRequest, f="app-end-transaction", key="transactional id"):
    """An application's producer committed or aborted a transaction."""

    producer: tuple[int, int]
    commit: bool


class ZnodeOperation(Operation, section=Section.ENSEMBLE_OPERATIONS):
    """An operation of a ZooKeeper client. In mode `zookeeper` the key is a znode, and `value` is its data.

    An `ok` has the client's session if it is certain. If ZooKeeper returns them, it also has the znode's version, the
    zxid of its last change and its owner (a session, or 0).
    """

    key: str
    session: Epoch | None = None
    version: Epoch = SOME
    zxid: Epoch = SOME
    owner: Epoch = 0
    expected_version: Epoch = SOME


class ZnodeWrite(ZnodeOperation, f="write"):
    """Writes `value` unconditionally."""


class ZnodeCas(ZnodeOperation, f="cas"):
    """Writes `value` if the znode has `expected_version`."""


class ZnodeRead(ZnodeOperation, f="read"):
    """Reads from the connected server."""


class ZnodeSyncRead(ZnodeOperation, f="sync-read"):
    """`sync`, then read."""


class LockAcquire(ZnodeOperation, f="acquire"):
    """Creates a lock's ephemeral znode."""


class LockRenew(ZnodeOperation, f="renew"):
    """Updates the lock's znode if it has `expected_version`."""


class LockRelease(ZnodeOperation, f="release"):
    """Deletes the lock's znode."""


class LockOwner(ZnodeOperation, f="owner"):
    """Reads which session owns an ephemeral znode. `ok` has no `owner` if the znode does not exist."""


class SessionConnect(ZnodeOperation, f="connect"):
    """Opens a session. No key."""


class SessionClose(ZnodeOperation, f="close"):
    """The session expired. No key."""
