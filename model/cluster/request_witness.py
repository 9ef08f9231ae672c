"""Records each request that can change metadata as it reaches its server, and the response as it leaves.

This happens in the transport, so it is the same for the controllers of both modes, whatever code makes their decisions.
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from functools import partial
from typing import Any

from fencepost.model.broker.controller_channel import resource_of
from fencepost.model.cluster.zk_kafka_node import ZkKafkaNode
from fencepost.model.kernel.boundary import WatchedReply
from fencepost.model.kernel.connection import Reply
from fencepost.model.kernel.probes import Witness
from fencepost.model.protocol import controller as messages
from fencepost.model.protocol import errors
from fencepost.model.protocol.zk_controller import ControlledShutdownRequest, ControlledShutdownResponse
from fencepost.model.zk_broker.server import ANY_BROKER_OPERATIONS

#: The `api` of each request between servers, and its recorded fields.
_REQUESTS: dict[type, tuple[str, ...]] = {
    messages.AlterPartitionRequest: ("alter-partition", "topic_id", "partition", "partition_epoch"),
    messages.BrokerRegistrationRequest: ("register-broker", "incarnation_id", "is_migrating_zk_broker", "supported"),
    messages.ControllerRegistrationRequest: ("register-controller", "supported"),
    messages.BrokerHeartbeatRequest: ("heartbeat", "broker_epoch", "want_fence", "want_shut_down", "offline_replicas"),
    messages.AllocateProducerIdsRequest: ("allocate-producer-ids",),
    ControlledShutdownRequest: ("controlled-shutdown", "broker_epoch"),
}
_RESPONSES: dict[type, tuple[str, ...]] = {
    messages.AlterPartitionResponse: ("leader_id", "leader_epoch", "isr", "partition_epoch"),
    messages.BrokerRegistrationResponse: ("broker_epoch",),
    ControlledShutdownResponse: ("remaining",),
    messages.BrokerHeartbeatResponse: ("is_fenced",),
    messages.AllocateProducerIdsResponse: ("producer_id_start", "producer_id_length"),
}
#: The recorded arguments of an administrator's request. The others may be secrets, and the client records them.
_ARGUMENTS = ("partition", "level", "election_type")
_REFUSED = errors.STALE_BROKER_EPOCH, True
WITNESSED = (*_REQUESTS, messages.EnvelopeRequest, messages.AdminRequest)


@dataclass(slots=True)
class _Exchange:
    """A recorded request. answer: (error, is_fenced) of the last response, if it stands for equal heartbeats."""

    node: int
    key: str | None
    number: int
    answer: tuple[str | None, bool] | None = None


class RequestWitness:
    """Implements `kernel.probes.Witness` for `WITNESSED`. others: the witnesses that get each message next."""

    def __init__(self, nodes: Mapping[int, Any], others: Mapping[type, Witness]) -> None:
        self._nodes, self._others = nodes, dict(others)
        self._count = 0
        self._heartbeats: dict[tuple[object, ...], _Exchange] = {}

    def request(self, node: int, handler: Callable[..., None], request: Any, reply: Reply) -> None:
        if type(request) is messages.BrokerHeartbeatRequest:
            same = (
                node,
                getattr(self._nodes[node].controller, "controller_epoch", None),  # Each role answers anew.
                request.broker_id,
                request.broker_epoch,
                request.want_fence,
                request.want_shut_down,
                request.offline_replicas,
            )
            if same not in self._heartbeats or self._heartbeats[same].answer == _REFUSED:
                self._heartbeats[same] = self._record_request(node, request, reply.peer)
            reply = WatchedReply(reply, partial(self._record_heartbeat, self._heartbeats[same]))
        elif type(request) is not messages.AdminRequest or self._executes(node, request):
            reply = WatchedReply(reply, partial(self._record_response, self._record_request(node, request, reply.peer)))
        if (other := self._others.get(type(request))) is None:
            handler(request, reply)
        else:
            other.request(node, handler, request, reply)

    def response(
        self, link: tuple[int, int], callback: Callable[..., None], response: Any, context: tuple[Any, ...]
    ) -> None:
        callback(response, *context)

    def _executes(self, node: int, request: messages.AdminRequest) -> bool:
        """Whether a client's request is not forwarded in an envelope."""
        server = self._nodes[node]
        return (
            request.operation in ANY_BROKER_OPERATIONS
            if isinstance(server, ZkKafkaNode)
            else not getattr(server, "is_broker", True)
        )

    def _record_request(self, node: int, request: Any, sender: int) -> _Exchange:
        if isinstance(request, messages.EnvelopeRequest):
            request = request.request
        if isinstance(request, messages.AdminRequest):
            api, key = request.operation, resource_of(request) or request.arguments.get("feature")
            value = {name: request.arguments[name] for name in _ARGUMENTS if name in request.arguments}
        else:
            (api, *names), key = _REQUESTS[type(request)], None
            value = {name: _as_data(getattr(request, name)) for name in names}
        if isinstance(request, messages.AlterPartitionRequest):
            value["isr"] = [member for member, _ in request.new_isr]
        self._count += 1
        self._nodes[node].observe(
            "controller-request", key, {"request": self._count, "api": api, "from": sender, **value}
        )
        return _Exchange(node, key, self._count)

    def _record_heartbeat(self, exchange: _Exchange, response: messages.BrokerHeartbeatResponse) -> None:
        if exchange.answer != (response.error, response.is_fenced):
            exchange.answer = response.error, response.is_fenced
            self._record_response(exchange, response)

    def _record_response(self, exchange: _Exchange, response: Any) -> None:
        names = _RESPONSES.get(type(response), ()) if response.error is None else ()
        value = {"request": exchange.number, **{name: _as_data(getattr(response, name)) for name in names}}
        self._nodes[exchange.node].observe("controller-response", exchange.key, value, response.error)


def _as_data(value: Any) -> Any:
    if isinstance(value, tuple):
        return list(map(_as_data, value))
    return value if isinstance(value, int | str) else dict(value)
