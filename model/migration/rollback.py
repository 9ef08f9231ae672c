"""Removes the quorum in a late rollback (docs/ops.html, "Reverting to ZooKeeper mode During the Migration").

The writes to ZooKeeper lag behind the quorum. So the standby controllers stop first, which ends all commits. The active
controller stops once ZooKeeper holds everything committed (its metric ZkWriteBehindLag is 0). If it has lost leadership
by then, or another controller may have led since, the operator restarts all controllers and begins again.

Next, the operator sets /controller_epoch above kraft_controller_epoch in /migration if it is lower (KAFKA-20488). Then
it deletes /controller, so that the brokers elect a controller, and finally /migration.

Kafka 3.9's manual lets the controllers stop in any order, which can lose the last ISR changes.
"""

from fencepost.model.migration.controller_node import MigrationControllerNode
from fencepost.model.migration.driver import DUAL_WRITE
from fencepost.model.migration.mixed_cluster import MixedCluster
from fencepost.model.protocol.zookeeper import SetDataOp
from fencepost.model.raft.base import ElectionState
from fencepost.model.zk_controller import znodes
from fencepost.model.zookeeper.data_tree import DataTree


class QuorumRemoval:
    """One rollback."""

    def __init__(self, cluster: MixedCluster) -> None:
        self._cluster = cluster
        #: The controller that stops last.
        self._last: int | None = None

    # --- the controllers ----------------------------------------------------------------------------------------------

    def end_controllers(self) -> bool:
        """Stop all controllers permanently. Advance as far as possible, and return whether that is done."""
        controllers = self._cluster.migration_controllers
        if all(node.is_removed for node in controllers.values()):
            return True
        last = None if self._last is None else controllers[self._last]
        if last is None or last.driver is None or last.driver.state != DUAL_WRITE:
            self._begin()
            return False
        others = [node for node in controllers.values() if node is not last]
        for node in others:
            self._cluster.kill(node.node_id)
        if not last.has_written_everything and self.must_wait_for_writes():
            return False
        if any(_epoch(node) > _epoch(last) for node in others):
            self._begin()
            return False
        last.is_removed = True
        self._cluster.kill(last.node_id)
        return True

    def must_wait_for_writes(self) -> bool:
        """Whether the last controller has to write everything to ZooKeeper before it ends."""
        return True

    def _begin(self) -> None:
        """Choose the controller that stops last, and prevent the others from restarting."""
        controllers = self._cluster.migration_controllers
        writing = [node for node in controllers.values() if node.driver is not None and node.driver.state == DUAL_WRITE]
        self._last = writing[0].node_id if len(writing) == 1 else None
        for node in controllers.values():
            was_removed, node.is_removed = node.is_removed, self._last not in (None, node.node_id)
            if was_removed and not node.is_removed:
                self._cluster.start_node(node.node_id)

    # --- the znodes ---------------------------------------------------------------------------------------------------

    def must_compare_epochs(self) -> bool:
        """Whether the operator follows the manual as corrected by KAFKA-20488."""
        return True

    @staticmethod
    def raised_epoch(tree: DataTree) -> SetDataOp | None:
        """Return the write that raises /controller_epoch above the quorum's epoch; None if it is not lower."""
        stored, migration = tree.get(znodes.CONTROLLER_EPOCH), tree.get(znodes.MIGRATION)
        if stored is None or migration is None or int(stored.data) >= migration.data.kraft_controller_epoch:
            return None
        return SetDataOp(znodes.CONTROLLER_EPOCH, str(migration.data.kraft_controller_epoch + 1))


def _epoch(node: MigrationControllerNode) -> int:
    """Return the quorum epoch stored on the node's disk."""
    state: ElectionState = node.disk.cell("quorum-state", ElectionState()).value
    return state.leader_epoch
