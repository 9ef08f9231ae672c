"""Messages of the data plane: Produce, Fetch, offset lookups and Metadata.

Each request is for one partition. Batching several partitions would not affect any property that Fencepost checks.
"""

from dataclasses import dataclass, field
from typing import NamedTuple

from fencepost.model.protocol.epochs import EpochStarts, LeaderEpoch, ProducerEpoch, ReplicaEpoch, ReportedEpoch
from fencepost.model.protocol.records import Payload, RecordBatch

#: The special timestamps of ListOffsets.
LATEST, EARLIEST, MAX_TIMESTAMP = -1, -2, -3
#: Those of tiered storage: the start of the local log, the last remote offset, and the first that is yet to be copied.
EARLIEST_LOCAL, LATEST_TIERED, EARLIEST_PENDING_UPLOAD = -4, -5, -6


@dataclass(slots=True)
class ProduceRequest:
    """Produce (0): one batch for one partition. It has no leader epoch, because KIP-359 was never implemented.

    acks: 0, 1 or -1 (all).
    base_sequence: the sequence number of the first value, if `producer_id` >= 0.
    transactional_id: set if the batch is transactional.
    transaction_version: 2 if the leader adds the partition to the transaction (from version 12 of the request), else 1.
    payload: a real client's batch. `values` is then empty, unless compaction needs the keys and the tombstones (None).
    lacks_replicas: not in Kafka. A fault makes the ISR too small at the moment of this append.
    skew_us: how far a simulated producer's timestamps are ahead of the leader's clock.
    """

    topic: str
    partition: int
    values: tuple[object, ...]
    acks: int
    timeout_us: int
    principal: str = "User:admin"
    producer_id: int = -1
    producer_epoch: ProducerEpoch = -1
    base_sequence: int = -1
    keys: tuple[object, ...] | None = None
    transactional_id: str | None = None
    transaction_version: int = 1
    payload: Payload | None = None
    lacks_replicas: bool = False
    skew_us: int = 0


@dataclass(slots=True)
class ProduceResponse:
    """Where the batch was appended. Kafka does not send `leader_epoch`; it only serves to explain a failure."""

    error: str | None
    base_offset: int = -1
    leader_epoch: ReportedEpoch = -1


@dataclass(slots=True)
class FetchRequest:
    """Fetch (1) of one partition, by a follower (`replica_id` >= 0) or a consumer (-1).

    replica_epoch: the follower's broker epoch, or -1 if unknown.
    current_leader_epoch: -1 skips the epoch check.
    last_fetched_epoch: -1 if the log is empty or the sender is older than Kafka 2.7.
    max_wait_us: a negative one does not even wait for tiered storage.
    max_bytes: the limit of the response. Its first batch is sent even if that is larger (KIP-74).
    read_committed: read only below the last stable offset, and list the aborted transactions.
    name: the name of the partition, such as "orders-0".
    """

    topic: str
    partition: int
    topic_id: str | None
    replica_id: int
    replica_epoch: ReplicaEpoch
    current_leader_epoch: LeaderEpoch
    fetch_offset: int
    last_fetched_epoch: ReportedEpoch
    log_start_offset: int
    max_wait_us: int
    max_bytes: int
    principal: str = "User:admin"
    read_committed: bool = False
    name: str = field(init=False)

    def __post_init__(self) -> None:
        self.name = f"{self.topic}-{self.partition}"


@dataclass(slots=True)
class FetchResponse:
    """Whole batches, or the diverging (epoch, exclusive end offset), plus the leader's high watermark and log start.

    batches: the first one may begin below the fetch offset.
    last_stable_offset: sent to consumers only.
    aborted: for read_committed, (producer id, first offset) of the aborted transactions that overlap the batches.
    epochs: for a follower behind the log start, (epoch, start offset) of the epochs that began below it. Kafka sends
    none, and restores them only from tiered storage.
    local_start_offset: set only if the fetch is below it. A follower then also gets all epochs; Kafka's asks for both.
    """

    error: str | None
    high_watermark: int = -1
    log_start_offset: int = 0
    batches: tuple[RecordBatch, ...] = ()
    diverging: tuple[int, int] | None = None
    leader_id: int = -1
    leader_epoch: ReportedEpoch = -1
    last_stable_offset: int = -1
    aborted: tuple[tuple[int, int], ...] = ()
    epochs: EpochStarts = ()
    local_start_offset: int = 0

    @property
    def awaits_store(self) -> bool:
        """Whether a consumer's records have yet to come from tiered storage."""
        return self.local_start_offset > 0 and not self.batches


