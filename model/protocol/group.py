"""Messages of consumer groups (the classic protocol). A topic-partition is (topic, partition index)."""

from collections.abc import Iterable
from dataclasses import dataclass, field

from fencepost.model.protocol.epochs import Generation, ReportedEpoch, UncheckedEpoch

TopicPartition = tuple[str, int]
#: The protocols (assignors) that a member supports, best first, each with metadata that only the group leader reads.
Protocols = tuple[tuple[str, object], ...]

#: The protocol type of consumers. Kafka Connect, for example, has another.
CONSUMER_PROTOCOL_TYPE = "consumer"


def partition_name(topic_partition: TopicPartition) -> str:
    """Return the name that histories use, such as `orders-0`."""
    return f"{topic_partition[0]}-{topic_partition[1]}"


def indexes_by_topic(partitions: Iterable[tuple[str, int]]) -> dict[str, list[int]]:
    """Group partitions by their topic, as the protocol does."""
    topics: dict[str, list[int]] = {}
    for topic, index in partitions:
        topics.setdefault(topic, []).append(index)
    return topics


@dataclass(slots=True)
class FindCoordinatorRequest:
    """FindCoordinator (10). With `for_transactions` (key type 1), `group` is a transactional id."""

    group: str
    principal: str = "User:admin"
    for_transactions: bool = False


@dataclass(slots=True)
class FindCoordinatorResponse:
    """The leader of the key's partition of the coordinator's topic, according to the responding broker."""

    error: str | None
    coordinator_id: int = -1


@dataclass(slots=True)
class JoinGroupRequest:
    """JoinGroup (11). `member_id` is "" in a member's first request.

    topics, owned: the subscription and the owned partitions, which a consumer's metadata contains.
    requires_member_id: a new dynamic member first gets its id with MEMBER_ID_REQUIRED (version 4, KIP-394).
    can_skip_assignment: the member understands `skip_assignment` (version 9, KIP-814).
    sequence: not in Kafka; as in ConsumerGroupHeartbeatRequest. Only a consumer group reads it.
    """

    group: str
    member_id: str
    instance_id: str | None
    session_timeout_us: int
    rebalance_timeout_us: int
    topics: tuple[str, ...]
    principal: str = "User:admin"
    protocol_type: str = CONSUMER_PROTOCOL_TYPE
    protocols: Protocols = (("roundrobin", None),)
    owned: tuple[TopicPartition, ...] = ()
    requires_member_id: bool = False
    can_skip_assignment: bool = False
    sequence: int | None = None
    client_id: str = ""


@dataclass(slots=True)
class JoinGroupResponse:
    """The response to JoinGroup.

    Only the group leader gets `members`, ((member id, subscribed topics), ...), and `member_metadata`.
    member_metadata: ((member id, instance id, its metadata for `protocol_name`), ...).
    skip_assignment: the leader must not compute an assignment, because the group has one.
    """

    error: str | None
    generation: ReportedEpoch = -1
    member_id: str = ""
    leader_id: str = ""
    members: tuple[tuple[str, tuple[str, ...]], ...] = ()
    coordinator_epoch: ReportedEpoch = -1
    protocol_type: str | None = None
    protocol_name: str | None = None
    member_metadata: tuple[tuple[str, str | None, object], ...] = ()
    skip_assignment: bool = False


@dataclass(slots=True)
class SyncGroupRequest:
    """SyncGroup (14). Only the group leader sends `assignments`: ((member id, partitions), ...).

    opaque_assignments: ((member id, what that member gets back unchanged), ...).
    has_user_data: one of them has an assignor's own data, so the group cannot be upgraded to a consumer group.
    protocol_type, protocol_name: if given, they must be the group's (version 5).
    """

    group: str
    member_id: str
    instance_id: str | None
    generation: Generation
    assignments: tuple[tuple[str, tuple[TopicPartition, ...]], ...] = ()
    principal: str = "User:admin"
    opaque_assignments: tuple[tuple[str, object], ...] = ()
    has_user_data: bool = False
    protocol_type: str | None = None
    protocol_name: str | None = None


