"""The metadata of remote segments, and the requests to the store (KIP-405: RemoteStorageManager)."""

from dataclasses import dataclass
from typing import NamedTuple

from fencepost.histories.tiered_storage import SegmentState
from fencepost.model.protocol.epochs import EpochStarts, ReportedEpoch
from fencepost.model.protocol.records import RecordBatch


class RemoteSegment(NamedTuple):
    """One attempt to copy a segment (RemoteLogSegmentMetadata). The end is exclusive.

    log: the name of the partition's log, `orders-0/<topic id>`.
    leader_epoch: that of the leader that copies it.
    epochs: (epoch, start offset) of its records.
    """

    segment_id: str
    log: str
    leader_epoch: ReportedEpoch
    start_offset: int
    end_offset: int
    size_bytes: int
    max_timestamp_us: int
    epochs: EpochStarts


class SegmentUpdate(NamedTuple):
    """A record of `__remote_log_metadata`."""

    state: SegmentState
    segment: RemoteSegment

    def __str__(self) -> str:
        return f"{self.state.name} {self.segment.segment_id}"


class SegmentData(NamedTuple):
    """What the store has of a segment (LogSegmentData).

    earlier: the batches before it. They stand for the snapshot of the producers, and are never served.
    epochs: the leader's epoch cache up to the segment's end.
    aborted: (producer id, first offset, offset of the marker) for each ABORT marker in it.
    """

    batches: tuple[RecordBatch, ...]
    earlier: tuple[RecordBatch, ...]
    epochs: EpochStarts
    aborted: tuple[tuple[int, int, int], ...]


@dataclass(slots=True)
class PutSegmentRequest:
    """Stores a segment atomically."""

    segment: RemoteSegment
    data: SegmentData


@dataclass(slots=True)
class GetSegmentRequest:
    """Reads a whole segment."""

    segment: RemoteSegment


@dataclass(slots=True)
class DeleteSegmentRequest:
    """Deletes a segment. It also succeeds if there is none."""

    segment: RemoteSegment


@dataclass(slots=True)
class StoreResponse:
    """The answer to any of these. Only a read that has found its segment has data."""

    data: SegmentData | None = None
