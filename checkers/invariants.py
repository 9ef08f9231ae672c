"""The four invariants, stated on the history of a simulated run, or of whole Kafka in virtual time.

This is the specification of the checkers, and decides no verdict. It imports none of them, and has no tolerances, so a
loss by design is a counterexample too. Tests require that the checkers report each counterexample. The converse does
not hold: the checkers also notice breaches that a run has not turned into a counterexample.

    python -m fencepost.checkers.invariants store/kraft-1
"""

import sys
from collections import Counter
from collections.abc import Callable, Hashable, Iterator, Sequence
from itertools import count, product
from pathlib import Path
from typing import NamedTuple

from fencepost.histories import vocabulary as ev
from fencepost.histories.errors import EXIT_BAD_ARGUMENTS, FencepostError, InputError
from fencepost.histories.event import FAIL, INVOKE, OK, Event
from fencepost.histories.header import Header
from fencepost.histories.history import read_history
from fencepost.histories.partition_names import topic_of
from fencepost.histories.store import history_file
from fencepost.histories.text.escaping import printable


class Counterexample(NamedTuple):
    """The event with which an invariant is broken, and what is wrong with it.

    read: if `event` acknowledged a write, the read that lacks it.
    """

    event: Event
    words: str
    read: Event | None = None


def single_controller(header: Header, events: Sequence[Event]) -> Iterator[Counterexample]:
    """Each controller epoch has one controller, which commits nothing that it began after a later one had committed.

    A KRaft controller grants a request only if it was active at some time since that request.
    """
    yield from _second_controllers(header, events)
    yield from _grants_without_role(header, events)
    yield from _late_commits_of_quorum(events)
    yield from _late_commits_in_zookeeper(header, events)


def _second_controllers(header: Header, events: Sequence[Event]) -> Iterator[Counterexample]:
    starts = Counter[int]()
    owners: dict[Hashable, tuple[int, int]] = {}
    for event in events:
        if isinstance(event, ev.NodeStarted):
            starts[event.node] += 1
        elif isinstance(event, ev.ControllerClaimed | ev.MetadataWrite | ev.ControlRequest):
            # In a migration, the quorum and ZooKeeper count their epochs separately.
            is_of_quorum = event.node in header.controllers and not isinstance(event, ev.ControlRequest)
            epoch, process = event.controller_epoch, (event.node, starts[event.node])
            if (owner := owners.setdefault((is_of_quorum or header.mode == "kraft", epoch), process)) != process:
                yield Counterexample(event, f"node {event.node} acts in epoch {epoch}, as node {owner[0]} did before")


def _grants_without_role(header: Header, events: Sequence[Event]) -> Iterator[Counterexample]:
    active_until: dict[int, int] = {}
    asked: dict[int, int] = {}
    for event in events:
        if isinstance(event, ev.ControllerClaimed):
            active_until[event.node] = sys.maxsize
        elif isinstance(event, ev.ControllerRenounced | ev.NodeStopped):
            active_until[event.node] = min(event.index, active_until.get(event.node, -1))
        elif isinstance(event, ev.ControllerRequest) and event.node in header.controllers:
            asked[event.request] = event.index if event.needs_active_controller else -1
        elif isinstance(event, ev.ControllerResponse):
            is_late = active_until.get(event.node, -1) < asked.get(event.request, -1)
            if is_late and event.error is None:
                yield Counterexample(event, f"node {event.node} grants a request, but is not the active controller")


def _late_commits_of_quorum(events: Sequence[Event]) -> Iterator[Counterexample]:
    """A write begins when the leader appends it, and is committed when its high watermark passes it."""
    newest, late = -1, dict[tuple[int, int], int]()
    for event in events:
        if isinstance(event, ev.RaftAppend) and event.leader_epoch < newest:
            late.setdefault((event.node, event.leader_epoch), event.base_offset)
        elif isinstance(event, ev.RaftHighWatermark) and event.state == "leader":
            newest = max(newest, epoch := event.leader_epoch)
            if event.high_watermark > late.get((event.node, epoch), sys.maxsize):
                yield Counterexample(event, f"node {event.node} commits in epoch {epoch}, after epoch {newest} has")


