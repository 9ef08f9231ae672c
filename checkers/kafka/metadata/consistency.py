"""Checks that all nodes apply the same committed metadata in the same order, and get the same state from it.

Examples of violations:

- StateMachineDeterminism: a deposed controller does not revert all uncommitted records. At offset 90 its image differs
  from that of the brokers (KAFKA-13114).
- MetadataLogMatching: a broker applies offset 50 while the leader's high watermark is 48.

Each node reports the end offset of a batch that it has applied, and a digest of its image. The first report of an
offset is the one to compare with. `topic_records` and `broker_epochs` check that the records themselves make sense.
In ZooKeeper only the first server reports a change, so Zab's rules compare the servers instead.
"""

from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import WITH_QUORUM, Layer, Rule
from fencepost.checkers.kafka.checker import BaseChecker, View
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.header import Header
from fencepost.histories.text.durations import seconds

DETERMINISM = Rule(
    "StateMachineDeterminism",
    "All nodes that have applied the metadata up to the same offset have the same state.",
    "KIP-631",
    modes=WITH_QUORUM,
    layer=Layer.METADATA,
)
LOG_MATCHING = Rule(
    "MetadataLogMatching",
    "A node applies only committed metadata, once and in order.",
    "KIP-631",
    modes=WITH_QUORUM,
    layer=Layer.METADATA,
)


class MetadataConsistency(BaseChecker):
    """Checks that all nodes apply the same committed metadata in the same order, and get the same image.

    Takes constant time for each event.
    """

    name = "metadata-consistency"
    claim = ClaimKind.METADATA_CONSISTENCY
    rules = (DETERMINISM, LOG_MATCHING)
    due = MappingProxyType({LOG_MATCHING: ev.MetadataApplied})
    views = (View.QUORUM,)
    needs = frozenset({"metadata-applied"})

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        self._sees_commits = header.offers("raft-high-watermark")
        #: The highest high watermark of a leader of the quorum.
        self._committed: ev.RaftHighWatermark | None = None
        #: end offset -> the report of the first node that applied it
        self._first_reports: dict[int, ev.MetadataApplied] = {}
        #: (node, role) -> what it has last applied in this incarnation
        self._positions: dict[tuple[int, str], ev.MetadataApplied] = {}

    @handles()
    def _on_high_watermark(self, event: ev.RaftHighWatermark) -> None:
        is_higher = self._committed is None or event.high_watermark > self._committed.high_watermark
        if event.state == "leader" and is_higher:
            self._committed = event

    @handles()
    def _on_started(self, event: ev.NodeStarted) -> None:
        for role in ("controller", "broker"):
            self._positions.pop((event.node, role), None)

    @handles()
    def _on_applied(self, event: ev.MetadataApplied) -> None:
        self.compared(LOG_MATCHING)
        first = self._first_reports.setdefault(event.end_offset, event)
        if first is not event:
            self._check_image(event, first)
            self._check_batch(event, first)
        self._check_order(event)
        if self._sees_commits:
            self._check_committed(event)

    def _check_image(self, event: ev.MetadataApplied, first: ev.MetadataApplied) -> None:
        self.compared(DETERMINISM)
        if event.digest != first.digest:
            self.report(
                DETERMINISM,
                f"At {seconds(event.time_us)} {_applier(event)} had applied the metadata up to offset "
                f"{event.end_offset}, but its image differs from that of {_applier(first)} "
                f"there (event {first.index}). The same records must give the same state.",
                event,
                (first.index,),
            )

    def _check_batch(self, event: ev.MetadataApplied, first: ev.MetadataApplied) -> None:
        if event.leader_epoch != first.leader_epoch:
            self.report(
                LOG_MATCHING,
                f"At {seconds(event.time_us)} {_applier(event)} applied a batch of epoch {event.leader_epoch} that "
                f"ends at offset {event.end_offset}. But {_applier(first)} applied a batch of epoch "
                f"{first.leader_epoch} there (event {first.index}). Committed batches must be the same on all nodes.",
                event,
                (first.index,),
            )

    def _check_order(self, event: ev.MetadataApplied) -> None:
        end = event.end_offset
        position = (event.node, event.role)
        before = self._positions.get(position)
        if before is not None and end <= before.end_offset:
            self.report(
                LOG_MATCHING,
                f"At {seconds(event.time_us)} {_applier(event)} applied the metadata up to offset {end}, after it had "
                f"reached offset {before.end_offset} (event {before.index}). Records must be applied once and "
                "in order.",
                event,
                (before.index,),
            )
        self._positions[position] = event

    def _check_committed(self, event: ev.MetadataApplied) -> None:
        committed_end = 0 if self._committed is None else self._committed.high_watermark
        if event.end_offset > committed_end:
            self.report(
                LOG_MATCHING,
                f"At {seconds(event.time_us)} {_applier(event)} applied the metadata up to offset {event.end_offset}, "
                f"but no leader of the quorum had committed more than {committed_end}. A node must apply only "
                "committed records.",
                event,
                against=self._committed,
            )


def _applier(event: ev.MetadataApplied) -> str:
    return f"the {event.role} of node {event.node}"
