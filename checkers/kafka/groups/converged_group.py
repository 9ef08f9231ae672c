"""Compares a group, at one moment, with a converged one.

In a converged group every consumer has joined, and each subscribed partition has exactly one owner. In the consumer
protocol (KIP-848), the group is also Stable, and each consumer owns its target.
"""

from collections.abc import Iterable
from typing import NamedTuple, Self

from fencepost.checkers.kafka.groups.group_activity import GroupActivity
from fencepost.checkers.kafka.groups.topic_changes import TopicChanges
from fencepost.checkers.policy.causes import (
    NOT_OBSERVED,
    NOT_YET_DUE,
    POSTPONED,
    Reason,
)
from fencepost.checkers.state.roles import ConsumerInstance
from fencepost.histories.header import Header
from fencepost.histories.partition_names import split_partition

#: GroupMetadataManager.REGEX_BATCH_REFRESH_MIN_INTERVAL_MS, which no setting shortens.
_KAFKAS_REGEX_INTERVAL_US = 10_000_000


class GroupDeadlines(NamedTuple):
    """How long a group may take.

    reaction_us: for the group and its clients to react to a change.
    join_us: for a classic JoinGroup to get a response, or to time out.
    metadata_us: for a classic leader to notice a new partition.
    regex_us: for the coordinator to resolve regular expressions again. The model's does not wait.
    """

    reaction_us: int
    join_us: int
    metadata_us: int
    regex_us: int = 0

    @classmethod
    def of(cls, header: Header) -> Self:
        """Return the deadlines that follow from a run's settings."""
        reaction_us = sum(header.recovery_us.get(part, 0) for part in ("groups", "clients"))
        poll_us, metadata_age_us = (
            round(float(header.properties.get(name, 0)) * 1000)
            for name in ("max.poll.interval.ms", "metadata.max.age.ms")
        )
        is_kafkas = "coordinator" in (header.kafka_code or {}).get("parts", ())
        regex_us = _KAFKAS_REGEX_INTERVAL_US if is_kafkas else 0
        return cls(reaction_us, poll_us + reaction_us, metadata_age_us + reaction_us, regex_us)


class Deviation(NamedTuple):
    """How a group differs from a converged one: a clause for the message, and the partitions that it names."""

    text: str
    partitions: tuple[str, ...] = ()


