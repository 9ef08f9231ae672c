"""Probes: they report messages, fsyncs and observations to the nemesis, so that a fault can wait for one.

A run without such a fault has no probes, and pays one comparison for each event. `fencepost.nemesis.core.events`
defines the names of the points.
"""

from collections.abc import Callable, Collection
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from fencepost.model.kernel.disk import DurableFile
    from fencepost.model.kernel.transport import Item, Transport

#: One direction of a connection.
Socket = tuple["Transport", int]
#: Called with the point, the node, and for a message the node at the other end and the receiver's socket.
ProbeHook = Callable[[str, int, int | None, Socket | None], None]


class Probes:
    """Calls the hook at each of the given points. It must not change the run."""

    __slots__ = ("_hook", "_observed", "_received", "_sent", "_synced", "_syncing")

    def __init__(self, points: Collection[str], hook: ProbeHook) -> None:
        self._hook = hook
        self._sent, self._received, self._observed, self._syncing, self._synced = (
            {point.removeprefix(prefix): point for point in points if point.startswith(prefix)}
            for prefix in ("sent:", "received:", "observed:", "syncing:", "synced:"))

    def sent(self, connection: "Transport", direction: int, item: "Item") -> None:
        """Report a message that leaves its sender."""
        point = self._sent.get(type(item[1]).__name__)
        if point is not None:
            sender, receiver = connection.routes[direction]
            self._hook(point, sender, receiver, (connection, direction))

    def received(self, connection: "Transport", direction: int, item: "Item") -> None:
        """Report a message that has reached the process that it was meant for."""
        point = self._received.get(type(item[1]).__name__)
        if point is not None:
            sender, receiver = connection.routes[direction]
            self._hook(point, receiver, sender, None)

    def observed(self, name: str, node_id: int) -> None:
        """Report an observation that the node has recorded."""
        point = self._observed.get(name)
        if point is not None:
            self._hook(point, node_id, None, None)

    def fsync(self, file: "DurableFile", node_id: int, is_done: bool) -> None:
        """Report the beginning or the end of an fsync."""
        points = self._synced if is_done else self._syncing
        for name in (file.CONTENT, "any"):
            if name in points:
                self._hook(points[name], node_id, None, None)
