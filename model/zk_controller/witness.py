"""The evidence about a ZooKeeper-mode controller's memory: when it has resigned, and what it knew at a proposal.

What it has written is recorded when ZooKeeper commits it, and its requests and responses are recorded in the transport.
"""

from collections.abc import Callable
from functools import partial

from fencepost.model.controller.witness import Known, record_proposal
from fencepost.model.kernel.boundary import WatchedReply
from fencepost.model.kernel.connection import Reply
from fencepost.model.protocol.controller import AlterPartitionRequest, AlterPartitionResponse
from fencepost.model.zk_controller.context import topic_of
from fencepost.model.zk_controller.parts import ControllerParts


class ZkControllerWitness:
    """Looks at the controller's state after each step of its thread."""

    def __init__(self, parts: ControllerParts) -> None:
        self._parts = parts
        #: The controller epoch from which it has not resigned yet, or 0.
        self._epoch = 0
        parts.events.after_step = self._record_resignation

    def _record_resignation(self) -> None:
        """A controller has resigned when it has dropped its epoch, and no longer considers itself active."""
        parts = self._parts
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
