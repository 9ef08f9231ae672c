"""Follows the segments of one log's folder, and says what their changes mean for the log.

Kafka compacts by writing a `.cleaned` segment and renaming it to `.swap`. It then deletes the old segments, and gives
the new one their place (LocalLog.replaceSegments). After a crash, its recovery completes those steps.
"""

from bisect import bisect_right
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import takewhile
from operator import attrgetter
from typing import NamedTuple, Protocol

from fencepost.harness.engines.kafka.jvm.virtual_jvm import FileChange
from fencepost.harness.wire.codec.batches import (
    HEADER_BYTES,
    LOG_OVERHEAD_BYTES,
    BatchHeader,
    ClientRecord,
    has_valid_checksum,
    read_header,
    read_records,
)

_LIVE, _CLEANED, _SWAP = ".log", ".log.cleaned", ".log.swap"
_MOST_BATCH_BYTES = 1 << 30


class SegmentBatch(NamedTuple):
    """A record batch, which ends at the position `end_bytes` of its segment."""

    header: BatchHeader
    data: bytes
    end_bytes: int

    @property
    def base_offset(self) -> int:
        return self.header.base_offset

    @property
    def end_offset(self) -> int:
        return self.header.base_offset + self.header.last_offset_delta + 1

    def records(self) -> list[ClientRecord]:
        return read_records(self.data, _MOST_BATCH_BYTES)


def _position(batch: SegmentBatch) -> tuple[int, int]:
    """Return what identifies a batch, also after a compaction has rewritten it."""
    return batch.base_offset, batch.header.leader_epoch


@dataclass(slots=True)
class _Segment:
    base_offset: int
    batches: list[SegmentBatch] = field(default_factory=list)
    synced_bytes: int = 0
    #: The beginning of a batch whose rest has not been written.
    partial: bytes = b""

    @property
    def end_offset(self) -> int:
        return self.batches[-1].end_offset if self.batches else self.base_offset

    def write(self, data: bytes) -> list[SegmentBatch]:
        """Append bytes, and return the batches that they complete."""
        data, first, position = self.partial + data, len(self.batches), 0
        begin_bytes = self.batches[-1].end_bytes if self.batches else 0
        while position + HEADER_BYTES <= len(data):
            if not any(data[position : position + HEADER_BYTES]):  # preallocated, or left by a power loss
                break
            header = read_header(data[position : position + HEADER_BYTES])
            end = position + LOG_OVERHEAD_BYTES + header.length
            if header.length <= 0 or end > len(data):
                break
            self.batches.append(SegmentBatch(header, data[position:end], begin_bytes + end))
            position = end
        self.partial = data[position:]
        return self.batches[first:]

    def drop_damaged(self) -> None:
        """Remove the first batch with a wrong checksum and all later ones, as Kafka's recovery will."""
        self.batches, self.partial = list(takewhile(lambda batch: has_valid_checksum(batch.data), self.batches)), b""

    def truncate(self, length_bytes: int) -> list[SegmentBatch]:
        """Remove and return the batches that end beyond this length."""
        dropped = [batch for batch in self.batches if batch.end_bytes > length_bytes]
        del self.batches[len(self.batches) - len(dropped) :]
        self.synced_bytes, self.partial = min(self.synced_bytes, length_bytes), b""
        return dropped


def batches_in(content: bytes) -> list[SegmentBatch]:
    """Return the batches of a whole file."""
    return _Segment(0).write(content)


class LogListener(Protocol):
    """Learns what happens to a log. `LogFiles` already shows the state after the change."""

    def appended(self, batches: Sequence[SegmentBatch]) -> None:
        """Take note of new batches at the end."""

    def truncated(self, old_end_offset: int) -> None:
        """Take note that the log has a lower end."""

    def lost(self, old_end_offset: int) -> None:
        """Take note that a power loss has lowered the end."""

    def restored(self, batches: Sequence[SegmentBatch]) -> None:
        """Take note that a power loss has brought back batches at the end."""

    def synced(self) -> None:
        """Take note that more of the log may be durable."""

    def start_raised(self, deleted: Sequence[SegmentBatch]) -> None:
        """Take note that the first segment was deleted, with these batches."""

    def restarted(self, old_end_offset: int) -> None:
        """Take note that the log is empty, and begins beyond its former end."""

    def compacted(self, old: Sequence[SegmentBatch], new: Sequence[SegmentBatch]) -> None:
        """Take note that some batches have replaced others."""


