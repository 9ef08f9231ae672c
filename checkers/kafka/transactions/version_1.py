"""Recognises KAFKA-17754, the known flaw of version 1 of the transaction protocol.

In version 1 all transactions of a producer have the same epoch. So a delayed request of one transaction acts on the
next: an EndTxn or a marker ends it, or a batch or offsets join it. The finding stays a violation; its message names
the flaw.
"""

from collections.abc import Iterator, Sequence
from itertools import chain, pairwise

from fencepost.checkers.policy.causes import Cause
from fencepost.checkers.state.shared import SharedState
from fencepost.checkers.state.transaction_logs import ABORT, COMMIT, COMPLETED, PREPARED, TransactionLogs
from fencepost.checkers.state.transaction_losses import Subject
from fencepost.checkers.state.transactions import Transaction
from fencepost.histories.durations import seconds
from fencepost.histories.event import Event

_FLAW = "KAFKA-17754, a known flaw of transaction protocol version 1"
_REMEDY = "Version 2 (KIP-890) fixes it; that needs brokers and clients of Kafka 4.0 or later"


def known_flaw(state: SharedState, subject: Subject, is_real: bool) -> Cause | None:
    """Return the flaw as a cause if it can explain a finding about this subject.

    A simulated run shows the delayed request, which must have acted on what the finding rests on. A real run
    shows only that a producer used one epoch twice.
    """
    old = [each for each in state.transactions.all if each.id in subject.ids and each.version == 1]
    if is_real:
        producers = [each.completion.producer for each in old]
        is_reused = len(set(producers)) < len(producers)
        return Cause(explanation=f"A delayed request can explain this: {_FLAW}. {_REMEDY}") if is_reused else None
    logs = state.transaction_logs
    for late, what in chain(
        _late_ends(logs, old), _late_appends(logs, old, state.transactions.writers), _late_offsets(logs, old)
    ):
        if subject.since <= late.index < min(subject.shown_by, max(subject.ids.values())):
            words = f"This is {_FLAW}: at {seconds(late.time_us)} {what}. {_REMEDY}"
            return Cause(explanation=words, events=(late.index,))
    return None


def _late_ends(logs: TransactionLogs, transactions: Sequence[Transaction]) -> Iterator[tuple[Event, str]]:
    """Yield the decisions that the running transaction had not asked for, but an earlier one in its epoch had."""
    asked: dict[tuple[str, str], set[str | None]] = {}
    for transaction in transactions:
        earlier = asked.setdefault((transaction.id, transaction.completion.producer), set())
        verdict = {"commit": COMMIT, "abort": ABORT}.get(transaction.completion.end or "")
        for state in logs.states.get(transaction.id, ()):
            event = state.event
            if (
                state.why == "end"
                and PREPARED.get(state.name) in earlier
                and state.producer_id == transaction.completion.producer_id
                and transaction.invocation.index < event.index < _next_index(transactions, transaction)
                and (event.time_us <= transaction.ending_us or PREPARED[state.name] != verdict)
            ):
                yield event, f"a delayed EndTxn of an earlier transaction ended the {transaction}"
        earlier.add(verdict)


def _next_index(transactions: Sequence[Transaction], transaction: Transaction) -> float:
    """Return the index of the invocation of the next transaction with the same id."""
    return min(
        (
            each.invocation.index
            for each in transactions
            if each.id == transaction.id and each.invocation.index > transaction.completion.index
        ),
        default=float("inf"),
    )


def _late_appends(
    logs: TransactionLogs, transactions: Sequence[Transaction], writers: dict[str, Transaction]
) -> Iterator[tuple[Event, str]]:
    """Yield the markers and the records that were appended after their transaction was complete."""
    ids = {each.id for each in transactions}
    for marker in logs.appended.values():
        transactional_id = logs.ids.get(marker.producer_id, "")
        records = marker.open_records() if marker.verdict is not None and transactional_id in ids else []
        if not records or marker.producer_epoch != records[0].producer_epoch:
            continue
        key = marker.partition.key
        states = [state for state in logs.states[transactional_id] if state.event.index < marker.event.index]
        decided = max((state.event.index for state in states if PREPARED.get(state.name) == marker.verdict), default=0)
        if decided and any(
            state.name in COMPLETED and decided < state.event.index < records[0].event.index for state in states
        ):
            yield marker.event, f"a delayed marker of an earlier transaction ended the next one in {key}"
        for one, other in pairwise(records):
            if writers.get(one.entry.record) is not writers.get(other.entry.record):
                yield other.event, f"a delayed batch joined the next transaction in {key}"
    for record in logs.appended.values():
        writer = writers.get(record.entry.record)
        if (
            writer is not None
            and writer in transactions
            and any(
                each.id == writer.id
                and writer.completion.index < each.invocation.index < record.event.index
                and each.completion.producer == writer.completion.producer
                for each in transactions
            )
        ):
            yield record.event, f"a delayed batch joined the next transaction in {record.partition.key}"


def _late_offsets(logs: TransactionLogs, transactions: Sequence[Transaction]) -> Iterator[tuple[Event, str]]:
    """Yield the accepted offsets that the running transaction had not sent, but an earlier one of its producer had."""
    for accepted in logs.accepted_offsets:
        key, offsets = logs.ids.get(accepted.producer[0]), accepted.offsets
        begun = [each for each in transactions if each.id == key and each.invocation.index < accepted.index]
        running = max(begun, key=lambda each: each.invocation.index, default=None)
        if (
            running is not None
            and running.completion.offsets != offsets
            and any(
                each.completion.offsets == offsets and each.completion.producer == running.completion.producer
                for each in begun
            )
        ):
            yield accepted, f"a delayed TxnOffsetCommit of an earlier transaction joined the {running}"
