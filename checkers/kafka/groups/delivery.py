"""Checks polls and commits against what each consumer owns. It needs only the clients' history.

In a *hand-over*, an owner commits its position and gives up the partition; the next owner must go on exactly there.
Each poll is checked for ownership at once. Repeated and skipped offsets are collected, and reported at the end unless
something else can have moved the group's offset.

*NoRecordAfterRevocation.* Example: a poll has fetched records of orders-0. The consumer gives up the partition in the
background, and the poll then returns them (KAFKA-20321, KAFKA-20332). Or a consumer changes its subscription, and its
next poll returns records of the former topic (KAFKA-19356).

*AutoCommitNotAhead.* Example: offset 10 of orders-0 is committed while the poll that fetched the record at offset 9 has
not returned. If the consumer dies now, the group never gets that record.

*CleanHandOver.* Example: a consumer commits offset 7 for a revocation, and returns the record at 7 while it waits for
the response. The next owner returns that record again (KAFKA-14196).

*AutoCommitNotAhead*, *CleanHandOver.* The polls of a transaction count too. After a loss, only findings about the lost
offsets are tolerated, and a repetition if the group has lost a commit of that partition. These are counted as not
checked:

- A skipped record, unless auto.offset.reset is `earliest`.
- A skipped record below an offset that a client may have set without having read up to it, or that a seek has passed.
- A skipped record that some replica had deleted by retention before, or compacted away for its key.
- A skipped record of a real cluster that retention may have removed first, or that may have replaced a marker after a
  requested unclean election.
- A skipped record in a partition with transactions whose topic was deleted. The group may keep its position in the next
  topic of that name, and the old one may have had a marker there.
- A repetition, if the topic or the offset may have been deleted, or the offset set in a transaction, by a seek or from
  outside the group, since the former owner got the partition. An indeterminate request can take effect at any time.
- A hand-over while the owner's commit is indeterminate, or if another member tries to commit an earlier offset.
"""

from collections import defaultdict
from dataclasses import dataclass, field
from types import MappingProxyType
from typing import NamedTuple

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.details import Details
from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import Rule
from fencepost.checkers.kafka.checker import HistorySource
from fencepost.checkers.kafka.groups.consumers import ConsumerChecker
from fencepost.checkers.kafka.groups.moved_offsets import MovedOffsets
from fencepost.checkers.kafka.groups.rules import AFTER_REVOCATION, HAND_OVER, NOT_AHEAD
from fencepost.checkers.kafka.offsets.deletions import deletes
from fencepost.checkers.policy.causes import NOT_OBSERVED, UNCLEAN_ELECTION, Cause
from fencepost.checkers.state.group_losses import loss_at, loss_of_commit
from fencepost.checkers.state.roles import ConsumerInstance
from fencepost.checkers.state.shared import SharedState
from fencepost.checkers.state.unclean_elections import unclean_elections
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import INFO, INVOKE, OK, Event
from fencepost.histories.header import Header
from fencepost.histories.partition_names import topic_of
from fencepost.histories.text.durations import seconds
from fencepost.histories.vocabulary import ACKS_ALL


class _HandOver(NamedTuple):
    """A consumer's revocation of a partition, with the offset that it committed for the next owner.

    read: offset -> record, for what the owner had returned.
    since: the index of the event in which that consumer had been assigned the partition.
    """

    revocation: ev.ConsumerRebalanced
    read: dict[int, str]
    since: int


class _Repetition(NamedTuple):
    """A record that a partition's new owner polled, although the former owner had already returned it.

    last: the last offset that the former owner returned.
    since: the index of the event in which the former owner had been assigned the partition.
    """

    offset: int
    last: int
    since: int
    revocation: ev.ConsumerRebalanced
    poll: ev.Poll
    cause: Cause


@dataclass(slots=True)
class _Partition:
    """What the consumers of one group have polled and committed of one partition.

    returned: offset -> the first poll that returned it.
    commits: (offset, the event that showed it committed).
    records: offset -> the record that the poll in `returned` had there.
    read: consumer -> offset -> record, for what it has returned since it got the partition.
    in_doubt: the members that have had an indeterminate commit since they got the partition.
    handed: the last hand-over, until the next owner reads.
    gaps: for each hand-over, (the former owner's last offset, the next owner's first, the revocation, the next owner's
        poll). Any record between the two offsets may have been skipped.
    """

    returned: dict[int, Event] = field(default_factory=dict)
    records: dict[int, str] = field(default_factory=dict)
    commits: list[tuple[int, Event]] = field(default_factory=list)
    read: dict[str, dict[int, str]] = field(default_factory=dict)
    in_doubt: set[str] = field(default_factory=set)
    handed: _HandOver | None = None
    gaps: list[tuple[int, int, ev.ConsumerRebalanced, ev.Poll]] = field(default_factory=list)
    repetitions: list[_Repetition] = field(default_factory=list)

    def note_returned(self, records: ev.Records, event: Event) -> None:
        for offset, record in records:
            if offset not in self.returned or event.index < self.returned[offset].index:
                self.returned[offset], self.records[offset] = event, record