class LogFiles:
    """The segments of one replica. `end_offset` is that of its last batch, or where an empty log begins."""

    def __init__(self, listener: LogListener) -> None:
        self.end_offset = 0
        self._listener = listener
        #: By the names of their files, which sort as their offsets do.
        self._segments: dict[str, _Segment] = {}
        #: The batches of the segments that a `.swap` is replacing.
        self._replaced: list[SegmentBatch] = []

    def _live(self) -> list[_Segment]:
        return [self._segments[name] for name in sorted(self._segments) if name.endswith(_LIVE)]

    @property
    def start_offset(self) -> int:
        """The base offset of the first segment."""
        return min((segment.base_offset for segment in self._live()), default=self.end_offset)

    @property
    def synced_end_offset(self) -> int:
        """The offset below which every batch is durable."""
        for segment in self._live():
            first = bisect_right(segment.batches, segment.synced_bytes, key=attrgetter("end_bytes"))
            if unsynced := segment.batches[first:]:
                return min(batch.base_offset for batch in unsynced)
        return self.end_offset

    def segment_after(self, offset: int) -> int | None:
        """Return the base offset of the first segment that begins beyond an offset."""
        return next((segment.base_offset for segment in self._live() if segment.base_offset > offset), None)

    def backwards(self) -> Iterator[SegmentBatch]:
        """Yield the batches, the last one first."""
        return (batch for segment in reversed(self._live()) for batch in reversed(segment.batches))

    def take(self, change: FileChange, name: str, number: int, data: bytes) -> None:
        """Take a change of a file in the folder. For a move, `data` is the new name."""
        if change is FileChange.OPENED and name.endswith((_LIVE, _CLEANED)):
            is_first = name.endswith(_LIVE) and not self._live()
            opened = self._segments.setdefault(name, _Segment(int(name.partition(".")[0])))
            # Recovery deletes all segments of a log that ends below its start offset (LogLoader.recoverLog).
            if is_first and opened.base_offset > self.end_offset:
                self._restart(opened.base_offset)
        if (segment := self._segments.get(name)) is None:
            return
        is_live = name.endswith(_LIVE)
        match change:
            case FileChange.WRITTEN:
                if (batches := segment.write(data)) and is_live:
                    self.end_offset = batches[-1].end_offset
                    self._listener.appended(batches)
            case FileChange.SYNCED:
                segment.synced_bytes = number
                self._listener.synced()
            case FileChange.TRUNCATED | FileChange.LOST:
                if (dropped := segment.truncate(number)) and is_live:
                    self._lower_end(dropped[0].base_offset, is_lost=change is FileChange.LOST)
            case FileChange.MOVED | FileChange.DELETED:
                del self._segments[name]
                self._rename(segment, name, data.decode())

    def read_again(self, contents: Mapping[str, bytes]) -> None:
        """Take the files that a power loss has left, by name, after it has undone changes of names or sizes."""
        old = [batch for batch in self.backwards() if batch.base_offset < self.end_offset]
        known = {_position(batch) for batch in self.backwards()}
        self._segments, self._replaced = {}, []
        for name, content in contents.items():
            if name.endswith((_LIVE, _CLEANED, _SWAP)):
                segment = self._segments[name] = _Segment(int(name.partition(".")[0]), synced_bytes=len(content))
                segment.write(content)
                segment.drop_damaged()
        swapped = (
            batch for name, segment in self._segments.items() if name.endswith(_SWAP) for batch in segment.batches
        )
        present = {_position(batch) for batch in (*self.backwards(), *swapped)}
        gone = [batch.base_offset for batch in takewhile(lambda batch: _position(batch) not in present, old)]
        live = self._live()
        if len(gone) == len(old) and not (live and live[-1].end_offset == self.end_offset and not old):
            gone.append(live[0].base_offset if live else 0)
        self._lower_end(min(gone, default=self.end_offset), is_lost=True)
        if self.start_offset > self.end_offset:
            self._restart(self.start_offset)
        back = [
            removed
            for removed in self.backwards()
            if removed.base_offset >= self.end_offset and _position(removed) not in known
        ]
        if back:
            self.end_offset = back[0].end_offset
            self._listener.restored(back[::-1])

    def _lower_end(self, end_offset: int, is_lost: bool = False) -> None:
        if end_offset < (old := self.end_offset):
            self.end_offset = end_offset
            (self._listener.lost if is_lost else self._listener.truncated)(old)

    def _restart(self, start_offset: int) -> None:
        old, self.end_offset = self.end_offset, start_offset
        self._listener.restarted(old)

    def _rename(self, segment: _Segment, name: str, new_name: str) -> None:
        if new_name.endswith((_LIVE, _SWAP)):
            self._segments[new_name] = segment
        if new_name.endswith(_LIVE):
            old, self._replaced = self._replaced, []
            self._listener.compacted(old, segment.batches)
        elif name.endswith(_LIVE) and any(
            segment_name.endswith(_SWAP) and segment_name[:20] <= name[:20] for segment_name in self._segments
        ):
            self._replaced += segment.batches
        elif name.endswith(_LIVE):
            self._delete(segment)

    def _delete(self, segment: _Segment) -> None:
        live = self._live()
        if not live:  # The segment that replaces it has the same name.
            self._lower_end(segment.base_offset)
        elif segment.base_offset > live[-1].base_offset:
            self._lower_end(live[-1].end_offset)
        elif len(live) == 1 and live[0].base_offset > self.end_offset:
            self._restart(live[0].base_offset)
        elif segment.base_offset < live[0].base_offset:
            self._listener.start_raised(segment.batches)
