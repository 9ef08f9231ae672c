"""Records it when a coordinator fails to fence a static member that was replaced (KIP-345).

Only FENCED_INSTANCE_ID stops the old member for good. After any other error it rejoins and takes the instance id back,
so two processes with one instance id keep evicting each other.
"""

from fencepost.model.broker.groups.classic.state import Group
from fencepost.model.kernel.connection import Reply
from fencepost.model.kernel.node import Node
from fencepost.model.protocol import errors


def observe_unfenced(
    node: Node, group: Group, request: str, member_id: str, instance_id: str | None, error: str | None, reply: Reply
) -> None:
    """Record a request from a replaced static member that did not get FENCED_INSTANCE_ID.

    error: the error that it got, or None if it was accepted. COORDINATOR_NOT_AVAILABLE is not recorded, because then
    the broker is no longer the coordinator.
    """
    holder = None if instance_id is None else group.static_members.get(instance_id)
    if holder not in (None, member_id) and error not in (errors.FENCED_INSTANCE_ID, errors.COORDINATOR_NOT_AVAILABLE):
        value = {
            "request": request,
            "from": reply.peer,
            "member": member_id,
            "instance": instance_id,
            "current_member_of_instance": holder,
        }
        node.observe(
            "request-accepted" if error is None else "request-fenced", key=group.group_id, value=value, error=error
        )
