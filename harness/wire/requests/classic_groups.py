"""JoinGroup (11), Heartbeat (12), LeaveGroup (13) and SyncGroup (14): the classic group protocol.

A call is one request at a simulated broker. Each handler translates it for the model's group coordinator, and
`call.ask` passes the response to a `_respond` function. In `@api`, `records` lists the operations that the history
gets, and `errors` those that a fault may inject. A response field that begins with `_` serves only the history.
"""

from collections.abc import Callable, Iterable, Iterator
from typing import Any

from fencepost.harness.wire.broker.api import (
    GROUP_DENIED,
    MOVED,
    OF_COORDINATOR,
    Described,
    Errors,
    Received,
    Sent,
    api,
)
from fencepost.harness.wire.broker.call import Call
from fencepost.harness.wire.broker.shared import SharedContext
from fencepost.harness.wire.codec.consumer_protocol import (
    Subscription,
    encoded_assignment,
    encoded_subscription,
    read_assignment,
    read_subscription,
)
from fencepost.harness.wire.codec.reader import Message
from fencepost.harness.wire.codec.writer import Values
from fencepost.model.protocol import errors
from fencepost.model.protocol.group import (
    CONSUMER_PROTOCOL_TYPE,
    GroupHeartbeatRequest,
    GroupResponse,
    JoinGroupRequest,
    JoinGroupResponse,
    LeaveGroupRequest,
    SyncGroupRequest,
    SyncGroupResponse,
    partition_name,
)

#: The first versions of JoinGroup with MEMBER_ID_REQUIRED (KIP-394), and with `skip_assignment` (KIP-814).
_MEMBER_ID_VERSION, _SKIP_ASSIGNMENT_VERSION = 4, 9
GROUP_ERRORS = Errors(before=OF_COORDINATOR, final=GROUP_DENIED)
#: A coordinator that loads answers Heartbeat without an error, and SyncGroup with REBALANCE_IN_PROGRESS.
_MOVED = Errors(before=MOVED, abortable=(errors.REBALANCE_IN_PROGRESS, errors.ILLEGAL_GENERATION), final=GROUP_DENIED)


def _member(request: Message) -> tuple[str, str, str | None]:
    return request.group_id, request.member_id, request.get("group_instance_id")


def _ask(call: Call, request: Any, then: Callable[..., None]) -> None:
    if call.request.group_id:
        call.ask(request, then)
    else:
        call.respond(error_code=errors.INVALID_GROUP_ID)


def joining(request: Message, topics: Iterable[str], session_ms: int | None) -> Described:
    """Return the key and the value of the history's `app-join` event, for either group protocol."""
    timeouts = {"session_timeout_ms": session_ms, "rebalance_timeout_ms": request.get("rebalance_timeout", session_ms)}
    return request.group_id, {"topics": list(topics), **timeouts}


def _joins(request: Message, _: SharedContext) -> Iterator[Described]:
    if request.protocol_type == CONSUMER_PROTOCOL_TYPE and request.protocols:
        yield joining(request, read_subscription(request.protocols[0].metadata).topics, request.session_timeout)


def assignments(request: Message, response: Values) -> Iterator[Described]:
    """Describe a member's assignment for the history's `app-assignment` event, for either group protocol."""
    if response.get("_assigned") is not None:
        member = response.get("member_id") or request.member_id
        generation = response.get("member_epoch", request.get("generation_id"))
        partitions = list(map(partition_name, response["_assigned"]))
        yield request.group_id, {"member": member, "generation": generation, "partitions": partitions}


@api(11, "JoinGroup", versions=(0, 9), records=[Sent("app-join", _joins)], errors=GROUP_ERRORS)
def handle_join(call: Call) -> None:
    """Join a group. Version 0 has no rebalance timeout, and uses the session timeout for it."""
    request = call.request
    is_consumer = request.protocol_type == CONSUMER_PROTOCOL_TYPE and request.protocols
    subscription = read_subscription(request.protocols[0].metadata) if is_consumer else Subscription()
    join = JoinGroupRequest(
        *_member(request),
        request.session_timeout * 1000,
        max(0, request.get("rebalance_timeout", request.session_timeout)) * 1000,
        subscription.topics,
        call.principal,
        protocol_type=request.protocol_type,
        protocols=tuple((protocol.name, protocol.metadata) for protocol in request.protocols),
        owned=subscription.owned,
        requires_member_id=call.version >= _MEMBER_ID_VERSION,
        can_skip_assignment=call.version >= _SKIP_ASSIGNMENT_VERSION,
        client_id=call.frame.header.client_id,
    )
    _ask(call, join, _respond_join)


