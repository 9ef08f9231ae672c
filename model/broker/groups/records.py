"""The records that the group coordinator writes to __consumer_offsets.

A key identifies an offset or a group. The value is its latest state, or None for a tombstone. Keys and values print in
a short form, because a history names a record as `key=value`.
"""

from typing import NamedTuple

from fencepost.histories.group_partitions import escaped
from fencepost.model.protocol.group import CONSUMER_PROTOCOL_TYPE, Protocols, TopicPartition, partition_name


class OffsetKey(NamedTuple):
    """The committed offset of one group in one partition."""

    group: str
    partition: TopicPartition

    def __str__(self) -> str:
        return f"{escaped(self.group)}/{partition_name(self.partition)}"


class OffsetValue(NamedTuple):
    """A committed offset, the leader epoch of the last record read (-1 if unknown), and the committing member.

    commit_us: the time of the commit, by the coordinator's wall clock.
    expire_us: when it expires by that clock, if the commit had a retention of its own.
    """

    offset: int
    leader_epoch: int
    member_id: str
    generation: int
    commit_us: int
    expire_us: int | None = None
    metadata: str = ""
    instance_id: str | None = None

    def __str__(self) -> str:
        return f"{self.offset}({self.member_id or 'no member'} g{self.generation} at {self.commit_us})"


class GroupKey(NamedTuple):
    """The metadata of one group."""

    group: str

    def __str__(self) -> str:
        return escaped(self.group)


class MemberValue(NamedTuple):
    """A member as it is persisted."""

    member_id: str
    instance_id: str | None
    session_timeout_us: int
    rebalance_timeout_us: int
    topics: tuple[str, ...]
    assignment: tuple[TopicPartition, ...]
    protocols: Protocols = (("roundrobin", None),)
    client_id: str = ""
    opaque_assignment: object = None


class GroupValue(NamedTuple):
    """A group as it is persisted: its generation, leader and members with their assignments.

    emptied_us: when it last became empty, by the coordinator's wall clock.
    is_rebalance_due: a downgrade wrote it, and began a rebalance. Kafka lacks this field.
    """

    generation: int
    leader_id: str | None
    members: tuple[MemberValue, ...]
    emptied_us: int | None = None
    protocol_type: str = CONSUMER_PROTOCOL_TYPE
    protocol_name: str = "roundrobin"
    has_user_data: bool = False
    is_rebalance_due: bool = False

    def __str__(self) -> str:
        members = ",".join(
            f"{escaped(member.member_id)}:{'+'.join(map(partition_name, member.assignment))}" for member in self.members
        )
        return f"g{self.generation}[{members}]"
