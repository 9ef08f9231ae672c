"""The network: all nodes, their links and their connections.

A client has one connection for each (destination, channel). It is opened on first use and reopened after it is lost.
`links` models cuts, packet loss and latency, `transport` models TCP, and `connection` models requests, streams and
sockets. This module has the faults that affect all connections of a node or a link: stuck readers, resets and the end
of a process.
"""

from collections.abc import Callable, Collection, Sequence
from heapq import heappush
from typing import Any

from fencepost.model.kernel.connection import END, MESSAGE, Connection
from fencepost.model.kernel.links import Link, Links
from fencepost.model.kernel.long_poll import OnIdleEnd
from fencepost.model.kernel.process import Process
from fencepost.model.kernel.simulation import Simulation
from fencepost.model.kernel.transport import TO_CLIENT, TO_SERVER

#: The channel of the messages that a plugin has defined.
PLUGIN_CHANNEL = "plugin"


class Network:
    """All nodes of one run and their connections."""

    __slots__ = ("_connections", "_holds", "_stuck", "links", "nodes")

    def __init__(self, simulation: Simulation) -> None:
        self.nodes: dict[int, Process] = {}
        self.links = Links(simulation)
        #: (client's node id, destination, channel) -> the latest connection
        self._connections: dict[tuple[int, int, str], Connection] = {}
        #: For each directed link: the number of active holds, and the connections whose readers are stuck.
        self._holds: dict[Link, int] = {}
        self._stuck: dict[Link, list[tuple[Connection, int]]] = {}

    def add(self, node: Process) -> None:
        """Make a node reachable."""
        self.nodes[node.node_id] = node

    # --- requests and streams -------------------------------------------------------------------------------------

    def request(
        self,
        client: Process,
        destination: int,
        channel: str,
        request: Any,
        timeout_us: int,
        callback: Callable[..., None] | None,
        context: tuple[Any, ...],
        on_idle_end: OnIdleEnd | None,
    ) -> None:
        """Send a request over the client's connection for (destination, channel). Connect first if necessary."""
        key = (client.node_id, destination, channel)
        connection = self._connections.get(key)
        if connection is None or not connection.alive or connection.client_incarnation != client.incarnation:
            connection = Connection(self.links, client, self.nodes[destination], channel == PLUGIN_CHANNEL)
            self._connections[key] = connection
        if callback is None:
            connection.transmit(TO_SERVER, (MESSAGE, request))
            return
        correlation = connection.correlation = connection.correlation + 1
        scheduler = client.scheduler
        due_us = scheduler.now_us + (timeout_us if client.stalls is None else client.stalls.delayed_us(timeout_us))
        sequence = scheduler.sequence = scheduler.sequence + 1
        timer = [due_us, sequence, connection.time_out, (correlation,), client, client.incarnation]
        if due_us > scheduler.horizon_us:
            scheduler.distant.append(timer)
        else:
            heappush(scheduler.heap, timer)
        connection.pending[correlation] = (callback, context, timer)
        connection.on_idle_end = on_idle_end
        connection.transmit(TO_SERVER, (correlation, request))

    def open(
        self,
        client: Process,
        destination: int,
        channel: str,
        on_message: Callable[[Any], None],
        on_end: Callable[[], None],
    ) -> Connection:
        """Open a stream. The server's handlers receive the client's messages and respond with `Reply.push`.

        `on_end` is called once, when the connection is lost or the server closes it. The client's previous stream on
        the same channel is closed.
        """
        key = (client.node_id, destination, channel)
        former = self._connections.get(key)
        if former is not None:
            former.close()
        connection = self._connections[key] = Connection(self.links, client, self.nodes[destination])
        connection.stream = (on_message, on_end)
        return connection

    def wake(self, client: Process, destination: int, channel: str) -> None:
        """Wake the client's idle long poll, if any, because the client would now send a different request.

        A request that is still on its way must not become idle either.
        """
        connection = self._connections.get((client.node_id, destination, channel))
        if connection is not None:
            connection.on_idle_end = None
            if connection.idle_poll is not None:
                connection.idle_poll.wake()

    def is_idle(self, client: Process, destination: int, channel: str) -> bool:
        """Return whether the client has an idle long poll. If so, it got a response within the last round."""
        connection = self._connections.get((client.node_id, destination, channel))
        return connection is not None and connection.idle_poll is not None

    def disconnect(self, client: Process, destination: int, channel: str) -> None:
        """Close the client's connection for `channel`. The callbacks of pending requests get None at once."""
        connection = self._connections.get((client.node_id, destination, channel))
        if connection is not None and connection.alive:
            connection.leave()
            connection.fail_pending()

    # --- faults ---------------------------------------------------------------------------------------------------

    def hold(self, source: int, destination: int) -> None:
        """Make the destination stop reading its open connections from source. Their data waits in the sockets.

        The destination still reads new connections. Holds on one link can overlap.
        """
        self.links.wake()
        link = (source, destination)
        self._holds[link] = self._holds.get(link, 0) + 1
        stuck = self._stuck.setdefault(link, [])
        for connection in self._connections.values():
            for direction in (TO_SERVER, TO_CLIENT):
                if connection.alive and connection.routes[direction] == link and connection.stop_reading(direction):
                    stuck.append((connection, direction))

    def release(self, source: int, destination: int) -> None:
        """End one hold. After the last one, deliver all waiting data, including requests that have timed out."""
        link = (source, destination)
        self._holds[link] -= 1
        if self._holds[link]:
            return
        del self._holds[link]
        for connection, direction in self._stuck.pop(link):
            connection.resume_reading(direction)

    def reset(self, one: int, other: int) -> None:
        """Reset all connections between two nodes. Data in flight is lost."""
        links = ((one, other), (other, one))
        latest = [connection for connection in self._connections.values() if connection.routes[TO_SERVER] in links]
        for connection in [*latest, *self.links.waiting(*links)]:
            connection.abort()

    def node_replaced(self, former: Process, node: Process) -> None:
        """Point connections to the node that replaces `former` on its host, so that the new node resets them."""
        for connection in self._connections.values():
            if connection.server is former:
                connection.server = node

    def node_stopped(self, node: Process, closes_sockets: bool) -> None:
        """Close the connections of a process that has ended. Data that it sent before still arrives.

        closes_sockets: False after a power loss. Then the peers are not notified.
        """
        for connection in list(self._connections.values()):
            if connection.client is node:
                if closes_sockets:
                    connection.close()
                else:
                    connection.abandon()
                connection.pending.clear()
                connection.stream = None
            elif connection.server is node and connection.alive and closes_sockets:
                connection.transmit(TO_CLIENT, (END, None))

    def close_dead(self, clients: Collection[int], failed: Collection[int]) -> None:
        """Close the connections of these clients on which no response can come: to a lost process or a failed node."""
        for connection in list(self._connections.values()):
            server = connection.server
            is_dead = connection.opened_us >= 0 and connection.server_incarnation != server.incarnation
            if connection.alive and connection.client.node_id in clients and (is_dead or server.node_id in failed):
                connection.abort()

    def heal(self, isolated: Sequence[int] = ()) -> None:
        """Undo all cuts, packet loss, delays and holds, except the cuts around the `isolated` nodes."""
        for link in sorted(self._holds):
            self._holds[link] = 1
            self.release(*link)
        self.links.heal(isolated)
