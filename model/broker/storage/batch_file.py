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

    segment_starts: the first offset of each segment that begins above `start_offset`.
    deleted: the batches that were below the start. They stand for Kafka's snapshots of producers. Those whose segments
        are still on the disk return if the log is loaded with an older start.
    recovery_point: the broker knows that it has synced the records below it. Only a checkpoint of it outlives a crash.
    log_start_offset: below `start_offset` if the records between them are in tiered storage.
    """

    __slots__ = ("_older_starts", "deleted", "log_start_offset", "recovery_point", "segment_starts")

    def __init__(self, dirty_expire_us: int) -> None:
        super().__init__(dirty_expire_us)
        self.segment_starts: list[int] = []
        self.deleted: list[RecordBatch] = []
        self.log_start_offset = self.recovery_point = 0
        #: The first offset of each segment on the disk that begins at or below `start_offset`.
        self._older_starts = [0]

    @property
    def end_offset(self) -> int:
        entries = self.entries
        return entries[-1].end_offset if entries else self.start_offset

    @property
    def oldest_segment(self) -> int:
        """The first offset of the oldest segment on the disk."""
        return self._older_starts[0]

    def segment_start(self, offset: int) -> int:
        """Return the first offset of the segment that holds the offset, or else of the oldest one."""
        starts = self._older_starts + self.segment_starts
        return starts[max(0, bisect_right(starts, offset) - 1)]

    def index_of(self, offset: int) -> int:
        """Return the index of the batch that holds the offset, or else of the next batch."""
        return bisect_right(self.entries, offset, key=_END_OFFSET)

    def append(self, now_us: int, entry: RecordBatch) -> int:
        self._note_write(now_us, self.end_offset)
        self.entries.append(entry)
        return entry.base_offset

    def truncate_to(self, end_offset: int) -> None:
        """Drop every batch that has an offset at or above `end_offset`. Below the start, the log starts there."""
        is_shorter = end_offset < self.end_offset
        del self.entries[self.index_of(end_offset) :]
        if end_offset < self.start_offset:
            del self.deleted[bisect_right(self.deleted, end_offset, key=_END_OFFSET) :]
            self.start_offset = end_offset
            self.log_start_offset = min(self.log_start_offset, end_offset)
            self._older_starts = [start for start in self._older_starts if start <= end_offset] or [end_offset]
        del self.segment_starts[bisect_left(self.segment_starts, self.end_offset) :]
        if is_shorter:
            self.recovery_point = min(self.recovery_point, self.end_offset)
            self._note_truncation(self.end_offset)

    def delete_before(self, start_offset: int) -> None:
        """Drop every batch that lies wholly below `start_offset`. The segments stay on the disk.

        A corrupt batch among them counts as intact from then on. Kafka's recovery would still truncate the log there.
        """
        count = self.index_of(start_offset)
        self.deleted += self.entries[:count]
        del self.entries[:count]
        passed = bisect_right(self.segment_starts, start_offset)
        self._older_starts += self.segment_starts[:passed]
        del self.segment_starts[:passed]
        self._note_start(start_offset)
        self.recovery_point = max(self.recovery_point, start_offset)  # UnifiedLog.updateLogStartOffset
        # What lies below the start counts as durable, and no batch is durable only in part.
        if self.entries and self.entries[0].base_offset < start_offset:
            self.synced_end_offset = max(self.synced_end_offset, self.entries[0].end_offset)

    def remove_old_segments(self) -> list[int]:
        """Remove the segments wholly below the start, and return their first offsets (UnifiedLog.deleteOldSegments)."""
        removed = self._older_starts[:-1]
        del self._older_starts[:-1]
        return removed

    def restore_segments(self, starts: list[int]) -> None:
        """Undo `remove_old_segments`. Their records return with the next `load`."""
        self._older_starts[:0] = [start for start in starts if start < self.oldest_segment]

    def make_start_durable(self) -> None:
        """Remove everything below the start from the disk, so that no checkpoint is needed for it."""
        self._older_starts = [self.start_offset]

    def load(self, checkpointed_start: int) -> None:
        """Start at the checkpointed offset, or else with the oldest segment (LogLoader.load).

        If that offset is beyond the end, the log is emptied and continues there.
        """
        start_offset = max(checkpointed_start, self.oldest_segment)
        if start_offset > self.end_offset:
            self.reset(start_offset)
        elif start_offset > self.start_offset:
            self.delete_before(start_offset)
            self.log_start_offset = start_offset
        elif start_offset < self.start_offset:
            first = bisect_right(self.deleted, start_offset, key=_END_OFFSET)
            self.entries[:0] = self.deleted[first:]
            del self.deleted[first:]
            kept = bisect_right(self._older_starts, start_offset)
            self.segment_starts[:0] = self._older_starts[kept:]
            del self._older_starts[kept:]
            self.start_offset = self.log_start_offset = start_offset

    def synced(self, token: tuple[int, int]) -> None:
        super().synced(token)
        if token[1] == self._truncations:
            self.recovery_point = max(self.recovery_point, token[0])

    def reset(self, start_offset: int) -> None:
        super().reset(start_offset)
        self.log_start_offset = start_offset
        self.recovery_point = min(self.recovery_point, start_offset)
        self.segment_starts, self.deleted = [], []
        self.make_start_durable()

    def replace_start(self, end_offset: int, batches: list[RecordBatch]) -> None:
        """Replace the batches below `end_offset`, which must end one, atomically and durably."""
        self.entries[: self.index_of(end_offset)] = batches
        self.synced_end_offset = max(self.synced_end_offset, end_offset)
        self.make_start_durable()

    def damage(self, offset: int) -> None:
        """Corrupt the batch that holds the offset, or else the next batch."""
        super().damage(self.entries[self.index_of(offset)].base_offset)
