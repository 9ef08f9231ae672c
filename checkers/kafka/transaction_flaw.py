"""Recognises KAFKA-17754, the known flaw of version 1 of the transaction protocol.

In version 1 all transactions of a producer have the same epoch. So a delayed request of one transaction acts on the
next: an EndTxn or a marker ends it, or a batch or offsets join it. The finding stays a violation; its message names
the flaw.

Example: a producer sends EndTxn(abort) twice, because the first attempt times out. That attempt arrives during the next
transaction, and aborts the records that it has written so far.

A finding's `FindingBasis` names its transactional ids and the range of events that it rests on. Each `_late_...`
function finds one kind of delayed request in a simulated run, and yields its event with a clause for the message. The
first such event within the subject's range is the evidence.

A `ClientTransaction` is what the client saw; it asked to end it at `ending_us`, in the way that `completion.end` names.
`logs` has what the brokers wrote: the coordinators' `states`, and the records and markers of partitions
(`effective()`). Only a marker has a `verdict`, and its `open_records()` are those that it ends.
"""

from collections.abc import Iterator, Sequence
from itertools import chain, pairwise, product, takewhile

from fencepost.checkers.policy.causes import Cause
from fencepost.checkers.state.shared import SharedState
from fencepost.checkers.state.timeline import Timeline
from fencepost.checkers.state.transaction_logs import ABORT, COMMIT, COMPLETED, PREPARED, TransactionLogs
from fencepost.checkers.state.transaction_losses import FindingBasis
from fencepost.checkers.state.transactions import ClientTransaction
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import INVOKE, OK, Event
from fencepost.histories.fault_traits import Trait, has_trait
from fencepost.histories.text.durations import seconds

_FLAW = "KAFKA-17754, a known flaw of transaction protocol version 1"
_REMEDY = "Version 2 (KIP-890) fixes it; that needs brokers and clients of Kafka 4.0 or later"
_DISCONNECTED = "DISCONNECTED"
#: The shortest request timeout of real clients, unless the user sets one.
_REQUEST_TIMEOUT_MS = 3_000
_DELAYS = Trait.CUTS_LINKS | Trait.DELAYS_MESSAGES | Trait.HOLDS_MESSAGES | Trait.LOSES_PACKETS | Trait.PAUSES_PROCESS


def known_flaw(state: SharedState, subject: FindingBasis, is_real: bool) -> Cause | None:
    """Return the flaw as a cause if it can explain a finding about this subject.

    A simulated run shows the delayed request, which must have acted on what the finding rests on. A real run shows
    only that a fault held up a transaction for so long that its client sent a request again.
    """
    old = [each for each in state.transactions.all if each.id in subject.ids and each.version == 1]
    logs = state.transaction_logs
    evidence: Iterator[tuple[Event, str]] = (
        _resent_requests(state.timeline, old)
        if is_real
        else chain(
            _late_ends(state, old), _late_appends(logs, old, state.transactions.writers), _late_offsets(logs, old)
        )
    )
    for late, what in evidence:
        # The range ends when the damage has shown, or when the last of the subject's transactions is over.
        if subject.since <= late.index < min(subject.shown_by, max(subject.ids.values())):
            return _as_cause(late, what)
    return None


def flawed_batches(timeline: Timeline) -> dict[str, Cause]:
    """Return, by name, the batches of real clients whose transaction a delayed EndTxn has ended.

    A coordinator has then made a decision that the producer had not asked for since its last acknowledged one, but had
    asked for earlier without getting a response.
    """
    found: dict[str, Cause] = {}
    for decision in timeline.all(ev.TxnStateWritten):
        if decision.why != "end" or (verdict := PREPARED.get(decision.state)) is None:
            continue
        producer = decision.producer_id, decision.producer_epoch
        ends = timeline.earlier(decision.index, ev.AppEndTransaction, key=decision.key)
        if (since := _unasked_since(ends, producer, verdict == COMMIT)) and _was_requested(timeline, decision, verdict):
            verb = "committed" if verdict == COMMIT else "aborted"
            cause = _as_cause(decision, f"a delayed EndTxn of an earlier transaction {verb} the next one")
            for batch in timeline.earlier(decision.index, ev.AppProduce):
                if batch.index < since:
                    break
                if batch.producer is not None and tuple(batch.producer[:2]) == producer:
                    found[batch.batch] = cause
    return found


def _unasked_since(ends: Iterator[ev.AppEndTransaction], producer: tuple[int, int], commits: bool) -> int | None:
    """Find out whether only a delayed EndTxn can explain a coordinator's decision to commit or abort.

    That is so if the producer has not asked for this decision since its last acknowledged EndTxn, but has an earlier
    request for it that was never answered. Return the index of that acknowledgement then, and else None.

    ends: the events of the EndTxn requests before the decision, the latest first.
    """
    since, answered = None, 0
    for end in takewhile(lambda end: tuple(end.producer) == producer, ends):
        if since is None and end.type == OK:
            since = end.index
        if end.commit != commits:
            continue
        if end.type != INVOKE:
            answered += 0 if end.error == _DISCONNECTED else 1
        elif since is None or (answered := answered - 1) < 0:
            return since
    return None


def _as_cause(late: Event, what: str) -> Cause:
    words = f"This fits {_FLAW}: at {seconds(late.time_us)} {what}. {_REMEDY}"
    return Cause(explanation=words, events=(late.index,), is_flaw=True)


