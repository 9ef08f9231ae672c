"""Finds the entries in which two nodes' metadata differs, for the rules that compare only digests.

A history has a digest of each metadata image, snapshot, data tree and batch, but not the content. So the run is
replayed, and each side is read from its node at the very event that reported the digest.
"""

from collections.abc import Callable, Sequence
from dataclasses import replace
from typing import NamedTuple

from fencepost.checkers.kafka.metadata.consistency import DETERMINISM
from fencepost.checkers.kafka.quorum import log as raft_rules
from fencepost.checkers.kafka.quorum.snapshots import EQUIVALENCE
from fencepost.checkers.kafka.recovery.liveness import METADATA as CONVERGENCE
from fencepost.checkers.kafka.zookeeper import log as zab_rules
from fencepost.harness.results.runs.node_metadata import (
    Entries,
    differing_entries,
    image_entries,
    log_of,
    metadata_of,
    overlap,
)
from fencepost.harness.results.violations.explanation import StateDifference
from fencepost.harness.results.violations.reported import ReportedViolation
from fencepost.harness.runtime.text.words import NodeNames
from fencepost.harness.simulation.execution import Execution
from fencepost.histories import vocabulary as ev
from fencepost.histories.errors import FencepostError
from fencepost.histories.event import Event
from fencepost.histories.recorder import event_line
from fencepost.model.metadata.image import MetadataImage
from fencepost.model.protocol.raft import RaftBatch, SnapshotId

#: Returns a run at its start. Raises FencepostError if the run cannot be repeated.
type StartRun = Callable[[], Execution]

_SNAPSHOTS = (ev.RaftSnapshotCreated, ev.RaftSnapshotLoaded)
_APPENDS = (ev.RaftAppend, ev.ZkAppend)
#: rule -> the kinds of event whose digests it compares
_COMPARED: dict[str, tuple[type[Event], ...]] = {
    DETERMINISM.name: (ev.MetadataApplied,),
    EQUIVALENCE.name: (ev.MetadataApplied, *_SNAPSHOTS),
    CONVERGENCE.name: (ev.MetadataApplied, ev.QuietEnd),
    raft_rules.LOG_MATCHING.name: _APPENDS,
    raft_rules.CONSISTENT.name: _APPENDS,
    zab_rules.LOG_MATCHING.name: _APPENDS,
    zab_rules.TOTAL_ORDER.name: (ev.ZkApply,),
}
#: So many of the differing entries are stored. The debugger shows all.
_MOST_ENTRIES = 12


class _Side(NamedTuple):
    """One of the two things that a rule has compared: a node's state at the event with this index."""

    event: int
    node: int


def add_state_differences(
    violations: Sequence[ReportedViolation], events: Sequence[Event], start: StartRun | None
) -> None:
    """For each violation that says that two digests differ, find the entries that differ.

    The result goes into the violation's explanation, unless that has it already. One replay serves all violations.
    start: begins that replay; None if the history is not from a simulation that can be repeated.
    """
    unexplained = [violation for violation in violations if violation.explanation.difference is None]
    compared = [(violation, sides) for violation in unexplained if (sides := _sides_of(violation, events))]
    if not compared:
        return
    replay = _Replay(events, {side for _, sides in compared for side in sides})
    why_not = "only its history is at hand" if start is None else replay.run(start)
    for violation, sides in compared:
        if all(side in replay.states for side in sides):
            difference = replay.difference(*sides)
        else:
            difference = StateDifference(note=f"the entries are not known, because the run does not replay: {why_not}")
        violation.explanation = replace(violation.explanation, difference=difference)


def _sides_of(violation: ReportedViolation, events: Sequence[Event]) -> tuple[_Side, _Side] | None:
    if violation.rule not in _COMPARED:
        return None
    cited = [events[index] for index in sorted(set(violation.events)) if index < len(events)]
    reports = [event for event in cited if isinstance(event, _COMPARED[violation.rule])]
    if len(reports) != 2:
        return None
    first, second = reports
    if isinstance(first, ev.ZkApply) and isinstance(second, ev.ZkApply) and first.zxid != second.zxid:
        return None  # this violation is about the order of two transactions
    # The event at the end of the run is no node's own.
    node = violation.node if second.node is None else second.node
    return None if first.node is None or node is None else (_Side(first.index, first.node), _Side(second.index, node))


