"""Checks that a record stays at its offset once a consumer has read it.

The ledger is the checkers' shared record of every entry that a replica has written, and of which ones are committed.

An entry is one record at one offset, written in one leader epoch. It `is_required` unless its loss is already recorded
or expected; `withdraw` then counts the check as skipped. A `LeaderStart` has the log with which a leader began, and
`follows` the entries that were written before that.

*ConsistentRead.* A record that a poll or a final read returns was below a high watermark. So every later leader must
have it at that offset, and no consumer may read another record there. Example: a poll returns "p1-7" at offset 9 of
orders-0 from a replaced leader. A later poll returns "p2-4" at offset 9 of the same topic id.

*ConsistentRead.* An empty poll proves nothing. Records whose loss is already recorded are not required.
"""

from collections import defaultdict
from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.observations import polls_of
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import INTACT_RECORDS, Layer, Rule
from fencepost.checkers.kafka.checker import BaseChecker
from fencepost.checkers.state import exemptions
from fencepost.checkers.state.partition_ledger import LeaderStart, PartitionLedger
from fencepost.checkers.state.replica_logs import LogEntry
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import COMPLETIONS, OK, Event
from fencepost.histories.header import Header
from fencepost.histories.text.durations import seconds

CONSISTENT = Rule(
    "ConsistentRead",
    "A record that a consumer has read stays at its offset.",
    "TLA+",
    assumes=INTACT_RECORDS,
    layer=Layer.CLIENTS,
)


class ConsistentRead(BaseChecker):
    """Checks that a record stays at its offset once a consumer has read it.

    Checks at every read. Records read from a replaced leader are checked again whenever a leader starts.
    """

    name = "consistent-read"
    claim = ClaimKind.ACKNOWLEDGED_RECORDS
    rules = (CONSISTENT,)
    due = MappingProxyType({CONSISTENT: ev.Poll | ev.FinalRead})
    is_local = True
    needs = frozenset({"log-append", "leader-start", "metadata-applied"})

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        #: partition -> offset -> (the entry that was read, the read)
        self._first_reads: dict[str, dict[int, tuple[LogEntry, Event]]] = defaultdict(dict)
        #: partition -> the entries that were read before the ledger counted them as committed
        self._uncommitted_reads: dict[str, list[tuple[LogEntry, Event]]] = {}

    def is_due(self, event: Event) -> bool:
        return any(records for poll in polls_of(event) for records in poll.values())

    @handles(*COMPLETIONS)
    def _on_polls(self, event: ev.Poll | ev.Txn) -> None:
        for poll in polls_of(event):
            for key, records in poll.items():
                self._read(key, None, records, event)

    @handles(OK)
    def _on_final_read(self, event: ev.FinalRead) -> None:
        self._read(event.key, event.topic_id, event.records, event)

    def _read(self, key: str, topic_id: str | None, records: ev.Records, event: Event) -> None:
        self.compared(CONSISTENT, len(records))
        for offset, record in records:
            written = self.state.ledger.written(key, record)
            if len(written) == 1:
                partition, entry = written[0]
                if entry.offset == offset and (topic_id is None or topic_id == partition.topic_id):
                    self._note(partition, entry, event)
                    continue
            places = [
                (partition, entry)
                for partition, entry in written
                if entry.offset == offset and topic_id in (None, partition.topic_id)
            ]
            if not places:
                if self.is_applicable:
                    elsewhere = ", ".join(f"offset {entry.offset} of {log.name}" for log, entry in written)
                    self.report(
                        CONSISTENT,
                        f"Client process {event.process} read {record} at offset {offset} of "
                        f"{key}, but no replica ever wrote it there" + (f", only at {elsewhere}" if elsewhere else ""),
                        event,
                        key=key,
                    )
                continue
            self._note(*self._likeliest(places), event)

    def _likeliest(self, places: list[tuple[PartitionLedger, LogEntry]]) -> tuple[PartitionLedger, LogEntry]:
        """Choose which log entry a client has read, if its record was written at that offset more than once.

        Prefer the committed entry, then the one that the newest leader started with, and then the last.
        """
        for partition, entry in places:
            if partition.is_committed(entry):
                return partition, entry
        for partition, entry in places:
            if partition.newest is not None and partition.newest.holds(entry):
                return partition, entry
        return places[-1]

    def _note(self, partition: PartitionLedger, entry: LogEntry, event: Event) -> None:
        """Compare a read with the first read of its offset. If the entry is not committed yet, keep watching it."""
        first_reads = self._first_reads[partition.name]
        before = first_reads.get(entry.offset)
        if before is not None and before[0].record != entry.record:
            required = self.state.ledger.is_required(partition, entry, event)
            if not self._is_lost(partition, event, entry, before[0]):
                self.report(
                    CONSISTENT,
                    f"Client process {event.process} read {entry.record} at offset {entry.offset} of "
                    f"{partition.key} at {seconds(event.time_us)}, but a read at {seconds(before[1].time_us)} had "
                    f"returned {before[0].record} at that offset",
                    event,
                    (before[1].index,),
                    key=partition.key,
                )
            if not required:
                return
        if before is None or before[0] is not entry:
            first_reads[entry.offset] = (entry, event)
            if not partition.is_committed(entry):
                self._uncommitted_reads.setdefault(partition.name, []).append((entry, event))
                self._check(partition, partition.newest, entry, event, event)

    @handles()
    def _leader_start(self, event: ev.LeaderStart) -> None:
        partition = self.state.ledger.of(event)
        uncommitted = self._uncommitted_reads.get(partition.name)
        newest = partition.newest
        if not uncommitted or newest is None or newest.event is not event:
            return
        remaining = [(entry, read) for entry, read in uncommitted if not partition.is_committed(entry)]
        self._uncommitted_reads[partition.name] = remaining
        for entry, read in remaining:
            self._check(partition, newest, entry, read, event)

    def _is_lost(self, partition: PartitionLedger, event: Event, *entries: LogEntry) -> bool:
        return self.is_exempt(
            CONSISTENT, exemptions.lost_records(self.state, partition, entries, event), event, partition.key
        )

    def _check(
        self,
        partition: PartitionLedger,
        start: LeaderStart | None,
        entry: LogEntry,
        read: Event,
        event: Event,
    ) -> None:
        """Report a leader that began without an entry which a client has read."""
        if start is None or not start.follows(entry):
            return
        held = start.entries[entry.offset].record if entry.offset < len(start.entries) else None
        if held == entry.record or self._is_lost(partition, event, entry):
            return
        difference = "with a log that ends before that record" if held is None else f"with {held} at that offset"
        self.report(
            CONSISTENT,
            f"Client process {read.process} read {entry} from {partition.key} at {seconds(read.time_us)}. "
            f"But broker {start.node} became the leader in epoch {start.epoch} at {seconds(start.event.time_us)} "
            f"{difference}",
            event,
            (read.index, start.event.index),
            start.node,
            partition.key,
        )
