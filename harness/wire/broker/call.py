"""One request of a real client while a broker handles it.

The model's requests are for one partition, group or topic each. A handler asks the broker's own handlers for each part,
and continues in a function that gets all their responses. Every handler ends with `respond`, `end` or `hang_up`.
"""

from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from typing import Any, NamedTuple, TypeVar

from fencepost.harness.wire.broker.api import RESPONSE_FRAMES, RequestFrame
from fencepost.harness.wire.broker.operations import Operations
from fencepost.harness.wire.broker.shared import BrokerProcess
from fencepost.harness.wire.codec.writer import Values, check_fields
from fencepost.model.kernel.connection import Connection, Reply
from fencepost.model.kernel.transport import TO_CLIENT
from fencepost.model.metadata.image import PartitionRegistration
from fencepost.model.metadata.records import CLUSTER_NAME
from fencepost.model.protocol.controller import AdminRequest
from fencepost.nemesis.core.events import APPLICATION

K = TypeVar("K")

#: point -> the point that stands for it and for another
_EITHER = {"producing": "working", "fetched": "working", "acknowledged": "processed", "sending-commit": "processed"}
_METADATA_CHECK_US, _METADATA_WAIT_US = 1_000, 1_000_000


class Refusal(NamedTuple):
    """An error that is known without asking the model. In `Call.ask_all` it is its own response.

    records: the positions of the invalid records in a batch.
    """

    error: str | None
    message: str | None = None
    records: tuple[int, ...] = ()


def error_values(response: Any) -> Values:
    """Return the error of a `Refusal` or of a response of the model. A client has its own text for the latter."""
    return {"error_code": response.error, "error_message": getattr(response, "message", None)}


def report_point(stream: Connection, name: str, subjects: Iterable[str]) -> None:
    """Tell the nemesis that an application has reached a point of `nemesis.core.events`, unless there is no subject.

    The point is reported alone, and with each subject: the topic, the group or the transactional id that it concerns.
    """
    probes = stream.links.scheduler.probes
    points = [f"{name}:{subject}" for subject in dict.fromkeys(subjects)]
    if probes is not None and points:
        for point in filter(None, (name, *points, _EITHER.get(name))):
            probes.reached(APPLICATION + point, stream.server.node_id, stream.client.node_id, (stream, TO_CLIENT))


