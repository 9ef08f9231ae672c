"""Handles JoinGroup, SyncGroup, Heartbeat and LeaveGroup (GroupCoordinator of 3.9, classic protocol).

A member that rejoins unchanged while the group is Stable or CompletingRebalance gets the current generation. A static
member that returns without its member id gets a new one, and the old id is fenced. In a stable group this is written to
the log, and changes neither the generation nor the assignment (KIP-345). As in Kafka, its changed subscription takes
effect at the next rebalance.

A new dynamic member may first ask for its id (KIP-394). A rebalance waits for it until it joins or its session ends.
"""

from dataclasses import replace

from fencepost.model.broker.groups.classic.rebalance import GroupLog, GroupRebalance
from fencepost.model.broker.groups.classic_state import (
    COMPLETING_REBALANCE,
    DEAD,
    EMPTY,
    PREPARING_REBALANCE,
    STABLE,
    Group,
    Member,
    elect_protocol,
)
from fencepost.model.broker.groups.partition import GroupPartition
from fencepost.model.broker.groups.records import GroupKey, GroupValue
from fencepost.model.configuration.modelled import KafkaConfig
from fencepost.model.kernel.connection import Reply
from fencepost.model.kernel.fencing_checks import fencing_check
from fencepost.model.kernel.node import Node
from fencepost.model.kernel.scheduler import cancel
from fencepost.model.protocol import errors
from fencepost.model.protocol.group import (
    GroupHeartbeatRequest,
    GroupResponse,
    JoinGroupRequest,
    JoinGroupResponse,
    LeaveGroupRequest,
    SyncGroupRequest,
    SyncGroupResponse,
)


