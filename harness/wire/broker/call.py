"""One request of a real client while a broker handles it.

The model's requests are for one partition, group or topic each. A handler asks the broker's own handlers for each part,
and continues in a function that gets all their responses. Every handler ends with `respond`, `end` or `hang_up`.

Faults of the protocol act here too. A `fail` fault gives a request an error, either instead of its effect or after it
(*applied*). A `throttle` fault delays the connection's next request. A fault's `meet` notes that it has hit a request.
"""

from collections.abc import Callable, Container, Iterable, Iterator, Mapping
from dataclasses import dataclass
from typing import Any, NamedTuple

from fencepost.harness.wire.broker.api import RESPONSE_FRAMES, RequestContext, RequestFrame
from fencepost.harness.wire.broker.failures import is_applied, with_error
from fencepost.harness.wire.broker.faults import ProtocolFaults
from fencepost.harness.wire.broker.operations import Operations
from fencepost.harness.wire.broker.shared import BrokerProcess
from fencepost.harness.wire.codec.schemas import RESPONSE, schema
from fencepost.harness.wire.codec.writer import Values, check_fields
from fencepost.model.kernel.connection import Connection, Reply
from fencepost.model.kernel.probes import Socket
from fencepost.model.kernel.transport import TO_CLIENT
from fencepost.model.metadata.image import PartitionRegistration
from fencepost.model.metadata.records import CLUSTER_NAME
from fencepost.model.protocol import consumer_group, data, errors, group, transaction
from fencepost.model.protocol.controller import AdminRequest
from fencepost.nemesis.core.events import APPLICATION
from fencepost.nemesis.kinds.protocol import ActiveFault, Fail, Throttle

#: point -> a more general point that is reached with it
_GENERAL_POINTS = {
    "producing": "working",
    "fetched": "working",
    "acknowledged": "processed",
    "sending-commit": "processed",
}
#: The model's requests whose handlers here need more than a `Refusal` in place of the response.
_RESPONSES: dict[type, Callable[[str], Any]] = {
    data.FetchRequest: data.FetchResponse,
    data.ListOffsetsRequest: data.ListOffsetsResponse,
    data.InitProducerIdRequest: data.InitProducerIdResponse,
    group.JoinGroupRequest: group.JoinGroupResponse,
    group.SyncGroupRequest: group.SyncGroupResponse,
    group.OffsetFetchRequest: group.OffsetFetchResponse,
    consumer_group.ConsumerGroupHeartbeatRequest: consumer_group.ConsumerGroupHeartbeatResponse,
    consumer_group.ListGroupsRequest: consumer_group.ListGroupsResponse,
    transaction.AddPartitionsToTxnRequest: transaction.AddPartitionsToTxnResponse,
    transaction.EndTxnRequest: transaction.EndTxnResponse,
}
_BEFORE_REPLICATION = (errors.REQUEST_TIMED_OUT, errors.NOT_LEADER_OR_FOLLOWER)
_SUCCESSOR_TIMEOUT_US = 1_000_000
_MAX_THROTTLE_MS = (1 << 31) - 1
_METADATA_CHECK_US, _METADATA_WAIT_US = 1_000, 1_000_000


class Refusal(NamedTuple):
    """An error that is known without asking the model. In `Call.ask_all` it is its own response.

    records: the positions of the invalid records in a batch.
    """

    error: str | None
    message: str | None = None
    records: tuple[int, ...] = ()


class _InjectedError(NamedTuple):
    cause: ActiveFault
    error: str
    is_applied: bool


def error_values(response: Any) -> Values:
    """Return the error of a `Refusal` or of a response of the model. A client has its own text for the latter."""
    return {"error_code": response.error, "error_message": getattr(response, "message", None)}


def report_point(stream: Connection, name: str, subjects: Iterable[str]) -> None:
    """Tell the nemesis that an application has reached a failpoint of `nemesis.core.events`, if there are subjects.

    The point is reported alone, and with each subject: the topic, the group or the transactional id that it concerns.
    """
    probes = stream.links.scheduler.probes
    points = [f"{name}:{subject}" for subject in dict.fromkeys(subjects)]
    if probes is not None and points:
        for point in filter(None, (name, *points, _GENERAL_POINTS.get(name))):
            probes.reached(APPLICATION + point, stream.server.node_id, stream.client.node_id, Socket(stream, TO_CLIENT))