def _late_commits_in_zookeeper(header: Header, events: Sequence[Event]) -> Iterator[Counterexample]:
    """A write begins and is committed at its place in ZooKeeper's log."""
    writes = [event for event in events if isinstance(event, ev.MetadataWrite) and event.base_offset >= 0]
    newest = -1
    for write in sorted(writes, key=lambda write: write.base_offset):
        if header.mode == "zk" or (header.zookeepers and write.node not in header.controllers):
            newest = max(newest, epoch := write.controller_epoch)
            if epoch < newest:
                yield Counterexample(write, f"node {write.node} commits in epoch {epoch}, after epoch {newest} has")


def epoch_fencing(header: Header, events: Sequence[Event]) -> Iterator[Counterexample]:
    """No node obeys a request whose epoch is older than one that it knows."""
    for event in events:
        for name, sent, known in _obeyed_epochs(event):
            if sent is not None and known is not None and 0 <= sent < known:
                yield Counterexample(event, f"node {event.node} obeys {name} {sent}, but knows {known}")


def _obeyed_epochs(event: Event) -> Iterator[tuple[str, int | None, int | None]]:
    """Yield each epoch of an obeyed request: its name, the sender's value and the receiver's."""
    match event:
        case ev.StaleObeyed():
            yield event.kind, event.message_epoch, event.seen_epoch
        case ev.RequestAccepted():
            yield "controller epoch", event.controller_epoch, event.local_controller_epoch
            yield "broker epoch", event.broker_epoch, event.local_broker_epoch
            yield "leader epoch", event.leader_epoch, event.local_leader_epoch
            yield "producer epoch", event.producer_epoch, event.local_producer_epoch
            yield "generation", event.generation, event.local_generation
        case ev.AlterPartition(error=None, unchanged=False):
            yield "broker epoch", event.broker_epoch, event.current_broker_epoch
            yield "leader epoch", event.leader_epoch, event.current_leader_epoch
            yield "partition epoch", event.partition_epoch, event.current_partition_epoch
        case ev.BrokerHeartbeat(error=None):
            yield "broker epoch", event.broker_epoch, event.current_broker_epoch
        case ev.OffsetsAccepted() if event.protocol != "consumer":  # whose epochs fence single partitions (KIP-1251)
            yield "generation", event.generation, event.current_generation


def acknowledged_records(header: Header, events: Sequence[Event]) -> Iterator[Counterexample]:
    """A final read returns each earlier record that was acknowledged with acks=all, unless it was deleted."""
    written = [
        (write, write.key, record, offset)
        for _, write in _calls(events, ev.Produce)
        if write.type == OK and write.acks == ev.ACKS_ALL
        for offset, record in zip(write.offsets or count(write.base_offset or 0), write.records, strict=False)
    ]
    committed = [(txn, *send) for _, txn in _calls(events, ev.Txn) if txn.type == OK for send in txn.sends]
    deleted = _deleted_topics(events)
    for began, read in _calls(events, ev.FinalRead):
        if read.type != OK or topic_of(read.key) in deleted:
            continue
        found = {record for _, record in read.records}
        # Retention deletes the start of a log, and read_committed ends before an open transaction.
        is_held_back = read.stable_offset != read.end_offset
        covered = range(read.log_start_offset or 0, (read.stable_offset or 0) if is_held_back else sys.maxsize)
        for write, partition, record, offset in (*written, *committed):
            if partition == read.key and write.index < began.index and (offset or 0) in covered and record not in found:
                yield Counterexample(write, f"record {record} is not in the final read of {partition}", read)


