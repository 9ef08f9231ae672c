"""Known bugs of the ZooKeeper ensemble (`fencepost.model.zookeeper`)."""

from fencepost.model.bugs.registry import KnownBug
from fencepost.model.zookeeper.learner import Learner


class AcknowledgesBeforePersisting(Learner):
    """A learner acknowledges NEWLEADER first, and logs the leader's history only when it starts to serve."""

    def must_persist_before_acknowledging_new_leader(self) -> bool:
        return False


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
)
