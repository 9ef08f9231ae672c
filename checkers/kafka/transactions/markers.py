"""Checks the markers in the logs against the decisions of coordinators and the transactions of clients.

A coordinator ends a transaction in three steps: it writes the *decision* (PrepareCommit or PrepareAbort), sends a
*marker* to each partition, and writes CompleteCommit or CompleteAbort. A `LoggedState` is one record of the
coordinator's log. An `Appended` is a record or a marker in a partition. Its `verdict` is COMMIT or ABORT for a marker,
and None for a record. Its `open_records()` are its producer's records since the previous marker. A record is
`replicated` once a leader's high watermark has covered it, and *void* if only a deposed leader has it.

Examples of violations:

- DecisionIsFinal: a leader appends COMMIT while PrepareCommit is only in the coordinator's own log; or the coordinator
  writes CompleteCommit before orders-0 has replicated its marker.
- MarkerEndsItsOwnTxn: a delayed copy of a marker arrives after the producer's next transaction has written a record.
- ProducerFencing: a leader appends a batch of producer epoch 3 after a marker of epoch 4.
- ProducerOrder: a leader appends a transaction's second batch without its first.
- NoPrecommittedRead: a poll returns a record whose COMMIT marker no high watermark has covered.
- TxnAtomicity: the records of one transaction end with COMMIT, and its offsets with ABORT.

*ProducerFencing.* A replica may forget a producer after `producer.id.expiration.ms`, and then accepts any epoch. That
is a loss by design.

*ProducerOrder.* In protocol version 1, a later batch can overtake one whose verification takes longer than
`producer.id.expiration.ms`. That is a loss by design if the transaction does not commit.

*MarkerEndsItsOwnTxn.* Records that only a deposed leader has do not count, because they will be truncated.

*DecisionIsFinal.* A partition needs no marker if its coordinator may have seen the topic deleted during the
transaction.
"""

from itertools import takewhile
from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.details import Details
from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.observations import is_read_committed, polls_of
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import INTACT_RECORDS, MECHANISM, Layer, Rule
from fencepost.checkers.kafka.record_rules import ORDER
from fencepost.checkers.kafka.transactions.base import ATOMICITY, FENCING, PRECOMMITTED, TransactionChecker
from fencepost.checkers.kafka.transactions.disturbances import overtaking
from fencepost.checkers.policy.causes import PRODUCER_EXPIRED, Cause
from fencepost.checkers.state import exemptions
from fencepost.checkers.state.partition_ledger import PartitionLedger
from fencepost.checkers.state.replica_logs import LogEntry
from fencepost.checkers.state.shared import SharedState
from fencepost.checkers.state.transaction_logs import (
    COMMIT,
    COMPLETED,
    PREPARED,
    Appended,
    LoggedState,
    is_transactional_append,
)
from fencepost.checkers.state.transactions import ClientTransaction
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import COMPLETIONS, FAIL, OK
from fencepost.histories.group_partitions import OFFSETS_TOPIC
from fencepost.histories.header import Header
from fencepost.histories.partition_names import topic_of
from fencepost.histories.text.durations import seconds

DECISION = Rule(
    "DecisionIsFinal",
    "Markers follow a replicated decision, which is complete only when all of them are replicated.",
    "KIP-98",
    assumes=INTACT_RECORDS,
    kind=MECHANISM,
    layer=Layer.COORDINATORS,
)
OWN = Rule(
    "MarkerEndsItsOwnTxn",
    "A marker ends no records of another transaction.",
    "KIP-890",
    assumes=INTACT_RECORDS,
    layer=Layer.COORDINATORS,
)


