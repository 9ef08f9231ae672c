"""The coordinator's state of a consumer group (ConsumerGroup): its records, two indexes, and its members' timers.

After the load, only the replay of a record changes the tables (`ConsumerGroupStore`).
"""

from collections.abc import Iterable
from typing import Any

from fencepost.model.broker.groups import consumer_records as records
from fencepost.model.kernel.scheduler import Timer, cancel
from fencepost.model.protocol import patterns
from fencepost.model.protocol.consumer_group import TopicIdPartition

#: A new group has this epoch, so that no member has the epoch of a join.
_NEW_GROUP, _NO_TARGET = records.GroupEpoch(1), records.TargetEpoch(1)
#: What a member has in place of a record that the load did not find.
_NO_METADATA, _NO_ASSIGNMENT = records.MemberMetadata(), records.CurrentAssignment()


def subscribed_topics(member: records.MemberMetadata, existing: Iterable[str]) -> list[str]:
    """Return the topics that a member names, and the `existing` ones that its regular expression matches."""
    matches = [name for name in existing if patterns.matches(member.regex, name)] if member.regex else ()
    return list(dict.fromkeys((*member.topics, *matches)))


class Session:
    """What a coordinator knows about a member and does not write.

    deadline_us: when the session expires. `timer` fires no later. heard_us: when it was last renewed.
    timeout_us: that of its last renewal. A change of the group's setting applies from the next one.
    rebalance_timer: removes a member that does not revoke, join or sync in time.
    sequence: that of the member's newest request.
    """

    __slots__ = ("deadline_us", "heard_us", "rebalance_timer", "sequence", "timeout_us", "timer")

    def __init__(self) -> None:
        self.deadline_us = self.heard_us = 0
        self.timeout_us = 0
        self.sequence = -1
        self.timer: Timer | None = None
        self.rebalance_timer: Timer | None = None

    def end(self) -> None:
        cancel(self.timer)
        cancel(self.rebalance_timer)


class ConsumerGroup:
    """A group whose coordinator computes the assignment.

    tables: table -> member id, or "" -> the value of its last record. `members`, `targets` and `current` are three.
    held: partition -> the member that has it assigned, or has not revoked it yet.
    static_members: instance id -> its current member id.
    """

    __slots__ = ("current", "group_id", "held", "members", "sessions", "static_members", "tables", "targets")

    def __init__(self, group_id: str) -> None:
        self.group_id = group_id
        self.members: dict[str, records.MemberMetadata] = {}
        self.targets: dict[str, records.MemberTarget] = {}
        self.current: dict[str, records.CurrentAssignment] = {}
        #: In the order of their tombstones.
        self.tables: dict[str, dict[str, Any]] = {
            records.CURRENT: self.current,
            records.TARGET: self.targets,
            records.TARGET_EPOCH: {},
            records.MEMBER: self.members,
            records.GROUP: {},
        }
        self.held: dict[TopicIdPartition, str] = {}
        self.static_members: dict[str, str] = {}
        self.sessions: dict[str, Session] = {}

    @property
    def metadata(self) -> records.GroupEpoch:
        metadata: records.GroupEpoch = self.tables[records.GROUP].get("", _NEW_GROUP)
        return metadata

    @property
    def target_epoch(self) -> records.TargetEpoch:
        target_epoch: records.TargetEpoch = self.tables[records.TARGET_EPOCH].get("", _NO_TARGET)
        return target_epoch

    @property
    def state(self) -> str:
        """Empty, Assigning, Reconciling or Stable."""
        if not self.members:
            return "Empty"
        epoch = self.target_epoch.epoch
        if self.metadata.epoch > epoch:
            return "Assigning"
        return (
            "Stable"
            if all(member.state == records.STABLE and member.epoch == epoch for member in self.current.values())
            else "Reconciling"
        )

    def complete_members(self) -> None:
        """Give each loaded member both rows. In Kafka, either record creates the member (getOrMaybeCreateMember).

        One is missing if compaction has removed it, and the log has lost the record that replaced it.
        """
        for member_id in (*self.members, *self.current):
            self.members.setdefault(member_id, _NO_METADATA)
            self.current.setdefault(member_id, _NO_ASSIGNMENT)

    def records(self) -> dict[records.ConsumerKey, object]:
        """Return the last record of each key."""
        return {
            records.ConsumerKey(self.group_id, table, member_id): value
            for table, rows in self.tables.items()
            for member_id, value in sorted(rows.items())
            if value is not _NO_METADATA and value is not _NO_ASSIGNMENT
        }

    def target_of(self, member_id: str) -> tuple[TopicIdPartition, ...]:
        return self.targets[member_id].partitions if member_id in self.targets else ()

    def generation_of(self, member_id: str) -> int:
        """Return the epoch that the member's commits should have; -1 if it is unknown."""
        return self.current[member_id].epoch if member_id in self.current else -1

    def topics_of(self, member_id: str) -> list[str]:
        return subscribed_topics(self.members[member_id], (topic.name for topic in self.metadata.topics))

    def awaits_matches(self, member_id: str) -> bool:
        """Return whether the member's regular expression is not resolved yet. The model resolves it at once."""
        return False

    def subscribes_to(self, topic: str) -> bool:
        return any(topic in subscribed_topics(member, (topic,)) for member in self.members.values())
