"""Removes the quorum in a late rollback (docs/ops.html, "Reverting to ZooKeeper mode During the Migration").

The writes to ZooKeeper lag behind the quorum. So the standby controllers stop first, which ends all commits. The active
controller stops once ZooKeeper holds everything committed (its metric ZkWriteBehindLag is 0). If it has lost leadership
by then, or another controller may have led since, the operator restarts all controllers and begins again.

Next, the operator sets /controller_epoch above kraft_controller_epoch in /migration if it is lower (KAFKA-20488). Then
it deletes /controller, so that the brokers elect a controller, and finally /migration.

Kafka 3.9's manual lets the controllers stop in any order, which can lose the last ISR changes.
"""

from collections.abc import Sequence
from typing import Protocol

from fencepost.model.protocol.zookeeper import SetDataOp
from fencepost.model.zk_controller import znodes


class MigratingQuorum(Protocol):
    """The controllers of a migration, in the model or of whole Kafka. Nothing starts one that is removed."""

    @property
    def controllers(self) -> Sequence[int]: ...
    def start_node(self, node_id: int) -> None: ...
    def kill(self, node_id: int) -> None: ...
    def is_removed(self, node_id: int) -> bool: ...
    def set_removed(self, node_id: int, is_removed: bool) -> None: ...

    def dual_writers(self) -> list[int]:
        """Return the controllers whose driver is in DUAL_WRITE."""

    def has_written_everything(self, node_id: int) -> bool:
        """Return whether a controller has written all committed metadata to ZooKeeper."""

    def stored_epoch(self, node_id: int) -> int:
        """Return the quorum epoch on a controller's disk."""


class QuorumRemoval:
    """One rollback."""

    def __init__(self, cluster: MigratingQuorum) -> None:
        self._cluster = cluster
        #: The controller that stops last.
        self._last: int | None = None

    # --- the controllers ----------------------------------------------------------------------------------------------

    def end_controllers(self) -> bool:
        """Stop all controllers permanently. Advance as far as possible, and return whether that is done."""
        cluster, last = self._cluster, self._last
        if all(map(cluster.is_removed, cluster.controllers)):
            return True
        if last is None or last not in cluster.dual_writers():
            self._begin()
            return False
        others = [node for node in cluster.controllers if node != last]
        for node in others:
            cluster.kill(node)
        if not cluster.has_written_everything(last) and self.must_wait_for_writes():
            return False
        if any(cluster.stored_epoch(node) > cluster.stored_epoch(last) for node in others):
            self._begin()
            return False
        cluster.set_removed(last, True)
        cluster.kill(last)
        return True

    def must_wait_for_writes(self) -> bool:
        """Whether the last controller has to write everything to ZooKeeper before it ends."""
        return True

    def _begin(self) -> None:
        """Choose the controller that stops last, and prevent the others from restarting."""
        cluster, writing = self._cluster, self._cluster.dual_writers()
        self._last = writing[0] if len(writing) == 1 else None
        for node in cluster.controllers:
            was_removed = cluster.is_removed(node)
            cluster.set_removed(node, self._last not in (None, node))
            if was_removed and not cluster.is_removed(node):
                cluster.start_node(node)

    # --- the znodes ---------------------------------------------------------------------------------------------------

    def must_compare_epochs(self) -> bool:
        """Whether the operator follows the manual as corrected by KAFKA-20488."""
        return True

    @staticmethod
    def raised_epoch(stored: int, migration: znodes.MigrationZnode) -> SetDataOp | None:
        """Return the write that raises /controller_epoch above the quorum's epoch; None if it is not lower."""
        if stored >= migration.kraft_controller_epoch:
            return None
        return SetDataOp(znodes.CONTROLLER_EPOCH, str(migration.kraft_controller_epoch + 1))