@dataclass(slots=True)
class FollowerFetchRequest:
    """All partitions that a follower fetches from one leader, in one request, as ReplicaFetcherThread does.

    partitions: one `FetchRequest` each; its `max_wait_us` is the whole request's.
    """

    replica_id: int
    replica_epoch: ReplicaEpoch
    max_wait_us: int
    partitions: tuple[FetchRequest, ...]


@dataclass(slots=True)
class FollowerFetchResponse:
    """A (request, response) pair for each partition that has changed (incremental fetch sessions, KIP-227)."""

    partitions: tuple[tuple[FetchRequest, FetchResponse], ...]


@dataclass(slots=True)
class OffsetsForLeaderEpochRequest:
    """OffsetForLeaderEpoch (23), for one partition."""

    topic: str
    partition: int
    replica_id: int
    current_leader_epoch: LeaderEpoch
    leader_epoch: ReportedEpoch


@dataclass(slots=True)
class OffsetsForLeaderEpochResponse:
    """The largest epoch that is not above the requested one, and its exclusive end offset. Both are -1 if undefined."""

    error: str | None
    leader_epoch: ReportedEpoch = -1
    end_offset: int = -1


@dataclass(slots=True)
class ListOffsetsRequest:
    """ListOffsets (2): `timestamp` is one of the special timestamps, or a time in microseconds.

    read_committed: the log ends at the last stable offset, and not at the high watermark.
    """

    topic: str
    partition: int
    timestamp: int
    current_leader_epoch: LeaderEpoch = -1
    principal: str = "User:admin"
    read_committed: bool = False


@dataclass(slots=True)
class ListOffsetsResponse:
    """The response to ListOffsets.

    A search by time gives the first `batch` that reaches the time, and its base offset; or None and -1. Kafka goes on
    to the first such record. The model's brokers cannot, because they do not decode a real client's batch.
    """

    error: str | None
    offset: int = -1
    leader_epoch: ReportedEpoch = -1
    batch: RecordBatch | None = None


@dataclass(slots=True)
class DeleteRecordsRequest:
    """DeleteRecords (21) for one partition: hide the records below `offset`, or with LATEST all committed ones."""

    topic: str
    partition: int
    offset: int
    timeout_us: int
    principal: str = "User:admin"


@dataclass(slots=True)
class DeleteRecordsResponse:
    """The response to DeleteRecords.

    low_watermark: the lowest log start offset of the replicas on live brokers.
    """

    error: str | None
    low_watermark: int = -1


@dataclass(slots=True)
class InitProducerIdRequest:
    """InitProducerId (22). With a transactional id it goes to that id's coordinator, else to any broker.

    producer_id, producer_epoch: those that the producer has, if it only wants the next epoch (KIP-360).
    """

    principal: str = "User:admin"
    transactional_id: str | None = None
    transaction_timeout_us: int = 0
    producer_id: int = -1
    producer_epoch: ProducerEpoch = -1


@dataclass(slots=True)
class InitProducerIdResponse:
    """The producer's id and epoch. transaction_version: the cluster's; Kafka's clients learn it from ApiVersions."""

    error: str | None
    producer_id: int = -1
    producer_epoch: ReportedEpoch = -1
    transaction_version: int = 1


@dataclass(slots=True)
class MetadataRequest:
    """Metadata (3). `topics` is None to request all topics."""

    topics: tuple[str, ...] | None = None


class PartitionMetadata(NamedTuple):
    """One partition in the responding broker's metadata image. `leader` is -1 if there is none."""

    leader: int
    leader_epoch: ReportedEpoch
    isr: tuple[int, ...]


@dataclass(slots=True)
class MetadataResponse:
    """The cluster according to the responding broker's metadata image.

    brokers: the ids of the unfenced brokers.
    topics: name -> (topic id, partitions by index).
    offset: the last metadata offset that the broker has applied.
    """

    error: str | None
    brokers: tuple[int, ...]
    controller_id: int
    topics: dict[str, tuple[str, tuple[PartitionMetadata, ...]]]
    offset: int


@dataclass(slots=True)
class DescribeRequest:
    """DescribeConfigs (`what` is "config") or DescribeAcls ("acls"), served from the broker's metadata image."""

    what: str
    resource_type: str
    resource_name: str
    principal: str = "User:admin"


@dataclass(slots=True)
class DescribeResponse:
    """The entries that are set explicitly, as of `offset`, the last metadata offset that the broker has applied."""

    error: str | None
    entries: tuple[tuple[str, str], ...] = ()
    offset: int = -1
