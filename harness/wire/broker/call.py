"""One request of a real client while a broker handles it.

The model's requests are for one partition, group or topic each. A handler asks the broker's own handlers for each part,
and continues in a function that gets all their responses. Every handler ends with `respond`, `end` or `hang_up`.
"""

from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, Any, NamedTuple, TypeVar

from fencepost.harness.wire.broker.frames import RequestFrame, response_class
from fencepost.harness.wire.broker.points import report_request, report_response
from fencepost.harness.wire.codec.writer import Values
from fencepost.model.kernel.connection import Reply
from fencepost.model.metadata.image import PartitionRegistration

if TYPE_CHECKING:
    from fencepost.harness.wire.broker.listener import WireListener

K = TypeVar("K")

#: The principal of a PLAINTEXT connection.
PRINCIPAL = "User:ANONYMOUS"

_METADATA_CHECK_US, _METADATA_WAIT_US = 1_000, 1_000_000


class Refusal(NamedTuple):
    """An error that is known without asking the model. In `Call.ask_all` it is its own response.

    records: the positions of the invalid records in a batch.
    """

    error: str | None
    message: str | None = None
    records: tuple[int, ...] = ()


class Call:
    """A request, and the broker that handles it."""

    def __init__(self, listener: "WireListener", frame: RequestFrame, reply: Reply) -> None:
        self.listener = listener
        self.node, self.broker, self.context = listener.node, listener.broker, listener.context
        self.image = listener.broker.image
        self.frame = frame
        self.request, self.version = frame.message, frame.header.version
        self.reply = reply
        report_request(self.node, reply, frame)

    # --- the end ------------------------------------------------------------------------------------------------------

    def respond(self, **values: Any) -> None:
        """Send the response; see `codec.writer`."""
        response = response_class(self.frame.api)(self.frame, values)
        self.reply.push(response)
        report_response(self.node, self.reply, response)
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
            self.node.schedule(_METADATA_CHECK_US, self._respond_at, offset, deadline_us, values)

    def end(self) -> None:
        """Go on to the connection's next request."""
        self.listener.take_next(self.reply.connection)

    def hang_up(self) -> None:
        """Close the connection, and drop its other requests."""
        self.listener.hang_up(self.reply)

    # --- the model ----------------------------------------------------------------------------------------------------

    def ask(self, request: Any, then: Callable[..., None], *args: Any) -> None:
        """Pass a request to the broker, and call `then(call, response, *args)`."""
        self.ask_all({0: request}, _with_only_response, then, args)

    def ask_now(self, request: Any) -> Any:
        """Return the broker's response to a request that never waits."""
        gathering = _Gathering(self, {}, _with_only_response, ())
        self.listener.handler_of(request)(request, _InnerReply(self.reply, gathering, 0))
        return gathering.responses[0]

    def ask_all(self, requests: Mapping[K, Any], then: Callable[..., None], *args: Any) -> None:
        """Pass requests to the broker in order, and call `then(call, responses by the same keys, *args)`."""
        gathering = _Gathering(self, dict(requests), then, args)
        for key, request in requests.items():
            if not isinstance(request, Refusal):
                gathering.missing += 1
                reply = _InnerReply(self.reply, gathering, key)
                reply.operation = self.listener.changes.invoke(self.reply.peer, request)
                self.listener.handler_of(request)(request, reply)
        gathering.is_waiting = gathering.missing > 0
        if not gathering.is_waiting:
            then(self, gathering.responses, *args)

    def may(self, operation: str, resource_type: str, name: str) -> bool:
        """Return whether the ACLs allow the client this operation."""
        return self.broker.authorizer.authorise(PRINCIPAL, operation, resource_type, name)

    def partition_state(self, topic: str, index: int) -> PartitionRegistration | None:
        """Return a partition as this broker's metadata has it, or None."""
        return self.image.partitions.get((self.image.topics.get(topic, ""), index))

    def endpoint(self, broker_id: int) -> Values:
        """Return the address at which this client reaches a broker; that of no node if there is none."""
        address = self.context.addresses.get((self.reply.peer, broker_id))
        host, port = address or ("", -1)
        node_id = -1 if address is None else broker_id
        return {
            "node_id": node_id,
            "broker_id": node_id,
            "host": host,
            "port": port,
            "rack": self.listener.racks.get(broker_id),
        }


def _with_only_response(call: Call, responses: dict[int, Any], then: Callable[..., None], args: Any) -> None:
    then(call, responses[0], *args)


class _Gathering:
    """The responses so far to the requests of one `ask_all`."""

    __slots__ = ("args", "call", "is_waiting", "missing", "responses", "then")

    def __init__(self, call: Call, responses: dict[Any, Any], then: Callable[..., None], args: tuple[Any, ...]) -> None:
        self.call, self.responses, self.then, self.args = call, responses, then, args
        self.missing = 0
        self.is_waiting = False


class _InnerReply(Reply):
    """Takes the model's response to one part of a request, which does not go over the network."""

    __slots__ = ("_gathering", "_key", "operation")

    def __init__(self, reply: Reply, gathering: _Gathering, key: Any) -> None:
        super().__init__(reply.connection, reply.correlation)
        self._gathering = gathering
        self._key = key
        self.operation: int | None = None

    def send(self, response: Any) -> None:
        gathering = self._gathering
        if self.operation is not None:
            gathering.call.listener.changes.complete(self.operation, response)
        gathering.responses[self._key] = response
        gathering.missing -= 1
        if gathering.is_waiting and not gathering.missing:
            # The model is in the middle of a change, and the next step may call it again.
            call = gathering.call
            call.node.schedule(0, call.listener.run, gathering.then, call, gathering.responses, *gathering.args)
