"""Collects the operations of Fencepost's own clients. They are the same in the simulation and on real clusters.

An operation has two events: its invocation, and its completion. This reader pairs them into the sends and the reads of
each partition, which the checks of lost, duplicate and reordered records compare. If a final read lacks an
acknowledged record, `why_absent` looks for a reason that Kafka's guarantees accept.

Each record has an id of its own, and becomes one `Send`. The client's retries are not visible.
"""

from collections.abc import Iterable, Iterator, Mapping
from itertools import pairwise
from typing import NamedTuple

from fencepost.checkers.core.claims import ClaimKind, Count
from fencepost.checkers.core.observations import NEVER, acknowledged_records, is_read_committed, polls_of
from fencepost.checkers.core.routing import handles
from fencepost.checkers.kafka.final_reads import why_records_unread
from fencepost.checkers.kafka.guarantees.traffic import AppendedRecords, Log, Partition, PolledRecords, Reader, Send
from fencepost.checkers.kafka.record_rules import ACKED
from fencepost.checkers.kafka.transaction_causes import cause_for, subject_of
from fencepost.checkers.policy.causes import (
    AFTER_FINAL_READ,
    CATASTROPHE,
    NO_CAUSE,
    WEAK_ACKS,
    Cause,
    Reason,
)
from fencepost.checkers.policy.policy import Finding
from fencepost.checkers.state.basis import basis_of
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import COMPLETIONS, INVOKE, OK, Event
from fencepost.histories.header import Header
from fencepost.histories.vocabulary import ACKS_ALL

#: `acks` in the producer's configuration -> `acks` in a `produce` event
_WEAK_ACKS = {"0": 0, "1": 1}


class Absence(NamedTuple):
    """Why the final reads lack an acknowledged record.

    reason: None for a loss that another rule reports.
    """

    fate: Count
    reason: Reason | None = None


