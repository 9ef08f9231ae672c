"""The two ends of a connection: requests and their answers, streams, and the sockets that they are read from.

What was sent outlives the sender's end of the connection, whether that was closed or its process died: it arrives, and
the end behind it. What has reached a socket waits there: a paused process finds it when it resumes, a slow one in its
turn, and so does a stuck thread of a process that runs (`Network.hold`), which may by then have handled what the sender
sent again. A process that has died finds nothing. Senders that resend do so over a new connection. A host that loses
power just falls silent.

Left out: TLS.
"""

from collections.abc import Callable
from typing import TYPE_CHECKING, Any

from fencepost.model.kernel.links import Links
from fencepost.model.kernel.long_poll import IdlePoll, OnIdleEnd, OnWake
from fencepost.model.kernel.scheduler import Timer, cancel
from fencepost.model.kernel.transport import TO_CLIENT, TO_SERVER, Item, Transport

if TYPE_CHECKING:
    from fencepost.model.kernel.node import Node

#: In place of a correlation: a message that answers nothing, the end of the connection by the server, and of a stream
#: by the client.
MESSAGE, END, _CLOSED = -1, -2, -3


class Reply:
    """Where the answer to one request goes; at most one answer is sent."""

    __slots__ = ("connection", "correlation")

    def __init__(self, connection: "Connection", correlation: int) -> None:
        self.connection = connection
        self.correlation = correlation

    @property
    def peer(self) -> int:
        """The node id of the requester."""
        return self.connection.client.node_id

    @property
    def is_abandoned(self) -> bool:
        """Whether the requester has closed the connection: that came with the request, or behind it."""
        return not self.connection.alive

    def send(self, response: Any) -> None:
        """Answer; the response must not be changed afterwards."""
        connection = self.connection
        if connection.alive and self.correlation >= 0:
            connection.transmit(TO_CLIENT, (self.correlation, response))

    def go_idle(self, wait_us: int, on_wake: OnWake, *context: Any) -> IdlePoll | None:
        """Let the request wait for news at no cost, if every round of the poll would be like this one.

        wait_us: for how long the server lets a request wait. on_stirred: called with the time at which the last request
        arrived, how long that may still wait, and the context, when somebody else than the server ends the rest.
        """
        return self.connection.go_idle(self.correlation, wait_us, on_wake, context)

    def push(self, message: Any) -> None:
        """Send a message of the server's own over the stream that the request came by, in order with all others."""
        connection = self.connection
        if connection.alive:
            connection.transmit(TO_CLIENT, (MESSAGE, message))

    def hang_up(self) -> None:
        """End the stream behind what was pushed; the client is told when it has read that."""
        connection = self.connection
        if connection.alive:
            connection.transmit(TO_CLIENT, (END, None))


