"""Describes which offsets of a tiered partition are in remote storage, and which on a replica's disk."""

from collections.abc import Iterable, Iterator

from fencepost.checkers.state.snapshots import Log
from fencepost.harness.results.analysis.history_index import CONTEXT, HistoryIndex, Remark
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.offset_ranges import offsets_words
from fencepost.histories.text.plurals import count


def stored_words(events: Iterable[Event], partition: str) -> str:
    """Say what remote storage has of a partition after these events, such as "offsets 0 to 7 in 2 segments"."""
    stored: dict[str, tuple[int, int]] = {}
    for event in events:
        if isinstance(event, ev.SegmentStored) and event.key == partition:
            stored[event.segment] = event.start_offset, event.end_offset
        elif isinstance(event, ev.SegmentDeleted):
            stored.pop(event.segment, None)
    ranges: list[tuple[int, int]] = []
    for start_offset, end_offset in sorted(stored.values()):
        if ranges and start_offset <= ranges[-1][1]:
            ranges[-1] = ranges[-1][0], max(end_offset, ranges[-1][1])
        else:
            ranges.append((start_offset, end_offset))
    words = ", ".join(offsets_words(*offsets) for offsets in ranges)
    return f"{words} in {count(len(stored), 'segment')}" if stored else "nothing"


def stored_at(history_index: HistoryIndex, partition: str, index: int) -> str:
    """Say what remote storage has of a partition after the event with this index."""
    return stored_words(
        sorted(history_index.earlier(index + 1, ev.SegmentStored, ev.SegmentDeleted, key=partition)), partition
    )


def local_words(log: Log) -> str:
    """Say what a replica has on its own disk."""
    return offsets_words(log.local_start, log.end)


def both_tiers(history_index: HistoryIndex, event: ev.ReplicaEvent) -> Iterator[Remark]:
    """Remark on which offsets were on the replica's disk and in remote storage just before an event."""
    if history_index.last(event.index, ev.SegmentStored, key=event.key) is not None:
        local = local_words(history_index.logs(event.key).at(event.index - 1).of(event.node))
        yield Remark(
            CONTEXT, f"its disk had {local}, and the remote store {stored_at(history_index, event.key, event.index)}"
        )
