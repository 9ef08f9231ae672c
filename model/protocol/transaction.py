"""Messages of transactions (KIP-98, KIP-447, KIP-890). InitProducerId is in `data`, FindCoordinator in `group`.

`transaction_version` stands for the version of a request: 2 for EndTxn and TxnOffsetCommit from version 5, else 1.
Where old versions of a request have another error code, the model uses that of the newest version.
"""

from dataclasses import dataclass, field
from typing import NamedTuple

from fencepost.model.protocol.epochs import CoordinatorEpoch, Generation, ProducerEpoch, ReportedEpoch
from fencepost.model.protocol.group import TopicPartition


@dataclass(slots=True)
class AddPartitionsToTxnRequest:
    """AddPartitionsToTxn (24) for one transaction.

    verify_only: only ask whether the partitions are in the transaction.
    from_broker: version 4 or later, which a leader sends. It needs no right on the id or the topics.
    """

    transactional_id: str
    producer_id: int
    producer_epoch: ProducerEpoch
    partitions: tuple[TopicPartition, ...]
    verify_only: bool = False
    from_broker: bool = False
    transaction_version: int = 1
    principal: str = "User:admin"


@dataclass(slots=True)
class AddPartitionsToTxnResponse:
    """The response to AddPartitionsToTxn. `error` is None if all partitions are in the transaction.

    refused: the error of each partition that has one, if the partitions differ. `error` is then one of these, and never
    OPERATION_NOT_ATTEMPTED. If `refused` is empty, `error` holds for all partitions.
    """

    error: str | None
    refused: dict[TopicPartition, str] = field(default_factory=dict)


@dataclass(slots=True)
class AddOffsetsToTxnRequest:
    """AddOffsetsToTxn (25): add the group's partition of __consumer_offsets. Only protocol version 1 needs it."""

    transactional_id: str
    producer_id: int
    producer_epoch: ProducerEpoch
    group: str
    principal: str = "User:admin"


@dataclass(slots=True)
class AddOffsetsToTxnResponse:
    error: str | None


@dataclass(slots=True)
class EndTxnRequest:
    """EndTxn (26): commit or abort."""

    transactional_id: str
    producer_id: int
    producer_epoch: ProducerEpoch
    commit: bool
    transaction_version: int = 1
    principal: str = "User:admin"


@dataclass(slots=True)
class EndTxnResponse:
    """After a success, the producer id and epoch of the next transaction. Only protocol version 2 sends them."""

    error: str | None
    producer_id: int = -1
    producer_epoch: ReportedEpoch = -1


class TxnMarker(NamedTuple):
    """The end of a producer's transaction in some partitions.

    transaction_version: 2 if the marker has the epoch after that of the transaction's records (KIP-1228).
    """

    producer_id: int
    producer_epoch: ProducerEpoch
    commit: bool
    coordinator_epoch: CoordinatorEpoch
    partitions: tuple[TopicPartition, ...]
    transaction_version: int = 1


@dataclass(slots=True)
class WriteTxnMarkersRequest:
    """WriteTxnMarkers (27), from a transaction coordinator to the leader of the partitions."""

    markers: tuple[TxnMarker, ...]


@dataclass(slots=True)
class WriteTxnMarkersResponse:
    """The response to WriteTxnMarkers.

    results: for each marker of the request, the error of each partition; None if the marker is committed there.
    """

    results: tuple[dict[TopicPartition, str | None], ...]


@dataclass(slots=True)
class TxnOffsetCommitRequest:
    """TxnOffsetCommit (28), to the group coordinator. A sender that names no member is not fenced.

    generation: the group's generation, or the member epoch in the consumer protocol (KIP-848).
    offsets: entries of ((topic, partition), offset, leader epoch or -1).
    metadata, owned_only: as in OffsetCommitRequest.
    """

    transactional_id: str
    producer_id: int
    producer_epoch: ProducerEpoch
    group: str
    offsets: tuple[tuple[TopicPartition, int, int], ...]
    generation: Generation = -1
    member_id: str = ""
    instance_id: str | None = None
    transaction_version: int = 1
    principal: str = "User:admin"
    metadata: dict[TopicPartition, str] = field(default_factory=dict)
    owned_only: bool = False


@dataclass(slots=True)
class TxnOffsetCommitResponse:
    """The response to TxnOffsetCommit.

    `refused` has the partitions that the broker refused before it asked the coordinator; `error` is for the rest.
    """

    error: str | None
    refused: dict[TopicPartition, str] = field(default_factory=dict)
