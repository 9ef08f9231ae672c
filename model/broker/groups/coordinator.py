"""The group coordinator: handles requests for the groups whose __consumer_offsets partition this broker leads.

`GroupLoader` loads the partitions, `GroupOffsets` handles offsets, `GroupMembership` handles classic groups, and
`ConsumerGroups` those of the consumer protocol. The broker has already authorised each request. A group is served only
after its partition is loaded.
"""

from fencepost.model.broker.coordinator_log import CoordinatorLog
from fencepost.model.broker.groups.classic.membership import GroupMembership
from fencepost.model.broker.groups.classic_state import Group
from fencepost.model.broker.groups.consumer.groups import ConsumerGroups
from fencepost.model.broker.groups.consumer_records import ConsumerKey
from fencepost.model.broker.groups.description import described_consumer_group, described_group, listed_group
from fencepost.model.broker.groups.partition import AnyGroup, GroupPartition
from fencepost.model.broker.groups.transactional_offsets import TransactionalOffsets
from fencepost.model.configuration.modelled import KafkaConfig
from fencepost.model.kernel.composition import Composer
from fencepost.model.kernel.connection import Reply
from fencepost.model.kernel.node import Node
from fencepost.model.metadata.image import MetadataImage
from fencepost.model.protocol import errors
from fencepost.model.protocol import group as messages
from fencepost.model.protocol.consumer_group import (
    CLASSIC,
    ConsumerGroupHeartbeatRequest,
    ConsumerGroupHeartbeatResponse,
    DescribeGroupRequest,
    DescribeGroupResponse,
    ListedGroup,
    ListGroupsResponse,
)


class GroupCoordinator(TransactionalOffsets):
    """All groups that one broker coordinates. `image` is the broker's live image."""

    def __init__(
        self, node: Node, config: KafkaConfig, log: CoordinatorLog, image: MetadataImage, composer: Composer
    ) -> None:
        super().__init__(node, config, log, image)
        self.membership = composer(GroupMembership)(node, config, self)
        self.consumer_groups = composer(ConsumerGroups)(node, config, image, self, self.membership)
        self.load_listeners = []

    def handle_join_group(self, request: messages.JoinGroupRequest, reply: Reply) -> None:
        shard, error = self.loaded_shard_of(request.group)
        low_us, high_us = self._config.group_min_session_timeout_us, self._config.group_max_session_timeout_us
        if shard is None:
            is_share_group = error == errors.GROUP_ID_NOT_FOUND
            reply.send(messages.JoinGroupResponse(errors.INCONSISTENT_GROUP_PROTOCOL if is_share_group else error))
        elif not low_us <= request.session_timeout_us <= high_us:
            reply.send(messages.JoinGroupResponse(errors.INVALID_SESSION_TIMEOUT))
        elif request.group in shard.consumer_groups:
            self.consumer_groups.join(shard, shard.consumer_groups[request.group], request, reply)
        else:
            self.membership.join(shard, request, reply)

    def handle_sync_group(self, request: messages.SyncGroupRequest, reply: Reply) -> None:
        """Handle SyncGroup. While the partition loads, the member is asked to rejoin."""
        shard, error = self.loaded_shard_of(request.group)
        if shard is None:
            loading = error == errors.COORDINATOR_LOAD_IN_PROGRESS
            reply.send(messages.SyncGroupResponse(errors.REBALANCE_IN_PROGRESS if loading else error))
        elif request.group in shard.consumer_groups:
            self.consumer_groups.sync(shard, shard.consumer_groups[request.group], request, reply)
        else:
            self.membership.sync(shard, request, reply)

    def handle_heartbeat(self, request: messages.GroupHeartbeatRequest, reply: Reply) -> None:
        """Handle Heartbeat. While the partition loads, every heartbeat succeeds."""
        shard, error = self.loaded_shard_of(request.group)
        if shard is None:
            reply.send(messages.GroupResponse(None if error == errors.COORDINATOR_LOAD_IN_PROGRESS else error))
        elif request.group in shard.consumer_groups:
            self.consumer_groups.heartbeat(shard, shard.consumer_groups[request.group], request, reply)
        else:
            self.membership.heartbeat(shard, request, reply)

    def handle_leave_group(self, request: messages.LeaveGroupRequest, reply: Reply) -> None:
        shard, error = self.loaded_shard_of(request.group)
        if shard is None:
            reply.send(messages.GroupResponse(error))
        elif request.group in shard.consumer_groups:
            self.consumer_groups.leave(shard, shard.consumer_groups[request.group], request, reply)
        else:
            self.membership.leave(shard, request, reply)

    def handle_consumer_group_heartbeat(self, request: ConsumerGroupHeartbeatRequest, reply: Reply) -> None:
        shard, error = self.loaded_shard_of(request.group)
        error = self.consumer_groups.request_error(request) or error
        if shard is None or error is not None:
            reply.send(ConsumerGroupHeartbeatResponse(error))
        else:
            self.consumer_groups.handle_heartbeat(shard, request, reply)

    def list_groups(self) -> ListGroupsResponse:
        """Return the groups that are served here, or an error while a partition loads."""
        if not all(shard.loaded for shard in self._shards.values()):
            return ListGroupsResponse(errors.COORDINATOR_LOAD_IN_PROGRESS)
        listed = [listed_group(group) for _, group in self.served()]
        for shard in self._shards.values():
            listed += [ListedGroup(name, "share", "share", group.state) for name, group in shard.share_groups.items()]
        return ListGroupsResponse(None, tuple(listed))

    def handle_describe_group(self, request: DescribeGroupRequest, reply: Reply) -> None:
        shard, error = self.loaded_shard_of(request.group)
        group = None if shard is None else shard.find_group(request.group)
        if group is None or isinstance(group, Group) != (request.protocol == CLASSIC):
            reply.send(DescribeGroupResponse(error or errors.GROUP_ID_NOT_FOUND))
        elif isinstance(group, Group):
            reply.send(described_group(group))
        else:
            reply.send(described_consumer_group(group, self.consumer_groups.assignor_of(group)))

    def replay_consumer_record(self, shard: GroupPartition, key: ConsumerKey, value: object) -> None:
        self.consumer_groups.replay(shard, key, value)

    def on_loaded(self, shard: GroupPartition) -> None:
        self.membership.on_loaded(shard)
        self.consumer_groups.on_loaded(shard)
        for listener in self.load_listeners:
            listener(shard)
        super().on_loaded(shard)

    def on_unloaded(self, shard: GroupPartition) -> None:
        self.membership.on_unloaded(shard)
        self.consumer_groups.on_unloaded(shard)
        super().on_unloaded(shard)

    def on_member_alive(self, shard: GroupPartition, group: AnyGroup, member_id: str) -> None:
        """Renew the session of a classic group's member, which has just committed."""
        if isinstance(group, Group) and member_id in group.members:
            self.membership.begin_session(shard, group, group.members[member_id])
