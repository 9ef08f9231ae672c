"""Checks that the records of an idempotent producer keep their order.

Such a producer may have several batches in flight. If one is refused or its leader dies, no later batch may be written
before it. Example: client 1 sends "p1-4", "p1-5" and "p1-6" to orders-0 in three batches. In the end "p1-6" is at
offset 9 and "p1-4" at offset 11.

After an indeterminate produce, the client's next process is a new producer, and the two are not compared. Uncommitted
records and forked partitions (see `PartitionLedger`) are not checked. Duplicates are checked in `logs`.
"""

from typing import Any

from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.observations import ProduceRequest
from fencepost.checkers.core.rule import INTACT_RECORDS, Rule
from fencepost.checkers.kafka.checker import BaseChecker
from fencepost.checkers.state.partition_ledger import PartitionLedger
from fencepost.checkers.state.replica_logs import LogEntry
from fencepost.checkers.state.shared import SharedState
from fencepost.histories.event import INVOKE, Event

ORDER = Rule(
    "ProducerOrder", "The records of an idempotent producer are in a partition in the order in which it sent them.",
    "KIP-98", assumes=INTACT_RECORDS)



class ProducerOrder(BaseChecker):
    """Checks the committed records of each partition at the end of the history."""

    name = "producer-order"
    rules = (ORDER,)
    needs = frozenset({"log-append", "leader-start", "high-watermark", "metadata-applied"})
    consumes = frozenset({"produce"})

    def __init__(self, header: dict[str, Any], state: SharedState) -> None:
        super().__init__(header, state)
        #: record of an idempotent producer -> the invocation that sent it, and its position in that batch
        self._sent: dict[str, tuple[Event, int]] = {}
        self._last: Event | None = None

    def feed(self, event: Event) -> None:
        self._last = event
        if event.type == INVOKE and (request := ProduceRequest(event)).idempotent:
            self._sent.update((record, (event, place)) for place, record in enumerate(request.records))

    def finish(self) -> Result:
        if self._last is not None and self.is_applicable:
            for partition in self.state.ledger.partitions.values():
                if not partition.forked:
                    self._check(partition, self._last)
        return super().finish()

    def _check(self, partition: PartitionLedger, end: Event) -> None:
        seen: dict[str, None] = {}
        #: process -> the entry that it sent last, among the entries so far
        newest: dict[int | None, LogEntry] = {}
        for entry in partition.committed:
            if entry.record not in self._sent or entry.record in seen:
                continue
            seen[entry.record] = None
            invocation, place = self._sent[entry.record]
            before = newest.get(invocation.process)
            if before is None or self._order(before) < (invocation.index, place):
                newest[invocation.process] = entry
                continue
            indexes = (partition.committed_by(before), partition.committed_by(entry))
            self.report(
                ORDER, f"Record {entry.record} is at offset {entry.offset} of {partition.key}, after {before.record} "
                f"at offset {before.offset}. But the idempotent producer (process {invocation.process}) sent "
                f"{entry.record} first", end,
                [invocation.index, *(index for index in indexes if index is not None)], key=partition.key)

    def _order(self, entry: LogEntry) -> tuple[int, int]:
        invocation, place = self._sent[entry.record]
        return invocation.index, place
