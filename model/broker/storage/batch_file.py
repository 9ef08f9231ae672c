"""The file of a partition's log. Its entries are record batches, and its offsets count records.

A batch has one checksum. So a truncation, a power loss or a corruption that hits any of its offsets takes all of them.
After compaction there can be gaps between batches.
"""

from bisect import bisect_left, bisect_right
from operator import attrgetter

from fencepost.model.kernel.disk import LogFile
from fencepost.model.protocol.records import RecordBatch

_END_OFFSET = attrgetter("end_offset")


class BatchFile(LogFile[RecordBatch]):
    """A log of whole batches, in the order of their offsets. The first one may begin below `start_offset`.

    segment_starts: the first offset of each segment after the oldest.
    deleted: the batches that were below the start. They stand for Kafka's snapshots of producers, and are never served.
    log_start_offset: below `start_offset` if the records between them are in tiered storage.
    """

    __slots__ = ("deleted", "log_start_offset", "segment_starts")

    def __init__(self, dirty_expire_us: int) -> None:
        super().__init__(dirty_expire_us)
        self.segment_starts: list[int] = []
        self.deleted: list[RecordBatch] = []
        self.log_start_offset = 0

    @property
    def end_offset(self) -> int:
        entries = self.entries
        return entries[-1].end_offset if entries else self.start_offset

    def index_of(self, offset: int) -> int:
        """Return the index of the batch that holds the offset, or else of the next batch."""
        return bisect_right(self.entries, offset, key=_END_OFFSET)

    def append(self, now_us: int, entry: RecordBatch) -> int:
        self._note_write(now_us, self.end_offset)
        self.entries.append(entry)
        return entry.base_offset

    def truncate_to(self, end_offset: int) -> None:
        """Drop every batch that has an offset at or above `end_offset`. Below the start, the log starts there."""
        del self.entries[self.index_of(end_offset) :]
        if end_offset < self.start_offset:
            del self.deleted[bisect_right(self.deleted, end_offset, key=_END_OFFSET) :]
            self.start_offset = end_offset
            self.log_start_offset = min(self.log_start_offset, end_offset)
        del self.segment_starts[bisect_left(self.segment_starts, self.end_offset) :]
        self._note_truncation(self.end_offset)

    def delete_before(self, start_offset: int) -> None:
        """Drop every batch that lies wholly below `start_offset`."""
        count = self.index_of(start_offset)
        self.deleted += self.entries[:count]
        del self.entries[:count]
        del self.segment_starts[: bisect_right(self.segment_starts, start_offset)]
        self._note_start(start_offset)
        # What lies below the start counts as durable, and no batch is durable only in part.
        if self.entries and self.entries[0].base_offset < start_offset:
            self.synced_end_offset = max(self.synced_end_offset, self.entries[0].end_offset)

    def reset(self, start_offset: int) -> None:
        super().reset(start_offset)
        self.log_start_offset = start_offset
        self.segment_starts, self.deleted = [], []

    def replace_start(self, end_offset: int, batches: list[RecordBatch]) -> None:
        """Replace the batches below `end_offset`, which must end one, atomically and durably."""
        self.entries[: self.index_of(end_offset)] = batches
        self.synced_end_offset = max(self.synced_end_offset, end_offset)

    def damage(self, offset: int) -> None:
        """Corrupt the batch that holds the offset, or else the next batch."""
        super().damage(self.entries[self.index_of(offset)].base_offset)
