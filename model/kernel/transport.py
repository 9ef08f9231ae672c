"""TCP as Linux implements it: handshake, ordering, retransmission and timeouts.

The handshake takes one round trip and needs both directions. Until it succeeds, the client's host repeats the SYN and
sends no data. Each direction is ordered. Data that a cut or packet loss blocks waits for the next retransmission that
gets through. The retransmission timeout doubles, so old data can arrive long after the network has healed, and after
data on a newer connection.

A connection still delivers its data after it was closed or its process died, but with fewer retransmissions. A host
without power does not retransmit.

Not modelled: a closed socket responds to incoming data with a reset, which discards its own unsent data.

The subclass in `connection` defines the items and what the receiver does with them.
"""

from heapq import heappush
from typing import Any

from fencepost.model.kernel.links import RETRIES, Link, Links
from fencepost.model.kernel.process import Process

TO_SERVER, TO_CLIENT = 0, 1

#: (correlation id, message)
Item = tuple[int, Any]

#: The first held item while the handshake is incomplete.
_SYN: Item = (-9, None)
#: The first SYN timeout, as a multiple of TCP_RTO_MIN (TCP_TIMEOUT_INIT), and the number of SYN retries.
_SYN_TIMEOUT, _SYN_RETRIES = 5, 6
#: The number of retransmissions after the process has closed the connection or died (tcp_orphan_retries).
_ORPHAN_RETRIES = 8