def committed_offsets(header: Header, events: Sequence[Event]) -> Iterator[Counterexample]:
    """A group's newest coordinator returns the last acknowledged offset, or one that may have come later.

    Without requireStable, only the commits count that were below its high watermark when the fetch began, and that
    compaction has not replaced by one above it.
    """
    if header.is_tapped and header.has_implicit_commits:
        return  # Those commits are not in the history.
    commits: list[tuple[Event, Event, str | None, str, int]] = []
    for call, answer in _calls(events, ev.CommitOffsets):
        commits += [(call, answer, call.key, *entry) for entry in (answer.offsets or call.offsets or {}).items()]
    for start, txn in _calls(events, ev.Txn):
        commits += [(start, txn, txn.group, *entry) for entry in txn.offsets.items()]
    # An offset that was deleted or has expired reads as -1.
    commits += [
        (event, event, event.key, event.of, -1) for event in events if isinstance(event, ev.Tombstone) and event.of
    ]
    deleted = _deleted_topics(events)
    accepted = [event for event in events if isinstance(event, ev.OffsetsAccepted)]
    for began, read in _calls(events, ev.OffsetFetch):
        # A deposed coordinator and a ZooKeeper follower may lag. A real response does not show its coordinator.
        epochs = [
            acceptance.coordinator_epoch
            for acceptance in accepted
            if acceptance.key == read.key and acceptance.index < read.index
        ]
        may_lag = header.is_tapped or read.coordinator_epoch < max(epochs, default=0) or read.zxids is not None
        if read.type != OK or (may_lag and not isinstance(read, ev.FinalOffsets)):
            continue
        for partition, found in read.offsets.items():
            own = [(call, end, offset) for call, end, *key, offset in commits if key == [read.key, partition]]
            acknowledged = [write for write in own if write[1].type == OK and write[1].index < began.index]
            if not began.require_stable and not isinstance(read, ev.FinalOffsets):
                exposed = [write for write in acknowledged if _is_exposed(events, write[1], began, read)]
                is_replaced = found == -1 and len(exposed) < len(own)
                acknowledged = [
                    write for write in exposed if not (is_replaced and _is_compacted(events, partition, write[2], read))
                ]
            if not acknowledged or topic_of(partition) in deleted:
                continue
            last, ok, expected = max(acknowledged, key=lambda write: write[0].index)
            later = [(call, offset) for call, end, offset in own if end.index > last.index or _is_indeterminate(end)]
            if found not in [offset for call, offset in later if call.index < read.index]:
                words = f"group {read.key} committed {expected} for {partition}, but reads {found}"
                yield Counterexample(ok, words, read)


def _is_compacted(events: Sequence[Event], partition: str, offset: int, read: ev.OffsetFetch) -> bool:
    """Whether a replica had compacted the group's last commit of this offset away before the read."""
    place, is_removed = None, False
    for event in events[: read.index]:
        if isinstance(event, ev.OffsetsAccepted) and (event.key, event.offsets.get(partition)) == (read.key, offset):
            place, is_removed = (event.partition, (event.record_offsets or {}).get(partition)), False
        elif isinstance(event, ev.LogCompacted) and place is not None:
            is_removed |= event.key == place[0] and place[1] in event.removed
    return is_removed


def _is_exposed(events: Sequence[Event], ok: Event, began: Event, read: ev.OffsetFetch) -> bool:
    """Whether a commit's record, or each COMMIT marker of its producer since, was below the high watermark."""
    home, high_watermark = None, 0
    offsets = [ok.record_offset] if isinstance(ok, ev.CommitOffsets) else []
    for event in events[: began.index]:
        if isinstance(event, ev.OffsetsAccepted) and event.key == read.key:
            home, offsets = event.partition, [] if isinstance(ok, ev.Txn) and event.index < ok.index else offsets
        elif isinstance(event, ev.LogAppend) and event.key == home and event.marker and event.producer:
            if isinstance(ok, ev.Txn) and (event.marker[0], event.producer[0]) == ("COMMIT", ok.producer_id):
                offsets.append(event.base_offset)
        elif isinstance(event, ev.LeaderStart | ev.HighWatermark) and event.key == home:
            is_leader = isinstance(event, ev.LeaderStart) or event.role == "leader"
            if is_leader and event.leader_epoch == read.coordinator_epoch:
                high_watermark = event.high_watermark
    return max(offsets, default=sys.maxsize) < high_watermark


