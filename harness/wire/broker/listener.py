"""The listener of one broker process for real clients (SocketServer).

As in Kafka, a broker handles one request of a connection at a time, so responses keep their order. A request that
waits, such as a fetch or a produce with acks=all, holds up the later ones.
"""

from collections import deque
from collections.abc import Callable, Mapping
from typing import Any

from fencepost.harness.wire.broker.call import Call
from fencepost.harness.wire.broker.changes import Changes
from fencepost.harness.wire.broker.frames import MalformedFrame, RequestFrame, request_class
from fencepost.harness.wire.broker.shared import SharedContext
from fencepost.model.broker.kafka_apis import KafkaApis
from fencepost.model.kernel.connection import Connection, Reply
from fencepost.model.kernel.node import Node
from fencepost.model.metadata.placement import Placement
from fencepost.model.protocol.group import TopicPartition

Handler = Callable[[Call], None]


class WireListener:
    """Queues the requests of each connection, and passes them to `handlers`, which are by the API's name.

    watchers: partition -> the callbacks that wait for its next change, by their request.
    creating: the topics that this broker is creating on first use.
    """

    def __init__(
        self, node: Node, broker: KafkaApis, context: SharedContext, changes: Changes, handlers: Mapping[str, Handler]
    ) -> None:
        self.changes = changes
        self.node = node
        self.broker = broker
        self.context = context
        self.racks = node.simulation.shared(Placement).racks
        self.watchers: dict[TopicPartition, dict[Call, Callable[[], None]]] = {}
        self.creating: set[str] = set()
        self._handlers = handlers
        self._queues: dict[Connection, deque[tuple[RequestFrame | MalformedFrame, Reply]]] = {}
        self._closing: list[Connection] = []
        broker.replica_manager.partition_listeners.append(self)

    def node_handlers(self) -> dict[type, Callable[[Any, Reply], None]]:
        """Return the node's handler for each class of frame."""
        return dict.fromkeys((MalformedFrame, *map(request_class, self._handlers)), self._on_frame)

    def handler_of(self, request: Any) -> Callable[[Any, Reply], None]:
        """Return the broker's handler for one of the model's requests."""
        return self.broker.handler_of(type(request))

    # --- connections --------------------------------------------------------------------------------------------------

    def _on_frame(self, frame: RequestFrame | MalformedFrame, reply: Reply) -> None:
        queue = self._queues.setdefault(reply.connection, deque())
        queue.append((frame, reply))
        if len(queue) == 1:
            self._begin(frame, reply)

    def _begin(self, frame: RequestFrame | MalformedFrame, reply: Reply) -> None:
        if isinstance(frame, MalformedFrame):
            self.hang_up(reply)
        else:
            self.run(self._handlers[frame.api], Call(self, frame, reply))

    def run(self, step: Callable[..., None], call: Call, *args: Any) -> None:
        """Run a step of a request. If it raises, close only this connection, and note the gap."""
        try:
            step(call, *args)
        except Exception as error:
            self.context.note_gap(
                f"the simulated broker failed to handle {type(call.frame).__name__} version {call.version}: "
                f"{type(error).__name__}: {error!s:.200}"
            )
            call.hang_up()

    def take_next(self, connection: Connection) -> None:
        """End the connection's current request, and begin its next one."""
        queue = self._queues[connection]
        if len(queue) == 1:
            del self._queues[connection]
        else:
            queue.popleft()
            self.node.schedule(0, self._begin, *queue[0])

    def hang_up(self, reply: Reply) -> None:
        """Close a connection. Its current request stays in the queue until then, so that no later one begins."""
        for connection in self._closing:
            if not connection.alive:
                self._queues.pop(connection, None)
        self._closing = [*(connection for connection in self._closing if connection.alive), reply.connection]
        reply.hang_up()

    # --- PartitionListener --------------------------------------------------------------------------------------------

    def on_become_leader(self, topic: str, partition: int, leader_epoch: int) -> None:
        self._wake((topic, partition))

    def on_resign(self, topic: str, partition: int, leader_epoch: int | None) -> None:
        self._wake((topic, partition))

    def on_high_watermark(self, topic: str, partition: int, leader_epoch: int, high_watermark: int) -> None:
        self._wake((topic, partition))

    def _wake(self, partition: TopicPartition) -> None:
        for wake in self.watchers.pop(partition, {}).values():
            wake()
