"""Requests to broker 1, in a form that means the same to the model and to a real broker.

Epochs and offsets are relative to each side's own state, as in `steps.controller`: 0 is the current one, and `NONE` is
Kafka's -1 for "unknown". Producers are named by letters, because their ids differ between the sides.
"""

from typing import NamedTuple

from steps.controller import NONE


class Produce(NamedTuple):
    """Produce of `count` records.

    producer: None if it is not idempotent. epoch: the producer epoch, absolute.
    sequence: relative to the next expected sequence number; None means 0.
    """

    count: int = 1
    acks: int = 1
    producer: str | None = None
    epoch: int = 0
    sequence: int | None = 0
    topic: str = "orders"


class Fetch(NamedTuple):
    """Fetch by a consumer (replica -1) or a follower.

    offset: relative to the log's end. A follower's is rounded down to the start of its batch, because 3.9 and 4.0 treat
    an offset inside a batch differently.
    last_epoch: of the last fetched record, relative to the leader epoch.
    topic_id: "right", "unknown", or "none" for a version that has only names.
    """

    offset: int = 0
    replica: int = -1
    leader_epoch: int = 0
    last_epoch: int = NONE
    broker_epoch: int = 0
    topic_id: str = "right"
    topic: str = "orders"


class ListOffsets(NamedTuple):
    """ListOffsets for the latest (-1) or the earliest (-2) offset."""

    timestamp: int
    leader_epoch: int = 0
    topic: str = "orders"


class EpochEnd(NamedTuple):
    """OffsetForLeaderEpoch: where an epoch ends; both epochs are relative to the leader's."""

    epoch: int
    leader_epoch: int = 0
    topic: str = "orders"


class Describe(NamedTuple):
    """Metadata of a topic."""

    topic: str


class NewProducer(NamedTuple):
    """InitProducerId: the letter stands for the new id from now on."""

    producer: str


#: Steps that broker 1 answers; the controller answers the others.
DataStep = Produce | Fetch | ListOffsets | EpochEnd | Describe | NewProducer
