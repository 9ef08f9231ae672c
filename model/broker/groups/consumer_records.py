"""The records of a consumer group in __consumer_offsets (CoordinatorRecordType 3 and 5 to 8).

A group is the last value of each of its keys, so compaction does not change it. The group's record lists the subscribed
topics where Kafka has their hash, and so needs no records for regular expressions.

A *table* is one type of record: the group epoch, the epoch of the target assignment, and the members' metadata, targets
and current assignments. A *row* is one key of that type.
"""

from collections.abc import Iterable
from typing import NamedTuple

from fencepost.histories.group_partitions import escaped
from fencepost.model.protocol.consumer_group import TopicIdPartition
from fencepost.model.protocol.group import Protocols, partition_name

#: The tables of a group. The first two have one row, and the others one for each member.
GROUP, TARGET_EPOCH, MEMBER, TARGET, CURRENT = "group", "target-epoch", "member", "target", "current"
#: The states of a member.
STABLE, UNREVOKED, UNRELEASED = "STABLE", "UNREVOKED_PARTITIONS", "UNRELEASED_PARTITIONS"


def _listed(partitions: Iterable[TopicIdPartition]) -> str:
    return "+".join(map(partition_name, partitions))


class ConsumerKey(NamedTuple):
    """The key of a consumer group's record. `member_id` is "" for a record about the whole group."""

    group: str
    table: str
    member_id: str = ""

    def __str__(self) -> str:
        return "#".join(map(escaped, self if self.member_id else self[:2]))


class SubscribedTopic(NamedTuple):
    name: str
    topic_id: str
    partitions: int


class GroupEpoch(NamedTuple):
    """The group epoch, and the existing topics that the members subscribed to when it began."""

    epoch: int
    topics: tuple[SubscribedTopic, ...] = ()

    def __str__(self) -> str:
        return f"e{self.epoch}[{'+'.join(f'{topic.topic_id}*{topic.partitions}' for topic in self.topics)}]"


class TargetEpoch(NamedTuple):
    """The group epoch for which the target was computed, and when, by the coordinator's wall clock."""

    epoch: int
    computed_us: int | None = None

    def __str__(self) -> str:
        return f"e{self.epoch}"


class ClassicMetadata(NamedTuple):
    """What only a member that uses the classic protocol has."""

    session_timeout_us: int
    protocols: Protocols


class MemberMetadata(NamedTuple):
    """A member's identity and subscription. `regex` and `assignor` are "" if it has none."""

    instance_id: str | None = None
    rebalance_timeout_us: int = 0
    topics: tuple[str, ...] = ()
    regex: str = ""
    assignor: str = ""
    client_id: str = ""
    classic: ClassicMetadata | None = None

    def __str__(self) -> str:
        words = (self.instance_id, "classic" if self.classic else "", self.assignor, self.regex)
        return f"[{'+'.join(self.topics)}]({' '.join(word for word in words if word)})"


class MemberTarget(NamedTuple):
    """The partitions that a member should come to own."""

    partitions: tuple[TopicIdPartition, ...] = ()

    def __str__(self) -> str:
        return f"[{_listed(self.partitions)}]"


class CurrentAssignment(NamedTuple):
    """A member's epoch and partitions, on its way to its target assignment.

    assigned, revoking: (partition, the epoch in which the member got it), sorted (KIP-1251).
    sequence: the number of the member's request that last wrote this record. Kafka lacks this field; the model refuses
    late heartbeats by it.
    """

    epoch: int = 0
    previous_epoch: int = -1
    state: str = STABLE
    assigned: tuple[tuple[TopicIdPartition, int], ...] = ()
    revoking: tuple[tuple[TopicIdPartition, int], ...] = ()
    sequence: int = -1

    @property
    def partitions(self) -> tuple[TopicIdPartition, ...]:
        """The assigned partitions."""
        return tuple(dict(self.assigned))

    @property
    def held(self) -> dict[TopicIdPartition, int]:
        """The partitions that no other member may get, each with its epoch."""
        return dict(self.assigned + self.revoking)

    def __str__(self) -> str:
        revoking = f" revoking [{_listed(dict(self.revoking))}]" if self.revoking else ""
        return f"e{self.epoch} after e{self.previous_epoch} {self.state} [{_listed(self.partitions)}]{revoking}"