class GroupComparison:
    """The comparison of one group with a converged one, made when the object is created.

    deviation: the first difference, or None.
    unchecked: why a part of the group could not be compared, or None.
    half_deleted: the partitions that need no owner because they are being deleted, each with the reason.
    """

    def __init__(
        self,
        group: GroupActivity,
        consumers: Iterable[ConsumerInstance],
        topics: TopicChanges,
        deadlines: GroupDeadlines,
        now_us: int,
    ) -> None:
        self._group = group
        self._topics = topics
        self._deadlines = deadlines
        self._now_us = now_us
        self.half_deleted: dict[str, Reason] = {}
        subscribed = [
            consumer
            for consumer in consumers
            if consumer.node not in group.unobserved
            and consumer.state
            and consumer.status in ("subscribed", "joining", "joined")
        ]
        self._members = [consumer for consumer in subscribed if not self._awaits_join_response(consumer)]
        self._states = [consumer.state for consumer in self._members if consumer.state]
        self.unchecked: Reason | None = POSTPONED if len(self._members) < len(subscribed) else None
        self.deviation = self._first_deviation()

    def _awaits_join_response(self, consumer: ConsumerInstance) -> bool:
        """Whether a classic consumer still waits for JoinGroup. A lost response blocks it until its timeout."""
        state = consumer.state
        if state is None or consumer.status != "joining" or state.protocol != "classic":
            return False
        sent_us = max(state.time_us, self._group.joins_us.get(state.member, 0))  # a retry has its own timeout
        return self._now_us - sent_us <= self._deadlines.join_us

    def _first_deviation(self) -> Deviation | None:
        for consumer in self._members:
            if consumer.status != "joined":
                return Deviation(f"{consumer} has not joined")
        topics = dict.fromkeys(topic for state in self._states for topic in state.topics)
        changes_us = [self._topics.changed_us[topic] for topic in topics if topic in self._topics.changed_us]
        if changes_us and self._now_us - max(changes_us) < self._deadlines.reaction_us:
            self.unchecked = NOT_YET_DUE  # the group is still reacting to a created or deleted partition
            return None
        if self._may_await_matches():
            self.unchecked = NOT_YET_DUE
            return None
        for topic in topics:
            for partition in self._topics.partitions_of(topic):
                if deviation := self._owner_deviation(partition):
                    return deviation
        deviation = self._target_deviation()
        if self._group.unobserved and (deviation or not self._members):
            self.unchecked = NOT_OBSERVED  # the others may be waiting for the consumer that reports nothing
            return None
        return deviation

    def _may_await_matches(self) -> bool:
        """Return whether a regular expression, or one of its topics, is newer than the coordinator must know."""
        group, deadlines = self._group, self._deadlines
        topics = [topic for state in self._states if state.member in group.regex_members for topic in state.topics]
        if not topics or not deadlines.regex_us:
            return False
        changed_us = max(group.regex_us, *(self._topics.changed_us.get(topic, 0) for topic in topics))
        return self._now_us - changed_us < deadlines.regex_us + deadlines.reaction_us

    def _owner_deviation(self, partition: str) -> Deviation | None:
        owners = [str(consumer) for consumer in self._members if partition in consumer.owned]
        if len(owners) > 1:
            return Deviation(f"{' and '.join(owners)} own {partition}", (partition,))
        if owners:
            return None
        if self._group.unobserved:
            self.unchecked = NOT_OBSERVED  # the consumer that reports nothing may own it
        elif not self._must_know(partition):
            self.unchecked = NOT_YET_DUE
        elif reason := self._topics.why_half_deleted(partition):
            self.half_deleted[partition] = reason  # in ZooKeeper mode, brokers no longer list its topic
        else:
            return Deviation(f"no consumer owns {partition}", (partition,))
        return None

    def _must_know(self, partition: str) -> bool:
        """Return whether the group must have noticed by now that the partition needs an owner."""
        group, topics = self._group, self._topics
        topic, index = split_partition(partition)
        # A static member restarts with another subscription. Its successor inherits the old partitions and starts no
        # rebalance, so nobody gets those of a topic that it has added or dropped.
        is_dropped = any(topic not in state.topics for state in self._states)
        if group.is_replaced and (partition not in group.assigned or is_dropped):
            return False
        # A classic leader knows the original partitions, and learns of added ones only when its metadata expires.
        if group.unled_since_us is None:
            is_original = int(index) < topics.fewest_partitions[topic]
            return is_original or self._now_us - topics.changed_us[topic] > self._deadlines.metadata_us
        # In the consumer protocol, the coordinator watches the topics.
        if any(state.protocol == "consumer" for state in self._states):
            return True
        # The last such member has left, and the group was downgraded without a rebalance. It has no leader, so nobody
        # notices a partition that the coordinator had not yet assigned.
        return topics.created_us[partition] + self._deadlines.reaction_us < group.unled_since_us

    def _target_deviation(self) -> Deviation | None:
        snapshot = self._group.snapshot
        if snapshot is None or not self._members:
            return None
        for consumer in self._members:
            if consumer.member not in snapshot.members:
                return Deviation(f"{consumer} believes that it has joined, but it is not a member")
            member = snapshot.members[consumer.member]
            owns_target = sorted(map(snapshot.by_id, consumer.owned)) == sorted(member["target"])
            if member["protocol"] == "consumer" and not owns_target:
                return Deviation(f"{consumer} owns {sorted(consumer.owned)}, and its target is {member['target']}")
        return None if snapshot.state == "Stable" else Deviation(f"the group is {snapshot.state}")
