"""Record batches: the unit in which a partition's log is written, fetched, truncated and lost.

A simulated client's records are Python values, and each counts as `BYTES_PER_RECORD` bytes. A real client's batch is a
`Payload`, which brokers store and copy without looking at its records.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import NamedTuple

from fencepost.model.protocol.epochs import ReportedEpoch

#: Sequence numbers wrap around after this one.
MAX_SEQUENCE = 0x7FFFFFFF


class Marker(NamedTuple):
    """The control record that commits or aborts the open transaction of its producer (EndTransactionMarker)."""

    committed: bool
    coordinator_epoch: ReportedEpoch

    @property
    def outcome(self) -> str:
        """COMMIT or ABORT."""
        return "COMMIT" if self.committed else "ABORT"


class Record(NamedTuple):
    """A record in a partition's log, with the fields of its batch that a reader needs.

    value: the unique id of a client's record ("p3-118"), a coordinator's data, a `Marker`, or None for a tombstone.
    """

    offset: int
    leader_epoch: ReportedEpoch
    key: object
    value: object
    producer_id: int = -1
    producer_epoch: ReportedEpoch = -1
    is_transactional: bool = False


class Payload(NamedTuple):
    """A batch as a real client encoded it.

    name: identifies the batch in the history, where its records are `<name>#0`, `<name>#1` and so on.
    has_timestamps: its records have timestamps. If not, `max_timestamp_us` is the time of the append, which stands for
    the segment file's modification time that Kafka uses.
    """

    name: str
    data: bytes
    record_count: int
    max_timestamp_us: int
    has_timestamps: bool = True


class _Named:
    """The base of `RecordBatch`, which caches the names that its records have in the history.

    names: None until a replica first needs them. It is not a dataclass field, so a copy made with `replace` starts with
    an empty cache.
    """

    __slots__ = ("names",)

    def __post_init__(self) -> None:
        self.names: list[str] | None = None


@dataclass(slots=True)
class RecordBatch(_Named):
    """The records of one append. They have the offsets from `base_offset` up to the exclusive `end_offset`.

    All replicas share one object, so it is never changed. It is not frozen, because that makes it slow to create.

    records: those of a payload have only their keys. Compaction removes records, but keeps the offsets of the batch.
    base_sequence: the sequence number of the first record; -1 for a plain producer, a coordinator or a marker.
    is_thinned: compaction has removed some of the records, or all.
    delete_horizon_us: the wall-clock time after which compaction removes its tombstones or its marker (KIP-534).
    """

    base_offset: int
    end_offset: int
    leader_epoch: ReportedEpoch
    records: tuple[Record, ...]
    size_bytes: int
    max_timestamp_us: int = 0
    producer_id: int = -1
    producer_epoch: ReportedEpoch = -1
    base_sequence: int = -1
    is_transactional: bool = False
    marker: Marker | None = None
    payload: Payload | None = None
    is_thinned: bool = False
    delete_horizon_us: int | None = None

    @property
    def has_records(self) -> bool:
        """Whether compaction has left any of its records."""
        return bool(self.records) or not self.is_thinned

    @property
    def record_offsets(self) -> Sequence[int]:
        """The offsets that have a record."""
        if self.is_thinned:
            return [record.offset for record in self.records]
        return range(self.base_offset, self.end_offset)

    @property
    def last_sequence(self) -> int:
        """The sequence number of the last record that the batch was written with."""
        return self.base_sequence + self.end_offset - self.base_offset - 1 & MAX_SEQUENCE
