"""The observations of ZooKeeper's servers and clients, and of the migration to KRaft."""

from collections.abc import Sequence
from typing import Literal

from fencepost.histories.vocabulary.declaration import SOME, Declared, Epoch, Measured, Observation, Section


class ZkEvent(Observation, section=Section.ZOOKEEPER):
    """An observation of a ZooKeeper server or client."""


class ZkState(ZkEvent, f="zk-state"):
    """A server changed state.

    following and leading begin when a quorum has acknowledged the leader. last_zxid is that of the log.
    """

    state: Literal["looking", "following", "leading"]
    leader: int | None
    last_zxid: int
    current_epoch: Epoch
    accepted_epoch: Epoch = SOME


class ZkAppend(ZkEvent, f="zk-append"):
    """A server appended transactions, not yet synced.

    Each entry has its zxid, digest, kind, session and request. kind is Create, SetData, ..., or Error for a failed
    transaction. request is its number, or 0 if no client asked for it.
    """

    base_offset: int
    entries: Sequence[tuple[int, str, str, int, int]]


class ZkTruncate(ZkEvent, f="zk-truncate"):
    """A server truncated its log.

    At its leader's request. zxid is the last that may stay.
    """

    end_offset: int
    old_end_offset: int
    zxid: int


class ZkSnapshot(ZkEvent, f="zk-snapshot"):
    """A snapshot is durable.

    After received and recovered the log starts again. It holds only zxids above base_zxid. digest is that of the tree.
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


class ZkSession(ZkEvent, f="zk-session"):
    """A session began or ended.

    created has timeout_us. closed has the paths that were removed, and those that the session still owns.
    """

    session: int
    zxid: int
    what: Literal["created", "closed"]
    timeout_us: int = SOME
    removed: Sequence[str] = ()
    left: Sequence[str] = SOME


class ZkSessionExpired(ZkEvent, f="zk-session-expired"):
    """The leader expired a session.

    silent_us is the time since the client's last contact. The session ends in a later transaction.
    """

    session: int
    timeout_us: int
    silent_us: Measured[int]


class ZkSessionAttached(ZkEvent, f="zk-session-attached"):
    """A client connected.

    zxid is the server's last, and last_zxid_seen the client's.
    """

    session: int
    new: bool
    zxid: int
    last_zxid_seen: int


class ZkAnswered(ZkEvent, f="zk-answered"):
    """A client got a response.

    `error` is ZooKeeper's code. watch is true for a read with a watch. mzxid, pzxid and owner come from the stat, if
    there is one.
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

    The offsets are those of the transaction in ZooKeeper's metadata. The epoch is that of /controller_epoch.
    """

    next_offset: int
    epoch_start_offset: int
    controller_epoch: Epoch


class MigrationWritten(Observation, f="migration-written", section=Section.MIGRATION):
    """The controller wrote metadata to ZooKeeper.

    ZooKeeper now holds the quorum's metadata up to offset. writes is their number; base_offset and end_offset are those
    of the last write's transaction in ZooKeeper's metadata. The epoch is that of /controller_epoch.
    """

    offset: int
    writes: int
    base_offset: int
    end_offset: int
    controller_epoch: Epoch