class OperationReader(Reader):
    """Collects sends and reads, whatever kind of cluster has answered them.

    sends, reads: by the partition's key.
    acknowledged: the partition and the send of each record that was acknowledged to its client.
    finals: the invocation and the `ok` of each final read.
    promised_acks: the values of `acks` that promise a record. The default producers also send with weaker ones.
    """

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        self.sends: dict[str, list[Send]] = {}
        self.reads: dict[str, list[PolledRecords]] = {}
        self.acknowledged: list[tuple[str, Send]] = []
        self.finals: list[tuple[Event, ev.FinalRead]] = []
        configured = header.producer_properties.get("acks", "all")
        self.promised_acks = (ACKS_ALL, _WEAK_ACKS.get(configured, ACKS_ALL))
        self._open: dict[int, Event] = {}
        self._unanswered: dict[int, list[Send]] = {}
        self._number = 0
        #: The number of records that were read, and that are left out because they were lost later.
        self.lost_reads = 0

    @handles(INVOKE)
    def _on_produce(self, event: ev.Produce) -> None:
        # After an indeterminate produce, the client's next process is a new producer.
        self._unanswered[event.process] = sends = [
            Send(
                event,
                (record,),
                acks=event.acks,
                producer=f"producer (process {event.process})",
                channel=event.process if event.idempotent else None,
                is_idempotent=event.idempotent,
                has_hidden_retries=event.retries,
            )
            for record in event.records
        ]
        for send in sends:
            self._add(event.key, send)

    @handles(*COMPLETIONS)
    def _on_answer(self, event: ev.Produce) -> None:
        for position, send in enumerate(self._unanswered.pop(event.process, ())):
            send.answer = event
            send.offset = event.offset_at(position) if event.type == OK else None
            if acknowledged_records(event):
                self.acknowledged.append((event.key, send))

    @handles()
    def _on_read(self, event: ev.Poll | ev.FinalRead | ev.Txn) -> None:
        if event.type == INVOKE:
            self._open[event.process] = event
        elif (invocation := self._open.pop(event.process, None)) and (event.type == OK or isinstance(event, ev.Txn)):
            self._complete(invocation, event)

    def _add(self, key: str, send: Send) -> None:
        self._number = send.number = self._number + 1
        self.sends.setdefault(key, []).append(send)

    def _add_sends(self, invocation: Event, event: ev.Txn) -> None:
        """Record the sends of a transaction. `TxnAtomicity` checks whether their records must be in the log."""
        for key, record, _ in event.sends:
            send = Send(
                invocation, (record,), producer=f"producer of {event.key}", channel=event.producer, answer=event
            )
            send.is_idempotent = send.is_transactional = send.is_hidden = True
            self._add(key, send)
            if event.type == OK:
                self.acknowledged.append((key, send))

    def _complete(self, invocation: Event, event: Event) -> None:
        if isinstance(event, ev.Txn):
            self._add_sends(invocation, event)
        elif isinstance(event, ev.FinalRead):
            self.finals.append((invocation, event))
        may_skip = (is_read_committed(invocation) or is_read_committed(event)) and self.header.has_transactions
        for poll in polls_of(event):
            for key, pairs in poll.items():
                if pairs:
                    offsets, records = zip(*pairs, strict=True)
                    self.reads.setdefault(key, []).append(PolledRecords(invocation, event, offsets, records, may_skip))

    def around_compacted(self, name: str, read: PolledRecords, known: set[tuple[str, int]]) -> Iterator[PolledRecords]:
        """Split a read where it skips `known` records, all of which were compacted away before its end.

        CompactionKeepsLatest checks the compaction itself.
        """
        start = 0
        for position, (before, after) in enumerate(pairwise(read.offsets), 1):
            skipped = [(name, offset) for offset in range(before + 1, after) if (name, offset) in known]
            if skipped and all(
                self.state.ledger.compacted.get(record, NEVER) < read.answer.index for record in skipped
            ):
                yield read._replace(offsets=read.offsets[start:position], records=read.records[start:position])
                start = position
        yield read._replace(offsets=read.offsets[start:], records=read.records[start:])

    def note_compacted(self, partition: Partition) -> None:
        """Let the final reads lack the records that were compacted away."""
        if self.header.has_record_keys:
            is_compacted = self.state.ledger.is_compacted
            compacted = [send for send in partition.sends if is_compacted(partition.key, send.records[0])]
            for log in (log for log in partition.finals if not log.is_internal):
                log.deleted = log.deleted.union(compacted)

    def unsent(self, key: str) -> set[str]:
        """Return the records that were read from a partition, although no client sent them there."""
        sent = {send.records[0] for send in self.sends.get(key, ())}
        return {record for read in self.reads.get(key, ()) for record in read.records}.difference(sent)

    def final_reads_after(self, key: str, send: Send) -> list[tuple[Event, ev.FinalRead]]:
        """Return the final reads that must reflect this send, as (invocation, completion) pairs.

        Of the partition's final reads that began after the send was answered, the last at each isolation level counts.
        """
        answered = (send.answer or send.sent).index
        later = [(asked, read) for asked, read in self.finals if read.key == key and asked.index > answered]
        last = {is_read_committed(asked): asked.index for asked, _ in later}
        return [(asked, read) for asked, read in later if asked.index in last.values()]

    def why_absent(self, key: str, send: Send, read: Event | None) -> Absence | None:
        """Return why a final read lacks an acknowledged record whose loss is not reported; None if nothing says why.

        The reasons, in order: no read, compaction, a write with weak `acks`, a loss by design in its transaction's
        logs, and a catastrophic fault.

        read: its invocation; None if none that began after the answer has succeeded.
        """
        if read is None:
            return self._why_unread(key)
        if self.state.ledger.is_compacted(key, send.records[0]):
            return Absence(Count.EXPIRED)
        if send.acks not in self.promised_acks and not self.is_known_kept(key, send):
            return Absence(Count.EXPECTED_LOSSES, WEAK_ACKS)
        if send.is_transactional and (reason := self.why_misplaced(Partition(key), send).reason) is not None:
            return Absence(Count.EXPECTED_LOSSES, reason)
        basis = basis_of(self.state, ClaimKind.ACKNOWLEDGED_RECORDS, [key])
        finding = Finding(NO_CAUSE, ACKED.assumes, (*send.events, read.index), basis)
        is_destroyed = self.state.policy.decide(finding).reason is not None
        return Absence(Count.EXPECTED_LOSSES, CATASTROPHE) if is_destroyed else None

    def is_known_kept(self, key: str, send: Send) -> bool:
        """Whether the cluster's own observations show that it has kept a record."""
        return False

    def _why_unread(self, key: str) -> Absence | None:
        if not self.header.repeats_final_reads and any(read.key == key for _, read in self.finals):
            return Absence(Count.NOT_READ, AFTER_FINAL_READ)
        reason = why_records_unread(self.header, self.state, key)
        return None if reason is None else Absence(Count.NOT_READ, reason)

    def why_misplaced(self, partition: Partition, send: Send) -> Cause:
        """Return what can explain that a transaction's record is repeated or out of order.

        A transaction is only as durable as its logs.
        """
        writer = self.state.transactions.writers.get(send.records[0])
        return NO_CAUSE if writer is None else cause_for(self.header, self.state, subject_of(self.state, writer))


def batches_of(
    pairs: Iterable[tuple[int, str]], sends: Mapping[str, Send], is_read_committed: bool
) -> list[AppendedRecords]:
    """Relate the records of a log to their sends. Those of transactions count only if the aborted ones are left out."""

    def counted_send(record: str) -> Send | None:
        send = sends.get(record)
        may_be_aborted = send is not None and send.is_transactional and not is_read_committed
        return None if may_be_aborted else send

    return [AppendedRecords(offset, (record,), counted_send(record)) for offset, record in pairs]


def final_log(invocation: Event, read: ev.FinalRead, sends: Mapping[str, Send]) -> Log:
    """Return what a final read has returned.

    sends: by their records.
    """
    is_committed = is_read_committed(invocation) or is_read_committed(read)
    pairs = sorted((offset, record) for offset, record in read.records)
    return Log(
        batches_of(pairs, sends, is_committed),
        read,
        began=invocation.index,
        start_offset=read.log_start_offset or 0,
        is_read_committed=is_committed,
    )
