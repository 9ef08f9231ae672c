"""Makes servers answer one thing and store another, for each request that changes metadata, an ISR or an offset."""

from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import replace
from functools import partial
from typing import Any, NamedTuple
from unittest.mock import patch

from fencepost.harness.spec.run_spec import RunSpec
from fencepost.model.broker.recorded_requests import RequestRecorder
from fencepost.model.cluster.request_witness import RequestWitness
from fencepost.model.kernel.connection import Reply
from fencepost.model.kernel.node import Node
from fencepost.model.procedures.steps import Action, Procedure, ProcedureStep
from fencepost.model.protocol import controller, group, transaction, zk_controller
from mistakes.copy_mistakes.scenarios import fault

REFUSES, FORGETS, ALTERS = LIES = "refuses-but-stores", "acknowledges-but-forgets", "stores-another"
#: The servers are honest while the scenario is prepared.
FROM_US = 2_000_000
_ACL = {"key": "topic:payroll", "operation": "READ", "permission": "ALLOW"}
_TOPIC = {"f": "create-topic", "partitions": -1, "replication_factor": -1, "assignments": [[1, 2, 3]], "configs": {}}
_PRODUCE = {"f": "produce", "topic": "orders", "partition": 0, "count": 1, "acks": -1, "idempotent": False}
_PREPARATION = (
    {**_TOPIC, "key": "orders", "retry": True},
    {**_TOPIC, "key": "spare"},
    _PRODUCE,
    *({"f": "reassign", "key": f"{topic}-0", "replicas": [2, 1, 3]} for topic in ("orders", "spare")),
    *({"f": "create-acl", "principal": f"User:{user}", **_ACL} for user in "ab"),
    *({"f": "commit-offsets", "group": name, "offsets": [["orders", 0, 1]]} for name in ("billing", "audit")),
)
_FINAL = [{"f": "final-offsets", "group": name, "partitions": [["orders", 0]]} for name in ("billing", "audit")]
_RESTART = (fault("shutdown", 3, FROM_US, 300_000),)


class Request(NamedTuple):
    """A kind of request, and how a run gets one.

    kind: an administrator's operation, or the class of another request.
    other: the arguments or fields of the request that the server executes in its place.
    """

    kind: str | type
    other: dict[str, Any]
    operations: tuple[dict[str, Any], ...] = ()
    faults: tuple[dict[str, Any], ...] = ()
    modes: tuple[str, ...] = ("kraft", "zk")
    lies: tuple[str, ...] = LIES
    fields: dict[str, Any] | None = None
    from_us: int = FROM_US

    @property
    def name(self) -> str:
        return self.kind if isinstance(self.kind, str) else self.kind.__name__

    def spec(self, mode: str, has_pause: bool) -> RunSpec:
        timed = [
            *((600_000 + 20_000 * place, one) for place, one in enumerate(_PREPARATION)),
            *((FROM_US + 200_000, one) for one in self.operations),
            *((5_000_000, one) for one in _FINAL),
        ]
        faults = [*self.faults, *[fault("pause", 2, FROM_US + 150_000, 10_000)] * has_pause]
        fields = {"properties": {"auto.leader.rebalance.enable": "false"}, **(self.fields or {})}
        workload = [{"at_us": at_us, "client": 0, **one} for at_us, one in timed]
        return RunSpec(1, mode, duration_us=4_000_000, workload=workload, faults=faults, **fields)

    def matches(self, message: Any) -> bool:
        inner = message.request if isinstance(message, controller.EnvelopeRequest) else message
        return self.kind in (type(inner), getattr(inner, "operation", None))

    def altered(self, message: Any) -> Any:
        if isinstance(message, controller.EnvelopeRequest):
            return replace(message, request=self.altered(message.request))
        if isinstance(message, controller.AdminRequest):
            return replace(message, arguments=message.arguments | self.other)
        return replace(message, **self.other)


def _admin(other: dict[str, Any], **operation: Any) -> Request:
    return Request(operation["f"], other, (operation,))


