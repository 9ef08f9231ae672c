"""What became of each record that an application has read in a share group.

A share group commits no offsets. Its position is its start offset, which only the leaders' events show: a record also
ends when its last lock expires.
"""

from dataclasses import dataclass, field
from typing import NamedTuple

from fencepost.histories import vocabulary as ev
from fencepost.histories.offset_ranges import offsets_in

#: Besides an acknowledgement: the record has used up its attempts.
EXHAUSTED = "exhausted"


class Ending(NamedTuple):
    """How a record ends: by an acknowledgement, or EXHAUSTED. That is certain only once the record is finished."""

    how: str
    event: ev.ShareLeaderEvent


@dataclass(slots=True)
class SharedPartition:
    """One group's records of one partition, by offset.

    resets: the loadings that took their start offset from share.auto.offset.reset.
    answers: the first request that accepted or rejected each record, and which of the two.
    received: those whose delivery has reached the application.
    """

    group: str
    start_offset: int = 0
    resets: list[ev.ShareLoaded] = field(default_factory=list)
    deliveries: dict[int, int] = field(default_factory=dict)
    endings: dict[int, Ending] = field(default_factory=dict)
    answers: dict[int, tuple[ev.AppAcknowledge, str]] = field(default_factory=dict)
    received: set[int] = field(default_factory=set)
    _markers: set[int] = field(default_factory=set)
    _finished: set[int] = field(default_factory=set)
    _loaded: ev.ShareLoaded | None = None

    def is_finished(self, offset: int) -> bool:
        """Whether the group will not get this record again."""
        return offset < self.start_offset or offset in self._finished

    def exhausted(self) -> list[int]:
        """Return the offsets that were dropped at the limit, and that the application never tried to finish."""
        ended = (offset for offset, ending in self.endings.items() if ending.how == EXHAUSTED)
        return sorted(offset for offset in ended if self.is_finished(offset) and offset not in self.answers)

    def take_delivery(self, fetch: ev.AppFetch) -> None:
        """Note a response. A marker is no work that is left; librdkafka never acknowledges one that comes alone."""
        self.received.update(range(fetch.offset, fetch.batches[-1][2]))
        self._markers.update(offset for name, offset, _ in fetch.batches if name in ("commit", "abort"))

    def take_request(self, request: ev.AppAcknowledge, key: str) -> None:
        """Note what the application has said about the records of the partition `key` that were delivered."""
        highest = max(self.deliveries, default=-1)
        for offset, how in offsets_in((first, min(last, highest), how) for first, last, how in request.ranges[key]):
            if how in (ev.ACCEPT, ev.REJECT):
                self.answers.setdefault(offset, (request, how))

    def take(self, event: ev.ShareLeaderEvent) -> None:
        """Follow the newest loading. The events of a deposed leader change nothing that lasts."""
        if isinstance(event, ev.ShareLoaded) and event.leader_epoch >= (self._loaded or event).leader_epoch:
            self._loaded = event
        if self._loaded is None or (event.node, event.loading) != (self._loaded.node, self._loaded.loading):
            return
        match event:
            case ev.ShareLoaded():
                self.start_offset = event.start_offset
                self._finished = {offset for offset, done in offsets_in(one[:3] for one in event.ranges) if done}
                self.resets += [event] if event.reset else []
            case ev.ShareAcquired():
                self.deliveries.update(offsets_in(event.ranges))
                for offset, _ in offsets_in(event.ranges):
                    self.endings.pop(offset, None)
            case ev.ShareAcknowledging():
                for offset, how in offsets_in(event.ranges):
                    if how != ev.RENEW and (how != ev.RELEASE or self.deliveries.get(offset, 0) >= event.limit):
                        self.endings[offset] = Ending(EXHAUSTED if how == ev.RELEASE else how, event)
            case ev.ShareAcknowledged(error=None):
                self._finished.update(offset for offset, _ in offsets_in(event.ranges) if offset in self.endings)
            case ev.ShareReleased():
                archived = [offset for offset, is_archived in offsets_in(event.ranges) if is_archived]
                self.endings |= dict.fromkeys(
                    archived, Ending(ev.GAP if event.why == "no record" else EXHAUSTED, event)
                )
                self._finished.update(archived)
        self.start_offset = max(self.start_offset, event.log_start_offset)
        while self.start_offset in self._finished or self.start_offset in self._markers:
            self.start_offset += 1