class Call:
    """A request, and the broker that handles it.

    points: name -> subjects; the points that the application reaches when the response has left the broker.
    """

    def __init__(self, process: BrokerProcess, operations: Operations, frame: RequestFrame, reply: Reply) -> None:
        self.process, self.operations = process, operations
        self.node, self.broker, self.context = process.node, process.broker, process.context
        self.image = process.broker.image
        self.frame, self.reply = frame, reply
        self.request, self.version = frame.message, frame.header.version
        self.principal = frame.session.principal
        self.points: dict[str, Iterable[str]] = {}

    def run(self, step: Callable[..., None], *args: Any) -> None:
        """Run `step(call, *args)`. If it raises, close only this connection, and note the gap."""
        try:
            step(self, *args)
        except Exception as error:
            self.context.note_gap(
                f"the simulated broker failed to handle {type(self.frame).__name__} version {self.version}: "
                f"{type(error).__name__}: {error!s:.200}"
            )
            self.hang_up()

    def report(self, name: str, subjects: Iterable[str]) -> None:
        """Report a point of the application now. Fencepost's own requests reach none."""
        if not self.frame.is_own:
            report_point(self.reply.connection, name, subjects)

    # --- the end ------------------------------------------------------------------------------------------------------

    def respond(self, **values: Any) -> None:
        """Send the response; see `codec.writer`. Raises LookupError for a field that no version has."""
        check_fields(self.frame.api.name, values)
        self.reply.push(RESPONSE_FRAMES[self.frame.api.key](self.frame, values))
        for name, subjects in self.points.items():
            self.report(name, subjects)
        self.end()

    def respond_after_metadata(self, changes: Mapping[Any, Any], /, **values: Any) -> None:
        """Respond when this broker's metadata has the changes that the controller has confirmed, or after a second.

        Kafka does not wait, but its brokers are rarely behind by more than a client's round trip.
        """
        offset = max((getattr(change, "offset", -1) for change in changes.values()), default=-1)
        self._respond_at(offset if self.context.mode == "kraft" else -1, self.node.now_us + _METADATA_WAIT_US, values)

    def _respond_at(self, offset: int, deadline_us: int, values: Values) -> None:
        if self.broker.metadata_offset() >= offset or self.node.now_us >= deadline_us:
            self.respond(**values)
        else:
            self.node.schedule(_METADATA_CHECK_US, self.run, Call._respond_at, offset, deadline_us, values)

    def end(self) -> None:
        """Go on to the connection's next request."""
        queue = self.frame.session.queue
        queue.popleft()
        if queue:
            self.node.schedule(0, queue[0])

    def hang_up(self) -> None:
        """Close the connection, and drop its other requests: this one stays in the queue, so no later one begins."""
        self.reply.hang_up()

    # --- the model ----------------------------------------------------------------------------------------------------

    def ask(self, request: Any, then: Callable[..., None], *args: Any) -> None:
        """Pass a request to the broker, and call `then(call, response, *args)`."""
        self.ask_all({0: request}, _with_only_response, then, args)

    def ask_now(self, request: Any) -> Any:
        """Return the broker's response to a request that never waits."""
        gathering = _Gathering(self, {}, _with_only_response, ())
        self.broker.handler_of(type(request))(request, _InnerReply(gathering, 0, None))
        return gathering.responses[0]

    def ask_all(self, requests: Mapping[K, Any], then: Callable[..., None], *args: Any) -> None:
        """Pass requests to the broker in order, and call `then(call, responses by the same keys, *args)`."""
        gathering = _Gathering(self, dict(requests), then, args)
        for key, request in requests.items():
            if not isinstance(request, Refusal):
                gathering.missing += 1
                reply = _InnerReply(gathering, key, self.operations.begin_change(self.frame, request))
                self.broker.handler_of(type(request))(request, reply)
        gathering.is_waiting = gathering.missing > 0
        if not gathering.is_waiting:
            then(self, gathering.responses, *args)

    def admin_request(self, operation: str, /, **arguments: Any) -> AdminRequest:
        """Return the model's request for an admin operation of this client."""
        return AdminRequest(operation, arguments, self.principal)

    def may(self, operation: str, resource_type: str = "cluster", name: str = CLUSTER_NAME) -> bool:
        """Return whether the ACLs allow the client this operation."""
        return self.broker.authorizer.authorise(self.principal, operation, resource_type, name)

    def partition_state(self, topic: str, index: int) -> PartitionRegistration | None:
        """Return a partition as this broker's metadata has it, or None."""
        return self.image.partitions.get((self.image.topics.get(topic, ""), index))

    def endpoint(self, broker_id: int) -> Values:
        """Return the address at which this client reaches a broker; that of no node if there is none."""
        address = self.context.addresses.get((self.reply.peer, broker_id))
        host, port = address or ("", -1)
        node_id = -1 if address is None else broker_id
        return {"node_id": node_id, "host": host, "port": port, "rack": self.process.racks.get(broker_id)}


def _with_only_response(call: Call, responses: dict[int, Any], then: Callable[..., None], args: Any) -> None:
    then(call, responses[0], *args)


@dataclass(slots=True)
class _Gathering:
    """The responses so far to the requests of one `ask_all`."""

    call: Call
    responses: dict[Any, Any]
    then: Callable[..., None]
    args: tuple[Any, ...]
    missing: int = 0
    is_waiting: bool = False


class _InnerReply(Reply):
    """Takes the model's response to one part of a request, which does not go over the network."""

    __slots__ = ("_change", "_gathering", "_key")

    def __init__(self, gathering: _Gathering, key: Any, change: int | None) -> None:
        super().__init__(gathering.call.reply.connection, gathering.call.reply.correlation)
        self._gathering, self._key, self._change = gathering, key, change

    def send(self, response: Any) -> None:
        gathering, call = self._gathering, self._gathering.call
        if self._change is not None:
            call.operations.end_change(self._change, response)
        gathering.responses[self._key] = response
        gathering.missing -= 1
        if gathering.is_waiting and not gathering.missing:
            # The model is in the middle of a change, and the next step may call it again.
            call.node.schedule(0, call.run, gathering.then, gathering.responses, *gathering.args)
