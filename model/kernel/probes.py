"""The ways to watch a run from outside. None may change it.

Probes report messages, fsyncs and observations to the nemesis, so that a fault can wait for one. A run without such a
fault has no probes, and pays one comparison for each event. `fencepost.nemesis.core.events` defines the names of the
points. A tracer shows the debugger every callback and message. A witness records what messages do to their receivers.
"""

from collections.abc import Callable, Collection
from typing import Any, NamedTuple, Protocol

#: The name in the point `sent:new`, at which every message is reported.
_ANY_TYPE = "new"


class Socket(NamedTuple):
    """A `Connection` and one of its directions. item: what was just sent there, if that is known."""

    connection: Any
    direction: int
    item: tuple[int, Any] | None = None

    @property
    def message(self) -> str:
        """The type of the item's message."""
        return "response" if self.item is None else type(self.item[1]).__name__


#: Called with the point, the node, and for a message the node at the other end and the receiver's socket.
ProbeHook = Callable[[str, int, int | None, Socket | None], None]


class Probes:
    """Calls the hook at each of the given points.

    sends, receipts, observations: the name of a message type or an observation -> its point. Callers report only those.
    """

    __slots__ = ("_hook", "_points", "_synced", "_syncing", "observations", "receipts", "reports_all_sends", "sends")

    def __init__(self, points: Collection[str], hook: ProbeHook) -> None:
        self._hook = hook
        self._points = frozenset(points)
        families: dict[str, dict[str, str]] = {"sent": {}, "received": {}, "observed": {}, "syncing": {}, "synced": {}}
        self.sends, self.receipts, self.observations, self._syncing, self._synced = families.values()
        for point in points:
            family, _, name = point.partition(":")
            families.get(family, {})[name] = point
        self.reports_all_sends = _ANY_TYPE in self.sends

    def sent(self, connection: Any, direction: int, item: tuple[int, Any]) -> None:
        """Report a message that leaves its sender."""
        sender, receiver = connection.routes[direction]
        socket = Socket(connection, direction, item)
        if point := self.sends.get(type(item[1]).__name__):
            self._hook(point, sender, receiver, socket)
        if self.reports_all_sends and item[1] is not None and not connection.lost:
            self._hook(self.sends[_ANY_TYPE], sender, receiver, socket)

    def received(self, message: object, sender: int, receiver: int) -> None:
        """Report a message that has reached the process that it was meant for."""
        self._hook(self.receipts[type(message).__name__], receiver, sender, None)

    def observed(self, name: str, node_id: int) -> None:
        """Report an observation that the node has recorded."""
        self._hook(self.observations[name], node_id, None, None)

    def has(self, point: str) -> bool:
        """Return whether this point is one of those that are reported."""
        return point in self._points

    def reached(self, point: str, node_id: int, peer: int, socket: Socket | None) -> None:
        """Report a point that a higher layer defines."""
        if point in self._points:
            self._hook(point, node_id, peer, socket)

    def fsync(self, content: str, node_id: int, is_done: bool) -> None:
        """Report the beginning or the end of the fsync of a file with this kind of content."""
        points = self._synced if is_done else self._syncing
        for name in (content, "any"):
            if name in points:
                self._hook(points[name], node_id, None, None)


class Witness(Protocol):
    """Set in `Links.witnesses`. It gets a message when its receiver reads it, and must pass it on at once."""

    def request(self, node: int, handler: Callable[..., None], request: Any, reply: Any) -> None:
        """Call `handler(request, reply)`."""

    def response(
        self, link: tuple[int, int], callback: Callable[..., None], response: Any, context: tuple[Any, ...]
    ) -> None:
        """Call `callback(response, *context)`. link: the sender and the receiver."""


class Tracer(Protocol):
    """Set as `Scheduler.tracer`. A connection is a `Transport`, and an item is (correlation id, message)."""

    def ran(self, entry: list[Any]) -> Any:
        """Called before the callback of a scheduled entry runs."""

    def sent(self, connection: Any, direction: int, item: tuple[int, Any]) -> Any:
        """Called when an item is sent."""

    def arrived(self, connection: Any, direction: int, item: tuple[int, Any]) -> Any:
        """Called when an item reaches the receiver's socket."""
