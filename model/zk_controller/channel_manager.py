"""The controller's channels to the brokers (ControllerChannelManager, RequestSendThread).

Each registered broker has a FIFO queue with one request in flight. After request.timeout.ms, the request is resent
unchanged over a new connection, until a response arrives. STALE_CONTROLLER_EPOCH and STALE_BROKER_EPOCH count as
responses. The queue is dropped when the broker dies or bounces, or when the controller resigns.
"""

from collections import deque
from collections.abc import Callable
from typing import Any

from fencepost.model.configuration.modelled import KafkaConfig
from fencepost.model.kernel.node import Node

CHANNEL = "controller-to-broker"


class BrokerChannel:
    """The queue to one broker."""

    __slots__ = ("broker_id", "in_flight", "open", "queue")

    def __init__(self, broker_id: int) -> None:
        self.broker_id = broker_id
        self.queue: deque[Any] = deque()
        self.in_flight = False
        self.open = True


class ControllerChannelManager:
    """All channels. Calls `on_response(broker id, request, response)` for every response."""

    def __init__(self, node: Node, config: KafkaConfig, on_response: Callable[[int, Any, Any], None]) -> None:
        self._node = node
        self._timeout_us = config.request_timeout_us
        self._backoff_us = config.controller_channel_retry_backoff_us
        self._on_response = on_response
        self._channels: dict[int, BrokerChannel] = {}

    def add_broker(self, broker_id: int) -> None:
        """Open a channel, unless one exists."""
        if broker_id not in self._channels:
            self._channels[broker_id] = BrokerChannel(broker_id)

    def remove_broker(self, broker_id: int) -> None:
        """Drop the channel with everything in its queue."""
        channel = self._channels.pop(broker_id, None)
        if channel is not None:
            channel.open = False
            channel.queue.clear()
            self._node.network.disconnect(self._node, broker_id, CHANNEL)

    def shut_down(self) -> None:
        """Drop every channel."""
        for broker_id in list(self._channels):
            self.remove_broker(broker_id)

    def send(self, broker_id: int, request: Any) -> None:
        """Queue a request. It is dropped if the broker has no channel."""
        channel = self._channels.get(broker_id)
        if channel is not None:
            channel.queue.append(request)
            if not channel.in_flight:
                self._send_next(channel)

    def queued(self, broker_id: int) -> int:
        """Return the number of requests that have no response yet."""
        channel = self._channels.get(broker_id)
        return 0 if channel is None else len(channel.queue)

    def _send_next(self, channel: BrokerChannel) -> None:
        if not channel.open or not channel.queue:
            channel.in_flight = False
            return
        channel.in_flight = True
        self._node.request(channel.broker_id, CHANNEL, channel.queue[0], self._timeout_us, self._on_answer, channel)

    def _on_answer(self, response: Any, channel: BrokerChannel) -> None:
        if not channel.open:
            return
        if response is None:
            self._node.schedule(self._backoff_us, self._send_next, channel)
            return
        request = channel.queue.popleft()
        self._on_response(channel.broker_id, request, response)
        self._send_next(channel)
