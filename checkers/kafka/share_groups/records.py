"""Checks that a share group gets each record, and never again after its acknowledgement is confirmed.

Each new leader reads the share-partition's state from the share coordinator; that is a *loading*. The checker follows
the records from one loading to the next, until the group's offsets are altered or deleted.

*ShareAcknowledgementKept.* In the simulation, each loading that begins after the confirmation must have the record as
finished. A deposed leader has loaded earlier, and may still deliver it. It can also load the old state later, but only
from a deposed share coordinator: a read in the stored leader epoch writes nothing, so nothing fences it.

*ShareRecordDelivered.* In the simulation, the start offset may pass only records that a member has accepted or
rejected, that have used up their attempts, or that the log no longer has. A fetch must find each available record. A
partition that is added to a topic of the group starts at its first record. Any other starts where the group's
share.auto.offset.reset or an administrator says.

*ShareLeaderFenced.* Example: broker 2 has loaded orders-0 in leader epoch 5. Broker 1, in epoch 4, then takes an
acknowledgement and confirms it, so broker 2 delivers that record again.
"""

from collections.abc import Iterable
from dataclasses import dataclass, field
from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import Rule
from fencepost.checkers.kafka.checker import BaseChecker
from fencepost.checkers.kafka.share_groups.rules import (
    DELIVERED,
    ONLY_COMMITTED,
    STAYS_FINISHED,
    UNSTORED_START,
    leader_words,
    loss_of_state,
    share_rule,
)
from fencepost.checkers.kafka.share_groups.start_offsets import highest_reset_offset, highest_stored_offset
from fencepost.checkers.policy.causes import DEPOSED_LEADER, FIRST_START_OFFSET, Cause
from fencepost.checkers.state.group_losses import loss_at
from fencepost.checkers.state.shared import SharedState
from fencepost.checkers.state.transaction_logs import COMMIT, Appended
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import OK, Event
from fencepost.histories.header import Header
from fencepost.histories.offset_ranges import offsets_in
from fencepost.histories.partition_names import index_of
from fencepost.histories.text.durations import seconds

FENCED = share_rule(
    "ShareLeaderFenced", "A leader confirms no acknowledgement that it took after a successor had loaded."
)


@dataclass(slots=True)
class _DeliveryState:
    """A share-partition in one state epoch.

    owed_from: the first offset that the group may still have to get. Those below it are already checked, or lie before
        the group's start. None until a leader has loaded the state.
    deliveries: offset -> its highest delivery count.
    ended: the offsets that a leader may treat as finished, even if it has not stored that yet.
    confirmed: the offsets that are certainly finished, each with the event that confirmed its acknowledgement.
    stored: the first confirmed acknowledgement. It proves that the share coordinator has stored a start offset.
    """

    owed_from: int | None = None
    deliveries: dict[int, int] = field(default_factory=dict)
    ended: set[int] = field(default_factory=set)
    confirmed: dict[int, ev.ShareAcknowledged] = field(default_factory=dict)
    stored: Event | None = None


