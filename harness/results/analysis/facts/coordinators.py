"""Says what is unusual about an event of a group or a transaction, for the explanation of a violation.

Example: a coordinator accepts a commit. The remark is "its sender, the member m1, had been removed at 4.000 s".
"""

from collections.abc import Iterator
from itertools import takewhile

from fencepost.harness.results.analysis.history_index import (
    CONTEXT,
    CONTRARY,
    UNUSUAL,
    HistoryIndex,
    Remark,
    at,
    producer_of,
)
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import FAIL, OK
from fencepost.histories.text.durations import rounded_duration, seconds

#: A record is normally committed, and a decided transaction complete, well within these times.
_COMMIT_US, _COMPLETION_US = 200_000, 1_000_000


def loaded(history_index: HistoryIndex, event: ev.CoordinatorLoaded | ev.TxnCoordinatorLoaded) -> Iterator[Remark]:
    if event.loaded_to < event.log_end_offset:
        yield Remark(CONTRARY, f"it had read its log only up to offset {event.loaded_to} of {event.log_end_offset}")


def unloaded(
    history_index: HistoryIndex, event: ev.CoordinatorUnloaded | ev.TxnCoordinatorUnloaded
) -> Iterator[Remark]:
    replica = history_index.replicas(event.key).at(event.index).get(event.node)
    if replica is not None and replica.leads and replica.start is not None:
        if history_index.header.is_real_kafka and event.coordinator_epoch >= replica.epoch:
            return  # A real broker shows that it follows only after it has resigned.
        load = ev.CoordinatorLoaded if isinstance(event, ev.CoordinatorUnloaded) else ev.TxnCoordinatorLoaded
        weight, never = (
            (UNUSUAL, "")
            if history_index.following(event, load, key=event.key)
            else (CONTRARY, ", and it never loaded it again")
        )
        # `replica.start` may be a later poll that has seen the same leadership.
        starts = history_index.earlier(event.index, ev.LeaderStart, key=event.key, node=event.node)
        start = next((start for start in starts if start.leader_epoch == replica.epoch), replica.start)
        yield Remark(weight, f"it had become the leader of that partition {at(start)}, in epoch {replica.epoch}{never}")


# --- groups -----------------------------------------------------------------------------------------------------------


def commit(history_index: HistoryIndex, event: ev.OffsetsAccepted) -> Iterator[Remark]:
    for removal in history_index.earlier(event.index, ev.GroupMemberRemoved, key=event.key):
        if event.member and removal.member == event.member:
            words = f"its sender, the member {event.member}, had been removed {at(removal)} ({removal.why})"
            yield Remark(CONTRARY, words, removal)
            return


def rebalanced(history_index: HistoryIndex, event: ev.ConsumerRebalanced) -> Iterator[Remark]:
    if event.how != "assigned":
        return
    for other in history_index.consumers.at(event.index).values():
        shared = [partition for partition in event.partitions if partition in other.owned]
        if shared and other.group == event.key and other.name != event.consumer:
            gain = other.owned[shared[0]]
            words = f"the consumer {other.name} had got {shared[0]} {at(gain)}, and had not given it up"
            yield Remark(UNUSUAL + 1, words, gain)


def group_changed(history_index: HistoryIndex, event: ev.ConsumerGroupChanged) -> Iterator[Remark]:
    before = history_index.last(event.index, ev.ConsumerGroupChanged, key=event.key)
    if before is None or not _mismatches(before):  # otherwise that one is the origin
        yield from (Remark(CONTRARY, words) for words in _mismatches(event)[:1])


def _mismatches(event: ev.ConsumerGroupChanged) -> list[str]:
    """Say where the members' partitions disagree with the coordinator's table of who holds them."""
    if event.held is None:
        return []
    return [
        f"the member {member} had {partition}, but its table gave that to {event.held.get(partition, 'no member')}"
        for member, assignment in event.members.items()
        for partition in (*assignment["assigned"], *assignment["revoking"])
        if event.held.get(partition) != member
    ]


# --- transactions -----------------------------------------------------------------------------------------------------


