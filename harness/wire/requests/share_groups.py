"""The members and the offsets of share groups (KIP-932): the requests 76, 77 and 90 to 92."""

from typing import Any

from fencepost.harness.wire.broker.api import api
from fencepost.harness.wire.broker.call import Call, Refusal
from fencepost.harness.wire.broker.partitions import Named, by_topic, lookup_error
from fencepost.harness.wire.codec.reader import Message
from fencepost.harness.wire.codec.writer import Values
from fencepost.harness.wire.requests.acls import authorized_operations
from fencepost.harness.wire.requests.consumer_groups import (
    HEARTBEAT_ERRORS,
    HEARTBEAT_RECORDS,
    assignment_values,
    respond_heartbeat,
)
from fencepost.harness.wire.requests.group_administration import CLIENT_HOST
from fencepost.harness.wire.requests.missing_groups import needs_share_groups, share_apis
from fencepost.model.protocol import errors
from fencepost.model.protocol import share_group as messages
from fencepost.model.protocol.consumer_group import ConsumerGroupHeartbeatResponse, TopicIdPartition
from fencepost.model.protocol.share_group import ShareOffset, ShareOffsetsResponse

_TOPIC_FIELDS = "topic_name", "partitions", "partition_index"
_DEAD_LETTERS = "errors.deadletterqueue.topic.name"


@api(76, "ShareGroupHeartbeat", versions=(1, 1), records=HEARTBEAT_RECORDS, errors=HEARTBEAT_ERRORS)
@needs_share_groups
def handle_heartbeat(call: Call) -> None:
    """Let a member join a share group, stay in it or leave it."""
    request = call.request
    if call.image.config("group", request.group_id, _DEAD_LETTERS):
        call.context.note_gap(f"the simulated brokers write no dead letters; remove the group's {_DEAD_LETTERS}")
    if request.rack_id == "":
        call.respond(error_code=errors.INVALID_REQUEST, error_message="the rack id is empty")
        return
    member = request.group_id, request.member_id, request.member_epoch, request.subscribed_topic_names
    heartbeat = messages.ShareGroupHeartbeatRequest(*member, call.principal, call.frame.header.client_id)
    call.ask(heartbeat, _respond_heartbeat)


def _respond_heartbeat(call: Call, response: messages.ShareGroupHeartbeatResponse) -> None:
    """Send the response to a share group's heartbeat. It has the same fields as that of a consumer group."""
    if response.error:
        respond_heartbeat(call, ConsumerGroupHeartbeatResponse(response.error))
    else:
        told = response.member_epoch, response.interval_us, response.assignment
        respond_heartbeat(call, ConsumerGroupHeartbeatResponse(None, call.request.member_id, *told))


@api(77, "ShareGroupDescribe", versions=(1, 1), records=[])
@needs_share_groups
def handle_describe(call: Call) -> None:
    """Respond with the members of each group, and their assignments."""
    call.respond(groups=[{"group_id": name, **_described(call, name)} for name in call.request.group_ids])


def _described(call: Call, name: str) -> Values:
    if not call.may("DESCRIBE", "group", name):
        return {"error_code": errors.GROUP_AUTHORIZATION_FAILED}
    shard, error = share_apis(call).groups.find(name)
    if shard is None or (group := shard.share_groups.get(name)) is None:
        return {"error_code": error or errors.GROUP_ID_NOT_FOUND}
    if not all(call.may("DESCRIBE", "topic", topic_id.rpartition("@")[0]) for topic_id in dict(group.assignable)):
        return {"error_code": errors.TOPIC_AUTHORIZATION_FAILED}
    members = [
        {
            "member_id": member_id,
            "member_epoch": member.epoch,
            "client_id": member.client_id,
            "client_host": CLIENT_HOST,
            "subscribed_topic_names": member.topics,
            "assignment": assignment_values(call, member.assignment),
        }
        for member_id, member in group.members.items()
    ]
    return {
        "group_state": group.state,
        "group_epoch": group.epoch,
        "assignment_epoch": group.assignment_epoch,
        "assignor_name": "simple",
        "members": members,
        "authorized_operations": authorized_operations(call, call.request.include_authorized_operations, "group", name),
    }


# --- offsets ----------------------------------------------------------------------------------------------------------