class Call:
    """A request, and the broker that handles it.

    points: name -> subjects; the points that the application reaches when the response has left the broker.
    """

    def __init__(
        self, process: BrokerProcess, operations: Operations, faults: ProtocolFaults, frame: RequestFrame, reply: Reply
    ) -> None:
        self.process, self.operations, self.faults = process, operations, faults
        self.node, self.broker, self.context = process.node, process.broker, process.context
        self.image = process.broker.image
        self.frame, self.reply = frame, reply
        self.request, self.version = frame.message, frame.header.version
        self.principal = frame.session.principal
        self.points: dict[str, Iterable[str]] = {}
        #: The error that a fault has given this request.
        self._failure: _InjectedError | None = None
        #: The errors for which it is too late.
        self._ruled_out: Container[str] = ()
        self._throttle_us: int | None = None
        self._has_asked = False

    def run(self, step: Callable[..., None], *args: Any) -> None:
        """Run `step(call, *args)`. If it raises, close only this connection, and record the failure."""
        try:
            step(self, *args)
        except Exception as error:
            self.context.note_gap(self.frame.failure(error))
            self.hang_up()

    def report(self, name: str, subjects: Iterable[str]) -> None:
        """Tell the nemesis that the application has reached a failpoint. Fencepost's own requests reach none."""
        if not self.frame.is_own:
            report_point(self.reply.connection, name, subjects)

    # --- faults of the protocol ---------------------------------------------------------------------------------------

    def injected_error(self, applied: bool = False, topic: str | None = None) -> str | None:
        """Return the error that a `fail` fault gives this request, before or after its effect. The caller sends it.

        topic: that of the part which is being answered, if the request has a part for each partition.
        """
        if (failure := self._failure_for(applied, topic)) is None:
            return None
        if self._failure is None:
            self._failure = failure
            failure.cause.meet()
        return failure.error

    def injected_error_among(self, candidates: Container[str]) -> str | None:
        """Like `injected_error`, if the error is one of these. The caller sends it for the whole request.

        If a fault with such an error begins later, it passes this request by, and does not fail one of its parts.
        """
        if (failure := self._failure_for(applied=False, topic=None)) is not None and failure.error in candidates:
            return self.injected_error()
        self._ruled_out = candidates
        return None

    def fails_unreplicated(self, topic: str | None) -> bool:
        """Return whether a write is to get an error that Kafka sends while the followers may still lack it."""
        failure = self._failure_for(applied=True, topic=topic)
        return failure is not None and failure.error in _BEFORE_REPLICATION

    def _failure_for(self, applied: bool, topic: str | None) -> _InjectedError | None:
        """Return the injected error for this phase and topic. Once a request has got one, it gets no other."""
        candidates = [self._failure] if self._failure else self._due_failures()
        for failure in candidates:
            if failure.is_applied == applied and (topic is None or failure.cause.fault.subject in (None, topic)):
                return failure
        return None

    def _due_failures(self) -> Iterator[_InjectedError]:
        api = self.frame.api
        for active in self.hitting(Fail.name):
            asked = RequestContext(
                self.request, self.version, self.context.mode, is_applied(active.fault, api), self._has_member_epoch()
            )
            error = active.fault.error or ""
            sent = api.errors.as_sent(asked, error) if active.fault.realistic else error
            if sent and sent not in self._ruled_out and not active.fault.sticky:
                yield _InjectedError(active, sent, asked.is_applied)

    def _has_member_epoch(self) -> bool:
        if not (member_id := self.request.get("member_id")):
            return False
        for shard, served in self.broker.coordinator.served():
            if served.group_id == self.request.get("group_id") and served.group_id in shard.consumer_groups:
                member = shard.consumer_groups[served.group_id].members.get(member_id)
                return member is None or member.classic is None
        return False

    def throttle(self, is_exempt: bool = False) -> int:
        """Return for how many microseconds a fault throttles the connection after this request. It is decided once."""
        if self._throttle_us is None:
            self._throttle_us = 0
            fault = None if is_exempt else next(self.hitting(Throttle.name), None)
            fields = schema(self.frame.api.name, self.version, RESPONSE).fields
            if fault is not None and any(field.name == "throttle_time" for field in fields):
                self._throttle_us = max(1000, fault.fault.delay_us or 0)
                fault.meet()
        return self._throttle_us

    def hitting(self, kind: str) -> Iterator[ActiveFault]:
        """Yield the active faults of a kind that apply to this request, its subjects and its sender."""
        for active in self.faults.hitting(self.frame.session, kind, self.frame.api.title):
            fault = active.fault
            if fault.subject in (None, *self.frame.subjects) and (not fault.peers or self.reply.peer in fault.peers):
                yield active

    def _with_faults(self, values: dict[str, Any]) -> dict[str, Any]:
        """Add the throttle time, and the error of a request that is answered without the model."""
        # A request that went to the model, or whose API declares its errors, gets them through `injected_error`.
        fault = None if self._has_asked or self.frame.api.errors.before else next(self.hitting(Fail.name), None)
        if fault is not None and (failed := with_error(self.frame.api, self.version, values, fault.fault.error or "")):
            fault.meet()
            values = dict(failed)
        if throttle_us := self.throttle():
            values["throttle_time"] = min(throttle_us // 1000, _MAX_THROTTLE_MS)
        return values

    # --- the end ------------------------------------------------------------------------------------------------------

    def respond(self, **values: Any) -> None:
        """Send the response; see `codec.writer`. Raises LookupError for a field that no version has."""
        check_fields(self.frame.api.name, values)
        if self._failure is not None and (delay_us := self._failure.cause.fault.delay_us):
            self.node.schedule(delay_us, self.run, Call._send, values)
        else:
            self._send(values)

    def _send(self, values: dict[str, Any]) -> None:
        self.reply.push(RESPONSE_FRAMES[self.frame.api.key](self.frame, self._with_faults(values)))
        self.frame.session.active_us = self.node.now_us
        for name, subjects in self.points.items():
            self.report(name, subjects)
        self.report("answered", self.frame.names)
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
        """Go on to the connection's next request, when its throttle time has passed."""
        if throttle_us := self.throttle():
            self.node.schedule(throttle_us, self._take_next)
        else:
            self._take_next()

    def _take_next(self) -> None:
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
        if (failed := self._in_place_of(request)) is not None:
            return failed
        gathering = _Gathering(self, {}, _with_only_response, ())
        self.broker.handler_of(type(request))(request, _InnerReply(gathering, 0, None))
        return gathering.responses[0]

    def ask_all[K](self, requests: Mapping[K, Any], then: Callable[..., None], *args: Any) -> None:
        """Pass requests to the broker in order, and call `then(call, responses by the same keys, *args)`."""
        gathering = _Gathering(self, dict(requests), then, args)
        for key, request in requests.items():
            if (failed := self._in_place_of(request)) is not None:
                gathering.responses[key] = failed
            else:
                gathering.missing += 1
                reply = _InnerReply(gathering, key, self.operations.begin_change(self.frame, request))
                handler = self.broker.handler_of(type(request))
                if isinstance(request, data.ProduceRequest):  # its witness records the acknowledgement
                    self.node.network.links.witnesses[type(request)].request(self.node.node_id, handler, request, reply)
                else:
                    handler(request, reply)
        gathering.is_waiting = gathering.missing > 0
        if not gathering.is_waiting:
            then(self, gathering.responses, *args)

    def _in_place_of(self, request: Any) -> Any:
        """Return the response to a request that must not reach the model, or None."""
        if isinstance(request, Refusal):
            return request
        self._has_asked = True
        error = self.injected_error(topic=getattr(request, "topic", None))
        if error is None or self._bring_about(error, request):
            return None
        return _RESPONSES.get(type(request), Refusal)(error)

    def _bring_about(self, error: str, request: Any) -> bool:
        """Create the condition behind an error that goes with a change of state. Return whether the model answers."""
        if error == errors.NOT_ENOUGH_REPLICAS and isinstance(request, data.ProduceRequest):
            # The leader verifies a transaction first, and notes the batch's sequence. No later batch can overtake it.
            request.lacks_replicas = request.transactional_id is not None
            return request.lacks_replicas
        is_realistic = self._failure is not None and self._failure.cause.fault.realistic
        if error == errors.UNKNOWN_MEMBER_ID and is_realistic and self.request.get("member_id"):
            # As an administrator would. A member that stayed would keep its partitions from its own successor.
            self._tell(group.LeaveGroupRequest(self.request.group_id, self.request.member_id, principal=self.principal))
            return True
        if error == errors.PRODUCER_FENCED and is_realistic and error in self.frame.api.errors.final:
            # A successor takes the id, which aborts the open transaction. Until that is written, the model asks for a
            # retry, so the error is given here.
            self._tell(data.InitProducerIdRequest(self.principal, request.transactional_id, _SUCCESSOR_TIMEOUT_US))
        return False

    def _tell(self, request: Any) -> None:
        """Pass the broker a request of somebody else, and drop the response."""
        unheard = _InnerReply(_Gathering(self, {}, _with_only_response, ()), 0, None)
        self.broker.handler_of(type(request))(request, unheard)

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
        topic = getattr(self._key, "topic", None)
        # A write that is to fail before its replication was given a timeout of 0. So this timeout, like a success,
        # means that it has taken effect, and the injected error replaces it.
        is_cut_short = response.error == errors.REQUEST_TIMED_OUT and call.fails_unreplicated(topic)
        if (response.error is None or is_cut_short) and (error := call.injected_error(applied=True, topic=topic)):
            response = type(response)(error)
        gathering.responses[self._key] = response
        gathering.missing -= 1
        if gathering.is_waiting and not gathering.missing:
            # The model is in the middle of a change, and the next step may call it again.
            call.node.schedule(0, call.run, gathering.then, gathering.responses, *gathering.args)
