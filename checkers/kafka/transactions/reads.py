"""Checks what consumers read at read_committed, using only what the clients saw.

Examples of violations:

- NoAbortedRead: a poll returns "p1-7", whose transaction never asked to commit.
- NoPrecommittedRead: a poll returns "p1-7" at 5.0 s, and its transaction calls commit at 5.2 s. This includes a
  transaction that polls its own record, and every cycle of transactions that polled each other's records (G1c).
- NoCommittedRecordSkipped: a poll returns offsets 3 and 8, and another one has returned offset 5.
- TxnAtomicity: a committed transaction sent "p1-7" and "p1-8", and the final reads have only "p1-7" (a lost write).
  An indeterminate transaction counts as committed once one of its records was read (a torn transaction).

A run in which no transaction committed, or nothing was read at read_committed, is no evidence for these rules.

A record's *writer* is the transaction that sent it. That was open until `ending_us`, and its completion is OK
(committed), FAIL (it never asked to commit) or indeterminate. A final read goes from `start` to the last stable offset
(`stable`); `end` is the high watermark.

*NoCommittedRecordSkipped*, *TxnAtomicity.* A read is compared only with the records of its own topic, and not with
those of a deleted one of the same name. A record with a key may be missing once a replica has compacted it away.

*TxnAtomicity.* A committed record that no final read covers makes a real run UNKNOWN, unless
DeleteRecords has removed it. On whole Kafka, retention or a node that stays down may explain that too. There and in a
simulated run, the logs show its marker.
"""

from bisect import bisect_left, bisect_right
from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.details import Details
from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.observations import is_read_committed
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import INTACT_RECORDS, Layer, Rule
from fencepost.checkers.kafka.checker import HistorySource
from fencepost.checkers.kafka.final_reads import why_offline
from fencepost.checkers.kafka.log_starts import LogStarts, has_expired, is_in_lasting_log, was_lost
from fencepost.checkers.kafka.transactions.base import ATOMICITY, PRECOMMITTED, TransactionChecker
from fencepost.checkers.policy.causes import DELETED_TOPIC, NOT_OBSERVED
from fencepost.checkers.policy.exemptions import WHOLE_CLUSTER
from fencepost.checkers.state import exemptions
from fencepost.checkers.state.shared import SharedState
from fencepost.checkers.state.survivors import Survivors
from fencepost.checkers.state.transactions import ClientTransaction, FinalReadCommitted, PartitionRead
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import FAIL, OK, Event
from fencepost.histories.group_partitions import TRANSACTIONS_TOPIC
from fencepost.histories.header import Header
from fencepost.histories.partition_names import topic_of
from fencepost.histories.text.durations import seconds
from fencepost.histories.text.plurals import count

ABORTED = Rule(
    "NoAbortedRead",
    "`read_committed` returns no record of an aborted transaction.",
    "Adya's G1a",
    assumes=INTACT_RECORDS,
    layer=Layer.COORDINATORS,
)
SKIPPED = Rule(
    "NoCommittedRecordSkipped",
    "`read_committed` skips no committed record.",
    "KIP-98",
    assumes=INTACT_RECORDS,
    layer=Layer.COORDINATORS,
    refutes=(ClaimKind.ACKNOWLEDGED_RECORDS,),
)


