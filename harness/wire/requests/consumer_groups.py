"""ConsumerGroupHeartbeat (68) and ConsumerGroupDescribe (69): the consumer group protocol (KIP-848).

A call is one request at a simulated broker. Each handler translates it for the model's group coordinator, whose topic
ids have the form `name@...`, and `call.ask` passes the response to a `_respond` function. In `@api`, `records` lists
the operations that the history gets, and `errors` those that a fault may inject.
"""

from collections.abc import Iterator

from fencepost.harness.wire.broker.api import (
    MOVED,
    Described,
    Received,
    Sent,
    api,
)
from fencepost.harness.wire.broker.call import Call, Refusal
from fencepost.harness.wire.broker.shared import SharedContext
from fencepost.harness.wire.codec.reader import Message
from fencepost.harness.wire.codec.writer import Values
from fencepost.harness.wire.requests.acls import authorized_operations
from fencepost.harness.wire.requests.classic_groups import GROUP_ERRORS, assignments, joining
from fencepost.harness.wire.requests.group_administration import CLIENT_HOST
from fencepost.model.protocol import errors
from fencepost.model.protocol.consumer_group import (
    CONSUMER,
    ConsumerGroupHeartbeatRequest,
    ConsumerGroupHeartbeatResponse,
    DescribeGroupRequest,
    DescribeGroupResponse,
    TopicIdPartition,
)
from fencepost.model.protocol.group import indexes_by_topic


def _joins(request: Message, _: SharedContext) -> Iterator[Described]:
    """Describe a heartbeat for the history if it joins (epoch 0) or sends a subscription. A negative epoch leaves."""
    if request.member_epoch == 0 or (request.member_epoch > 0 and request.subscribed_topic_names):
        yield joining(request, request.subscribed_topic_names or (), None)


def _leaves(request: Message, _: SharedContext) -> list[Described]:
    return [(request.group_id, {})] if request.member_epoch < 0 else []


MEMBER_RECORDS = (Sent("app-leave", _leaves), Received("app-assignment", assignments))
HEARTBEAT_RECORDS = (Sent("app-join", _joins), *MEMBER_RECORDS)
HEARTBEAT_ERRORS = GROUP_ERRORS._replace(after=MOVED, abortable=(errors.FENCED_MEMBER_EPOCH,))


@api(
    68, "ConsumerGroupHeartbeat", versions=(0, 1), records=HEARTBEAT_RECORDS, needs_kraft=True, errors=HEARTBEAT_ERRORS
)
def handle_heartbeat(call: Call) -> None:
    """Join, leave, or report the member's state. From version 1 the client makes its member id (KIP-1082)."""
    request = call.request
    if (call.version >= 1 and not request.member_id) or request.rack_id == "":
        call.respond(error_code=errors.INVALID_REQUEST, error_message="the member id or the rack id is empty")
        return
    topics = request.topic_partitions
    owned = [(call.context.topic_id_of(topic.topic_id), index) for topic in topics or () for index in topic.partitions]
    heartbeat = ConsumerGroupHeartbeatRequest(
        group=request.group_id,
        member_id=request.member_id,
        member_epoch=request.member_epoch,
        instance_id=request.instance_id,
        rebalance_timeout_us=None if request.rebalance_timeout == -1 else max(0, request.rebalance_timeout) * 1000,
        topics=request.subscribed_topic_names,
        regex=request.get("subscribed_topic_regex"),
        assignor=request.server_assignor,
        owned=None if topics is None else tuple(owned),
        principal=call.principal,
        client_id=call.frame.header.client_id,
    )
    call.ask(heartbeat, respond_heartbeat)


def respond_heartbeat(call: Call, response: ConsumerGroupHeartbeatResponse) -> None:
    """Send the response to the heartbeat of a consumer group or a share group."""
    partitions = response.assignment
    # This triggers the faults that wait for a consumer to get partitions. `_assigned` is only for the history.
    call.points["assigned"] = [call.request.group_id] if partitions else []
    call.respond(
        error_code=response.error,
        member_id=response.member_id,
        member_epoch=response.member_epoch,
        heartbeat_interval=response.heartbeat_interval_us // 1000,
        assignment=None if partitions is None else assignment_values(call, partitions, with_names=False),
        _assigned=partitions and [(topic_id.rpartition("@")[0], index) for topic_id, index in partitions],
    )


def assignment_values(call: Call, partitions: tuple[TopicIdPartition, ...], with_names: bool = True) -> Values:
    """Return an assignment as responses have it."""
    topics = []
    for topic_id, indexes in indexes_by_topic(partitions).items():
        name = {"topic_name": topic_id.rpartition("@")[0]} if with_names else {}
        topics.append({"topic_id": call.context.uuid_of(topic_id), "partitions": indexes, **name})
    return {"topic_partitions": topics}


@api(69, "ConsumerGroupDescribe", versions=(0, 1), records=[], needs_kraft=True)
def handle_describe(call: Call) -> None:
    """Respond with the members of each group, and their current and target assignments."""
    requests = {
        group: DescribeGroupRequest(group, CONSUMER, call.principal) if group else Refusal(errors.INVALID_GROUP_ID)
        for group in call.request.group_ids
    }
    call.ask_all(requests, _respond_describe)


def _respond_describe(call: Call, responses: dict[str, DescribeGroupResponse]) -> None:
    call.respond(groups=[{"group_id": group, **_group(call, group, response)} for group, response in responses.items()])


def _group(call: Call, group: str, response: DescribeGroupResponse) -> Values:
    if response.error:
        return {"error_code": response.error}
    operations = authorized_operations(call, call.request.include_authorized_operations, "group", group)
    return {
        "group_state": response.state,
        "group_epoch": response.epoch,
        "assignment_epoch": response.assignment_epoch,
        "assignor_name": response.assignor,
        "authorized_operations": operations,
        "members": [
            {
                "member_id": member.member_id,
                "instance_id": member.instance_id,
                "member_epoch": member.member_epoch,
                "client_id": member.client_id,
                "client_host": CLIENT_HOST,
                "subscribed_topic_names": member.topics,
                "subscribed_topic_regex": member.regex,
                "member_type": int(member.protocol == CONSUMER),
                "assignment": assignment_values(call, member.assignment),
                "target_assignment": assignment_values(call, member.target),
            }
            for member in response.consumers
        ],
    }
