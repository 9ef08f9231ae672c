"""Finds the loss of committed records that can have caused a finding about transactions.

A loss counts only if it took something that the finding rests on. Example: orders-0 loses offsets 10 to 14, which hold
a plain record and a marker of the id "billing". That can explain a torn transaction of "billing", also a later one,
because the log and the coordinator now disagree about that id. It cannot explain one of "audit", nor one of "billing"
that was over before offset 10 was written, nor a read of an aborted record before the loss.

The disagreement ends when the id commits a transaction in an epoch that it had not used before the loss, and none of
its older records is still open in the partitions concerned. The loss explains nothing that begins after that. A Java
producer does not tell its epoch, so there the id's next commit counts.
"""

from collections.abc import Collection, Iterator, Mapping
from typing import NamedTuple

from fencepost.checkers.core.observations import NEVER
from fencepost.checkers.policy.causes import Cause
from fencepost.checkers.state.group_losses import names
from fencepost.checkers.state.partition_ledger import KnownLoss, PartitionLedger
from fencepost.checkers.state.shared import SharedState
from fencepost.checkers.state.transaction_logs import Written
from fencepost.checkers.state.transactions import ClientTransaction
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import OK, Event
from fencepost.histories.group_partitions import OFFSETS_TOPIC, TRANSACTIONS_TOPIC


class Position(NamedTuple):
    """An input record that a consume-transform-produce group has skipped or repeated.

    passed_by: the index of the event by which the group had wrongly passed the input, or gone back to it.
    repeated_at: if it went back, the index at which the transaction that repeated the input began; NEVER if none has.
    """

    group: str
    partition: str
    offset: int
    passed_by: int
    repeated_at: int | None = None


class FindingBasis(NamedTuple):
    """The logs, transactional ids and events that a finding depends on. A place is a partition or a whole topic.

    places: the partitions or topics in which a lost record or marker of `ids` can explain the finding. A loss in their
        coordinators' logs always can.
    ids: each transactional id involved -> the index of an event. Only what was written for it before that counts.
    offset: the (partition, offset) of a further record whose loss can explain the finding.
    position: the input record that a group has skipped or repeated, if the finding is about one.
    since: the index of the earliest event that the finding rests on.
    shown_by: the index of the event by which the damage was done. A later loss is not its cause.
    """

    places: Collection[str]
    ids: Mapping[str, int]
    offset: tuple[str, int] | None = None
    shown_by: int = NEVER
    since: int = 0
    position: Position | None = None

    def partitions(self, state: SharedState) -> list[str]:
        """Return all partitions and topics that the finding depends on."""
        places = list(self.places)
        if self.offset is not None:
            partition, _ = self.offset
            places.append(partition)
        if self.position is not None:
            places += self.position.partition, state.metadata.home(OFFSETS_TOPIC, self.position.group)
        return places


def over_by(state: SharedState, transaction: ClientTransaction) -> int:
    """Return the index of the event by which all states and markers of a transaction were written.

    A coordinator lets the next transaction of an id commit only after that.
    """
    following = next(_commits_after(state, transaction.id, transaction.completion), None)
    return NEVER if following is None else following.completion.index


def _commits_after(state: SharedState, transactional_id: str, event: Event) -> Iterator[ClientTransaction]:
    """Yield the id's transactions that began after the event, and committed some records."""
    for transaction in state.transactions.all:
        is_later = transaction.id == transactional_id and transaction.invocation.index > event.index
        if is_later and transaction.completion.type == OK and transaction.completion.sends:
            yield transaction


def loss_behind(state: SharedState, subject: FindingBasis) -> Cause | None:
    """Return the loss of committed records that can have caused the finding, or None."""
    states = state.transaction_logs.states
    homes = (states[each][0].partition.key if each in states else TRANSACTIONS_TOPIC for each in subject.ids)
    involved = {*subject.partitions(state), *homes}
    for partition in state.ledger.partitions.values():
        if partition.key in involved or partition.topic in involved:
            for loss in partition.losses():
                if loss.start.event.index < subject.shown_by and _has_hit(state, subject, partition, loss):
                    return loss.consequence()
    return None


