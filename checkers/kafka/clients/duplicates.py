"""Checks the rule *duplicate* for producers with `enable.idempotence=false` and `retries` above 0.

Such a producer sends a batch again after a lost response or a retriable error, and the leader cannot know that it
already has the batch. Example: broker 1 appends "p1-7" at offset 9 of orders-0 and the connection breaks. The retry is
appended at offset 10.

Kafka documents this as at-least-once delivery. So each such record is an expected outcome with the reason
`duplicate-without-idempotence`, and a violation with `--no-excuses`. Only committed copies count.
"""

from typing import Any

from fencepost.checkers.core.findings import KEPT_PER_RULE, Result
from fencepost.checkers.core.observations import ProduceRequest
from fencepost.checkers.kafka.checker import BaseChecker
from fencepost.checkers.kafka.clients.logs import DUPLICATE
from fencepost.checkers.policy import causes
from fencepost.checkers.policy.causes import Cause
from fencepost.checkers.state.partition_ledger import PartitionLedger
from fencepost.checkers.state.replica_logs import LogEntry
from fencepost.checkers.state.shared import SharedState
from fencepost.histories.event import INVOKE, Event


class Duplicates(BaseChecker):
    """Checks at the end of the history. Reports one finding for each duplicated record."""

    name = "duplicates"
    rules = (DUPLICATE,)
    needs = frozenset({"log-append", "leader-start", "high-watermark", "metadata-applied"})
    consumes = frozenset({"produce"})

    def __init__(self, header: dict[str, Any], state: SharedState) -> None:
        super().__init__(header, state)
        #: record of a producer that retries without idempotence -> its invocation
        self._sent: dict[str, Event] = {}

    @classmethod
    def is_wanted(cls, header: dict[str, Any]) -> bool:
        return bool(header.get("retries_without_idempotence"))

    def feed(self, event: Event) -> None:
        if event.type == INVOKE and (request := ProduceRequest(event)).retries:
            self._sent.update(dict.fromkeys(request.records, event))

    def finish(self) -> Result:
        """Report each record that is committed at several offsets."""
        found = [(partition, copies) for partition in self.state.ledger.partitions.values()
                 for copies in self._copies(partition) if len(copies) > 1]
        for partition, copies in found:
            self._report(partition, copies)
        if len(found) > KEPT_PER_RULE:
            self.notes.append(f"{len(found)} records were written more than once; the first {KEPT_PER_RULE} are listed")
        return super().finish()

    def _copies(self, partition: PartitionLedger) -> list[list[LogEntry]]:
        copies: dict[str, list[LogEntry]] = {}
        for entry in () if partition.forked else partition.committed:
            if entry.record in self._sent:
                copies.setdefault(entry.record, []).append(entry)
        return list(copies.values())

    def _report(self, partition: PartitionLedger, copies: list[LogEntry]) -> None:
        invocation = self._sent[copies[0].record]
        offsets = ", ".join(str(entry.offset) for entry in copies[:-1])
        message = (f"Record {copies[0].record} is duplicated at offsets {offsets} and {copies[-1].offset} of "
                   f"{partition.key}: its producer retried with enable.idempotence=false")
        commits = [index for index in map(partition.committed_by, copies) if index is not None]
        self.report(DUPLICATE, message, invocation, commits, cause=Cause(causes.RETRY_DUPLICATE))
