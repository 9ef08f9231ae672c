"""Checks the results of all produces and reads of a partition against one append-only log.

*PartitionLogLinearizable.* A record must be at the offset that its acks=all acknowledgement or a poll gave. It must
come after every record that was acknowledged or read before its produce started. Example: "p1-7" is acknowledged at
offset 9. A produce of "p2-4" starts afterwards and is acknowledged at offset 8.

*int-poll-skip*, *int-nonmonotonic-poll.* Example: a poll returns offsets 3 and 5 of orders-0, but "p1-2" is at offset
4. Separate polls are not compared, because the group may rebalance between them.

*duplicate* is checked here for idempotent producers, and in `duplicates` for the others.

An empty poll, a failed poll, and a successful produce with acks=0 or acks=1 prove nothing. The cluster's log resolves
an indeterminate produce: its record was appended if it is committed. A note counts these records. Records whose loss is
already recorded are not required. The partitions of a deleted topic are checked with the records that they had. A
forked partition (see `PartitionLedger`) is no longer one log, and is not checked. Markers and the records of
transactions only take up their offsets here.
"""

from typing import Any

from fencepost.checkers.anomalies.logs import analyse
from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.observations import ProduceRequest, records_read
from fencepost.checkers.core.rule import INTACT_RECORDS, Rule
from fencepost.checkers.kafka.checker import BaseChecker
from fencepost.checkers.kafka.clients.log_operations import (
    Produce,
    acknowledged_offset,
    append_of,
    explain_failure,
    is_checked_elsewhere,
    poll_call,
    polls_in,
)
from fencepost.checkers.linearizability import Counterexample
from fencepost.checkers.linearizability.check import linearizable
from fencepost.checkers.linearizability.models import Log
from fencepost.checkers.linearizability.operation import Operation
from fencepost.checkers.state.partition_ledger import PartitionLedger
from fencepost.checkers.state.replica_logs import LogEntry
from fencepost.checkers.state.shared import SharedState
from fencepost.histories.event import INVOKE, OK, Event
from fencepost.histories.pairing import Call
from fencepost.histories.plurals import count

LINEARIZABLE = Rule(
    "PartitionLogLinearizable",
    "The acknowledged writes and the reads of a partition fit one append-only log, in real-time order.",
    "manual", assumes=INTACT_RECORDS)
POLL_SKIP = Rule(
    "int-poll-skip", "One poll skips no record between those that it returns.",
    "Jepsen's Kafka workload", assumes=INTACT_RECORDS)
POLL_ORDER = Rule(
    "int-nonmonotonic-poll", "One poll returns the records of a partition in the order of their offsets.",
    "Jepsen's Kafka workload", assumes=INTACT_RECORDS)
DUPLICATE = Rule(
    "duplicate", "A record that the application sent once is in the log at most once.",
    "KIP-98", assumes=INTACT_RECORDS)

#: The anomalies that are violations even if a group rebalances, by name.
ANOMALIES = {rule.name: rule for rule in (POLL_SKIP, POLL_ORDER, DUPLICATE)}
_LOG = Log()


