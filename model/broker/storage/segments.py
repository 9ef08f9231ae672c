"""A segment of a log: the unit that retention deletes and that compaction takes (LogSegment)."""

from collections.abc import Sequence
from typing import NamedTuple

from fencepost.model.protocol.records import RecordBatch


class Segment(NamedTuple):
    """The batches of one segment, at least one.

    end_offset: where the next segment begins, or the log ends.
    is_active: the log appends to it.
    """

    batches: Sequence[RecordBatch]
    end_offset: int
    is_active: bool

    @property
    def size_bytes(self) -> int:
        return sum(batch.size_bytes for batch in self.batches)

    @property
    def max_timestamp_us(self) -> int:
        return max(batch.max_timestamp_us for batch in self.batches)
