"""Kafka's layer over the ZooKeeper client (kafka.zookeeper.ZooKeeperClient, KafkaZkClient.retryRequestsUntilConnected).

Operations are sent in batches, with at most zookeeper.max.in.flight.requests in flight for the whole process. An
operation that gets CONNECTIONLOSS is resent blindly after the reconnect. `ZkOutcome.resent` records that, so that a
caller can recognize its own first attempt behind a NODEEXISTS or BADVERSION. After a session expiry, every operation
fails at once with SESSIONEXPIRED, until all session listeners allow the new session.

Watch handlers are registered locally by path, and the next read of the path sets the watch. Handlers survive a new
session, but the watches must be set again by new reads.

Not modelled: authentication.
"""

from collections import deque
from collections.abc import Callable, Sequence
from itertools import repeat
from typing import Any, NamedTuple, Protocol

from fencepost.model.kernel.node import Node
from fencepost.model.protocol import zookeeper as zk

CONNECTED, EXPIRED = "connected", "expired"

_NO_ANSWER = zk.ZkResult()

WatchHandler = Callable[[zk.WatchEvent], None]


class ZkSession(Protocol):
    """The interface of `fencepost.model.zookeeper.client.ZooKeeperClient`: one session, with ordered responses."""

    @property
    def session_id(self) -> int:
        """The session's id; 0 before there is one."""

    @property
    def last_zxid(self) -> int:
        """The server's zxid in the last response."""

    def abandon(self) -> None:
        """Disconnect without closing, so that the session expires."""

    def connect(self) -> None:
        ...

    def close(self) -> None:
        """End the session, which deletes its ephemeral znodes."""

    def create(
        self, path: str, data: Any, callback: Callable[..., None], *context: Any, ephemeral: bool = False,
        sequential: bool = False, acl: zk.Acls = zk.OPEN_ACL,
    ) -> None:
        ...

    def delete(self, path: str, version: int, callback: Callable[..., None], *context: Any) -> None:
        """Version -1 matches any."""

    def set_data(self, path: str, data: Any, version: int, callback: Callable[..., None], *context: Any) -> None:
        """Version -1 matches any."""

    def get_data(self, path: str, callback: Callable[..., None], *context: Any, watch: bool = False) -> None:
        ...

    def exists(self, path: str, callback: Callable[..., None], *context: Any, watch: bool = False) -> None:
        ...

    def get_children(self, path: str, callback: Callable[..., None], *context: Any, watch: bool = False) -> None:
        ...

    def multi(self, operations: tuple[zk.MultiPart, ...], callback: Callable[..., None], *context: Any) -> None:
        """Apply all operations atomically."""

    def sync(self, path: str, callback: Callable[..., None], *context: Any) -> None:
        """Make the server catch up with the leader before it serves the next request."""


class SessionListener(Protocol):
    """A component that must reinitialize with each new session (StateChangeHandler)."""

    def before_initializing_session(self, proceed: Callable[[], None]) -> None:
        """Handle an expiry. The new session starts only after one call of `proceed`."""

    def after_initializing_session(self) -> None:
        """Handle the start of the new session, which may not be connected yet."""


class ZkOutcome(NamedTuple):
    """An operation and its result. `resent` means that an earlier attempt was lost, and may have taken effect."""

    operation: zk.Operation
    result: zk.ZkResult
    resent: bool


def ignore_results(outcomes: list[ZkOutcome]) -> None:
    """The callback of a read that only sets a watch, or of a write whose failure needs no handling."""


class ZkBatch:
    """Operations of one caller whose results are returned together."""

    __slots__ = ("callback", "context", "lost", "open", "operations", "resent", "results")

    def __init__(
        self, operations: Sequence[zk.Operation], callback: Callable[..., None], context: tuple[Any, ...]
    ) -> None:
        self.operations = operations
        self.results = [_NO_ANSWER] * len(operations)
        self.resent: dict[int, None] = {}
        self.lost: list[int] = []
        self.open = len(operations)
        self.callback = callback
        self.context = context


