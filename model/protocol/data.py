"""Messages of the data plane: Produce, Fetch, offset lookups and Metadata.

Each request is for one partition. Batching several partitions would not affect any property that Fencepost checks.
"""

from dataclasses import dataclass, field
from typing import NamedTuple


class Record(NamedTuple):
    """A record in a partition's log.

    value: the unique id of a client's record ("p3-118"), or the data of a record in __consumer_offsets.
    sequence: the idempotent producer's sequence number, or -1.
    append_us: the leader's wall-clock time at the append.
    """

    offset: int
    leader_epoch: int
    key: object
    value: object
    producer_id: int = -1
    producer_epoch: int = -1
    sequence: int = -1
    append_us: int = 0


@dataclass(slots=True)
class ProduceRequest:
    """Produce (0): one batch for one partition. It has no leader epoch, because KIP-359 was never implemented.

    acks: 0, 1 or -1 (all).
    base_sequence: the sequence number of the first value, if `producer_id` >= 0.
    """

    topic: str
    partition: int
    values: tuple[object, ...]
    acks: int
    timeout_us: int
    principal: str = "User:admin"
    producer_id: int = -1
    producer_epoch: int = -1
    base_sequence: int = -1
    keys: tuple[object, ...] | None = None


@dataclass(slots=True)
class ProduceResponse:
    """Where the batch was appended. Kafka does not send `leader_epoch`; it only serves to explain a failure."""

    error: str | None
    base_offset: int = -1
    leader_epoch: int = -1


@dataclass(slots=True)
class FetchRequest:
    """Fetch (1) of one partition, by a follower (`replica_id` >= 0) or a consumer (-1).

    replica_epoch: the follower's broker epoch, or -1 if unknown.
    current_leader_epoch: -1 skips the epoch check.
    last_fetched_epoch: -1 if the log is empty or the sender is older than Kafka 2.7.
    name: the name of the partition, such as "orders-0".
    """

    topic: str
    partition: int
    topic_id: str | None
    replica_id: int
    replica_epoch: int
    current_leader_epoch: int
    fetch_offset: int
    last_fetched_epoch: int
    log_start_offset: int
    max_wait_us: int
    max_records: int
    principal: str = "User:admin"
    name: str = field(init=False)

    def __post_init__(self) -> None:
        self.name = f"{self.topic}-{self.partition}"


@dataclass(slots=True)
class FetchResponse:
    """Records, or the diverging (epoch, exclusive end offset), plus the leader's high watermark and log start."""

    error: str | None
    high_watermark: int = -1
    log_start_offset: int = 0
    records: tuple[Record, ...] = ()
    diverging: tuple[int, int] | None = None
    leader_id: int = -1
    leader_epoch: int = -1


@dataclass(slots=True)
class FollowerFetchRequest:
    """All partitions that a follower fetches from one leader, in one request, as ReplicaFetcherThread does.

    partitions: one `FetchRequest` each; its `max_wait_us` is the whole request's.
    """

    replica_id: int
    replica_epoch: int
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
    current_leader_epoch: int
    leader_epoch: int


@dataclass(slots=True)
class OffsetsForLeaderEpochResponse:
    """The largest epoch that is not above the requested one, and its exclusive end offset. Both are -1 if undefined."""

    error: str | None
    leader_epoch: int = -1
    end_offset: int = -1


@dataclass(slots=True)
class ListOffsetsRequest:
    """ListOffsets (2): `timestamp` is -1 for LATEST, -2 for EARLIEST."""

    topic: str
    partition: int
    timestamp: int
    current_leader_epoch: int = -1
    principal: str = "User:admin"


@dataclass(slots=True)
class ListOffsetsResponse:
    error: str | None
    offset: int = -1
    leader_epoch: int = -1


@dataclass(slots=True)
class InitProducerIdRequest:
    """InitProducerId (22). With a transactional id it goes to that id's coordinator, else to any broker.

    producer_id, producer_epoch: those that the producer has, if it only wants the next epoch (KIP-360).
    """

    principal: str = "User:admin"
    transactional_id: str | None = None
    transaction_timeout_us: int = 0
    producer_id: int = -1
    producer_epoch: int = -1


@dataclass(slots=True)
class InitProducerIdResponse:
    """The producer's id and epoch. transaction_version: the cluster's; Kafka's clients learn it from ApiVersions."""

    error: str | None
    producer_id: int = -1
    producer_epoch: int = -1
    transaction_version: int = 1


@dataclass(slots=True)
class MetadataRequest:
    """Metadata (3). `topics` is None to request all topics."""

    topics: tuple[str, ...] | None = None


class PartitionMetadata(NamedTuple):
    """One partition in the responding broker's metadata image. `leader` is -1 if there is none."""

    leader: int
    leader_epoch: int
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
