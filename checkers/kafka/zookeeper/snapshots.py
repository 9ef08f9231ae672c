"""ZkSnapshotsTaken: a ZooKeeper server goes on taking snapshots.

*ZkSnapshotsTaken.* Example: a server believes that its first snapshot is still being written. It takes no other, so its
log is never purged, and each start takes longer.

*ZkSnapshotsTaken.* The model spaces the snapshots of a large tree further apart, up to a fifth of its znodes. The rule
allows for that with an estimate of their number.
"""

from collections import Counter
from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.observations import has_known_timing
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import MECHANISM, WITH_ZOOKEEPER, Layer
from fencepost.checkers.kafka.checker import View
from fencepost.checkers.kafka.deadlines import Deadline, DeadlineChecker, timed_rule
from fencepost.checkers.kafka.recovery.liveness import GRACE_US
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.header import Header

SNAPSHOTS_TAKEN = timed_rule(
    "ZkSnapshotsTaken",
    "A healthy ZooKeeper server takes a snapshot after at most `snapCount` transactions.",
    source="SyncRequestProcessor",
    modes=WITH_ZOOKEEPER,
    kind=MECHANISM,
    layer=Layer.METADATA,
)
_DEFAULT_SNAP_COUNT = 100_000
#: Upper limits for the znodes of an empty cluster, and for those of a partition with a topic of its own.
_OF_CLUSTER, _OF_PARTITION = 50, 5


class ZooKeeperSnapshots(DeadlineChecker):
    """Checks that each ZooKeeper server goes on taking snapshots.

    Counts each server's transactions since its last snapshot.
    """

    name = "zookeeper-snapshots"
    claim = ClaimKind.RECOVERY
    rules = (SNAPSHOTS_TAKEN,)
    due = MappingProxyType({SNAPSHOTS_TAKEN: ev.ZkSnapshot})
    views = (View.ZOOKEEPER,)
    needs = frozenset({ev.ZkApply.F, ev.ZkSnapshot.F})
    frequent = frozenset({ev.ZkApply.F})

    @classmethod
    def is_wanted(cls, header: Header) -> bool:
        """Whether the run has ZooKeeper servers with known timing, and no real application.

        Real clients of ZooKeeper can create any number of znodes in one transaction.
        """
        return bool(header.zookeepers) and has_known_timing(header) and header.application is None

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        self._snap_count = int(header.zookeeper_properties.get("snapCount", _DEFAULT_SNAP_COUNT))
        self._snapshot = Deadline(
            SNAPSHOTS_TAKEN,
            GRACE_US,
            "Server {node} should have taken a snapshot",
            "It has had more than snapCount new transactions",
        )
        self._unsaved = Counter[int]()
        self._last_zxid = self._transactions = self._most_partitions = 0

    @handles()
    def _on_apply(self, event: ev.ZkApply) -> None:
        if event.zxid > self._last_zxid:
            self._last_zxid = event.zxid
            self._transactions += 1
            self._most_partitions = max(self._most_partitions, len(self.state.metadata.partitions))
        self._unsaved[event.node] += 1
        znodes = _OF_CLUSTER + _OF_PARTITION * self._most_partitions + self._transactions
        if self._unsaved[event.node] > max(self._snap_count, znodes // 5):
            self.start(self._snapshot, event, event.node)

    @handles()
    def _begin_again(self, event: ev.ZkSnapshot | ev.NodeStopped) -> None:
        if isinstance(event, ev.ZkSnapshot):
            self.compared(SNAPSHOTS_TAKEN)
        self._unsaved[event.node] = 0
        self.stop(self._snapshot, event.node)
