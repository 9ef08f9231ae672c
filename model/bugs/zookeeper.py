"""Known bugs of the ZooKeeper ensemble (`fencepost.model.zookeeper`)."""

from fencepost.model.bugs.affected import Affected, Condition, Product
from fencepost.model.bugs.registry import KnownBug, Stake
from fencepost.model.zookeeper.leader import Leader
from fencepost.model.zookeeper.learner import Learner
from fencepost.model.zookeeper.peer import QuorumPeer
from fencepost.model.zookeeper.zab import AckEpoch


class AcknowledgesBeforePersisting(Learner):
    """A learner acknowledges NEWLEADER first, and logs the leader's history only when it starts to serve."""

    def must_persist_before_acknowledging_new_leader(self) -> bool:
        return not self._unlogged and self.peer.storage.synced_zxid == self.peer.storage.last_zxid


class ClaimsHistoryEarly(Learner):
    """A learner takes the last zxid of a DIFF for its own before it has logged the transactions."""

    def stop(self) -> None:
        super().stop()
        if self._snapshot is None and self._history_zxid > self.peer.storage.last_zxid and self._unlogged:
            self.peer.tree.last_zxid = self._history_zxid


class KeepsUnstoredSnapshot(Learner):
    """A learner keeps the tree of a snapshot that it has received, but not stored."""

    def stop(self) -> None:
        self._snapshot = None
        super().stop()


class SnapshotsUncommitted(Leader):
    """A new leader's snapshot has uncommitted transactions, and no leader knows what a learner's snapshot has."""

    def must_snapshot_at_election(self) -> bool:
        return True

    def truncation_limit(self, learner: AckEpoch) -> int:
        return 0


class CountsOldAcknowledgements(Leader):
    """An acknowledgement outlasts its learner's connection."""

    def must_discard_acknowledgement(self) -> bool:
        return False


class VotesWithUnsyncedLog(QuorumPeer):
    """A restarted server takes its whole log for durable."""

    def must_sync_at_start(self) -> bool:
        return False


class OutlivesDiskError(QuorumPeer):
    """A failed write only starts an election, in which the server keeps its tree."""

    def must_exit_at_disk_error(self) -> bool:
        return False


