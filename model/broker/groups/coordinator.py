"""The group coordinator: handles requests for the groups whose __consumer_offsets partition this broker leads.

`GroupLoader` loads the partitions, `GroupOffsets` handles offsets, and `GroupMembership` handles members and
generations. The broker has already authorised each request. A group is served only after its partition is loaded.
"""

from typing import Any

from fencepost.histories.group_partitions import OFFSETS_TOPIC
from fencepost.model.broker.coordinator_log import CoordinatorLog
from fencepost.model.broker.groups.classic.membership import GroupMembership
from fencepost.model.broker.groups.classic.state import Group, Member
from fencepost.model.broker.groups.description import described_group, listed_group
from fencepost.model.broker.groups.partition import GroupPartition
from fencepost.model.broker.groups.transactional_offsets import TransactionalOffsets
from fencepost.model.configuration.modelled import KafkaConfig
from fencepost.model.kernel.connection import Reply
from fencepost.model.kernel.node import Node
from fencepost.model.metadata.image import MetadataImage
from fencepost.model.protocol import errors
from fencepost.model.protocol.consumer_group import (
    CLASSIC,
    DescribeGroupRequest,
    DescribeGroupResponse,
    ListGroupsResponse,
)
from fencepost.model.protocol.group import (
    FindCoordinatorRequest,
    FindCoordinatorResponse,
    GroupHeartbeatRequest,
    GroupResponse,
    JoinGroupRequest,
    JoinGroupResponse,
    LeaveGroupRequest,
    SyncGroupRequest,
    SyncGroupResponse,
    partition_name,
)


class GroupCoordinator(TransactionalOffsets):
    """All groups that one broker coordinates. `image` is the broker's live image."""

    def __init__(
        self, node: Node, config: KafkaConfig, log: CoordinatorLog, image: MetadataImage
    ) -> None:
        super().__init__(node, config, log, image)
        self.membership = GroupMembership(node, config, self)

    def describe(self) -> dict[str, Any]:
        """The groups that are served here, as plain data."""
        return {
            group.group_id: {
                "state": group.state, "generation": group.generation, "members": list(group.members),
                "coordinator_epoch": shard.epoch,
                "offsets": {
                    partition_name(partition): value.offset
                    for (group_id, partition), value in shard.latest.items() if group_id == group.group_id},
            }
            for shard, group in self.served()
        }

    def served(self) -> list[tuple[GroupPartition, Group]]:
        """Return (offsets partition, group) for every loaded group."""
        return [(shard, group) for shard in self._shards.values() if shard.loaded for group in shard.groups.values()]

    def handle_find_coordinator(self, request: FindCoordinatorRequest, reply: Reply) -> None:
        """Handle FindCoordinator: answer with the leader of the group's partition in this broker's image."""
        topic_id = self._image.topics.get(OFFSETS_TOPIC, "")
        state = self._image.partitions.get((topic_id, self.partition_of(request.group)))
        if state is None or state.leader < 0:
            reply.send(FindCoordinatorResponse(errors.COORDINATOR_NOT_AVAILABLE))
        else:
            reply.send(FindCoordinatorResponse(None, state.leader))

    def handle_join_group(self, request: JoinGroupRequest, reply: Reply) -> None:
        shard, error = self.loaded_shard_of(request.group)
        if shard is None:
            reply.send(JoinGroupResponse(error))
        else:
            self.membership.join(shard, request, reply)

    def handle_sync_group(self, request: SyncGroupRequest, reply: Reply) -> None:
        """Handle SyncGroup. While the partition loads, the member is asked to rejoin."""
        shard, error = self.loaded_shard_of(request.group)
        if shard is None:
            loading = error == errors.COORDINATOR_LOAD_IN_PROGRESS
            reply.send(SyncGroupResponse(errors.REBALANCE_IN_PROGRESS if loading else error))
        else:
            self.membership.sync(shard, request, reply)

    def handle_heartbeat(self, request: GroupHeartbeatRequest, reply: Reply) -> None:
        """Handle Heartbeat. While the partition loads, every heartbeat succeeds."""
        shard, error = self.loaded_shard_of(request.group)
        if shard is None:
            reply.send(GroupResponse(None if error == errors.COORDINATOR_LOAD_IN_PROGRESS else error))
        else:
            self.membership.heartbeat(shard, request, reply)

    def handle_leave_group(self, request: LeaveGroupRequest, reply: Reply) -> None:
        shard, error = self.loaded_shard_of(request.group)
        if shard is None:
            reply.send(GroupResponse(error))
        else:
            self.membership.leave(shard, request, reply)

    def list_groups(self) -> ListGroupsResponse:
        """Return the groups that are served here, or an error while a partition loads."""
        if not all(shard.loaded for shard in self._shards.values()):
            return ListGroupsResponse(errors.COORDINATOR_LOAD_IN_PROGRESS)
        return ListGroupsResponse(None, tuple(listed_group(group) for _, group in self.served()))

    def handle_describe_group(self, request: DescribeGroupRequest, reply: Reply) -> None:
        shard, error = self.loaded_shard_of(request.group)
        group = None if shard is None or request.protocol != CLASSIC else shard.groups.get(request.group)
        reply.send(
            DescribeGroupResponse(error or errors.GROUP_ID_NOT_FOUND) if group is None else described_group(group))

    def on_loaded(self, shard: GroupPartition) -> None:
        self.membership.on_loaded(shard)
        super().on_loaded(shard)

    def on_unloaded(self, shard: GroupPartition) -> None:
        self.membership.on_unloaded(shard)
        super().on_unloaded(shard)

    def on_member_alive(self, shard: GroupPartition, group: Group, member: Member) -> None:
        self.membership.begin_session(shard, group, member)