def _respond_join(call: Call, response: JoinGroupResponse) -> None:
    topics = dict(response.members)
    call.respond(
        error_code=response.error,
        generation_id=response.generation,
        protocol_type=response.protocol_type,
        protocol_name=response.protocol_name,
        leader=response.leader_id,
        skip_assignment=response.skip_assignment,
        member_id=response.member_id or call.request.member_id,
        members=[
            {
                "member_id": member_id,
                "group_instance_id": instance_id,
                "metadata": encoded_subscription(topics[member_id]) if metadata is None else metadata,
            }
            for member_id, instance_id, metadata in response.member_metadata
        ],
    )


@api(14, "SyncGroup", versions=(0, 5), records=[Received("app-assignment", assignments)], errors=_MOVED)
def handle_sync(call: Call) -> None:
    """Pass on the leader's assignments, and respond with the member's own."""
    request = call.request
    given = {assignment.member_id: read_assignment(assignment.assignment) for assignment in request.assignments}
    if "protocol_type" in vars(request) and None in (request.protocol_type, request.protocol_name):
        call.respond(error_code=errors.INCONSISTENT_GROUP_PROTOCOL)
        return
    sync = SyncGroupRequest(
        *_member(request),
        request.generation_id,
        tuple((member_id, assignment.partitions) for member_id, assignment in given.items()),
        call.principal,
        opaque_assignments=tuple((assignment.member_id, assignment.assignment) for assignment in request.assignments),
        has_user_data=any(assignment.has_user_data for assignment in given.values()),
        protocol_type=request.get("protocol_type"),
        protocol_name=request.get("protocol_name"),
    )
    _ask(call, sync, _respond_sync)


def _respond_sync(call: Call, response: SyncGroupResponse) -> None:
    assignment = response.opaque_assignment
    if assignment is None and response.assignment:
        assignment = encoded_assignment(response.assignment)
    if response.assignment and not response.error:
        # This triggers the faults that wait for a consumer to get partitions.
        call.points["assigned"] = [call.request.group_id]
    call.respond(
        error_code=response.error,
        protocol_type=response.protocol_type,
        protocol_name=response.protocol_name,
        assignment=assignment,
        _assigned=None if response.error else response.assignment,
    )


@api(12, "Heartbeat", versions=(0, 4), records=[], errors=_MOVED)
def handle_heartbeat(call: Call) -> None:
    """Renew a member's session."""
    heartbeat = GroupHeartbeatRequest(*_member(call.request), call.request.generation_id, call.principal)
    _ask(call, heartbeat, _respond_heartbeat)


def _respond_heartbeat(call: Call, response: GroupResponse) -> None:
    call.respond(error_code=response.error)


@api(
    13,
    "LeaveGroup",
    versions=(0, 5),
    records=[Sent("app-leave", lambda request, _: [(request.group_id, {})])],
    errors=GROUP_ERRORS,
)
def handle_leave(call: Call) -> None:
    """Remove members from a group. Before version 3 there is one, and its error is that of the request."""
    request = call.request
    if not request.group_id:
        call.respond(error_code=errors.INVALID_GROUP_ID)
        return
    members = [(member.member_id, member.get("group_instance_id")) for member in request.get("members", (request,))]
    leaves = [LeaveGroupRequest(request.group_id, *member, call.principal) for member in members]
    call.ask_all(dict(enumerate(leaves)), _respond_leave, members)


def _respond_leave(call: Call, responses: dict[int, GroupResponse], members: list[tuple[str, str | None]]) -> None:
    # From version 3 these errors belong to single members. Any other fails the whole request.
    of_members = () if call.request.get("members") is None else (errors.UNKNOWN_MEMBER_ID, errors.FENCED_INSTANCE_ID)
    error = next(
        (response.error for response in responses.values() if response.error and response.error not in of_members), None
    )
    results = [
        {"member_id": member_id, "group_instance_id": instance_id, "error_code": responses[position].error}
        for position, (member_id, instance_id) in enumerate(members)
    ]
    call.respond(error_code=error, members=[] if error else results)
