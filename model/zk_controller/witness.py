"""The evidence about a ZooKeeper-mode controller: when it is active, what it sends, and what it knew at a proposal.

What it has written is recorded when ZooKeeper commits it. The transport records the requests that it gets.
"""

from collections.abc import Callable
from functools import partial
from typing import Any

from fencepost.model.controller.witness import Known, record_proposal
from fencepost.model.kernel.boundary import StateWitness, WatchedReply
from fencepost.model.kernel.connection import Reply
from fencepost.model.kernel.node import Node
from fencepost.model.protocol.controller import AlterPartitionRequest, AlterPartitionResponse
from fencepost.model.protocol.zk_controller import LeaderAndIsrRequest, StopReplicaRequest, UpdateMetadataRequest
from fencepost.model.zk_controller.context import topic_of
from fencepost.model.zk_controller.metadata_records import offset_of


def record_control_requests(node: Node) -> None:
    """Have each request recorded that this process sends to a ZooKeeper-mode broker as its controller."""
    kinds = LeaderAndIsrRequest, UpdateMetadataRequest, StopReplicaRequest
    node.send_witnesses.update(dict.fromkeys(kinds, partial(_record_control_request, node)))


def _record_control_request(node: Node, broker: int, request: Any) -> None:
    value = {"request": type(request).__name__.removesuffix("Request"), "to": broker}
    node.observe(
        "control-request", None, value, controller_epoch=request.controller_epoch, broker_epoch=request.broker_epoch
    )


class ZkControllerWitness(StateWitness):
    """Looks at the `ControllerParts` when the active controller changes, and after each step of the thread."""

    def __init__(self, node: Node, parts: Any) -> None:
        super().__init__(node)
        self._parts = parts
        #: The controller epoch from which it has not resigned yet, or 0.
        self._epoch = 0
        parts.events.after_step = self._record_resignation
        self._claimed_zxid = -1
        record_control_requests(node)

    def record(self) -> None:
        parts, zxid = self._parts, self._parts.election_zxid
        if parts.is_active and parts.context.epoch and (zxid != self._claimed_zxid or not self._epoch):
            self._epoch, self._claimed_zxid = parts.context.epoch, zxid
            value = {"next_offset": offset_of(zxid + 1), "epoch_start_offset": offset_of(zxid)}
            self._node.observe("controller-claimed", value=value, controller_epoch=self._epoch)

    def _record_resignation(self) -> None:
        """A controller has resigned when it has dropped its epoch, and no longer considers itself active."""
        parts = self._parts
        self.catch_up()
        if parts.context.epoch:
            self._epoch = parts.context.epoch
        elif self._epoch and not parts.is_active:
            epoch, self._epoch = self._epoch, 0
            parts.node.observe("controller-renounced", value={"reverted_to": -1}, controller_epoch=epoch)

    def handle_proposal(self, handler: Callable[..., None], request: AlterPartitionRequest, reply: Reply) -> None:
        """Run the handler of AlterPartition. Its response is recorded with the state from before it."""
        context, topic = self._parts.context, topic_of(request.topic_id)
        known = Known(request.topic_id, context.live_brokers.get(request.broker_id, -1))
        if context.topics.get(topic) == request.topic_id:
            known = known._replace(topic=topic)
            if (state := context.leadership.get((topic, request.partition))) is not None:
                known = known._replace(leader_epoch=state.leader_epoch, partition_epoch=state.partition_epoch)
        handler(request, WatchedReply(reply, partial(self._record_answer, request, known)))

    def _record_answer(self, request: AlterPartitionRequest, known: Known, response: AlterPartitionResponse) -> None:
        if response.error is None or self._parts.is_active:
            is_unchanged = response.error is None and response.partition_epoch == known.partition_epoch
            record_proposal(self._parts.node, request, known, response.error, is_unchanged)