class KafkaZkClient:
    """One process's connection to ZooKeeper. `make_session(listener)` returns a new, unconnected client.

    change_handlers: path -> the handler for changes of the znode.
    child_handlers: path -> the handler for changes of its list of children.
    session_listeners: notified of a session expiry, in order.
    """

    def __init__(self, node: Node, max_in_flight: int, make_session: Callable[["KafkaZkClient"], ZkSession]) -> None:
        self._node = node
        self._max_in_flight = max_in_flight
        self._make_session = make_session
        self._session = make_session(self)
        self._state = ""
        self._waiting: deque[tuple[ZkBatch, int]] = deque()
        self._in_flight = 0
        self.change_handlers: dict[str, WatchHandler] = {}
        self.child_handlers: dict[str, WatchHandler] = {}
        self.session_listeners: list[SessionListener] = []

    def start(self) -> None:
        """Begin the first session; operations wait until it is connected."""
        self._session.connect()

    def close(self) -> None:
        """End the session."""
        self._session.close()

    def abandon(self) -> None:
        """Disconnect as in a crash. Pending operations fail with SESSIONEXPIRED."""
        self._session.abandon()

    @property
    def last_zxid(self) -> int:
        """The server's zxid in the last response of the current session."""
        return self._session.last_zxid

    @property
    def session_id(self) -> int:
        """The present session's id, 0 before it has one."""
        return self._session.session_id

    # --- operations -----------------------------------------------------------------------------------------------

    def request_all(
        self, operations: Sequence[zk.Operation], callback: Callable[..., None], *context: Any
    ) -> None:
        """Send the operations, and call `callback([an ZkOutcome for each], *context)` exactly once."""
        batch = ZkBatch(operations, callback, context)
        self._waiting.extend(zip(repeat(batch), range(len(operations))))
        self._send_on()

    def _send_on(self) -> None:
        waiting = self._waiting
        while waiting and self._state == EXPIRED:
            batch, index = waiting.popleft()
            self._complete(batch, index, zk.ZkResult(zk.SESSIONEXPIRED))
        while waiting and self._state == CONNECTED and self._in_flight < self._max_in_flight:
            batch, index = waiting.popleft()
            self._in_flight += 1
            self._send(batch.operations[index], batch, index)

    def _send(self, operation: zk.Operation, batch: ZkBatch, index: int) -> None:
        session, back = self._session, self._answered
        match operation:
            case zk.CreateOp(path, data, ephemeral, sequential, acl):
                session.create(
                    path, data, back, batch, index, session, ephemeral=ephemeral, sequential=sequential, acl=acl)
            case zk.DeleteOp(path, version):
                session.delete(path, version, back, batch, index, session)
            case zk.SetDataOp(path, data, version):
                session.set_data(path, data, version, back, batch, index, session)
            case zk.GetDataOp(path):
                session.get_data(path, back, batch, index, session, watch=path in self.change_handlers)
            case zk.ExistsOp(path):
                session.exists(path, back, batch, index, session, watch=path in self.change_handlers)
            case zk.GetChildrenOp(path):
                session.get_children(path, back, batch, index, session, watch=path in self.child_handlers)
            case zk.SyncOp(path):
                session.sync(path, back, batch, index, session)
            case zk.MultiOp(operations):
                session.multi(operations, back, batch, index, session)
            case _:
                raise TypeError(f"Kafka does not use this ZooKeeper operation: {operation}")

    def _answered(self, result: zk.ZkResult, batch: ZkBatch, index: int, session: ZkSession) -> None:
        if session is self._session:
            self._in_flight -= 1
        if result.error == zk.CONNECTIONLOSS:
            batch.lost.append(index)
        self._complete(batch, index, result)
        if self._waiting:
            self._send_on()

    def _complete(self, batch: ZkBatch, index: int, result: zk.ZkResult) -> None:
        """Record a result. After the last one, resend the lost operations or complete the batch."""
        batch.results[index] = result
        batch.open -= 1
        if batch.open:
            return
        if batch.lost:
            lost, batch.lost = sorted(batch.lost), []
            batch.open = len(lost)
            batch.resent.update(dict.fromkeys(lost))
            self._waiting.extend((batch, place) for place in lost)
            if self._state == EXPIRED:
                self._send_on()
            return
        outcomes = [
            ZkOutcome(operation, result, place in batch.resent)
            for place, (operation, result) in enumerate(zip(batch.operations, batch.results, strict=True))
        ]
        batch.callback(outcomes, *batch.context)

    # --- session events -------------------------------------------------------------------------------------------

    def on_session_state(self, state: str) -> None:
        """Handle a state change of the ZooKeeper client: connected, disconnected or expired."""
        self._state = state
        if state == EXPIRED:
            self._notify_of_expiry(0)
        self._send_on()

    def _notify_of_expiry(self, place: int) -> None:
        if place < len(self.session_listeners):
            listener = self.session_listeners[place]
            listener.before_initializing_session(_Once(self._notify_of_expiry, place + 1))
            return
        self._session = self._make_session(self)
        self._state, self._in_flight = "", 0
        self._session.connect()
        for listener in self.session_listeners:
            listener.after_initializing_session()

    def on_watch(self, event: zk.WatchEvent) -> None:
        """Pass a watch event to its handler."""
        handlers = self.child_handlers if event.type == zk.CHILD else self.change_handlers
        handler = handlers.get(event.path)
        if handler is not None:
            handler(event)


class _Once:
    """Calls a function with its argument at most once."""

    __slots__ = ("_argument", "_function")

    def __init__(self, function: Callable[[int], None], argument: int) -> None:
        self._function: Callable[[int], None] | None = function
        self._argument = argument

    def __call__(self) -> None:
        function, self._function = self._function, None
        if function is not None:
            function(self._argument)
