"""Finds the event in which a record left the last log that had it. Only explanations use that."""

from fencepost.checkers.state.timeline import Timeline
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.partition_names import key_of


def last_removal(timeline: Timeline, partition: str, record: str, offset: int | None = None) -> Event | None:
    """Return None if a replica still has the record, or if the history shows no append of it.

    offset: if it is known, an equal record at another offset does not count.
    """
    kinds = ev.LogAppend, ev.LogTruncate, ev.LogStart, ev.LogReset, ev.LogCompacted, ev.ReplicaStopped
    on_disk = [loss for loss in timeline.all(ev.DiskLost) if key_of(loss.key) == partition]
    offsets: dict[int, int] = {}  # by the brokers that have it
    last = None
    for event in sorted([*timeline.all(*kinds, key=partition), *on_disk], key=lambda event: event.index):
        if isinstance(event, ev.LogAppend):
            for place, appended in enumerate(event.records, event.base_offset):
                if appended == record and offset in (None, place):
                    offsets[event.node] = place
        elif event.node in offsets and _removes(event, offsets[event.node]):
            del offsets[event.node]
            last = event
    return None if offsets else last


def _removes(event: Event, offset: int) -> bool:
    match event:
        case ev.LogTruncate():
            return event.end_offset <= offset
        case ev.LogStart():
            return offset < event.log_start_offset
        case ev.LogCompacted():
            return offset in event.removed
        case ev.ReplicaStopped():
            return event.deleted
        case ev.DiskLost():
            return (event.wiped and not event.damaged) or (event.lost is None and event.from_offset <= offset)
    return isinstance(event, ev.LogReset)
