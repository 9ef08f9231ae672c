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
    """Calls the hook at each of the given points. It must not change the run.

    sends, receipts, observations: the name of a message type or an observation -> its point. Callers report only those.
    """

    __slots__ = ("_hook", "_points", "_synced", "_syncing", "observations", "receipts", "sends")

    def __init__(self, points: Collection[str], hook: ProbeHook) -> None:
        self._hook = hook
        self._points = frozenset(points)
        families: dict[str, dict[str, str]] = {"sent": {}, "received": {}, "observed": {}, "syncing": {}, "synced": {}}
        self.sends, self.receipts, self.observations, self._syncing, self._synced = families.values()
        for point in points:
            family, _, name = point.partition(":")
            families.get(family, {})[name] = point

    def sent(self, connection: "Transport", direction: int, item: "Item") -> None:
        """Report a message that leaves its sender."""
        sender, receiver = connection.routes[direction]
        self._hook(self.sends[type(item[1]).__name__], sender, receiver, (connection, direction))

    def received(self, connection: "Transport", direction: int, item: "Item") -> None:
        """Report a message that has reached the process that it was meant for."""
        sender, receiver = connection.routes[direction]
        self._hook(self.receipts[type(item[1]).__name__], receiver, sender, None)

    def observed(self, name: str, node_id: int) -> None:
        """Report an observation that the node has recorded."""
        self._hook(self.observations[name], node_id, None, None)

    def reached(self, point: str, node_id: int, peer: int, socket: Socket) -> None:
        """Report a point that a higher layer defines."""
        if point in self._points:
            self._hook(point, node_id, peer, socket)

    def fsync(self, file: "DurableFile", node_id: int, is_done: bool) -> None:
        """Report the beginning or the end of an fsync."""
        points = self._synced if is_done else self._syncing
        for name in (file.CONTENT, "any"):
            if name in points:
                self._hook(points[name], node_id, None, None)
