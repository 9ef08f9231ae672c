"""What a coordinator leaves behind when it does not fence a static member whose place another one has taken (KIP-345).

Only FENCED_INSTANCE_ID tells the old member to stop for good. One that hears anything else joins again and takes the
place back, so that two processes under one instance id throw each other out for ever.
"""

from fencepost.model.broker.group_state import Group
from fencepost.model.kernel.connection import Reply
from fencepost.model.kernel.node import Node
from fencepost.model.protocol import errors


def observe_unfenced(
    node: Node, group: Group, request: str, member_id: str, instance_id: str | None, error: str | None, reply: Reply
) -> None:
    """Tell of a request that was not answered FENCED_INSTANCE_ID though its instance is another member by now.

    error: how it is answered; None if it was let pass. A coordinator that is none any more (COORDINATOR_NOT_AVAILABLE)
    decides nothing.
    """
    holder = None if instance_id is None else group.static_members.get(instance_id)
    if holder not in (None, member_id) and error not in (errors.FENCED_INSTANCE_ID, errors.COORDINATOR_NOT_AVAILABLE):
        value = {
            "request": request, "from": reply.peer, "member": member_id, "instance": instance_id,
            "current_member_of_instance": holder}
        node.observe("request-accepted" if error is None else "request-fenced", key=group.group_id, value=value,
                     error=error)
