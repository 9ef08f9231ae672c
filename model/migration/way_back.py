"""How the operator takes a quorum away that has taken the metadata over (docs/ops.html, "Reverting to ZooKeeper mode
During the Migration").

ZooKeeper is written behind. So the standbys end first: from then on nothing more is committed. The active controller
ends when ZooKeeper holds all that is (its metric ZkWriteBehindLag is 0). If it leads no more by then, or somebody else
may have led since, all are started again, and the operator begins anew.

Then the operator compares /controller_epoch with kraft_controller_epoch in /migration, and sets it above that if it is
lower (KAFKA-20488). Then /controller goes, and brokers elect a controller among themselves, and last /migration.

3.9's manual lets the controllers end in any order, which can lose the last changes of ISRs.
"""

from typing import TYPE_CHECKING

from fencepost.model.migration.driver import DUAL_WRITE
from fencepost.model.protocol.zookeeper import DeleteOp, SetDataOp
from fencepost.model.raft.core import ElectionState
from fencepost.model.zk_controller import znodes
from fencepost.model.zookeeper.data_tree import DataTree

if TYPE_CHECKING:
    from fencepost.model.migration.controller_node import MigrationControllerNode
    from fencepost.model.migration.migration_cluster import MigrationCluster


class QuorumRemoval:
    """One way back; each method does what there is to do now, and says whether that is all."""

    def __init__(self, cluster: "MigrationCluster") -> None:
        self._cluster = cluster
        #: Who ends last.
        self._last: int | None = None
        #: The ensemble's leader and its epoch that were asked to write something.
        self._asked: tuple[str, int, int | None] | None = None

    # --- the controllers ----------------------------------------------------------------------------------------------

    def end_controllers(self) -> bool:
        """End them all, for good."""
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
        """Choose who ends last; the others are not started any more, by whoever."""
        controllers = self._cluster.migration_controllers
        writing = [node for node in controllers.values() if node.driver is not None and node.driver.state == DUAL_WRITE]
        self._last = writing[0].node_id if len(writing) == 1 else None
        for node in controllers.values():
            was_removed, node.is_removed = node.is_removed, self._last not in (None, node.node_id)
            if was_removed and not node.is_removed:
                self._cluster.start_node(node.node_id)

    # --- the znodes ---------------------------------------------------------------------------------------------------

    def delete_znodes(self) -> bool:
        """Raise /controller_epoch and delete /controller, if that is the quorum's, and delete /migration. Each leader
        of the ensemble is asked once."""
        for server in self._cluster.ensemble.values():
            if not server.is_leading or server.peer is None:
                continue
            owner = server.peer.tree.get(znodes.CONTROLLER)
            is_claimed = owner is not None and owner.data.kraft_controller_epoch >= 0
            path = znodes.CONTROLLER if is_claimed else znodes.MIGRATION
            if server.peer.tree.get(path) is None:
                return True
            raised = self._raised_epoch(server.peer.tree) if is_claimed and self.must_compare_epochs() else None
            operation = raised or DeleteOp(path)
            asked = (operation.path, server.node_id, server.established_epoch)
            if self._asked != asked and server.write(operation):
                self._asked = asked
        return False

    def must_compare_epochs(self) -> bool:
        """Whether the operator follows the manual as it is since KAFKA-20488."""
        return True

    @staticmethod
    def _raised_epoch(tree: DataTree) -> SetDataOp | None:
        """The write that takes /controller_epoch above the quorum's epoch; None if it is not below that."""
        stored, migration = tree.get(znodes.CONTROLLER_EPOCH), tree.get(znodes.MIGRATION)
        if stored is None or migration is None or int(stored.data) >= migration.data.kraft_controller_epoch:
            return None
        return SetDataOp(znodes.CONTROLLER_EPOCH, str(migration.data.kraft_controller_epoch + 1))


def _epoch(node: "MigrationControllerNode") -> int:
    """The quorum's epoch as the node has it on its disk."""
    state: ElectionState = node.disk.cell("quorum-state", ElectionState()).value
    return state.leader_epoch
