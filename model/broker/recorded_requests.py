"""Records the requests to a broker's coordinators, and their responses.

This happens in the listener, outside the coordinators. So a coordinator that misreads a request cannot hide that.
"""

from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import partial
from typing import Any

from fencepost.model.broker.groups.classic_state import common_protocols
from fencepost.model.broker.groups.member_witness import OnAnswer, watch_former_member
from fencepost.model.broker.groups.offset_witness import attachments
from fencepost.model.broker.groups.service import GroupService
from fencepost.model.kernel.connection import Reply
from fencepost.model.kernel.node import Node
from fencepost.model.protocol import group, transaction
from fencepost.model.protocol.consumer_group import ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse
from fencepost.model.protocol.data import InitProducerIdRequest, InitProducerIdResponse
from fencepost.model.protocol.group import TopicPartition, partition_name

Handler = Callable[[Any, Reply], None]
_Fields = dict[str, Any]
#: The error of a request that gets no response, because its sender has replaced it with a later one.
DISCARDED = "DISCARDED"


class ReplyWrapper(Reply):
    """A reply that passes everything on to another one."""

    __slots__ = ("_inner",)

    def __init__(self, inner: Reply) -> None:
        self._inner = inner

    @property
    def peer(self) -> int:
        return self._inner.peer

    def send(self, response: Any) -> None:
        self._inner.send(response)

    def discard(self) -> None:
        self._inner.discard()


class _RecordedReply(ReplyWrapper):
    __slots__ = ("_f", "_key", "_node", "_number", "on_answer", "topics")

    def __init__(self, inner: Reply, node: Node, f: str, key: str, number: int) -> None:
        self._inner, self._node, self._f, self._key, self._number = inner, node, f, key, number
        self.on_answer: OnAnswer | None = None
        #: Those of a commit. If the broker refuses each of them, the coordinator has not seen the request.
        self.topics: Sequence[str] = ()

    def send(self, response: Any) -> None:
        is_refused = self.topics and all(topic in response.refused for topic in self.topics)
        if self.on_answer is not None and not is_refused:
            self.on_answer(response.error)
        value = {"request": self._number}
        if response.error is None and (fields := _RESPONSES.get(type(response))) is not None:
            value |= fields(response)
        self._node.observe(self._f, self._key, value, response.error)
        self._inner.send(response)

    def discard(self) -> None:
        self._node.observe(self._f, self._key, {"request": self._number}, DISCARDED)
        self._inner.discard()


class RequestRecorder:
    """Numbers the requests of one process."""

    def __init__(self, node: Node, groups: GroupService) -> None:
        self._node, self._groups = node, groups
        self._count = 0

    def around(self, handlers: Mapping[type, Handler]) -> dict[type, Handler]:
        """Return handlers that record, and then call these, for the requests to coordinators."""
        return {
            **{kind: partial(self._for_group, handlers[kind]) for kind in _OF_GROUPS},
            **{kind: partial(self._for_id, handlers[kind]) for kind in _OF_TRANSACTIONS},
        }

    def _for_group(self, handler: Handler, request: Any, reply: Reply) -> None:
        self._count += 1
        member, instance = getattr(request, "member_id", ""), getattr(request, "instance_id", None)
        value = {"request": self._count, "member": member, "instance": instance}
        self._node.observe("group-request", request.group, value | _OF_GROUPS[type(request)](request))
        recorded = _RecordedReply(reply, self._node, "group-response", request.group, self._count)
        shard, _ = self._groups.loaded_shard_of(request.group)
        recorded.on_answer = watch_former_member(self._node, shard, request, reply.peer)
        if recorded.on_answer and isinstance(request, group.OffsetCommitRequest):
            recorded.topics = [partition[0] for partition, _, _ in request.offsets]
        handler(request, recorded)

    def _for_id(self, handler: Handler, request: Any, reply: Reply) -> None:
        key = request.transactional_id
        if key is not None:
            self._count += 1
            value = {"request": self._count, "producer": [request.producer_id, request.producer_epoch]}
            self._node.observe("txn-request", key, value | _OF_TRANSACTIONS[type(request)](request))
            reply = _RecordedReply(reply, self._node, "txn-response", key, self._count)
        handler(request, reply)


def _names(partitions: Iterable[TopicPartition]) -> list[str]:
    return list(map(partition_name, partitions))


def _given(**fields: Any) -> _Fields:
    return {name: value for name, value in fields.items() if value is not None}


