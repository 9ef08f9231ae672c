"""Serves the classic-protocol members of a consumer group (KIP-848), and validates offset commits and fetches.

For a classic member, JoinGroup does the work of a heartbeat and returns the member epoch as the generation. SyncGroup
returns the assigned partitions. Heartbeat asks the member to rejoin when there is something to reconcile. It must then
join, and sync, each within its rebalance timeout.
"""

from fencepost.model.broker.groups.classic_state import common_protocols
from fencepost.model.broker.groups.consumer.conversion import by_id, by_name
from fencepost.model.broker.groups.consumer.heartbeats import ConsumerHeartbeats
from fencepost.model.broker.groups.consumer.reconciliation import reconciled
from fencepost.model.broker.groups.consumer.store import GroupChange
from fencepost.model.broker.groups.consumer_records import (
    CURRENT,
    MEMBER,
    UNRELEASED,
    UNREVOKED,
    ClassicMetadata,
    MemberMetadata,
)
from fencepost.model.broker.groups.consumer_state import ConsumerGroup
from fencepost.model.broker.groups.partition import GroupPartition, Write
from fencepost.model.kernel.connection import Reply
from fencepost.model.kernel.fencing_checks import fencing_check
from fencepost.model.protocol import errors
from fencepost.model.protocol.consumer_group import TopicIdPartition
from fencepost.model.protocol.group import (
    CONSUMER_PROTOCOL_TYPE,
    GroupHeartbeatRequest,
    GroupResponse,
    JoinGroupRequest,
    JoinGroupResponse,
    LeaveGroupRequest,
    OffsetCommitRequest,
    OffsetFetchRequest,
    SyncGroupRequest,
    SyncGroupResponse,
)


class _OwnedOnly(list[int | None]):
    """`since` for a commit with `owned_only`. A plugin's `is_stale_epoch` thus replaces that repair too."""