class GroupMembership(GroupRebalance):
    """Handles the requests of members. Callers pass the group's offsets partition, which must be loaded."""

    def __init__(self, node: Node, config: KafkaConfig, log: GroupLog) -> None:
        super().__init__(node, config, log)
        self._stream = node.simulation.streams(f"group members {node.node_id}")

    def member_error(self, group: Group, member_id: str, instance_id: str | None) -> str | None:
        """Return the error if the sender is not a current member. The instance id is checked before the member id."""
        if instance_id is not None:
            holder = group.static_members.get(instance_id)
            if holder is None:
                return errors.UNKNOWN_MEMBER_ID
            if holder != member_id:
                return errors.FENCED_INSTANCE_ID
        return None if member_id in group.members else errors.UNKNOWN_MEMBER_ID

    def _refusal(self, group: Group, member_id: str, instance_id: str | None) -> str | None:
        """Return the error for a request whose sender is not a current member, or None.

        If a known bug lets an unknown member pass, it is UNKNOWN_SERVER_ERROR, because Kafka's handler would throw.
        """
        error = self.member_error(group, member_id, instance_id)
        return errors.UNKNOWN_SERVER_ERROR if error is None and member_id not in group.members else error

    @fencing_check
    def is_other_generation(self, group: Group, generation: int) -> bool:
        """Return whether the member has another generation than the group, and so must rejoin."""
        return generation != group.generation

    # --- JoinGroup ------------------------------------------------------------------------------------------------

    def join(self, shard: GroupPartition, request: JoinGroupRequest, reply: Reply) -> None:
        """Handle JoinGroup. The response has the current generation, or waits for the next one."""
        group = shard.groups.get(request.group)
        if group is None and request.member_id:
            reply.send(JoinGroupResponse(errors.UNKNOWN_MEMBER_ID))
        elif not (group := shard.classic_group(request.group)).supports(request.protocol_type, request.protocols):
            reply.send(JoinGroupResponse(errors.INCONSISTENT_GROUP_PROTOCOL))
        elif request.member_id in group.pending_members:
            cancel(group.pending_members.pop(request.member_id))
            self._join_as_new(shard, group, request.member_id, request, reply)
        elif request.member_id:
            self._join_again(shard, group, request, reply)
        elif request.requires_member_id and request.instance_id is None:
            member_id = self.new_member_id(request.client_id)
            group.pending_members[member_id] = self._node.schedule(
                request.session_timeout_us, self._remove_pending, shard, group, member_id
            )
            reply.send(JoinGroupResponse(errors.MEMBER_ID_REQUIRED, member_id=member_id))
        else:
            member_id = self.new_member_id(request.instance_id or request.client_id)
            self._join_as_new(shard, group, member_id, request, reply)

    def new_member_id(self, prefix: str) -> str:
        return f"{prefix or 'member'}-{self._stream.bits(48):012x}"

    def _remove_pending(self, shard: GroupPartition, group: Group, member_id: str) -> None:
        cancel(group.pending_members.pop(member_id))
        self.complete_join_if_all_joined(shard, group)

    def _join_as_new(
        self, shard: GroupPartition, group: Group, member_id: str, request: JoinGroupRequest, reply: Reply
    ) -> None:
        holder = None if request.instance_id is None else group.static_members.get(request.instance_id)
        member = Member(
            member_id,
            request.instance_id,
            request.session_timeout_us,
            request.rebalance_timeout_us,
            request.topics,
            (),
            request.protocols,
            request.client_id,
        )
        group.protocol_type = request.protocol_type
        if holder is not None:
            self._replace(shard, group, group.members[holder], member, request, reply)
            return
        if group.state == PREPARING_REBALANCE and group.initial_delay:
            group.new_member_added = True
        group.add(member)
        self._await_join(shard, group, member, reply)

    def _join_again(self, shard: GroupPartition, group: Group, request: JoinGroupRequest, reply: Reply) -> None:
        error = self._refusal(group, request.member_id, request.instance_id)
        if error is not None:
            reply.send(JoinGroupResponse(error))
            return
        member = group.members[request.member_id]
        if self.needs_no_rebalance(group, member, request):
            self.begin_session(shard, group, member)
            reply.send(self.join_response(shard, group, member))
            return
        member.topics, member.protocols = request.topics, request.protocols
        member.session_timeout_us = request.session_timeout_us
        member.rebalance_timeout_us = request.rebalance_timeout_us
        self._await_join(shard, group, member, reply)

    def needs_no_rebalance(self, group: Group, member: Member, request: JoinGroupRequest) -> bool:
        """Return whether a JoinGroup needs no rebalance: it is a retry, or comes from a follower of a stable group.

        If the leader rejoins a stable group, it wants a new assignment.
        """
        if member.topics != request.topics or member.protocols != request.protocols:
            return False
        if group.state == STABLE:
            return group.leader_id != member.member_id
        return group.state == COMPLETING_REBALANCE

    def _await_join(self, shard: GroupPartition, group: Group, member: Member, reply: Reply) -> None:
        if member.awaiting_join is not None:
            member.awaiting_join.discard()
        member.awaiting_join = reply
        self.begin_session(shard, group, member)
        self.prepare_rebalance(shard, group)
        self.complete_join_if_all_joined(shard, group)

    def _replace(
        self, shard: GroupPartition, group: Group, old: Member, new: Member, request: JoinGroupRequest, reply: Reply
    ) -> None:
        """Replace a static member with its new member id. A stable group rebalances only if its protocol changes."""
        new.assignment, new.opaque_assignment = old.assignment, old.opaque_assignment
        leader_before = group.leader_id
        write = None
        if group.state == STABLE and group.protocol_name == elect_protocol(
            (new if member is old else member).protocols for member in group.members.values()
        ):
            write = self._log.append(shard, [(GroupKey(group.group_id), self._with_replacement(group, old, new))])
            if write.refused:
                reply.send(JoinGroupResponse(write.error))
                return
        self.answer_join(old, JoinGroupResponse(errors.FENCED_INSTANCE_ID))
        self.answer_sync(old, SyncGroupResponse(errors.FENCED_INSTANCE_ID))
        group.replace_static_member(old, new)
        self._witness.removal(shard, group, old.member_id, old.instance_id, "replaced")
        if write is None:
            self._await_join(shard, group, new, reply)
            return
        new.awaiting_join = reply
        self.begin_session(shard, group, new)
        write.then(self._on_replacement_stored, shard, group, new, leader_before or "", request.can_skip_assignment)

    @staticmethod
    def _with_replacement(group: Group, old: Member, new: Member) -> GroupValue:
        members = tuple(
            (new if member is old else member).persisted(member.assignment, member.opaque_assignment)
            for member in group.members.values()
        )
        return GroupValue(
            group.generation,
            new.member_id if group.leader_id == old.member_id else group.leader_id,
            members,
            None,
            group.protocol_type,
            group.protocol_name,
            group.has_user_data,
        )

    def _on_replacement_stored(
        self,
        error: str | None,
        shard: GroupPartition,
        group: Group,
        member: Member,
        leader_before: str,
        can_skip_assignment: bool,
    ) -> None:
        """Answer the JoinGroup so that the member computes no assignment. An old client gets the old leader id."""
        if group.state == DEAD or group.members.get(member.member_id) is not member:
            return
        if member.awaiting_join is None:
            return  # A rebalance has answered it, and its session counts from then.
        self.begin_session(shard, group, member)
        response = self.join_response(shard, group, member)
        if error is not None:
            response = JoinGroupResponse(error)
        elif can_skip_assignment:
            response.skip_assignment = member.member_id == group.leader_id
        else:
            response = replace(response, leader_id=leader_before, members=(), member_metadata=())
        self.answer_join(member, response)

    # --- SyncGroup ------------------------------------------------------------------------------------------------

    def sync(self, shard: GroupPartition, request: SyncGroupRequest, reply: Reply) -> None:
        """Handle SyncGroup. The leader sends the assignment; the other members wait for it."""
        group = shard.groups.get(request.group)
        error = self._sync_error(group, request)
        if error is not None or group is None:
            reply.send(SyncGroupResponse(error))
            return
        member = group.members[request.member_id]
        self.begin_session(shard, group, member)
        if group.state == STABLE:
            reply.send(self.sync_response(group, member))
            return
        if member.awaiting_sync is not None:
            member.awaiting_sync.discard()
        member.awaiting_sync = reply
        if member.member_id == group.leader_id:
            self.store_assignment(
                shard,
                group,
                group.persisted(dict(request.assignments), dict(request.opaque_assignments), request.has_user_data),
            )

    def _sync_error(self, group: Group | None, request: SyncGroupRequest) -> str | None:
        if group is None:
            return errors.UNKNOWN_MEMBER_ID
        if group.state == DEAD:
            return errors.COORDINATOR_NOT_AVAILABLE
        error = self._refusal(group, request.member_id, request.instance_id)
        if error is not None:
            return error
        if self.is_other_generation(group, request.generation):
            return errors.ILLEGAL_GENERATION
        if request.protocol_type not in (None, group.protocol_type) or (
            request.protocol_name not in (None, group.protocol_name)
        ):
            return errors.INCONSISTENT_GROUP_PROTOCOL
        return errors.REBALANCE_IN_PROGRESS if group.state == PREPARING_REBALANCE else None

    # --- Heartbeat and LeaveGroup ---------------------------------------------------------------------------------

    def heartbeat(self, shard: GroupPartition, request: GroupHeartbeatRequest, reply: Reply) -> None:
        """Handle Heartbeat: renew the session, or answer that the member must rejoin."""
        group = shard.groups.get(request.group)
        error: str | None = errors.UNKNOWN_MEMBER_ID
        if group is not None and group.state != EMPTY:
            error = self._refusal(group, request.member_id, request.instance_id)
            if error is None and self.is_other_generation(group, request.generation):
                error = errors.ILLEGAL_GENERATION
            if error is None:
                self.begin_session(shard, group, group.members[request.member_id])
                error = errors.REBALANCE_IN_PROGRESS if group.state == PREPARING_REBALANCE else None
            if error in (None, errors.REBALANCE_IN_PROGRESS):
                group.members[request.member_id].heard_us = self._node.now_us
        self._log.answer_heartbeat(shard, error, reply)

    def leave(self, shard: GroupPartition, request: LeaveGroupRequest, reply: Reply) -> None:
        """Handle LeaveGroup. An admin request has only an instance id, and removes its current member (KIP-345)."""
        group = shard.groups.get(request.group)
        error: str | None = errors.UNKNOWN_MEMBER_ID
        if group is not None and request.member_id in group.pending_members:
            self._remove_pending(shard, group, request.member_id)
            error = None
        elif group is not None:
            member_id, instance_id = request.member_id, request.instance_id
            if member_id == "" and instance_id is not None:
                member_id = group.static_members.get(instance_id, "")
            error = self._refusal(group, member_id, instance_id)
            if error is None:
                self.remove_member(shard, group, group.members[member_id], "left")
        reply.send(GroupResponse(error))