def _named(call: Call, topic: str, index: int) -> Named:
    topic_id = call.image.topics.get(topic) if call.may("DESCRIBE", "topic", topic) else None
    return Named(topic, index, call.context.uuid_of(topic_id) if topic_id else None)


def _place(call: Call, partition: Named) -> TopicIdPartition:
    return call.image.topics.get(partition.topic, ""), partition.number


def _asked(call: Call, group: Message) -> list[Named]:
    return [_named(call, topic.topic_name, index) for topic in group.topics or () for index in topic.partitions]


@api(90, "DescribeShareGroupOffsets", versions=(0, 1), records=[])
@needs_share_groups
def handle_describe_offsets(call: Call) -> None:
    """Respond with the stored start offsets, and from version 1 with the lags."""
    requests = {}
    for position, group in enumerate(call.request.groups):
        places = None if group.topics is None else tuple(_place(call, partition) for partition in _asked(call, group))
        requests[position] = messages.DescribeShareOffsetsRequest(group.group_id, places, call.principal)
    call.ask_all(requests, _respond_offsets)


def _respond_offsets(call: Call, responses: dict[int, Any]) -> None:
    def values_of(partition: Named, found: ShareOffset) -> Values:
        if not call.may("DESCRIBE", "topic", partition.topic):
            found = ShareOffset(errors.TOPIC_AUTHORIZATION_FAILED)
        return dict(zip(("error_code", "start_offset", "leader_epoch", "lag"), found, strict=True))

    groups = []
    for group, response in zip(call.request.groups, responses.values(), strict=True):
        found = {}
        if response.error is None:
            known = (
                _named(call, topic_id.rpartition("@")[0], index) for topic_id, index in sorted(response.partitions)
            )
            listed = _asked(call, group) or [listed_partition for listed_partition in known if listed_partition.uuid]
            found = {
                listed_partition: response.partitions.get(_place(call, listed_partition), ShareOffset(None))
                for listed_partition in listed
            }
        topics = by_topic(found, values_of, _TOPIC_FIELDS)
        groups.append({"group_id": group.group_id, "error_code": response.error, "topics": topics})
    call.respond(groups=groups)


@api(91, "AlterShareGroupOffsets", versions=(0, 0), records=[])
@needs_share_groups
def handle_alter_offsets(call: Call) -> None:
    """Set the start offsets of a group without members, which forgets all records that are in flight."""
    asked = {
        _named(call, topic.topic_name, partition.partition_index): partition.start_offset
        for topic in call.request.topics
        for partition in topic.partitions
    }
    results = {partition: (lookup_error(call, partition, "READ") or Refusal(None)).error for partition in asked}
    offsets = {
        _place(call, partition): max(messages.UNSET, offset)
        for partition, offset in asked.items()
        if not results[partition]
    }
    request = messages.AlterShareOffsetsRequest(call.request.group_id, offsets, call.principal)
    call.ask(request, _respond_altered, results)


def _respond_altered(call: Call, response: ShareOffsetsResponse, results: dict[Named, str | None]) -> None:
    call.respond(error_code=response.error, responses=[] if response.error else by_topic(results, None, _TOPIC_FIELDS))


@api(92, "DeleteShareGroupOffsets", versions=(0, 0), records=[])
@needs_share_groups
def handle_delete_offsets(call: Call) -> None:
    """Delete the state of whole topics, for a group without members."""
    topics = [_named(call, topic.topic_name, 0) for topic in call.request.topics]
    topic_ids = tuple(_place(call, topic)[0] for topic in topics if not lookup_error(call, topic, "READ"))
    request = messages.DeleteShareOffsetsRequest(call.request.group_id, topic_ids, call.principal)
    call.ask(request, _respond_deleted, topics)


def _respond_deleted(call: Call, response: ShareOffsetsResponse, topics: list[Named]) -> None:
    if response.error:
        call.respond(error_code=response.error)
        return
    results = []
    for topic in topics:
        had_state = any(topic_id == _place(call, topic)[0] for topic_id, _ in response.partitions)
        refusal = lookup_error(call, topic, "READ") or Refusal(None if had_state else errors.UNKNOWN_TOPIC_OR_PARTITION)
        results.append({"topic_name": topic.topic, "topic_id": topic.uuid, "error_code": refusal.error})
    call.respond(responses=results)
