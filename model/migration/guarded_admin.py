"""Fences a broker's own ZooKeeper writes once the quorum has claimed /controller.

Any broker writes settings and ACLs. A write during the metadata copy would be acknowledged and then overwritten, so it
must fail after the claim. Kafka 3.9 checks the version of /controller, which is 0 both before and after the claim, and
does not check ACL writes at all. The model checks the version of /controller_epoch, which the claim raises.

The same applies to producer ids. In Kafka 3.9, a ZooKeeper-mode controller that has not noticed the claim can allocate
a block after the quorum has copied the next free id. Two producers then get the same id.

Source: KafkaZkClient.setOrCreateEntityConfigs, ZkProducerIdManager.
"""

from typing import Any

from fencepost.model.kernel.connection import Reply
from fencepost.model.protocol import errors
from fencepost.model.protocol import zookeeper as zk
from fencepost.model.protocol.controller import AllocateProducerIdsResponse
from fencepost.model.zk_controller import znodes
from fencepost.model.zk_controller.admin_manager import ZkAdminManager
from fencepost.model.zk_controller.isr_events import IsrEvents
from fencepost.model.zk_controller.kafka_zk_client import KafkaZkClient, ZkOutcome
from fencepost.model.zk_controller.znode_update import ZnodeUpdate


class GuardedUpdate(ZnodeUpdate):
    """An update that fails with BADVERSION once the quorum has claimed /controller."""

    __slots__ = ("_epoch_version",)

    def run(self) -> None:
        """Check which controller is active, then read and write."""
        reads = [zk.GetDataOp(znodes.CONTROLLER_EPOCH), zk.GetDataOp(znodes.CONTROLLER), zk.GetDataOp(self._path)]
        self._client.request_all(reads, self._on_control_read)

    def _on_control_read(self, outcomes: list[ZkOutcome]) -> None:
        epoch, controller = outcomes[0].result, outcomes[1].result.value
        if epoch.stat is None or (controller is not None and controller.kraft_controller_epoch >= 0):
            self._done(epoch.error or zk.BADVERSION, -1, *self._context)
            return
        self._epoch_version = epoch.stat.version
        self._on_read(outcomes[2:])

    def _write(self, wanted: object, stat: zk.Stat | None) -> zk.Operation:
        operation = super()._write(wanted, stat)
        assert isinstance(operation, zk.CreateOp | zk.DeleteOp | zk.SetDataOp)
        return zk.MultiOp((zk.CheckOp(znodes.CONTROLLER_EPOCH, self._epoch_version), operation))

    def _on_written(self, outcomes: list[ZkOutcome]) -> None:
        result, operation = outcomes[0].result, outcomes[0].operation
        assert isinstance(operation, zk.MultiOp)
        if result.results is not None:
            result = result.results[1] if result.results[0].error is None else result.results[0]
        super()._on_written([ZkOutcome(operation.operations[1], result, outcomes[0].resent)])


class GuardedAdminManager(ZkAdminManager):
    """An admin manager whose writes fail once the quorum has claimed /controller."""

    def update(self, client: KafkaZkClient, path: str, *how: Any) -> ZnodeUpdate:
        return GuardedUpdate(client, path, *how)


class GuardedProducerIds(IsrEvents):
    """Allocates producer ids only while this controller's epoch is current."""

    def write_block(self, write: zk.SetDataOp, block: znodes.ProducerIdBlockZnode, reply: Reply) -> None:
        check = zk.CheckOp(znodes.CONTROLLER_EPOCH, self._context.epoch_zk_version)
        self._parts.zk.ask([zk.MultiOp((check, write))], self._on_block_guarded, write, block, reply)

    def _on_block_guarded(
        self, outcomes: list[ZkOutcome], write: zk.SetDataOp, block: znodes.ProducerIdBlockZnode, reply: Reply
    ) -> None:
        result = outcomes[0].result
        if result.results is not None and result.results[0].error is not None:
            reply.send(AllocateProducerIdsResponse(errors.NOT_CONTROLLER))
            return
        result = result if result.results is None else result.results[1]
        self._on_block_written([ZkOutcome(write, result, outcomes[0].resent)], block, reply)


#: The class replacements for every ZooKeeper-mode broker of a migrating cluster.
GUARDED: dict[type, type] = {ZkAdminManager: GuardedAdminManager, IsrEvents: GuardedProducerIds}
