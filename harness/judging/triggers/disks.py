"""Finds the triggers of the flaws of a broker with a failing disk, or with several log directories."""

from collections.abc import Iterator
from itertools import islice

from fencepost.checkers.core.observations import NEVER
from fencepost.checkers.policy.exemptions import WHOLE_CLUSTER
from fencepost.checkers.suite.damage import QUORUM, DamageKind
from fencepost.harness.judging.triggers.history import History, Sign, finds, missing_broker, name_of, only, time_of
from fencepost.histories import vocabulary as ev

_EMPTIED, _TWICE = "KAFKA-21629", "REPLICA-CREATED-TWICE"
_CHECKPOINT_TWICE = "CLEANER-CHECKPOINT-TWICE"


@finds(_EMPTIED)
def _truncations_after_failed_writes(history: History) -> Iterator[Sign]:
    """Find a log that a starting broker truncates after a failed write, before the log has a role.

    Only the log loader truncates at that time. The failed write may be to another log, because the history has only the
    first failed write of each process.
    """
    for cut in history.all(ev.LogTruncate):
        node, key, name = cut.node, cut.key, name_of(cut)
        start = history.last(cut.index, ev.NodeStarted, node=node)
        failure = history.last(cut.index, ev.DiskFailed, node=node)
        last = history.last(cut.index, ev.LogOpened, ev.LogAppend, ev.LeaderStart, ev.FollowerStart, node=node, key=key)
        if not (start and failure and isinstance(last, ev.LogOpened) and start.index < min(failure.index, last.index)):
            continue
        lost = range(cut.end_offset, last.end_offset)
        yield Sign(cut, _EMPTIED, name, DamageKind.CANDIDATE, node=node, offsets=lost)
        # The last known leader is elected even after it has stopped being a candidate.
        led = history.following(cut, ev.LeaderStart, ev.LogAppend, key=key)
        if isinstance(led, ev.LeaderStart) and (name_of(led), led.end_offset) == (name, cut.end_offset):
            yield Sign(led, _EMPTIED, name, DamageKind.RECORDS, offsets=lost)


@finds(_EMPTIED)
def _metadata_truncations_after_failed_writes(history: History) -> Iterator[Sign]:
    """Find the same for the metadata log, before the node has a state in the quorum."""
    for cut in history.all(ev.RaftTruncate):
        steps = history.earlier(cut.index, ev.DiskFailed, ev.NodeStarted, ev.RaftState, ev.RaftAppend, node=cut.node)
        if [type(step) for step in islice(steps, 2)] == [ev.DiskFailed, ev.NodeStarted]:
            yield Sign(cut, _EMPTIED, QUORUM, node=cut.node, events=only(cut))


@finds(_TWICE)
def _second_copies(history: History) -> Iterator[Sign]:
    """Find a log that a broker creates a second time, after its first metadata delta has failed.

    Only Kafka's logged exceptions show that failure, and why the broker's later processes exit.
    """
    for fault in history.all(ev.ServerFault):
        if "topics delta in initial MetadataDelta" not in fault.lines[0]:
            continue
        node = fault.node
        stops = (stop for stop in history.all(ev.NodeStopped, node=node) if stop.time_us >= fault.at_us)
        end_us = time_of(next(stops, None))
        for opened in history.all(ev.LogOpened, node=node):
            if fault.at_us <= opened.time_us <= end_us and _is_second_copy(history, opened):
                yield Sign(opened, _TWICE, name_of(opened), DamageKind.CANDIDATE, node=node, offsets=range(NEVER))
                yield from _exits_at_two_copies(history, opened)


def _is_second_copy(history: History, opened: ev.LogOpened) -> bool:
    """Return whether a broker creates a log that it already has in a directory that has failed."""
    first = history.last(opened.index, ev.LogOpened, ev.ReplicaStopped, node=opened.node, key=opened.key)
    if opened.end_offset or first is None or name_of(first) != name_of(opened):
        return False
    if isinstance(first, ev.ReplicaStopped) and first.deleted:
        return False
    faults = history.earlier(opened.index, ev.Injected, node=opened.node)
    return any(fault.f == "log-directory-failure" and opened.key in (fault.partitions or ()) for fault in faults)


def _exits_at_two_copies(history: History, opened: ev.LogOpened) -> Iterator[Sign]:
    node, refusal = opened.node, f"Duplicate log directories for {opened.key} "
    stops = history.later(opened.index, ev.NodeStopped, node=node)
    exits = [stop for stop in stops if any(refusal in line for line in stop.log_tail)]
    faults = [fault for fault in history.all(ev.ServerFault, node=node) if any(refusal in line for line in fault.lines)]
    if exits:
        yield from (Sign(exits[0], _TWICE, WHOLE_CLUSTER, events=only(event)) for event in (*exits, *faults))
        # Each process registers before it loads its logs. So the broker is back only with the start after the last
        # exit.
        yield missing_broker(exits[0], _TWICE, node, time_of(history.following(exits[-1], ev.NodeStarted)))


@finds(_CHECKPOINT_TWICE)
def _duplicate_cleaner_checkpoints(history: History) -> Iterator[Sign]:
    """Only Kafka's exception names the partition."""
    for deletion in (stop for stop in history.all(ev.ReplicaStopped) if stop.deleted):
        if (opened := history.following(deletion, ev.LogOpened, key=deletion.key)) is None:
            continue
        for fault in history.all(ev.ServerFault, node=deletion.node):
            is_duplicate = any(f"Duplicate key {deletion.key} " in line for line in fault.lines)
            if is_duplicate and "CleanerThread" in fault.lines[0] and fault.at_us >= opened.time_us:
                yield Sign(fault, _CHECKPOINT_TWICE, WHOLE_CLUSTER, events=only(fault))
