"""Records the requests of real clients in the history, as Jepsen's operations: an invocation and a completion.

Each kind of request declares its operations, in `frame.api.records`. There are three kinds:

- `Sent`, such as a write. It is invoked when the request leaves the application's host, and completed by the response.
- `Received`, a read. Both events are recorded when the response arrives at that host.
- `Change`, such as the creation of a topic. Both events are recorded at the broker.

The operations at the application's host are `APPLICATION_OPERATIONS`. `producer` is [id, epoch], and in `app-produce`
[id, epoch, base sequence]; it is None without idempotence. A batch has a new name in each attempt, and the log keeps
the name of the attempt that was appended. A marker's name is `commit` or `abort`.
"""

from collections import deque
from collections.abc import Callable
from typing import Any, NamedTuple

from fencepost.harness.wire.broker.api import Change, Described, Outcome, Received, RequestFrame, ResponseFrame, Sent
from fencepost.harness.wire.broker.shared import Session, SharedContext
from fencepost.harness.wire.codec.writer import Values
from fencepost.histories.event import INFO, INVOKE, OK
from fencepost.model.client.classification import outcome
from fencepost.model.kernel.simulation import Simulation
from fencepost.model.protocol import errors
from fencepost.model.protocol.controller import AdminRequest
from fencepost.model.protocol.group import DeleteGroupRequest, OffsetDeleteRequest

#: The errors that prove that a request of a transactional producer had no effect.
FENCED = (
    errors.PRODUCER_FENCED,
    errors.INVALID_PRODUCER_EPOCH,
    errors.INVALID_PRODUCER_ID_MAPPING,
    errors.INVALID_TXN_STATE,
    errors.TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
)
_DELETIONS: dict[type, str] = {DeleteGroupRequest: "delete-group", OffsetDeleteRequest: "delete-offsets"}
#: The operation that changes a setting, by the type of its resource if that is not a topic.
_SCOPES = {"broker": "alter-broker-config", "group": "alter-group-config"}
#: The operations of `AdminRequest` that no rule needs to see. Any other needs a `Change`.
_UNRECORDED = ("describe-quorum",)


class _Operation(NamedTuple):
    f: str
    key: str
    value: dict[str, Any]
    process: int


class _Unanswered(NamedTuple):
    """A `Sent` operation that waits for the response to its request."""

    operation: _Operation
    request: RequestFrame
    complete: Callable[[Values, Values], Outcome]


class Operations:
    """The open operations of all connections and brokers.

    A process has one open operation at a time, so an application instance has many: all those whose id is its number
    modulo the number of instances. As in Jepsen, an id is not used again after an `info`.
    """

    def __init__(self, simulation: Simulation, context: SharedContext, instances: int) -> None:
        self._simulation = simulation
        self._context = context
        #: By instance: its process ids without an open operation, and its highest process id so far.
        self._idle: list[list[int]] = [[] for _ in range(instances)]
        self._last = list(range(instances))
        #: connection -> its open operations, the oldest first
        self._sent: dict[Session, deque[_Unanswered]] = {}
        #: process -> its change, and the kind of that
        self._changes: dict[int, tuple[_Operation, str]] = {}

    def on_request(self, frame: RequestFrame) -> None:
        """Record a request that leaves its host. A produce with acks=0 gets no response, and completes at once."""
        for sent in frame.api.records:
            if isinstance(sent, Sent):
                opened = [
                    self._invoke_for(frame, sent.f, described)
                    for described in sent.describe(frame.message, self._context)
                ]
                for operation in opened:
                    if sent.complete is None or frame.message.get("acks") == 0:
                        self._complete(operation, sent.complete(operation.value, {}) if sent.complete else Outcome(OK))
                    else:
                        unanswered = _Unanswered(operation, frame, sent.complete)
                        self._sent.setdefault(frame.session, deque()).append(unanswered)

    def on_response(self, response: ResponseFrame) -> None:
        """Record a response that has reached its host."""
        frame = response.request
        for read in frame.api.records:
            if isinstance(read, Received):
                for described in read.describe(frame.message, response.values):
                    self._complete(self._invoke_for(frame, read.f, described), Outcome(OK))
        opened = self._sent.get(frame.session)
        while opened and opened[0].request is frame:
            operation, _, complete = opened.popleft()
            self._complete(operation, complete(operation.value, response.values))

    def abandon(self, session: Session) -> None:
        """Record that a connection has ended, so that its open operations are indeterminate."""
        for operation, _, _ in self._sent.pop(session, ()):
            self._complete(operation, Outcome(INFO, errors.DISCONNECTED))

    def begin_change(self, frame: RequestFrame, request: Any) -> int | None:
        """Record a request that a handler passes to the model, and return its process; None if it is no such change.

        Raises LookupError if the change is not declared. The rules would blame the cluster for it.
        """
        f = request.operation if isinstance(request, AdminRequest) else _DELETIONS.get(type(request))
        if f == "alter-config":
            f = _SCOPES.get(request.arguments["resource_type"], f)
        change = next((record for record in frame.api.records if isinstance(record, Change) and record.f == f), None)
        if change is None and f is not None and f not in _UNRECORDED:
            raise LookupError(f"add Change({f!r}, ...) to the records of {frame.api.title}")
        if change is None or (described := change.describe(request)) is None:
            return None
        operation = self._invoke(frame.session.instance, change.f, *described)
        self._changes[operation.process] = (operation, change.kind)
        return operation.process

    def end_change(self, process: int, response: Any) -> None:
        """Record the model's response."""
        operation, kind = self._changes.pop(process)
        type_ = outcome(kind, response.error, False)
        self._complete(operation, Outcome(type_, response.error, getattr(response, "result", {})))

    def abandon_changes(self) -> None:
        """Record that the changes at brokers that have died are indeterminate."""
        while self._changes:
            _, (operation, _) = self._changes.popitem()
            self._complete(operation, Outcome(INFO, errors.DISCONNECTED))

    def _invoke_for(self, frame: RequestFrame, f: str, described: Described) -> _Operation:
        session, (key, value) = frame.session, described
        sender = {"instance": session.instance, "connection": session.number, "client_id": frame.header.client_id}
        return self._invoke(session.instance, f, key, {**sender, "broker": session.broker_id, **value})

    def _invoke(self, instance: int, f: str, key: str, value: dict[str, Any]) -> _Operation:
        if not self._idle[instance]:
            self._last[instance] += len(self._last)
            self._idle[instance].append(self._last[instance])
        process = self._idle[instance].pop()
        self._simulation.recorder.client(self._simulation.scheduler.now_us, INVOKE, f, process, key, value)
        return _Operation(f, key, value, process)

    def _complete(self, operation: _Operation, end: Outcome) -> None:
        f, key, value, process = operation
        value = {**value, **end.results} if end.results else value
        self._simulation.recorder.client(self._simulation.scheduler.now_us, end.type, f, process, key, value, end.error)
        if end.type != INFO:
            self._idle[process % len(self._last)].append(process)