def _has_hit(state: SharedState, subject: FindingBasis, partition: PartitionLedger, loss: KnownLoss) -> bool:
    """Whether a loss took something of the subject. `loss.start` is the new leader's log, which lacks its entries."""
    start, position = loss.start, subject.position
    if any(subject.offset == (partition.key, entry.offset) for entry in loss.entries):
        return True
    if position is not None and start.event.index < position.passed_by:
        if partition.key == position.partition and _has_rewound(state, position, loss):
            return True
        if partition.topic == OFFSETS_TOPIC and subject.since < start.event.index and _has_moved(state, position, loss):
            return True
    header = state.timeline.header
    for transactional_id, end_index in subject.ids.items():
        if _has_recovered(state, transactional_id, start.event, subject):
            continue
        if not header.offers(ev.TxnStateWritten.F):
            return True  # The history does not show what was written for an id.
        for written in _written_for(state, transactional_id):
            matters = written.partition is partition and written.event.index < end_index
            # Whole Kafka may have committed a record without sending a high watermark that shows it.
            if matters and (written.replicated is not None or header.is_tapped) and _is_lost(written, loss):
                return True
    return False


def _is_lost(written: Written, loss: KnownLoss) -> bool:
    """Whether an entry was written before the new leader took over, and that leader does not have it."""
    return loss.start.follows(written.entry) and not loss.start.holds(written.entry)


def _has_moved(state: SharedState, position: Position, loss: KnownLoss) -> bool:
    """Whether a loss in the offsets topic took the group's offset or owner of the input, or that offset's marker."""
    markers = filter(None, map(state.transaction_logs.appended.get, loss.entries))
    ended = [record.entry for marker in markers for record in marker.open_records()]
    return any(names(entry.record, position.group, position.partition) for entry in (*loss.entries, *ended))


def _has_rewound(state: SharedState, position: Position, loss: KnownLoss) -> bool:
    """Whether the group may have read this input again, because a truncation reset its offset to the start.

    A position beyond the end of the input is reset to its start, so the loss of a later input can repeat this one.
    That is over when the group has committed an output for a record that was written after the loss.
    """
    if position.repeated_at is None or all(entry.offset < position.offset for entry in loss.entries):
        return False
    for transaction in state.transactions.all:
        end = transaction.completion
        is_earlier_commit = end.type == OK and end.index < position.repeated_at
        is_of_input = is_earlier_commit and end.group == position.group and position.partition in end.offsets
        if is_of_input and _has_polled_after(state, transaction, position.partition, loss):
            return False
    return True


def _has_polled_after(state: SharedState, transaction: ClientTransaction, partition: str, loss: KnownLoss) -> bool:
    """Whether a transaction has read a record that was written after the loss."""
    for poll in transaction.completion.polls:
        for offset, record in poll.get(partition, ()):
            for _, entry in state.ledger.written(partition, record):
                if entry.offset == offset and not loss.start.holds(entry) and not loss.start.follows(entry):
                    return True
    return False


def _has_recovered(state: SharedState, transactional_id: str, loss: Event, subject: FindingBasis) -> bool:
    """Whether the effect of a loss on the id had ended before the events that the finding rests on."""
    # The highest epoch of each producer id before the loss.
    used: dict[int, int] = {}
    for each in _written_for(state, transactional_id):
        if each.event.index < loss.index:
            used[each.producer_id] = max(each.producer_epoch, used.get(each.producer_id, -1))
    for commit in _commits_after(state, transactional_id, loss):
        end = commit.completion
        is_new_epoch = end.producer_id < 0 or end.producer_epoch > used.get(end.producer_id, -1)
        if end.index < subject.since and is_new_epoch:
            return not _has_older_open_record(state, commit, subject)
    return False


def _has_older_open_record(state: SharedState, commit: ClientTransaction, subject: FindingBasis) -> bool:
    """Whether a record of the same id from before this commit still lacked its marker when the finding began."""
    for record in state.transaction_logs.appended_for(commit.id):
        is_marker = record.verdict is not None
        if is_marker or record.event.index >= commit.invocation.index:
            continue
        partition = record.partition
        is_concerned = partition.key in subject.places or partition.topic in subject.places
        was_open = record.final_marker is None or record.final_marker.event.index >= subject.since
        if is_concerned and was_open and partition.is_committed(record.entry):
            return True
    return False


def _written_for(state: SharedState, transactional_id: str) -> list[Written]:
    logs = state.transaction_logs
    return [*logs.states.get(transactional_id, ()), *logs.appended_for(transactional_id)]
