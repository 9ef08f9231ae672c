"""The listener of one broker process for real clients (SocketServer).

As in Kafka, a broker handles one request of a connection at a time, so responses keep their order. A request that
waits, such as a fetch or a produce with acks=all, holds up the later ones.

A frame is a decoded request on the simulated network, and its `session` is its connection. The first entry of the
session's queue is the request in progress. When its `Call` has responded, that removes the entry and starts the next.
`admit` checks the connection's SASL state, and runs the API's handler. `operations` records requests in the history,
and `faults` has the injected errors and delays.
"""

from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from typing import Any

from fencepost.harness.wire.broker.api import MalformedFrame, RequestFrame, request_frames
from fencepost.harness.wire.broker.call import Call
from fencepost.harness.wire.broker.faults import ProtocolFaults
from fencepost.harness.wire.broker.login import admit
from fencepost.harness.wire.broker.operations import Operations
from fencepost.harness.wire.broker.shared import BrokerProcess, SharedContext
from fencepost.model.broker.kafka_apis import KafkaApis
from fencepost.model.kernel.connection import Reply
from fencepost.model.kernel.node import Node


@dataclass(slots=True)
class WireListener:
    """Queues the requests of each connection, and passes them to their handlers."""

    process: BrokerProcess
    operations: Operations
    faults: ProtocolFaults

    def on_frame(self, frame: RequestFrame | MalformedFrame, reply: Reply) -> None:
        """Take a frame from the network."""
        frame.session.active_us = self.process.node.now_us
        frame.session.queue.append(partial(self._begin, frame, reply))
        if len(frame.session.queue) == 1:
            self._begin(frame, reply)

    def _begin(self, frame: RequestFrame | MalformedFrame, reply: Reply) -> None:
        if isinstance(frame, MalformedFrame):
            reply.hang_up()
        elif not frame.session.is_closed:
            Call(self.process, self.operations, self.faults, frame, reply).run(admit)


def listen(
    context: SharedContext, operations: Operations, faults: ProtocolFaults, node: Node, broker: KafkaApis
) -> dict[type, Callable[[Any, Reply], None]]:
    """Open a broker's listener. Return the node's handler for each class of frame."""
    listener = WireListener(BrokerProcess(node, broker, context), operations, faults)
    return dict.fromkeys((MalformedFrame, *request_frames(context.mode).values()), listener.on_frame)
