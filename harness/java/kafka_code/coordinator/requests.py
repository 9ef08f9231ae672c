"""The model's requests as Kafka's, each in the version that a client with its fields would send."""

import json
from collections.abc import Iterable, Mapping
from typing import Any, NamedTuple

from fencepost.harness.java.kafka_code.coordinator.topic_ids import TopicIds
from fencepost.model.protocol import group
from fencepost.model.protocol.consumer_group import (
    CLASSIC,
    ConsumerGroupHeartbeatRequest,
    DescribeGroupRequest,
    ListGroupsRequest,
)
from fencepost.model.protocol.transaction import TxnOffsetCommitRequest

Commit = group.OffsetCommitRequest | TxnOffsetCommitRequest
Deletion = group.OffsetDeleteRequest | group.DeleteGroupRequest
#: The requests that name a group.
GroupRequest = (
    group.JoinGroupRequest
    | group.SyncGroupRequest
    | group.GroupHeartbeatRequest
    | group.LeaveGroupRequest
    | ConsumerGroupHeartbeatRequest
    | group.OffsetFetchRequest
    | DescribeGroupRequest
    | Commit
    | Deletion
)
#: The first version of TxnOffsetCommit that adds its partition to the transaction (KIP-890).
SECOND_TRANSACTION_PROTOCOL = 5
type _Fields = dict[str, Any]


class _Api(NamedTuple):
    """One API of Kafka.

    key: its name in ApiKeys. body: the class of its data. methods: the first that the service has handles it.
    """

    key: str
    body: str
    methods: tuple[str, ...]


def _api(key: str, *methods: str) -> _Api:
    return _Api(key, f"{key.title().replace('_', '')}RequestData", methods)


