"""The broker's way to the active controller (NodeToControllerChannelManager).

The active controller is whoever the broker's own Raft observer believes to lead the quorum, and with ZooKeeper whoever
last updated the broker's metadata. The channel stays with the one that it has found until that one answers
NOT_CONTROLLER or the connection breaks, even if another is known by then.

After either, and after a time-out, which breaks the connection too, it sends the request again: the first copy may have
done its work, and only its answer is lost. So a creation can succeed and be answered TOPIC_ALREADY_EXISTS.

Left out: Kafka has one request under way at a time; AlterPartition and AllocateProducerIds, which it sends for many
partitions or ids at once, are one request each here, and would wait for one another.
"""

from collections.abc import Callable
from typing import Any, NamedTuple, Protocol

from fencepost.model.configuration.modelled import KafkaConfig
from fencepost.model.kernel.node import Node
from fencepost.model.protocol import errors


class RequestChannel(Protocol):
    """Where a component sends what somebody in control is to decide."""

    def send(self, request: Any, callback: Callable[..., None], *context: Any) -> None:
        """Send the request; `callback(response or None, *context)` follows once."""


class ControllerLocator(Protocol):
    """Knows the active controller."""

    @property
    def leader_id(self) -> int | None:
        """Its node id, None while nobody is known."""


class _Sending(NamedTuple):
    request: Any
    callback: Callable[..., None]
    context: tuple[Any, ...]
    created_us: int


class ControllerChannel:
    """One ordered connection to the active controller, for one purpose (`name`), as each of Kafka's channels has.

    retry_timeout_us: how long a request is sent again; None: for ever.
    """

    __slots__ = ("_backoff_us", "_controller_id", "_locator", "_name", "_node", "_request_timeout_us",
                 "_retry_timeout_us")

    def __init__(
        self, node: Node, config: KafkaConfig, locator: ControllerLocator, name: str, retry_timeout_us: int | None
    ) -> None:
        self._node = node
        self._locator = locator
        self._name = name
        self._backoff_us = config.controller_channel_retry_backoff_us
        self._retry_timeout_us = retry_timeout_us
        socket_us = config.controller_socket_timeout_us
        self._request_timeout_us = socket_us if retry_timeout_us is None else min(socket_us, retry_timeout_us)
        self._controller_id: int | None = None

    def send(self, request: Any, callback: Callable[..., None], *context: Any) -> None:
        """Send the request, again if need be; `callback(response or None, *context)` follows once: None when the time
        for that is over."""
        self._send(_Sending(request, callback, context, self._node.now_us))

    def _send(self, sending: _Sending) -> None:
        if self._retry_timeout_us is not None and self._node.now_us - sending.created_us >= self._retry_timeout_us:
            sending.callback(None, *sending.context)
            return
        if self._controller_id is None:
            self._controller_id = self._locator.leader_id
        if self._controller_id is None:
            self._node.schedule(self._backoff_us, self._send, sending)
        else:
            self._node.request(
                self._controller_id, self._name, sending.request, self._request_timeout_us, self._on_answer,
                sending, self._controller_id)

    def _on_answer(self, response: Any, sending: _Sending, controller_id: int) -> None:
        if response is not None and response.error != errors.NOT_CONTROLLER:
            sending.callback(response, *sending.context)
            return
        if self._controller_id == controller_id:
            self._controller_id = None
        same = self._locator.leader_id == controller_id
        # reconnect.backoff.ms of a broker's clients is half of what they wait while no controller is known.
        self._node.schedule(self._backoff_us // 2 if same else 0, self._send, sending)


class SingleAttempts:
    """For who sends a request once, as a broker of ZooKeeper mode does that asks for its controlled shutdown."""

    __slots__ = ("_config", "_locator", "_name", "_node")

    def __init__(self, node: Node, config: KafkaConfig, locator: ControllerLocator, name: str) -> None:
        self._node = node
        self._config = config
        self._locator = locator
        self._name = name

    def send(self, request: Any, callback: Callable[..., None], *context: Any) -> None:
        """See `RequestChannel`: None stands for a disconnect, a time-out or an unknown controller."""
        controller_id = self._locator.leader_id
        if controller_id is None:
            self._node.schedule(self._config.controller_channel_retry_backoff_us, callback, None, *context)
        else:
            timeout_us = self._config.controller_socket_timeout_us
            self._node.request(controller_id, self._name, request, timeout_us, callback, *context)
