"""Lets a plugin's changes observe the model's messages, and exchange their own over the simulated network."""

from collections.abc import Callable
from copy import deepcopy
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from fencepost.model.kernel.connection import Reply
from fencepost.model.kernel.node import Node
from fencepost.model.kernel.probes import Witness

#: Gets a message and the id of its sender.
Listener = Callable[[Any, int], Any]


class PluginRequest(NamedTuple):
    """Carries a message that a plugin has defined."""

    message: Any


class PluginResponse(NamedTuple):
    """Carries the answer to a `PluginRequest`."""

    message: Any
    error: str | None = None


@dataclass(slots=True)
class ProcessMemory:
    """What the changes on one node keep until its process stops.

    listeners, responders: by the type of the message.
    """

    incarnation: int
    state: dict[str, Any] = field(default_factory=dict)
    listeners: dict[type, list[Listener]] = field(default_factory=dict)
    responders: dict[type, list[Listener]] = field(default_factory=dict)

    def notify(self, message: object, sender: int) -> None:
        """Show a message to its listeners."""
        for listener in tuple(self.listeners.get(type(message), ())):
            listener(message, sender)

    def handle(self, request: PluginRequest, reply: Reply) -> None:
        """Send the first answer that is not None. The latest responder is asked first."""
        self.notify(request.message, reply.peer)
        responders = reversed(self.responders.get(type(request.message), ()))
        answers = (respond(request.message, reply.peer) for respond in responders)
        reply.send(PluginResponse(deepcopy(next((answer for answer in answers if answer is not None), None))))


class Memories(dict[int, ProcessMemory]):
    """The memory of each node's latest process."""


def memory_of(node: Node) -> ProcessMemory:
    """Return the memory of the node's present process."""
    memories = node.simulation.shared(Memories)
    if node.node_id not in memories or memories[node.node_id].incarnation != node.incarnation:
        memories[node.node_id] = ProcessMemory(node.incarnation)
    return memories[node.node_id]


def listen(node: Node, kind: type, listener: Listener) -> None:
    """Call the listener whenever this process reads a message of this type."""
    memory, witnesses = memory_of(node), node.network.links.witnesses
    memory.listeners.setdefault(kind, []).append(listener)
    node.handlers[PluginRequest] = memory.handle
    if not isinstance(witnesses.get(kind), _Notifier):
        witnesses[kind] = _Notifier(node.network.nodes, witnesses.get(kind))


def deliver_answer(response: PluginResponse | None, on_answer: Callable[..., None], *arguments: Any) -> None:
    """Unwrap the response to a `PluginRequest`."""
    on_answer(None if response is None else response.message, *arguments)


@dataclass(frozen=True, slots=True)
class _Notifier:
    """The witness of a type of message that some change listens to. Other types cost nothing."""

    nodes: dict[int, Any]
    next_witness: Witness | None

    def request(self, node: int, handler: Callable[..., None], request: Any, reply: Any) -> None:
        memory_of(self.nodes[node]).notify(request, reply.peer)
        if self.next_witness is None:
            handler(request, reply)
        else:
            self.next_witness.request(node, handler, request, reply)

    def response(
        self, link: tuple[int, int], callback: Callable[..., None], response: Any, context: tuple[Any, ...]
    ) -> None:
        sender, receiver = link
        memory_of(self.nodes[receiver]).notify(response, sender)
        if self.next_witness is None:
            callback(response, *context)
        else:
            self.next_witness.response(link, callback, response, context)
