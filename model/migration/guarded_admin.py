"""What a broker on ZooKeeper writes there by itself, as long as the quorum has not claimed /controller
(KafkaZkClient.setOrCreateEntityConfigs, ZkProducerIdManager).

Settings and ACLs are written by whichever broker is asked. One that is written while the metadata is copied would be
acknowledged, and then overwritten: so the write fails once the quorum has claimed /controller. 3.9 looks at
/controller, and checks its version as it writes, which is 0 before the claim as well as after it, and ACLs it does not
check at all; here the version of /controller_epoch is checked, which the claim raises.

So it is when a controller on ZooKeeper hands out producer ids. In 3.9, one that has yet to notice the claim does that
after the quorum has copied where they go on, and two producers get the same id.
"""

from typing import Any

from fencepost.model.kernel.connection import Reply
from fencepost.model.protocol import errors
from fencepost.model.protocol import zookeeper as zk
from fencepost.model.protocol.controller import AllocateProducerIdsResponse
from fencepost.model.zk_controller import znodes
from fencepost.model.zk_controller.admin_manager import ZkAdminManager
from fencepost.model.zk_controller.isr_events import IsrEvents
from fencepost.model.zk_controller.kafka_zk_client import KafkaZkClient, Outcome
from fencepost.model.zk_controller.znode_update import ZnodeUpdate


class GuardedUpdate(ZnodeUpdate):
    """An update that the quorum's claim ends, with the error BADVERSION."""

    __slots__ = ("_epoch_version",)

    def run(self) -> None:
        """Look who is in control, then read and write."""
        reads = [zk.GetDataOp(znodes.CONTROLLER_EPOCH), zk.GetDataOp(znodes.CONTROLLER), zk.GetDataOp(self._path)]
        self._client.request_all(reads, self._on_control_read)

    def _on_control_read(self, outcomes: list[Outcome]) -> None:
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

    def _on_written(self, outcomes: list[Outcome]) -> None:
        result, operation = outcomes[0].result, outcomes[0].operation
        assert isinstance(operation, zk.MultiOp)
        if result.results is not None:
            result = result.results[1] if result.results[0].error is None else result.results[0]
        super()._on_written([Outcome(operation.operations[1], result, outcomes[0].resent)])


class GuardedAdminManager(ZkAdminManager):
    """Whose updates are guarded."""

    def update(self, client: KafkaZkClient, path: str, *how: Any) -> ZnodeUpdate:
        """Settings and ACLs are written only as long as the quorum has not claimed /controller."""
        return GuardedUpdate(client, path, *how)


class GuardedProducerIds(IsrEvents):
    """Whose blocks of producer ids count only while this controller is in office."""

    def write_block(self, write: zk.SetDataOp, block: znodes.ProducerIdBlockZnode, reply: Reply) -> None:
        """See `IsrEvents`."""
        check = zk.CheckOp(znodes.CONTROLLER_EPOCH, self._context.epoch_zk_version)
        self._parts.zk.ask([zk.MultiOp((check, write))], self._on_block_guarded, write, block, reply)

    def _on_block_guarded(
        self, outcomes: list[Outcome], write: zk.SetDataOp, block: znodes.ProducerIdBlockZnode, reply: Reply
    ) -> None:
        result = outcomes[0].result
        if result.results is not None and result.results[0].error is not None:
            reply.send(AllocateProducerIdsResponse(errors.NOT_CONTROLLER))
            return
        result = result if result.results is None else result.results[1]
        self._on_block_written([Outcome(write, result, outcomes[0].resent)], block, reply)


#: What every broker on ZooKeeper has in a cluster that migrates.
GUARDED: dict[type, type] = {ZkAdminManager: GuardedAdminManager, IsrEvents: GuardedProducerIds}
