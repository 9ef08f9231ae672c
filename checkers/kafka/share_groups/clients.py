"""Checks share groups on real brokers, from what their consumers saw.

*ShareAcknowledgementKept.* Example: a consumer accepts offset 7, the leader is killed, and its successor delivers 7
again. A real client may hold a response back, so a delivery counts only if the consumer's previous records came after
the confirmation. It does not name the broker either. So a delivery is a loss by design if a fault that began before the
confirmation may have left a deposed leader. In virtual time the broker's response shows when it was asked, and whether
it was still the leader.

*ShareRecordDelivered.* On real brokers, one consumer drains each group after the faults. Each record of the final read
must then have been accepted, rejected, or delivered as often as the limit allows. With `latest`, that holds from the
first delivered offset. A lost response uses an attempt unseen, so a record is a loss by design if there were as many
faults and ended consumers in its time as it had attempts left. In virtual time the history has each response that a
broker has written, so that explains only the last attempt. A loss of committed records explains a finding about one of
their offsets. A loss in `__share_group_state` explains a further delivery, if the lost records go back to the
acknowledgement. It explains a share-partition that is never served again only if it has taken all state records of that
share-partition, because Kafka writes the initial state only once. After a reset, only later deliveries count.

*ShareResetSkipsRecords.* Example: the start offset is reset to 9, and the next member gets offset 3. A leader keeps its
old state while a former member has a session. So this is checked only if all have closed, and no fault is recent.
"""

from collections.abc import Iterable
from dataclasses import dataclass, field
from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.routing import handles
from fencepost.checkers.kafka.checker import BaseChecker, HistorySource
from fencepost.checkers.kafka.share_groups.resets import Resets
from fencepost.checkers.kafka.share_groups.rules import (
    DELIVERED,
    ONLY_COMMITTED,
    RESET_SKIPS,
    STAYS_FINISHED,
    UNSTORED_START,
    WITHIN_LIMIT,
    loss_of_whole_state,
)
from fencepost.checkers.policy.causes import DEPOSED_LEADER, NO_CAUSE, NOT_OBSERVED, UNSEEN_ATTEMPTS, Cause
from fencepost.checkers.state.group_losses import loss_at
from fencepost.checkers.state.shared import SharedState
from fencepost.checkers.state.survivors import Survivors
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import INVOKE, OK, Event
from fencepost.histories.group_partitions import OFFSETS_TOPIC, SHARE_TOPIC
from fencepost.histories.header import Header
from fencepost.histories.partition_names import index_of, key_of, topic_of
from fencepost.histories.text.durations import seconds
from fencepost.histories.text.plurals import count

#: How long after a fault a broker may not know that it is deposed, and a client may still lose responses.
_AFTERMATH_US = 10_000_000


@dataclass(slots=True)
class _SharePartition:
    """What consumers saw of one share-partition, by offset."""

    #: The poll with the highest delivery count, that count and the record.
    delivered: dict[int, tuple[ev.SharePoll, int, str]] = field(default_factory=dict)
    #: The brokers' responses with each offset, if the history has them: the delivery count, and the event.
    fetched: dict[int, list[tuple[int, ev.ShareFetched]]] = field(default_factory=dict)
    #: The index of the last accept or reject, with any outcome: even a failed acknowledgement may have taken effect.
    answered: dict[int, int] = field(default_factory=dict)
    confirmed: dict[int, ev.ShareAcknowledge] = field(default_factory=dict)
    #: The lowest offset of the first confirmed acknowledgement, which has stored a start offset.
    stored_from: int | None = None

    def attempts(self, offset: int, since: int) -> tuple[ev.SharePoll | None, int]:
        """Return the last poll with an offset, and its highest delivery count in a poll or response after an event."""
        poll, deliveries, _ = self.delivered.get(offset, (None, 0, ""))
        if poll is not None and poll.index < since:
            poll, deliveries = None, 0
        return poll, max(
            [deliveries, *(number for number, fetch in self.fetched.get(offset, ()) if fetch.index > since)]
        )


