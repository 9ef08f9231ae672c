"""The evidence about a coordinator's groups: their generations, members, epochs and refusals."""

from collections.abc import Sequence
from typing import Any

from fencepost.histories.group_partitions import OFFSETS_TOPIC
from fencepost.model.broker.groups.classic_state import Group
from fencepost.model.broker.groups.consumer_records import CurrentAssignment
from fencepost.model.broker.groups.consumer_state import ConsumerGroup
from fencepost.model.broker.groups.partition import AnyGroup, GroupPartition
from fencepost.model.kernel.node import Node
from fencepost.model.protocol.consumer_group import CLASSIC, CONSUMER, ConsumerGroupHeartbeatRequest
from fencepost.model.protocol.group import OffsetCommitRequest, partition_name
from fencepost.model.protocol.transaction import TxnOffsetCommitRequest

_NOTHING = CurrentAssignment()


class GroupWitness:
    """Records what one broker's coordinator does with its groups. shard: always the group's partition."""

    def __init__(self, node: Node) -> None:
        self._node = node

    def generation(self, shard: GroupPartition, group: Group, replaced: Sequence[str]) -> None:
        """Record that a classic group has begun a generation. replaced: the members that have missed it."""
        value = {
            "members": {member.member_id: member.instance_id for member in group.members.values()},
            "leader": group.leader_id,
            "replaced": replaced,
        }
        self._of_generation("group-generation", shard, group, value)

    def assignment(self, shard: GroupPartition, group: Group) -> None:
        """Record that a classic group has become stable."""
        names = {name: list(map(partition_name, member.assignment)) for name, member in group.members.items()}
        self._of_generation("group-assignment", shard, group, {"assignment": names})

    def removal(
        self, shard: GroupPartition, group: AnyGroup, member_id: str, instance_id: str | None, why: str
    ) -> None:
        """Record that the member was removed, and so may no longer commit."""
        value = {"member": member_id, "instance": instance_id, "why": why}
        self._of_generation("group-member-removed", shard, group, value)

    def restoration(self, shard: GroupPartition, group: Group, successor: str, member_id: str) -> None:
        """Record that a static member has its place back, because its replacement could not be stored."""
        value = {"member": successor, "instance": group.members[member_id].instance_id, "why": "undone"}
        self._of_generation("group-member-removed", shard, group, value | {"restored": member_id})

    def _of_generation(self, f: str, shard: GroupPartition, group: AnyGroup, value: dict[str, Any]) -> None:
        generation = group.generation if isinstance(group, Group) else group.metadata.epoch
        self._node.observe(f, group.group_id, value, generation=generation, coordinator_epoch=shard.epoch)

    def expiry(
        self, shard: GroupPartition, group_id: str, member_id: str, timer: str, waited_us: int, timeout_us: int
    ) -> None:
        """Record that a member's timer, "session" or "rebalance", has expired."""
        value = {"member": member_id, "timer": timer, "waited_us": waited_us, "timeout_us": timeout_us}
        self._node.observe("group-member-expired", group_id, value | {"partition": _name_of(shard)})

    def consumer_group(
        self,
        shard: GroupPartition,
        group: ConsumerGroup,
        why: str,
        member_id: str | None,
        facts: dict[str, Any] | None = None,
    ) -> None:
        """Record the whole group, or these `group_facts`. member_id: the member whose request or timer changed it."""
        self._node.observe(
            "consumer-group-changed",
            key=group.group_id,
            value={"why": why, "member": member_id, "partition": _name_of(shard), **(facts or group_facts(group))},
            group_epoch=group.metadata.epoch,
            assignment_epoch=group.target_epoch.epoch,
            coordinator_epoch=shard.epoch,
        )

    def epoch_sent(self, shard: GroupPartition, group_id: str, member_id: str, epoch: int, end_offset: int) -> None:
        """Record that a member gets an epoch or an assignment that rests on the log up to that offset."""
        value = {"member": member_id, "partition": _name_of(shard), "end_offset": end_offset}
        self._node.observe("member-epoch-sent", group_id, value, member_epoch=epoch, coordinator_epoch=shard.epoch)

    def heartbeat_refusal(
        self, shard: GroupPartition, request: ConsumerGroupHeartbeatRequest, error: str | None, sender: int
    ) -> None:
        """Record that the group has refused a heartbeat of the consumer protocol."""
        group = shard.consumer_groups.get(request.group)
        owned = None if request.owned is None else list(map(partition_name, request.owned))
        self._node.observe(
            "member-refused",
            key=request.group,
            value={"member": request.member_id, "instance": request.instance_id, "owned": owned, "from": sender},
            error=error,
            member_epoch=request.member_epoch,
            current_member_epoch=-1 if group is None else group.generation_of(request.member_id),
            coordinator_epoch=shard.epoch,
        )

    def commit_refusal(
        self, shard: GroupPartition, request: OffsetCommitRequest | TxnOffsetCommitRequest, error: str
    ) -> None:
        """Record that the group has refused a commit."""
        group = shard.find_group(request.group)
        self._node.observe(
            "offset-commit-refused",
            key=request.group,
            error=error,
            value={"member": request.member_id, "instance": request.instance_id},
            generation=request.generation,
            current_generation=-1 if group is None else group.generation_of(request.member_id),
            coordinator_epoch=shard.epoch,
        )


def _name_of(shard: GroupPartition) -> str:
    return f"{OFFSETS_TOPIC}-{shard.index}"


def group_facts(group: ConsumerGroup) -> dict[str, Any]:
    """Return the group as plain data."""
    return {
        "state": group.state,
        "topics": {topic.name: [topic.topic_id, topic.partitions] for topic in group.metadata.topics},
        "members": {member: _member_facts(group, member) for member in sorted(group.members)},
        "held": {partition_name(partition): member for partition, member in sorted(group.held.items())},
    }


def _member_facts(group: ConsumerGroup, member_id: str) -> dict[str, Any]:
    member, current = group.members[member_id], group.current.get(member_id, _NOTHING)
    return {
        "epoch": current.epoch,
        "previous_epoch": current.previous_epoch,
        "state": current.state,
        "protocol": CLASSIC if member.classic else CONSUMER,
        "instance": member.instance_id,
        "topics": group.topics_of(member_id),
        "target": list(map(partition_name, group.target_of(member_id))),
        "assigned": list(map(partition_name, current.partitions)),
        "revoking": list(map(partition_name, dict(current.revoking))),
        **({"awaits_matches": True} if group.awaits_matches(member_id) else {}),
    }