class ShareRecords(BaseChecker):
    """Checks each load and each start offset of a share-partition against what its leaders have done before."""

    name = "share-records"
    claim = ClaimKind.SHARE_GROUPS
    rules = (STAYS_FINISHED, DELIVERED, FENCED, ONLY_COMMITTED)
    due = MappingProxyType(
        {
            STAYS_FINISHED: ev.ShareLoaded,
            DELIVERED: ev.ShareLoaded,
            FENCED: ev.ShareAcknowledged,
            ONLY_COMMITTED: ev.ShareAcquired,
        }
    )

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        #: By share-partition and state epoch.
        self._progress: dict[tuple[str, int], _DeliveryState] = {}
        self._is_added: dict[tuple[str, int], bool] = {}
        #: share-partition -> its loadings since its state was last deleted
        self._loaded: dict[str, list[ev.ShareLoaded]] = {}
        #: (broker, loading) -> its request for the state; with an offset -> the last acknowledgement of that
        self._begun: dict[tuple[int, ...], Event] = {}
        self._reads: list[ev.ShareAcquired | ev.ShareReleased] = []

    def _of(self, event: ev.ShareLeaderEvent) -> _DeliveryState:
        return self._progress.setdefault((_share_partition(event), event.state_epoch), _DeliveryState())

    def _report(
        self, rule: Rule, did: str, event: ev.ShareLeaderEvent, since: Event | None, cause: Cause | None = None
    ) -> None:
        cause = cause or loss_of_state(self.state, f"{_share_partition(event)}=")
        self.report(rule, f"{leader_words(event)} {did}", event, [since.index] if since else [], cause=cause)

    @handles(OK)
    def _on_poll(self, poll: ev.SharePoll) -> None:
        for key, records in poll.records.items():
            for offset, record, _ in records:
                self.compared(ONLY_COMMITTED)
                if all(entry.offset != offset for _, entry in self.state.ledger.written(key, record)):
                    message = f"Consumer {poll.consumer} of share group {poll.key} got {record} at offset {offset}"
                    self.report(ONLY_COMMITTED, f"{message} of {key}, where no log had that record", poll, key=key)

    @handles()
    def _on_initializing(self, event: ev.ShareInitializing) -> None:
        for index in event.partitions:
            name = f"{event.key}:{event.topic_id}:{index}"
            # A failed attempt, from before the group had the topic, may have made the state already.
            was_first = any(other == name and not is_added for (other, _), is_added in self._is_added.items())
            self._is_added[name, event.state_epoch] = event.added and not was_first

    @handles()
    def _on_deleted(self, event: ev.ShareStateChanged) -> None:
        """Forget the progress of a share-partition whose state is deleted.

        A late initialisation can bring the state back empty, in an old epoch.
        """
        if event.state is None:
            self._loaded.pop(event.share_partition, None)
            for (name, _), progress in self._progress.items():
                if name == event.share_partition:
                    progress.owed_from, progress.confirmed, progress.stored = None, {}, None

    @handles()
    def _on_loading(self, event: ev.ShareLoading) -> None:
        self._begun[event.node, event.loading] = event

    @handles()
    def _on_loaded(self, event: ev.ShareLoaded) -> None:
        progress, asked = self._of(event), self._begun[event.node, event.loading]
        self._loaded.setdefault(_share_partition(event), []).append(event)
        finished = {
            number for first, last, is_finished, _ in event.ranges if is_finished for number in range(first, last + 1)
        }
        self.compared(STAYS_FINISHED)
        for offset, done in progress.confirmed.items():
            if done.index < asked.index and offset >= event.start_offset and offset not in finished:
                did = (
                    f"loaded offset {offset} as available. Its acknowledgement was confirmed at {seconds(done.time_us)}"
                )
                cause = self._read_by_deposed_pair(event, asked, done)
                if self.is_new(event.index, cause):
                    self._report(STAYS_FINISHED, did, event, done, cause)
                if cause is None:
                    break
        self._check_start(event, asked, sorted(finished))

    def _check_start(self, loaded: ev.ShareLoaded, asked: Event, finished: list[int]) -> None:
        """Check that a loaded start offset skips only records that the group has finished, or never had to get."""
        progress, name = self._of(loaded), _share_partition(loaded)
        if not loaded.reset:
            highest = highest_stored_offset(self.state, loaded, name) if progress.owed_from is None else 0
        elif self._is_added.get((name, loaded.state_epoch), False):
            highest = 0
        else:
            highest = highest_reset_offset(self.state, loaded)
        start = _allowed_start(loaded, highest)
        if progress.owed_from is None:
            progress.owed_from = start
            progress.ended.update(finished)
        elif loaded.reset and (progress.stored is None or progress.stored.index > asked.index):
            self._check_passed(loaded, cause=Cause(FIRST_START_OFFSET, UNSTORED_START), until=start)
        self._check_passed(loaded, finished)

    def _read_by_deposed_pair(self, loaded: ev.ShareLoaded, asked: Event, done: ev.ShareAcknowledged) -> Cause | None:
        """Return a cause if a deposed leader may have loaded the state from a deposed share coordinator.

        Their successors must have confirmed the acknowledgement `done`.
        """
        if loaded.leader_epoch >= done.leader_epoch:
            return None
        timeline = self.state.timeline
        changes = timeline.earlier(done.index, ev.ShareStateChanged)
        stored = next((change for change in changes if change.share_partition == _share_partition(done)), None)
        if stored is None:
            return None
        for start in timeline.earlier(loaded.index, ev.ShareStatesLoaded, key=stored.key):
            ends = (
                timeline.following(start, ev.FollowerStart, ev.LeaderStart, ev.ReplicaStopped, key=start.key),
                timeline.following(start, ev.NodeStopped),
            )
            has_resigned = any(end is not None and end.index < asked.index for end in ends)
            if start.coordinator_epoch < stored.coordinator_epoch and not has_resigned:
                why = f"Neither that leader nor share coordinator {start.node} knew of its successor"
                return Cause(DEPOSED_LEADER, why, (start.index,))
        return None

    def _check_passed(
        self,
        event: ev.ShareLeaderEvent,
        finished: Iterable[int] = (),
        cause: Cause | None = None,
        until: int | None = None,
    ) -> None:
        """Check the offsets below the leader's start offset, or only those below `until`."""
        progress = self._of(event)
        if progress.owed_from is None:
            return
        self.compared(DELIVERED)
        passed = range(progress.owed_from, event.start_offset if until is None else until)
        progress.owed_from = max(progress.owed_from, passed.stop)
        for offset in (*passed, *finished):
            if offset not in progress.ended and not self.state.ledger.of(event).expiry_of(offset):
                did = (
                    f"had passed offset {offset}, which no member had accepted or rejected. Its delivery count was "
                    f"{progress.deliveries.get(offset, 0)}"
                )
                self._report(DELIVERED, did, event, None, cause)
                return

    @handles()
    def _on_drained(self, event: ev.ShareDrained) -> None:
        self._check_passed(event)

    @handles()
    def _on_acquired(self, event: ev.ShareAcquired) -> None:
        self._check_passed(event)
        deliveries = self._of(event).deliveries
        deliveries |= {offset: max(count, deliveries.get(offset, 0)) for offset, count in offsets_in(event.ranges)}
        self._reads.append(event)

    @handles()
    def _on_released(self, event: ev.ShareReleased) -> None:
        self._of(event).ended.update(offset for offset, is_archived in offsets_in(event.ranges) if is_archived)
        if event.why == "no record":
            self._reads.append(event)

    @handles()
    def _on_acknowledging(self, event: ev.ShareAcknowledging) -> None:
        progress = self._of(event)
        for offset, how in offsets_in(event.ranges):
            self._begun[event.node, event.loading, offset] = event
            if how != ev.RENEW and (how != ev.RELEASE or progress.deliveries.get(offset, 0) >= event.limit):
                progress.ended.add(offset)

    @handles()
    def _on_acknowledged(self, event: ev.ShareAcknowledged) -> None:
        self.compared(FENCED)
        if event.error is not None:
            return
        progress, taken = self._of(event), self._begun[event.node, event.loading, event.ranges[0][0]]
        progress.stored = progress.stored or event
        for offset, how in offsets_in(event.ranges):
            if how != ev.RELEASE:
                progress.confirmed.setdefault(offset, event)
        for later in self._loaded.get(_share_partition(event), ()):
            is_successor = later.leader_epoch > event.leader_epoch or later.state_epoch > event.state_epoch
            if is_successor and later.index < taken.index:
                did = (
                    f"confirmed an acknowledgement in leader epoch {event.leader_epoch} and state epoch "
                    f"{event.state_epoch}. Broker {later.node} had loaded in the epochs {later.leader_epoch} and "
                    f"{later.state_epoch}"
                )
                self._report(FENCED, did, event, later)
                return

    def finish(self) -> Result:
        """Check the deliveries against the transactions, whose markers may come later."""
        appended = self.state.transaction_logs.appended.values() if self._reads else ()
        records = {
            (appended_record.event.key, appended_record.event.topic_id, appended_record.entry.offset): appended_record
            for appended_record in appended
            if appended_record.verdict is None and appended_record.partition.is_committed(appended_record.entry)
        }
        for read in self._reads:
            for offset, _ in offsets_in(read.ranges):
                self._check_visibility(read, offset, records.get((read.key, read.topic_id, offset)))
        return super().finish()

    def _is_gap(self, read: ev.ShareAcquired, offset: int) -> bool:
        """Whether compaction had removed the record at this offset before the read.

        A leader also locks an offset whose record compaction has removed. The consumer gets nothing for it.
        """
        compactions = self.state.timeline.earlier(read.index, ev.LogCompacted, key=read.key)
        return any(event.topic_id == read.topic_id and offset in event.removed for event in compactions)

    def _check_visibility(
        self, read: ev.ShareAcquired | ev.ShareReleased, offset: int, record: Appended | None
    ) -> None:
        markers = [marker for marker in record.ended_by if marker.event.index < read.index] if record else []
        if isinstance(read, ev.ShareAcquired):
            self.compared(ONLY_COMMITTED)
            is_hidden = read.read_committed and not any(marker.verdict == COMMIT for marker in markers)
            if record and is_hidden and not self._is_gap(read, offset):
                did = f"delivered offset {offset} at read_committed, whose transaction had not committed"
                self._report(ONLY_COMMITTED, did, read, record.event, loss_at(self.state, read.key, offset))
        elif self.header.has_transactions and not any(self.state.timeline.all(ev.LogCompacted, key=read.key)):
            self.compared(DELIVERED)
            if all(marker.verdict == COMMIT for marker in markers):
                did = f"skipped offset {offset}, which was not aborted"
                self._report(DELIVERED, did, read, None, loss_at(self.state, read.key, offset))


def _allowed_start(loaded: ev.ShareLoaded, highest: int) -> int:
    """Return the start offset that a leader has loaded, but at most the `highest` that the history justifies."""
    return min(loaded.start_offset, highest)


def _share_partition(event: ev.ShareLeaderEvent) -> str:
    return f"{event.group}:{event.topic_id}:{index_of(event.key)}"
