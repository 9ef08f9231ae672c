"""The open, ended and aborted transactions of one replica's log (ProducerStateManager, TransactionIndex, KIP-98).

A marker names no transaction. It ends whatever its producer has open in this log, and may find nothing.
"""

from bisect import bisect_left
from operator import attrgetter
from typing import NamedTuple

from fencepost.model.protocol.records import RecordBatch

_MARKER_OFFSET = attrgetter("marker_offset")


class EndedTransaction(NamedTuple):
    """A transaction that has its marker. stable_offset: every transaction that began below it had ended by then."""

    producer_id: int
    first_offset: int
    marker_offset: int
    stable_offset: int


class TransactionIndex:
    """The transactions of a log.

    open: producer id -> the first offset of its open transaction.
    ended, aborted: in the order of their markers. The aborted ones are in both lists.
    """

    __slots__ = ("aborted", "ended", "open")

    def __init__(self) -> None:
        self.open: dict[int, int] = {}
        self.ended: list[EndedTransaction] = []
        self.aborted: list[EndedTransaction] = []

    def learn(self, batch: RecordBatch) -> None:
        """Update the index from an appended transactional batch or marker."""
        if batch.marker is None:
            self.open.setdefault(batch.producer_id, batch.base_offset)
        elif batch.producer_id in self.open:
            first_offset = self.open.pop(batch.producer_id)
            ended = EndedTransaction(
                batch.producer_id, first_offset, batch.base_offset, min(self.open.values(), default=batch.end_offset)
            )
            self.ended.append(ended)
            if not batch.marker.committed:
                self.aborted.append(ended)

    def last_stable_offset(self, high_watermark: int) -> int:
        """Return the offset below which every transaction has its marker below the high watermark (the LSO)."""
        uncommitted = self.ended[bisect_left(self.ended, high_watermark, key=_MARKER_OFFSET) :]
        return min([high_watermark, *self.open.values(), *(each.first_offset for each in uncommitted)])

    def aborted_between(self, from_offset: int, end_offset: int) -> tuple[tuple[int, int], ...]:
        """Return (producer id, first offset) of the aborted transactions that overlap these offsets."""
        found = []
        for index in range(bisect_left(self.aborted, from_offset, key=_MARKER_OFFSET), len(self.aborted)):
            aborted = self.aborted[index]
            if aborted.first_offset < end_offset:
                found.append((aborted.producer_id, aborted.first_offset))
            if aborted.stable_offset >= end_offset:
                break
        return tuple(found)
