"""Records the requests of a classic group's former members that its coordinator does not fence.

Only FENCED_INSTANCE_ID stops a replaced static member for good (KIP-345). After any other error it rejoins and takes
the instance id back, so two processes with one instance id keep evicting each other.
"""

from collections.abc import Callable
from functools import partial
from typing import Any

from fencepost.model.broker.groups.classic_state import EMPTY
from fencepost.model.broker.groups.partition import GroupPartition
from fencepost.model.kernel.node import Node
from fencepost.model.protocol import errors, group

_NAMES = {
    group.JoinGroupRequest: "JoinGroup",
    group.SyncGroupRequest: "SyncGroup",
    group.GroupHeartbeatRequest: "Heartbeat",
    group.LeaveGroupRequest: "LeaveGroup",
    group.OffsetCommitRequest: "OffsetCommit",
}
_ACCEPTED = None, errors.REBALANCE_IN_PROGRESS
#: The answers that only follow the check of the instance id.
_UNFENCED = *_ACCEPTED, errors.UNKNOWN_MEMBER_ID, errors.ILLEGAL_GENERATION, errors.UNKNOWN_SERVER_ERROR
#: Takes the error of a response, or None.
OnAnswer = Callable[[str | None], None]


def watch_former_member(node: Node, shard: GroupPartition | None, request: Any, sender: int) -> OnAnswer | None:
    """Return what must see the answer, if the group's present state calls for fencing this request."""
    if shard is None or type(request) not in _NAMES:
        return None
    classic = shard.groups.get(request.group)
    if classic is None or classic.state == EMPTY:
        return None
    value = {"request": _NAMES[type(request)], "from": sender}
    holder = classic.static_members.get(request.instance_id)
    if request.member_id and holder not in (None, request.member_id):
        value |= {"member": request.member_id, "instance": request.instance_id, "current_member_of_instance": holder}
        return partial(_record_replaced, node, request.group, value)
    needs_generation = isinstance(request, group.SyncGroupRequest | group.GroupHeartbeatRequest)
    if needs_generation and request.generation != classic.generation:
        value["local_generation"] = classic.generation
        return partial(_record_generation, node, request, value, shard.epoch)
    return None


def _record_replaced(node: Node, group_id: str, value: dict[str, Any], error: str | None) -> None:
    if error in _UNFENCED:
        node.observe("request-accepted" if error is None else "request-fenced", group_id, value, error)


def _record_generation(node: Node, request: Any, value: dict[str, Any], epoch: int, error: str | None) -> None:
    if error in _ACCEPTED:
        node.observe("request-accepted", request.group, value, generation=request.generation, coordinator_epoch=epoch)