class Transport:
    """One TCP connection between two incarnations of nodes.

    alive: the connection is open, so data can be sent.
    is_plugins: it carries a plugin's own messages.
    lost: no more data can arrive.
    opened_us: when the handshake reached the server.
    routes: the directed link for each direction.
    """

    __slots__ = (
        "_connected_us",
        "_held",
        "_held_since_us",
        "_last_arrival_us",
        "_power_losses",
        "_random_bits",
        "alive",
        "client",
        "client_incarnation",
        "is_plugins",
        "links",
        "lost",
        "opened_us",
        "routes",
        "server",
        "server_incarnation",
    )

    def __init__(self, links: Links, client: Process, server: Process, is_plugins: bool) -> None:
        self.links = links
        self.is_plugins = is_plugins
        self.client = client
        self.client_incarnation = client.incarnation
        self.server = server
        self.server_incarnation = server.incarnation
        self.routes, self._random_bits = links.between(client.node_id, server.node_id, is_plugins)
        self.alive = True
        self.lost = False
        self.opened_us = -1
        #: When a handshake over a slow link ends. The client's data leaves only then. Others count as ended at once.
        self._connected_us = -1
        self._last_arrival_us = [0, 0]
        self._held: tuple[list[Item], list[Item]] = ([], [])
        self._held_since_us = [0, 0]
        #: For each direction: `power_losses` of the sender's host when the connection was opened.
        self._power_losses = client.power_losses, server.power_losses

    def deliver(self, direction: int, item: Item, is_arriving: bool = False) -> None:
        """Hand an item to the receiver. If it `is_arriving` from the link, first ask `holds_back`."""
        raise NotImplementedError

    def refuse(self, delay_us: int | None = None) -> None:
        """Reset the connection from the server's host. The client notices after `delay_us` if its link is not cut."""
        raise NotImplementedError

    def abort(self) -> None:
        """Abort the connection at both ends. Data in flight is lost."""
        raise NotImplementedError

    # --- the handshake --------------------------------------------------------------------------------------------

    def connect(self, retries: int = 0) -> None:
        """Connect if both hosts can reach each other, and retry later if not. Only a retry costs an event."""
        links, server, held = self.links, self.server, self._held[TO_SERVER]
        if retries and not self.alive:
            return
        outbound, inbound = self.routes
        is_cut = links.cuts and (outbound in links.cuts or inbound in links.cuts)
        if not server.powered or is_cut or (links.loss and (self._loses(outbound) or self._loses(inbound))):
            if not retries:
                held.append(_SYN)
            if retries > _SYN_RETRIES:
                self.abort()
            else:
                timeout_us = _SYN_TIMEOUT * links.latencies.retransmission_us << retries
                links.scheduler.schedule(timeout_us, self.connect, retries + 1)
            return
        now_us = links.scheduler.now_us
        one_way_us = self._travel_us(TO_SERVER)
        round_trip_us = self._travel_us(TO_CLIENT) + one_way_us
        if not server.running:
            self.refuse(round_trip_us)
            return
        self.server_incarnation, self.opened_us = server.incarnation, now_us + one_way_us
        self._last_arrival_us[TO_SERVER] = now_us + round_trip_us + one_way_us
        if outbound in links.extra_latency_us or inbound in links.extra_latency_us:
            self._connected_us = now_us + round_trip_us
        if retries:
            held.pop(0)
            self._held_since_us[TO_SERVER] = now_us
            if held:
                links.scheduler.schedule(round_trip_us + one_way_us, self._arrive_late, TO_SERVER)

    # --- data -----------------------------------------------------------------------------------------------------

    def _travel_us(self, direction: int) -> int:
        """Return a random latency for a packet that is sent now. `transmit` has the same sum inline."""
        links = self.links
        extra_us = links.extra_latency_us.get(self.routes[direction], 0) if links.extra_latency_us else 0
        return links.latency_us + self._random_bits[direction](links.jitter_bits) + extra_us

    def _loses(self, link: Link) -> bool:
        return self.links.loses(link, self.is_plugins)

    def transmit(self, direction: int, item: Item) -> None:
        """Send an item."""
        links, last_us = self.links, self._last_arrival_us
        scheduler = links.scheduler
        if scheduler.tracer is not None:
            scheduler.tracer.sent(self, direction, item)
        probes = scheduler.probes
        if probes is not None and (probes.reports_all_sends or type(item[1]).__name__ in probes.sends):
            scheduler.record_changes()  # A trigger may ask what the sender has just done.
            probes.sent(self, direction, item)
        arrival_us = scheduler.now_us + links.latency_us + self._random_bits[direction](links.jitter_bits)
        if links.extra_latency_us:
            arrival_us += links.extra_latency_us.get(self.routes[direction], 0)
        if arrival_us > last_us[direction]:
            last_us[direction] = arrival_us
        sequence = scheduler.sequence = scheduler.sequence + 1
        heappush(scheduler.heap, [last_us[direction], sequence, self.deliver, (direction, item, True), None, 0])

    def holds_back(self, direction: int, item: Item) -> bool:
        """Return whether an arriving item is lost, or waits for a retransmission: its own or that of earlier data."""
        if self.lost:
            return True
        held, links, route = self._held[direction], self.links, self.routes[direction]
        if held or ((route in links.cuts or route in links.loss) and self._is_blocked(direction)):
            held.append(item)
            return True
        return False

    def _is_blocked(self, direction: int) -> bool:
        """Return whether a cut or packet loss blocks data that arrives now. If so, arrange its retransmission."""
        links, route = self.links, self.routes[direction]
        if not self._held[direction]:
            self._held_since_us[direction] = links.scheduler.now_us
        if route in links.cuts:
            links.wait(route, self, direction)
        elif self._loses(route):
            self.resend(direction)
        else:
            return False
        return True

    def resend(self, direction: int) -> None:
        """Schedule the next retransmission of the blocked data. It arrives before all data that was sent later."""
        links, since_us = self.links, self._held_since_us[direction]
        retries = RETRIES if self.alive else _ORPHAN_RETRIES
        due_us = links.next_retransmission_us(since_us, retries)
        if due_us is None:
            wait_us = links.give_up_time_us(since_us, retries) - links.scheduler.now_us
            links.scheduler.schedule(max(0, wait_us), self.abort)
        elif not self.lost:
            arrival_us = due_us + self._travel_us(direction)
            self._last_arrival_us[direction] = max(self._last_arrival_us[direction], arrival_us)
            links.scheduler.schedule(arrival_us - links.scheduler.now_us, self._arrive_late, direction)

    def _arrive_late(self, direction: int) -> None:
        sender = self.client if direction == TO_SERVER else self.server
        if self.lost or sender.power_losses != self._power_losses[direction]:
            return  # the gap is never filled, so later data is never delivered either
        if self._is_blocked(direction):
            return
        held = self._held[direction]
        items = list(held)
        held.clear()
        for item in items:
            if not self.lost:
                self.deliver(direction, item)

    # --- closing --------------------------------------------------------------------------------------------------

    def leave(self) -> None:
        """Close the client's end. Data that it has sent still arrives, but none is sent before the handshake ends."""
        self.alive = False
        if self._held[TO_SERVER][:1] == [_SYN] or self.links.scheduler.now_us < self._connected_us:
            self.sever()

    def sever(self) -> None:
        """Close the connection and drop all data in flight."""
        self.alive = False
        self.lost = True
        self._held[0].clear()
        self._held[1].clear()
