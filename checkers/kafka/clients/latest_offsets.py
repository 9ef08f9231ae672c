"""LatestOffsetCommitted: ListOffsets returns the end of the committed records (KIP-207).

*LatestOffsetCommitted.* The offset is not above every high watermark of the partition. It is not below the records that
were committed before the request, unless a later leader committed them. Example: a new leader responds with its high
watermark of 7, although its predecessor had committed 9 records.

*LatestOffsetCommitted.* The response names no topic id, so the lower bound is not checked after a topic was created
again. After a loss, it covers the records below the lost ones. After a leader's restart within its epoch (ZooKeeper
mode), it follows only from what is committed afterwards.

*LatestOffsetCommitted.* At read_committed the response is the last stable offset, which `LsoIsRight` checks. The
earliest offset, and that of a time, have only the upper bound.
"""

from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.observations import is_read_committed
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import INTACT_RECORDS, Layer, Rule
from fencepost.checkers.kafka.checker import BaseChecker
from fencepost.checkers.policy.causes import LOST_WITH_LOG, RESUMED_EPOCH
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import INVOKE, OK
from fencepost.histories.header import Header
from fencepost.histories.text.durations import seconds

RULE = Rule(
    "LatestOffsetCommitted",
    "ListOffsets covers all committed records, and no others.",
    "KIP-207",
    assumes=INTACT_RECORDS,
    layer=Layer.CLIENTS,
)


class LatestOffsets(BaseChecker):
    """Checks at each response that ListOffsets returns the end of the committed records."""

    name = "latest-offsets"
    claim = ClaimKind.ACKNOWLEDGED_RECORDS
    rules = (RULE,)
    due = MappingProxyType({RULE: ev.ListOffsets})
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
        self.compared(RULE)
        shown = self._highest.get(event.key)
        highest = 0 if shown is None else shown.high_watermark
        if offset > highest:
            self.report(RULE, f"{words}, but no high watermark was above {highest}", event, against=shown)
        if event.timestamp != "latest" or event.ago_us is not None:
            if offset == highest and event.timestamp != "earliest":
                self.report(RULE, f"{words} for a time, but that record was not committed", event, against=shown)
            return
        # The lower bound. The ledger has the checkers' own record of a partition, once for each topic of that name.
        partitions = [partition for partition in self.state.ledger.partitions.values() if partition.key == event.key]
        if len(partitions) > 1 or is_read_committed(event):
            return
        for partition in partitions:
            # A mark says that the leader of `epoch` had committed up to `end` by the event with the index `event`.
            marks = [
                mark for mark in partition.marks if mark.event < invoked and mark.epoch <= epoch and offset < mark.end
            ]
            if not marks:
                continue
            # The response is too low. The check counts as skipped if a leader has lost records or restarted since.
            later_losses = [loss for loss in partition.losses() if marks[-1].event < loss.start.event.index]
            if any(entry.offset <= offset for loss in later_losses for entry in loss.entries):
                self.withdraw(RULE, LOST_WITH_LOG)
            elif any(start.resumed and marks[-1].event < start.event.index for start in partition.starts):
                self.withdraw(RULE, RESUMED_EPOCH)
            else:
                message = f"{words}, but {marks[-1].end} records were committed before the request"
                self.report(RULE, message, event, (marks[-1].event,))