class TransactionReads(TransactionChecker):
    """Checks at the end of the history that read_committed shows committed transactions whole, and no others."""

    name = "transaction-reads"
    claim = ClaimKind.TRANSACTIONS
    rules = (ATOMICITY, ABORTED, PRECOMMITTED, SKIPPED)
    due = MappingProxyType({ATOMICITY: ev.Txn})
    targets = (HistorySource.SIMULATION, HistorySource.REAL_KAFKA)
    consumes = frozenset({"txn", "poll"})

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        self._has_tried_final_reads = False
        #: The records of committed transactions that no final read covers.
        self._unchecked: list[tuple[str, str]] = []

    def is_due(self, event: Event) -> bool:
        return isinstance(event, ev.Txn) and event.type == OK and bool(event.sends)

    @handles()
    def _on_final_read(self, event: ev.FinalRead) -> None:
        self._has_tried_final_reads |= is_read_committed(event)

    def finish(self) -> Result:
        history = self.state.transactions
        visible = history.visible()
        self._check_uncommitted(visible)
        self._check_skips(visible)
        for transaction in history.all:
            self._check_atomicity(transaction, visible)
        if self._unchecked:
            self.gap(
                f"no final read covers {count(len(self._unchecked), 'record')} of committed transactions, such "
                f"as {self._unchecked[0][1]}",
                about=[key for key, _ in self._unchecked],
            )
        return self._with_evidence(bool(visible))

    def _with_evidence(self, was_read: bool) -> Result:
        """Return the checker's result, which depends on whether records were committed and read.

        If none were, a workload that set out to test transactions is UNKNOWN. Any other is not applicable.
        """
        history = self.state.transactions
        committed = (each.completion for each in history.all if each.completion.type == OK)
        written = sorted({key for completion in committed for key, _, _ in completion.sends})
        if written and was_read:
            return super().finish()
        missing = "nothing was read at read_committed" if written else "no transaction with records committed"
        reason = f"{missing}, so the rules of transactions were not tested"
        partitions = [key for each in history.all for key in self.state.needed_by(each.completion)]
        survivors = Survivors(self.header, self.state)
        lacking = survivors.unavailable(TRANSACTIONS_TOPIC, *partitions).reason
        unreadable = [survivors.unreadable(key).reason for key in written]
        if lacking is None and written and None not in unreadable:
            lacking = unreadable[0]
        if self.is_polled or ((self.is_real or self._has_tried_final_reads) and lacking is None):
            self.gap(reason, about=written)
            return self.not_applicable()
        self.notes.append(reason)
        if lacking is not None:
            self.skip(ATOMICITY, lacking)
        return self.not_applicable()

    def _check_uncommitted(self, visible: dict[str, PartitionRead]) -> None:
        reported: set[ClientTransaction] = set()
        for record, read in visible.items():
            self.compared(ABORTED)
            self.compared(PRECOMMITTED)
            writer = self.state.transactions.writers.get(record)
            if writer is None or writer in reported:
                continue
            words = (
                f"Process {read.event.process} had read {record} from {read.partition} at read_committed by "
                f"{seconds(read.until_us)}, but the {writer}"
            )
            if read.until_us <= writer.ending_us:
                rule, words = PRECOMMITTED, f"{words} stayed open until {seconds(writer.ending_us)}"
            elif writer.completion.type == FAIL:
                rule, words = ABORTED, f"{words} never asked to commit; it ended with {writer.completion.error}"
            else:
                continue
            reported.add(writer)
            self.report(
                rule,
                words,
                read.event,
                (*writer.events, *self._markers_of(read.partition, record)),
                key=read.partition,
                cause=self.cause_of(writer, shown_by=read.event),
            )

    def _check_skips(self, visible: dict[str, PartitionRead]) -> None:
        """Check that each read at read_committed has all committed records that any read has shown in its range."""
        history = self.state.transactions
        # log -> offset -> (a record that is committed or of no transaction, the first read of it)
        committed: dict[str | None, dict[int, tuple[str, PartitionRead]]] = {}
        for read in history.reads:
            found = committed.setdefault(self._log_of(read), {})
            for offset, record in read.records:
                writer = history.writers.get(record)
                if record in history.plain or (record in visible and writer and writer.completion.type != FAIL):
                    found.setdefault(offset, (record, read))
        offsets = {log: sorted(known) for log, known in committed.items()}
        for read in history.committed_reads():
            if (log := self._log_of(read)) is None:
                self.skip(SKIPPED, DELETED_TOPIC)
                continue
            self.compared(SKIPPED)
            known, returned = offsets[log], dict(read.records)
            first, last = min(returned), max(returned)
            final = history.final_reads.get(read.partition)
            if final is not None and final.call.completion is read.event:
                first, last = final.start, final.stable - 1
            between = known[bisect_left(known, first) : bisect_right(known, last)]
            missing = (offset for offset in between if offset not in returned)
            skipped = next(
                (record for record in missing if not self._is_compacted(read, committed[log][record][0])), None
            )
            if skipped is not None:
                self._report_skip(read, first, last, skipped, *committed[log][skipped])

    def _is_compacted(self, read: PartitionRead, record: str) -> bool:
        return self.state.ledger.is_compacted(read.partition, record, read.event.index)

    def _log_of(self, read: PartitionRead) -> str | None:
        """Name the log that was read. None if its topic was created again, and the records fit both logs or none."""
        if self.is_real:
            return self._real_log_of(read)
        ledger = self.state.ledger
        logs = {partition.name for partition in ledger.partitions.values() if partition.key == read.partition}
        if len(logs) < 2:
            return read.partition
        for offset, record in read.records:
            logs &= {each.name for each, entry in ledger.written(read.partition, record) if entry.offset == offset}
        return min(logs) if len(logs) == 1 else None

    def _real_log_of(self, read: PartitionRead) -> str | None:
        first, *later = self.state.lives.of(topic_of(read.partition))
        if first.has(read.event):
            return read.partition
        history = self.state.transactions
        sent = [
            history.writers[record].invocation if record in history.writers else history.plain.get(record)
            for _, record in read.records
        ]
        for life in later:
            if life.has(read.event) and all(event and event.index > life.known_from for event in sent):
                return f"{read.partition}/{life.begin}"
        return None

    def _is_missing_on_real_brokers(
        self, transaction: ClientTransaction, partition: str, record: str, offset: int | None
    ) -> bool:
        """Decide on a committed record that the final read lacks. If it is not lost, note why it is unchecked."""
        life, sent = self.state.lives.lasting(topic_of(partition)), transaction.invocation
        if life is None or not life.has(sent):
            self.withdraw(ATOMICITY, DELETED_TOPIC)
            return False
        final = self.state.transactions.final_reads.get(partition)
        is_placed = sent.index > life.known_from or is_in_lasting_log(self.state, partition, record, offset)
        if final is not None and life.has(final.call.invocation) and is_placed:
            if _covers(final, transaction, offset):
                return True
            if offset is not None and 0 <= offset < final.start:
                starts = LogStarts(self.header, self.state, partition, life)
                if not starts.may_have_removed(sent, offset, final.call.completion):
                    return True
                is_requested = starts.was_deleted(transaction.completion, offset, final.start)
                if is_requested or has_expired(self.state, partition, record):
                    self.withdraw(ATOMICITY, NOT_OBSERVED)  # no read can show it any more
                    return False
            is_outside = offset is not None and offset >= 0 and not final.start <= offset < final.end
            if is_outside and was_lost(self.state, partition, record):
                return True
        if final is None and (reason := why_offline(self.header, self.state, partition)) is not None:
            self.withdraw(ATOMICITY, reason)
        else:
            is_late = final is not None and final.call.invocation.index < sent.index
            self._unchecked.append((WHOLE_CLUSTER if is_late else partition, record))
        return False

    def _report_skip(
        self, read: PartitionRead, first: int, last: int, offset: int, record: str, other: PartitionRead
    ) -> None:
        writer = self.state.transactions.writers.get(record)
        self.report(
            SKIPPED,
            f"Process {read.event.process} read offsets {first} to {last} of {read.partition} at "
            f"read_committed, but did not get {record} at offset {offset}. That record is committed, and process "
            f"{other.event.process} read it",
            read.event,
            (other.event.index,),
            key=read.partition,
            cause=self.cause_of(*filter(None, [writer]), offset=(read.partition, offset)),
        )

    def _check_atomicity(self, transaction: ClientTransaction, visible: dict[str, PartitionRead]) -> None:
        sends, finals = transaction.completion.sends, self.state.transactions.final_reads
        seen = next((record for _, record, _ in sends if record in visible), None)
        if transaction.completion.type == FAIL or (transaction.completion.type != OK and seen is None):
            return
        missing = []
        for partition, record, offset in sends:
            self.compared(ATOMICITY)
            final = finals.get(partition)
            if final is not None and record in final.offsets:
                continue
            if final is not None and self.state.ledger.is_compacted(partition, record, final.call.completion.index):
                continue
            if self.is_real:
                if self._is_missing_on_real_brokers(transaction, partition, record, offset):
                    missing.append((partition, record, finals[partition]))
            elif final is not None and _covers(final, transaction, offset):
                deletions = exemptions.removed_record(self.state, partition, record)
                if not self.is_exempt(ATOMICITY, deletions, final.call.completion, partition):
                    missing.append((partition, record, final))
        if not missing:
            return
        partition, record, final = missing[0]
        markers, harm = self._markers_of(partition, record), None
        if seen is None or transaction.completion.type == OK:
            aborts = (
                append for append in self.state.timeline.all(ev.LogAppend, key=partition) if append.index in markers
            )
            harm = next((abort.index for abort in aborts if abort.marker and abort.marker[0] == "ABORT"), None)
            proof = f"was acknowledged as committed at {seconds(transaction.completion.time_us)}"
        else:  # either marker may be the wrong one
            proof, markers = "must have committed", [*markers, *self._markers_of(visible[seen].partition, seen)]
        torn = "" if seen is None else f" The transaction is torn: {seen} was read from {visible[seen].partition}."
        self.report(
            ATOMICITY,
            f"The {transaction} {proof}, but the final reads lack {len(missing)} of its "
            f"{count(len(sends), 'record')}, first {record} in {partition}.{torn}",
            final.call.completion,
            (*transaction.events, *(() if seen is None else (visible[seen].event.index,)), *markers),
            key=partition,
            cause=self.cause_of(transaction),
            details=Details(harm=harm),
        )

    def _markers_of(self, partition: str, record: str) -> list[int]:
        """Return the events of the markers that have decided a record, if the history shows the logs."""
        appended = self.state.transaction_logs.appended
        written = (appended[entry] for _, entry in self.state.ledger.written(partition, record) if entry in appended)
        return [marker.event.index for appended in written if (marker := appended.final_marker)]


def _covers(final: FinalReadCommitted, transaction: ClientTransaction, offset: int | None) -> bool:
    """Whether the final read must have returned a record that a committed transaction sent to that offset."""
    if offset is not None and offset >= 0:
        return final.start <= offset < final.stable
    return final.start == 0 and final.stable >= final.end and transaction.completion.index < final.call.invocation.index
