"""Handles ConsumerGroupHeartbeat (GroupMetadataManager of Kafka 4.3).

A response waits until the log is committed up to the request's records, so every epoch that a member learns survives a
failover. A join creates the group, or upgrades a classic one.

Not modelled: settings of single groups, and the background thread for regular expressions. These are matched at once,
without authorisation.
"""

from fencepost.model.broker.groups.classic_state import EMPTY, STABLE, Group
from fencepost.model.broker.groups.consumer.conversion import upgraded_rows
from fencepost.model.broker.groups.consumer.membership import ConsumerMembership
from fencepost.model.broker.groups.consumer.store import GroupChange
from fencepost.model.broker.groups.consumer_records import (
    CURRENT,
    GROUP,
    UNREVOKED,
    CurrentAssignment,
    GroupEpoch,
    MemberMetadata,
    SubscribedTopic,
)
from fencepost.model.broker.groups.consumer_state import ConsumerGroup
from fencepost.model.broker.groups.partition import GroupPartition, Write
from fencepost.model.broker.groups.records import GroupKey
from fencepost.model.kernel.connection import Reply
from fencepost.model.kernel.fencing_checks import fencing_check
from fencepost.model.protocol import errors, patterns
from fencepost.model.protocol.consumer_group import (
    JOIN_EPOCH,
    STATIC_LEAVE_EPOCH,
    ConsumerGroupHeartbeatRequest,
    ConsumerGroupHeartbeatResponse,
)
from fencepost.model.protocol.group import CONSUMER_PROTOCOL_TYPE