@dataclass(slots=True)
class _Group:
    #: The values that a broker may have used for each of its settings. None is the brokers' default.
    settings: dict[str, dict[str | None, None]] = field(default_factory=dict)
    topics: dict[str, None] = field(default_factory=dict)
    partitions: dict[str, _SharePartition] = field(default_factory=dict)
    #: consumer -> the event after which it has fetched what it returns next, and its first and its last event
    asked: dict[str, Event] = field(default_factory=dict)
    first: dict[str, Event] = field(default_factory=dict)
    last: dict[str, Event] = field(default_factory=dict)
    #: The final polls since the last one with records.
    idle: list[ev.SharePoll] = field(default_factory=list)

    def partition(self, key: str) -> _SharePartition:
        return self.partitions.setdefault(key, _SharePartition())

    def surely_has(self, name: str, value: str) -> bool:
        return list(self.settings.get(name, ())) == [value]

    def limits(self, default: int) -> list[int]:
        """Return the limits of deliveries that may have applied."""
        values = self.settings.get("share.delivery.count.limit", (None,))
        return [int(value) if value and value.isdecimal() else default for value in values]


class ShareClients(BaseChecker):
    """Checks each delivery to a share consumer, and at the end each record of the final reads."""

    name = "share-clients"
    claim = ClaimKind.SHARE_GROUPS
    rules = (STAYS_FINISHED, DELIVERED, WITHIN_LIMIT, ONLY_COMMITTED, RESET_SKIPS)
    due = MappingProxyType(
        dict.fromkeys((STAYS_FINISHED, DELIVERED, WITHIN_LIMIT, ONLY_COMMITTED), ev.ShareAcknowledge)
    )
    targets = (HistorySource.REAL_KAFKA,)

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        self._limit = int(header.properties.get("group.share.delivery.count.limit", 5))
        self._lock_us = int(header.properties.get("group.share.record.lock.duration.ms", 30_000)) * 1_000
        self._groups: dict[str, _Group] = {}
        self._reads: dict[str, ev.FinalRead] = {}
        self._written_us: dict[str, int] = {}
        self._faults: list[ev.Injected] = []
        self._has_topics = False
        self._resets = Resets()
        #: The indexes of the responses of brokers that were no longer the leader.
        self._of_deposed: set[int] = set()

    @classmethod
    def is_wanted(cls, header: Header) -> bool:
        return header.has_share_groups

    def _group(self, name: str) -> _Group:
        return self._groups.setdefault(name, _Group())

    @handles()
    def _on_fault(self, event: ev.Injected) -> None:
        if event.error is None:
            self._faults.append(event)

    @handles()
    def _on_creation(self, _: ev.CreateTopic) -> None:
        self._has_topics = True

    @handles(INVOKE, OK)
    def _on_setting(self, event: ev.AlterGroupConfig) -> None:
        if not event.name.startswith("share."):
            return
        group = self._group(event.key)
        values = group.settings.setdefault(event.name, {None: None})
        if event.type == OK and not (group.first and self._has_topics):
            values.pop(None, None)
        values[event.value_] = None

    @handles()
    def _on_reset(self, event: ev.AlterShareOffsets | ev.DeleteGroup) -> None:
        self._resets.take(event)

    def _check_reset(self, fetch: ev.ShareFetched) -> None:
        resets = self._resets.latest(fetch.group, fetch.key)
        if (
            len(resets) != 1
            or not (reset := resets[0]).is_done
            or not reset.offset
            or fetch.asked <= reset.answer.index
        ):
            return
        closes = self.state.timeline.earlier(reset.asked.index, ev.ShareClose, key=fetch.group)
        closed = {close.consumer for close in closes if close.type == OK}
        former = {consumer for consumer, first in self._group(fetch.group).first.items() if first < reset.answer}
        if former - closed or self._faults_between(reset.asked.time_us, fetch.time_us) or self._is_recreated(fetch.key):
            self.skip(RESET_SKIPS, NOT_OBSERVED)
            return
        self.compared(RESET_SKIPS)
        if (lowest := min(first for first, _, _ in fetch.ranges)) < reset.offset and self.is_new(reset.answer.index):
            message = (
                f"At {seconds(fetch.time_us)} broker {fetch.node} gave offset {lowest} of {fetch.key} to share group "
                f"{fetch.group}, whose start offset was reset to {reset.offset} at {seconds(reset.answer.time_us)}"
            )
            self.report(RESET_SKIPS, message, fetch, (reset.answer.index,))

    @handles()
    def _on_fetched(self, event: ev.ShareFetched) -> None:
        self._check_reset(event)
        fetched, metadata = self._group(event.group).partition(event.key).fetched, self.state.metadata
        for first, last, deliveries in event.ranges:
            for offset in range(first, last + 1):
                fetched.setdefault(offset, []).append((deliveries, event))
        if any(
            key_of(name) == event.key and partition.leader != event.node
            for name, partition in metadata.partitions.items()
        ):
            self._of_deposed.add(event.index)

    @handles()
    def _on_write(self, event: ev.Produce | ev.Txn) -> None:
        if event.type != INVOKE:
            records = event.records if isinstance(event, ev.Produce) else [send[1] for send in event.sends]
            self._written_us |= dict.fromkeys(records, event.time_us)

    @handles(OK)
    def _on_final_read(self, event: ev.FinalRead) -> None:
        # Only such a read tells the records that a group at read_committed must get.
        earlier = self._reads.get(event.key)
        if (
            earlier is None
            or event.isolation_level == ev.READ_COMMITTED
            or earlier.isolation_level != ev.READ_COMMITTED
        ):
            self._reads[event.key] = event

    @handles()
    def _on_acknowledgement(self, event: ev.ShareAcknowledge) -> None:
        for key, offsets in event.offsets.items():
            partition = self._group(event.key).partition(key)
            finished = [offset for offset, how in offsets if how in (ev.ACCEPT, ev.REJECT)]
            partition.answered |= dict.fromkeys(finished, event.index)
            if event.type == OK and key not in event.errors:
                for offset in finished:
                    partition.confirmed.setdefault(offset, event)
                if partition.stored_from is None:
                    partition.stored_from = min(offset for offset, _ in offsets)
        self._group(event.key).asked.pop(event.consumer, None)

    @handles()
    def _on_poll(self, event: ev.SharePoll) -> None:
        group = self._group(event.key)
        group.topics |= dict.fromkeys(event.topics)
        group.last[event.consumer] = event
        group.first.setdefault(event.consumer, event)
        asked, limit = group.asked.setdefault(event.consumer, event), max(group.limits(self._limit))
        if event.type != OK:
            return
        if event.records:
            group.idle.clear()
        if event.final:
            group.idle.append(event)
        for key, records in event.records.items():
            partition = group.partition(key)
            for offset, record, deliveries in records:
                if offset not in partition.delivered or partition.delivered[offset][1] <= deliveries:
                    partition.delivered[offset] = event, deliveries, record
                words = f"Consumer {event.consumer} of share group {event.key} got offset {offset} of {key}"
                self.compared(WITHIN_LIMIT)
                if deliveries > limit:
                    message = f"{words} with the delivery count {deliveries}, but the limit is {limit}"
                    self.report(WITHIN_LIMIT, message, event, key=key)
                self.compared(STAYS_FINISHED)
                done = partition.confirmed.get(offset)
                if done is None or self._is_recreated(key):
                    continue
                fetch = self._fetch_of(event, partition.fetched.get(offset, ()), deliveries)
                if done.index >= (fetch.asked if fetch else asked.index):
                    continue
                if self._resets.explain_delivery(event.key, key, offset, self._invocation_of(done)):
                    del partition.confirmed[offset]
                elif self.is_new(key, event.index):
                    message = f"{words} again, although its acknowledgement was confirmed at {seconds(done.time_us)}"
                    cause = self._cause_of(fetch, done, offset) if fetch else self._deposed_leader(key, done, asked)
                    shown = (done.index, fetch.index) if fetch else (done.index,)
                    self.report(STAYS_FINISHED, message, event, shown, key=key, cause=cause)

    def _invocation_of(self, done: ev.ShareAcknowledge) -> int:
        earlier = self.state.timeline.earlier(done.index, ev.ShareAcknowledge, key=done.key)
        return next((asked.index for asked in earlier if asked.process == done.process and asked < done), done.index)

    def _loss_at(self, key: str, offset: int) -> Cause:
        return loss_at(self.state, key, offset) if self.header.is_tapped else NO_CAUSE

    def _lost_state(self, key: str, done: Event) -> Cause:
        """Return a later loss in a log of share states, of something that it had at a confirmation."""
        appends = self.state.timeline.earlier(done.index, ev.LogAppend, key=key)
        return self._loss_below(key, _end_offset(appends), done.index)

    def _loss_below(self, key: str, end_offset: int, after: int) -> Cause:
        """Return a log's loss of a record below an offset, after the event with that index."""
        if (log := self.state.ledger.named.get(key)) is None:
            return NO_CAUSE
        for loss in log.losses():
            kept = min([len(loss.start.entries), *(entry.offset for entry in loss.entries)])
            if loss.start.event.index > after and kept < end_offset:
                return loss.consequence()
        return NO_CAUSE

    def _is_recreated(self, key: str) -> bool:
        return len(self.state.metadata.ids_of(topic_of(key))) > 1

    def _fetch_of(
        self, poll: ev.SharePoll, fetches: Iterable[tuple[int, ev.ShareFetched]], deliveries: int
    ) -> ev.ShareFetched | None:
        """Return the first response that can have brought a record. A Java consumer fetches ahead of its polls."""
        clients, began = self.header.clients, self._group(poll.key).first[poll.consumer].index
        own = (fetch for number, fetch in fetches if number == deliveries and fetch.index > began)
        return next((fetch for fetch in own if fetch.client == clients[poll.process % len(clients)]), None)

    def _cause_of(self, fetch: ev.ShareFetched, done: Event, offset: int) -> Cause:
        if fetch.index in self._of_deposed:
            return Cause(DEPOSED_LEADER, f"broker {fetch.node} no longer led {fetch.key}")
        lost = self._loss_at(fetch.key, offset)
        return self._lost_state(fetch.state_log, done) if lost is NO_CAUSE else lost

    def _faults_between(self, begin_us: int, end_us: int) -> list[ev.Injected]:
        """Return the faults that began by `end_us`, and whose effects may have lasted until `begin_us`."""
        return [
            fault
            for fault in self._faults
            if fault.time_us <= end_us and begin_us <= fault.time_us + fault.duration_us + _AFTERMATH_US
        ]

    def _deposed_leader(self, key: str, done: Event, asked: Event) -> Cause:
        faults = self._faults_between(asked.time_us, done.time_us)
        seen = [event for event in self.state.timeline.all(ev.LeaderSeen) if event.key == key]
        if faults and seen:
            before = max((sighting.leader_epoch for sighting in seen if sighting.index < faults[0].index), default=0)
            if any(sighting.leader_epoch > before for sighting in seen):
                return Cause(DEPOSED_LEADER, f"{key} had got another leader", (faults[0].index,))
        return NO_CAUSE

    def finish(self) -> Result:
        for name, group in self._groups.items():
            reads = [read for key, read in self._reads.items() if topic_of(key) in group.topics]
            is_drained = bool(group.idle) and group.idle[-1].time_us - group.idle[0].time_us >= self._lock_us
            unread = [key for key in group.partitions if key not in self._reads]
            if not is_drained or not reads or any(self._unavailable(key).reason is None for key in unread):
                self.gap(
                    f"share group {name} was not drained and read back, so a lost record might not show",
                    about=unread or [name],
                )
                self.skip(DELIVERED, NOT_OBSERVED)
            elif not any(partition.delivered for partition in group.partitions.values()):
                starts_first = group.surely_has("share.auto.offset.reset", "earliest")
                advice = "" if starts_first else "; see its topics and its share.auto.offset.reset"
                self.gap(f"share group {name} received no record{advice}", about=[name])
            for read in reads:
                if self._is_recreated(read.key):
                    self.gap(f"share group {name} read {read.key}, whose topic was created again with the same offsets")
                    continue
                self._check_contents(name, group, read)
                if is_drained:
                    self._check_delivered(name, group, read)
        return super().finish()

    def _unavailable(self, *places: str) -> Cause:
        """Explain a failure by a server that stays down, if the history has all committed metadata."""
        if not self.header.is_tapped or not self.state.faults.failed:
            return NO_CAUSE
        return Survivors(self.header, self.state).unavailable(*places)

    def _check_contents(self, name: str, group: _Group, read: ev.FinalRead) -> None:
        log = dict(read.records)
        may_be_aborted = not group.surely_has("share.isolation.level", ev.READ_COMMITTED)
        for offset, (poll, _, record) in group.partition(read.key).delivered.items():
            if offset < (read.log_start_offset or 0) or (may_be_aborted and offset not in log):
                continue
            self.compared(ONLY_COMMITTED)
            if log.get(offset) != record:
                words = f"Share group {name} got {record} at offset {offset} of {read.key}, where the final read has"
                message = f"{words} {log.get(offset, 'no committed record')}"
                self.report(ONLY_COMMITTED, message, read, (poll.index,), cause=self._loss_at(read.key, offset))

    def _check_delivered(self, name: str, group: _Group, read: ev.FinalRead) -> None:
        partition = group.partition(read.key)
        is_earliest = group.surely_has("share.auto.offset.reset", "earliest")
        limit = min(group.limits(self._limit))
        unserved = self._unavailable(read.key, self.state.metadata.home(OFFSETS_TOPIC, name), SHARE_TOPIC)
        if unserved.reason is None and self.header.is_tapped:
            unserved = loss_of_whole_state(self.state, name, [topic_of(read.key)], group.idle[-1], index_of(read.key))
        resets = self._resets.latest(name, read.key)
        if resets and not is_earliest and not all(reset.is_done and reset.offset is not None for reset in resets):
            self.gap(f"share group {name} may have started again in {read.key}; set share.auto.offset.reset=earliest")
            return
        done = [reset for reset in resets if reset.is_done]
        since, has_known_start = min((reset.asked.index for reset in done), default=-1), is_earliest or bool(done)
        starts = (reset.offset or 0 for reset in resets)
        first = max(starts, default=0) if has_known_start else min(partition.delivered, default=None)
        # Retention goes on between the final read and the end of the drain.
        kept = max((start.log_start_offset for start in self.state.timeline.all(ev.LogStart, key=read.key)), default=0)
        missing: dict[Cause, list[int]] = {}
        for offset, record in read.records:
            if first is None or offset < max(first, kept):
                continue
            self.compared(DELIVERED)
            poll, deliveries = partition.attempts(offset, since)
            if partition.answered.get(offset, since) > since or deliveries >= limit:
                continue
            # A leader that has lost records reuses offsets which the group has finished.
            lost = self._loss_at(read.key, offset)
            if (explained := unserved if unserved.reason or lost is NO_CAUSE else lost) is not NO_CAUSE:
                cause = explained
            elif not has_known_start and (partition.stored_from is None or offset < partition.stored_from):
                cause = Cause(explanation=UNSTORED_START, is_flaw=True)
            else:
                owed_us = max([self._written_us.get(record, 0), *(reset.asked.time_us for reset in done)])
                since_us = owed_us if poll is None else poll.time_us
                cause = self._unseen_attempts(group, since_us, limit - deliveries)
            missing.setdefault(cause, []).append(offset)
        for cause, offsets in missing.items():
            poll, deliveries = partition.attempts(offsets[0], since)
            message = (
                f"Share group {name} never finished {count(len(offsets), 'record')} of {read.key}, and no longer gets "
                f"them. The first, at offset {offsets[0]}, had used {deliveries} of {limit} attempts"
            )
            message += f" since the reset at {seconds(done[-1].answer.time_us)}" if done else ""
            shown = [*(reset.answer.index for reset in done), *([poll.index] if poll else [])]
            self.report(DELIVERED, message, read, shown, cause=cause)

    def _unseen_attempts(self, group: _Group, since_us: int, left: int) -> Cause:
        if self.header.is_tapped and left > 1:
            return NO_CAUSE
        until_us = since_us + (left + 1) * self._lock_us
        ended = sum(since_us <= last.time_us <= until_us for last in group.last.values())
        return Cause(UNSEEN_ATTEMPTS) if ended + len(self._faults_between(since_us, until_us)) >= left else NO_CAUSE


def _end_offset(appends: Iterable[ev.LogAppend]) -> int:
    return max((append.base_offset + len(append.records) for append in appends), default=0)
