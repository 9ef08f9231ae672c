"""LatestOffsetCommitted: ListOffsets returns the end of the committed records (KIP-207).

*LatestOffsetCommitted.* The offset is not above every high watermark of the partition. It is not below the records that
were committed before the request, unless a later leader committed them. Example: a new leader responds with its high
watermark of 7, although its predecessor had committed 9 records.

*LatestOffsetCommitted.* The response names no topic id, so it must fit one of the topics of that name that had a
leader in its epoch during the request. After a loss, the lower bound covers the records below the lost ones. After a
leader's restart within its epoch (ZooKeeper mode), it follows only from what is committed afterwards.

*LatestOffsetCommitted.* At read_committed the response is the last stable offset, which `LsoIsRight` checks. The
offset of a time has only the upper bound.
"""

from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.observations import is_read_committed
from fencepost.checkers.core.routing import handles
from fencepost.checkers.kafka.checker import BaseChecker
from fencepost.checkers.kafka.record_rules import LISTED
from fencepost.checkers.state import exemptions
from fencepost.checkers.state.partition_ledger import PartitionLedger
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import INVOKE, OK
from fencepost.histories.header import Header
from fencepost.histories.text.durations import seconds


class LatestOffsets(BaseChecker):
    """Checks at each response that ListOffsets returns the end of the committed records."""

    name = "latest-offsets"
    claim = ClaimKind.ACKNOWLEDGED_RECORDS
    rules = (LISTED,)
    due = MappingProxyType({LISTED: ev.ListOffsets})
    is_local = True
    needs = frozenset({"leader-start", "high-watermark"})

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        #: partition -> the event with the highest high watermark of any replica of that name
        self._highest: dict[str | None, ev.LeaderStart | ev.HighWatermark] = {}
        #: process -> the index of its invocation
        self._invoked: dict[int, int] = {}

    @handles()
    def _on_high_watermark(self, event: ev.LeaderStart | ev.HighWatermark) -> None:
        if event.high_watermark > self._highest.setdefault(event.key, event).high_watermark:
            self._highest[event.key] = event

    @handles(INVOKE)
    def _on_invocation(self, event: ev.ListOffsets) -> None:
        self._invoked[event.process] = event.index

    @handles(OK)
    def _check(self, event: ev.ListOffsets) -> None:
        invoked = self._invoked.pop(event.process)
        offset = event.offset
        epoch = event.leader_epoch
        words = f"At {seconds(event.time_us)} the leader of {event.key} in epoch {epoch} listed offset {offset}"
        self.compared(LISTED)
        shown = self._highest.get(event.key)
        highest = 0 if shown is None else shown.high_watermark
        if offset > highest:
            self.report(LISTED, f"{words}, but no high watermark was above {highest}", event, against=shown)
        if event.timestamp != "latest" or event.ago_us is not None:
            if offset == highest and event.timestamp != "earliest":
                self.report(LISTED, f"{words} for a time, but that record was not committed", event, against=shown)
            return
        if not is_read_committed(event):
            self._check_lower_bound(event, invoked, words)

    def _check_lower_bound(self, event: ev.ListOffsets, invoked: int, words: str) -> None:
        # The ledger has the checkers' own record of a partition, once for each topic of that name.
        partitions = [partition for partition in self.state.ledger.partitions.values() if partition.key == event.key]
        led = [
            partition
            for partition in partitions
            if len(partitions) > 1 and self._was_led(partition, event.leader_epoch, invoked)
        ]
        missed = []
        for partition in led or partitions[-1:]:
            # A mark says that the leader of `epoch` had committed up to `end` by the event with the index `event`.
            earlier = (mark for mark in reversed(partition.marks) if mark.event < invoked)
            mark = next(
                (commit for commit in earlier if commit.epoch <= event.leader_epoch and event.offset < commit.end), None
            )
            if mark is None:
                return
            missed.append((partition, mark))
        for partition, mark in missed[-1:]:
            lowered = exemptions.shortened_log(partition, mark.event, event.offset)
            if not self.is_exempt(LISTED, lowered, event):
                self.report(
                    LISTED, f"{words}, but {mark.end} records were committed before the request", event, (mark.event,)
                )

    def _was_led(self, partition: PartitionLedger, epoch: int, since: int) -> bool:
        """Whether a broker has led this topic's partition in that epoch, after the event with the index `since`."""
        for start in (start.event for start in partition.starts if start.epoch == epoch):
            roles = ev.LeaderStart, ev.FollowerStart, ev.ReplicaStopped
            ends = (
                self.state.timeline.following(start, *roles, key=start.key),
                self.state.timeline.following(start, ev.NodeStopped),
            )
            if all(end is None or end.index > since for end in ends):
                return True
        return False
