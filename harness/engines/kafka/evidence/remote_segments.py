"""The segments of one partition in the remote store, and the records of `__remote_log_metadata` about them."""

import uuid
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from fencepost.harness.engines.kafka.evidence.log_files import SegmentBatch
from fencepost.histories.tiered_storage import SegmentState

#: The API keys of RemoteLogSegmentMetadataRecord and RemoteLogSegmentMetadataUpdateRecord.
_CREATION, _UPDATE = 0, 1
#: A record begins with its frame's version, its API key and its own version, a byte each.
_FRAME_BYTES = 3
_UUID_BYTES = 16
#: Between the topic's name and the segment's id are the topic's id, the partition, and a count of tagged fields.
_BEFORE_ID_BYTES = _UUID_BYTES + 4 + 1


class RemoteSegment(NamedTuple):
    """One attempt to copy a segment."""

    id: str
    offsets: range
    batches: Sequence[SegmentBatch]


class RemoteSegments:
    """What the store has of one partition. Different leaders may have copied overlapping segments."""

    def __init__(self) -> None:
        self._stored: dict[str, RemoteSegment] = {}
        self._deleted: list[RemoteSegment] = []

    def store(self, segment: RemoteSegment) -> None:
        self._stored[segment.id] = segment

    def delete(self, segment: RemoteSegment) -> None:
        self._deleted.append(self._stored.pop(segment.id))

    def has(self, offset: int) -> bool:
        """Whether a stored segment has this offset."""
        return any(offset in segment.offsets for segment in self._stored.values())

    def ending_at(self, end_offset: int) -> RemoteSegment | None:
        """Return the newest stored segment that has this end."""
        return next(
            (segment for segment in reversed(self._stored.values()) if segment.offsets.stop == end_offset), None
        )

    def batches(self) -> Iterator[SegmentBatch]:
        """Yield the batches of all segments that it has ever had. Kafka's retention counts each copy of a batch."""
        return (batch for segment in (*self._deleted, *self._stored.values()) for batch in segment.batches)


def metadata_record_id(value: bytes | None) -> str | None:
    """Return `STATE segment` for a record of the metadata topic that is about a segment, or else None."""
    if value is None or value[1] not in (_CREATION, _UPDATE):
        return None
    # The length of the topic's name, plus 1, is a varint of one or two bytes.
    first, second = value[_FRAME_BYTES : _FRAME_BYTES + 2]
    name_bytes = first if first < 0x80 else 1 + (first & 0x7F) + (second << 7)
    begin = _FRAME_BYTES + name_bytes + _BEFORE_ID_BYTES
    # An update ends with the state, which counts from 0, and a count of tagged fields.
    state = SegmentState.COPY_STARTED if value[1] == _CREATION else SegmentState(value[-2] + 1)
    return f"{state.name} {uuid.UUID(bytes=value[begin : begin + _UUID_BYTES])}"
