"""The driver's writes to ZooKeeper (KafkaZkClient.tryRegisterKRaftControllerAsActiveController,
retryMigrationRequestsUntilConnected).

/controller is claimed for good: the znode is persistent, so that no broker stands in an election, and /controller_epoch
rises with the claim, at least to the quorum's own epoch. That one is written into the states of partitions, and a
controller on ZooKeeper leaves alone what was written in a later epoch than its own: 3.9, which only adds one, can so
lose leaders on the way back.

Every write after that is a multi with the version that /controller_epoch had then, and with that of /migration, which
the last write of a batch sets. A former controller's write fails by the one, and a batch that is late by the other.

Where an answer was lost, 3.9 takes its own write for another's, and never writes again. Here whoever fails learns the
version of /migration anew, by writing it, and then compares everything.
"""

from collections.abc import Callable, Sequence
from typing import Any

from fencepost.model.protocol import zookeeper as zk
from fencepost.model.zk_controller import znodes
from fencepost.model.zk_controller.controller_zk import ControllerZk
from fencepost.model.zk_controller.event_manager import ControllerMovedError
from fencepost.model.zk_controller.kafka_zk_client import Outcome
from fencepost.model.zk_controller.metadata_records import offset_of

Write = zk.CreateOp | zk.DeleteOp | zk.SetDataOp


class MigrationZk(ControllerZk):
    """Steps of the driver's events. Each `then` follows a success; a refusal ends the event (ControllerMovedError).

    migration_version: of /migration, as this controller has written it last; -1: it has yet to.
    """

    migration_version = -1

    # --- the claim ------------------------------------------------------------------------------------------------

    def claim(self, epoch: int, then: Callable[..., None], *context: Any) -> None:
        """Plan: become the controller of the brokers on ZooKeeper, for the quorum's epoch."""
        reads = [zk.GetDataOp(znodes.CONTROLLER), zk.GetDataOp(znodes.CONTROLLER_EPOCH)]
        self.ask(reads, self._on_controller_read, epoch, then, context)

    def _on_controller_read(
        self, outcomes: list[Outcome], epoch: int, then: Callable[..., None], context: tuple[Any, ...]
    ) -> None:
        controller, stored = outcomes[0].result, outcomes[1].result
        own = znodes.ControllerZnode(self._node.node_id, epoch)
        if stored.stat is None or self.is_claimed_since(controller.value, own):
            raise ControllerMovedError
        if controller.value == own:  # by an attempt of which no answer came
            self._take_office(int(stored.value), stored.stat, then, context)
            return
        new_epoch = self.next_controller_epoch(int(stored.value), epoch)
        operations: list[zk.MultiPart] = [
            zk.SetDataOp(znodes.CONTROLLER_EPOCH, str(new_epoch), stored.stat.version)]
        if controller.stat is not None:
            operations.append(zk.DeleteOp(znodes.CONTROLLER, controller.stat.version))
        operations.append(zk.CreateOp(znodes.CONTROLLER, own))
        self.ask([zk.MultiOp(tuple(operations))], self._on_claimed, new_epoch, then, context)

    def is_claimed_since(self, found: znodes.ControllerZnode | None, own: znodes.ControllerZnode) -> bool:
        """A later controller of the quorum, or another one of this epoch, has it."""
        return found is not None and found != own and found.kraft_controller_epoch >= own.kraft_controller_epoch

    def next_controller_epoch(self, stored: int, epoch: int) -> int:
        """Who controls the brokers anew does so in a new epoch, and in none before the quorum's own."""
        return max(stored + 1, epoch)

    def _on_claimed(
        self, outcomes: list[Outcome], epoch: int, then: Callable[..., None], context: tuple[Any, ...]
    ) -> None:
        results = outcomes[0].result.results
        if outcomes[0].result.error is not None or results is None or results[0].stat is None:
            raise ControllerMovedError
        self._take_office(epoch, results[0].stat, then, context)

    def _take_office(self, epoch: int, stat: zk.Stat, then: Callable[..., None], context: tuple[Any, ...]) -> None:
        self._context.epoch, self._context.epoch_zk_version = epoch, stat.version
        value = {"next_offset": offset_of(stat.mzxid + 1), "epoch_start_offset": offset_of(stat.mzxid)}
        self._node.observe("migration-claimed", value=value, controller_epoch=epoch)
        self._node.at_point("migration.claimed")
        then(*context)

    # --- /migration -----------------------------------------------------------------------------------------------

    def learn_version(self, znode: znodes.MigrationZnode, then: Callable[..., None], *context: Any) -> None:
        """Plan: write /migration, whatever version it has, and so learn that: a read may be older than the last write
        of a former controller (KAFKA-16667)."""
        write = zk.SetDataOp(znodes.MIGRATION, znode)
        self.ask([self._fenced(write)], self._on_version, 1, then, context)

    def _fenced(self, *operations: Write | zk.CheckOp) -> zk.MultiOp:
        version = self._context.epoch_zk_version if self.must_check_controller_epoch() else -1
        return zk.MultiOp((zk.CheckOp(znodes.CONTROLLER_EPOCH, version), *operations))

    def _on_version(
        self, outcomes: list[Outcome], place: int, then: Callable[..., None], context: tuple[Any, ...]
    ) -> None:
        """What /migration's version is, by the last write's answer."""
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
        """Plan: write what the quorum has committed up to `znode`'s offset, in this order, and say so in /migration."""
        version = self.migration_version if self.must_check_migration_version() else -1
        check, advance = zk.CheckOp(znodes.MIGRATION, version), zk.SetDataOp(znodes.MIGRATION, znode, version)
        writes = [self._fenced(check, operation) for operation in operations]
        deletions = sum(isinstance(operation, zk.DeleteOp) for operation in operations)
        rest = [*writes[deletions:], self._fenced(advance)]
        if 0 < deletions < len(writes):
            self.ask(writes[:deletions], self._on_deleted, rest, znode, then, context)
        else:
            self.ask([*writes[:deletions], *rest], self._on_written, znode, then, context)

    def _on_deleted(self, outcomes: list[Outcome], rest: list[zk.MultiOp], *context: Any) -> None:
        """What is sent again may be overtaken, and a new topic's states must not be written into the old one."""
        if any(outcome.result.error is not None for outcome in outcomes):
            raise ControllerMovedError
        self.ask(rest, self._on_written, *context)

    def must_check_migration_version(self) -> bool:
        """A batch that comes after a later one must fail."""
        return True

    def _on_written(
        self, outcomes: list[Outcome], znode: znodes.MigrationZnode, then: Callable[..., None],
        context: tuple[Any, ...],
    ) -> None:
        self._on_version(outcomes, 1, self._tell_written, (outcomes, znode))
        then(*context)

    def _tell_written(self, outcomes: list[Outcome], znode: znodes.MigrationZnode) -> None:
        if len(outcomes) > 1:
            results = outcomes[-1].result.results
            assert results is not None
            stat = results[1].stat
            assert stat is not None
            value = {
                "offset": znode.kraft_metadata_offset, "writes": len(outcomes) - 1,
                "base_offset": offset_of(stat.mzxid), "end_offset": offset_of(stat.mzxid + 1)}
            self._node.observe("migration-written", value=value, controller_epoch=self._context.epoch)
            self._node.at_point("migration.written")
