"""Checks that committed and acknowledged records are not lost.

*LeaderCompleteness*, *NoCommittedRecordLostGlobally.* Example: "p1-7" at offset 9 is below the high watermark of broker
1 in epoch 3, with the ISR {1, 2}. Broker 2 starts epoch 4 with a log that ends at 9. The second rule is also violated
if no other replica has the record any more.

*NoAckedRecordLost.* Each record acknowledged with acks=all must be at its offset in the newest leader's log, and in a
final read that reaches that offset. A final read that ends earlier proves nothing, because a new leader's high
watermark may lag.

*TopicLastsUntilDeleted.* Example: a broker sends a deletion again after a timeout. The first copy is delayed until
"orders" has been deleted and recreated, and it deletes the new topic.

The records of a removed topic are not required if a client requested the deletion. That request must not have failed,
and must have named the topic while it had this topic id. `state.loss_causes` finds the cause of any other loss. If a
setting permits the loss, the violation names the setting.
"""

from collections.abc import Iterable
from typing import Any

from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.observations import FinalRead, is_read_committed
from fencepost.checkers.core.rule import INTACT_RECORDS, KRAFT, Rule
from fencepost.checkers.kafka.checker import BaseChecker
from fencepost.checkers.state.ledger import Ledger, RecordLoss
from fencepost.checkers.state.metadata_view import identity
from fencepost.checkers.state.partition_ledger import Acknowledgement, PartitionLedger
from fencepost.checkers.state.shared import SharedState
from fencepost.histories.durations import seconds
from fencepost.histories.event import OK, Event

COMPLETENESS = Rule(
    "LeaderCompleteness", "A new leader of a partition has every record that was committed in earlier epochs.",
    "TLA+", assumes=INTACT_RECORDS)
NOWHERE = Rule(
    "NoCommittedRecordLostGlobally", "If a new leader lacks a committed record, at least one replica still has it.",
    "TLA+", assumes=INTACT_RECORDS)
ACKED = Rule(
    "NoAckedRecordLost", "At the end of the run, every acknowledged record is still in its partition.",
    "manual", assumes=INTACT_RECORDS)
LASTS = Rule(
    "TopicLastsUntilDeleted", "A topic is removed only if a client requested the deletion of that topic.",
    "KIP-516", modes=(KRAFT,), assumes=INTACT_RECORDS)