BUGS: tuple[KnownBug, ...] = (
    KnownBug(
        "ZOOKEEPER-3911",
        "zk",
        "A ZooKeeper learner acknowledges NEWLEADER before it has synced its DIFF. The ensemble treats these "
        "transactions as committed, and loses them if that learner loses power and then wins an election.",
        "ZooKeeper commits b978dfb94, 315abde35 (ZOOKEEPER-4785)",
        ("ZkCommittedTxnDurable", "ZkLogMatching"),
        (AcknowledgesBeforePersisting,),
        also=("DurableBeforePromised", "ZkTotalOrder"),
        releases=Affected(
            fixed=("3.8.5", "3.9.2"), product=Product.ZOOKEEPER, seen=("3.8.4",), read=("3.5.9", "3.6.4")
        ),
        condition=Condition.ENSEMBLE,
        harm="ZooKeeper loses committed writes if a server loses power just after it has synchronised",
        stake=Stake.METADATA,
    ),
    KnownBug(
        "ZOOKEEPER-2332",
        "zk",
        "A ZooKeeper server cannot start if its last log file is empty. It creates the file before syncing it.",
        "apache/zookeeper pull request 2141",
        (),
        (),
        also=("NoUnexplainedExit", "ServerEventuallyReturns"),
        releases=Affected(fixed=("3.9.3",), product=Product.ZOOKEEPER, seen=("3.8.4",), caveat="in virtual time only"),
        harm="after a power loss, a ZooKeeper server exits at every start",
        symptom="the server logs `Unable to load database on disk` with an EOFException",
        workaround="delete the empty log file",
        stake=Stake.SERVICE,
        trigger="A ZooKeeper server's log file loses all bytes. It concerns that server until it has loaded its data.",
    ),
    KnownBug(
        "ZOOKEEPER-2355",
        "zk",
        "A ZooKeeper learner whose DIFF is interrupted claims to have all of it. The next synchronisation skips those "
        "transactions, so its tree differs for ever.",
        "ZooKeeper commit 697101810",
        ("ZkLogMatching", "ZkTotalOrder"),
        (ClaimsHistoryEarly,),
        releases=Affected(fixed=("3.4.11", "3.5.4"), product=Product.ZOOKEEPER),
        condition=Condition.ENSEMBLE,
    ),
    KnownBug(
        "ZOOKEEPER-3642",
        "zk",
        "A ZooKeeper learner whose SNAP is interrupted keeps the snapshot only in memory. The next synchronisation is "
        "a DIFF, which leaves a gap on its disk.",
        "ZooKeeper commit efbd660e1",
        ("ZkLogMatching",),
        (KeepsUnstoredSnapshot,),
        releases=Affected(fixed=("3.5.10", "3.6.3", "3.7.0"), product=Product.ZOOKEEPER),
        condition=Condition.ENSEMBLE,
    ),
    KnownBug(
        "ZOOKEEPER-DIRTY-SNAPSHOT",
        "zk",
        "A ZooKeeper server keeps transactions that were never committed. It wrote them into a snapshot when it was "
        "elected, and loads that again after a truncation. A learner that has received such a snapshot cannot "
        "truncate, and exits.",
        "ZooKeeperServer.loadData and ZKDatabase.truncateLog",
        ("ZkLogMatching", "ZkTotalOrder"),
        (SnapshotsUncommitted,),
        also=("ControllerAvailability", "ControllerBoundedTime"),
        releases=Affected(
            first="3.4",
            seen=("3.8.4", "3.9.4"),
            product=Product.ZOOKEEPER,
            note="No controller epoch had two controllers. What happens if that server later leads was not tested.",
        ),
        condition=Condition.ENSEMBLE,
        harm="a ZooKeeper server has other znodes than the rest, for good",
        workaround="if a server logs a digest mismatch, stop it while the others are healthy, and remove its "
        "snapshots and logs",
        stake=Stake.METADATA,
    ),
    KnownBug(
        "ZOOKEEPER-4882",
        "zk",
        "A ZooKeeper server continues from memory after a disk error. Its log then has a gap, and after a restart it "
        "lacks committed transactions.",
        "apache/zookeeper pull request 2268",
        ("ZkLogMatching", "ZkTotalOrder"),
        (OutlivesDiskError,),
        releases=Affected(first="3.6", seen=("3.9.2",), read=("3.9.4",), is_reported=True, product=Product.ZOOKEEPER),
        condition=Condition.ENSEMBLE,
        harm="a ZooKeeper server loses committed writes after a disk error and a restart",
        workaround="after a disk error, stop the server and remove its snapshots and logs",
        stake=Stake.METADATA,
    ),
    KnownBug(
        "ZOOKEEPER-UNSYNCED-VOTE",
        "zk",
        "A restarted ZooKeeper server votes with transactions that are only in the page cache.",
        "QuorumPeer.loadDataBase",
        (),
        (VotesWithUnsyncedLog,),
        releases=Affected(first="3.4", read=("3.8.4",), product=Product.ZOOKEEPER),
        harm="a kill and then a power loss of one ZooKeeper server can lose committed writes",
        workaround="run sync before a server starts",
        stake=Stake.METADATA,
    ),
    KnownBug(
        "ZOOKEEPER-OLD-ACK",
        "zk",
        "A ZooKeeper leader counts the acknowledgement of a learner that has connected again. That learner may have "
        "truncated the proposal.",
        "Leader.processAck and LearnerHandler.syncFollower",
        (),
        (CountsOldAcknowledgements,),
        releases=Affected(first="3.4", read=("3.8.4",), product=Product.ZOOKEEPER),
        condition=Condition.ENSEMBLE,
        harm="ZooKeeper commits a write that no majority has",
        stake=Stake.METADATA,
    ),
)
