"""Checks that committed records are not lost.

The losses are found by the ledger. It compares the log with which each leader starts with the committed records, and
queues a `RecordLoss` with its cause. This checker reports those, and at the end matches each removed topic with a
request.

*LeaderCompleteness.* Example: "p1-7" at offset 9 is below the high watermark of broker 1 in epoch 3, with the ISR {1,
2}. Broker 2 starts epoch 4 with a log that ends at 9.

*NoCommittedRecordLostGlobally.* Example: as for LeaderCompleteness, and broker 1 has lost its disk meanwhile.

*TopicLastsUntilDeleted.* Example: a broker sends a deletion again after a timeout. The first copy is delayed until
"orders" has been deleted and recreated, and it deletes the new topic.

*LeaderCompleteness.* The records of a deleted topic may be lost only if a client requested the deletion. If a setting
permits a loss, the violation names the setting.

*TopicLastsUntilDeleted.* The request must not have failed, and must have named the topic while it had this topic id. An
indeterminate request may arrive at any later time. ZooKeeper deletes by name, so if a deletion may have left its mark
in /admin/delete_topics, the removal of the next topic of that name is counted as not checked.

*TopicLastsUntilDeleted.* If a client's retry has succeeded, each of its unanswered attempts can still delete one later
topic of that name. That is a loss by design. An indeterminate request also deletes only one topic for
each attempt of its client or of a broker.

`state.loss_causes` finds the cause of any other loss.
"""

from collections.abc import Iterable
from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.findings import Offsets, Result
from fencepost.checkers.core.rule import INTACT_RECORDS, MESSAGES_AND_FILES, Layer, Rule
from fencepost.checkers.kafka.checker import BaseChecker
from fencepost.checkers.policy.causes import NO_CAUSE, UNANSWERED_ATTEMPT, Cause
from fencepost.checkers.state import exemptions
from fencepost.checkers.state.ledger import Ledger, RecordLoss
from fencepost.checkers.state.partition_ledger import PartitionLedger
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.header import Header
from fencepost.histories.text.durations import seconds
from fencepost.histories.vocabulary import MetadataApplied

COMPLETENESS = Rule(
    "LeaderCompleteness",
    "A new leader of a partition has every record that was committed in earlier epochs.",
    "TLA+",
    assumes=INTACT_RECORDS,
    layer=Layer.REPLICATION,
    refutes=(ClaimKind.ACKNOWLEDGED_RECORDS,),
    evidence=MESSAGES_AND_FILES,
)
NOWHERE = Rule(
    "NoCommittedRecordLostGlobally",
    "If a new leader lacks a committed record, at least one replica still has it.",
    "TLA+",
    assumes=INTACT_RECORDS,
    layer=Layer.REPLICATION,
    refutes=(ClaimKind.ACKNOWLEDGED_RECORDS,),
    evidence=MESSAGES_AND_FILES,
)
LASTS = Rule(
    "TopicLastsUntilDeleted",
    "A topic is removed only if a client requested the deletion of that topic.",
    "KIP-516",
    assumes=INTACT_RECORDS,
    layer=Layer.REPLICATION,
    refutes=(ClaimKind.METADATA_CONSISTENCY,),
    evidence=MESSAGES_AND_FILES,
)


class CommittedRecords(BaseChecker):
    """Reports the losses that the ledger has found, and checks the final state."""

    name = "committed-records"
    claim = ClaimKind.REPLICATED_LOGS
    rules = (COMPLETENESS, NOWHERE, LASTS)
    due = MappingProxyType({NOWHERE: ev.LeaderStart, COMPLETENESS: ev.LeaderStart})
    is_local = True
    needs = frozenset({"log-append", "log-truncate", "leader-start", "high-watermark", "metadata-applied"})
    consumes = Ledger.consumes

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        self._last: Event | None = None

    def feed(self, event: Event) -> None:
        self._last = event
        if self.state.ledger.losses:
            for loss in self.state.ledger.drain():
                self._report(loss)

    def finish(self) -> Result:
        """Check the remaining losses and the removed topics."""
        if self._last is not None and self.is_applicable:
            self.state.ledger.settle_all(self._last)
            for loss in self.state.ledger.drain():
                self._report(loss)
            for partition in self.state.ledger.partitions.values():
                self.compared(COMPLETENESS, len(partition.starts))
                self.compared(NOWHERE, len(partition.starts))
                self._check_removal(partition)
        return super().finish()

    def _report(self, loss: RecordLoss) -> None:
        start, partition = loss.start, loss.partition
        message = (
            f"Broker {start.node} became the leader of {partition.key} in epoch {start.epoch} at "
            f"{seconds(start.event.time_us)} without these committed records: {_first_few(map(repr, loss.entries))}"
        )
        others = (start.event.index, *loss.committed_by)
        lost = [entry.offset for entry in loss.entries]
        offsets = Offsets(min(lost), max(lost), max(entry.epoch for entry in loss.entries))
        self.report(
            COMPLETENESS, message, loss.event, others, start.node, partition.key, cause=loss.cause, offsets=offsets
        )
        if loss.nowhere and not self.state.policy.tolerates(loss.cause):
            self.report(
                NOWHERE,
                f"{message}. No replica has {_first_few(map(repr, loss.nowhere))} any more",
                loss.event,
                others,
                start.node,
                partition.key,
                cause=loss.cause,
            )

    def _check_removal(self, partition: PartitionLedger) -> None:
        removal = self.state.metadata.removed.get(partition.topic_id)
        if removal is None or not self.is_new(partition.topic_id):
            return
        self.compared(LASTS)
        created = self.state.metadata.created.get(partition.topic_id, 0)
        requests = self.state.requests
        request = requests.deletion(partition.topic, partition.topic_id, created, removal)
        applied = self.state.timeline.last(removal.event + 1, MetadataApplied)
        assert applied is not None
        # A leftover is an unanswered attempt of a request whose retry has already succeeded.
        if (request is not None and not request.is_leftover) or _is_handover(applied):
            return
        earlier = [deletion for deletion in requests.deletions(partition.topic) if deletion.invoked < removal.event]
        marks = exemptions.deletion_mark(self.state, partition.topic, partition.topic_id)
        if request is None and self.is_exempt(LASTS, marks, applied, partition.topic):
            return
        message = (
            f"Topic {partition.topic} ({partition.topic_id}) was removed at {seconds(removal.time_us)}, "
            "but no client had requested its deletion"
        )
        cause = NO_CAUSE
        if request is not None:
            why = f"An attempt of the request at {seconds(request.invoked_us)}, for an earlier topic, had no response"
            cause = Cause(UNANSWERED_ATTEMPT, why, (request.invoked,))
        elif earlier:
            why = f"The last request, at {seconds(earlier[-1].invoked_us)}, was for an earlier topic of that name"
            cause = Cause(None, why, (earlier[-1].invoked,))
        self.report(LASTS, message, applied, (created,), key=partition.topic, cause=cause)


def _is_handover(applied: MetadataApplied) -> bool:
    """Whether the batch is a handover or a rollback. `MetadataArrivesWhole` and `RolledBackWhole` check its topics."""
    return any(kind == "ZkMigrationStateRecord" for _, kind, _ in applied.records)


def _first_few(things: Iterable[str]) -> str:
    """List the first three items, and count the rest."""
    listed = list(things)
    if len(listed) <= 3:
        return ", ".join(listed)
    return f"{', '.join(listed[:3])} and {len(listed) - 3} more"
