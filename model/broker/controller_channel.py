"""A broker's connection to the active controller (NodeToControllerChannelManager).

In KRaft mode the controller is the leader that the broker's Raft observer knows. In ZooKeeper mode it is the controller
that last updated the broker's metadata. The channel keeps its controller until that answers NOT_CONTROLLER or the
connection breaks, even if a newer one is known.

In both cases, and after a timeout, the channel resends the request. The first copy may already have taken effect, so a
successful creation can be answered TOPIC_ALREADY_EXISTS.

Not modelled: Kafka's limit of one request in flight. Kafka batches AlterPartition and AllocateProducerIds; the model
sends single requests, and with that limit they would wait for each other.
"""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, Protocol

from fencepost.model.configuration.modelled import KafkaConfig
from fencepost.model.kernel.node import Node
from fencepost.model.protocol import errors
from fencepost.model.protocol.controller import AdminRequest, EnvelopeRequest


class RequestChannel(Protocol):
    """Sends requests to the controller."""

    def send(self, request: Any, callback: Callable[..., None], *context: Any) -> None:
        """Send the request, then call `callback(response or None, *context)` once."""


class ControllerLocator(Protocol):
    """Knows the active controller."""

    @property
    def leader_id(self) -> int | None:
        """The controller's node id, or None if it is unknown."""


@dataclass(slots=True)
class _PendingRequest:
    request: Any
    callback: Callable[..., None]
    context: tuple[Any, ...]
    created_us: int


class ControllerChannel:
    """One ordered connection to the active controller. As in Kafka, each purpose (`name`) has its own.

    retry_timeout_us: for how long a request is retried; None for no limit.
    """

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
        """Send the request with retries, then call `callback(response, *context)` once; with None on a timeout."""
        self._send(_PendingRequest(request, callback, context, self._node.now_us))

    def _send(self, pending: _PendingRequest) -> None:
        if self._retry_timeout_us is not None and self._node.now_us - pending.created_us >= self._retry_timeout_us:
            pending.callback(None, *pending.context)
            return
        if self._controller_id is None:
            self._controller_id = self._locator.leader_id
        if self._controller_id is None:
            self._node.schedule(self._backoff_us, self._send, pending)
        else:
            self._node.request(
                self._controller_id,
                self._name,
                pending.request,
                self._request_timeout_us,
                self._on_answer,
                pending,
                self._controller_id,
            )

    def _on_answer(self, response: Any, pending: _PendingRequest, controller_id: int) -> None:
        if response is not None and response.error != errors.NOT_CONTROLLER:
            if response.error is None:
                _observe_forward(self._node, "forward-answered", pending.request, controller_id)
            pending.callback(response, *pending.context)
            return
        # NOT_CONTROLLER leaves the outcome open too: a controller answers it if it resigns while the write is pending.
        _observe_forward(self._node, "forward-unanswered", pending.request, controller_id)
        if self._controller_id == controller_id:
            self._controller_id = None
        same = self._locator.leader_id == controller_id
        # A broker's reconnect.backoff.ms is half of its backoff for an unknown controller.
        self._node.schedule(self._backoff_us // 2 if same else 0, self._send, pending)


class NoRetryChannel:
    """A channel without retries. A ZooKeeper-mode broker uses it for ControlledShutdown."""

    __slots__ = ("_config", "_locator", "_name", "_node")

    def __init__(self, node: Node, config: KafkaConfig, locator: ControllerLocator, name: str) -> None:
        self._node = node
        self._config = config
        self._locator = locator
        self._name = name

    def send(self, request: Any, callback: Callable[..., None], *context: Any) -> None:
        """Send the request once. The response is None after a disconnect or timeout, or if no controller is known."""
        controller_id = self._locator.leader_id
        if controller_id is None:
            self._node.schedule(self._config.controller_channel_retry_backoff_us, callback, None, *context)
        else:
            timeout_us = self._config.controller_socket_timeout_us
            pending = _PendingRequest(request, callback, context, self._node.now_us)
            self._node.request(controller_id, self._name, request, timeout_us, self._on_answer, pending, controller_id)

    def _on_answer(self, response: Any, pending: _PendingRequest, controller_id: int) -> None:
        if response is not None and response.error is None:
            _observe_forward(self._node, "forward-answered", pending.request, controller_id)
        pending.callback(response, *pending.context)


def _observe_forward(node: Node, f: str, request: Any, controller_id: int) -> None:
    """Record how an attempt has ended, if the request is an administrator's."""
    if isinstance(request, EnvelopeRequest):
        value = {"operation": request.request.operation, "controller": controller_id}
        node.observe(f, resource_of(request.request), value)


def resource_of(request: AdminRequest) -> str | None:
    """Return the name of the topic or other resource that a request is about, for the history."""
    arguments = request.arguments
    resource = arguments.get("name") or arguments.get("resource_name") or arguments.get("topic")
    return str(resource) if resource else None
