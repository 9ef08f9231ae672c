"""The evidence that a KRaft controller acts: when it becomes active or a standby, and what it hands to Raft."""

from typing import Any

from fencepost.model.controller.result import record_as_data
from fencepost.model.kernel.boundary import StateWitness
from fencepost.model.kernel.node import Node
from fencepost.model.metadata.records import NoOpRecord


class RoleWitness(StateWitness):
    """Watches `is_active` of a `ControllerStateMachine`."""

    def __init__(self, node: Node, controller: Any) -> None:
        super().__init__(node)
        self._controller = controller
        #: The epoch in which the controller is active, according to the history.
        self._epoch: int | None = None

    def note_assignment(self, name: str) -> None:
        self.catch_up()
        self.note_change()

    def record(self) -> None:
        controller, before = self._controller, self._epoch
        self._epoch = epoch = controller.controller_epoch if controller.is_active else None
        if before not in (None, epoch):
            value = {"reverted_to": controller._state.committed_end}
            self._node.observe("controller-renounced", value=value, controller_epoch=before)
        if epoch not in (None, before):
            led_epoch, start_offset = controller._leader_change
            value = {
                "next_offset": controller.image.next_offset,
                "epoch_start_offset": start_offset if led_epoch == epoch else controller.next_write_offset - 1,
            }
            self._node.observe("controller-claimed", value=value, controller_epoch=epoch)


class WitnessedQuorum:
    """The controller's only access to its `MetadataQuorum`."""

    def __init__(self, node: Node, raft: Any) -> None:
        self._node, self._raft = node, raft

    def __getattr__(self, name: str) -> Any:
        # A checkpoint's copy is asked for attributes before it has any.
        return getattr(object.__getattribute__(self, "_raft"), name)

    def append(self, epoch: int, records: tuple[Any, ...]) -> int:
        """Like `MetadataQuorum.append`. Record the batch, unless it changes nothing."""
        base_offset: int = self._raft.append(epoch, records)
        if real := [record_as_data(record) for record in records if not isinstance(record, NoOpRecord)]:
            value = {"base_offset": base_offset, "end_offset": base_offset + len(records), "records": real}
            self._node.observe("metadata-write", value=value, controller_epoch=epoch)
        return base_offset