class ConsumerGroups(ConsumerHeartbeats):
    """The consumer groups of one broker. Callers pass the group's offsets partition, which must be loaded."""

    # --- JoinGroup ------------------------------------------------------------------------------------------------

    def join(self, shard: GroupPartition, group: ConsumerGroup, request: JoinGroupRequest, reply: Reply) -> None:
        """Handle JoinGroup. An empty group is deleted, and a classic one takes its place."""
        if not group.members:
            self._join_empty(shard, group, request, reply)
            return
        member_id = request.member_id or self._classic.new_member_id(request.instance_id or request.client_id)
        error = self._join_error(group, member_id, request)
        if error is not None:
            reply.send(JoinGroupResponse(error, member_id=member_id if error == errors.MEMBER_ID_REQUIRED else ""))
        else:
            self._join(GroupChange(shard, group), member_id, request, reply)

    def _join_empty(self, shard: GroupPartition, group: ConsumerGroup, request: JoinGroupRequest, reply: Reply) -> None:
        if request.member_id:
            reply.send(JoinGroupResponse(errors.UNKNOWN_MEMBER_ID))
        elif (write := self._log.append(shard, [(key, None) for key in group.records()])).refused:
            reply.send(JoinGroupResponse(write.error))
        else:
            self.drop(shard, group, "deletion")
            self._classic.join(shard, request, reply)

    def _join_error(self, group: ConsumerGroup, member_id: str, request: JoinGroupRequest) -> str | None:
        supported = [member.classic.protocols for member in group.members.values() if member.classic]
        if self.is_late(group, member_id, request.sequence):
            return errors.OUT_OF_ORDER_SEQUENCE_NUMBER
        if self.is_full(group, member_id, request.instance_id):
            return errors.GROUP_MAX_SIZE_REACHED
        if request.protocol_type != CONSUMER_PROTOCOL_TYPE or not common_protocols([request.protocols, *supported]):
            return errors.INCONSISTENT_GROUP_PROTOCOL
        if request.instance_id is None:
            return errors.MEMBER_ID_REQUIRED if request.requires_member_id and not request.member_id else None
        return self.member_error(group, member_id, request.instance_id) if request.member_id else None

    def _join(self, change: GroupChange, member_id: str, request: JoinGroupRequest, reply: Reply) -> None:
        shard, group = change.shard, change.group
        holder = group.static_members.get(request.instance_id or "", member_id)
        is_new = member_id not in group.members
        was_classic = holder == member_id or group.members[holder].classic is not None
        if holder != member_id:
            self.replace_static_member(change, holder, member_id)
        member = MemberMetadata(
            request.instance_id,
            request.rebalance_timeout_us,
            request.topics,
            self.regex_of_classic(group.members.get(member_id, MemberMetadata())),
            client_id=request.client_id,
            classic=ClassicMetadata(request.session_timeout_us, request.protocols),
        )
        is_downgraded = not was_classic and self.can_downgrade(group, member_id)
        if is_downgraded:
            epoch, write = self._downgrade_with(change, member_id, member)
        else:
            self.update_member(change, member_id, member, by_id(request.owned, self._image), request.sequence)
            epoch = group.current[member_id].epoch
            write = self.append(change) if change.records else self._log.await_commit(shard)
        if not write.refused and holder != member_id:
            self.on_removed(shard, group, holder, request.instance_id, "replaced")
        if not write.refused and not is_downgraded:
            self.hear_from(shard, group, member_id, request.sequence)
            self.set_rebalance_timer(shard, group, member_id, True)
            self._witness.consumer_group(shard, group, "join", member_id)
        response = JoinGroupResponse(
            None, epoch, member_id, "", (), shard.epoch, CONSUMER_PROTOCOL_TYPE, request.protocols[0][0]
        )
        write.then(self._answer_join, shard, group, response, write, self._node.now_us if is_new else None, reply)

    def regex_of_classic(self, known: MemberMetadata) -> str:
        """Return the regular expression of a classic member: none, even if it replaces one that had (KAFKA-19720)."""
        return ""

    def _downgrade_with(self, change: GroupChange, member_id: str, member: MemberMetadata) -> tuple[int, Write]:
        """Downgrade the group, whose last member of the consumer protocol this one replaces. Return its generation."""
        group = change.group
        before = group.members[member_id]
        self.put(change, MEMBER, member_id, member)
        has_changed = (sorted(before.topics), before.regex) != (sorted(member.topics), "") or self.existing_topics(
            group
        ) != group.metadata.topics
        if not has_changed:
            self.put(change, CURRENT, member_id, reconciled(group, member_id, (), False))
        epoch = group.current[member_id].epoch
        return epoch, self.downgrade(change, self.rebalances_after_replacement(group, has_changed))

    def rebalances_after_replacement(self, group: ConsumerGroup, has_changed: bool) -> bool:
        """Return whether a downgrade by the replacement of a static member needs a rebalance (KAFKA-19546).

        It does if a subscription or a topic has changed, or if some member does not have its target yet.
        """
        return has_changed or group.state != "Stable"

    def times_unanswered_member(self) -> bool:
        """Return whether a new classic member has a session if its join's write fails. In Kafka it has none."""
        return True

    def _answer_join(
        self,
        error: str | None,
        shard: GroupPartition,
        group: ConsumerGroup,
        response: JoinGroupResponse,
        write: Write,
        added_us: int | None,
        reply: Reply,
    ) -> None:
        """Answer when the write has ended. added_us: when this join added its member, if that was new."""
        session = group.sessions.get(response.member_id)
        if error is None:
            self._witness.epoch_sent(shard, group.group_id, response.member_id, response.generation, write.end_offset)
        elif session is not None and session.heard_us == added_us and not self.times_unanswered_member():
            session.end()
            session.timer = session.rebalance_timer = None
        reply.send(response if error is None else JoinGroupResponse(error))

    # --- SyncGroup, Heartbeat and LeaveGroup ----------------------------------------------------------------------

    def _classic_error(self, group: ConsumerGroup, request: SyncGroupRequest | GroupHeartbeatRequest) -> str | None:
        error = self.member_error(group, request.member_id, request.instance_id)
        if error is None and group.members[request.member_id].classic is None:
            return errors.UNKNOWN_MEMBER_ID
        if error is None and request.generation != group.generation_of(request.member_id):
            return errors.ILLEGAL_GENERATION
        return error

    def sync(self, shard: GroupPartition, group: ConsumerGroup, request: SyncGroupRequest, reply: Reply) -> None:
        """Handle SyncGroup. A member that is behind the target must rejoin, unless it has partitions to revoke."""
        error = self._classic_error(group, request)
        if error is None:
            current = group.current[request.member_id]
            if current.epoch < group.target_epoch.epoch and current.state != UNREVOKED:
                error = errors.REBALANCE_IN_PROGRESS
        if error is not None:
            reply.send(SyncGroupResponse(error))
            return
        self.hear_from(shard, group, request.member_id, None)
        self.set_rebalance_timer(shard, group, request.member_id, False)
        response = SyncGroupResponse(
            None, by_name(current.partitions, self._image), None, request.protocol_type, request.protocol_name
        )
        self._log.await_commit(shard).then(self._answer_sync, response, reply)

    @staticmethod
    def _answer_sync(error: str | None, response: SyncGroupResponse, reply: Reply) -> None:
        reply.send(response if error is None else SyncGroupResponse(error))

    def heartbeat(
        self, shard: GroupPartition, group: ConsumerGroup, request: GroupHeartbeatRequest, reply: Reply
    ) -> None:
        """Handle Heartbeat."""
        error = self._classic_error(group, request)
        if error is None:
            session = self.hear_from(shard, group, request.member_id, None)
            if self.must_rejoin(group, request.member_id):
                error = errors.REBALANCE_IN_PROGRESS
                if session.rebalance_timer is None:
                    self.set_rebalance_timer(shard, group, request.member_id, True)
        self._log.answer_heartbeat(shard, error, reply)

    def must_rejoin(self, group: ConsumerGroup, member_id: str) -> bool:
        """Return whether a classic member has an old epoch, must revoke, or can get all its pending partitions."""
        current = group.current[member_id]
        return (
            current.epoch < group.metadata.epoch
            or current.state == UNREVOKED
            or (
                current.state == UNRELEASED
                and all(group.held.get(partition, member_id) == member_id for partition in group.target_of(member_id))
            )
        )

    def leave(self, shard: GroupPartition, group: ConsumerGroup, request: LeaveGroupRequest, reply: Reply) -> None:
        """Handle LeaveGroup. An admin request may name only an instance id, and may remove any member."""
        member_id = request.member_id or group.static_members.get(request.instance_id or "", "")
        error = self.member_error(group, member_id, request.instance_id)
        if error is None:
            self.remove_member(shard, group, member_id, "left").then(self._answer_leave, reply)
        else:
            reply.send(GroupResponse(error))

    @staticmethod
    def _answer_leave(error: str | None, reply: Reply) -> None:
        reply.send(GroupResponse(error))

    # --- offsets --------------------------------------------------------------------------------------------------

    def commit_error(self, group: ConsumerGroup, request: OffsetCommitRequest) -> str | None:
        """Return the error for a commit, or None (ConsumerGroup.validateOffsetCommit). The instance id is ignored."""
        if request.generation < 0 and not group.members:
            return None
        member = group.members.get(request.member_id)
        if member is None:
            return errors.UNKNOWN_MEMBER_ID
        if member.classic is None and not request.knows_member_epochs:
            return errors.UNSUPPORTED_VERSION
        current = group.current[request.member_id]
        since = [current.held.get(self._partition_by_id(*partition)) for partition, _, _ in request.offsets]
        if self.is_stale_epoch(current.epoch, request.generation, _OwnedOnly(since) if request.owned_only else since):
            return errors.ILLEGAL_GENERATION if member.classic else errors.STALE_MEMBER_EPOCH
        return None

    def _partition_by_id(self, topic: str, index: int) -> TopicIdPartition:
        return self._image.topics.get(topic, ""), index

    @fencing_check
    def is_stale_epoch(self, member_epoch: int, epoch: int, since: list[int | None]) -> bool:
        """Return whether a commit's epoch is wrong. An older one passes if the member had the partitions by then.

        since: for each partition, the epoch in which the member got it, or None if it does not hold it (KIP-1251).
        """
        is_too_old = epoch < member_epoch and any(later_epoch is None or later_epoch > epoch for later_epoch in since)
        return epoch > member_epoch or is_too_old or self.commits_unheld(since)

    def commits_unheld(self, since: list[int | None]) -> bool:
        """Return whether a commit has a partition that the member does not hold. Kafka lacks this check.

        A member keeps its epoch between two revocations, so the epoch alone does not fence a late commit.
        """
        return isinstance(since, _OwnedOnly) and None in since

    @staticmethod
    def fetch_error(group: ConsumerGroup, request: OffsetFetchRequest) -> str | None:
        """Return the error for an OffsetFetch that names a member or an epoch, or None."""
        if request.member_id is None and request.member_epoch < 0:
            return None
        member_id = request.member_id or ""
        if member_id not in group.members:
            return errors.UNKNOWN_MEMBER_ID
        if request.member_epoch == group.generation_of(member_id):
            return None
        return errors.ILLEGAL_GENERATION if group.members[member_id].classic else errors.STALE_MEMBER_EPOCH
