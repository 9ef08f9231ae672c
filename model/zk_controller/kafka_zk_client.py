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
from dataclasses import dataclass
from typing import Any, Protocol

from fencepost.model.kernel.node import Node
from fencepost.model.protocol import zookeeper as zk
from fencepost.model.zk_controller.sent_writes import Sender, SentWrites

CONNECTED, EXPIRED = "connected", "expired"

WatchHandler = Callable[[zk.WatchEvent], None]


class ZkSession(Protocol):
    """The interface of `fencepost.model.zookeeper.client.ZooKeeperClient`: one session, with ordered responses."""

    @property
    def session_id(self) -> int:
        """The session's id; 0 before there is one."""

    @property
    def last_zxid(self) -> int:
        """The server's zxid in the last response."""

    @property
    def last_xid(self) -> int:
        """The number of the last operation that was submitted."""

    def abandon(self) -> None:
        """Disconnect without closing, so that the session expires."""

    def connect(self) -> None: ...

    def close(self) -> None:
        """End the session, which deletes its ephemeral znodes."""

    def submit(self, operation: zk.Operation, callback: Callable[..., None], context: tuple[Any, ...]) -> None:
        """Send the operation, and call `callback(result, *context)` in a later event."""


class SessionListener(Protocol):
    """A component that must reinitialize with each new session (StateChangeHandler)."""

    def before_initializing_session(self, proceed: Callable[[], None]) -> None:
        """Handle an expiry. The new session starts only after one call of `proceed`."""

    def after_initializing_session(self) -> None:
        """Handle the start of the new session, which may not be connected yet."""


@dataclass(slots=True)
class ZkOutcome:
    """An operation and its result. `resent` means that an earlier attempt was lost, and may have taken effect."""

    operation: zk.Operation
    result: zk.ZkResult
    resent: bool


def ignore_results(outcomes: list[ZkOutcome]) -> None:
    """The callback of a read that only sets a watch, or of a write whose failure needs no handling."""


class ZkBatch:
    """Operations of one caller whose results are returned together."""

    __slots__ = ("callback", "context", "lost", "open", "operations", "outcomes", "resends", "resent", "sender")

    def __init__(
        self, operations: Sequence[zk.Operation], callback: Callable[..., None], context: tuple[Any, ...]
    ) -> None:
        self.operations = operations
        self.outcomes: list[Any] = [None] * len(operations)
        #: Whether the open operations have been sent before.
        self.resent = False
        self.resends = True
        self.lost: list[int] = []
        self.open = len(operations)
        self.callback = callback
        self.context = context
        self.sender: Sender | None = None


class KafkaZkClient:
    """One process's connection to ZooKeeper. `make_session(listener)` returns a new, unconnected client.

    change_handlers: path -> the handler for changes of the znode.
    child_handlers: path -> the handler for changes of its list of children.
    session_listeners: notified of a session expiry, in order.
    """

    def __init__(self, node: Node, max_in_flight: int, make_session: Callable[[KafkaZkClient], ZkSession]) -> None:
        self.node = node
        self._max_in_flight = max_in_flight
        self._make_session = make_session
        self._session = make_session(self)
        self._state = ""
        self._waiting: deque[tuple[ZkBatch, int]] = deque()
        self._in_flight = 0
        self._is_closed = False
        self.change_handlers: dict[str, WatchHandler] = {}
        self.child_handlers: dict[str, WatchHandler] = {}
        self.session_listeners: list[SessionListener] = []

    def start(self) -> None:
        """Begin the first session; operations wait until it is connected."""
        self._session.connect()

    def close(self) -> None:
        """End the session."""
        self._is_closed = True
        self._session.close()

    def abandon(self) -> None:
        """Disconnect as in a crash. Pending operations fail with SESSIONEXPIRED."""
        self._is_closed = True
        self._session.abandon()

    @property
    def is_session_over(self) -> bool:
        """Whether it has closed its session, or has learned that it expired."""
        return self._is_closed or self._state == EXPIRED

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
        self,
        operations: Sequence[zk.Operation],
        callback: Callable[..., None],
        *context: Any,
        sender: Sender | None = None,
        resends: bool = True,
    ) -> None:
        """Send the operations, and call `callback([an ZkOutcome for each], *context)` exactly once.

        sender: given by a controller's thread. It is not sent, and decides only what is recorded.
        resends: an operation is sent again after a connection loss. Otherwise its result is CONNECTIONLOSS.
        """
        batch = ZkBatch(operations, callback, context)
        batch.sender, batch.resends = sender, resends
        for index in range(batch.open):
            self._waiting.append((batch, index))
        self._send_on()

    def _send_on(self) -> None:
        waiting = self._waiting
        while waiting and self._state == EXPIRED:
            batch, index = waiting.popleft()
            self._complete(batch, index, zk.ZkResult(zk.SESSIONEXPIRED))
        while waiting and self._state == CONNECTED and self._in_flight < self._max_in_flight:
            batch, index = waiting.popleft()
            self._in_flight += 1
            operation, session = batch.operations[index], self._session
            if type(operation) is zk.GetDataOp or type(operation) is zk.ExistsOp or type(operation) is zk.GetChildrenOp:
                handlers = self.child_handlers if type(operation) is zk.GetChildrenOp else self.change_handlers
                if (operation.path in handlers) != operation.watch:
                    operation = type(operation)(operation.path, not operation.watch)
            session.submit(operation, self._answered, (batch, index, session))
            if batch.sender is not None and isinstance(operation, zk.MultiOp | zk.MultiPart):
                self.node.simulation.shared(SentWrites).senders[session.session_id, session.last_xid] = batch.sender

    def _answered(self, result: zk.ZkResult, batch: ZkBatch, index: int, session: ZkSession) -> None:
        if session is self._session:
            self._in_flight -= 1
        if result.error == zk.CONNECTIONLOSS and batch.resends:
            batch.lost.append(index)
        self._complete(batch, index, result)
        if self._waiting:
            self._send_on()

    def _complete(self, batch: ZkBatch, index: int, result: zk.ZkResult) -> None:
        """Record a result. After the last one, resend the lost operations or complete the batch."""
        batch.outcomes[index] = ZkOutcome(batch.operations[index], result, batch.resent)
        batch.open -= 1
        if batch.open:
            return
        if batch.lost:
            lost, batch.lost = sorted(batch.lost), []
            batch.open = len(lost)
            batch.resent = True
            for place in lost:
                self._waiting.append((batch, place))
            if self._state == EXPIRED:
                self._send_on()
            return
        batch.callback(batch.outcomes, *batch.context)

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