class CommittedRecords(BaseChecker):
    """Reports the losses that the ledger has found, and checks the final state."""

    name = "committed-records"
    rules = (COMPLETENESS, NOWHERE, ACKED, LASTS)
    needs = frozenset({"log-append", "log-truncate", "leader-start", "high-watermark", "metadata-applied"})
    consumes = Ledger.CONSUMES | {"final-read"}

    def __init__(self, header: dict[str, Any], state: SharedState) -> None:
        super().__init__(header, state)
        self._last: Event | None = None
        self._reported: dict[tuple[str, int, str], None] = {}
        #: The ids of the topics reported as removed without a request. None if ZooKeeper is used: there, a new
        #: controller finishes a deletion by topic name.
        self._removed_without_request: dict[str, None] | None = {} if header.get("mode") in LASTS.modes else None

    def feed(self, event: Event) -> None:
        self._last = event
        if self.state.ledger.losses:
            for loss in self.state.ledger.drain():
                self._report(loss)
        if event.f == "final-read" and event.type == OK:
            self._final_read(event)

    def finish(self) -> Result:
        """Check the remaining losses, the newest leaders' logs and the removed topics."""
        if self._last is not None and self.is_applicable:
            self.state.ledger.settle_all(self._last)
            for loss in self.state.ledger.drain():
                self._report(loss)
            for partition in self.state.ledger.partitions.values():
                self._finish_partition(partition, self._last)
        return super().finish()

    # --- losses that the ledger found -----------------------------------------------------------------------------

    def _report(self, loss: RecordLoss) -> None:
        start, partition = loss.start, loss.partition
        message = (
            f"Broker {start.node} became the leader of {partition.key} in epoch {start.epoch} at "
            f"{seconds(start.event.time_us)} without these committed records: {_first_few(map(repr, loss.entries))}")
        others = (start.event.index, *loss.committed_by)
        self.report(COMPLETENESS, message, loss.event, others, start.node, partition.key, cause=loss.cause)
        if loss.nowhere and not self.state.policy.tolerates(loss.cause):
            self.report(NOWHERE, f"{message}. No replica has {_first_few(map(repr, loss.nowhere))} any more",
                        loss.event, others, start.node, partition.key, cause=loss.cause)

    # --- the final state ------------------------------------------------------------------------------------------

    def _final_read(self, event: Event) -> None:
        read = FinalRead(event)
        partition = self.state.ledger.partitions.get(identity(event.key or "", read.topic_id or ""))
        if partition is None or not read.records:
            return
        records = dict(read.records)
        end, start = max(records), read.log_start_offset or 0
        for acknowledged in partition.acknowledged.values():
            offset = acknowledged.offset
            appended = self.state.transaction_logs.appended.get(acknowledged.entry) if acknowledged.entry else None
            if appended is not None and (appended.verdict is not None or is_read_committed(event)):
                continue  # No read returns a marker, and the rules of transactions cover read_committed.
            if start <= offset <= end and records.get(offset) != acknowledged.record:
                found = records.get(offset, "no record")
                self._lost(partition, acknowledged, event,
                           f"The final read of {event.key} reached offset {end}, and found {found} at offset {offset}")

    def _finish_partition(self, partition: PartitionLedger, event: Event) -> None:
        removal = self.state.metadata.removed.get(partition.topic_id)
        if removal is not None:
            created = self.state.metadata.created.get(partition.topic_id, 0)
            request = self.state.ledger.requests.deletion(partition.topic, partition.topic_id, created, removal)
            reported = self._removed_without_request
            if request is None and reported is not None and partition.topic_id not in reported:
                reported[partition.topic_id] = None
                self.report(
                    LASTS, f"Topic {partition.topic} ({partition.topic_id}) was removed at {seconds(removal.time_us)}, "
                    "but no client had requested its deletion", event, (created, removal.event), None, partition.topic)
            if request is None and partition.acknowledged:
                first = next(iter(partition.acknowledged.values()))
                self.report(
                    ACKED, f"Topic {partition.topic} ({partition.topic_id}) was removed at {seconds(removal.time_us)} "
                    f"with {len(partition.acknowledged)} acknowledged "
                    f"{'record' if len(partition.acknowledged) == 1 else 'records'} in {partition.key}, but no client "
                    "had requested its deletion", event, (first.event.index, removal.event), None, partition.key)
            return
        newest = partition.newest
        for acknowledged in partition.acknowledged.values() if newest is not None else ():
            assert newest is not None
            entry = acknowledged.entry
            if entry is None:
                log = partition.replica(newest.node).entries
                offset = acknowledged.offset
                if offset >= len(log) or log[offset].record != acknowledged.record:
                    self._lost(partition, acknowledged, event, "The leader that acknowledged it did not have it")
            elif newest.follows(entry) and not newest.holds(entry) and not partition.replica(newest.node).holds(entry):
                self._lost(partition, acknowledged, event, f"Broker {newest.node}, the newest leader, started epoch "
                           f"{newest.epoch} at {seconds(newest.event.time_us)} without it", newest.event.index)

    def _lost(
        self, partition: PartitionLedger, acknowledged: Acknowledgement, event: Event, evidence: str, *others: int
    ) -> None:
        """Report a lost acknowledged record once. An expected loss is skipped, because it is already listed."""
        key = (partition.name, acknowledged.offset, acknowledged.record)
        if key in self._reported:
            return
        self._reported[key] = None
        loss = None if acknowledged.entry is None else partition.loss_of(acknowledged.entry)
        if loss is not None and loss.excused:
            return
        why = f". {loss.explanation}" if loss is not None and loss.explanation else ""
        lost_by = () if loss is None else (loss.start.event.index,)
        self.report(
            ACKED, f"Record {acknowledged.record} is lost. It was acknowledged with acks=all at offset "
            f"{acknowledged.offset} of {partition.key} in epoch {acknowledged.epoch} at "
            f"{seconds(acknowledged.event.time_us)}. {evidence}{why}", event,
            (acknowledged.event.index, *lost_by, *others), None, partition.key)


def _first_few(things: Iterable[str]) -> str:
    """List the first three items, and count the rest."""
    listed = list(things)
    if len(listed) <= 3:
        return ", ".join(listed)
    return f"{', '.join(listed[:3])} and {len(listed) - 3} more"