def metadata_consistency(header: Header, events: Sequence[Event]) -> Iterator[Counterexample]:
    """Nodes at the same position of the metadata log have the same metadata, and a leader epoch has one leader.

    Before the first fault, each ZooKeeper-mode broker reads an announced znode within the time limit of a connection.
    """
    yield from _unread_znodes(header, events)
    images: dict[Hashable, ev.MetadataApplied] = {}
    leaders: dict[Hashable, int] = {}
    for event in events:
        if isinstance(event, ev.MetadataApplied):
            first = images.setdefault((event.node in header.zookeepers, event.end_offset), event)
            if first.digest != event.digest:
                yield Counterexample(event, f"nodes {first.node} and {event.node} differ at offset {event.end_offset}")
        elif isinstance(event, ev.LeaderStart):
            epoch = event.leader_epoch
            if (leader := leaders.setdefault((event.key, event.topic_id, epoch), event.node)) != event.node:
                yield Counterexample(event, f"brokers {leader} and {event.node} lead {event.key} in epoch {epoch}")


def _unread_znodes(header: Header, events: Sequence[Event]) -> Iterator[Counterexample]:
    running: list[int] = []
    due_us: dict[tuple[int, str | None], int] = {}
    if header.offers(ev.AclsReceived.F, ev.ZkAnswered.F):
        for event in events:
            for broker, path in [place for place, time_us in due_us.items() if time_us < event.time_us]:
                yield Counterexample(event._replace(node=broker), f"broker {broker} has not read {path}")
                del due_us[broker, path]
            if isinstance(event, ev.Injected | ev.NodeStopped | ev.StopRequested | ev.MigrationStep | ev.StepBegan):
                return
            if isinstance(event, ev.BrokerState) and event.state == "RUNNING":
                running.append(event.node)
            elif isinstance(event, ev.ZkAnswered):
                due_us.pop((event.node, event.path), None)
            elif isinstance(event, ev.ZkCommitted):
                mirrored = [
                    path for path in event.announces if not path.startswith(("/config/users", "/config/clients"))
                ]
                for place in product(running, mirrored):
                    due_us.setdefault(place, event.time_us + header.recovery_us["connections"])


#: By the names of their claims. "No lost committed record or offset" has two statements.
STATEMENTS: dict[str, Callable[[Header, Sequence[Event]], Iterator[Counterexample]]] = {
    "single-controller": single_controller,
    "epoch-fencing": epoch_fencing,
    "acknowledged-records": acknowledged_records,
    "committed-offsets": committed_offsets,
    "metadata-consistency": metadata_consistency,
}


def _calls[E: Event](events: Sequence[Event], kind: type[E]) -> Iterator[tuple[E, E]]:
    """Yield the invocation and the last event of each operation of this kind that has not definitely failed."""
    pending: dict[int | None, E] = {}
    for event in events:
        if isinstance(event, kind) and event.type == INVOKE:
            pending[event.process] = event
        elif isinstance(event, kind) and (call := pending.pop(event.process, None)) and event.type != FAIL:
            yield call, event
    yield from ((call, call) for call in pending.values())


def _is_indeterminate(end: Event) -> bool:
    """Whether a client's request got no response, and so may take effect at any later time."""
    return end.process is not None and (end.type != OK or (isinstance(end, ev.CommitOffsets) and end.may_act_later))


def _deleted_topics(events: Sequence[Event]) -> set[str]:
    return {event.key for event in events if isinstance(event, ev.DeleteTopic)}


def main(arguments: Sequence[str]) -> int:
    """Print the first counterexample to each statement. Return 1 if there is one, or 254 for bad input."""
    try:
        if len(arguments) != 1:
            raise InputError("give one run directory or history, such as store/kraft-1")
        history = read_history(history_file(Path(arguments[0])))
        has_evidence = history.header.profile is not None or history.header.is_tapped
        if not has_evidence or history.header.application or not history.finished or history.is_edited:
            raise InputError(
                f"{arguments[0]}: this is no whole history of `fencepost run` or of `--virtual-time`; "
                "use `fencepost check`"
            )
    except FencepostError as error:
        print(printable(str(error)), file=sys.stderr)
        return EXIT_BAD_ARGUMENTS
    found = {name: next(statement(history.header, history.events), None) for name, statement in STATEMENTS.items()}
    for name, first in found.items():
        print(f"{name}: " + (f"event {first.event.index}: {printable(first.words)}" if first else "no counterexample"))
    return int(any(found.values()))


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