def _last_append(history_index: HistoryIndex, partition: str, producer: int, before: int) -> ev.LogAppend | None:
    return next(
        (
            append
            for append in history_index.earlier(before, ev.LogAppend, key=partition)
            if producer_of(append) == producer
        ),
        None,
    )


def append(history_index: HistoryIndex, event: ev.LogAppend) -> Iterator[Remark]:
    if event.producer is None or producer_of(event) is None:
        return
    producer, epoch, sequence = event.producer
    last = _last_append(history_index, event.key, producer, event.index)
    last_epoch = last.producer[1] if last and last.producer else -1
    state = next(
        (state for state in history_index.earlier(event.index, ev.TxnStateWritten) if state.producer_id == producer),
        None,
    )
    if last is not None and last_epoch > epoch:
        words = f"its log already had epoch {last_epoch} of that producer, at offset {last.base_offset}"
        yield Remark(CONTRARY, words, last)
    if not event.marker and sequence > 0 and last_epoch < epoch:
        words = f"this was the producer's first batch of epoch {epoch} here, but had sequence {sequence}"
        yield Remark(CONTRARY, words)
    if state is None:
        return
    was = f"the coordinator's state of {state.key} was {state.state}"
    if not event.marker:
        if state.state != "Ongoing" or event.key not in state.partitions:
            words = f"{was} in epoch {state.producer_epoch}, with no open transaction on this partition"
            yield Remark(CONTRARY - 1, words, state)
    elif state.state.upper() == f"PREPARE{event.marker[0]}":
        if not _is_committed(history_index, state, event.index):
            yield Remark(CONTRARY, f"the coordinator's decision was not yet committed in {state.partition}", state)
    elif last is not None and not last.marker:
        yield Remark(CONTRARY, f"{was}; the marker ended the records that were appended {at(last)}", state)
    else:
        yield Remark(CONTEXT, was, state)


def _is_committed(history_index: HistoryIndex, state: ev.TxnStateWritten, before: int) -> bool:
    """Whole Kafka shows a high watermark only later, so there a member of the ISR must be seen to lack the record."""
    if history_index.logs(state.partition).at(before).committed.end > state.record_offset:
        return True
    if not history_index.header.is_real_kafka:
        return False
    answers = history_index.earlier(before, ev.ProduceAnswered, key=state.partition)
    if any(answer > state and answer.end_offset > state.record_offset for answer in answers):
        return True
    appends = takewhile(lambda append: append > state, history_index.earlier(before, ev.LogAppend, key=state.partition))
    holders = {append.node for append in appends if append.base_offset + len(append.records) > state.record_offset}
    leader = history_index.replicas(state.partition).at(before).get(state.node)
    return leader is not None and leader.leads and {state.node, *holders}.issuperset(leader.isr)


def missing_marker(history_index: HistoryIndex, event: ev.LogAppend) -> Iterator[Remark]:
    """Remark if a marker ends the records of a transaction that had already ended the other way."""
    if event.marker is None or producer_of(event) is None:
        return
    # Another leader may have written the last marker, and a truncation may have removed what came before it.
    cut = history_index.last(event.index, ev.LogTruncate, ev.LogReset, key=event.key)
    earlier = history_index.earlier(event.index, ev.LogAppend, key=event.key)
    own = (
        append
        for append in earlier
        if producer_of(append) == producer_of(event) and (cut is None or cut.index < append.index)
    )
    records = {record for append in takewhile(lambda append: not append.marker, own) for record in append.records}
    contrary, verb = (OK, "committed") if event.marker[0] == "ABORT" else (FAIL, "aborted")
    for ended in (
        transaction for transaction in history_index.earlier(event.index, ev.Txn) if transaction.type == contrary
    ):
        if sent := [record for partition, record, _ in ended.sends if partition == event.key and record in records]:
            words = f"it ended {sent[0]}, whose transaction had {verb} {at(ended)} and got no marker in {event.key}"
            yield Remark(CONTRARY, words, ended)
            return


