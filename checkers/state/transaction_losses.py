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
from fencepost.checkers.state.partition_ledger import KnownLoss, PartitionLedger
from fencepost.checkers.state.shared import SharedState
from fencepost.checkers.state.transaction_logs import Appended, Written
from fencepost.checkers.state.transactions import Transaction
from fencepost.histories.event import OK, Event
from fencepost.histories.group_partitions import TRANSACTIONS_TOPIC


class Subject(NamedTuple):
    """What a finding rests on. A place is a partition or a whole topic.

    places: the logs in which the records and markers of `ids` matter. Their coordinators' logs always do.
    ids: transactional id -> the index of the event from which nothing that is written for it matters.
    shared: the places in which any record matters that was lost after `since`.
    offset: (partition, offset) of one more record that does. position: the same, but all later offsets matter too.
    since: the index of the earliest event that the finding rests on.
    shown_by: the index of the event by which the damage was done. A later loss is not its cause.
    """

    places: Collection[str]
    ids: Mapping[str, int]
    shared: Collection[str] = ()
    offset: tuple[str, int] | None = None
    shown_by: int = NEVER
    since: int = 0
    position: tuple[str, int] | None = None

    @property
    def partitions(self) -> list[str]:
        """All places that it names."""
        return [*self.places, *self.shared, *(one[0] for one in (self.offset, self.position) if one is not None)]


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
    involved = {*subject.partitions, *homes}
    for partition in state.ledger.partitions.values():
        for loss in partition.losses() if partition.key in involved or partition.topic in involved else ():
            if loss.start.event.index < subject.shown_by and _has_hit(state, subject, partition, loss):
                return loss.consequence()
    return None


def _has_hit(state: SharedState, subject: Subject, partition: PartitionLedger, loss: KnownLoss) -> bool:
    lost, start, position = [(partition.key, entry.offset) for entry in loss.entries], loss.start, subject.position
    if subject.offset in lost or (position and any(key == position[0] and at >= position[1] for key, at in lost)):
        return True
    if (partition.key in subject.shared or partition.topic in subject.shared) and subject.since < start.event.index:
        return True
    if not subject.ids.keys() <= state.transaction_logs.states.keys():
        return True  # The history does not show what was written for that id.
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
        for record in _appended_for(state, transactional_id)
    )


def _appended_for(state: SharedState, transactional_id: str) -> list[Appended]:
    logs = state.transaction_logs
    return [each for each in logs.appended.values() if logs.ids.get(each.producer_id) == transactional_id]


def _written_for(state: SharedState, transactional_id: str) -> list[Written]:
    return [*state.transaction_logs.states[transactional_id], *_appended_for(state, transactional_id)]