def milliseconds(time_us: int | None) -> int:
    """Round up, because a seed can choose fractions of a millisecond, and no timer may be early. None is -1."""
    return -1 if time_us is None else -(-time_us // 1000)


def request_fields(request: GroupRequest | ListGroupsRequest, topics: Mapping[str, str], ids: TopicIds) -> _Fields:
    """Return the fields of the command `request`. topics: name -> id, as the broker knows them."""
    api, version, body = _translated(request, topics, ids)
    return {
        "api": api.key,
        "type": api.body,
        "methods": api.methods,
        "version": version,
        "body": body,
        "client": getattr(request, "client_id", "") or "consumer",
        "requireStable": isinstance(request, group.OffsetFetchRequest) and request.require_stable,
    }


def _translated(
    request: GroupRequest | ListGroupsRequest, topics: Mapping[str, str], ids: TopicIds
) -> tuple[_Api, int, object]:
    match request:
        case group.JoinGroupRequest():
            return _api("JOIN_GROUP", "joinGroup"), _join_version(request), _join(request)
        case group.SyncGroupRequest():
            shares = [{"memberId": member, "assignment": partitions} for member, partitions in request.assignments]
            body = _member(request) | {"generationId": request.generation, "assignments": shares}
            return _api("SYNC_GROUP", "syncGroup"), 4, body
        case group.GroupHeartbeatRequest():
            return _api("HEARTBEAT", "heartbeat"), 4, _member(request) | {"generationId": request.generation}
        case group.LeaveGroupRequest():
            return _api("LEAVE_GROUP", "leaveGroup"), 5, {"groupId": request.group, "members": [_member(request)]}
        case ConsumerGroupHeartbeatRequest():
            return _api("CONSUMER_GROUP_HEARTBEAT", "consumerGroupHeartbeat"), 1, _heartbeat(request, ids)
        case group.OffsetCommitRequest() | TxnOffsetCommitRequest():
            return _commit(request, topics, ids)
        case group.OffsetFetchRequest():
            return _fetch(request)
    return _administration(request)


def _administration(request: Deletion | DescribeGroupRequest | ListGroupsRequest) -> tuple[_Api, int, object]:
    match request:
        case group.OffsetDeleteRequest():
            topics = [
                {"name": name, "partitions": [{"partitionIndex": index} for index in indexes]}
                for name, indexes in group.indexes_by_topic(request.partitions).items()
            ]
            return _api("OFFSET_DELETE", "deleteOffsets"), 0, {"groupId": request.group, "topics": topics}
        case group.DeleteGroupRequest():
            return _api("DELETE_GROUPS", "deleteGroups"), 2, [request.group]
        case DescribeGroupRequest() if request.protocol == CLASSIC:
            return _api("DESCRIBE_GROUPS", "describeGroups"), 6, [request.group]
        case DescribeGroupRequest():
            return _api("CONSUMER_GROUP_DESCRIBE", "consumerGroupDescribe"), 1, [request.group]
    return _api("LIST_GROUPS", "listGroups"), 5, {}


def _member(request: Any) -> _Fields:
    return {"groupId": request.group, "memberId": request.member_id, "groupInstanceId": request.instance_id}


def _join_version(request: group.JoinGroupRequest) -> int:
    if request.can_skip_assignment:
        return 9
    return 5 if request.instance_id is not None or request.requires_member_id else 3


def _join(request: group.JoinGroupRequest) -> _Fields:
    def subscription(claim: object) -> _Fields:
        return {"topics": request.topics, "owned": request.owned, "userData": claim and json.dumps(claim)}

    return _member(request) | {
        "sessionTimeoutMs": milliseconds(request.session_timeout_us),
        "rebalanceTimeoutMs": milliseconds(request.rebalance_timeout_us),
        "protocolType": request.protocol_type,
        "protocols": [{"name": name, "metadata": subscription(claim)} for name, claim in request.protocols],
    }


def _heartbeat(request: ConsumerGroupHeartbeatRequest, ids: TopicIds) -> _Fields:
    owned = group.indexes_by_topic(request.owned or ())
    return {
        "groupId": request.group,
        "memberId": request.member_id,
        "memberEpoch": request.member_epoch,
        "instanceId": request.instance_id,
        "rebalanceTimeoutMs": milliseconds(request.rebalance_timeout_us),
        "subscribedTopicNames": request.topics,
        "subscribedTopicRegex": request.regex,
        "serverAssignor": request.assignor or None,
        "topicPartitions": None
        if request.owned is None
        else [{"topicId": ids.uuid(topic_id), "partitions": indexes} for topic_id, indexes in owned.items()],
    }


def _commit(request: Commit, topics: Mapping[str, str], ids: TopicIds) -> tuple[_Api, int, _Fields]:
    """The broker adds the id of each topic, which the releases before 4.2 ignore."""
    offsets = [
        {"name": name, "topicId": ids.uuid(topics[name]), "partitions": partitions}
        for name, partitions in _offsets_by_topic(request.offsets, request.metadata).items()
    ]
    body = _member(request) | {"topics": offsets}
    body["generationId"] = body["generationIdOrMemberEpoch"] = request.generation
    if isinstance(request, TxnOffsetCommitRequest):
        body |= {"transactionalId": request.transactional_id}
        body |= {"producerId": request.producer_id, "producerEpoch": request.producer_epoch}
        return (
            _api("TXN_OFFSET_COMMIT", "commitTransactionalOffsets"),
            SECOND_TRANSACTION_PROTOCOL if request.transaction_version > 1 else 4,
            body,
        )
    version = 4 if request.retention_us is not None else 9 if request.knows_member_epochs else 8
    body["retentionTimeMs"] = milliseconds(request.retention_us)
    return _api("OFFSET_COMMIT", "commitOffsets"), version, body


def _offsets_by_topic(
    offsets: Iterable[tuple[group.TopicPartition, int, int]], metadata: Mapping[group.TopicPartition, str]
) -> dict[str, list[_Fields]]:
    topics: dict[str, list[_Fields]] = {}
    for (name, index), offset, leader_epoch in offsets:
        fields = {"partitionIndex": index, "committedOffset": offset, "committedLeaderEpoch": leader_epoch}
        topics.setdefault(name, []).append({**fields, "committedMetadata": metadata.get((name, index), "")})
    return topics


def _fetch(request: group.OffsetFetchRequest) -> tuple[_Api, int, _Fields]:
    body: _Fields = {"groupId": request.group, "memberId": request.member_id, "memberEpoch": request.member_epoch}
    api = _Api("OFFSET_FETCH", "OffsetFetchRequestData$OffsetFetchRequestGroup", ("fetchOffsets",))
    if request.partitions is None:
        return api._replace(methods=("fetchAllOffsets", "fetchOffsets")), 9, body | {"topics": None}
    indexes = group.indexes_by_topic(request.partitions)
    return api, 9, body | {"topics": [{"name": name, "partitionIndexes": some} for name, some in indexes.items()]}