_KRAFT = ("kraft",)
_DYNAMIC = {"properties": {"fencepost.quorum.dynamic": "true"}}
_OTHER_OFFSET = {"offsets": ((("orders", 0), 7, -1),)}
_TXN = (
    {"f": "init-transactions", "key": "app"},
    {"f": "txn", "key": "app", "steps": [["offsets", "orders", 0, 0]], "end": "commit", "group": "billing"},
)
_STEPS = (
    ProcedureStep(Action.WAIT, duration_us=FROM_US),
    ProcedureStep(Action.UPGRADE_FEATURE, feature="metadata.version", level=25),
)
_UPGRADE = Procedure(_STEPS, metadata_version=23)
REQUESTS = (
    _admin({"configs": {"retention.ms": "900000"}}, **_TOPIC, key="new"),
    _admin({"name": "orders"}, f="delete-topic", key="spare"),
    _admin({"count": 3}, f="create-partitions", key="spare", count=2),
    _admin({"value": "800000"}, f="alter-config", key="orders", name="retention.ms", value="900000"),
    _admin({"value": "8"}, f="alter-client", key="client:a", name="producer_byte_rate", value="9"),
    _admin({"principal": "User:d"}, f="create-acl", principal="User:c", **_ACL),
    _admin({"principal": "User:b"}, f="delete-acl", principal="User:a", **_ACL),
    _admin({"replicas": [1, 3]}, f="reassign", key="spare-0", replicas=[1, 2]),
    _admin({"topic": "orders"}, f="elect-leader", key="spare-0", election_type="preferred"),
    _admin({"broker": 2}, f="unregister-broker", key="3", retry=True)._replace(
        faults=(fault("shutdown", 3, 1_500_000, 1_500_000),), modes=_KRAFT
    ),
    _admin({"node_id": 102, "directory_id": "102-1"}, f="remove-controller", key="103", directory="103-1")._replace(
        modes=_KRAFT, fields=_DYNAMIC
    ),
    # No other controller waits to be added.
    Request(
        "add-controller",
        {},
        tuple({"f": f"{verb}-controller", "key": "103", "directory": "103-1"} for verb in ("remove", "add")),
        modes=_KRAFT,
        lies=(REFUSES, FORGETS),
        fields=_DYNAMIC,
    ),
    Request("update-feature", {"level": 24}, modes=_KRAFT, fields={"procedure": _UPGRADE}),
    Request(
        controller.ControllerRegistrationRequest,
        {"supported": {"metadata.version": 26}},
        modes=_KRAFT,
        fields={"procedure": _UPGRADE},
        from_us=0,
    ),
    Request(controller.AlterPartitionRequest, {"new_isr": ((1, -1), (3, -1))}, faults=_RESTART),
    Request(controller.BrokerRegistrationRequest, {"incarnation_id": "other"}, faults=_RESTART, modes=_KRAFT),
    Request(controller.BrokerHeartbeatRequest, {"want_shut_down": True}, faults=_RESTART, modes=_KRAFT),
    # These two have no argument but their sender.
    Request(controller.AllocateProducerIdsRequest, {}, ({**_PRODUCE, "idempotent": True},), lies=(REFUSES, FORGETS)),
    Request(
        zk_controller.ControlledShutdownRequest,
        {},
        faults=(fault("shutdown", 1, FROM_US, 300_000),),
        modes=("zk",),
        lies=(REFUSES, FORGETS),
    ),
    Request(
        group.OffsetCommitRequest,
        _OTHER_OFFSET,
        ({"f": "commit-offsets", "group": "billing", "offsets": [["orders", 0, 0]]},),
    ),
    Request(transaction.TxnOffsetCommitRequest, _OTHER_OFFSET, _TXN),
    Request(
        group.OffsetDeleteRequest,
        {"group": "audit"},
        ({"f": "delete-offsets", "group": "billing", "partitions": [["orders", 0]]},),
    ),
    Request(group.DeleteGroupRequest, {"group": "audit"}, ({"f": "delete-group", "group": "billing"},)),
)


class _ChangedReply(Reply):
    def __init__(self, inner: Reply, change: Callable[[Any], Any]) -> None:
        self._inner, self._change = inner, change

    def __getattr__(self, name: str) -> Any:
        return getattr(self._inner, name)

    def send(self, response: Any) -> None:
        self._inner.send(response if response.error else self._change(response))


class Liar:
    """Stands between the recording of a request and its handler. Without a lie, it collects the true `answers`."""

    def __init__(self, request: Request, lie: str | None = None, answers: dict[str, Any] | None = None) -> None:
        self._request, self._lie = request, lie
        self.answers = answers or {}
        self.on_lie: Callable[[], None] = lambda: None
        self.has_lied = False
        self._now_us = 0

    @contextmanager
    def planted(self) -> Iterator[None]:
        witness, for_group, deliver = RequestWitness.request, RequestRecorder._for_group, Node.deliver

        def to_controller(owner: Any, node: int, handler: Any, message: Any, reply: Reply) -> None:
            executes = not isinstance(message, controller.AdminRequest) or owner._executes(node, message)
            witness(owner, node, partial(self._handle, handler) if executes else handler, message, reply)

        def to_node(node: Node, message: Any, reply: Reply) -> None:
            self._now_us = node.now_us
            deliver(node, message, reply)

        def to_coordinator(owner: Any, handler: Any, *rest: Any) -> None:
            for_group(owner, partial(self._handle, handler), *rest)

        with ExitStack() as patches:
            patches.enter_context(patch.object(RequestWitness, "request", to_controller))
            patches.enter_context(patch.object(RequestRecorder, "_for_group", to_coordinator))
            patches.enter_context(patch.object(Node, "deliver", to_node))
            yield

    def _handle(self, handler: Callable[..., None], message: Any, reply: Reply) -> None:
        if self._now_us < self._request.from_us or not self._request.matches(message) or self._is_routine(message):
            handler(message, reply)
        elif self._lie is None:
            handler(message, _ChangedReply(reply, partial(self._collect, message)))
        else:
            if not self.has_lied:
                self.has_lied = True
                self.on_lie()
            true = self.answers.get(repr(message)) or next(reversed(self.answers.values()))
            if self._lie == FORGETS:
                reply.send(true)
            elif self._lie == ALTERS:
                handler(self._request.altered(message), _ChangedReply(reply, lambda _: true))
            else:
                error = "GROUP_AUTHORIZATION_FAILED" if hasattr(message, "group") else "INVALID_REQUEST"
                handler(message, _ChangedReply(reply, lambda _: type(true)(error)))

    def _is_routine(self, message: Any) -> bool:
        """Only the heartbeats of the restarted broker change anything."""
        return isinstance(message, controller.BrokerHeartbeatRequest) and (
            message.broker_id != 3 or self._now_us < FROM_US + 300_000 or message.want_fence
        )

    def _collect(self, message: Any, response: Any) -> Any:
        self.answers[repr(message)] = response
        return response
