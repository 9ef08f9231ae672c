"""Finds the triggers of the flaws of tiered storage that whole Kafka shows."""

from collections.abc import Iterator

from fencepost.checkers.suite.damage import DamageKind
from fencepost.harness.judging.triggers.history import History, Sign, finds, index_of, name_of, only, time_of
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import OK
from fencepost.histories.partition_names import topic_of

_LOST_EPOCHS = "KAFKA-17249"


@finds(_LOST_EPOCHS)
def _interrupted_rebuilds(history: History) -> Iterator[Sign]:
    for reset in history.all(ev.LogReset):
        if reset.segment is None or not _is_interrupted(history, reset):
            continue
        name, remote = name_of(reset), range(reset.local_start_offset)
        rebuilt = index_of(history.following(reset, ev.LogReset, key=reset.key))
        for start in history.later(reset.index, ev.LeaderStart, node=reset.node, key=reset.key):
            if name_of(start) == name and start.index < rebuilt:
                successors = history.later(start.index, ev.LeaderStart, key=start.key)
                successor = next((other for other in successors if other.node != start.node), None)
                yield Sign(start, _LOST_EPOCHS, name, DamageKind.RECORDS, offsets=remote)
                yield Sign(start, _LOST_EPOCHS, name, DamageKind.PARTITION, time_of(successor), rules=())
                for read in history.later(start.index, ev.FinalRead, key=start.key):
                    if read.error and read.index < index_of(successor):
                        yield Sign(start, _LOST_EPOCHS, start.key, events=only(read))


def _is_interrupted(history: History, reset: ev.LogReset) -> bool:
    """Whether a fault met the reads from the store, and the follower then went on from its new log end."""
    step = history.following(reset, ev.LogAppend, ev.LogReset, ev.LogOpened, ev.FollowerStart, key=reset.key)
    if step is None or isinstance(step, ev.LogAppend | ev.LogReset):
        return False
    faults = (fault for fault in history.all(ev.Injected) if fault.f in ("store-outage", "slow-store"))
    return any(fault < step and reset.time_us <= fault.time_us + fault.duration_us for fault in faults)


@finds("KAFKA-20609")
def _copies_behind_future_timestamps(history: History) -> Iterator[Sign]:
    """Kafka's fix also goes by a timestamp once that has passed, so a smaller skew than the retention is no trigger."""
    for write in history.all(ev.Produce):
        if write.type != OK or write.skew_us <= 0 or (append := _append_of(history, write)) is None:
            continue
        if _setting_at(history, append, "message.timestamp.type") == "LogAppendTime":
            continue
        offsets = [
            offset for offset, record in enumerate(append.records, append.base_offset) if record in write.records
        ]
        for stored in history.later(append.index, ev.SegmentStored, key=write.key):
            start = history.last(stored.index, ev.LocalLogStart, node=stored.broker, key=stored.key)
            kept = range(
                start.local_start_offset if start and start.topic_id == stored.topic_id else 0, stored.end_offset
            )
            retention_us = 1_000 * max(0, int(_setting_at(history, stored, "local.retention.ms") or 0))
            is_ahead = stored.time_us + retention_us < write.time_us + write.skew_us
            if is_ahead and stored.topic_id == append.topic_id and any(offset in kept for offset in offsets):
                yield Sign(stored, "KAFKA-20609", stored.key, events=only(stored))


def _append_of(history: History, write: ev.Produce) -> ev.LogAppend | None:
    """With acks=0, only the leader's append shows a record's offset."""
    return next(
        (append for append in history.all(ev.LogAppend, key=write.key) if write.records[0] in append.records), None
    )


def _setting_at(history: History, event: ev.LogAppend | ev.SegmentStored, name: str) -> str | None:
    """Return the own setting of an event's topic at that event."""
    topic, value = topic_of(event.key), None
    for record in history.records("TopicRecord", "ConfigRecord"):
        if record.event.index > event.index:
            break
        if record.kind == "TopicRecord":
            value = None if record.fields["name"] == topic else value
        elif (record.fields["resource_name"], record.fields["name"]) == (topic, name):
            value = record.fields["value"]
    return value
