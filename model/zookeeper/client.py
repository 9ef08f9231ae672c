"""ZooKeeper's client library (ClientCnxn): one session, over one connection at a time. It runs inside any node.

Requests are pipelined, and responses arrive in order. A watch event arrives before any response that shows the new
data. When the connection is lost, all pending requests fail with CONNECTIONLOSS, and the client tries the servers in
turn with the same session. The client learns that its session has expired only when it reaches a server. It is then
unusable, and its owner must create a new one.

Only responses advance the client's last seen zxid; watch events and pings do not. A server that is behind this zxid
refuses the connection.
"""

from collections import deque
from collections.abc import Callable
from dataclasses import dataclass, replace
from typing import Any, NamedTuple, Protocol

from fencepost.model.kernel.connection import Connection
from fencepost.model.kernel.node import Node
from fencepost.model.kernel.scheduler import Timer, cancel
from fencepost.model.protocol import zookeeper as zk
from fencepost.model.zookeeper.paths import in_chroot, out_of_chroot

# The states of a client. A listener sees CONNECTED, DISCONNECTED and EXPIRED.
CONNECTING, CONNECTED, EXPIRED, CLOSED = "connecting", "connected", "expired", "closed"
DISCONNECTED = "disconnected"

Callback = Callable[..., None]


class ClientTimeouts(NamedTuple):
    """The client's timeouts.

    session_timeout_us: the requested session timeout. The server limits it.
    spin_delay_us: the pause after trying all servers, and the limit of the random pause before a reconnect (1 s in
    ClientCnxn).
    """

    session_timeout_us: int
    spin_delay_us: int = 1_000_000


class SessionListener(Protocol):
    """Receives the session's state changes and watch events."""

    def on_session_state(self, state: str) -> None:
        """Called with `connected`, `disconnected` or `expired`."""

    def on_watch(self, event: zk.WatchEvent) -> None:
        """Called when a watch fires. A watch fires only once."""


@dataclass(slots=True)
class _Packet:
    """A request and its callback."""

    request: zk.ClientRequest
    callback: Callback | None
    context: tuple[Any, ...]


class _Watches:
    """The client's watches, by server path. They are restored on each new connection."""

    __slots__ = ("child", "data", "exist")

    def __init__(self) -> None:
        self.data: dict[str, None] = {}
        self.exist: dict[str, None] = {}
        self.child: dict[str, None] = {}

    def answered(self, operation: zk.ExistsOp | zk.GetDataOp | zk.GetChildrenOp, error: str | None) -> None:
        """Add the watch that a read has asked for, if the result shows that the server has set it."""
        if error is None:
            (self.child if type(operation) is zk.GetChildrenOp else self.data)[operation.path] = None
        elif error == zk.NONODE and type(operation) is zk.ExistsOp:
            self.exist[operation.path] = None

    def consume(self, event: zk.WatchEvent) -> bool:
        """Remove the watches that the event fires, and return whether there were any (ZKWatchManager.materialize)."""
        if event.type == zk.CHILD:
            kinds = [self.child]
        elif event.type in (zk.CREATED, zk.CHANGED):
            kinds = [self.data, self.exist]
        else:
            kinds = [self.data, self.exist, self.child]
        found = [kind for kind in kinds if event.path in kind]
        for kind in found:
            del kind[event.path]
        return bool(found)

    def rearm(self, relative_zxid: int) -> zk.SetWatchesOp | None:
        """Return the operation that restores the watches on a new connection, or None if there are none."""
        if not (self.data or self.exist or self.child):
            return None
        return zk.SetWatchesOp(relative_zxid, tuple(self.data), tuple(self.exist), tuple(self.child))


