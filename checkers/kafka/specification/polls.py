"""Follows each consumer through its polls. A poll continues at the consumer's position, or at the group's offset."""

from bisect import bisect_left
from collections import defaultdict
from functools import cached_property
from typing import NamedTuple

from fencepost.checkers.core.observations import is_read_committed, polls_of
from fencepost.checkers.kafka.specification.objects import Offset, Resumed
from fencepost.checkers.kafka.specification.settings import settings_of
from fencepost.checkers.state.client_calls import ClientCall
from fencepost.checkers.state.partition_ledger import PartitionLedger
from fencepost.checkers.state.shared import SharedState
from fencepost.checkers.state.topic_lives import Life
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.header import Header
from fencepost.histories.partition_names import topic_of


class Position(NamedTuple):
    """The offset after a consumer's last record, which it got between two events. After a seek there is no record."""

    offset: int
    record: str | None
    began: Event
    ended: Event


class Start(NamedTuple):
    """A poll's first record of a partition.

    subject: the consumer's position if it had to continue there, and otherwise the group's offset.
    since: an event before the consumer read that.
    """

    subject: Offset
    resumed: Resumed
    since: Event
    poll: ClientCall[ev.Poll | ev.Txn]
    position: Position | None


class Polls:
    """What the polls of a history show.

    starts: where polls have begun.
    idle: by consumer and partition, whether each poll left its records waiting.
    """

    def __init__(self, header: Header, state: SharedState) -> None:
        self._header, self._state = header, state
        self._is_kept: dict[str, bool] = {}
        self._acknowledged: dict[tuple[Life, str], list[int]] = {}
        self._resets_to_start = header.resets_to_start
        self.starts: list[Start] = []
        self.idle: dict[Offset, list[tuple[ClientCall[ev.Poll], bool]]] = defaultdict(list)
        #: By consumer and partition. An assignment is kept until the next record.
        self._positions: dict[Offset, Position] = {}
        self._assignments: dict[Offset, Event | None] = {}
        #: By group and partition, the offset after the furthest record that any member has returned.
        self._polled: dict[Offset, int] = {}
        #: By group and partition, the latest poll that has returned records.
        self._latest_polls: dict[Offset, Event] = {}
        #: Where a transaction has left the position unknown.
        self._unknown: set[Offset] = set()
        #: By client and group, its first operation. By client and offset, the consumer that last got the partition.
        self._first: dict[tuple[int | None, str], Event] = {}
        self._owners: dict[tuple[int | None, Offset], str] = {}
        #: By partition: the final read, its records, the offsets that every consumer must get, and who showed each end.
        self._finals = {call.answer.key: call.answer for call in state.calls.of(ev.FinalRead) if call.is_ok}
        self._records = {key: dict(read.records) for key, read in self._finals.items()}
        self._visible = self._visible_offsets()
        self._ends: dict[str, list[tuple[int, int]]] = defaultdict(list)
        self._follow()

    def _visible_offsets(self) -> dict[str, list[int]]:
        """Return the offsets of the final reads, without records that may have been aborted.

        A partition without a final read has those that were acknowledged, unless it may be compacted or deleted.
        """
        calls = self._state.calls.of(ev.Produce)
        plain = {record for call in calls for record in call.asked.records}
        visible: dict[str, list[int]] = defaultdict(list)
        for key, read in self._finals.items():
            visible[key] = [offset for offset, record in read.records if record in plain or is_read_committed(read)]
        for write in (call.answer for call in calls if call.is_ok and call.asked.key not in self._finals):
            topic = topic_of(write.key)
            if self._shows_removals(topic) and not self._state.lives.of(topic)[0].is_deleted:
                visible[write.key] += _committed_by(write)
        return defaultdict(list, {key: sorted(offsets) for key, offsets in visible.items()})

    def _shows_removals(self, topic: str) -> bool:
        """Whether the history would show each removal of a topic's record."""
        if topic not in self._is_kept:
            settings = settings_of(self._header, self._state.calls, topic)
            is_compacted = any(name.endswith("cleanup.policy") and "compact" in value for name, value in settings)
            self._is_kept[topic] = self._header.offers(ev.LogStart.F) and not is_compacted
        return self._is_kept[topic]

    def _follow(self) -> None:
        calls = self._state.calls.of(ev.Produce, ev.Poll, ev.Txn, ev.Subscribe, ev.CreateTopic)
        changes = sorted(self._state.timeline.all(ev.ConsumerRebalanced, ev.ConsumerSought), reverse=True)
        for call in calls:
            while changes and changes[-1].index < call.answer.index:
                match changes.pop():
                    case ev.ConsumerRebalanced() as rebalance:
                        self._take_rebalance(rebalance)
                    case ev.ConsumerSought() as seek:
                        self._take_seek(seek)
            match call.answer:
                case ev.Produce() as write if call.is_ok and write.acks == ev.ACKS_ALL:
                    self._note_end(write.key, write.offset_at(len(write.records) - 1), write)
                case ev.CreateTopic() as creation if not self._life_at(creation.key, call.asked):
                    self._forget(creation.key)
                case ev.Subscribe() as subscription:
                    self._first.setdefault((call.client, subscription.key), call.asked)
                case ev.Poll() | ev.Txn() as poll if poll.group is not None and call.client is not None:
                    self._first.setdefault((call.client, poll.group), call.asked)
                    self._take_polls(call, poll.group)  # type: ignore[arg-type]

    def _life_at(self, topic: str, event: Event) -> Life | None:
        return next((life for life in self._state.lives.of(topic) if life.has(event)), None)

    def _forget(self, topic: str) -> None:
        """Offsets of a deleted topic say nothing about the next one."""
        self._positions = {own: position for own, position in self._positions.items() if topic_of(own.key) != topic}
        for key in (key for key in self._ends if topic_of(key) == topic):
            self._ends[key].clear()

    def _take_rebalance(self, event: ev.ConsumerRebalanced) -> None:
        for partition in event.partitions:
            own = Offset(event.key, partition, event.consumer)
            self._positions.pop(own, None)
            self._unknown.discard(own)
            self._assignments[own] = event if event.how == "assigned" else None
            self._owners[event.node, Offset(event.key, partition)] = event.consumer

    def _take_seek(self, seek: ev.ConsumerSought) -> None:
        of_group, own = Offset(seek.key, seek.partition), Offset(seek.key, seek.partition, seek.consumer)
        self._polled[of_group] = max(self._polled.get(of_group, 0), seek.offset)
        if own in self._positions:
            self._positions[own] = Position(seek.offset, None, seek, seek)

    def _take_polls(self, call: ClientCall[ev.Poll | ev.Txn], group: str) -> None:
        answer = call.answer
        polled = {key: records for poll in polls_of(answer) for key, records in poll.items() if records}
        if isinstance(answer, ev.Poll) and isinstance(call.asked, ev.Poll) and call.is_ok and not answer.is_woken:
            self._note_idle(
                ClientCall(call.asked, answer, call.client), group, answer.consumer or str(call.client), bool(polled)
            )
        for partition, records in polled.items():
            of_group = Offset(group, partition)
            self._polled[of_group] = max(self._polled.get(of_group, 0), records[-1][0] + 1)
            self._latest_polls[of_group] = answer
            if isinstance(answer, ev.Poll):
                own = Offset(group, partition, answer.consumer or str(call.client))
                self._note_start(own, records[0], call)
                self._positions[own] = Position(records[-1][0] + 1, records[-1][1], call.asked, answer)
                self._unknown.discard(own)
            else:
                # A transaction does not say when it has polled, and goes back if it aborts. A worker polls once.
                own = Offset(
                    group, partition, self._owners.get((call.client, Offset(group, partition)), str(call.client))
                )
                if answer.transform and self._assignments.get(own):
                    self._note_start(own, records[0], call)
                self._positions.pop(own, None)
                self._unknown.add(own)
            if own in self._assignments:
                self._assignments[own] = None
            self._note_end(partition, records[-1][0], answer)

    def _note_start(self, own: Offset, record: tuple[int, str], call: ClientCall[ev.Poll | ev.Txn]) -> None:
        partition, position, assignment = own.key, self._positions.get(own), self._assignments.get(own)
        first, life = record[0], self._life_at(topic_of(partition), call.answer)
        lowest = (
            self._after_previous(life, partition, record)
            if life and self._shows_skips(life, partition, call.answer)
            else 0
        )
        if lowest and life and self._has_expired(life, partition, lowest - 1, call.answer):
            lowest = 0  # A broker that stores its log start late brings deleted records back.
        subject = Offset(own.group, partition)
        if position is None:
            since = assignment if own in self._assignments else self._first[call.client, own.group]
        elif position.record is not None and self._is_lost(partition, position.offset - 1, position.record):
            since = None  # The consumer goes back to where the logs diverge (KIP-320).
        elif own in self._assignments or lowest <= position.offset <= first:
            subject, since = own, call.asked if position.ended < call.asked else call.answer
        else:  # A consumer that does not report its rebalances may have had one.
            since = position.began
        if since is None or life is None or own in self._unknown:
            return
        if subject == own or not self._may_know_former_topic(own, life):
            resumed = Resumed(
                lowest, first, self._end_before(partition, since), call.answer.index, not self._resets_to_start
            )
            self.starts.append(Start(subject, resumed, since, call, position))

    def _shows_skips(self, life: Life, partition: str, poll: Event) -> bool:
        """Whether a skip can be told from a reset to the end, which follows if a position's record has been deleted."""
        is_whole = life.is_first and self._shows_removals(topic_of(partition))
        return self._resets_to_start or (is_whole and not self._has_expired(life, partition, 0, poll))

    def _after_previous(self, life: Life, partition: str, record: tuple[int, str]) -> int:
        """Return the offset after the last record below this one that every consumer must get, or 0."""
        known = [self._acknowledged_in(life, partition)]
        if not life.is_deleted:
            known = [] if self._is_lost(partition, *record) else [*known, self._visible[partition]]
        places = ((offsets, bisect_left(offsets, record[0])) for offsets in known)
        return max((offsets[below - 1] + 1 for offsets, below in places if below), default=0)

    def _has_expired(self, life: Life, partition: str, offset: int, poll: Event) -> bool:
        log = None if life.is_first or life.is_deleted else self._state.ledger.named.get(partition)
        deletion = self._state.expiry_of(partition, offset, poll.index) if log is None else log.expiry_of(offset)
        return deletion is not None and deletion < poll

    def _may_know_former_topic(self, own: Offset, life: Life) -> bool:
        """Whether a group or its consumers can still have the offset and the epoch of a deleted topic."""
        if life.is_first:
            return False
        firsts = (first.index for (_, group), first in self._first.items() if group == own.group)
        commits = (index for index, _ in self._commits[Offset(own.group, own.key)])
        return own.group in self._in_transactions or min((*firsts, *commits), default=-1) < life.begin

    def _acknowledged_in(self, life: Life, partition: str) -> list[int]:
        """Return the offsets that were acknowledged in one life of a topic, also those that are deleted by the end.

        Return none if the log may have lost or compacted some.
        """
        if (life, partition) not in self._acknowledged:
            logs = [log for log in self._state.ledger.partitions.values() if log.key == partition]
            is_whole = self._shows_removals(topic_of(partition)) and not any(any(log.losses()) for log in logs)
            is_whole = is_whole and (life.is_first or not life.is_deleted)
            # A deposed leader can still acknowledge a write to the deleted topic. So the time of a write does not show
            # which topic got it, and the replicas' logs must.
            own = logs[:1] if life.is_first else logs[-1:]
            writes = (call.answer for call in self._state.calls.of(ev.Produce) if call.is_ok and is_whole)
            offsets = (
                offset
                for write in writes
                if write.key == partition and life.has(write) and own and self._logs_of(write) == own
                for offset in _committed_by(write)
            )
            self._acknowledged[life, partition] = sorted(offsets)
        return self._acknowledged[life, partition]

    def _logs_of(self, write: ev.Produce) -> list[PartitionLedger]:
        return list(dict.fromkeys(log for log, _ in self._state.ledger.written(write.key, write.records[0])))

    def _note_idle(self, call: ClientCall[ev.Poll], group: str, consumer: str, has_records: bool) -> None:
        offsets = {
            own: position.offset
            for own, position in self._positions.items()
            if (own.consumer, own.group) == (consumer, group)
            and (has_records or not self._has_lost_partition(own, position, call.answer))
        }
        named = call.answer.partitions or call.answer.assigned
        # For a simulated consumer without a listener, only a poll shows that it has given up a partition.
        names_all = self._header.shows_server_state and call.answer.consumer is None
        for own in (Offset(group, partition, consumer) for partition in named):
            if own not in offsets and (furthest := self._furthest_start(own, call.answer)) is not None:
                offsets[own] = furthest
        for own, offset in offsets.items():
            visible = self._visible[own.key]
            following = bisect_left(visible, offset)
            waiting = visible[following : following + 1]
            # A new member may first have to pass aborted records, one fetch at a time.
            has_moved = has_records or (own not in self._positions and bool(call.answer.advanced))
            is_own = (own.key in named or not names_all) and own.key not in call.asked.paused
            is_behind = (
                is_own and not has_moved and any(offset < self._end_before(own.key, call.asked) for offset in waiting)
            )
            self.idle[own].append((call, is_behind))

    def _has_lost_partition(self, own: Offset, position: Position, poll: Event) -> bool:
        """Whether a consumer that does not report its rebalances has lost a partition since it had this position.

        Another member's records show that. So does an outsider's commit, which only an empty group accepts. If the
        consumer gets the partition back, it begins at the group's offset.
        """
        return own not in self._assignments and (
            position.ended < self._latest_polls[Offset(own.group, own.key)]
            or any(position.ended < commit < poll for commit in self._outsiders_commits[own.group])
        )

    @cached_property
    def _outsiders_commits(self) -> dict[str, list[Event]]:
        """By group, the invocations of those that can have taken effect."""
        commits: dict[str, list[Event]] = defaultdict(list)
        for call in self._state.calls.of(ev.CommitOffsets):
            if call.asked.is_of_outsider and not call.has_failed:
                commits[call.asked.key].append(call.asked)
        return commits

    def _furthest_start(self, own: Offset, poll: Event) -> int | None:
        """Return the highest offset at which a consumer without a position can have begun, if the history shows it."""
        life = self._life_at(topic_of(own.key), poll)
        if not self._resets_to_start or own.group in self._in_transactions or life is None or not life.is_first:
            return None
        subject = Offset(own.group, own.key)
        commits = (offset for index, offset in self._commits[subject] if index < poll.index)
        return max([self._polled.get(subject, 0), *commits])

    @cached_property
    def _in_transactions(self) -> set[str | None]:
        return {call.answer.group for call in self._state.calls.of(ev.Txn)}

    @cached_property
    def _commits(self) -> dict[Offset, list[tuple[int, int]]]:
        """The index and the offset of each attempt to commit."""
        commits: dict[Offset, list[tuple[int, int]]] = defaultdict(list)
        for call in self._state.calls.of(ev.CommitOffsets):
            for key, offset in {**(call.asked.offsets or {}), **(call.answer.offsets or {})}.items():
                commits[Offset(call.asked.key, key)].append((call.asked.index, offset))
        return commits

    def _end_before(self, partition: str, event: Event) -> int:
        ends = self._ends[partition]
        known = bisect_left(ends, (event.index,))
        return ends[known - 1][1] if known else 0

    def _note_end(self, partition: str, last: int | None, event: Event) -> None:
        ends = self._ends[partition]
        if last is not None and (not ends or ends[-1][1] <= last):
            ends.append((event.index, last + 1))

    def _is_lost(self, partition: str, offset: int, record: str) -> bool:
        """Whether the final log lacks a record that was polled. The rules about lost records decide about that."""
        final = self._finals.get(partition)
        is_kept = final is None or offset < (final.log_start_offset or 0)
        return not is_kept and self._records[partition].get(offset) != record


def _committed_by(write: ev.Produce) -> list[int]:
    """Return the offsets of an acknowledged write, if it has waited for all replicas."""
    return [write.offset_at(place) or 0 for place in range(len(write.records))] if write.acks == ev.ACKS_ALL else []
