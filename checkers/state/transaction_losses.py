"""Finds the loss of committed records that can have caused a finding about transactions.

A loss counts only if it took something that the finding rests on. Example: orders-0 loses offsets 10 to 14, which hold
a plain record and a marker of the id "billing". That can explain a torn transaction of "billing", also a later one,
because the log and the coordinator now disagree about that id. It cannot explain one of "audit", nor one of "billing"
that was over before offset 10 was written, nor a read of an aborted record before the loss.

The disagreement ends when the id commits a transaction in an epoch that it had not used before the loss, and none of
its older records is still open in the partitions concerned. The loss explains nothing that begins after that.
"""

from collections.abc import Collection, Mapping
from typing import NamedTuple

from fencepost.checkers.core.observations import NEVER
from fencepost.checkers.policy.causes import Cause
from fencepost.checkers.state.group_losses import names
from fencepost.checkers.state.partition_ledger import KnownLoss, PartitionLedger
from fencepost.checkers.state.shared import SharedState
from fencepost.checkers.state.transaction_logs import Written
from fencepost.checkers.state.transactions import Transaction
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import OK, Event
from fencepost.histories.group_partitions import OFFSETS_TOPIC, TRANSACTIONS_TOPIC


class Position(NamedTuple):
    """An input of a pipeline's group.

    passed_by: the index of the event by which the group had wrongly passed the input, or gone back to it.
    repeated_at: if it went back, the index at which the transaction that repeated the input began; NEVER if none has.
    """

    group: str
    partition: str
    offset: int
    passed_by: int
    repeated_at: int | None = None


class Subject(NamedTuple):
    """What a finding rests on. A place is a partition or a whole topic.

    places: the logs in which the records and markers of `ids` matter. Their coordinators' logs always do.
    ids: transactional id -> the index of the event from which nothing that is written for it matters.
    offset: (partition, offset) of one more record that does.
    position: an input at which a group's position does.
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
        """Return all places that it names."""
        places = [*self.places, *(self.offset or ())[:1]]
        if self.position is not None:
            places += self.position.partition, state.metadata.home(OFFSETS_TOPIC, self.position.group)
        return places


def over_by(state: SharedState, transaction: Transaction) -> int:
    """Return the index of the event by which all states and markers of a transaction were written.

    A coordinator lets the next transaction of an id commit only after that.
    """
    return next(
        (
            each.completion.index
            for each in state.transactions.all
            if each.id == transaction.id
            and each.completion.type == OK
            and each.completion.sends
            and each.invocation.index > transaction.completion.index
        ),
        NEVER,
    )


def loss_behind(state: SharedState, subject: Subject) -> Cause | None:
    """Return the loss in a simulated cluster that can have caused the finding, or None."""
    states = state.transaction_logs.states
    homes = (states[each][0].partition.key if each in states else TRANSACTIONS_TOPIC for each in subject.ids)
    involved = {*subject.partitions(state), *homes}
    for partition in state.ledger.partitions.values():
        if partition.key in involved or partition.topic in involved:
            for loss in partition.losses():
                if loss.start.event.index < subject.shown_by and _has_hit(state, subject, partition, loss):
                    return loss.consequence()
    return None


def _has_hit(state: SharedState, subject: Subject, partition: PartitionLedger, loss: KnownLoss) -> bool:
    start, position = loss.start, subject.position
    if any(subject.offset == (partition.key, entry.offset) for entry in loss.entries):
        return True
    if position is not None and start.event.index < position.passed_by:
        if partition.key == position.partition and _has_rewound(state, position, loss):
            return True
        if partition.topic == OFFSETS_TOPIC and subject.since < start.event.index and _has_moved(state, position, loss):
            return True
    if subject.ids and not state.timeline.header.offers(ev.TxnStateWritten.F):
        return True  # The history does not show what was written for an id.
    return any(
        each.partition is partition
        and each.replicated is not None
        and each.event.index < over
        and start.follows(each.entry)
        and not start.holds(each.entry)
        for key, over in subject.ids.items()
        if not _has_recovered(state, key, start.event, subject)
        for each in _written_for(state, key)
    )


def _has_moved(state: SharedState, position: Position, loss: KnownLoss) -> bool:
    """Whether a loss in the offsets topic took the group's offset or owner of the input, or that offset's marker."""
    markers = filter(None, map(state.transaction_logs.appended.get, loss.entries))
    ended = [record.entry for marker in markers for record in marker.open_records()]
    return any(names(entry.record, position.group, position.partition) for entry in (*loss.entries, *ended))


def _has_rewound(state: SharedState, position: Position, loss: KnownLoss) -> bool:
    """A position beyond the end of the input is reset to its start, so the loss of a later input can repeat this one.

    That is over when the group has committed an output for a record that was written after the loss.
    """
    if position.repeated_at is None or all(entry.offset < position.offset for entry in loss.entries):
        return False
    key = position.partition
    return not any(
        not loss.start.holds(entry) and not loss.start.follows(entry)
        for each in state.transactions.all
        if (did := each.completion).type == OK and did.group == position.group and did.index < position.repeated_at
        if key in did.offsets
        for poll in did.polls
        for offset, record in poll.get(key, ())
        for _, entry in state.ledger.written(key, record)
        if entry.offset == offset
    )


def _has_recovered(state: SharedState, transactional_id: str, loss: Event, subject: Subject) -> bool:
    """Whether the effect of a loss on the id had ended before the events that the finding rests on."""
    used: dict[int, int] = {}
    for each in _written_for(state, transactional_id):
        if each.event.index < loss.index:
            used[each.producer_id] = max(each.producer_epoch, used.get(each.producer_id, -1))
    commits = (
        each
        for each in state.transactions.all
        if each.id == transactional_id and loss.index < each.invocation.index and each.completion.index < subject.since
        if each.completion.type == OK and each.completion.sends
        if each.completion.producer_epoch > used.get(each.completion.producer_id, -1)
    )
    clean = next(commits, None)
    return clean is not None and not any(
        record.verdict is None
        and record.event.index < clean.invocation.index
        and record.partition.is_committed(record.entry)
        and not {record.partition.key, record.partition.topic}.isdisjoint(subject.places)
        and (record.final_marker is None or record.final_marker.event.index >= subject.since)
        for record in state.transaction_logs.appended_for(transactional_id)
    )


def _written_for(state: SharedState, transactional_id: str) -> list[Written]:
    logs = state.transaction_logs
    return [*logs.states.get(transactional_id, ()), *logs.appended_for(transactional_id)]
