"""The messages of share groups (KIP-932): those of members, of administrators, and to the share coordinator."""

from dataclasses import dataclass, field
from typing import NamedTuple

from fencepost.model.protocol.consumer_group import TopicIdPartition
from fencepost.model.protocol.epochs import ReportedEpoch, SessionEpoch, ShareEpoch, UncheckedEpoch
from fencepost.model.protocol.records import RecordBatch

#: The epochs with which a member joins or leaves its group, and opens or closes a share session.
FIRST_EPOCH, FINAL_EPOCH = 0, -1
#: The start offset of a share-partition whose leader has not stored one yet.
UNSET = -1


class ShareKey(NamedTuple):
    """The key of a share-partition. Its text, `group:topic id:partition`, determines its share coordinator."""

    group: str
    topic_id: str
    partition: int

    def __str__(self) -> str:
        return f"{self.group}:{self.topic_id}:{self.partition}"


class Acknowledgement(NamedTuple):
    """A member's acknowledgement of the offsets from `first` to `last`, inclusive. `how` is its type, such as RENEW."""

    first: int
    last: int
    how: str


class Acquired(NamedTuple):
    """Offsets that a member now holds, and their delivery count."""

    first: int
    last: int
    deliveries: int


class StoredRange(NamedTuple):
    """Offsets that are finished (acknowledged or archived), or available after so many deliveries."""

    first: int
    last: int
    is_finished: bool
    deliveries: int


class ShareState(NamedTuple):
    """The durable state of a share-partition. Offsets from the start on that no range has are available."""

    state_epoch: ShareEpoch
    leader_epoch: ShareEpoch = -1
    start_offset: int = UNSET
    ranges: tuple[StoredRange, ...] = ()


# --- members ----------------------------------------------------------------------------------------------------------


@dataclass(slots=True)
class ShareGroupHeartbeatRequest:
    """ShareGroupHeartbeat (76). topics: None if they are unchanged."""

    group: str
    member_id: str
    member_epoch: UncheckedEpoch
    topics: tuple[str, ...] | None = None
    principal: str = "User:admin"
    client_id: str = ""


@dataclass(slots=True)
class ShareGroupHeartbeatResponse:
    """The response to ShareGroupHeartbeat. `assignment` is None if it is unchanged."""

    error: str | None
    member_epoch: ReportedEpoch = 0
    interval_us: int = 0
    assignment: tuple[TopicIdPartition, ...] | None = None


@dataclass(slots=True)
class ShareAcknowledgeRequest:
    """ShareAcknowledge (79)."""

    group: str
    member_id: str
    session_epoch: SessionEpoch
    acknowledgements: dict[TopicIdPartition, tuple[Acknowledgement, ...]] = field(default_factory=dict)
    principal: str = "User:admin"


@dataclass(slots=True)
class ShareFetchRequest(ShareAcknowledgeRequest):
    """ShareFetch (78). It reads all partitions of the session, after these have been added and forgotten.

    max_records: whole batches may exceed it, unless it `is_strict` (KIP-1206).
    batch_size: the leader keeps about so many records together when it delivers them again.
    """

    added: tuple[TopicIdPartition, ...] = ()
    forgotten: tuple[TopicIdPartition, ...] = ()
    max_wait_us: int = 0
    max_bytes: int = 1_048_576
    max_records: int = 500
    batch_size: int = 500
    is_strict: bool = False


class Delivery(NamedTuple):
    """What a fetch got of one partition. The batches may also have records that it has not acquired."""

    error: str | None = None
    acquired: tuple[Acquired, ...] = ()
    batches: tuple[RecordBatch, ...] = ()
    #: For the history of a fetch that got nothing. Kafka does not send it.
    start_offset: int = UNSET


@dataclass(slots=True)
class ShareFetchResponse:
    """The response to ShareFetch and ShareAcknowledge. acknowledged: the error of each partition, or None."""

    error: str | None
    acknowledged: dict[TopicIdPartition, str | None] = field(default_factory=dict)
    deliveries: dict[TopicIdPartition, Delivery] = field(default_factory=dict)
    lock_us: int = 0


# --- administrators ---------------------------------------------------------------------------------------------------


@dataclass(slots=True)
class AlterShareOffsetsRequest:
    """AlterShareGroupOffsets (91)."""

    group: str
    start_offsets: dict[TopicIdPartition, int]
    principal: str = "User:admin"


@dataclass(slots=True)
class DeleteShareOffsetsRequest:
    """DeleteShareGroupOffsets (92). Without `topic_ids` it is DeleteGroups (42)."""

    group: str
    topic_ids: tuple[str, ...] | None
    principal: str = "User:admin"


@dataclass(slots=True)
class DescribeShareOffsetsRequest:
    """DescribeShareGroupOffsets (90). Without `partitions`, it is about all that the group has."""

    group: str
    partitions: tuple[TopicIdPartition, ...] | None
    principal: str = "User:admin"


class ShareOffset(NamedTuple):
    """One partition in the response to DescribeShareGroupOffsets.

    lag: how many offsets up to the high watermark are not finished; -1 if that is not known.
    """

    error: str | None
    start_offset: int = UNSET
    leader_epoch: ReportedEpoch = 0
    lag: int = -1


@dataclass(slots=True)
class ShareOffsetsResponse:
    error: str | None
    partitions: dict[TopicIdPartition, ShareOffset] = field(default_factory=dict)


# --- the share coordinator --------------------------------------------------------------------------------------------


@dataclass(slots=True)
class InitializeShareStateRequest:
    """InitializeShareGroupState (83). is_reset: not in Kafka, where every such request replaces the state."""

    key: ShareKey
    state_epoch: ShareEpoch
    start_offset: int
    is_reset: bool = False


@dataclass(slots=True)
class ReadShareStateRequest:
    """ReadShareGroupState (84). With the leader epoch -1 it is ReadShareGroupStateSummary (87)."""

    key: ShareKey
    leader_epoch: ShareEpoch = -1


@dataclass(slots=True)
class WriteShareStateRequest:
    """WriteShareGroupState (85). change: the writer's epochs, its start offset, and the ranges that have changed."""

    key: ShareKey
    change: ShareState


@dataclass(slots=True)
class DeleteShareStateRequest:
    """DeleteShareGroupState (86). state_epoch: not in Kafka. It lets the coordinator refuse a late request."""

    key: ShareKey
    state_epoch: ShareEpoch


StateRequest = InitializeShareStateRequest | ReadShareStateRequest | WriteShareStateRequest | DeleteShareStateRequest


@dataclass(slots=True)
class ShareStateResponse:
    error: str | None
    state: ShareState | None = None
