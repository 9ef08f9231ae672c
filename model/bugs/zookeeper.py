"""Known bugs of the ZooKeeper ensemble (`fencepost.model.zookeeper`)."""

from fencepost.model.bugs.registry import KnownBug
from fencepost.model.zookeeper.learner import Learner


class AcknowledgesBeforePersisting(Learner):
    """A learner acknowledges NEWLEADER first, and logs the leader's history only when it starts to serve."""

    def must_persist_before_acknowledging_new_leader(self) -> bool:
        return False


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


BUGS: tuple[KnownBug, ...] = (
    KnownBug(
        "ZOOKEEPER-3911",
        "zk",
        "A ZooKeeper learner acknowledges NEWLEADER before it has synced its DIFF. The ensemble treats these "
        "transactions as committed, and loses them if leader and learner both die.",
        "ZooKeeper commits b978dfb94, 315abde35 (ZOOKEEPER-4785)",
        ("ZkCommittedTxnDurable", "ZkLogMatching"),
        (AcknowledgesBeforePersisting,),
    ),
    KnownBug(
        "ZOOKEEPER-2355",
        "zk",
        "A ZooKeeper learner whose DIFF is interrupted claims to have all of it. The next synchronisation skips those "
        "transactions, so its tree differs for ever.",
        "ZooKeeper commit 697101810",
        ("ZkLogMatching", "ZkTotalOrder"),
        (ClaimsHistoryEarly,),
    ),
    KnownBug(
        "ZOOKEEPER-3642",
        "zk",
        "A ZooKeeper learner whose SNAP is interrupted keeps the snapshot only in memory. The next synchronisation is "
        "a DIFF, which leaves a gap on its disk.",
        "ZooKeeper commit efbd660e1",
        ("ZkLogMatching",),
        (KeepsUnstoredSnapshot,),
    ),
)
