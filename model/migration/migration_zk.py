"""The migration driver's writes to ZooKeeper.

The claimed /controller is persistent, so no broker starts an election. The claim raises /controller_epoch to at least
the quorum's epoch. That is needed because partition states carry the quorum's epoch, and a ZooKeeper-mode controller
ignores states with a later epoch than its own. Kafka 3.9 only adds one, and can so lose leaders in a rollback.

Every later write is a multi that checks the versions of /controller_epoch and /migration. The last write of a batch
updates /migration. The first check fences a former controller, and the second a late batch.

After a lost response, Kafka 3.9 mistakes its own write for another controller's, and never writes again. The model
instead writes /migration to learn its version, and then compares everything.

Source: KafkaZkClient.tryRegisterKRaftControllerAsActiveController, retryMigrationRequestsUntilConnected.

"Plan:" marks a method that queues its work as steps of the driver's running event (see `zk_controller.event_manager`).
"""

from collections.abc import Callable, Sequence
from typing import Any

from fencepost.model.kernel.fencing_checks import fencing_check
from fencepost.model.protocol import zookeeper as zk
from fencepost.model.zk_controller import znodes
from fencepost.model.zk_controller.controller_zk import ControllerZk
from fencepost.model.zk_controller.event_manager import ControllerMovedError
from fencepost.model.zk_controller.kafka_zk_client import ZkOutcome
from fencepost.model.zk_controller.metadata_records import offset_of

Write = zk.CreateOp | zk.DeleteOp | zk.SetDataOp


