"""Rebalances and member sessions of a group (GroupCoordinator of 3.9).

The first members of an empty group wait for group.initial.rebalance.delay.ms; new members extend the wait. Any other
rebalance ends when all members have rejoined, or after the longest of their rebalance timeouts. Dynamic members that
have not rejoined are then removed; static ones stay until their session expires. If only such static members are left,
the group keeps waiting. A generation is persisted only with its assignment, so its number can repeat after a failover.

Not modelled: the longer session of a new member (a member that waits for JoinGroup or SyncGroup counts as alive), and
the timeout for members that never send SyncGroup (their session still expires).
"""

from typing import Protocol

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
from fencepost.model.broker.groups.group_witness import GroupWitness
from fencepost.model.broker.groups.partition import GroupPartition, KeyValue, Write
from fencepost.model.broker.groups.records import GroupKey, GroupValue
from fencepost.model.configuration.modelled import KafkaConfig
from fencepost.model.kernel.connection import Reply
from fencepost.model.kernel.node import Node
from fencepost.model.kernel.scheduler import cancel
from fencepost.model.protocol import errors
from fencepost.model.protocol.group import JoinGroupResponse, SyncGroupResponse


class GroupLog(Protocol):
    """Where a group's metadata is written."""

    def append(self, shard: GroupPartition, records: list[KeyValue]) -> Write:
        """Append in the coordinator's epoch."""

    def answer_heartbeat(self, shard: GroupPartition, error: str | None, reply: Reply) -> None:
        """Answer a classic heartbeat, which may have to wait for earlier writes."""