class Markers(TransactionChecker):
    """Checks the transaction markers against the coordinators' decisions and the clients' transactions.

    Checks each append and each read when it happens, and each transaction at the end of the history.
    """

    name = "transaction-markers"
    claim = ClaimKind.TRANSACTIONS
    rules = (DECISION, OWN, FENCING, ORDER, PRECOMMITTED, ATOMICITY)
    tapped_rules = (DECISION, OWN)
    due = MappingProxyType({ATOMICITY: ev.Txn})
    needs = frozenset({"txn-state-written"})

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        self._expiration_us = header.timing.get("producer_id_expiration_us", 1 << 62)
        #: (transactional id, offsets) -> the last record of each commit of these offsets
        self._offsets: dict[tuple[str, str], list[Appended]] = {}

    def _cause(self, appended: Appended) -> Cause:
        """Return the cause of a finding about a transactional record or a marker.

        A finding about an append rests on the producer's open records before it, or else on its last marker.
        """
        first = next(iter(appended.open_records()), appended.previous or appended)
        key = self.state.transaction_logs.ids.get(appended.producer_id, "")
        return self.cause_in([appended.partition.key], [key], first.event)

    # --- appends --------------------------------------------------------------------------------------------------

    @handles()
    def _check_append(self, event: ev.LogAppend) -> None:
        if not is_transactional_append(event):
            return
        new = self.state.transaction_logs.of(event)[0]
        what = "records" if new.verdict is None else f"the marker {new.verdict}"
        words = (
            f"At {seconds(new.event.time_us)} broker {new.event.node} appended {what} of producer "
            f"{new.producer_id} in epoch {new.producer_epoch} to {new.partition.key}"
        )
        if new.previous is not None:
            self._check_epochs(new, new.previous, words)
        if new.verdict is not None:
            self._check_marker(new, words)

    def _check_epochs(self, new: Appended, previous: Appended, words: str) -> None:
        self.compared(FENCING)
        if new.producer_epoch < previous.producer_epoch:
            self.report(
                FENCING,
                f"{words}, although offset {previous.entry.offset} has the newer epoch {previous.producer_epoch}",
                new.event,
                (previous.event.index,),
                cause=self._expiry_between(previous, new) or self._cause(new),
            )
        marker = previous if previous.verdict is not None else None
        if new.verdict is not None and marker is not None and new.coordinator_epoch < marker.coordinator_epoch:
            self.report(
                FENCING,
                f"{words}. It came from the coordinator of epoch {new.coordinator_epoch}, although the "
                f"marker at offset {marker.entry.offset} has epoch {marker.coordinator_epoch}",
                new.event,
                (marker.event.index,),
                cause=self._expiry_between(previous, new) or self._cause(new),
            )

    def _expiry_between(self, last: Appended, new: Appended) -> Cause | None:
        """Return why the leader did not know a producer's last append. An open transaction's state never expires."""
        node, key = new.event.node, new.partition.key
        for expiry in self.state.timeline.later(last.event.index, ev.ProducersExpired, node=node, key=key):
            is_due = self.state.clocks.longest_age_us(last.event, expiry) >= self._expiration_us
            if last.verdict is not None and last.producer_id in expiry.producer_ids and is_due:
                words = f"At {seconds(expiry.time_us)} broker {expiry.node} forgot the producer"
                return Cause(PRODUCER_EXPIRED, words, (expiry.index,))
        return self.state.started_over(new.event, last.entry.offset)

    def _check_marker(self, marker: Appended, words: str) -> None:
        """Check that a replicated decision calls for this marker, and that the marker ends no later transaction."""
        self.compared(DECISION)
        logs, key = self.state.transaction_logs, marker.partition.key
        states = logs.states.get(logs.ids.get(marker.producer_id, ""), [])
        decisions = [
            state
            for state in states
            if PREPARED.get(state.name) == marker.verdict
            and key in state.partitions
            and state.producer == marker.producer
            and state.event.coordinator_epoch <= marker.coordinator_epoch
        ]
        replicated = [state for state in decisions if self.state.may_be_replicated(state)]
        records = [record for record in marker.open_records() if not record.is_void]
        if replicated and records:
            # If the last replicated decision was complete before these records began, it does not cover them. The
            # marker is then a late copy, or it follows a newer decision that is not replicated.
            completed = next(
                (
                    state
                    for state in states
                    if state.name in COMPLETED
                    and replicated[-1].event.index < state.event.index < records[0].event.index
                ),
                None,
            )
            if completed is None:
                return
            if decisions[-1].event.index < completed.event.index:
                self.report(
                    OWN,
                    f"{words}. Its transaction was complete at {seconds(completed.event.time_us)}, so it ended "
                    f"a later one: {records[0].entry.record} of epoch {records[0].producer_epoch} was appended "
                    f"at offset {records[0].entry.offset} at {seconds(records[0].event.time_us)}",
                    marker.event,
                    (completed.event.index, records[0].event.index),
                    cause=self._cause(marker),
                )
                return
        elif replicated:
            return
        why = (
            f"{decisions[-1].name} at offset {decisions[-1].entry.offset} of {decisions[-1].partition.key} was not "
            "replicated, so another coordinator may decide otherwise"
            if decisions
            else f"no coordinator up to epoch {marker.coordinator_epoch} had written this decision"
        )
        self.report(
            DECISION,
            f"{words}, but {why}",
            marker.event,
            [state.event.index for state in decisions[-1:]],
            cause=self._cause(marker),
        )

    @handles()
    def _check_state(self, event: ev.TxnStateWritten) -> None:
        """Check that a completion follows the same decision, and that each partition has replicated its marker."""
        state = self.state.transaction_logs.states[event.key][-1]
        decision, key = state.previous, event.key
        if state.name not in COMPLETED or decision is None or decision.name == state.name:
            return
        words = f"At {seconds(event.time_us)} broker {event.node} wrote {state.name} for {key}"
        if PREPARED.get(decision.name) != COMPLETED[state.name]:
            self.report(
                DECISION,
                f"{words}, but the state before it is {decision.name}",
                event,
                (decision.event.index,),
                cause=self.cause_in((), [key], decision.event),
            )
            return
        decided, appended = _first_copy(decision).event.index, self.state.transaction_logs.appended
        marked = {
            each.partition.key
            for each in takewhile(lambda each: each.event.index > decided, reversed(appended.values()))
            if each.producer_id == decision.producer_id
            and each.verdict == COMPLETED[state.name]
            and each.producer_epoch == decision.producer_epoch
            and self.state.may_be_replicated(each)
        }
        for partition in decision.partitions:
            self.compared(DECISION)
            if partition in marked:
                continue
            deletions = exemptions.missing_topic(
                self.state, topic_of(partition), self._oldest_view(event.node, decision), event
            )
            if not self.is_exempt(DECISION, deletions, event, topic_of(partition)) and self._has_log(partition):
                self.report(
                    DECISION,
                    f"{words}, but {partition} had not replicated its marker",
                    event,
                    (decision.event.index,),
                    cause=self.cause_in([partition], [key], decision.event),
                    details=Details(keys=(partition,)),
                )

    def _has_log(self, partition: str) -> bool:
        """Whether the partition has a log to write a marker to.

        AddOffsetsToTxn can add a partition before __consumer_offsets exists. Without a log, it needs no marker.
        """
        return topic_of(partition) != OFFSETS_TOPIC or partition in self.state.ledger.named

    def _oldest_view(self, coordinator: int, decision: LoggedState) -> int:
        """Return the index of the first event whose deletion the coordinator can have seen during the transaction.

        A coordinator may learn during a transaction of a deletion from before it, if its metadata was behind.
        """
        began, timeline = decision.first_ongoing().event.index, self.state.timeline
        if (known := timeline.last(began, ev.MetadataApplied, node=coordinator)) is not None:
            unknown = (event.index for event in timeline.all(ev.MetadataApplied) if event.end_offset > known.end_offset)
            began = min(began, next(unknown, began))
        return began

    @handles()
    def _note_offsets(self, event: ev.TxnOffsetsAccepted) -> None:
        logs = self.state.transaction_logs
        entries = self.state.ledger.named[event.partition].replica(event.node).entries
        record = logs.appended[entries[max((event.record_offsets or {}).values())]]
        key = logs.ids.get(record.producer_id, ""), str(sorted(event.offsets.items()))
        self._offsets.setdefault(key, []).append(record)

    # --- reads ----------------------------------------------------------------------------------------------------

    @handles(*COMPLETIONS)
    def _check_reads(self, event: ev.Txn | ev.Poll) -> None:
        appended = self.state.transaction_logs.appended
        if not is_read_committed(event):
            return
        for poll in polls_of(event):
            for key, records in poll.items():
                for offset, record in records:
                    self.compared(PRECOMMITTED)
                    copies = [
                        appended[entry]
                        for _, entry in self.state.ledger.written(key, record)
                        if entry.offset == offset and entry in appended
                    ]
                    if copies and not any(marker.replicated for copy in copies for marker in copy.ended_by):
                        self.report(
                            PRECOMMITTED,
                            f"By {seconds(event.time_us)} process {event.process} had read {record} "
                            f"from {key} at read_committed, but no marker for it was below a high watermark",
                            event,
                            (copies[0].event.index,),
                            key=key,
                            cause=self._cause(copies[0]),
                        )
                        break

    # --- whole transactions ---------------------------------------------------------------------------------------

    def finish(self) -> Result:
        writers = self.state.transactions.writers
        parts: dict[ClientTransaction, list[Appended]] = {}
        for each in self.state.transaction_logs.committed():
            if each.verdict is not None:
                self._check_ended(each)
            elif each.entry.record in writers:
                parts.setdefault(writers[each.entry.record], []).append(each)
        for transaction in self.state.transactions.all:
            records = parts.get(transaction, [])
            self.compared(ORDER)
            self.compared(ATOMICITY)
            self._check_gaps(transaction, records)
            self._check_verdicts(transaction, records)
        return super().finish()

    def _check_ended(self, marker: Appended) -> None:
        """Check that all records that a committed marker ends belong to one transaction."""
        self.compared(OWN)
        writers = self.state.transactions.writers
        ended = {
            writers[record.entry.record]: record for record in marker.open_records() if record.entry.record in writers
        }
        if len(ended) > 1:
            (one, first), (other, second), *_ = ended.items()
            self.report(
                OWN,
                f"The marker {marker.verdict} at offset {marker.entry.offset} of {marker.partition.key} ends "
                f"{first.entry.record} of the {one}, and also {second.entry.record} of the {other}",
                marker.event,
                (first.event.index, second.event.index),
                cause=self.cause_of(one, other),
            )

    def _check_gaps(self, transaction: ClientTransaction, records: list[Appended]) -> None:
        """Check that no partition has a record of the transaction without the earlier ones that were sent to it.

        A send that failed in the client does not count.
        """
        written = {record.entry.record: record for record in records}
        lacking: dict[str, str] = {}
        for partition, record, _ in transaction.completion.sends:
            if record not in written:
                if record not in transaction.completion.unsent:
                    lacking.setdefault(partition, record)
            elif partition in lacking:
                self.report(
                    ORDER,
                    f"The {transaction} sent {lacking[partition]} before {record}, but {partition} has only "
                    "the later record",
                    written[record].event,
                    transaction.events,
                    cause=overtaking(self.state, transaction, partition, self._expiration_us)
                    or self.cause_of(transaction),
                )
                return

    def _offsets_of(self, transaction: ClientTransaction) -> list[Appended]:
        """Return the transaction's records in __consumer_offsets that are committed or were acknowledged.

        An offset can have several records, because a retry writes it again.
        """
        did = transaction.completion
        commits = self._offsets.get((transaction.id, str(sorted(transaction.completion.offsets.items()))), ())
        return [
            commit
            for commit in commits
            if (commit.partition.is_committed(commit.entry) or _is_acknowledged(commit.partition, commit.entry))
            and (commit.producer_id, commit.producer_epoch) == (did.producer_id, did.producer_epoch)
            and transaction.invocation.index < commit.event.index < transaction.completion.index
        ]

    def _check_verdicts(self, transaction: ClientTransaction, records: list[Appended]) -> None:
        """Check that all markers of a transaction agree with each other and with the result that its client got."""
        offsets = self._offsets_of(transaction)
        ended = [(each, marker) for each in (*records, *offsets) if (marker := each.final_marker) is not None]
        committed = [(each, marker) for each, marker in ended if marker.verdict == COMMIT]
        aborted = [(each, marker) for each, marker in ended if marker.verdict != COMMIT]
        outcome = transaction.completion.type
        if committed and (aborted or outcome == FAIL):
            shown = [committed[0], *aborted[:1]]
            words = "is torn" if aborted else "never asked to commit"
        elif aborted and outcome == OK:
            shown, words = aborted[:1], "was acknowledged as committed"
        elif (committed or outcome == OK) and (lacking := self._lacking(transaction, records, offsets)):
            shown, words = committed[:1], f"committed without {lacking}"
        else:
            return
        verdicts = " and ".join(
            f"the marker {marker.verdict} at offset {marker.entry.offset} of {marker.partition.key} ends "
            f"{'its offsets' if each in offsets else each.entry.record}"
            for each, marker in shown
        )
        events = [index for each, marker in shown for index in (each.event.index, marker.event.index)]
        last = max((transaction.completion, *(marker.event for _, marker in shown)), key=lambda event: event.index)
        self.report(
            ATOMICITY,
            f"The {transaction} {words}{': ' if verdicts else ''}{verdicts}",
            last,
            (*transaction.events, *events),
            key=transaction.id,
            cause=self.cause_of(transaction),
            details=Details(keys=tuple(sorted(transaction.partitions)), times_us=(transaction.invocation.time_us,)),
        )

    def _lacking(self, transaction: ClientTransaction, records: list[Appended], offsets: list[Appended]) -> str:
        """Name what the transaction was given, but is in no committed log."""
        written = {record.entry.record for record in records}
        ledger = self.state.ledger
        for partition, record, _ in transaction.completion.sends:
            is_acknowledged = any(_is_acknowledged(found, entry) for found, entry in ledger.written(partition, record))
            if record not in written and not is_acknowledged:
                return f"its record {record} for {partition}"
        return "its offsets" if transaction.completion.offsets and not offsets else ""


def _is_acknowledged(partition: PartitionLedger, entry: LogEntry) -> bool:
    """Whether a leader acknowledged the entry after it was deposed. It must stay, although it is not yet committed."""
    return partition.is_required(entry) and entry in partition.acknowledged_only


def _first_copy(decision: LoggedState) -> LoggedState:
    """Return the first record of a commit or abort decision.

    A coordinator writes a decision again if its first append timed out.
    """
    while decision.previous is not None and decision.previous.name == decision.name:
        decision = decision.previous
    return decision