class ConsumerHeartbeats(ConsumerMembership):
    """Serves the members that use the consumer protocol."""

    def request_error(self, request: ConsumerGroupHeartbeatRequest) -> str | None:
        """Return the error for a request that is wrong in any state of the group."""
        epoch = request.member_epoch
        has_subscription = request.topics is not None or request.regex is not None
        if (
            not request.group
            or request.instance_id == ""
            or epoch < STATIC_LEAVE_EPOCH
            or (epoch != JOIN_EPOCH and not request.member_id)
            or (epoch == STATIC_LEAVE_EPOCH and request.instance_id is None)
            or (
                epoch == JOIN_EPOCH
                and (request.rebalance_timeout_us is None or request.owned != () or not has_subscription)
            )
        ):
            return errors.INVALID_REQUEST
        if request.assignor not in (None, *self._config.group_consumer_assignor_names):
            return errors.UNSUPPORTED_ASSIGNOR
        return None if patterns.is_valid(request.regex or "") else errors.INVALID_REGULAR_EXPRESSION

    def handle_heartbeat(self, shard: GroupPartition, request: ConsumerGroupHeartbeatRequest, reply: Reply) -> None:
        """Handle a request that `request_error` has accepted."""
        member_id = request.member_id or self._classic.new_member_id(request.client_id)
        group = shard.consumer_groups.get(request.group)
        change = None if group is None else GroupChange(shard, group)
        if change is None and request.member_epoch == JOIN_EPOCH:
            classic = shard.groups.get(request.group)
            if classic and classic.members and self._can_upgrade(classic) and self.fails_to_upgrade(classic):
                reply.send(ConsumerGroupHeartbeatResponse(errors.UNKNOWN_SERVER_ERROR))
                return
            change = self._new_group(shard, request.group)
        error = errors.GROUP_ID_NOT_FOUND if change is None else self._heartbeat_error(change.group, member_id, request)
        if change is None or error is not None:
            self._witness.heartbeat_refusal(shard, request, error, reply.peer)
            reply.send(ConsumerGroupHeartbeatResponse(error))
        elif request.member_epoch < 0:
            response = ConsumerGroupHeartbeatResponse(None, member_id, request.member_epoch)
            write = self._leave(change, member_id, request)
            write.then(self._answer, shard, request.group, response, write, False, reply)
        else:
            self._update(change, member_id, request, reply)

    # --- checks ---------------------------------------------------------------------------------------------------

    def _heartbeat_error(
        self, group: ConsumerGroup, member_id: str, request: ConsumerGroupHeartbeatRequest
    ) -> str | None:
        epoch, instance_id = request.member_epoch, request.instance_id
        if self.is_late(group, member_id, request.sequence):
            return errors.OUT_OF_ORDER_SEQUENCE_NUMBER
        if epoch >= JOIN_EPOCH and self.is_full(group, member_id, instance_id):
            return errors.GROUP_MAX_SIZE_REACHED
        if epoch != JOIN_EPOCH:
            error = self.member_error(group, member_id, instance_id)
            if error is not None or epoch < 0:
                return error
        elif instance_id is not None:
            holder = group.static_members.get(instance_id)
            is_taken = holder is not None and self.is_unreleased(group, holder, member_id)
            return errors.UNRELEASED_INSTANCE_ID if is_taken else None
        is_fenced = member_id in group.current and self.is_fenced_epoch(group.current[member_id], request)
        return errors.FENCED_MEMBER_EPOCH if is_fenced else None

    def is_unreleased(self, group: ConsumerGroup, holder: str, member_id: str) -> bool:
        """Return whether the holder of an instance id keeps a joining member out.

        A classic holder does not, because it never says that it leaves (KAFKA-17228). Nor does the member itself,
        whose first response may have been lost; Kafka 4.3 lacks that exception.
        """
        has_left = group.current[holder].epoch == STATIC_LEAVE_EPOCH
        return not has_left and group.members[holder].classic is None and holder != member_id

    @fencing_check
    def is_fenced_epoch(self, current: CurrentAssignment, request: ConsumerGroupHeartbeatRequest) -> bool:
        """Return whether the request's epoch is wrong. A known member may always join again (KAFKA-19233)."""
        return request.member_epoch not in (JOIN_EPOCH, current.epoch) and not self.has_lost_response(current, request)

    @staticmethod
    def has_lost_response(current: CurrentAssignment, request: ConsumerGroupHeartbeatRequest) -> bool:
        """Return whether the member is one epoch behind, and owns nothing that it should have given up."""
        return (
            request.member_epoch == current.previous_epoch < current.epoch
            and request.owned is not None
            and all(partition in current.partitions for partition in request.owned)
        )

    # --- creating and upgrading -----------------------------------------------------------------------------------

    def _new_group(self, shard: GroupPartition, group_id: str) -> GroupChange | None:
        """Return the change that creates a consumer group, or None if a classic group cannot be upgraded."""
        change, classic = GroupChange(shard, ConsumerGroup(group_id)), shard.groups.get(group_id)
        if classic is None:
            return change
        change.records.append((GroupKey(group_id), None))
        if classic.state != EMPTY:
            if not self._can_upgrade(classic):
                return None
            for row in upgraded_rows(classic, self._image):
                self.put(change, *row)
            topics = self.existing_topics(change.group)
            if self.keeps_assignment(classic, change.group, topics):
                self.put(change, GROUP, "", GroupEpoch(classic.generation, topics))
        return change

    def fails_to_upgrade(self, classic: Group) -> bool:
        """Return whether the conversion of a group with members throws: never, even if it has no protocol yet."""
        return False

    def keeps_assignment(self, classic: Group, group: ConsumerGroup, topics: tuple[SubscribedTopic, ...]) -> bool:
        """Return whether the classic assignment can remain the target: it is complete. Kafka lacks this check."""
        targets = [(partition, member) for member in group.members for partition in group.target_of(member)]
        names = {topic.topic_id: topic.name for topic in topics}
        return (
            classic.state == STABLE
            and sorted(partition for partition, _ in targets)
            == sorted((topic.topic_id, index) for topic in topics for index in range(topic.partitions))
            and all(names[topic_id] in group.topics_of(member) for (topic_id, _), member in targets)
        )

    def _can_upgrade(self, group: Group) -> bool:
        return (
            self.may_convert("upgrade")
            and group.protocol_type == CONSUMER_PROTOCOL_TYPE
            and not group.has_user_data
            and len(group.members) <= self._config.group_consumer_max_size
        )

    def _install(self, shard: GroupPartition, group: ConsumerGroup) -> str:
        """Serve a group whose first records were appended. Return what has happened to it."""
        classic = shard.groups.pop(group.group_id, None)
        shard.consumer_groups[group.group_id] = group
        for member_id in group.members:
            self.begin_session(shard, group, member_id)
        if classic is None:
            return "creation"
        why = "creation" if classic.state == EMPTY else "upgrade"
        self._classic.end_group(classic, errors.REBALANCE_IN_PROGRESS)
        return why

    # --- joining, staying and leaving -----------------------------------------------------------------------------

    def before_join(self, known: MemberMetadata) -> MemberMetadata:
        """Return what a join keeps of the member that it replaces. Kafka also keeps the regex (STATIC-KEEPS-REGEX)."""
        return known._replace(regex="")

    def _update(
        self, change: GroupChange, member_id: str, request: ConsumerGroupHeartbeatRequest, reply: Reply
    ) -> None:
        shard, group = change.shard, change.group
        holder, group_epoch = group.static_members.get(request.instance_id or ""), group.metadata.epoch
        if holder is not None and (holder != member_id or group.current[holder].epoch == STATIC_LEAVE_EPOCH):
            self.replace_static_member(change, holder, member_id)
        before = group.current.get(member_id, CurrentAssignment())
        is_full = None not in (request.rebalance_timeout_us, request.owned) and (
            request.topics is not None or request.regex is not None
        )
        known = group.members.get(member_id, MemberMetadata())
        member = _updated(self.before_join(known) if request.member_epoch == JOIN_EPOCH else known, request)
        self.update_member(change, member_id, member, request.owned, request.sequence if is_full else None)
        current = group.current[member_id]
        write = self.append(change) if change.records else self._log.await_commit(shard)
        if write.refused:
            reply.send(ConsumerGroupHeartbeatResponse(write.error))
            return
        why = "heartbeat" if group.group_id in shard.consumer_groups else self._install(shard, group)
        if holder is not None and holder != member_id:
            self.on_removed(shard, group, holder, request.instance_id, "replaced")
        self.hear_from(shard, group, member_id, request.sequence)
        if current._replace(sequence=before.sequence) != before:
            is_revoking = current.state == UNREVOKED
            self.set_rebalance_timer(shard, group, member_id, is_revoking)
            self._node.at_point("coordinator.rebalancing" if is_revoking else "coordinator.assignment-appended")
        if change.records:
            self._witness.consumer_group(shard, group, why, member_id)
        if group.metadata.epoch != group_epoch:
            self._node.at_point("coordinator.rebalanced")
        has_assignment = is_full or current.partitions != before.partitions
        response = ConsumerGroupHeartbeatResponse(
            None,
            member_id,
            current.epoch,
            self._settings.of(group.group_id).group_consumer_heartbeat_interval_us,
            current.partitions if has_assignment else None,
        )
        is_news = has_assignment or current.epoch != request.member_epoch
        write.then(self._answer, shard, group.group_id, response, write, is_news, reply)

    def _leave(self, change: GroupChange, member_id: str, request: ConsumerGroupHeartbeatRequest) -> Write:
        """Remove the member. A static member that will return keeps its partitions until its session expires."""
        shard, group = change.shard, change.group
        if request.member_epoch != STATIC_LEAVE_EPOCH:
            return self.remove_member(shard, group, member_id, "left")
        left = group.current[member_id]._replace(epoch=STATIC_LEAVE_EPOCH, revoking=())
        self.put(
            change, CURRENT, member_id, left if request.sequence is None else left._replace(sequence=request.sequence)
        )
        if not change.records:
            return self._log.await_commit(shard)
        write = self.append(change)
        if not write.refused:
            group.sessions[member_id].sequence = group.current[member_id].sequence
            self.set_rebalance_timer(shard, group, member_id, False)
            self._witness.consumer_group(shard, group, "static leave", member_id)
        return write

    def _answer(
        self,
        error: str | None,
        shard: GroupPartition,
        group_id: str,
        response: ConsumerGroupHeartbeatResponse,
        write: Write,
        is_news: bool,
        reply: Reply,
    ) -> None:
        if error is None and is_news:
            self._witness.epoch_sent(shard, group_id, response.member_id or "", response.member_epoch, write.end_offset)
        reply.send(response if error is None else ConsumerGroupHeartbeatResponse(error))


def _updated(member: MemberMetadata, request: ConsumerGroupHeartbeatRequest) -> MemberMetadata:
    return MemberMetadata(
        request.instance_id or member.instance_id,
        member.rebalance_timeout_us if request.rebalance_timeout_us is None else request.rebalance_timeout_us,
        member.topics if request.topics is None else request.topics,
        member.regex if request.regex is None else request.regex,
        request.assignor or member.assignor,
        request.client_id,
    )