class Connection(Transport):
    """One connection from a client node to a server node.

    It carries requests and their answers, or, once opened by `Network.open`, a stream of messages both ways.
    """

    __slots__ = ("correlation", "idle_poll", "on_idle_end", "pending", "stream", "stuck")

    def __init__(self, links: Links, client: "Node", server: "Node") -> None:
        super().__init__(links, client, server)
        self.correlation = 0
        #: correlation -> (callback, context, time-out timer)
        self.pending: dict[int, tuple[Callable[..., None], tuple[Any, ...], Timer]] = {}
        #: Of a client that answers no news with the same request: told when its poll has rested.
        self.on_idle_end: OnIdleEnd | None = None
        self.idle_poll: IdlePoll | None = None
        #: (told of each message, told once of the end) of a stream that the client has not closed
        self.stream: tuple[Callable[[Any], None], Callable[[], None]] | None = None
        #: What waits in the receiver's socket because nobody reads it, by direction; None where it is read.
        self.stuck: list[list[Item] | None] = [None, None]
        self.connect()

    # --- the sockets ----------------------------------------------------------------------------------------------

    def deliver(self, direction: int, item: Item) -> None:
        """Put an item into the receiver's socket, and hand it over if that is read."""
        if self.links.scheduler.tracer is not None:
            self.links.scheduler.tracer.arrived(self, direction, item)
        stuck = self.stuck[direction]
        if stuck is not None:
            stuck.append(item)
            return
        client = self.client
        if direction == TO_SERVER:
            self._arrive_at_server(self.server, item)
        elif client.incarnation == self.client_incarnation:
            if client.waiting is not None:
                client.take_in(self.deliver_response, *item)
            elif client.paused:
                client.schedule(0, self.deliver_response, *item)
            else:
                self.deliver_response(*item)

    def _arrive_at_server(self, server: "Node", item: Item) -> None:
        if self.server_incarnation != server.incarnation:
            if server.powered:
                self.refuse()
            return
        if item[0] == _CLOSED:
            server.schedule(0, server.end_stream, self)
            return
        reply = Reply(self, item[0])
        if server.waiting is not None:
            server.take_in(server.deliver, item[1], reply)
        elif server.paused:
            server.schedule(0, server.deliver, item[1], reply)
        else:
            server.deliver(item[1], reply)

    def go_idle(
        self, correlation: int, wait_us: int, on_wake: OnWake, context: tuple[Any, ...]
    ) -> IdlePoll | None:
        """See `Reply.go_idle`."""
        client, server = self.client, self.server
        if (
            self.on_idle_end is None or correlation != self.correlation or correlation not in self.pending
            or not self.alive or client.paused or client.waiting is not None or server.waiting is not None
            or self.stuck != [None, None] or any(self._held) or not self.links.are_calm(client.node_id, server.node_id)
        ):
            return None
        self.idle_poll = IdlePoll(self, correlation, self.on_idle_end, wait_us, on_wake, context)
        self.links.idle_polls[self.idle_poll] = None
        return self.idle_poll

    def leave(self) -> None:
        """See `Transport`."""
        if self.idle_poll is not None:
            self.idle_poll.wake()
        super().leave()

    def sever(self) -> None:
        """See `Transport`."""
        if self.idle_poll is not None:
            self.idle_poll.wake()
        super().sever()

    # --- the client's end -----------------------------------------------------------------------------------------

    def send(self, message: Any) -> None:
        """Send a message of the client's over the stream."""
        if self.alive:
            self.transmit(TO_SERVER, (MESSAGE, message))

    def close(self) -> None:
        """The client closes its end, and is told nothing any more; of a stream the server hears that it is over."""
        if self.alive:
            if self.stream is not None:
                self.transmit(TO_SERVER, (_CLOSED, None))
            self.leave()
        self.stream = None

    def deliver_response(self, correlation: int, response: Any) -> None:
        """Runs at the client, once the response is in its socket."""
        if correlation < 0:
            self._deliver_message(correlation, response)
            return
        entry = self.pending.pop(correlation, None)
        if entry is not None:
            callback, context, timer = entry
            cancel(timer)
            callback(response, *context)

    def _deliver_message(self, kind: int, message: Any) -> None:
        if kind == END:
            self.sever()
            self.fail_pending()
        elif self.stream is not None:
            self.stream[0](message)

    def time_out(self, correlation: int) -> None:
        """Runs at the client: a request had no answer in time, so the client closes the connection."""
        if correlation in self.pending:
            self.leave()
            self.fail_pending()

    def fail_pending(self) -> None:
        """Runs at the client: the connection is gone, and with it every answer."""
        pending, self.pending = self.pending, {}
        for callback, context, timer in pending.values():
            cancel(timer)
            callback(None, *context)
        stream, self.stream = self.stream, None
        if stream is not None:
            stream[1]()

    # --- how it ends ----------------------------------------------------------------------------------------------

    def break_off(self) -> None:
        """Both ends give the connection up: what is on its way is gone."""
        if not self.lost:
            if self.stream is not None:
                self.deliver(TO_SERVER, (_CLOSED, None))
            self.sever()
            self._tell_client(0)

    def refuse(self, delay_us: int | None = None) -> None:
        """The server's host resets the connection; the client hears of it then, unless the way back is cut."""
        self.sever()
        if self.routes[TO_CLIENT] not in self.links.cuts:
            self._tell_client(self.links.latency_us if delay_us is None else delay_us)

    def _tell_client(self, delay_us: int) -> None:
        if self.client.incarnation == self.client_incarnation:
            self.client.schedule(delay_us, self.fail_pending)