class GroupRebalance:
    """Runs the rebalances of the groups in loaded partitions."""

    def __init__(self, node: Node, config: KafkaConfig, log: GroupLog) -> None:
        self._node = node
        self._config = config
        self._log = log
        self._witness = GroupWitness(node)

    # --- sessions -------------------------------------------------------------------------------------------------

    def begin_session(self, shard: GroupPartition, group: Group, member: Member) -> None:
        """Start or renew the member's session. The member is removed when the session times out."""
        member.deadline_us = self._node.now_us + member.session_timeout_us
        if member.timer is None:
            member.timer = self._node.schedule(member.session_timeout_us, self._check_session, shard, group, member)

    def _check_session(self, shard: GroupPartition, group: Group, member: Member) -> None:
        member.timer = None
        if group.state == DEAD or group.members.get(member.member_id) is not member:
            return
        if self.is_awaiting_response(member):
            member.deadline_us = self._node.now_us + member.session_timeout_us
        left_us = member.deadline_us - self._node.now_us
        if left_us > 0:
            member.timer = self._node.schedule(left_us, self._check_session, shard, group, member)
        else:
            silent_us = self._node.now_us - member.heard_us
            self._witness.expiry(
                shard, group.group_id, member.member_id, "session", silent_us, member.session_timeout_us
            )
            self.remove_member(shard, group, member, "session-timeout")

    def is_awaiting_response(self, member: Member) -> bool:
        """Return whether the member waits for a JoinGroup or SyncGroup response; it needs no heartbeats then."""
        return member.awaiting_join is not None or member.awaiting_sync is not None

    def remove_member(self, shard: GroupPartition, group: Group, member: Member, why: str) -> None:
        """Remove a member that left or timed out, and rebalance the group."""
        self.answer_join(member, JoinGroupResponse(errors.UNKNOWN_MEMBER_ID))
        self.answer_sync(member, SyncGroupResponse(errors.UNKNOWN_MEMBER_ID))
        group.remove(member)
        self._witness.removal(shard, group, member.member_id, member.instance_id, why)
        if group.state == PREPARING_REBALANCE:
            self.complete_join_if_all_joined(shard, group)
        else:
            self.prepare_rebalance(shard, group)

    # --- answering ------------------------------------------------------------------------------------------------

    @staticmethod
    def answer_join(member: Member, response: JoinGroupResponse) -> None:
        """Answer the member's JoinGroup, if it waits for one."""
        reply, member.awaiting_join = member.awaiting_join, None
        if reply is not None:
            reply.send(response)

    @staticmethod
    def answer_sync(member: Member, response: SyncGroupResponse) -> None:
        """Answer the member's SyncGroup, if it waits for one."""
        reply, member.awaiting_sync = member.awaiting_sync, None
        if reply is not None:
            reply.send(response)

    # --- from one generation to the next --------------------------------------------------------------------------

    def prepare_rebalance(self, shard: GroupPartition, group: Group) -> None:
        """Start a rebalance, unless one has already started."""
        if group.state in (PREPARING_REBALANCE, DEAD):
            return
        if group.state == COMPLETING_REBALANCE:
            self.reset_assignment(shard, group, errors.REBALANCE_IN_PROGRESS)
        group.initial_delay = group.state == EMPTY
        group.state, group.rebalance_began_us = PREPARING_REBALANCE, self._node.now_us
        self._node.at_point("coordinator.rebalancing")
        if group.initial_delay:
            delay_us = self._config.group_initial_rebalance_delay_us
            group.initial_delay_left_us = max(0, group.rebalance_timeout_us() - delay_us)
            group.new_member_added = False
            group.join_timer = self._node.schedule(delay_us, self._initial_delay_over, shard, group)
        else:
            self._wait_for_members(shard, group)
            self.complete_join_if_all_joined(shard, group)

    def reset_assignment(self, shard: GroupPartition, group: Group, error: str) -> None:
        """Discard this generation's assignment, and answer waiting SyncGroup requests with the error.

        A waiting member sends no heartbeats, so the answer renews its session (GroupCoordinator.propagateAssignment).
        """
        for member in group.members.values():
            member.assignment, member.opaque_assignment = (), None
            if member.awaiting_sync is not None:
                self.begin_session(shard, group, member)
            self.answer_sync(member, SyncGroupResponse(error))

    def _wait_for_members(self, shard: GroupPartition, group: Group) -> None:
        group.join_timer = self._node.schedule(group.rebalance_timeout_us(), self._complete_join, shard, group)

    def _initial_delay_over(self, shard: GroupPartition, group: Group) -> None:
        if group.state == DEAD:
            return
        if group.new_member_added and group.initial_delay_left_us > 0:
            group.new_member_added = False
            delay_us = min(self._config.group_initial_rebalance_delay_us, group.initial_delay_left_us)
            group.initial_delay_left_us -= delay_us
            group.join_timer = self._node.schedule(delay_us, self._initial_delay_over, shard, group)
        else:
            self._complete_join(shard, group)

    def complete_join_if_all_joined(self, shard: GroupPartition, group: Group) -> None:
        """Complete the join early if all members have joined, except during the initial delay."""
        if group.state == PREPARING_REBALANCE and not group.initial_delay and group.have_all_joined():
            self._complete_join(shard, group)

    def _complete_join(self, shard: GroupPartition, group: Group) -> None:
        if group.state == DEAD:
            return
        cancel(group.join_timer)
        group.join_timer = None
        group.initial_delay = False
        replaced = [
            member for member in group.members.values() if member.awaiting_join is None and member.instance_id is None
        ]
        waited_us = self._node.now_us - group.rebalance_began_us if group.state == PREPARING_REBALANCE else 0
        for member in replaced:
            group.remove(member)
            self._witness.expiry(
                shard, group.group_id, member.member_id, "rebalance", waited_us, member.rebalance_timeout_us
            )
        if group.members and not group.elect_joined_leader():
            self._observe_expelled(shard, group, replaced)
            self._wait_for_members(shard, group)
            return
        group.enter_generation(group.generation + 1)
        if group.members:
            self._begin_generation(shard, group, [member.member_id for member in replaced])
        else:
            self._observe_expelled(shard, group, replaced)
            group.state, group.emptied_us, group.protocol_name = EMPTY, self._node.wall_us, ""
            # The write may fail. That is harmless: after a failover the removed members would expire again.
            self._log.append(shard, [(GroupKey(group.group_id), group.persisted({}, {}, False))])
        self._node.at_point("coordinator.rebalanced")

    def _observe_expelled(self, shard: GroupPartition, group: Group, members: list[Member]) -> None:
        for member in members:
            self._witness.removal(shard, group, member.member_id, member.instance_id, "session-timeout")

    def _begin_generation(self, shard: GroupPartition, group: Group, replaced: list[str]) -> None:
        group.state = COMPLETING_REBALANCE
        group.protocol_name = elect_protocol(member.protocols for member in group.members.values())
        self._witness.generation(shard, group, replaced)
        for member in group.members.values():
            self.answer_join(member, self.join_response(shard, group, member))
            self.begin_session(shard, group, member)

    @staticmethod
    def join_response(shard: GroupPartition, group: Group, member: Member) -> JoinGroupResponse:
        """Return the response for the current generation. The leader also gets every member's metadata."""
        shown = list(group.members.values()) if member.member_id == group.leader_id else []
        return JoinGroupResponse(
            None,
            group.generation,
            member.member_id,
            group.leader_id or "",
            tuple((each.member_id, each.topics) for each in shown),
            shard.epoch,
            group.protocol_type,
            group.protocol_name,
            tuple((each.member_id, each.instance_id, each.metadata(group.protocol_name)) for each in shown),
        )

    @staticmethod
    def sync_response(group: Group, member: Member) -> SyncGroupResponse:
        return SyncGroupResponse(
            None, member.assignment, member.opaque_assignment, group.protocol_type, group.protocol_name
        )

    # --- the assignment -------------------------------------------------------------------------------------------

    def store_assignment(self, shard: GroupPartition, group: Group, value: GroupValue) -> None:
        """Persist the leader's assignment. The group becomes stable when it is committed."""
        write = self._log.append(shard, [(GroupKey(group.group_id), value)])
        write.then(self._on_assignment_stored, shard, group, value)
        self._node.at_point("coordinator.assignment-appended")

    def _on_assignment_stored(self, error: str | None, shard: GroupPartition, group: Group, value: GroupValue) -> None:
        if group.state != COMPLETING_REBALANCE or group.generation != value.generation:
            return
        if error is not None:
            self.reset_assignment(shard, group, error)
            self.prepare_rebalance(shard, group)
            return
        group.state, group.has_user_data = STABLE, value.has_user_data
        for persisted in value.members:
            member = group.members.get(persisted.member_id)
            if member is not None:
                member.assignment, member.opaque_assignment = persisted.assignment, persisted.opaque_assignment
        self._witness.assignment(shard, group)
        for member in group.members.values():
            if member.awaiting_sync is not None:
                self.begin_session(shard, group, member)
            self.answer_sync(member, self.sync_response(group, member))

    # --- loading and unloading ------------------------------------------------------------------------------------

    def on_loaded(self, shard: GroupPartition) -> None:
        """Start the sessions of the loaded members, and the rebalances that downgrades had begun."""
        for group in shard.groups.values():
            for member in group.members.values():
                self.begin_session(shard, group, member)
            if self.rebalances_after_load(group):
                self.prepare_rebalance(shard, group)

    def rebalances_after_load(self, group: Group) -> bool:
        """Return whether the group's record is that of a downgrade with a rebalance. Kafka lacks this check.

        Otherwise nothing would begin that rebalance again: the member that caused it is no longer in the record.
        """
        return group.was_rebalance_due

    def on_unloaded(self, shard: GroupPartition) -> None:
        for group in shard.groups.values():
            self.end_group(group, errors.NOT_COORDINATOR)

    def end_group(self, group: Group, error: str) -> None:
        """Mark a group as dead, and answer its waiting members with the error."""
        group.state = DEAD
        cancel(group.join_timer)
        for member in group.members.values():
            self.answer_join(member, JoinGroupResponse(error))
            self.answer_sync(member, SyncGroupResponse(error))