class ClientLogs(BaseChecker):
    """Checks each partition at the end of the history."""

    name = "client-logs"
    rules = (LINEARIZABLE, POLL_SKIP, POLL_ORDER, DUPLICATE)
    needs = frozenset({"log-append", "leader-start", "high-watermark", "metadata-applied"})
    consumes = frozenset({"produce", "poll", "final-read", "txn"})

    def __init__(self, header: dict[str, Any], state: SharedState) -> None:
        super().__init__(header, state)
        self._open: dict[int, Event] = {}
        self._producing: dict[int, Produce] = {}
        #: record -> its produce; a client never sends a record id twice
        self._produces: dict[str, Produce] = {}
        #: (invocation, completion) of every read that returned something
        self._reads: list[tuple[Event, Event]] = []
        self._places: dict[tuple[str, int, str], PartitionLedger | None] = {}
        self._last: Event | None = None

    def feed(self, event: Event) -> None:
        self._last = event
        process = event.process
        if process is None:
            return
        if event.f == "produce":
            self._produce(process, event)
        elif event.type == INVOKE:
            self._open[process] = event
        else:
            invocation = self._open.pop(process, None)
            if invocation is not None and event.f == "txn":
                self._reads += polls_in(invocation, event)
            elif invocation is not None and event.type == OK and (event.value or {}).get("records"):
                self._reads.append((invocation, event))

    def _produce(self, process: int, event: Event) -> None:
        if event.type == INVOKE:
            produce = self._producing[process] = Produce(event)
            for record in ProduceRequest(event).records:
                self._produces[record] = produce
        elif process in self._producing:
            self._producing.pop(process).completion = event

    def finish(self) -> Result:
        if self._last is not None and self.is_applicable:
            first_reads, are_consecutive = self._first_reads()
            resolved = 0
            for partition in self.state.ledger.partitions.values():
                resolved += self._check_log(partition, first_reads.get(partition.name, {}), self._last)
            if resolved:
                self.notes.append(
                    f"the cluster's log has {count(resolved, 'record')} without an acks=all acknowledgement "
                    "(indeterminate, acks=0 or acks=1); such records count as appended")
            # Each of `ANOMALIES` needs a jump within a read, or a record that was read at two offsets.
            if not are_consecutive or any(
                len({record for _, record in reads}) < len(reads) for reads in first_reads.values()
            ):
                self._check_anomalies()
        return super().finish()

    # --- one log --------------------------------------------------------------------------------------------------

    def _first_reads(self) -> tuple[dict[str, dict[tuple[int, str], tuple[Event, Event]]], bool]:
        """Return partition -> (offset, record) -> the first read that returned it.

        Also return whether each read has consecutive offsets of one partition for each key, apart from lost records.
        """
        first_reads: dict[str, dict[tuple[int, str], tuple[Event, Event]]] = {}
        are_consecutive = True
        for read in self._reads:
            for key, records in records_read(read[1]).items():
                last, last_offset = None, 0
                for offset, record in records:
                    partition = self._places.get((key, offset, record))
                    if partition is None:
                        partition = self._place(key, offset, record)
                        if partition is None:
                            continue
                        first_reads.setdefault(partition.name, {})[offset, record] = read
                    if type(offset) is not int or (last and (partition is not last or offset != last_offset + 1)):
                        are_consecutive = False
                    last, last_offset = partition, offset
        return first_reads, are_consecutive

    def _place(self, key: str, offset: int, record: str) -> PartitionLedger | None:
        """Return the partition (of one topic id) that a record was read from, or None if the record is lost."""
        if (key, offset, record) not in self._places:
            self._places[key, offset, record] = self._find(key, offset, record)
        return self._places[key, offset, record]

    def _find(self, key: str, offset: int, record: str) -> PartitionLedger | None:
        """Prefer the partition in which the record is committed, then one in which no copy of it is lost.

        A retry may have written the record at this offset in several epochs, or in a recreated topic.
        """
        written = self.state.ledger.written(key, record)
        if len(written) == 1:
            partition, entry = written[0]
            is_kept = partition.is_committed(entry) or partition.is_required(entry)
            return partition if entry.offset == offset and not partition.forked and is_kept else None
        places: dict[PartitionLedger, list[LogEntry]] = {}
        for partition, entry in written:
            if entry.offset == offset and not partition.forked:
                places.setdefault(partition, []).append(entry)
        committed = [place for place, entries in places.items() if any(map(place.is_committed, entries))]
        required = [place for place, entries in places.items() if all(map(place.is_required, entries))]
        return next(iter((*committed, *required)), None)

    def _check_log(
        self, partition: PartitionLedger, first_reads: dict[tuple[int, str], tuple[Event, Event]], end: Event
    ) -> int:
        """Check one partition. Return the number of appends that only the cluster's log confirms."""
        committed = partition.committed
        if partition.forked or not any(entry.record in self._produces for entry in committed):
            return 0
        operations, resolved = [], 0
        for entry in committed:
            produce = self._produces.get(entry.record)
            if produce is None:
                if entry not in self.state.transaction_logs.appended:
                    return 0
                operations.append(Operation(0, end.time_us, "append", entry.record, entry.offset, None))
                continue
            completion = produce.acknowledged
            if completion is None or acknowledged_offset(completion, entry.record) != entry.offset:
                resolved += 1
                operations.append(append_of(produce, entry.record, entry.offset, end))
            else:
                operations.append(append_of(produce, entry.record, entry.offset, completion))
        operations += self._contradictions(partition)
        operations += [
            Operation(invocation.time_us, completion.time_us, "read", offset, record, completion.process)
            for (offset, record), (invocation, completion) in first_reads.items() if offset < len(committed)]
        analysis = linearizable(operations, _LOG)
        for _, counterexample in analysis.counterexamples:
            self._report(partition, counterexample, operations, first_reads, end)
        return resolved

    def _contradictions(self, partition: PartitionLedger) -> list[Operation]:
        """Return the acknowledged appends at whose offset another record is committed, except for known losses."""
        operations = []
        for acknowledged in partition.acknowledged.values():
            offset, produce = acknowledged.offset, self._produces.get(acknowledged.record)
            if produce is None or produce.acknowledged is None or offset >= len(partition.committed):
                continue
            entry = acknowledged.entry
            required = entry is None or (not partition.is_committed(entry) and partition.is_required(entry))
            if required and partition.committed[offset].record != acknowledged.record:
                operations.append(append_of(produce, acknowledged.record, offset, produce.acknowledged))
        return operations

    def _report(
        self, partition: PartitionLedger, counterexample: Counterexample, operations: list[Operation],
        first_reads: dict[tuple[int, str], tuple[Event, Event]], end: Event,
    ) -> None:
        message, members = explain_failure(partition.key, counterexample, operations, end.time_us)
        indexes = [index for member in members for index in self._events(member, first_reads)]
        self.report(LINEARIZABLE, message, end, indexes, key=partition.key)

    def _events(self, operation: Operation, first_reads: dict[tuple[int, str], tuple[Event, Event]]) -> list[int]:
        if operation.f == "append":
            produce = self._produces.get(operation.argument)
            found: list[Event | None] = [] if produce is None else [produce.invocation, produce.completion]
        else:
            found = list(first_reads.get((operation.argument, operation.result), ()))
        return [event.index for event in found if event is not None]

    # --- anomalies ------------------------------------------------------------------------------------------------

    def _check_anomalies(self) -> None:
        calls, events = self._calls()
        for anomaly in analyse(calls, final_polls=False).anomalies:
            rule = ANOMALIES.get(anomaly.kind)
            if rule is None or anomaly.allowed is not None:
                continue
            if is_checked_elsewhere(rule.name, events[anomaly.operations[0]], self.header):
                continue
            if rule != DUPLICATE or self._is_idempotent(anomaly.data["value"]):
                evidence = [events[index] for index in anomaly.operations]
                key = str(anomaly.data["key"]).partition("/")[0]
                self.report(rule, anomaly.message, evidence[-1], [event.index for event in evidence], key=key)

    def _is_idempotent(self, record: str) -> bool:
        # The field is required here: a default would hide duplicates.
        return record in self._produces and bool(self._produces[record].invocation.value["idempotent"])

    def _calls(self) -> tuple[list[Call], dict[int, Event]]:
        """Convert the reads into polls. Also return each read's completion, by the index of its invocation.

        A poll ends before its first lost record. Leaving out only that record would look like a skipped offset.
        """
        calls, events = [], {}
        for invocation, completion in self._reads:
            polled: dict[str, list[list[Any]]] = {}
            for key, records in records_read(completion).items():
                for offset, record in records:
                    partition = self._place(key, offset, record)
                    if partition is None:
                        break
                    polled.setdefault(partition.name, []).append([offset, record])
            calls.append(poll_call(invocation, completion, polled))
            events[invocation.index] = completion
        return calls, events
