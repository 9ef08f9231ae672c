"""Says when the damage to a subject has healed, so that later violations on that subject count as new.

Each kind of subject has one function, which returns the event that ends the damage. Example: a partition that a flaw
has left without a leader has healed when the metadata gives the partition a leader.
"""

from collections.abc import Callable

from fencepost.checkers.suite.damage import DamageKind
from fencepost.harness.judging.triggers.history import History, Sign, index_of, name_of, time_of
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.partition_names import key_of
from fencepost.model.migration.driver import DUAL_WRITE


def _replica(history: History, sign: Sign) -> Event | None:
    """The replica drops its log from the first wrong offset on, or fetches the records of a gap at its end."""
    assert sign.offsets is not None
    name, offset = sign.subject, sign.offsets.start
    kinds = ev.LogTruncate, ev.LogReset, ev.ReplicaStopped, ev.DiskLost, ev.LogAppend
    for event in history.later(sign.event.index, *kinds, node=sign.node):
        if isinstance(event, ev.DiskLost):
            if event.key == name and event.from_offset <= offset:
                return event
        elif isinstance(event, ev.ReplicaEvent) and name_of(event) == name and _rewrites(event, offset):
            return event
    return None


def _rewrites(event: ev.ReplicaEvent, offset: int) -> bool:
    match event:
        case ev.LogAppend():
            return event.base_offset <= offset and ev.NO_RECORD not in event.records[:1]
        case ev.LogTruncate():
            return event.end_offset <= offset
        case ev.ReplicaStopped():
            return event.deleted
    return True


def _candidate(history: History, sign: Sign) -> Event | None:
    """The replica can no longer be elected, or has caught up with its leader."""
    name, node, start = sign.subject, sign.node, sign.event
    assert node is not None
    end, leaders_end = history.until(name, start.index, lambda state: not state.may_elect(node)), 0
    for append in (append for append in history.all(ev.LogAppend, key=key_of(name)) if name_of(append) == name):
        end_offset = append.base_offset + len(append.records)
        if append.role == "leader":
            leaders_end = end_offset
        elif append.node == node and start.index < append.index < index_of(end) and end_offset >= leaders_end:
            return append
    return end


def _records(history: History, sign: Sign) -> Event | None:
    """The partition has committed a later write, or is deleted."""
    name, key = sign.subject, key_of(sign.subject)
    deletion = history.until(name, sign.event.index, lambda _: False)
    appends = history.later(sign.event.index, ev.LogAppend, key=key)
    write = next((append for append in appends if append.role == "leader"), None)
    if write is None:
        return deletion
    marks = (mark for mark in history.later(write.index, ev.HighWatermark, key=key) if mark.node == write.node)
    return min(deletion, next((mark for mark in marks if mark.high_watermark > write.base_offset), None), key=index_of)


def _partition(history: History, sign: Sign) -> Event | None:
    """The partition has a leader again, or is deleted."""
    return history.until(sign.subject, sign.event.index, lambda state: state.leader >= 0)


def _broker(history: History, sign: Sign) -> Event | None:
    """A new process of the broker registers."""
    assert sign.node is not None
    return history.registration_after(sign.node, sign.event.index)


def _coordinator(history: History, sign: Sign) -> Event | None:
    """A coordinator has loaded the whole log."""
    loads = history.later(sign.event.index, ev.CoordinatorLoaded, key=sign.subject)
    return next((load for load in loads if load.loaded_to >= load.log_end_offset), None)


def _group(history: History, sign: Sign) -> Event | None:
    """The group gets an assignment of a later epoch."""
    state = history.last(sign.event.index + 1, ev.ConsumerGroupChanged, key=sign.subject)
    epoch = -1 if state is None else state.group_epoch
    later = history.later(sign.event.index, ev.GroupAssignment, ev.ConsumerGroupChanged, key=sign.subject)
    return next(
        (event for event in later if not isinstance(event, ev.ConsumerGroupChanged) or event.assignment_epoch > epoch),
        None,
    )


def _stored_state(history: History, sign: Sign) -> Event | None:
    """The group commits an offset, or the transactional id a transaction."""
    later = history.later(sign.event.index, ev.OffsetsAccepted, ev.TxnStateWritten, key=sign.subject)
    return next(
        (event for event in later if not isinstance(event, ev.TxnStateWritten) or event.state == "CompleteCommit"), None
    )


def _controller(history: History, sign: Sign) -> Event | None:
    """The quorum commits a record."""
    return next(history.later(sign.event.index, ev.RaftHighWatermark), None)


def _driver(history: History, sign: Sign) -> Event | None:
    """Dual writes begin again."""
    states = history.later(sign.event.index, ev.MigrationState)
    return next((state for state in states if state.state == DUAL_WRITE), None)


#: Kafka repairs none of the other kinds. The damage to a transaction is limited by its events instead.
_HEALING: dict[DamageKind | None, Callable[[History, Sign], Event | None]] = {
    DamageKind.REPLICA: _replica,
    DamageKind.CANDIDATE: _candidate,
    DamageKind.RECORDS: _records,
    DamageKind.PARTITION: _partition,
    DamageKind.BROKER: _broker,
    DamageKind.COORDINATOR: _coordinator,
    DamageKind.GROUP: _group,
    DamageKind.STORED_STATE: _stored_state,
    DamageKind.CONTROLLER: _controller,
    DamageKind.DRIVER: _driver,
}


def healed_us(history: History, sign: Sign) -> int:
    """Return when a sign's subject has healed, or `NEVER`. If the sign states its own end, that end applies."""
    if sign.until_us is not None:
        return sign.until_us
    return time_of(_HEALING[sign.kind](history, sign) if sign.kind in _HEALING else None)
