"""The steps that members of both protocols share in a consumer group (GroupMetadataManager of Kafka 4.3).

A member's request updates its subscription, raises the group epoch if that or a topic has changed, computes the target
if it is due, and reconciles only that member. A member is removed when it leaves, when its session expires, or when it
does not revoke within its rebalance timeout. If only classic members remain, the group becomes a classic one.

Kafka's heartbeats have no order, so a late one can confirm a revocation or undo a newer request. The model refuses a
late request if it has a `sequence`. That is written with each full request, because one follows every timeout.
"""

from collections import Counter
from typing import Any

from fencepost.model.broker.groups import consumer_records as records
from fencepost.model.broker.groups.classic.membership import GroupMembership
from fencepost.model.broker.groups.classic_state import PREPARING_REBALANCE, STABLE
from fencepost.model.broker.groups.consumer.conversion import downgraded_value
from fencepost.model.broker.groups.consumer.reconciliation import Owned, reconciled
from fencepost.model.broker.groups.consumer.store import ConsumerGroupLog, ConsumerGroupStore, GroupChange
from fencepost.model.broker.groups.consumer_state import ConsumerGroup, Session, subscribed_topics
from fencepost.model.broker.groups.group_witness import group_facts
from fencepost.model.broker.groups.partition import GroupPartition, Write
from fencepost.model.broker.groups.records import GroupKey
from fencepost.model.configuration.modelled import KafkaConfig
from fencepost.model.kernel.node import Node
from fencepost.model.kernel.scheduler import cancel
from fencepost.model.metadata.image import MetadataImage
from fencepost.model.protocol import errors
from fencepost.model.protocol.assignors import range_assignment, sticky_assignment
from fencepost.model.protocol.consumer_group import JOIN_EPOCH


