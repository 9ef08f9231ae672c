"""The two ends of a connection: requests, responses, message streams and sockets.

Data that was sent still arrives after the sender has closed the connection or its process has died. The close arrives
after the data. A host that loses power sends no close.

Data waits in the receiver's socket until it is read. A paused process reads it when it resumes, and a slow process
reads it in order. A stuck thread (`Network.hold`) reads it when it is released. By then the process may already have
handled the sender's retry, because retries use a new connection. A process that dies loses its sockets.

Not modelled: TLS.

An *item* is a message with its correlation id. A *stream* is a connection on which both ends send at any time, as
ZooKeeper's do. To *hold* a socket is to leave its data unread.
"""

from collections.abc import Callable
from functools import partial
from typing import Any, NamedTuple

from fencepost.model.kernel.links import Links
from fencepost.model.kernel.long_poll import IdlePoll, OnIdleEnd, OnWake
from fencepost.model.kernel.process import Process
from fencepost.model.kernel.scheduler import CALLBACK, TIME_US, Timer, cancel
from fencepost.model.kernel.transport import TO_CLIENT, TO_SERVER, Item, Transport

#: Special correlation ids: a message that is not a response, the server's close, and the client's close of a stream.
MESSAGE, END, _CLOSED = -1, -2, -3


class _Stop(NamedTuple):
    """A fault that waits for one item in flight. The receiver stops reading there, or the connection `breaks`."""

    item: Item
    direction: int
    breaks: bool


class Reply:
    """The server's handle for responding to one request. The server sends at most one response."""

    __slots__ = ("connection", "correlation")

    def __init__(self, connection: Connection, correlation: int) -> None:
        self.connection = connection
        self.correlation = correlation

    @property
    def peer(self) -> int:
        """The node id of the requester."""
        return self.connection.client.node_id

    @property
    def opened_us(self) -> int:
        """When the server accepted the connection. A client opens its next one only after it has closed this one."""
        return self.connection.opened_us

    def send(self, response: Any) -> None:
        """Send the response. The caller must not change it afterwards."""
        connection = self.connection
        connection.unanswered.pop(self.correlation, None)
        if connection.alive and self.correlation >= 0:
            connection.transmit(TO_CLIENT, (self.correlation, response))

    def discard(self) -> None:
        """Send no response, on purpose: the requester has replaced this request by a later one."""
        self.connection.unanswered.pop(self.correlation, None)

    def reject(self) -> None:
        """Send no response, and close the connection."""
        self.discard()
        self.hang_up()

    def go_idle(self, wait_us: int, on_wake: OnWake, *context: Any) -> IdlePoll | None:
        """Turn the request into an idle long poll (see `long_poll`). Return None if that is not possible now.

        wait_us: how long the server lets a request wait for data.
        on_wake: called as `on_wake(arrived_us, left_us, *context)` if something other than the server wakes the poll.
        """
        return self.connection.go_idle(self.correlation, wait_us, on_wake, context)

    def push(self, message: Any) -> None:
        """Send a message to the client over the stream that carried the request. Messages stay in order."""
        connection = self.connection
        if connection.alive:
            connection.transmit(TO_CLIENT, (MESSAGE, message))

    def when_closed(self, callback: Callable[[Connection], None]) -> None:
        """Call back when the server learns that the connection has closed. It replaces an earlier callback."""
        self.connection.on_close = callback

    def hang_up(self) -> None:
        """Close the connection. The client first receives all messages that were pushed before."""
        connection = self.connection
        if connection.alive:
            connection.transmit(TO_CLIENT, (END, None))
            if connection.on_close is not None:
                connection.server.schedule(0, connection.on_close, connection)