class ZooKeeperClient:
    """One ZooKeeper session. Each operation calls `callback(result, *context)` once, in request order.

    servers: the node ids of the ensemble.
    chroot: "" or a prefix for all of this client's paths. The znode must already exist.
    identities: the client's authenticated identities, such as ("sasl", "kafka").
    channel: the channel of its connections. Clients in the same process need different channels.
    state: connecting, connected, expired or closed.
    session_id: 0 before the first connection.
    """

    def __init__(
        self,
        node: Node,
        timeouts: ClientTimeouts,
        servers: tuple[int, ...],
        chroot: str,
        listener: SessionListener,
        identities: tuple[zk.Identity, ...] = (),
        channel: str = zk.CLIENT_CHANNEL,
    ) -> None:
        self.node = node
        self.chroot = chroot.rstrip("/")
        self.state = CONNECTING
        self.session_id = 0
        self._timeouts = timeouts
        self._listener = listener
        self._identities = identities
        self._channel = channel
        self._stream = node.simulation.streams(f"zookeeper client {node.node_id}")
        self._servers = self._stream.shuffled(servers)
        self._next_server = 0
        self._connection: Connection | None = None
        self._ever_connected = False
        self._session_timeout_us = timeouts.session_timeout_us
        self._last_zxid = 0
        self._xid = 0
        self._outgoing: deque[_Packet] = deque()
        self._pending: deque[_Packet] = deque()
        self._watches = _Watches()
        self._heard_us = self._sent_us = 0
        self._timer: Timer | None = None

    # --- operations ---------------------------------------------------------------------------------------------------

    def connect(self) -> None:
        """Start connecting to a server."""
        self._attempt()

    def close(self) -> None:
        """Close the session, which deletes its ephemeral znodes. Without a connection, leave the session to expire."""
        if self.state == CONNECTED:
            self.submit(zk.CloseSessionOp(), self._on_session_closed, ())
        elif self.state == CONNECTING:
            self._end(CLOSED)

    def abandon(self) -> None:
        """Stop without closing the session, like a process that crashes. The session expires later."""
        if self.state not in (EXPIRED, CLOSED):
            self._end(CLOSED)

    @property
    def last_zxid(self) -> int:
        """The highest zxid in any response so far."""
        return self._last_zxid

    @property
    def last_xid(self) -> int:
        """The number of the last operation that was submitted."""
        return self._xid

    def submit(self, operation: zk.Operation, callback: Callback, context: tuple[Any, ...]) -> None:
        """Send any operation. Its paths are relative to the chroot."""
        if self.state in (EXPIRED, CLOSED):
            self.node.schedule(0, callback, zk.ZkResult(zk.SESSIONEXPIRED), *context)
            return
        if self.chroot:
            operation = self._with_chroot(operation)
        self._xid += 1
        packet = _Packet(zk.ClientRequest(self._xid, operation), callback, context)
        if self.state == CONNECTED:
            self._send(packet)
        else:
            self._outgoing.append(packet)

    def _send(self, packet: _Packet) -> None:
        assert self._connection is not None
        self._pending.append(packet)
        self._sent_us = self.node.now_us
        self._connection.send(packet.request)

    # --- finding a server ---------------------------------------------------------------------------------------------

    def _attempt(self) -> None:
        """Try the next server (ClientCnxn.startConnect)."""
        if self.state != CONNECTING:
            return
        server = self._servers[self._next_server]
        self._next_server = (self._next_server + 1) % len(self._servers)
        node = self.node
        self._heard_us = self._sent_us = node.now_us
        self._connection = node.network.open(node, server, self._channel, self._on_message, self._on_end)
        self._connection.send(
            zk.ConnectRequest(self.session_id, self._timeouts.session_timeout_us, self._last_zxid, self._identities)
        )
        self._schedule_check()

    def _reconnect(self) -> None:
        """Drop the connection, fail all pending requests, and schedule an attempt with the next server."""
        if self._connection is not None:
            self._connection.close()
            self._connection = None
        was_connected = self.state == CONNECTED
        self.state = CONNECTING
        cancel(self._timer)
        self._fail_all(zk.CONNECTIONLOSS)
        if self.state != CONNECTING:
            return  # a callback has closed the client
        if was_connected:
            self._listener.on_session_state(DISCONNECTED)
        delay_us = self._stream.below(self._timeouts.spin_delay_us) if self._ever_connected else 0
        if self._next_server == 0:
            delay_us += self._timeouts.spin_delay_us
        self.node.schedule(delay_us, self._attempt)

    def _on_end(self) -> None:
        self._connection = None
        if self.state not in (EXPIRED, CLOSED):
            self._reconnect()

    def _fail_all(self, error: str) -> None:
        failed = [*self._pending, *self._outgoing]
        self._pending.clear()
        self._outgoing.clear()
        for packet in failed:
            if packet.callback is not None:
                packet.callback(zk.ZkResult(error), *packet.context)

    def _end(self, state: str) -> None:
        """Enter the final state EXPIRED or CLOSED, and fail all pending requests."""
        self.state = state
        cancel(self._timer)
        if self._connection is not None:
            self._connection.close()
            self._connection = None
        if state == EXPIRED:
            self._listener.on_session_state(EXPIRED)
        self._fail_all(zk.SESSIONEXPIRED)

    def _on_session_closed(self, result: zk.ZkResult) -> None:
        if self.state not in (EXPIRED, CLOSED):
            self._end(CLOSED)

    # --- time ---------------------------------------------------------------------------------------------------------

    def _connect_timeout_us(self) -> int:
        return max(1, self._timeouts.session_timeout_us // len(self._servers))

    def _read_timeout_us(self) -> int:
        return self._session_timeout_us * 2 // 3

    def _schedule_check(self) -> None:
        """Set the timer for the next ping, or for the read or connect timeout."""
        if self.state == CONNECTED:
            due_us = min(self._heard_us + self._read_timeout_us(), self._sent_us + self._read_timeout_us() // 2)
        else:
            due_us = self._heard_us + self._connect_timeout_us()
        cancel(self._timer)
        self._timer = self.node.schedule(max(0, due_us - self.node.now_us), self._check_timeouts)

    def _check_timeouts(self) -> None:
        limit_us = self._read_timeout_us() if self.state == CONNECTED else self._connect_timeout_us()
        if self.node.now_us - self._heard_us >= limit_us:
            self._reconnect()
            return
        if self.state == CONNECTED and self.node.now_us - self._sent_us >= self._read_timeout_us() // 2:
            assert self._connection is not None
            self._sent_us = self.node.now_us
            self._connection.send(zk.ClientPing())
        self._schedule_check()

    # --- messages from the server -------------------------------------------------------------------------------------

    def _on_message(self, message: Any) -> None:
        self._heard_us = self.node.now_us
        if type(message) is zk.ClientReply:
            self._on_reply(message)
        elif isinstance(message, zk.WatchEvent):
            self._on_watch_event(message)
        elif isinstance(message, zk.ConnectResponse):
            self._on_connected(message)

    def _on_connected(self, response: zk.ConnectResponse) -> None:
        if response.session_id == 0:
            self._end(EXPIRED)
            return
        self.state = CONNECTED
        self._ever_connected = True
        self.session_id = response.session_id
        self._session_timeout_us = response.timeout_us
        rearm = self._watches.rearm(self._last_zxid)
        if rearm is not None:
            self._send(_Packet(zk.ClientRequest(0, rearm), None, ()))
        waiting, self._outgoing = self._outgoing, deque()
        for packet in waiting:
            self._send(packet)
        self._schedule_check()
        self._listener.on_session_state(CONNECTED)

    def _on_reply(self, reply: zk.ClientReply) -> None:
        packet = self._pending.popleft()
        assert packet.request.xid == reply.xid, "responses must arrive in the order of the requests"
        if reply.zxid > self._last_zxid:
            self._last_zxid = reply.zxid
        if packet.callback is None:
            return
        operation: Any = packet.request.operation
        result, stat = reply.result, reply.result.stat
        value: dict[str, Any] = {
            "session": self.session_id,
            "xid": reply.xid,
            "operation": type(operation).__name__[:-2],
            "path": result.path or getattr(operation, "path", None),
            "zxid": reply.zxid,
        }
        if getattr(operation, "watch", False):
            self._watches.answered(operation, result.error)
            value["watch"] = True
        if stat is not None:
            value["mzxid"], value["pzxid"], value["owner"] = stat.mzxid, stat.pzxid, stat.ephemeral_owner
        self.node.observe("zk-answered", None, value, result.error)
        packet.callback(self._without_chroot(result) if self.chroot else result, *packet.context)

    def _on_watch_event(self, event: zk.WatchEvent) -> None:
        if self._watches.consume(event):
            value = {"session": self.session_id, "type": event.type, "path": event.path}
            self.node.observe("zk-watch", value=value)
            self._listener.on_watch(zk.WatchEvent(event.type, out_of_chroot(self.chroot, event.path)))

    def _with_chroot(self, operation: Any) -> Any:
        """Return the operation with the chroot before its paths."""
        if isinstance(operation, zk.MultiOp):
            return zk.MultiOp(tuple(map(self._with_chroot, operation.operations)))
        if isinstance(operation, zk.CloseSessionOp):
            return operation
        return operation._replace(path=in_chroot(self.chroot, operation.path))

    def _without_chroot(self, result: zk.ZkResult) -> zk.ZkResult:
        """Return the result with the chroot removed from its paths."""
        path = None if result.path is None else out_of_chroot(self.chroot, result.path)
        results = None if result.results is None else tuple(self._without_chroot(part) for part in result.results)
        return replace(result, path=path, results=results)
