"""Kafka's responses as the model's."""

import json
from collections.abc import Mapping
from typing import Any, NamedTuple

from fencepost.harness.java.kafka_code.coordinator.records import named_partitions
from fencepost.harness.java.kafka_code.coordinator.requests import GroupRequest
from fencepost.harness.java.kafka_code.coordinator.topic_ids import TopicIds
from fencepost.model.client.groups.leader_assignment import OwnedPartitions
from fencepost.model.protocol import consumer_group, errors, group

type _Body = Mapping[str, Any]


class Place(NamedTuple):
    """What the model's responses have for the checkers, and Kafka's lack.

    epoch: the coordinator's. generation: a classic group's. record_offset, partition: of the request's last record.
    """

    epoch: int = -1
    generation: int = -1
    record_offset: int = -1
    partition: str | None = None


def error_in(body: object) -> str | None:
    """Return the first error at any depth."""
    if isinstance(body, dict):
        return body.get("errorCode") or error_in(list(body.values()))
    return next(filter(None, map(error_in, body)), None) if isinstance(body, list) else None


def response_to(request: GroupRequest, body: Any, place: Place, ids: TopicIds) -> object:
    """Return the response. That to a transaction's commit is only its error."""
    error = error_in(body)
    match request:
        case group.JoinGroupRequest():
            return group.JoinGroupResponse(error) if error else _joined(body, place)
        case group.SyncGroupRequest():
            return group.SyncGroupResponse(error, named_partitions(body.get("assignment", ())))
        case group.GroupHeartbeatRequest() | group.LeaveGroupRequest():
            return group.GroupResponse(error)
        case consumer_group.ConsumerGroupHeartbeatRequest():
            return consumer_group.ConsumerGroupHeartbeatResponse(error) if error else _reconciled(body, ids)
        case group.OffsetCommitRequest():
            written = () if error else (place.record_offset, place.partition)
            return group.OffsetCommitResponse(error, place.epoch, *written)
        case group.OffsetFetchRequest():
            return _fetched(request, body, place)
        case group.OffsetDeleteRequest() | group.DeleteGroupRequest():
            return group.DeletionResponse(error, place.epoch, place.record_offset, place.partition)
        case consumer_group.DescribeGroupRequest() if error:
            return consumer_group.DescribeGroupResponse(error)
        case consumer_group.DescribeGroupRequest():
            is_classic = request.protocol == consumer_group.CLASSIC
            return _classic_group(body[0], place) if is_classic else _consumer_group(body[0], ids)
    return error


def listed_groups(body: _Body) -> consumer_group.ListGroupsResponse:
    """Return the response to ListGroups."""
    groups = (
        consumer_group.ListedGroup(group["groupId"], group["groupType"], group["protocolType"], group["groupState"])
        for group in body.get("groups", ())
    )
    return consumer_group.ListGroupsResponse(error_in(body), tuple(sorted(groups)))


def _joined(body: _Body, place: Place) -> group.JoinGroupResponse:
    members = [(member["memberId"], member["groupInstanceId"], member["metadata"]) for member in body["members"]]
    return group.JoinGroupResponse(
        None,
        body["generationId"],
        body["memberId"],
        body["leader"] or "",
        tuple((member_id, tuple(subscription["topics"])) for member_id, _, subscription in members),
        coordinator_epoch=place.epoch,
        protocol_type=body["protocolType"],
        protocol_name=body["protocolName"],
        member_metadata=tuple((member_id, instance, _claim(metadata)) for member_id, instance, metadata in members),
        skip_assignment=body["skipAssignment"],
    )


def _claim(subscription: _Body) -> OwnedPartitions | None:
    if subscription["userData"] is None:
        return None
    partitions, generation = json.loads(subscription["userData"])
    return OwnedPartitions(named_partitions(partitions), generation)


def _reconciled(body: _Body, ids: TopicIds) -> consumer_group.ConsumerGroupHeartbeatResponse:
    assignment = body["assignment"] and ids.listed_partitions(body["assignment"]["topicPartitions"])
    return consumer_group.ConsumerGroupHeartbeatResponse(
        None, body["memberId"], body["memberEpoch"], body["heartbeatIntervalMs"] * 1000, assignment
    )


def _fetched(request: group.OffsetFetchRequest, body: _Body, place: Place) -> group.OffsetFetchResponse:
    if body["errorCode"]:
        return group.OffsetFetchResponse(body["errorCode"], (), place.epoch)
    found = {
        (topic["name"], partition["partitionIndex"]): partition
        for topic in body["topics"]
        for partition in topic["partitions"]
    }
    order = {partition: position for position, partition in enumerate(request.partitions or ())}
    partitions = sorted(found, key=lambda name: (order.get(name, 0), name))
    return group.OffsetFetchResponse(
        error_in(body),
        tuple((partition, found[partition]["committedOffset"]) for partition in partitions),
        place.epoch,
        tuple(found[partition]["committedLeaderEpoch"] for partition in partitions),
        tuple(partition for partition in partitions if found[partition]["errorCode"] == errors.UNSTABLE_OFFSET_COMMIT),
        tuple(found[partition]["metadata"] for partition in partitions),
    )


def _classic_group(body: _Body, place: Place) -> consumer_group.DescribeGroupResponse:
    members = tuple(
        consumer_group.DescribedMember(
            member["memberId"],
            member["groupInstanceId"],
            member["clientId"],
            tuple(member["memberMetadata"]["topics"]),
            _claim(member["memberMetadata"]),
            named_partitions(member["memberAssignment"]),
        )
        for member in body["members"]
    )
    return consumer_group.DescribeGroupResponse(
        None, body["groupState"], body["protocolType"], body["protocolData"], place.generation, members=members
    )


def _consumer_group(body: _Body, ids: TopicIds) -> consumer_group.DescribeGroupResponse:
    consumers = (
        consumer_group.DescribedConsumer(
            member["memberId"],
            member["instanceId"],
            member["clientId"],
            tuple(sorted(member["subscribedTopicNames"])),
            member["subscribedTopicRegex"] or "",
            consumer_group.CONSUMER if member["memberType"] else consumer_group.CLASSIC,
            member_epoch=member["memberEpoch"],
            assignment=ids.listed_partitions(member["assignment"]["topicPartitions"]),
            target=ids.listed_partitions(member["targetAssignment"]["topicPartitions"]),
        )
        for member in body["members"]
    )
    return consumer_group.DescribeGroupResponse(
        None,
        body["groupState"],
        group.CONSUMER_PROTOCOL_TYPE,
        body["assignorName"],
        body["groupEpoch"],
        body["assignmentEpoch"],
        consumers=tuple(sorted(consumers, key=lambda consumer: consumer.member_id)),
    )