def _join(request: group.JoinGroupRequest) -> _Fields:
    return {
        "api": "join",
        "protocols": list(common_protocols([request.protocols])),
        "topics": list(request.topics),
        "owned": _names(request.owned),
        "session_timeout_us": request.session_timeout_us,
        "rebalance_timeout_us": request.rebalance_timeout_us,
        **_given(sequence=request.sequence),
    }


def _sync(request: group.SyncGroupRequest) -> _Fields:
    assignment = {member: _names(partitions) for member, partitions in request.assignments}
    return {"api": "sync", "generation": request.generation, "assignment": assignment}


def _consumer_heartbeat(request: ConsumerGroupHeartbeatRequest) -> _Fields:
    return _given(
        api="consumer-heartbeat",
        generation=request.member_epoch,
        topics=None if request.topics is None else list(request.topics),
        regex=request.regex,
        assignor=request.assignor,
        owned=None if request.owned is None else _names(request.owned),
        rebalance_timeout_us=request.rebalance_timeout_us,
        sequence=request.sequence,
    )


def _commit(request: group.OffsetCommitRequest | transaction.TxnOffsetCommitRequest) -> _Fields:
    offsets = {partition_name(partition): offset for partition, offset, _ in request.offsets}
    attached = attachments(
        (partition, epoch, request.metadata.get(partition, "")) for partition, _, epoch in request.offsets
    )
    fields = {"generation": request.generation, "offsets": offsets, **attached}
    if isinstance(request, transaction.TxnOffsetCommitRequest):
        return {"api": "txn-commit", **fields}
    return _given(api="commit", **fields, retention_us=request.retention_us)


def _joined(response: group.JoinGroupResponse) -> _Fields:
    return {
        "member": response.member_id,
        "generation": response.generation,
        "leader": response.leader_id,
        "subscriptions": {member: list(topics) for member, topics in response.members},
    }


def _reconciled(response: ConsumerGroupHeartbeatResponse) -> _Fields:
    fields: _Fields = {"member": response.member_id, "generation": response.member_epoch}
    return fields if response.assignment is None else fields | {"assignment": _names(response.assignment)}


def _producer(response: InitProducerIdResponse | transaction.EndTxnResponse) -> _Fields:
    return {"producer": [response.producer_id, response.producer_epoch]}


def _committed(response: group.OffsetCommitResponse | transaction.TxnOffsetCommitResponse) -> _Fields:
    refused = sorted(
        partition if isinstance(partition, str) else partition_name(partition) for partition in response.refused
    )
    return {"partial": True, "refused": refused} if refused else {}


_OF_GROUPS: dict[type, Callable[[Any], _Fields]] = {
    group.JoinGroupRequest: _join,
    group.SyncGroupRequest: _sync,
    group.GroupHeartbeatRequest: lambda request: {"api": "heartbeat", "generation": request.generation},
    group.LeaveGroupRequest: lambda request: {"api": "leave"},
    ConsumerGroupHeartbeatRequest: _consumer_heartbeat,
    group.OffsetCommitRequest: _commit,
    transaction.TxnOffsetCommitRequest: _commit,
    group.OffsetDeleteRequest: lambda request: {"api": "delete-offsets"},
    group.DeleteGroupRequest: lambda request: {"api": "delete-group"},
}
_OF_TRANSACTIONS: dict[type, Callable[[Any], _Fields]] = {
    InitProducerIdRequest: lambda request: {"api": "init", "timeout_us": request.transaction_timeout_us},
    transaction.AddPartitionsToTxnRequest: lambda request: {
        "api": "verify" if request.verify_only else "add",
        "partitions": _names(request.partitions),
    },
    transaction.AddOffsetsToTxnRequest: lambda request: {"api": "add", "group": request.group},
    transaction.EndTxnRequest: lambda request: {
        "api": "commit" if request.commit else "abort",
        "version": request.transaction_version,
    },
}
#: The fields of a response without an error.
_RESPONSES: dict[type, Callable[[Any], _Fields]] = {
    group.JoinGroupResponse: _joined,
    group.SyncGroupResponse: lambda response: {"assignment": _names(response.assignment)},
    ConsumerGroupHeartbeatResponse: _reconciled,
    group.OffsetCommitResponse: _committed,
    transaction.TxnOffsetCommitResponse: _committed,
    InitProducerIdResponse: _producer,
    transaction.EndTxnResponse: _producer,
}