class MigrationZk(ControllerZk):
    """Steps of the driver's events. Each `then` runs on success. A rejection ends the event (ControllerMovedError).

    migration_version: the version of /migration after this controller's last write; -1 before the first.
    """

    migration_version = -1

    # --- the claim ------------------------------------------------------------------------------------------------

    def claim(self, epoch: int, then: Callable[..., None], *context: Any) -> None:
        """Plan: become the controller of the ZooKeeper-mode brokers, for this quorum epoch."""
        # The epoch comes first, so that a claim between the two reads fails the check of its version.
        reads = [zk.GetDataOp(znodes.CONTROLLER_EPOCH), zk.GetDataOp(znodes.CONTROLLER)]
        self.ask(reads, self._on_controller_read, epoch, then, context)

    def _on_controller_read(
        self, outcomes: list[ZkOutcome], epoch: int, then: Callable[..., None], context: tuple[Any, ...]
    ) -> None:
        stored, controller = outcomes[0].result, outcomes[1].result
        own = znodes.ControllerZnode(self._node.node_id, epoch)
        if stored.stat is None or self.is_claimed_since(controller.value, own):
            raise ControllerMovedError
        if controller.value == own:  # our own earlier attempt, whose response was lost
            if not self.is_one_claim(controller.stat, stored.stat):
                raise ControllerMovedError
            self._become_active(int(stored.value), stored.stat, then, context)
            return
        new_epoch = self.next_controller_epoch(int(stored.value), epoch)
        operations: list[zk.MultiPart] = [zk.SetDataOp(znodes.CONTROLLER_EPOCH, str(new_epoch), stored.stat.version)]
        if controller.stat is not None:
            operations.append(zk.DeleteOp(znodes.CONTROLLER, controller.stat.version))
        operations.append(zk.CreateOp(znodes.CONTROLLER, own))
        self.ask([zk.MultiOp(tuple(operations))], self._on_claimed, new_epoch, then, context)

    @fencing_check
    def is_claimed_since(self, found: znodes.ControllerZnode | None, own: znodes.ControllerZnode) -> bool:
        """Whether another KRaft controller of this or a later epoch holds /controller."""
        return found is not None and found != own and found.kraft_controller_epoch >= own.kraft_controller_epoch

    def is_one_claim(self, controller: zk.Stat | None, epoch: zk.Stat) -> bool:
        """Whether one transaction wrote /controller and /controller_epoch, as they were read.

        If another controller's claim came between the two reads, the epoch that was read is outdated.
        """
        return controller is not None and controller.mzxid == epoch.mzxid

    def next_controller_epoch(self, stored: int, epoch: int) -> int:
        """Return a new controller epoch that is at least the quorum's epoch."""
        return max(stored + 1, epoch)

    def _on_claimed(
        self, outcomes: list[ZkOutcome], epoch: int, then: Callable[..., None], context: tuple[Any, ...]
    ) -> None:
        results = outcomes[0].result.results
        if outcomes[0].result.error is not None or results is None or results[0].stat is None:
            raise ControllerMovedError
        self._become_active(epoch, results[0].stat, then, context)

    def _become_active(self, epoch: int, stat: zk.Stat, then: Callable[..., None], context: tuple[Any, ...]) -> None:
        self._context.epoch, self._context.epoch_zk_version = epoch, stat.version
        value = {"next_offset": offset_of(stat.mzxid + 1), "epoch_start_offset": offset_of(stat.mzxid)}
        self._node.observe("migration-claimed", value=value, controller_epoch=epoch)
        self._node.at_point("migration.claimed")
        then(*context)

    # --- /migration -----------------------------------------------------------------------------------------------

    def learn_version(self, znode: znodes.MigrationZnode, then: Callable[..., None], *context: Any) -> None:
        """Plan: write /migration unconditionally to learn its version.

        A read could miss the last write of a former controller (KAFKA-16667).
        """
        write = zk.SetDataOp(znodes.MIGRATION, znode)
        self.ask([self._fenced(write)], self._on_version, 1, then, context)

    def _fenced(self, *operations: Write | zk.CheckOp) -> zk.MultiOp:
        version = self._context.epoch_zk_version if self.must_check_controller_epoch() else -1
        return zk.MultiOp((zk.CheckOp(znodes.CONTROLLER_EPOCH, version), *operations))

    def _on_version(
        self, outcomes: list[ZkOutcome], place: int, then: Callable[..., None], context: tuple[Any, ...]
    ) -> None:
        """Take the version of /migration from the response to the last write."""
        results = outcomes[-1].result.results
        if any(outcome.result.error is not None for outcome in outcomes) or results is None:
            raise ControllerMovedError
        stat = results[place].stat
        assert stat is not None
        self.migration_version = stat.version
        then(*context)

    # --- dual writes ----------------------------------------------------------------------------------------------

    def write_behind(
        self, operations: Sequence[Write], znode: znodes.MigrationZnode, then: Callable[..., None], *context: Any
    ) -> None:
        """Plan: apply the operations in order, then record `znode`, with the offset that they reach, in /migration."""
        version = self.migration_version if self.must_check_migration_version() else -1
        check, advance = zk.CheckOp(znodes.MIGRATION, version), zk.SetDataOp(znodes.MIGRATION, znode, version)
        writes = [self._fenced(check, operation) for operation in operations]
        deletions = sum(isinstance(operation, zk.DeleteOp) for operation in operations)
        rest = [*writes[deletions:], self._fenced(advance)]
        if 0 < deletions < len(writes):
            self.ask(writes[:deletions], self._on_deleted, rest, znode, then, context)
        else:
            self.ask([*writes[:deletions], *rest], self._on_written, znode, then, context)

    def _on_deleted(self, outcomes: list[ZkOutcome], rest: list[zk.MultiOp], *context: Any) -> None:
        """Send the remaining writes, now that the deletions are confirmed.

        Sent together, they could overtake a resent deletion, and put new partition states into the old topic.
        """
        if any(outcome.result.error is not None for outcome in outcomes):
            raise ControllerMovedError
        self.ask(rest, self._on_written, *context)

    def must_check_migration_version(self) -> bool:
        """A batch that arrives after a later one must fail."""
        return True

    def _on_written(
        self,
        outcomes: list[ZkOutcome],
        znode: znodes.MigrationZnode,
        then: Callable[..., None],
        context: tuple[Any, ...],
    ) -> None:
        self._on_version(outcomes, 1, self._observe_written, (outcomes, znode))
        then(*context)

    def _observe_written(self, outcomes: list[ZkOutcome], znode: znodes.MigrationZnode) -> None:
        if len(outcomes) > 1:
            results = outcomes[-1].result.results
            assert results is not None
            stat = results[1].stat
            assert stat is not None
            value = {
                "offset": znode.kraft_metadata_offset,
                "writes": len(outcomes) - 1,
                "base_offset": offset_of(stat.mzxid),
                "end_offset": offset_of(stat.mzxid + 1),
            }
            self._node.observe("migration-written", value=value, controller_epoch=self._context.epoch)
            self._node.at_point("migration.written")
