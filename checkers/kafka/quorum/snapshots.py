"""Checks the snapshots of the metadata log.

Examples of violations:

- SnapshotAtLogStart: the log is deleted up to offset 90, but the earliest snapshot ends at 80 (KAFKA-14238). A
  snapshot's name is (end offset, epoch): the offset must not exceed the high watermark, and the epoch must be that of
  the last record.
- SnapshotDurable: controller 2 loses power. Its log begins at offset 90, and the snapshot that ends there is empty.
- LeaderNeverLoadSnapshot: the active controller replaces its state with a snapshot.
- SnapshotEquivalence: a snapshot is named by its last offset instead of the next one. A node that loads it applies a
  record twice, or misses one (KAFKA-14618).
- NoSnapshotWhileStarting: broker 2 starts, and writes a snapshot after each batch that it reads.

*SnapshotEquivalence.* Images are compared by digest, at the end of the history. Control records do not change the
image, so each snapshot is compared with the nearest known image at or below its offset. It is skipped if metadata
records were written between the two.
"""

from bisect import bisect_left, bisect_right
from collections import defaultdict
from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.details import Details
from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.observations import METADATA_LOG
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import MECHANISM, WITH_QUORUM, Layer, Rule
from fencepost.checkers.kafka.checker import BaseChecker, View
from fencepost.checkers.policy.causes import NOT_OBSERVED
from fencepost.checkers.state.quorum_log import MetadataBatch, VoterLog
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.header import Header
from fencepost.histories.text.durations import seconds

AT_LOG_START = Rule(
    "SnapshotAtLogStart",
    "A snapshot covers everything before the start of the metadata log, and its name is a committed position in that "
    "log.",
    "KIP-630",
    modes=WITH_QUORUM,
    kind=MECHANISM,
    layer=Layer.CONSENSUS,
)
DURABLE = Rule(
    "SnapshotDurable",
    "A snapshot is synced before it gets its final name.",
    "KIP-630",
    modes=WITH_QUORUM,
    assumes=(),
    kind=MECHANISM,
    layer=Layer.CONSENSUS,
)
NEVER_LOAD = Rule(
    "LeaderNeverLoadSnapshot",
    "The active controller never loads a snapshot.",
    "KIP-630",
    modes=WITH_QUORUM,
    kind=MECHANISM,
    layer=Layer.CONSENSUS,
)
EQUIVALENCE = Rule(
    "SnapshotEquivalence",
    "A snapshot has the same metadata as a replay of the log up to its offset.",
    "KIP-630",
    modes=WITH_QUORUM,
    layer=Layer.CONSENSUS,
    refutes=(ClaimKind.METADATA_CONSISTENCY,),
)
NOT_STARTING = Rule(
    "NoSnapshotWhileStarting",
    "A broker writes no snapshot before it has caught up with its own registration.",
    "KAFKA-13968",
    modes=WITH_QUORUM,
    kind=MECHANISM,
    layer=Layer.CONSENSUS,
)


#: The suffix of a finished snapshot's file. An unfinished one has a different suffix.
SUFFIX = ".checkpoint"