class Connection(Transport):
    """One connection from a client node to a server node.

    It carries either requests and responses or, if `Network.open` created it, a stream of messages in both directions.
    """

    __slots__ = (
        "_stops",
        "correlation",
        "idle_poll",
        "on_close",
        "on_idle_end",
        "pending",
        "stream",
        "stuck",
        "unanswered",
    )

    def __init__(self, links: Links, client: Process, server: Process, is_plugins: bool = False) -> None:
        super().__init__(links, client, server, is_plugins)
        self.correlation = 0
        #: correlation id -> (callback, context, timeout timer)
        self.pending: dict[int, tuple[Callable[..., None], tuple[Any, ...], Timer]] = {}
        #: correlation id -> a request that the server has begun to handle, and has not answered
        self.unanswered: dict[int, Any] = {}
        #: Set if the client repeats its request after an empty response. Called when the poll stops being idle.
        self.on_idle_end: OnIdleEnd | None = None
        self.idle_poll: IdlePoll | None = None
        #: The client's (on_message, on_end) callbacks of an open stream.
        self.stream: tuple[Callable[[Any], None], Callable[[], None]] | None = None
        #: For each direction: the unread items of a socket whose reader is stuck, or None if the socket is read.
        self.stuck: list[list[Item] | None] = [None, None]
        self._stops: tuple[_Stop, ...] = ()
        #: The server's callback for the end of the connection.
        self.on_close: Callable[[Connection], None] | None = None
        self.connect()

    # --- the sockets ----------------------------------------------------------------------------------------------

    def deliver(self, direction: int, item: Item, is_arriving: bool = False) -> None:
        """Put an item into the receiver's socket. The receiver handles it unless its reader is stuck."""
        links = self.links
        may_wait = links.cuts or links.loss or self.lost or self._held[direction]
        if may_wait and is_arriving and self.holds_back(direction, item):
            return
        if self._stops and not self._passes_stop(item):
            return
        scheduler = links.scheduler
        if scheduler.tracer is not None:
            scheduler.tracer.arrived(self, direction, item)
        stuck = self.stuck[direction]
        if stuck is not None:
            stuck.append(item)
            return
        correlation, message = item
        probes = scheduler.probes
        if probes is not None and type(message).__name__ in probes.receipts and self._has_reader(direction):
            probes.received(message, *self.routes[direction])
        if direction == TO_SERVER:
            server = self.server
            if self.server_incarnation != server.incarnation:
                if server.powered:
                    self.refuse()
            elif correlation == _CLOSED:
                server.schedule_message(self, server.end_stream, self)
            elif server.waiting is not None:
                server.enqueue_message(server.deliver, message, Reply(self, correlation))
            elif server.paused:
                server.schedule_message(self, server.deliver, message, Reply(self, correlation))
            else:
                server.deliver(message, Reply(self, correlation))
        elif (client := self.client).incarnation == self.client_incarnation:
            if client.waiting is not None:
                client.enqueue_message(self.deliver_response, correlation, message)
            elif client.paused:
                client.schedule_message(self, self.deliver_response, correlation, message)
            else:
                self.deliver_response(correlation, message)

    def _has_reader(self, direction: int) -> bool:
        if direction == TO_SERVER:
            return self.server_incarnation == self.server.incarnation
        return self.alive and self.client_incarnation == self.client.incarnation

    def stop_reading(self, direction: int) -> bool:
        """Make the receiver leave all data in its socket. Return False if it already does, or nothing can arrive."""
        if self.lost or self.stuck[direction] is not None:
            return False
        self.stuck[direction] = []
        if self.idle_poll is not None:
            self.idle_poll.wake()
        return True

    def resume_reading(self, direction: int) -> None:
        """Deliver the data that waits in the socket, including requests that have timed out."""
        items, self.stuck[direction] = self.stuck[direction], None
        for item in items or ():
            self.deliver(direction, item)

    def hold_from(self, direction: int, item: Item) -> bool:
        """Like `stop_reading`, but the receiver still reads what was sent before this item."""
        is_held = any(stop.direction == direction and not stop.breaks for stop in self._stops)
        return not is_held and self.stuck[direction] is None and self._add_stop(_Stop(item, direction, False))

    def release_from(self, direction: int, item: Item) -> None:
        """Undo `hold_from`, even if the item has not arrived yet."""
        if self._stop_at(item) is None:
            self.resume_reading(direction)
        else:
            self._remove_stop(item)

    def break_at(self, direction: int, item: Item) -> bool:
        """Reset the connection when this item would arrive. Return False if it cannot arrive, or is held."""
        return self._add_stop(_Stop(item, direction, True))

    def _add_stop(self, stop: _Stop) -> bool:
        if self.lost or self._stop_at(stop.item) is not None:
            return False
        self._stops += (stop,)
        if self.idle_poll is not None:
            self.idle_poll.wake()
        return True

    def _stop_at(self, item: Item) -> _Stop | None:
        return next((stop for stop in self._stops if stop.item is item), None)

    def _remove_stop(self, item: Item) -> None:
        self._stops = tuple(stop for stop in self._stops if stop.item is not item)

    def _passes_stop(self, item: Item) -> bool:
        """Apply the fault that waits for this item, if any. Return False if it has reset the connection.

        If another fault already holds the socket, this item's hold begins after that one.
        """
        stop = self._stop_at(item)
        if stop is not None and stop.breaks:
            self.abort()
            return False
        if stop is not None and self.stuck[stop.direction] is None:
            self._remove_stop(item)
            self.stuck[stop.direction] = []
        return True

    def go_idle(self, correlation: int, wait_us: int, on_wake: OnWake, context: tuple[Any, ...]) -> IdlePoll | None:
        """Make the pending request an idle poll, unless a fault affects the connection or one of its nodes."""
        client, server = self.client, self.server
        if (
            self.on_idle_end is None
            or not self.links.allows_idle_polls
            or correlation != self.correlation
            or correlation not in self.pending
            or not self.alive
            or client.paused
            or client.waiting is not None
            or server.waiting is not None
            or self._stops
            or self.stuck[0] is not None
            or self.stuck[1] is not None
            or self._held[0]
            or self._held[1]
            or not self.links.are_healthy(client.node_id, server.node_id)
        ):
            return None
        scheduler, timer = self.links.scheduler, self.pending[correlation][2]
        on_end = partial(self._end_idle, correlation, timer[TIME_US] - scheduler.now_us, self.on_idle_end)
        cancel(timer)
        round_us = wait_us + 2 * self.links.latency_us
        self.idle_poll = IdlePoll(scheduler, scheduler.now_us, wait_us, round_us, on_end, on_wake, context)
        self.links.idle_polls[self.idle_poll] = None
        return self.idle_poll

    def _end_idle(self, correlation: int, timeout_us: int, notify: OnIdleEnd, poll: IdlePoll, arrived_us: int) -> None:
        """Restart the client's timeout, and notify the client if a round was skipped."""
        self.idle_poll = None
        del self.links.idle_polls[poll]
        entry = self.pending.get(correlation)
        if entry is not None:
            left_us = max(0, arrived_us + timeout_us - self.links.scheduler.now_us)
            self.pending[correlation] = (entry[0], entry[1], self.client.schedule(left_us, self.time_out, correlation))
            if arrived_us > poll.began_us:
                notify(arrived_us - self.links.latency_us)

    def leave(self) -> None:
        if self.idle_poll is not None:
            self.idle_poll.wake()
        if self.on_close is not None and self.alive and self.stream is None:
            self.transmit(TO_SERVER, (_CLOSED, None))
        super().leave()

    def abandon(self) -> None:
        """End the client's side without a close, because its host has lost power. What is on the wire still arrives."""
        self.on_close = None
        self.leave()

    def sever(self) -> None:
        if self.idle_poll is not None:
            self.idle_poll.wake()
        super().sever()

    # --- the client's end -----------------------------------------------------------------------------------------

    def send(self, message: Any) -> None:
        """Send a message from the client over the stream."""
        if self.alive:
            self.transmit(TO_SERVER, (MESSAGE, message))

    def close(self) -> None:
        """Close the client's end. The client gets no more stream callbacks, and the server sees the stream end."""
        if self.alive:
            if self.stream is not None:
                self.transmit(TO_SERVER, (_CLOSED, None))
            self.leave()
        self.stream = None

    def deliver_response(self, correlation: int, response: Any) -> None:
        """Handle a response or a stream message on the client."""
        if correlation >= 0:
            entry = self.pending.pop(correlation, None)
            if entry is not None:
                callback, context, timer = entry
                timer[CALLBACK] = None
                witness = self.links.witnesses.get(type(response))
                if witness is None:
                    callback(response, *context)
                else:
                    witness.response(self.routes[TO_CLIENT], callback, response, context)
        elif correlation == END:
            self.sever()
            self.fail_pending()
        elif self.stream is not None:
            self.stream[0](response)

    def time_out(self, correlation: int) -> None:
        """Close the connection from the client's side if this request is still pending."""
        if correlation in self.pending:
            if correlation in self.unanswered:
                self.server.overdue.append((self, correlation, self.links.scheduler.now_us))
            self.leave()
            self.fail_pending()

    def fail_pending(self) -> None:
        """Fail all pending requests and end the stream on the client, because the connection is gone."""
        pending, self.pending = self.pending, {}
        for callback, context, timer in pending.values():
            cancel(timer)
            callback(None, *context)
        stream, self.stream = self.stream, None
        if stream is not None:
            stream[1]()

    # --- closing --------------------------------------------------------------------------------------------------

    def abort(self) -> None:
        if not self.lost:
            if self.stream is not None or self.on_close is not None:
                self.deliver(TO_SERVER, (_CLOSED, None))
            self.sever()
            self._notify_client(0)

    def refuse(self, delay_us: int | None = None) -> None:
        self.sever()
        if self.routes[TO_CLIENT] not in self.links.cuts:
            self._notify_client(self.links.latency_us if delay_us is None else delay_us)

    def _notify_client(self, delay_us: int) -> None:
        if self.client.incarnation == self.client_incarnation:
            self.client.schedule(delay_us, self.fail_pending)
