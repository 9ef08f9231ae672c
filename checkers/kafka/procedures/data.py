"""Checks that the cluster has all its data after a procedure: its topics, records and committed offsets.

*ProcedureKeepsData.* Example: a second migration finds /migration of the first, skips the copy, and deletes all topics.
A loss by Kafka's design is expected only if a generated fault destroyed the data, and no step or fault of yours did.
"""

from collections.abc import Sequence
from functools import cached_property
from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind, Count
from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import Rule
from fencepost.checkers.kafka.procedures.base_checker import SOURCE, ProcedureChecker
from fencepost.checkers.policy.causes import NO_CAUSE, Cause
from fencepost.checkers.state.ledger import RecordLoss
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import OK, Event
from fencepost.histories.group_partitions import OFFSETS_TOPIC
from fencepost.histories.header import Header
from fencepost.histories.partition_names import key_of, topic_of
from fencepost.histories.text.plurals import count

KEEPS_DATA = Rule(
    "ProcedureKeepsData", "After a procedure, each created topic and each acknowledged record is there.", SOURCE
)
KEEPS_OFFSETS = Rule("ProcedureKeepsOffsets", "After a procedure, each committed offset is there.", SOURCE)


class ProcedureData(ProcedureChecker):
    """Compares acknowledgements with the final reads. Nothing in a procedure's workload deletes or overwrites data."""

    name = "procedure-data"
    rules = (KEEPS_DATA, KEEPS_OFFSETS)
    claim = ClaimKind.ACKNOWLEDGED_RECORDS
    other_claims = MappingProxyType({KEEPS_OFFSETS: ClaimKind.COMMITTED_OFFSETS})

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        self._writes: dict[str, list[ev.Produce]] = {}
        self._commits: list[ev.CommitOffsets] = []
        self._reads: dict[str, ev.FinalRead] = {}
        self._offsets: ev.FinalOffsets | None = None

    @handles(OK)
    def _on_write(self, event: ev.Produce) -> None:
        self._writes.setdefault(event.key, []).append(event)

    @handles(OK)
    def _on_commit(self, event: ev.CommitOffsets) -> None:
        if event.offsets:
            self._commits.append(event)

    @handles(OK)
    def _on_read(self, event: ev.FinalRead) -> None:
        self._reads[event.key] = event

    @handles(OK)
    def _on_offsets(self, event: ev.FinalOffsets) -> None:
        self._offsets = event

    def finish(self) -> Result:
        # Later steps may bring data back, so a procedure that was cut short shows no loss.
        if self.end is None or not self.steps or (self.end.done < len(self.header.steps) and not self.end.obstacle):
            self.claim_of(KEEPS_DATA).count(Count.NOT_READ, sum(map(len, self._writes.values())))
            self.claim_of(KEEPS_OFFSETS).count(Count.NOT_READ, len(self._commits))
            return super().finish()
        gone = self._check_topics()
        for key, writes in self._writes.items():
            if topic_of(key) in gone:
                self.claim_of(KEEPS_DATA).count(Count.LOST, len(writes))
            elif key in self._reads:
                self._check_records(self._reads[key], writes)
            elif not self.has_gaps:
                self.gap(f"{key} could not be read at the end")
        if self._offsets is not None:
            self._check_offsets(self._offsets, gone)
        return super().finish()

    def _check_topics(self) -> list[str]:
        """Report and return the topics that were created, but are missing from the cluster's metadata at the end."""
        known = [health for health in self.healths if health.topics is not None]
        if not known:
            return []
        self.compared(KEEPS_DATA, len(self.created))
        is_current = known[-1] is self.healths[-1]
        gone = [
            topic
            for topic, creation in self.created.items()
            if topic not in (known[-1].topics or ()) and (is_current or creation.index < known[-1].index)
        ]
        if gone:
            last_seen = max(
                [self.created[gone[0]].index, *(health.index for health in known if gone[0] in (health.topics or ()))]
            )
            began = next((health for health in known if health.index > last_seen), self.created[gone[0]])
            message = (
                f"Data is lost at {self.step_words(began)}: the metadata no longer has {count(len(gone), 'topic')}"
            )
            self.blame(KEEPS_DATA, f"{message}, first {gone[0]}", began)
        return gone

    def _check_records(self, read: ev.FinalRead, writes: Sequence[ev.Produce]) -> None:
        """Check that a partition's final read has every acknowledged record.

        Each write has one record.
        """
        claim, present = self.claim_of(KEEPS_DATA), {record for _, record in read.records}
        missing = [write for write in writes if write.records[0] not in present]
        self.compared(KEEPS_DATA, len(writes))
        claim.count(Count.READ_BACK, len(writes) - len(missing))
        # A new leader's high watermark may lag, so only a later record proves that the read has passed a write.
        passed = max((write.index for write in writes if write.records[0] in present), default=-1)
        if missing and missing[0].index > passed:
            self.gap(f"the final read of {read.key} lacks its last records, which may be lost or not yet readable")
            return
        by_cause: dict[Cause, list[ev.Produce]] = {}
        for write in (write for write in missing if write.index < passed):
            losses = [loss for loss in self._losses if any(entry.record == write.records[0] for entry in loss.entries)]
            by_cause.setdefault(self._cause(losses), []).append(write)
        for cause, lost in by_cause.items():
            what = f"{read.key} lacks {count(len(lost), 'acknowledged record')}"
            self._report_loss(KEEPS_DATA, what, read.key, lost, cause)

    def _check_offsets(self, read: ev.FinalOffsets, gone_topics: Sequence[str]) -> None:
        claim = self.claim_of(KEEPS_OFFSETS)
        by_cause: dict[Cause, list[Event]] = {}
        for commit in self._commits:
            self.compared(KEEPS_OFFSETS)
            if (commit.offsets or {}).items() <= read.offsets.items():
                claim.count(Count.READ_BACK)
            elif any(topic_of(key) in gone_topics for key in commit.offsets or ()):
                claim.count(Count.LOST)
            elif read.time_us - commit.time_us >= self.header.timing["offsets_retention_us"]:
                claim.count(Count.EXPIRED)
            else:
                losses = [
                    loss
                    for loss in self._losses
                    if loss.partition.topic == OFFSETS_TOPIC and loss.start.event.index > commit.index
                ]
                by_cause.setdefault(self._cause(losses), []).append(commit)
        for cause, lost in by_cause.items():
            what = f"the group {read.key} lacks {count(len(lost), 'committed offset')}"
            self._report_loss(KEEPS_OFFSETS, what, OFFSETS_TOPIC, lost, cause)

    def _report_loss(self, rule: Rule, what: str, log: str, lost: Sequence[Event], cause: Cause) -> None:
        """Report lost data, and name the step of the procedure in which it was lost.

        That is the step in which a disk last lost data of this log. If no disk did, it is the step in which a leader
        started without the data, or else that of the last lost write.
        """
        starts = [
            loss.start.event
            for loss in self._losses
            if loss.partition.key.startswith(log) and loss.start.event.index > lost[0].index
        ]
        deletions = [
            event
            for event in self.state.timeline.all(ev.DiskLost)
            if key_of(event.key).startswith(log)
            and event.index > lost[0].index
            and (not starts or event.index < starts[0].index)
        ]
        began = [lost[-1], *starts[:1], *deletions][-1]
        reason = self.blame(rule, f"Data is lost at {self.step_words(began)}: {what}", began, cause)
        self.claim_of(rule).count(Count.LOST if reason is None else Count.EXPECTED_LOSSES, len(lost))

    @cached_property
    def _losses(self) -> list[RecordLoss]:
        assert self.end is not None
        self.state.ledger.settle_all(self.end)
        return self.state.ledger.drain()

    def _cause(self, losses: Sequence[RecordLoss]) -> Cause:
        """Return the cause that can make these losses a loss by design, or `NO_CAUSE`.

        Each must go back to disk data that a randomly generated fault has destroyed. Data that the user's own steps or
        faults have destroyed explains no loss.
        """
        timeline = self.state.timeline
        generated = {
            (node, fault.time_us)
            for fault in timeline.all(ev.Injected)
            if fault.error is None and not fault.asked
            for node in fault.nodes
        }
        for loss in losses:
            destroyed = [event for event in timeline.all(ev.DiskLost) if event.index in loss.cause.events]
            if not destroyed or any((event.node, event.time_us) not in generated for event in destroyed):
                return NO_CAUSE
        return losses[0].cause if losses else NO_CAUSE
