"""DescribeGroups (15), ListGroups (16) and DeleteGroups (42).

A call is one request at a simulated broker. Each handler asks the model's group coordinator with `call.ask_all` or
`call.ask_now`, and translates its responses. `records` lists what the history gets of a request.
"""

from fencepost.harness.wire.broker.api import Change, api
from fencepost.harness.wire.broker.call import Call
from fencepost.harness.wire.codec.writer import Values
from fencepost.harness.wire.requests.acls import authorized_operations
from fencepost.model.client.classification import GROUP_DELETION
from fencepost.model.protocol import errors
from fencepost.model.protocol.consumer_group import (
    CLASSIC,
    DescribeGroupRequest,
    DescribeGroupResponse,
    ListGroupsRequest,
    ListGroupsResponse,
)
from fencepost.model.protocol.group import DeleteGroupRequest, DeletionResponse
from fencepost.model.protocol.share_group import DeleteShareOffsetsRequest

#: The simulation does not know the real address of a client.
CLIENT_HOST = "/127.0.0.1"
#: Before this version a missing group has the state Dead and no error (KIP-1043).
_NOT_FOUND_VERSION = 6


@api(15, "DescribeGroups", versions=(0, 6), records=[])
def handle_describe(call: Call) -> None:
    """Respond with the state and the members of each classic group."""
    requests = {group: DescribeGroupRequest(group, CLASSIC, call.principal) for group in call.request.groups}
    call.ask_all(requests, _respond_describe)


def _respond_describe(call: Call, responses: dict[str, DescribeGroupResponse]) -> None:
    call.respond(groups=[{"group_id": group, **_group(call, group, response)} for group, response in responses.items()])


def _group(call: Call, group: str, response: DescribeGroupResponse) -> Values:
    operations = authorized_operations(call, call.request.get("include_authorized_operations", False), "group", group)
    if response.error == errors.GROUP_ID_NOT_FOUND and call.version < _NOT_FOUND_VERSION:
        return {"group_state": "Dead", "authorized_operations": operations}
    if response.error == errors.GROUP_ID_NOT_FOUND:
        return {"group_state": "Dead", "error_code": response.error, "error_message": f"Group {group:.200} not found."}
    if response.error is not None:
        return {"error_code": response.error}
    return {
        "group_state": response.state,
        "protocol_type": response.protocol_type,
        "protocol_data": response.assignor,
        "authorized_operations": operations,
        "members": [
            {
                "member_id": member.member_id,
                "group_instance_id": member.instance_id,
                "client_id": member.client_id,
                "client_host": CLIENT_HOST,
                "member_metadata": member.metadata,
                "member_assignment": member.opaque_assignment,
            }
            for member in response.members
        ],
    }


@api(16, "ListGroups", versions=(0, 5), records=[])
def handle_list(call: Call) -> None:
    """Respond with this broker's groups that have one of the given states and types."""
    response: ListGroupsResponse = call.ask_now(ListGroupsRequest(call.principal))
    states = [word.strip().lower() for word in call.request.get("states_filter", ())]
    types = [word.strip().lower() for word in call.request.get("types_filter", ())]
    groups = [
        {
            "group_id": group.group,
            "protocol_type": group.protocol_type,
            "group_state": group.state,
            "group_type": group.protocol,
        }
        for group in response.groups
        if (not states or group.state.lower() in states) and (not types or group.protocol in types)
    ]
    call.respond(error_code=response.error, groups=groups)


_DELETION = Change("delete-group", lambda request: (request.group, {}), GROUP_DELETION)


@api(42, "DeleteGroups", versions=(0, 2), records=[_DELETION])
def handle_delete(call: Call) -> None:
    """Delete each group that has no members, with its offsets."""
    requests = {group: _deletion_of(call, group) for group in call.request.groups_names}
    call.ask_all(requests, _respond_delete)


def _deletion_of(call: Call, group: str) -> DeleteGroupRequest | DeleteShareOffsetsRequest:
    shard, _ = call.broker.coordinator.loaded_shard_of(group, is_share_group=True)
    if shard is not None and group in shard.share_groups:
        return DeleteShareOffsetsRequest(group, None, call.principal)
    return DeleteGroupRequest(group, call.principal)


def _respond_delete(call: Call, responses: dict[str, DeletionResponse]) -> None:
    call.respond(results=[{"group_id": group, "error_code": response.error} for group, response in responses.items()])