class _Replay:
    """Repeats a run, and reads the wanted sides for as long as the new history equals the stored one.

    states: for each side that was reached, its label and its entries. At the end of a run, a node that is both
        controller and broker has two.
    """

    def __init__(self, events: Sequence[Event], wanted: set[_Side]) -> None:
        self._events, self._wanted = events, wanted
        self.states: dict[_Side, dict[str, Entries]] = {}
        self._differs_at: int | None = None
        #: end offset -> the committed batch of metadata
        self._batches: dict[int, RaftBatch] = {}

    def run(self, start: StartRun) -> str:
        """Replay up to the last wanted event. Return the reason to give for a side that was not reached."""
        try:
            self._execution = start()
            self._execution.recorder.subscribe(self._on_event)
            self._execution.run_until(self._events[max(self._wanted).event].time_us + 1)
        except Exception as error:  # The violation must be reported all the same.
            return str(error) if isinstance(error, FencepostError) else f"{type(error).__name__}: {error}"
        return "it ends earlier" if self._differs_at is None else f"it differs from event {self._differs_at} on"

    def _on_event(self, event: Event) -> None:
        if self._differs_at is not None or event.index >= len(self._events):
            return
        stored = self._events[event.index]
        if event != stored and event_line(event) != event_line(stored):
            self._differs_at = event.index
            self._execution.stop()
            return
        if isinstance(event, ev.MetadataApplied) and event.end_offset not in self._batches:
            raft = getattr(self._execution.cluster.servers.get(event.node), "raft", None)
            if raft is not None and raft.log.start_offset < event.end_offset <= raft.log.end_offset:
                self._batches[event.end_offset] = raft.log.file.entries[event.end_offset - 1 - raft.log.start_offset]
        for side in self._wanted:
            if side.event == event.index and (states := self._read(event, side.node)):
                self.states[side] = states

    def _read(self, event: Event, node: int) -> dict[str, Entries]:
        cluster, header = self._execution.cluster, self._execution.header
        name = NodeNames(header)(node)
        if isinstance(event, _APPENDS):
            return {f"log of {name}": log_of(cluster, node)}
        if isinstance(event, ev.RaftSnapshotCreated):
            snapshot = cluster.servers[node].raft.log.snapshots.get(SnapshotId(event.end_offset, event.epoch))
            return {f"snapshot of {name}": image_entries(snapshot.entries)}
        is_combined = node in header.controllers and node in header.brokers
        roles = [event.role] if isinstance(event, ev.MetadataApplied) else ["controller", "broker"]
        states = {role: entries for role in roles if (entries := metadata_of(cluster, node, role)) is not None}
        return {f"{role} of {name}" if is_combined else name: entries for role, entries in states.items()}

    def difference(self, first: _Side, second: _Side) -> StateDifference:
        """Compare two sides that the replay has reached."""
        event = self._events[first.event]
        pairs = [(left, right) for left in self.states[first].items() for right in self.states[second].items()]
        (left_name, left), (right_name, right) = max(pairs, key=lambda pair: pair[0][1] != pair[1][1])
        if isinstance(event, _APPENDS):
            left, right = overlap(left, right)
        right_name += ", later" if right_name == left_name else ""
        entries = differing_entries(left, right)
        note = "" if entries else "the two have no different entry at this moment"
        wrong_node = None
        if entries and isinstance(event, (ev.MetadataApplied, *_SNAPSHOTS)):
            from_log = self._committed_entries(event.end_offset)
            if from_log in (left, right):
                note = f"the committed log agrees with {left_name if from_log == left else right_name}"
                wrong_node = second.node if from_log == left else first.node
        return StateDifference((left_name, right_name), entries[:_MOST_ENTRIES], len(entries), note, wrong_node)

    def _committed_entries(self, end_offset: int) -> Entries | None:
        """Return the metadata that the committed records below an offset give, or None if they do not fit together."""
        image = MetadataImage()
        try:
            for batch in (self._batches[end] for end in sorted(self._batches) if end <= end_offset):
                for offset, record in enumerate(batch.records, batch.base_offset):
                    image.apply(record, offset)
        except KeyError:
            return None
        return image_entries(image.entries())
