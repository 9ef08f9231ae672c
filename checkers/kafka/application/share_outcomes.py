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
    """Why a share group will stop delivering a record: an acknowledgement, or the delivery limit (EXHAUSTED).

    This is provisional until the record is finished, because the leader may fail to store it.
    """

    how: str
    event: ev.ShareLeaderEvent


@dataclass(slots=True)
class SharedPartition:
    """The state of each record of one partition in one share group.

    resets: the events in which a leader found no stored start offset, and applied share.auto.offset.reset.
    answers: offset -> the first request that accepted or rejected the record, and which of the two it did.
    received: the offsets whose delivery has reached the application.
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
        """Return the offsets that were dropped at the delivery limit without an attempt to accept or reject them."""
        ended = (offset for offset, ending in self.endings.items() if ending.how == EXHAUSTED)
        return sorted(offset for offset in ended if self.is_finished(offset) and offset not in self.answers)

    def take_delivery(self, fetch: ev.AppFetch) -> None:
        """Note the records of a ShareFetch response.

        A transaction marker is no unfinished work, because librdkafka never acknowledges one that comes alone.
        """
        self.received.update(range(fetch.offset, fetch.batches[-1][2]))
        self._markers.update(offset for name, offset, _ in fetch.batches if name in ("commit", "abort"))

    def take_request(self, request: ev.AppAcknowledge, key: str) -> None:
        """Note which delivered records of the partition `key` a share consumer has accepted or rejected."""
        highest = max(self.deliveries, default=-1)
        for offset, how in offsets_in((first, min(last, highest), how) for first, last, how in request.ranges[key]):
            if how in (ev.ACCEPT, ev.REJECT):
                self.answers.setdefault(offset, (request, how))

    def take(self, event: ev.ShareLeaderEvent) -> None:
        """Apply an event of the share partition's current leader. Those of a deposed leader have no lasting effect."""
        if isinstance(event, ev.ShareLoaded) and event.leader_epoch >= (self._loaded or event).leader_epoch:
            self._loaded = event
        if self._loaded is None or (event.node, event.loading) != (self._loaded.node, self._loaded.loading):
            return
        match event:
            case ev.ShareLoaded():
                self.start_offset = event.start_offset
                self._finished = {
                    offset for offset, done in offsets_in(acquired[:3] for acquired in event.ranges) if done
                }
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
