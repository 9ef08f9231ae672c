"""JoinGroup (11), Heartbeat (12), LeaveGroup (13) and SyncGroup (14): the classic group protocol."""

from collections.abc import Callable
from typing import Any

from fencepost.harness.wire.broker.call import PRINCIPAL, Call
from fencepost.harness.wire.codec.consumer_protocol import (
    Subscription,
    encoded_assignment,
    encoded_subscription,
    read_assignment,
    read_subscription,
)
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
)

#: The first versions of JoinGroup with MEMBER_ID_REQUIRED (KIP-394), and with `skip_assignment` (KIP-814).
_MEMBER_ID_VERSION, _SKIP_ASSIGNMENT_VERSION = 4, 9


def _ask(call: Call, request: Any, then: Callable[..., None]) -> None:
    if call.request.group_id:
        call.ask(request, then)
    else:
        call.respond(error_code=errors.INVALID_GROUP_ID)


def handle_join(call: Call) -> None:
    """Join a group. Version 0 has no rebalance timeout, and uses the session timeout for it."""
    request = call.request
    is_consumer = request.protocol_type == CONSUMER_PROTOCOL_TYPE and request.protocols
    subscription = read_subscription(request.protocols[0].metadata) if is_consumer else Subscription()
    _ask(
        call,
        JoinGroupRequest(
            request.group_id,
            request.member_id,
            request.get("group_instance_id"),
            request.session_timeout * 1000,
            max(0, request.get("rebalance_timeout", request.session_timeout)) * 1000,
            subscription.topics,
            PRINCIPAL,
            protocol_type=request.protocol_type,
            protocols=tuple((one.name, one.metadata) for one in request.protocols),
            owned=subscription.owned,
            requires_member_id=call.version >= _MEMBER_ID_VERSION,
            can_skip_assignment=call.version >= _SKIP_ASSIGNMENT_VERSION,
            client_id=call.frame.header.client_id,
        ),
        _respond_join,
    )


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


def handle_sync(call: Call) -> None:
    """Pass on the leader's assignments, and respond with the member's own."""
    request = call.request
    assignments = {one.member_id: read_assignment(one.assignment) for one in request.assignments}
    if "protocol_type" in vars(request) and None in (request.protocol_type, request.protocol_name):
        call.respond(error_code=errors.INCONSISTENT_GROUP_PROTOCOL)
        return
    _ask(
        call,
        SyncGroupRequest(
            request.group_id,
            request.member_id,
            request.get("group_instance_id"),
            request.generation_id,
            tuple((member_id, one.partitions) for member_id, one in assignments.items()),
            PRINCIPAL,
            opaque_assignments=tuple((one.member_id, one.assignment) for one in request.assignments),
            has_user_data=any(one.has_user_data for one in assignments.values()),
            protocol_type=request.get("protocol_type"),
            protocol_name=request.get("protocol_name"),
        ),
        _respond_sync,
    )


def _respond_sync(call: Call, response: SyncGroupResponse) -> None:
    assignment = response.opaque_assignment
    if assignment is None and response.assignment:
        assignment = encoded_assignment(response.assignment)
    call.respond(
        error_code=response.error,
        protocol_type=response.protocol_type,
        protocol_name=response.protocol_name,
        assignment=assignment,
        assigned=None if response.error else response.assignment,
    )


def handle_heartbeat(call: Call) -> None:
    """Renew a member's session."""
    request = call.request
    _ask(
        call,
        GroupHeartbeatRequest(
            request.group_id,
            request.member_id,
            request.get("group_instance_id"),
            request.generation_id,
            PRINCIPAL,
        ),
        _respond_heartbeat,
    )


def _respond_heartbeat(call: Call, response: GroupResponse) -> None:
    call.respond(error_code=response.error)


def handle_leave(call: Call) -> None:
    """Remove members from a group. Before version 3 there is one, and its error is that of the request."""
    request = call.request
    if not request.group_id:
        call.respond(error_code=errors.INVALID_GROUP_ID)
        return
    call.ask_all(
        {
            (position, member.member_id, member.get("group_instance_id")): LeaveGroupRequest(
                request.group_id, member.member_id, member.get("group_instance_id"), PRINCIPAL
            )
            for position, member in enumerate(request.get("members", (request,)))
        },
        _respond_leave,
    )


def _respond_leave(call: Call, responses: dict[tuple[int, str, str | None], GroupResponse]) -> None:
    of_members = () if call.request.get("members") is None else (errors.UNKNOWN_MEMBER_ID, errors.FENCED_INSTANCE_ID)
    error = next((one.error for one in responses.values() if one.error and one.error not in of_members), None)
    call.respond(
        error_code=error,
        members=[
            {"member_id": member_id, "group_instance_id": instance_id, "error_code": response.error}
            for (_, member_id, instance_id), response in responses.items()
            if error is None
        ],
    )
