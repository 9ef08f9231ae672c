"""The observations of ZooKeeper's servers and clients, and of the migration to KRaft."""

from collections.abc import Mapping, Sequence
from typing import Literal

from fencepost.histories.vocabulary.declaration import SOME, Declared, Epoch, Measured, Observation, Section


class ZkEvent(Observation, section=Section.ZOOKEEPER):
    """An observation of a ZooKeeper server or client."""


class ZkState(ZkEvent, f="zk-state"):
    """A server changed state.

    The states `following` and `leading` begin when a majority has acknowledged the leader. `last_zxid` is the last zxid
    in the server's log.
    """

    state: Literal["looking", "following", "leading"]
    leader: int | None
    last_zxid: int
    current_epoch: Epoch
    accepted_epoch: Epoch = SOME


class ZkAppend(ZkEvent, f="zk-append"):
    """A server appended transactions, not yet synced.

    `entries` has [zxid, hash, kind, session, request number] for each transaction. The kind is Create, SetData and so
    on, or Error for a failed transaction. The request number is 0 if no client asked for the transaction.
    """

    base_offset: int
    entries: Sequence[tuple[int, str, str, int, int]]


class ZkTruncate(ZkEvent, f="zk-truncate"):
    """A server truncated its log.

    Its leader has asked for that. `zxid` is the last transaction that may stay.
    """

    end_offset: int
    old_end_offset: int
    zxid: int


class ZkSnapshot(ZkEvent, f="zk-snapshot"):
    """A snapshot is durable.

    If `source` is `received` or `recovered`, the server's log starts again. The log holds only zxids above `base_zxid`.
    `digest` is a hash of the tree of znodes.
    """

    zxid: int
    digest: str
    source: Literal["taken", "received", "recovered"]
    log_start_offset: int
    base_zxid: int


class ZkApply(ZkEvent, f="zk-apply"):
    """A transaction was applied."""

    zxid: int
    digest: str
    current_epoch: Epoch


class ZkCommitted(ZkEvent, f="zk-committed"):
    """A transaction was committed.

    Only the first server that knows it reports it. `znodes` has a checksum of the data and version of each znode that
    the transaction writes, and 0 for one that it deletes. `announces` has the znode of settings or ACLs for which it
    creates a change notification.
    """

    zxid: int
    znodes: Mapping[str, int]
    announces: Sequence[str] = ()


class ZkSession(ZkEvent, f="zk-session"):
    """A session began or ended.

    If `what` is `created`, the event has `timeout_us`. If it is `closed`, `removed` lists the ephemeral znodes that
    were deleted, and `left` those that the session still owns.
    """

    session: int
    zxid: int
    what: Literal["created", "closed"]
    timeout_us: int = SOME
    removed: Sequence[str] = ()
    left: Sequence[str] = SOME


class ZkSessionExpired(ZkEvent, f="zk-session-expired"):
    """The leader expired a session.

    `silent_us` is the time since the client's last contact. The session ends in a later transaction.
    """

    session: int
    timeout_us: int
    silent_us: Measured[int]


class ZkSessionAttached(ZkEvent, f="zk-session-attached"):
    """A client connected.

    `zxid` is the server's last zxid, and `last_zxid_seen` is the last one that the client has seen.
    """

    session: int
    new: bool
    zxid: int
    last_zxid_seen: int


class ZkAnswered(ZkEvent, f="zk-answered"):
    """A client got a response.

    `error` is ZooKeeper's error code. `watch` is true for a read that sets a watch. `mzxid`, `pzxid` and `owner` come
    from the znode's stat, if the response has one.
    """

    session: int
    xid: int
    operation: str
    path: str | None
    zxid: int
    watch: bool = False
    mzxid: int | None = None
    pzxid: int | None = None
    owner: int = 0


class ZkWatch(ZkEvent, f="zk-watch"):
    """A watch fired."""

    session: int
    type_: Literal["created", "deleted", "changed", "child"]
    path: str


class ZkFatal(ZkEvent, f="zk-fatal"):
    """An impossible state ended the server."""

    reason: str
    current_epoch: Epoch


class MigrationStep(Declared, f="migration-step", section=Section.MIGRATION):
    """The operator began a step: start-controller, hybrid, await-dual-writes, kraft, finalise-controller, zookeeper,
    remove-controller, remove-quorum or delete-znodes.

    The last four steps are those of a rollback.
    """

    step: str
    node_: int | None


class MigrationState(Observation, f="migration-state", section=Section.MIGRATION):
    """The migration driver entered a state: INACTIVE, WAIT_FOR_CONTROLLER_QUORUM, WAIT_FOR_BROKERS, BECOME_CONTROLLER,
    ZK_MIGRATION, SYNC_KRAFT_TO_ZK, KRAFT_CONTROLLER_TO_BROKER_COMM or DUAL_WRITE.

    The epoch is the quorum's.
    """

    state: str
    leader_epoch: Epoch


class MigrationClaimed(Observation, f="migration-claimed", section=Section.MIGRATION):
    """A KRaft controller claimed /controller.

    The offsets locate that transaction in ZooKeeper's log, where the history gives each zxid a range of offsets.
    `controller_epoch` is the value of /controller_epoch.
    """

    next_offset: int
    epoch_start_offset: int
    controller_epoch: Epoch


class MigrationReleased(Observation, f="migration-released", section=Section.MIGRATION):
    """The ensemble committed an operator's deletion of the quorum's /controller, which rolls a migration back."""


class MigrationWritten(Observation, f="migration-written", section=Section.MIGRATION):
    """The controller wrote metadata to ZooKeeper.

    ZooKeeper now holds the quorum's metadata up to `offset`. `writes` is the number of writes that this took.
    `base_offset` and `end_offset` locate the last write's transaction in ZooKeeper's log, where the history gives each
    zxid a range of offsets. `controller_epoch` is the value of /controller_epoch.
    """

    offset: int
    writes: int
    base_offset: int
    end_offset: int
    controller_epoch: Epoch
