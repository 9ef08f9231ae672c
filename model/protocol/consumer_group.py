"""Messages of the consumer group protocol (KIP-848), and the requests that list and describe groups of both protocols.

The protocol names a partition by (topic id, partition index), so a recreated topic has other partitions.
"""

from dataclasses import dataclass
from typing import NamedTuple

from fencepost.model.protocol.epochs import MemberEpoch, ReportedEpoch
from fencepost.model.protocol.group import TopicPartition

TopicIdPartition = tuple[str, int]

#: The member epochs with which a member joins, leaves, and leaves to return under its instance id.
JOIN_EPOCH, LEAVE_EPOCH, STATIC_LEAVE_EPOCH = 0, -1, -2
#: The two protocols, as `group.protocol` and ListGroups name them.
CLASSIC, CONSUMER = "classic", "consumer"


@dataclass(slots=True)
class ConsumerGroupHeartbeatRequest:
    """ConsumerGroupHeartbeat (68). The fields from `rebalance_timeout_us` to `owned` are None if they are unchanged.

    member_id: made by the client. In version 0 it is "" in a join, and the coordinator makes one.
    regex: "" removes the regular expression.
    sequence: not in Kafka. It rises with each request of a member, so that the coordinator can refuse a late one.
    """

    group: str
    member_id: str
    member_epoch: MemberEpoch
    instance_id: str | None = None
    rebalance_timeout_us: int | None = None
    topics: tuple[str, ...] | None = None
    regex: str | None = None
    assignor: str | None = None
    owned: tuple[TopicIdPartition, ...] | None = None
    principal: str = "User:admin"
    sequence: int | None = None
    client_id: str = ""


@dataclass(slots=True)
class ConsumerGroupHeartbeatResponse:
    """The response to ConsumerGroupHeartbeat.

    assignment: the partitions that the member may own now, or None if they are unchanged.
    """

    error: str | None
    member_id: str | None = None
    member_epoch: ReportedEpoch = 0
    heartbeat_interval_us: int = 0
    assignment: tuple[TopicIdPartition, ...] | None = None


@dataclass(slots=True)
class ListGroupsRequest:
    """ListGroups (16): the groups that this broker coordinates."""

    principal: str = "User:admin"


class ListedGroup(NamedTuple):
    """One group in the response to ListGroups.

    protocol: CLASSIC or CONSUMER. protocol_type: such as "consumer" or "connect"; "" if it has only offsets.
    """

    group: str
    protocol: str
    protocol_type: str
    state: str


@dataclass(slots=True)
class ListGroupsResponse:
    error: str | None
    groups: tuple[ListedGroup, ...] = ()


@dataclass(slots=True)
class DescribeGroupRequest:
    """DescribeGroups (15) for a CLASSIC group, or ConsumerGroupDescribe (69) for a CONSUMER group."""

    group: str
    protocol: str = CLASSIC
    principal: str = "User:admin"


class DescribedMember(NamedTuple):
    """A member of a classic group. Like Kafka, only a stable group shows the last three fields."""

    member_id: str
    instance_id: str | None
    client_id: str
    topics: tuple[str, ...]
    metadata: object = None
    assignment: tuple[TopicPartition, ...] = ()
    opaque_assignment: object = None


class DescribedConsumer(NamedTuple):
    """A member of a consumer group. protocol: the one that it uses. assignment: also what it has to revoke."""

    member_id: str
    instance_id: str | None
    client_id: str
    topics: tuple[str, ...]
    regex: str
    protocol: str
    member_epoch: ReportedEpoch
    assignment: tuple[TopicIdPartition, ...]
    target: tuple[TopicIdPartition, ...]


@dataclass(slots=True)
class DescribeGroupResponse:
    """The response to DescribeGroups or ConsumerGroupDescribe.

    A missing group, or one of the other protocol, is GROUP_ID_NOT_FOUND (before version 6: the state "Dead").
    assignor: the protocol that a stable classic group has chosen, or the server's assignor of a consumer group.
    members: those of a classic group. consumers: those of a consumer group.
    epoch: the generation or the group epoch.
    """

    error: str | None
    state: str = ""
    protocol_type: str = ""
    assignor: str = ""
    epoch: ReportedEpoch = -1
    assignment_epoch: ReportedEpoch = -1
    members: tuple[DescribedMember, ...] = ()
    consumers: tuple[DescribedConsumer, ...] = ()