@dataclass(slots=True)
class SyncGroupResponse:
    """The member's partitions. `opaque_assignment` is None if the leader sent none, or the coordinator assigned."""

    error: str | None
    assignment: tuple[TopicPartition, ...] = ()
    opaque_assignment: object = None
    protocol_type: str | None = None
    protocol_name: str | None = None


@dataclass(slots=True)
class GroupHeartbeatRequest:
    """Heartbeat (12)."""

    group: str
    member_id: str
    instance_id: str | None
    generation: Generation
    principal: str = "User:admin"


@dataclass(slots=True)
class LeaveGroupRequest:
    """LeaveGroup (13)."""

    group: str
    member_id: str
    instance_id: str | None = None
    principal: str = "User:admin"


@dataclass(slots=True)
class GroupResponse:
    """The response to Heartbeat and LeaveGroup."""

    error: str | None


@dataclass(slots=True)
class OffsetCommitRequest:
    """OffsetCommit (8). A consumer that is not a group member sends generation -1 and member id "".

    offsets: entries of ((topic, partition), offset, leader epoch or -1).
    retention_us: replaces offsets.retention.minutes for these offsets (RetentionTimeMs, versions 2 to 4).
    metadata: the text that the client stores with an offset.
    knows_member_epochs: version 9 or later. A member of the consumer protocol sends its epoch as `generation`.
    owned_only: not in Kafka. A consumer group refuses the commit if the member does not hold every partition.
    """

    group: str
    generation: Generation
    member_id: str
    instance_id: str | None
    offsets: tuple[tuple[TopicPartition, int, int], ...]
    principal: str = "User:admin"
    retention_us: int | None = None
    metadata: dict[TopicPartition, str] = field(default_factory=dict)
    knows_member_epochs: bool = False
    owned_only: bool = False


@dataclass(slots=True)
class OffsetCommitResponse:
    """The response to OffsetCommit.

    If `error` is None, the offsets of all topics were committed, except those in `refused` (topic -> error).

    The other fields exist only for checkers and reports. record_offset: the offset of the last commit record.
    partition: the partition that holds it, such as "__consumer_offsets-0".
    """

    error: str | None
    coordinator_epoch: ReportedEpoch = -1
    record_offset: int = -1
    partition: str | None = None
    refused: dict[str, str] = field(default_factory=dict)


@dataclass(slots=True)
class OffsetFetchRequest:
    """OffsetFetch (9). `partitions` None asks for all. A consumer group checks the member, if one is named.

    confirm_leadership: not in Kafka. With `require_stable`, a deposed coordinator does not answer from its old state.
    """

    group: str
    partitions: tuple[TopicPartition, ...] | None
    require_stable: bool = True
    principal: str = "User:admin"
    member_id: str | None = None
    member_epoch: UncheckedEpoch = -1
    confirm_leadership: bool = False


@dataclass(slots=True)
class OffsetFetchResponse:
    """The response to OffsetFetch.

    offsets: entries of ((topic, partition), offset or -1). leader_epochs: the epoch of each entry, or -1.
    unstable: the partitions with an offset in an open transaction, if the request requires stable offsets. `error` is
    then UNSTABLE_OFFSET_COMMIT, which Kafka sends only for these partitions, and their offset is -1.
    metadata: the text of each entry.
    """

    error: str | None
    offsets: tuple[tuple[TopicPartition, int], ...] = ()
    coordinator_epoch: ReportedEpoch = -1
    leader_epochs: tuple[ReportedEpoch, ...] = ()
    unstable: tuple[TopicPartition, ...] = ()
    metadata: tuple[str, ...] = ()


@dataclass(slots=True)
class OffsetDeleteRequest:
    """OffsetDelete (47)."""

    group: str
    partitions: tuple[TopicPartition, ...]
    principal: str = "User:admin"


@dataclass(slots=True)
class DeleteGroupRequest:
    """DeleteGroups (42) for one group."""

    group: str
    principal: str = "User:admin"


@dataclass(slots=True)
class DeletionResponse:
    """The response to OffsetDelete and DeleteGroups. The last two fields locate the last tombstone, if there is one."""

    error: str | None
    coordinator_epoch: ReportedEpoch = -1
    record_offset: int = -1
    partition: str | None = None