class ConsumerMembership(ConsumerGroupStore):
    """Updates and removes members. `classic` serves the groups that are not consumer groups."""

    def __init__(
        self, node: Node, config: KafkaConfig, image: MetadataImage, log: ConsumerGroupLog, classic: GroupMembership
    ) -> None:
        super().__init__(node, config, image, log)
        self._classic = classic

    # --- who may ask ----------------------------------------------------------------------------------------------

    def member_error(self, group: ConsumerGroup, member_id: str, instance_id: str | None) -> str | None:
        """Return the error if the sender is not a current member."""
        if instance_id is None:
            return None if member_id in group.members else errors.UNKNOWN_MEMBER_ID
        holder = group.static_members.get(instance_id)
        if holder is None:
            return errors.UNKNOWN_MEMBER_ID
        return None if holder == member_id else errors.FENCED_INSTANCE_ID

    def is_late(self, group: ConsumerGroup, member_id: str, sequence: int | None) -> bool:
        """Return whether a newer request of the member has overtaken this one. Kafka's have no `sequence`."""
        session = group.sessions.get(member_id)
        return sequence is not None and session is not None and sequence <= session.sequence

    def is_full(self, group: ConsumerGroup, member_id: str, instance_id: str | None) -> bool:
        """Return whether the group has no room for a member that is new and replaces none."""
        is_known = member_id in group.members or instance_id in group.static_members
        return not is_known and len(group.members) >= self._config.group_consumer_max_size

    def may_convert(self, direction: str) -> bool:
        """Return whether group.consumer.migration.policy allows an "upgrade" or a "downgrade"."""
        return self._config.group_consumer_migration_policy.lower() in (direction, "bidirectional")

    # --- updating a member ----------------------------------------------------------------------------------------

    def replace_static_member(self, change: GroupChange, old_id: str, new_id: str) -> None:
        """Give the new member the subscription, the target and the partitions of the old one."""
        group = change.group
        member, target, current = group.members[old_id], group.target_of(old_id), group.current[old_id]
        self._put_removal(change, old_id)
        self.put(change, records.MEMBER, new_id, member)
        self.put(change, records.TARGET, new_id, records.MemberTarget(target))
        self.put(
            change,
            records.CURRENT,
            new_id,
            records.CurrentAssignment(
                JOIN_EPOCH,
                JOIN_EPOCH,
                current.state,
                tuple((partition, JOIN_EPOCH) for partition in current.partitions),
                current.revoking,
            ),
        )

    def update_member(
        self, change: GroupChange, member_id: str, member: records.MemberMetadata, owned: Owned, sequence: int | None
    ) -> None:
        """Add or update a member, and reconcile it. sequence: written with its assignment, if it is given."""
        group = change.group
        before = group.members.get(member_id, records.MemberMetadata())
        has_new_subscription = (sorted(before.topics), before.regex) != (sorted(member.topics), member.regex)
        self.put(change, records.MEMBER, member_id, member)
        if member_id not in group.current:
            self.put(change, records.CURRENT, member_id, records.CurrentAssignment())
        topics = self.existing_topics(group)
        if (
            has_new_subscription and self.needs_new_target(group, member_id, before)
        ) or topics != group.metadata.topics:
            self.put(change, records.GROUP, "", records.GroupEpoch(group.metadata.epoch + 1, topics))
        self.put(change, records.GROUP, "", group.metadata)  # A new group needs its record even in its first epoch.
        if group.metadata.epoch > group.target_epoch.epoch and self._is_target_due(group):
            self._compute_target(change)
        current = reconciled(group, member_id, owned, has_new_subscription)
        self.put(
            change, records.CURRENT, member_id, current if sequence is None else current._replace(sequence=sequence)
        )

    def needs_new_target(self, group: ConsumerGroup, member_id: str, before: records.MemberMetadata) -> bool:
        """Return whether a changed subscription starts an epoch: always. Kafka has REGEX-MATCHES-NOTHING."""
        return True

    def existing_topics(self, group: ConsumerGroup) -> tuple[records.SubscribedTopic, ...]:
        ids, counts = self._image.topics, self._image.partition_counts
        names = {name: None for member in group.members.values() for name in subscribed_topics(member, ids)}
        return tuple(
            records.SubscribedTopic(name, ids[name], counts.get(ids[name], 0)) for name in sorted(names) if name in ids
        )

    def _is_target_due(self, group: ConsumerGroup) -> bool:
        computed_us = group.target_epoch.computed_us
        interval_us = self._settings.of(group.group_id).group_consumer_assignment_interval_us
        return computed_us is None or not 0 <= self._node.wall_us - computed_us < interval_us

    def assignor_of(self, group: ConsumerGroup) -> str:
        """Return the assignor that most members name, or else the broker's first."""
        names = self._config.group_consumer_assignor_names
        votes = Counter(member.assignor for member in group.members.values())
        return max(names, key=votes.__getitem__)

    def _compute_target(self, change: GroupChange) -> None:
        """Compute the target assignment, and add its records to the change.

        Static members come first, by instance id, so that a restart does not move their ranges.
        """
        group, members = change.group, change.group.members
        order = sorted(
            members, key=lambda member: (members[member].instance_id is None, members[member].instance_id or member)
        )
        ids = {topic.name: topic.topic_id for topic in group.metadata.topics}
        subscriptions = {
            member_id: [ids[name] for name in group.topics_of(member_id) if name in ids] for member_id in order
        }
        counts = {topic.topic_id: topic.partitions for topic in group.metadata.topics}
        targets = (
            range_assignment(subscriptions, counts)
            if self.assignor_of(group) == "range"
            else (
                sticky_assignment(subscriptions, counts, {member_id: group.target_of(member_id) for member_id in order})
            )
        )
        for member_id, partitions in targets.items():
            self.put(change, records.TARGET, member_id, records.MemberTarget(tuple(partitions)))
        self.put(change, records.TARGET_EPOCH, "", records.TargetEpoch(group.metadata.epoch, self._node.wall_us))

    # --- removing a member ----------------------------------------------------------------------------------------

    def remove_member(self, shard: GroupPartition, group: ConsumerGroup, member_id: str, why: str) -> Write:
        """Remove a member and free its partitions, unless the log refuses."""
        change, instance_id = GroupChange(shard, group), group.members[member_id].instance_id
        was_classic = group.members[member_id].classic is not None
        self._put_removal(change, member_id)
        is_downgraded = not was_classic and self.can_downgrade(group, member_id)
        if is_downgraded:
            write = self.downgrade(change, True)
        else:
            self.put(
                change, records.GROUP, "", records.GroupEpoch(group.metadata.epoch + 1, self.existing_topics(group))
            )
            if not group.members:
                self.put(change, records.TARGET_EPOCH, "", records.TargetEpoch(group.metadata.epoch))
            write = self.append(change)
        if not write.refused:
            self.on_removed(shard, group, member_id, instance_id, why)
            if not is_downgraded:
                self._witness.consumer_group(shard, group, "removal", member_id)
            self._node.at_point("coordinator.rebalanced")
        return write

    def _put_removal(self, change: GroupChange, member_id: str) -> None:
        for table in (records.CURRENT, records.TARGET, records.MEMBER):
            self.put(change, table, member_id, None)

    def on_removed(
        self, shard: GroupPartition, group: ConsumerGroup, member_id: str, instance_id: str | None, why: str
    ) -> None:
        """End the session of a member whose removal was appended, and record the removal."""
        if member_id in group.sessions:
            group.sessions.pop(member_id).end()
        self._witness.removal(shard, group, member_id, instance_id, why)

    def can_downgrade(self, group: ConsumerGroup, member_id: str) -> bool:
        """Return whether the group has members, and all but this one use the classic protocol."""
        return (
            bool(group.members)
            and self.may_convert("downgrade")
            and all(member.classic for other, member in group.members.items() if other != member_id)
        )

    def downgrade(self, change: GroupChange, rebalances: bool) -> Write:
        """Replace the group, as the change has left it, with a classic group. One batch has the records of both."""
        shard, group = change.shard, change.group
        self.put(change, records.GROUP, "", records.GroupEpoch(group.metadata.epoch, self.existing_topics(group)))
        value = downgraded_value(group, self._image, rebalances, rebalances and self.keeps_held_at_downgrade())
        facts = group_facts(group)
        self.undo(change)
        write = self._log.append(shard, [*((key, None) for key in group.records()), (GroupKey(group.group_id), value)])
        if not write.refused:
            self.drop(shard, group, "downgrade", {**facts, "state": PREPARING_REBALANCE if rebalances else STABLE})
            classic = shard.classic_group(group.group_id)
            classic.restore(value)
            for member in classic.members.values():
                self._classic.begin_session(shard, classic, member)
            if rebalances:
                self._classic.prepare_rebalance(shard, classic)
        return write

    def drop(self, shard: GroupPartition, group: ConsumerGroup, why: str, facts: dict[str, Any] | None = None) -> None:
        """Forget a group whose tombstones were appended.

        facts: for the history, the state of the classic group that replaces it, if one does.
        """
        for member_id, session in group.sessions.items():
            if session.rebalance_timer and group.members[member_id].classic and not self.cancels_timers_at_downgrade():
                session.rebalance_timer = None
            session.end()
        del shard.consumer_groups[group.group_id]
        self._witness.consumer_group(shard, group, why, None, facts)

    def keeps_held_at_downgrade(self) -> bool:
        """Return whether a downgrade that starts a rebalance stores what each member holds. Kafka stores its target."""
        return True

    def cancels_timers_at_downgrade(self) -> bool:
        """Return whether a downgrade ends the time that a classic member has to rejoin. In Kafka it runs on."""
        return True

    # --- timers ---------------------------------------------------------------------------------------------------

    def begin_session(
        self, shard: GroupPartition, group: ConsumerGroup, member_id: str, is_loaded: bool = False
    ) -> Session:
        """Start or renew the member's session. is_loaded: the member has just been read from the log."""
        session = group.sessions.get(member_id)
        timeout_us = self._session_timeout_us(group, member_id, is_loaded)
        if session is None:
            session = group.sessions[member_id] = Session()
            session.sequence = group.current[member_id].sequence
        if session.timer is None or timeout_us < session.timeout_us:
            cancel(session.timer)
            session.timer = self._node.schedule(timeout_us, self._check_session, shard, group, member_id)
        if is_loaded and group.members[member_id].classic:
            session.heard_us = self._node.now_us
        session.timeout_us = timeout_us
        session.deadline_us = self._node.now_us + timeout_us
        return session

    def hear_from(self, shard: GroupPartition, group: ConsumerGroup, member_id: str, sequence: int | None) -> Session:
        """Renew the session of a member whose request was accepted."""
        session = self.begin_session(shard, group, member_id)
        session.heard_us = self._node.now_us
        if sequence is not None:
            session.sequence = sequence
        return session

    def _session_timeout_us(self, group: ConsumerGroup, member_id: str, is_loaded: bool) -> int:
        classic = group.members[member_id].classic
        if classic and (not is_loaded or self.loads_own_session_timeout()):
            return classic.session_timeout_us
        return self._settings.of(group.group_id).group_consumer_session_timeout_us

    def loads_own_session_timeout(self) -> bool:
        """Return whether a loaded classic member has its own session timeout. In Kafka it has the group's."""
        return True

    def _check_session(self, shard: GroupPartition, group: ConsumerGroup, member_id: str) -> None:
        session = group.sessions[member_id]
        left_us = session.deadline_us - self._node.now_us
        if left_us > 0 or not self._expire(shard, group, member_id, "session", session.heard_us, session.timeout_us):
            delay_us = (
                left_us if left_us > 0 else self._settings.of(group.group_id).group_consumer_heartbeat_interval_us
            )
            session.timer = self._node.schedule(delay_us, self._check_session, shard, group, member_id)

    def set_rebalance_timer(self, shard: GroupPartition, group: ConsumerGroup, member_id: str, is_on: bool) -> None:
        """Start the member's rebalance timeout again, or stop it."""
        session, timeout_us = group.sessions[member_id], group.members[member_id].rebalance_timeout_us
        cancel(session.rebalance_timer)
        session.rebalance_timer = (
            self._node.schedule(
                timeout_us, self._on_rebalance_timeout, shard, group, member_id, self._node.now_us, timeout_us
            )
            if is_on
            else None
        )

    def _on_rebalance_timeout(
        self, shard: GroupPartition, group: ConsumerGroup, member_id: str, since_us: int, timeout_us: int
    ) -> None:
        present = shard.consumer_groups.get(group.group_id)
        if present is not group:  # The timer has outlived a downgrade. A join since the next upgrade cancels it.
            current = present and present.current.get(member_id)
            if present and current and current.epoch == current.previous_epoch:
                self._expire(shard, present, member_id, "rebalance", since_us, timeout_us)
        elif not self._expire(shard, group, member_id, "rebalance", since_us, timeout_us):
            group.sessions[member_id].rebalance_timer = self._node.schedule(
                self._settings.of(group.group_id).group_consumer_heartbeat_interval_us,
                self._on_rebalance_timeout,
                shard,
                group,
                member_id,
                since_us,
                timeout_us,
            )

    def _expire(
        self, shard: GroupPartition, group: ConsumerGroup, member_id: str, timer: str, since_us: int, timeout_us: int
    ) -> bool:
        """Remove a member whose timer has expired. Return False if the log refuses."""
        if self.remove_member(shard, group, member_id, f"{timer}-timeout").refused:
            return False
        self._witness.expiry(shard, group.group_id, member_id, timer, self._node.now_us - since_us, timeout_us)
        return True

    # --- loading and unloading ------------------------------------------------------------------------------------

    def on_loaded(self, shard: GroupPartition) -> None:
        """Give each member a whole session, and a whole rebalance timeout if it is revoking."""
        for group in shard.consumer_groups.values():
            group.complete_members()
            self._witness.consumer_group(shard, group, "load", None)
            for member_id in group.members:
                self.begin_session(shard, group, member_id, is_loaded=True)
                self.set_rebalance_timer(shard, group, member_id, self.is_revoking(group.current[member_id]))

    def is_revoking(self, current: records.CurrentAssignment) -> bool:
        """Return whether a loaded member has partitions to revoke. A static member that has left has none."""
        return current.state == records.UNREVOKED and bool(current.revoking)

    @staticmethod
    def on_unloaded(shard: GroupPartition) -> None:
        for group in shard.consumer_groups.values():
            for session in group.sessions.values():
                session.end()