class RaftSnapshots(BaseChecker):
    """Checks that metadata snapshots are durable, cover the deleted log, and equal a replay of it.

    Takes constant time for each event, and one binary search for each snapshot.
    """

    name = "raft-snapshots"
    claim = ClaimKind.REPLICATED_LOGS
    rules = (AT_LOG_START, DURABLE, NEVER_LOAD, EQUIVALENCE, NOT_STARTING)
    tapped_rules = (AT_LOG_START, DURABLE, EQUIVALENCE)
    partial_rules = (DURABLE,)
    due = MappingProxyType(
        {
            AT_LOG_START: ev.RaftLogStart,
            NEVER_LOAD: ev.RaftSnapshotLoaded,
            EQUIVALENCE: ev.RaftSnapshotCreated | ev.RaftSnapshotLoaded,
            NOT_STARTING: ev.RaftSnapshotCreated,
        }
    )
    views = (View.QUORUM,)
    needs = frozenset({"raft-snapshot-created"})
    consumes = frozenset({"raft-high-watermark", "controller-claimed", "controller-renounced"})  # through the timeline

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        self._voters = frozenset(header.voters or header.controllers)
        self._controllers = frozenset(header.controllers)
        #: broker -> index of its start event, until it has caught up with its own registration
        self._starting: dict[int, int] = {}
        self._logs: dict[int, VoterLog] = defaultdict(VoterLog)
        #: node -> the end offsets of the snapshots that this process loaded while it was not the active controller
        self._loaded: dict[int, dict[int, bool]] = {}
        #: end offset -> (digest, event), for the images that nodes applied and for those in snapshots
        self._images: dict[int, tuple[str, int]] = {}
        self._snapshots: dict[int, tuple[str, ev.RaftSnapshotCreated | ev.RaftSnapshotLoaded]] = {}
        #: The end offsets of the batches of metadata records that controllers wrote, committed or not.
        self._written: list[int] = []

    def finish(self) -> Result:
        self._compare_with_images()
        return super().finish()

    # --- logs and processes -----------------------------------------------------------------------------------------

    @handles()
    def _on_append(self, event: ev.RaftAppend) -> None:
        log = self._logs[event.node]
        for base, epoch, digest, records in event.entries:
            log.append(MetadataBatch(base, base + records, epoch, digest, event.index))

    @handles()
    def _on_truncate(self, event: ev.RaftTruncate) -> None:
        self._logs[event.node].truncate(event.end_offset)

    @handles()
    def _on_disk_lost(self, event: ev.DiskLost) -> None:
        if event.key == METADATA_LOG:
            self._logs[event.node].truncate(event.from_offset)
        elif event.key.endswith(SUFFIX) and not event.wiped:
            self.compared(DURABLE)
            self.report(
                DURABLE,
                f"At {seconds(event.time_us)} node {event.node} lost its snapshot {event.key}, which was not synced. A "
                "snapshot must be synced before it gets its final name, because the log below it may be deleted.",
                event,
            )

    @handles()
    def _on_process(self, event: ev.NodeStarted | ev.NodeStopped) -> None:
        self._loaded.pop(event.node, None)
        self._starting.pop(event.node, None)

    @handles()
    def _on_broker_state(self, event: ev.BrokerState) -> None:
        node = event.node
        if event.state == "STARTING" and node not in self._controllers:
            self._starting.setdefault(node, event.index)
        else:
            self._starting.pop(node, None)

    # --- SnapshotAtLogStart -----------------------------------------------------------------------------------------

    @handles()
    def _on_log_start(self, event: ev.RaftLogStart) -> None:
        node = event.node
        start, earliest = event.log_start_offset, event.earliest_snapshot_end_offset
        self._logs[node].delete_before(start)
        self.compared(AT_LOG_START)
        if start > 0 and (earliest is None or earliest < start):
            has = "has no snapshot" if earliest is None else f"has an earliest snapshot that ends at {earliest}"
            self.report(
                AT_LOG_START,
                f"At {seconds(event.time_us)} the metadata log of node {node} begins at offset {start}, but the node "
                f"{has}. A snapshot must cover everything before the start of the log.",
                event,
            )

    @handles()
    def _on_created(self, event: ev.RaftSnapshotCreated) -> None:
        node, end, epoch = event.node, event.end_offset, event.epoch
        if self.header.is_tapped:  # The file may be a fetched one, and the node's high watermark is not visible.
            self.compared(DURABLE)
        elif node in self._voters:
            self._check_name(event, node, end, epoch)
        self.compared(NOT_STARTING)
        if node in self._starting:
            self.report(
                NOT_STARTING,
                f"At {seconds(event.time_us)} broker {node} wrote a snapshot that ends at offset {end}, while it was "
                "starting. It must first catch up with its own registration.",
                event,
                (self._starting[node],),
                details=Details(metadata_offsets=(end,)),
            )

    def _check_name(self, event: Event, node: int, end: int, epoch: int) -> None:
        self.compared(AT_LOG_START)
        moved = self.state.timeline.last_of_process(event.index, ev.RaftHighWatermark, node=node)
        if moved is None or end > moved.high_watermark:
            known = "unknown" if moved is None else str(moved.high_watermark)
            self.report(
                AT_LOG_START,
                f"At {seconds(event.time_us)} node {node} wrote a snapshot that ends at offset {end}, while its high "
                f"watermark was {known}. A snapshot must contain only committed records.",
                event,
                against=moved,
                details=Details(metadata_offsets=(end,)),
            )
        batch = self._logs[node].ending_at_or_after(end)
        if batch is not None and batch.epoch != epoch:
            self.report(
                AT_LOG_START,
                f"At {seconds(event.time_us)} node {node} wrote a snapshot named ({end}, epoch {epoch}), but the "
                f"record before offset {end} has epoch {batch.epoch}. The name must have that epoch.",
                event,
                (batch.event,),
            )

    # --- LeaderNeverLoadSnapshot ------------------------------------------------------------------------------------

    @handles()
    def _on_loaded(self, event: ev.RaftSnapshotLoaded) -> None:
        node, end = event.node, event.end_offset
        claim = self.state.timeline.node(node).now.claim
        before = self._loaded.setdefault(node, {})
        self.compared(NEVER_LOAD)
        if claim is None:
            before[end] = True
        elif event.state == "leader" and end not in before:
            # On a node with both roles the broker loads the same snapshot that the controller loaded at the start.
            self.report(
                NEVER_LOAD,
                f"At {seconds(event.time_us)} node {node} loaded the snapshot that ends at offset {end} while its "
                f"controller was active (claimed at event {claim.index}) and its replica led the quorum. The active "
                "controller already has all committed records.",
                event,
                (claim.index,),
                details=Details(metadata_offsets=(end,)),
            )

    # --- SnapshotEquivalence ----------------------------------------------------------------------------------------

    @handles()
    def _note_snapshot(self, event: ev.RaftSnapshotCreated | ev.RaftSnapshotLoaded) -> None:
        end, digest = event.end_offset, event.digest
        first = self._snapshots.setdefault(end, (digest, event))
        if first[0] != digest:
            self.report(
                EQUIVALENCE,
                f"At {seconds(event.time_us)} node {event.node} has a snapshot that ends at offset {end}, but "
                f"node {first[1].node} had one of the same offset with another image (event "
                f"{first[1].index}). Equal offsets must give equal images."
                + (_difference_words(event) or _difference_words(first[1])),
                event,
                (first[1].index,),
                details=Details(metadata_offsets=(end,), nodes=(first[1].node,)),  # either may be the wrong one
            )

    @handles()
    def _on_applied(self, event: ev.MetadataApplied) -> None:
        self._images.setdefault(event.end_offset, (event.digest, event.index))

    @handles()
    def _on_written(self, event: ev.MetadataWrite) -> None:
        self._written.append(event.end_offset)

    def _compare_with_images(self) -> None:
        """Compare each snapshot with the image that the records below its end offset give.

        Each offset at which a snapshot ends is one check.
        """
        ends = sorted(self._images)
        written = sorted(self._written)
        for end, (digest, event) in self._snapshots.items():
            position = bisect_right(ends, end) - 1
            if position < 0 or bisect_right(written, end) > bisect_left(written, ends[position] + 1):
                self.skip(EQUIVALENCE, NOT_OBSERVED)  # The image at this offset is unknown.
                continue
            self.compared(EQUIVALENCE)
            nearest = ends[position]
            image, index = self._images[nearest]
            if image != digest:
                self.report(
                    EQUIVALENCE,
                    f"At {seconds(event.time_us)} node {event.node} has a snapshot that ends at offset {end}, but "
                    f"the records below that offset give another image, which was reached at "
                    f"offset {nearest} (event {index}). A snapshot and the log up to its offset must be the same."
                    + _difference_words(event),
                    event,
                    (index,),
                    details=Details(metadata_offsets=(end,)),
                )


def _difference_words(snapshot: ev.RaftSnapshotCreated | ev.RaftSnapshotLoaded) -> str:
    """Return a further sentence with the first wrong entry, if the history has it."""
    if not isinstance(snapshot, ev.RaftSnapshotCreated) or not snapshot.differences:
        return ""
    entry, found, expected = snapshot.differences[0]
    has = f"Node {snapshot.node} has {found or 'nothing'} for {' '.join(entry)}"
    return f" {has}, and the records give {expected or 'nothing'}."