def state_changed(history_index: HistoryIndex, event: ev.TxnStateWritten) -> Iterator[Remark]:
    before = history_index.last(event.index, ev.TxnStateWritten, key=event.key)
    if before is None:
        return
    raised = event.producer_epoch - before.producer_epoch
    if before.producer_id == event.producer_id:
        if event.why in ("fence", "timeout") and raised <= 0:
            yield Remark(CONTRARY, f"it did not raise the producer's epoch, which stayed {event.producer_epoch}")
        elif raised > 1:
            yield Remark(UNUSUAL + 1, f"the last epoch that was written was {before.producer_epoch}")
    if before.state == event.state == "PrepareAbort" and raised > 0:
        yield Remark(CONTRARY, f"it had written PrepareAbort {at(before)}, and now raised the epoch once more")
    if before.state.startswith("Prepare") and not event.state.endswith(before.state.removeprefix("Prepare")):
        yield Remark(
            CONTRARY - 1, f"{history_index.names(before.node)} had written {before.state} {at(before)}", before
        )


def completed_early(history_index: HistoryIndex, event: ev.TxnStateWritten) -> Iterator[Remark]:
    """Remark if a transaction is completed before one of its partitions has the marker."""
    decision = history_index.last(event.index, ev.TxnStateWritten, key=event.key)
    if decision is None or not (event.state.startswith("Complete") and decision.state.startswith("Prepare")):
        return
    for partition in decision.partitions:
        appends = history_index.earlier(event.index, ev.LogAppend, key=partition)
        last = next(
            (append for append in appends if append.role == "leader" and producer_of(append) == decision.producer_id),
            None,
        )
        if last is not None and not last.marker:
            yield Remark(CONTRARY, f"its records had got no marker in {partition}", last)
            return


def state_stalled(history_index: HistoryIndex, event: ev.TxnStateWritten) -> Iterator[Remark]:
    marks = (mark for mark in history_index.all(ev.HighWatermark, key=event.partition) if mark.time_us >= event.time_us)
    commit = next((mark for mark in marks if mark.high_watermark > event.record_offset), None)
    later = next(history_index.later(event.index, ev.TxnStateWritten, key=event.key), None)
    if history_index.waited_us(event, commit) > _COMMIT_US:
        until = "never committed" if commit is None else f"not committed until {seconds(commit.time_us)}"
        yield Remark(UNUSUAL + 1, f"its append to {event.partition} was {until}")
    elif event.state.startswith("Prepare") and history_index.waited_us(event, later) > _COMPLETION_US:
        until = "to the end of the run" if later is None else f"until {seconds(later.time_us)}"
        yield Remark(UNUSUAL, f"the transaction stayed in {event.state} {until}")


def transactions_loaded(history_index: HistoryIndex, event: ev.TxnCoordinatorLoaded) -> Iterator[Remark]:
    """Remark on the decided transactions that a new coordinator takes over and does not complete."""
    states = [
        state
        for state in history_index.all(ev.TxnStateWritten)
        if state.partition == event.key and state.index < event.index
    ]
    for key, last in {state.key: state for state in states}.items():
        later = next(history_index.later(event.index, ev.TxnStateWritten, key=key), None)
        is_loaded = last.state.startswith("Prepare") and last.record_offset < event.loaded_to
        if is_loaded and history_index.waited_us(event, later) > _COMPLETION_US:
            until = "again" if later is None else f"until {seconds(later.time_us)}"
            words = f"it took over the transaction of {key} in {last.state}, and that state did not change {until}"
            yield Remark(UNUSUAL + 1, words)


def producers_expired(history_index: HistoryIndex, event: ev.ProducersExpired) -> Iterator[Remark]:
    for producer in event.producer_ids:
        if last := _last_append(history_index, event.key, producer, event.index):
            what, age = "marker" if last.marker else "batch", rounded_duration(event.time_us - last.time_us)
            yield Remark(UNUSUAL, f"the last {what} of producer {producer} was {age} old", last)


def completion(history_index: HistoryIndex, event: ev.Txn) -> Iterator[Remark]:
    if event.type == OK and (unsent := [record for _, record, offset in event.sends if offset is None]):
        yield Remark(CONTRARY, f"its send of {unsent[0]} had not succeeded, and it committed all the same")
