"""A share group in __consumer_offsets. Kafka has a record for each member and assignment; here there is one."""

from dataclasses import dataclass, field
from typing import NamedTuple

from fencepost.histories.group_partitions import SHARE_GROUP_PREFIX, escaped
from fencepost.model.protocol.consumer_group import TopicIdPartition


@dataclass(frozen=True, slots=True)  # as a tuple it would equal the key of a classic group
class ShareGroupKey:
    group: str

    def __str__(self) -> str:
        return SHARE_GROUP_PREFIX + escaped(self.group)


class ShareMember(NamedTuple):
    """A member of a share group.

    target: the partitions that the assignor has given it.
    assignment: the partitions that it has been told to read, as of its `epoch`.
    """

    topics: tuple[str, ...] = ()
    client_id: str = ""
    epoch: int = 0
    previous_epoch: int = 0
    target: tuple[TopicIdPartition, ...] = ()
    assignment: tuple[TopicIdPartition, ...] = ()


@dataclass(frozen=True, slots=True)
class ShareGroup:
    """A share group, as the value of its record. All replicas share the object, so a change makes a copy.

    initialized: the partitions that have a state at their share coordinators.
    assignable: those of them that exist and have a subscriber, as of `epoch`.
    assigned_us: when the targets of `assignment_epoch` were computed, by the wall clock.
    """

    epoch: int = 1
    members: dict[str, ShareMember] = field(default_factory=dict)
    initialized: tuple[TopicIdPartition, ...] = ()
    assignable: tuple[TopicIdPartition, ...] = ()
    assignment_epoch: int = 1
    assigned_us: int | None = None

    @property
    def state(self) -> str:
        """Stable or Empty. Nothing waits for a revocation, so a share group never rebalances."""
        return "Stable" if self.members else "Empty"

    def __str__(self) -> str:
        members = ",".join(f"{escaped(name)}:{member.epoch}" for name, member in self.members.items())
        return f"e{self.epoch}[{members}]{len(self.initialized)}"
