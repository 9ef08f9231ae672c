"""Finds the triggers of the flaws of tiered storage that whole Kafka shows."""

from collections.abc import Iterator

from fencepost.checkers.suite.damage import DamageKind
from fencepost.harness.judging.triggers.history import History, Sign, finds, index_of, name_of, only, time_of
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import OK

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
    for write in history.all(ev.Produce):
        if write.type == OK and write.skew_us > 0:
            for stored in history.later(write.index, ev.SegmentStored, key=write.key):
                if stored.time_us < write.time_us + write.skew_us and (write.base_offset or 0) < stored.end_offset:
                    yield Sign(stored, "KAFKA-20609", stored.key, events=only(stored))