def _resent_requests(timeline: Timeline, transactions: Sequence[ClientTransaction]) -> Iterator[tuple[Event, str]]:
    """Yield the invocation of each transaction that a delayed request can have hit, with a clause for the message.

    An earlier transaction of the same producer must have been held up by a fault for a whole request timeout. Its
    client has then sent a request again, and the first copy may still have been on its way.
    """
    producer = timeline.header.producer_properties
    timeout_us = int(producer.get("request.timeout.ms", _REQUEST_TIMEOUT_MS)) * 1_000
    faults = [fault for fault in timeline.all(ev.Injected) if fault.error is None and has_trait(fault.f, _DELAYS)]
    for slow, fault in product(transactions, faults):
        from_us, end_us = max(slow.invocation.time_us, fault.time_us), fault.time_us + fault.duration_us
        if end_us < from_us or slow.completion.time_us - from_us < timeout_us:
            continue
        # TCP doubles its pauses, so a retransmission can follow a fault by as long as the fault has lasted.
        arrived_us = end_us + fault.duration_us + fault.latency_us
        for transaction in transactions:
            is_exposed = (
                slow.completion.index < transaction.invocation.index and transaction.invocation.time_us < arrived_us
            )
            if is_exposed and transaction.completion.producer == slow.completion.producer:
                yield (
                    transaction.invocation,
                    f"a request of the {slow} had timed out in a fault, and could still arrive",
                )


def _late_ends(shared: SharedState, transactions: Sequence[ClientTransaction]) -> Iterator[tuple[Event, str]]:
    """Yield the decisions that the running transaction had not asked for, but an earlier one in its epoch had."""
    # (transactional id, producer) -> the markers that its earlier transactions have asked for
    asked: dict[tuple[str, str], set[str | None]] = {}
    for transaction in transactions:
        earlier = asked.setdefault((transaction.id, transaction.completion.producer), set())
        verdict = {"commit": COMMIT, "abort": ABORT}.get(transaction.completion.end or "")
        for state in shared.transaction_logs.states.get(transaction.id, ()):
            event = state.event
            is_like_earlier_end = state.why == "end" and PREPARED.get(state.name) in earlier
            if not is_like_earlier_end or state.producer_id != transaction.completion.producer_id:
                continue
            is_during = transaction.invocation.index < event.index < _next_index(transactions, transaction)
            is_unasked = event.time_us <= transaction.ending_us or PREPARED[state.name] != verdict
            if is_during and is_unasked and _was_requested(shared.timeline, event, PREPARED[state.name]):
                yield event, f"a delayed EndTxn of an earlier transaction ended the {transaction}"
        earlier.add(verdict)


def _was_requested(timeline: Timeline, decision: Event, verdict: str) -> bool:
    """Whether the coordinator wrote the decision for an EndTxn with that verdict, and not by its own mistake."""
    request = timeline.last(decision.index, ev.TxnRequest, node=decision.node, key=decision.key)
    return request is not None and request.api == ("commit" if verdict == COMMIT else "abort")


def _next_index(transactions: Sequence[ClientTransaction], transaction: ClientTransaction) -> float:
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
    logs: TransactionLogs, transactions: Sequence[ClientTransaction], writers: dict[str, ClientTransaction]
) -> Iterator[tuple[Event, str]]:
    """Yield the markers and the records that were appended after their transaction was complete."""
    ids = {transaction.id for transaction in transactions}
    for marker in logs.effective():
        transactional_id = logs.ids.get(marker.producer_id, "")
        records = marker.open_records() if marker.verdict is not None and transactional_id in ids else []
        if not records or marker.producer_epoch != records[0].producer_epoch:
            continue
        key = marker.partition.key
        states = [state for state in logs.states[transactional_id] if state.event.index < marker.event.index]
        decided = max((state.event.index for state in states if PREPARED.get(state.name) == marker.verdict), default=0)
        # The marker of a later coordinator was not on its way at the completion: a load has sent it again.
        if decided and any(
            state.name in COMPLETED
            and decided < state.event.index < records[0].event.index
            and marker.coordinator_epoch <= state.event.coordinator_epoch
            for state in states
        ):
            yield marker.event, f"a delayed marker of an earlier transaction ended the next one in {key}"
        for earlier, other in pairwise(records):
            first, second = writers.get(earlier.entry.record), writers.get(other.entry.record)
            # A missing marker joins two transactions too, but then the first one's batch was on time.
            if first is not None and first is not second and first.ending_us <= earlier.event.time_us:
                yield other.event, f"a delayed batch joined the next transaction in {key}"
    for record in logs.effective():
        writer = writers.get(record.entry.record)
        if writer is None or writer not in transactions:
            continue
        has_next_begun = any(
            transaction.id == writer.id
            and writer.completion.index < transaction.invocation.index < record.event.index
            and transaction.completion.producer == writer.completion.producer
            for transaction in transactions
        )
        if has_next_begun:
            yield record.event, f"a delayed batch joined the next transaction in {record.partition.key}"


def _late_offsets(logs: TransactionLogs, transactions: Sequence[ClientTransaction]) -> Iterator[tuple[Event, str]]:
    """Yield the accepted offsets that the running transaction had not sent, but an earlier one of its producer had."""
    for accepted in logs.accepted_offsets:
        key, offsets = logs.ids.get(accepted.producer[0]), accepted.offsets
        begun = [
            transaction
            for transaction in transactions
            if transaction.id == key and transaction.invocation.index < accepted.index
        ]
        running = max(begun, key=lambda each: each.invocation.index, default=None)
        if running is None or running.completion.offsets == offsets:
            continue
        of_producer = (each for each in begun if each.completion.producer == running.completion.producer)
        if any(each.completion.offsets == offsets for each in of_producer):
            yield accepted, f"a delayed TxnOffsetCommit of an earlier transaction joined the {running}"
