"""ProducerOrder: the records of an idempotent producer lie in a partition in the order in which it sent them (KIP-98).

Such a producer may have several batches in flight. When one of them is refused or its leader dies, no later one may be
written before it is there. Example: client 1 sends "p1-4", "p1-5" and "p1-6" to orders-0, a batch each; in the end
"p1-6" lies at offset 9 and "p1-4" at offset 11.

That each of them lies there once is the rule *duplicate* of `logs`. Where the outcome of a produce is unknown, the
client's next process is another producer: nothing is said about the order of the two. Nor is anything demanded of what
is not committed, or of a partition that is forked (see `PartitionLedger`).
"""

from typing import Any

from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.rule import (
    INTACT_RECORDS,
    Rule,
)
from fencepost.checkers.kafka.checker import BaseChecker
from fencepost.checkers.state.partition_ledger import PartitionLedger
from fencepost.checkers.state.replica_logs import Entry
from fencepost.checkers.state.shared import SharedState
from fencepost.histories.event import INVOKE, Event

RULE = Rule(
    "ProducerOrder", "The records of an idempotent producer are in a partition in the order in which it sent them.",
    "KIP-98", assumes=INTACT_RECORDS)



class ProducerOrder(BaseChecker):
    """Checks the rule at the end of the history, partition by partition."""

    name = "producer-order"
    rules = (RULE,)
    needs = frozenset({"log-append", "leader-start", "high-watermark", "metadata-applied"})
    consumes = frozenset({"produce"})

    def __init__(self, header: dict[str, Any], state: SharedState) -> None:
        super().__init__(header, state)
        #: record of an idempotent producer -> the invocation that sent it, and its place in that
        self._sent: dict[str, tuple[Event, int]] = {}
        self._last: Event | None = None

    def feed(self, event: Event) -> None:
        self._last = event
        if event.type == INVOKE and event.value.get("idempotent"):
            self._sent.update((record, (event, place)) for place, record in enumerate(event.value["records"]))

    def finish(self) -> Result:
        """Judge what is committed."""
        if self._last is not None and self.is_applicable:
            for partition in self.state.ledger.partitions.values():
                if not partition.forked:
                    self._judge(partition, self._last)
        return super().finish()

    def _judge(self, partition: PartitionLedger, end: Event) -> None:
        seen: dict[str, None] = {}
        #: process -> what it sent last of all that lies before
        newest: dict[int | None, Entry] = {}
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
                RULE, f"{entry.record} lies at offset {entry.offset} of {partition.key}, behind {before.record} at "
                f"offset {before.offset}, which its idempotent producer (process {invocation.process}) sent later", end,
                [invocation.index, *(index for index in indexes if index is not None)], key=partition.key)

    def _order(self, entry: Entry) -> tuple[int, int]:
        invocation, place = self._sent[entry.record]
        return invocation.index, place
