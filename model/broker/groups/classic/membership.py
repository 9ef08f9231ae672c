"""Handles JoinGroup, SyncGroup, Heartbeat and LeaveGroup (GroupCoordinator of 3.9, classic protocol).

A member that rejoins unchanged while the group is Stable or CompletingRebalance gets the current generation. A static
member that returns without its member id gets a new one, and the old id is fenced. In a stable group this is written to
the log, and changes neither the generation nor the assignment (KIP-345). As in Kafka, its changed subscription takes
effect at the next rebalance.

Not modelled: the round trip that gives a dynamic member its id before it joins (KIP-394). If a JoinGroup response is
lost, the member stays in the group until its session expires.
"""

from fencepost.model.broker.groups.classic.instance_fencing import observe_unfenced
from fencepost.model.broker.groups.classic.rebalance import GroupLog, GroupRebalance
from fencepost.model.broker.groups.classic.state import (
    COMPLETING_REBALANCE,
    DEAD,
    EMPTY,
    PREPARING_REBALANCE,
    STABLE,
    Group,
    Member,
)
from fencepost.model.broker.groups.partition import GroupPartition
from fencepost.model.broker.groups.records import GroupKey, GroupValue
from fencepost.model.configuration.modelled import KafkaConfig
from fencepost.model.kernel.connection import Reply
from fencepost.model.kernel.node import Node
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

    def _refusal(
        self, group: Group, request: str, member_id: str, instance_id: str | None, reply: Reply
    ) -> str | None:
        """Return `member_error`. If a bug lets an unknown member pass, the handler fails, as in Kafka."""
        error = self.member_error(group, member_id, instance_id)
        observe_unfenced(self._node, group, request, member_id, instance_id, error, reply)
        return errors.UNKNOWN_SERVER_ERROR if error is None and member_id not in group.members else error

    def is_other_generation(self, group: Group, generation: int) -> bool:
        """Return whether the member has another generation than the group, and so must rejoin."""
        return generation != group.generation

    # --- JoinGroup ------------------------------------------------------------------------------------------------

    def join(self, shard: GroupPartition, request: JoinGroupRequest, reply: Reply) -> None:
        """Handle JoinGroup. The response has the current generation, or waits for the next one."""
        low_us, high_us = self._config.group_min_session_timeout_us, self._config.group_max_session_timeout_us
        group = shard.groups.get(request.group)
        if not low_us <= request.session_timeout_us <= high_us:
            reply.send(JoinGroupResponse(errors.INVALID_SESSION_TIMEOUT))
        elif request.member_id == "":
            self._join_as_new(shard, shard.group(request.group), request, reply)
        elif group is None:
            reply.send(JoinGroupResponse(errors.UNKNOWN_MEMBER_ID))
        else:
            self._join_again(shard, group, request, reply)

    def _join_as_new(self, shard: GroupPartition, group: Group, request: JoinGroupRequest, reply: Reply) -> None:
        holder = None if request.instance_id is None else group.static_members.get(request.instance_id)
        member = Member(
            f"{request.instance_id or 'member'}-{self._stream.bits(48):012x}", request.instance_id,
            request.session_timeout_us, request.rebalance_timeout_us, request.topics)
        if holder is not None:
            self._replace(shard, group, group.members[holder], member, reply)
            return
        if group.state == PREPARING_REBALANCE and group.initial_delay:
            group.new_member_added = True
        group.add(member)
        self._await_join(shard, group, member, reply)

    def _join_again(self, shard: GroupPartition, group: Group, request: JoinGroupRequest, reply: Reply) -> None:
        error = self._refusal(group, "JoinGroup", request.member_id, request.instance_id, reply)
        if error is not None:
            reply.send(JoinGroupResponse(error))
            return
        member = group.members[request.member_id]
        if self.needs_no_rebalance(group, member, request):
            self.begin_session(shard, group, member)
            reply.send(self.join_response(shard, group, member))
            return
        member.topics = request.topics
        member.session_timeout_us = request.session_timeout_us
        member.rebalance_timeout_us = request.rebalance_timeout_us
        self._await_join(shard, group, member, reply)

    def needs_no_rebalance(self, group: Group, member: Member, request: JoinGroupRequest) -> bool:
        """Return whether a JoinGroup needs no rebalance: it is a retry, or comes from a follower of a stable group.

        If the leader rejoins a stable group, it wants a new assignment.
        """
        if member.topics != request.topics:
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

    def _replace(self, shard: GroupPartition, group: Group, old: Member, new: Member, reply: Reply) -> None:
        """Replace a static member with its new member id."""
        new.assignment = old.assignment
        leader_before = group.leader_id
        write = None
        if group.state == STABLE:
            write = self._log.append(shard, [(GroupKey(group.group_id), self._with_replacement(group, old, new))])
            if write.refused:
                reply.send(JoinGroupResponse(write.error))
                return
        self.answer_join(old, JoinGroupResponse(errors.FENCED_INSTANCE_ID))
        self.answer_sync(old, SyncGroupResponse(errors.FENCED_INSTANCE_ID))
        group.replace_static_member(old, new)
        self.observe_removal(shard, group, old, "replaced")
        if write is None:
            self._await_join(shard, group, new, reply)
            return
        new.awaiting_join = reply
        self.begin_session(shard, group, new)
        write.then(self._on_replacement_stored, shard, group, new, leader_before or "")

    @staticmethod
    def _with_replacement(group: Group, old: Member, new: Member) -> GroupValue:
        members = tuple(
            (new if member is old else member).persisted(member.assignment) for member in group.members.values())
        return GroupValue(
            group.generation, new.member_id if group.leader_id == old.member_id else group.leader_id, members)

    def _on_replacement_stored(
        self, error: str | None, shard: GroupPartition, group: Group, member: Member, leader_before: str
    ) -> None:
        """Answer the JoinGroup. It names the old leader id, so that the member does not compute a new assignment."""
        if group.state != DEAD and group.members.get(member.member_id) is member:
            self.begin_session(shard, group, member)
            self.answer_join(member, JoinGroupResponse(error) if error is not None else JoinGroupResponse(
                None, group.generation, member.member_id, leader_before, (), shard.epoch))

    # --- SyncGroup ------------------------------------------------------------------------------------------------

    def sync(self, shard: GroupPartition, request: SyncGroupRequest, reply: Reply) -> None:
        """Handle SyncGroup. The leader sends the assignment; the other members wait for it."""
        group = shard.groups.get(request.group)
        error = self._sync_error(group, request, reply)
        if error is not None or group is None:
            reply.send(SyncGroupResponse(error))
            return
        member = group.members[request.member_id]
        self.begin_session(shard, group, member)
        self._observe_other_generation(shard, group, "SyncGroup", request.generation, reply)
        if group.state == STABLE:
            reply.send(SyncGroupResponse(None, member.assignment))
            return
        if member.awaiting_sync is not None:
            member.awaiting_sync.discard()
        member.awaiting_sync = reply
        if member.member_id == group.leader_id:
            self.store_assignment(shard, group, group.persisted(dict(request.assignments)))

    def _sync_error(self, group: Group | None, request: SyncGroupRequest, reply: Reply) -> str | None:
        if group is None:
            return errors.UNKNOWN_MEMBER_ID
        if group.state == DEAD:
            return errors.COORDINATOR_NOT_AVAILABLE
        error = self._refusal(group, "SyncGroup", request.member_id, request.instance_id, reply)
        if error is not None:
            return error
        if self.is_other_generation(group, request.generation):
            return errors.ILLEGAL_GENERATION
        return errors.REBALANCE_IN_PROGRESS if group.state == PREPARING_REBALANCE else None

    # --- Heartbeat and LeaveGroup ---------------------------------------------------------------------------------

    def heartbeat(self, shard: GroupPartition, request: GroupHeartbeatRequest, reply: Reply) -> None:
        """Handle Heartbeat: renew the session, or answer that the member must rejoin."""
        group = shard.groups.get(request.group)
        error: str | None = errors.UNKNOWN_MEMBER_ID
        if group is not None and group.state != EMPTY:
            error = self._refusal(group, "Heartbeat", request.member_id, request.instance_id, reply)
            if error is None and self.is_other_generation(group, request.generation):
                error = errors.ILLEGAL_GENERATION
            if error is None:
                self.begin_session(shard, group, group.members[request.member_id])
                self._observe_other_generation(shard, group, "Heartbeat", request.generation, reply)
                error = errors.REBALANCE_IN_PROGRESS if group.state == PREPARING_REBALANCE else None
            if error in (None, errors.REBALANCE_IN_PROGRESS):
                group.members[request.member_id].heard_us = self._node.now_us
        reply.send(GroupResponse(error))

    def leave(self, shard: GroupPartition, request: LeaveGroupRequest, reply: Reply) -> None:
        """Handle LeaveGroup. An admin request has only an instance id, and removes its current member (KIP-345)."""
        group = shard.groups.get(request.group)
        error: str | None = errors.UNKNOWN_MEMBER_ID
        if group is not None:
            member_id, instance_id = request.member_id, request.instance_id
            if member_id == "" and instance_id is not None:
                member_id = group.static_members.get(instance_id, "")
            error = self._refusal(group, "LeaveGroup", member_id, instance_id, reply)
            if error is None:
                self.remove_member(shard, group, group.members[member_id], "left")
        reply.send(GroupResponse(error))

    def _observe_other_generation(
        self, shard: GroupPartition, group: Group, request: str, generation: int, reply: Reply
    ) -> None:
        """Record it if a request with a wrong generation was accepted."""
        if generation != group.generation:
            value = {"request": request, "from": reply.peer, "local_generation": group.generation}
            self._node.observe(
                "request-accepted", key=group.group_id, value=value, generation=generation,
                coordinator_epoch=shard.epoch)
