"""Rules about committed records: no later leader is without one, and no acknowledged one is gone in the end.

*LeaderCompleteness.* A leader begins its epoch with every committed record of earlier epochs. Example: "p1-7" at offset
9 is below the high watermark of leader 1 of epoch 3, ISR {1, 2}. Broker 2 begins epoch 4 with a log that ends at 9.

*NoCommittedRecordLostGlobally.* When a leader begins without a committed record, some replica still holds it.

*NoAckedRecordLost.* A record whose produce with acks=all was answered ok is, at the end, in the newest leader's log at
its offset, and a final read that reaches that offset shows it there. A final read that stops short proves nothing, for
a new leader's high watermark may trail; the leader's log decides then.

*TopicLastsUntilDeleted.* A topic is removed only if somebody has asked for that, in KRaft mode. Example: a broker sends
a deletion again after a time-out. The first copy lies unread until "orders" was deleted and created anew, and deletes
the new one.

What excuses a loss is decided in `excuses`. A setting that permits it is the finding, and is named. Records of a topic
that was removed are owed only if nobody asked for the deletion: an operation not answered `fail` that named the topic
while this topic id bore the name.
"""

from collections.abc import Iterable
from typing import Any

from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.rule import (
    INTACT_RECORDS,
    KRAFT,
    Rule,
)
from fencepost.checkers.kafka.checker import BaseChecker
from fencepost.checkers.state.ledger import Ledger, Loss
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
    """Checks the rules above. It is the first to feed the ledger, and reports the losses that the ledger judged."""

    name = "committed-records"
    rules = (COMPLETENESS, NOWHERE, ACKED, LASTS)
    needs = frozenset({"log-append", "log-truncate", "leader-start", "high-watermark", "metadata-applied"})
    consumes = Ledger.CONSUMES | {"final-read"}

    def __init__(self, header: dict[str, Any], state: SharedState) -> None:
        super().__init__(header, state)
        self._last: Event | None = None
        self._reported: dict[tuple[str, int, str], None] = {}
        #: topics that were removed though nobody had asked for it, by their ids; not judged with ZooKeeper, where a new
        #: controller finishes a deletion by its name
        self._unasked: dict[str, None] | None = {} if header.get("mode") in LASTS.modes else None

    def feed(self, event: Event) -> None:
        self._last = event
        if self.state.ledger.losses:
            for loss in self.state.ledger.drain():
                self._report(loss)
        if event.f == "final-read" and event.type == OK:
            self._final_read(event)

    def finish(self) -> Result:
        """Judge what is left: acknowledged records that the newest leaders do not hold, and deleted topics."""
        if self._last is not None and self.is_applicable:
            self.state.ledger.settle_all(self._last)
            for loss in self.state.ledger.drain():
                self._report(loss)
            for partition in self.state.ledger.partitions.values():
                self._finish_partition(partition, self._last)
        return super().finish()

    # --- losses that the ledger judged ----------------------------------------------------------------------------

    def _report(self, loss: Loss) -> None:
        start, partition = loss.start, loss.partition
        words = (
            f"broker {start.node} began to lead {partition.key} in epoch {start.epoch} at "
            f"{seconds(start.event.time_us)} without {_some(map(repr, loss.entries))}, committed under earlier epochs")
        others = (start.event.index, *loss.committed_by)
        self.report(COMPLETENESS, words, loss.event, others, start.node, partition.key, cause=loss.cause)
        if loss.nowhere and not self.state.policy.tolerates(loss.cause):
            self.report(NOWHERE, f"{words}; no replica holds {_some(map(repr, loss.nowhere))} any more", loss.event,
                        others, start.node, partition.key, cause=loss.cause)

    # --- the end --------------------------------------------------------------------------------------------------

    def _final_read(self, event: Event) -> None:
        value = event.value
        partition = self.state.ledger.partitions.get(identity(event.key or "", value.get("topic_id") or ""))
        if partition is None or not value.get("records"):
            return
        shown = dict(value["records"])
        end, start = max(shown), value.get("log_start_offset") or 0
        for acknowledged in partition.acknowledged.values():
            offset = acknowledged.offset
            if start <= offset <= end and shown.get(offset) != acknowledged.record:
                seen = f"{shown[offset]} is there" if offset in shown else "there is nothing at that offset"
                self._lost(partition, acknowledged, event, f"the final read of {event.key} reached offset {end}, but "
                           f"{seen}")

    def _finish_partition(self, partition: PartitionLedger, event: Event) -> None:
        removal = self.state.metadata.removed.get(partition.topic_id)
        if removal is not None:
            created = self.state.metadata.created.get(partition.topic_id, 0)
            asked = self.state.ledger.requests.deletion(partition.topic, partition.topic_id, created, removal)
            if asked is None and self._unasked is not None and partition.topic_id not in self._unasked:
                self._unasked[partition.topic_id] = None
                self.report(LASTS, f"topic {partition.topic} ({partition.topic_id}) was removed at "
                             f"{seconds(removal.time_us)}, although nobody had asked for the deletion of this topic",
                             event, (created, removal.event), None, partition.topic)
            if asked is None and partition.acknowledged:
                first = next(iter(partition.acknowledged.values()))
                self.report(ACKED, f"topic {partition.topic} ({partition.topic_id}) was removed at "
                             f"{seconds(removal.time_us)} with {len(partition.acknowledged)} acknowledged "
                             f"{'record' if len(partition.acknowledged) == 1 else 'records'} of "
                             f"{partition.key}, although nobody asked for its deletion", event,
                             (first.event.index, removal.event), None, partition.key)
            return
        newest = partition.newest
        for acknowledged in partition.acknowledged.values() if newest is not None else ():
            assert newest is not None
            entry = acknowledged.entry
            if entry is None:
                log = partition.replica(newest.node).entries
                offset = acknowledged.offset
                if offset >= len(log) or log[offset].record != acknowledged.record:
                    self._lost(partition, acknowledged, event, "the log of the leader that answered did not hold it")
            elif newest.follows(entry) and not newest.holds(entry) and not partition.replica(newest.node).holds(entry):
                self._lost(partition, acknowledged, event, f"broker {newest.node}, the newest leader, began epoch "
                           f"{newest.epoch} at {seconds(newest.event.time_us)} without it", newest.event.index)

    def _lost(
        self, partition: PartitionLedger, acknowledged: Acknowledgement, event: Event, words: str, *others: int
    ) -> None:
        """An acknowledged record is gone: an excused loss is listed already, any other is a violation."""
        key = (partition.name, acknowledged.offset, acknowledged.record)
        if key in self._reported:
            return
        self._reported[key] = None
        loss = None if acknowledged.entry is None else partition.forgiveness(acknowledged.entry)
        if loss is not None and loss.excused:
            return
        why = f". {loss.words}" if loss is not None and loss.words else ""
        lost_by = () if loss is None else (loss.start.event.index,)
        self.report(
            ACKED, f"{acknowledged.record}, acknowledged with acks=all at offset {acknowledged.offset} of "
            f"{partition.key} in epoch {acknowledged.epoch} at {seconds(acknowledged.event.time_us)}, is gone: "
            f"{words}{why}", event, (acknowledged.event.index, *lost_by, *others), None, partition.key)


def _some(things: Iterable[str]) -> str:
    """The first few of several things, in words."""
    listed = list(things)
    if len(listed) <= 3:
        return ", ".join(listed)
    return f"{', '.join(listed[:3])} and {len(listed) - 3} more"