class Delivery(ConsumerChecker):
    """Checks that consumers poll only their own partitions, and neither skip nor needlessly repeat records."""

    name = "delivery"
    claim = ClaimKind.CONSUMER_GROUPS
    rules = (AFTER_REVOCATION, NOT_AHEAD, HAND_OVER)
    due = MappingProxyType({AFTER_REVOCATION: ev.Poll, NOT_AHEAD: ev.CommitOffsets})
    targets = (HistorySource.SIMULATION, HistorySource.REAL_KAFKA)
    needs: frozenset[str] = frozenset()  # polls and commits suffice for AutoCommitNotAhead
    consumes = frozenset({ev.ConsumerState.F, ev.NodeStopped.F})  # through the timeline

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        self._partitions: dict[tuple[str, str], _Partition] = defaultdict(_Partition)
        self._is_real = header.is_real_kafka
        #: partition -> the log start offset in a real cluster's final read
        self._log_starts: dict[str, int] = {}
        #: partition -> offset -> the acknowledgement or the final read of a record there
        self._written: dict[str, dict[int, Event]] = {}
        self._open: dict[int, Event] = {}
        #: The groups that report their rebalances.
        self._reporting: set[str] = set()
        #: process -> its open deletion of offsets; the indeterminate ones
        self._deleting: dict[int, ev.DeleteOffsets | ev.DeleteGroup] = {}
        self._maybe_deleted: list[ev.DeleteOffsets | ev.DeleteGroup] = []
        self._moved = MovedOffsets(state)
        #: The records of transactions that may not have committed. A consumer at `read_committed` skips them.
        self._uncommitted: set[str] = set()

    def is_due(self, event: Event) -> bool:
        if event.type != OK:
            return False
        if isinstance(event, ev.Poll):
            return event.consumer is not None and any(event.records.values())
        is_reporting = self._is_real or bool(self.state.timeline.all(ev.ConsumerRebalanced, key=event.key))
        return is_reporting and isinstance(event, ev.CommitOffsets) and bool(event.offsets)

    @handles()
    def _on_expired(self, event: ev.OffsetExpired) -> None:
        self._partitions[event.key, event.of or ""].handed = None

    @handles()
    def _on_deleted(self, event: ev.OffsetDeleted) -> None:
        if event.why == "topic" and event.error is None:
            self._moved.note_tombstone(event)

    @handles()
    def _on_seek(self, event: ev.ConsumerSought) -> None:
        self._moved.note_seek(event)

    @handles()
    def _on_transaction(self, event: ev.Txn) -> None:
        """Note the records that a transaction has read.

        The history does not say when it polled them, so they count as returned from the transaction's start.
        """
        invocation = self._moved.note_write(event)
        if event.type not in (INVOKE, OK):
            self._uncommitted.update(record for _, record, _ in event.sends)
        for poll in event.polls:
            for key, records in poll.items():
                self._partitions[event.group or "", key].note_returned(records, invocation)

    @handles()
    def _on_reset(self, event: ev.DeleteOffsets | ev.DeleteGroup) -> None:
        """Note the reset of a consumer's position. After a deletion, the next owner may repeat earlier records."""
        if event.type == INVOKE:
            self._deleting[event.process] = event
            return
        request = self._deleting.pop(event.process, event)
        if event.type == INFO:
            self._maybe_deleted.append(request)
        if event.type == OK:
            for (group, key), partition in self._partitions.items():
                if group == request.key and deletes(request, key):
                    partition.handed, partition.read = None, {}

    @handles(OK)
    def _on_fetch(self, event: ev.OffsetFetch) -> None:
        for partition, offset in event.offsets.items():
            self._partitions[event.key, partition].commits.append((offset, event))

    @handles(OK)
    def _on_produce(self, event: ev.Produce) -> None:
        if event.acks == ACKS_ALL:
            offsets = map(event.offset_at, range(len(event.records)))
            self._written.setdefault(event.key, {}).update((offset, event) for offset in offsets if offset is not None)

    @handles(OK)
    def _on_final_read(self, event: ev.FinalRead) -> None:
        """Note the records in the final log. Each must be delivered, even if it was never acknowledged."""
        if not self._is_real:
            return
        self._log_starts[event.key] = event.log_start_offset or 0
        for offset, record in event.records:
            if record not in self._uncommitted:
                self._written.setdefault(event.key, {}).setdefault(offset, event)

    @handles()
    def _on_operation(self, event: ev.CommitOffsets | ev.Poll) -> None:
        if event.type == INVOKE:
            self._open[event.process] = event
            return
        invocation = self._open.pop(event.process, event)
        if event.type == OK and isinstance(event, ev.Poll):
            self._on_poll(invocation, event)

    @handles()
    def _on_commit(self, event: ev.CommitOffsets) -> None:
        self._moved.note_write(event)
        member = event.member or ""
        for name, offset in (event.offsets or {}).items():
            partition = self._partitions[event.key, name]
            if event.type == OK:
                partition.commits.append((offset, event))
            elif event.type == INFO:
                partition.in_doubt.add(member)
            if (
                partition.handed is not None
                and member not in ("", partition.handed.revocation.member)
                and offset <= max(partition.handed.read)
            ):
                partition.handed = None
                self.skip(HAND_OVER, NOT_OBSERVED)

    @handles()
    def _on_rebalanced(self, event: ev.ConsumerRebalanced) -> None:
        group = event.key
        self._reporting.add(group)
        if event.how == "assigned":
            return
        for name in event.partitions:
            partition = self._partitions[group, name]
            read = partition.read.pop(event.consumer, None)
            is_in_doubt = event.member in partition.in_doubt or any(
                isinstance(invocation, ev.CommitOffsets) and invocation.member == event.member
                for invocation in self._open.values()
            )
            partition.in_doubt.discard(event.member)
            if read and event.committed and is_in_doubt:
                self.skip(HAND_OVER, NOT_OBSERVED)
            elif read and event.committed:
                gain = self.state.timeline.consumers.at(event.index - 1)[event.consumer].owned.get(name, event)
                partition.handed = _HandOver(event, read, gain.index)

    def _on_poll(self, invocation: Event, event: ev.Poll) -> None:
        """Note the returned records, and check that the consumer owns their partitions.

        The threads of a real client may record a commit before the poll that it follows.
        """
        group, name = event.group or "", event.consumer
        consumer = self.state.timeline.consumers.now.get(name or "")
        for key, records in event.records.items():
            partition = self._partitions[group, key]
            partition.note_returned(records, invocation if self._is_real else event)
            if name is None or not records:
                continue
            self.compared(AFTER_REVOCATION)
            if consumer is None or key not in consumer.owned:
                last = () if consumer is None or consumer.rebalanced is None else (consumer.rebalanced.index,)
                self.report(
                    AFTER_REVOCATION,
                    f"At {seconds(event.time_us)} a poll of consumer {name} in group {group} "
                    f"returned offset {records[0][0]} of {key}, but the consumer did not own that partition then",
                    event,
                    (invocation.index, *last),
                    key=key,
                    details=Details(keys=(group,)),
                )
                continue
            self._check_subscription(key, invocation, event, consumer)
            partition.read.setdefault(name, {}).update(records)
            if partition.handed is not None and consumer.owned[key].index > partition.handed.revocation.index:
                self._check_first_records(group, key, partition, event)

    def _check_subscription(self, key: str, invocation: Event, poll: ev.Poll, consumer: ConsumerInstance) -> None:
        """Report a poll that returns a topic outside the consumer's subscription.

        A subscription by regular expression is not checked, because only the coordinator knows which topics match.
        """
        subscription = consumer.state
        if subscription is not None and subscription.by_regex is False and topic_of(key) not in subscription.topics:
            message = (
                f"At {seconds(poll.time_us)} a poll of consumer {consumer.name} in group {consumer.group} returned "
                f"offset {poll.records[key][0][0]} of {key}, although it subscribed to {', '.join(subscription.topics)}"
            )
            shown = invocation.index, subscription.index
            self.report(AFTER_REVOCATION, message, poll, shown, key=key, details=Details(keys=(consumer.group,)))

    def _check_first_records(self, group: str, key: str, partition: _Partition, poll: ev.Poll) -> None:
        """Compare the first poll after a hand-over with what the former owner had returned."""
        self.compared(HAND_OVER)
        assert partition.handed is not None
        revocation, read, since = partition.handed
        partition.handed = None
        records = poll.records[key]
        partition.gaps.append((max(read), records[0][0], revocation, poll))
        repeated = [offset for offset, record in records if read.get(offset) == record]
        deletions = (*self._deleting.values(), *self._maybe_deleted)
        if repeated and any(deletion.key == group and deletes(deletion, key) for deletion in deletions):
            self.withdraw(HAND_OVER, NOT_OBSERVED)
        elif repeated:
            # A consumer starts again from the earliest offset if its position is beyond the end of the log.
            cause = loss_at(self.state, key, max(read))
            cause = cause if cause.explanation else loss_of_commit(self.header, self.state, group, revocation, key)
            partition.repetitions.append(_Repetition(repeated[0], max(read), since, revocation, poll, cause))

    def finish(self) -> Result:
        self._moved.finish()
        for (group, key), partition in self._partitions.items():
            if self._is_real or group in self._reporting:
                self._check_repeated(group, key, partition)
                self._check_skipped(group, key, partition)
        return super().finish() if self._is_real or self._reporting else self.not_applicable()

    def _check_repeated(self, group: str, key: str, partition: _Partition) -> None:
        for offset, last, since, revocation, poll, cause in partition.repetitions:
            if (reason := self._moved.why_repeated(group, key, offset, since, poll.index)) is not None:
                self.withdraw(HAND_OVER, reason)
                continue
            message = (
                f"{_handed(revocation, key)} At {seconds(poll.time_us)} consumer {poll.consumer} "
                f"returned offset {offset} again, although it should have begun after offset {last}"
            )
            self.report(HAND_OVER, message, poll, (revocation.index,), key=key, cause=cause)

    def _check_skipped(self, group: str, key: str, partition: _Partition) -> None:
        """Report the records that a commit or a hand-over has passed, although no poll had returned them.

        An offset without a known record may be a transaction's marker, which no poll returns.
        """
        returned = partition.returned
        known = self._written.get(key, {}) | {
            offset: event for offset, event in returned.items() if partition.records[offset] not in self._uncommitted
        }
        offsets = sorted(known, reverse=True)
        self.compared(NOT_AHEAD, len(partition.commits))
        for committed, event in partition.commits:
            while offsets and offsets[-1] < committed:
                offset = offsets.pop()
                was_returned = offset in returned and returned[offset].index < event.index
                if was_returned or self._may_skip(NOT_AHEAD, group, key, offset, event):
                    continue
                cause = loss_at(self.state, key, offset)
                if self.is_new(NOT_AHEAD, group, key, event.index, cause.reason):
                    message = (
                        f"At {seconds(event.time_us)} group {group} had committed offset {committed} of {key}, but no "
                        f"poll had returned the record at offset {offset}. If the consumer stops then, the group never "
                        "gets that record"
                    )
                    self.report(NOT_AHEAD, message, event, (known[offset].index,), key=key, cause=cause)
        for last, first, revocation, poll in partition.gaps:
            for offset in range(last + 1, first):
                is_skipped = offset in known and offset not in returned
                if not is_skipped or self._may_skip(HAND_OVER, group, key, offset, poll):
                    continue
                cause = loss_at(self.state, key, offset)
                if self.is_new(HAND_OVER, key, poll.index, cause.reason):
                    message = (
                        f"{_handed(revocation, key)} At {seconds(poll.time_us)} consumer {poll.consumer} began at "
                        f"offset {first}, so no poll returned offset {offset}"
                    )
                    self.report(HAND_OVER, message, poll, (revocation.index,), key=key, cause=cause)

    def _may_skip(self, rule: Rule, group: str, key: str, offset: int, event: Event) -> bool:
        """Whether the group had a reason to pass the offset unread. If so, count the check as skipped."""
        reason = self._moved.why_skipped(group, key, offset, event.index)
        if (
            not self.header.resets_to_start
            or offset < self._log_starts.get(key, 0)
            or self.state.ledger.is_offset_compacted(key, offset, event.index)
        ):
            reason = NOT_OBSERVED
        elif self._is_real and self.header.has_transactions:
            elections = unclean_elections(self.state.timeline, key)
            reason = UNCLEAN_ELECTION if any(election.asked.index < event.index for election in elections) else reason
        if reason is not None and self.is_new(rule, key, event.index, reason):
            self.skip(rule, reason)
        return reason is not None


def _handed(revocation: ev.ConsumerRebalanced, partition: str) -> str:
    return (
        f"Consumer {revocation.consumer} of group {revocation.key} committed its position and gave up "
        f"{partition} at {seconds(revocation.time_us)}."
    )
