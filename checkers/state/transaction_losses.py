"""Finds the loss of committed records that can have caused a finding about transactions.

A loss counts only if it took something that the finding rests on. Example: orders-0 loses offsets 10 to 14, which hold
a plain record and a marker of the id "billing". That can explain a torn transaction of "billing", also a later one,
because the log and the coordinator now disagree about that id. It cannot explain one of "audit", nor one of "billing"
that was over before offset 10 was written, nor a read of an aborted record before the loss.
"""

from collections.abc import Collection, Iterator, Mapping
from typing import NamedTuple

from fencepost.checkers.core.observations import NEVER
from fencepost.checkers.policy import causes
from fencepost.checkers.policy.causes import Cause
from fencepost.checkers.state.partition_ledger import KnownLoss, PartitionLedger
from fencepost.checkers.state.replica_logs import LogEntry
from fencepost.checkers.state.shared import SharedState
from fencepost.checkers.state.transaction_logs import Written
from fencepost.checkers.state.transactions import Transaction
from fencepost.histories.event import OK
from fencepost.histories.group_partitions import TRANSACTIONS_TOPIC


class Subject(NamedTuple):
    """What a finding rests on. A place is a partition or a whole topic.

    places: the logs in which the records and markers of `ids` matter. Their coordinators' logs always do.
    ids: transactional id -> the index of the event from which nothing that is written for it matters.
    shared: the places in which any record matters. offset: (partition, offset) of one more record that does.
    shown_by: the index of the event by which the damage was done. A later loss is not its cause.
    """

    places: Collection[str]
    ids: Mapping[str, int]
    shared: Collection[str] = ()
    offset: tuple[str, int] | None = None
    shown_by: int = NEVER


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
    involved = {*subject.places, *subject.shared, *homes}
    for partition in state.ledger.partitions.values():
        if partition.key not in involved and partition.topic not in involved:
            continue
        for loss in partition.known_losses:
            if loss.start.event.index < subject.shown_by and _has_hit(state, subject, partition, loss):
                return Cause(
                    causes.LOST_WITH_LOG if loss.excused else None,
                    f"{partition.key} had lost committed records",
                    (loss.start.event.index,),
                )
        if partition.forked and any(
            start.resumed and start.event.index < subject.shown_by for start in partition.starts
        ):
            return Cause(causes.UNSEEN_BOUNCE, f"The replicas of {partition.key} had diverged")
    return None


def _has_hit(state: SharedState, subject: Subject, partition: PartitionLedger, loss: KnownLoss) -> bool:
    if partition.key in subject.shared or partition.topic in subject.shared:
        return True
    if not subject.ids.keys() <= state.transaction_logs.states.keys():
        return True  # The history does not show what was written for that id.
    if (
        subject.offset is not None
        and subject.offset[0] == partition.key
        and any(map(loss.covers, _entries_at(partition, subject.offset[1])))
    ):
        return True
    start = loss.start
    return any(
        each.partition is partition
        and each.replicated is not None
        and each.event.index < over
        and start.follows(each.entry)
        and not start.holds(each.entry)
        for key, over in subject.ids.items()
        for each in _written_for(state, key)
    )


def _written_for(state: SharedState, transactional_id: str) -> Iterator[Written]:
    logs = state.transaction_logs
    yield from logs.states[transactional_id]
    yield from (each for each in logs.appended.values() if logs.ids.get(each.producer_id) == transactional_id)


def _entries_at(partition: PartitionLedger, offset: int) -> list[LogEntry]:
    """Return every entry that some replica has had at that offset."""
    entries = [partition.root]
    for _ in range(offset + 1):
        entries = [child for entry in entries for child in entry.children.values()]
    return entries
