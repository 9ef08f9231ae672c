"""Finds what can have given a transactional producer an error about its id, its epoch or its sequence.

Such an error is a violation unless something explains it. There are two explanations:

- The producer lost its transactional id: a rival initialised it, its transaction timed out, or the id expired. The
  coordinator's log shows that, as states whose `why` says what wrote them.
- A partition's leader forgot the producer, or its verification of a batch, after producer.id.expiration.ms. Or it
  never knew the producer, and got a later batch first, or had skipped its deleted batches as a follower.
  A repeated marker also makes it forget a verification.

`shared` is the checkers' common view of the history. Its `timeline` finds events before or after an index.

A `ClientTransaction` is what the client saw: its `invocation`, and its `completion` with the error and the `sends` as
(partition, record, offset). An `Appended` is a record or a marker in a leader's log. Only a marker has a `verdict`, and
`previous` is the same producer's entry before it.
"""

from collections.abc import Iterator, Sequence
from itertools import islice

from fencepost.checkers.kafka.refusals.allowed import SILENCE
from fencepost.checkers.kafka.transactions.progress import OWN_ERRORS
from fencepost.checkers.policy.causes import OVERTAKEN_BATCH, PRODUCER_EXPIRED, REPEATED_MARKER, Cause
from fencepost.checkers.state.shared import SharedState
from fencepost.checkers.state.transaction_logs import ONGOING, OPEN, Appended, LoggedState
from fencepost.checkers.state.transactions import ClientTransaction
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import OK, Event
from fencepost.histories.group_partitions import OFFSETS_TOPIC
from fencepost.histories.partition_names import topic_of
from fencepost.histories.text.durations import seconds

#: The reasons for a state that takes the id from its producer.
_TAKES_ID = ("init", "fence", "timeout", "expired")
#: The errors that a producer can get once its id has a newer epoch (KIP-98, KIP-890). A partition gives
#: INVALID_TXN_STATE, and so does a coordinator while it still writes the markers of its abort.
_OF_NEWER_EPOCH = ("PRODUCER_FENCED", "INVALID_PRODUCER_EPOCH", "TRANSACTION_ABORTABLE", "INVALID_TXN_STATE")
_UNKNOWN_ID = "INVALID_PRODUCER_ID_MAPPING"
#: These errors are fatal only if the producer's next abort finds that it has lost the transactional id.
_OF_SEQUENCES = ("OUT_OF_ORDER_SEQUENCE_NUMBER", "UNKNOWN_PRODUCER_ID")


def has_lost_id(shared: SharedState, transaction: ClientTransaction, granted: ev.InitTransactions) -> bool:
    """Whether the transaction's error is explained by its producer having lost the transactional id.

    A producer loses it when another producer initialises it, a transaction times out, or the id expires. Each explains
    only its own errors. INVALID_PRODUCER_ID_MAPPING needs an expiry or a new producer id.

    granted: the `init-transactions` in which the producer got the id.
    """
    completion = transaction.completion
    since = _held_since(shared, granted)
    if completion.error in _OF_SEQUENCES and not completion.fatal:
        return False
    later = [state for state in shared.transaction_logs.states.get(transaction.id, ()) if state.event.index > since]
    if _UNKNOWN_ID in (completion.error, _unnamed_error(shared, transaction)):
        return any(state.why == "expired" or _has_new_producer_id(state) for state in later)
    if any(state.why in _TAKES_ID for state in later):
        is_own_error = completion.error in (*_OF_NEWER_EPOCH, *_OF_SEQUENCES) or completion.error in OWN_ERRORS
        return (is_own_error or completion.error in SILENCE) and refused_commit(shared, transaction) is None
    # In protocol version 1 a coordinator raises the epoch in memory, even if it cannot write the state.
    is_fenced = completion.fatal or completion.error in ("PRODUCER_FENCED", "INVALID_PRODUCER_EPOCH")
    return (
        transaction.version == 1
        and is_fenced
        and bool(shared.timeline.faults)
        and any(
            until.index > transaction.invocation.index and _was_due_to_abort(shared, first, until)
            for first, until in _open_periods(later, completion)
        )
    )


def refused_commit(shared: SharedState, transaction: ClientTransaction) -> ev.TxnResponse | None:
    """Return the INVALID_TXN_STATE that a coordinator has given a transaction after its own abort was complete.

    It must answer PRODUCER_FENCED there, because applications recover only from that (KAFKA-20785).
    """
    timeline, error = shared.timeline, "INVALID_TXN_STATE"
    if transaction.completion.error != error:
        return None
    for response in timeline.later(transaction.invocation.index, ev.TxnResponse, key=transaction.id):
        if response.error == error and response < transaction.completion:
            states = list(islice(timeline.earlier(response.index, ev.TxnStateWritten, key=transaction.id), 2))
            if states and states[0].state == "CompleteAbort" and states[-1].why in ("fence", "timeout"):
                return response
    return None


def _has_new_producer_id(state: LoggedState) -> bool:
    return state.previous is not None and state.previous.producer_id != state.producer_id


def _unnamed_error(shared: SharedState, transaction: ClientTransaction) -> str | None:
    """Return the coordinator's last error if Java's producer has thrown a plain KafkaException.

    The producer does that for an error of TxnOffsetCommit that it does not expect, such as that of an expired id.
    """
    completion = transaction.completion
    response = shared.timeline.last(completion.index, ev.TxnResponse, key=transaction.id)
    is_own = response is not None and transaction.invocation < response
    return response.error if response and is_own and completion.error == "KafkaException" else None


def _held_since(shared: SharedState, granted: ev.InitTransactions) -> int:
    """Return the index at which the producer's last committed transaction began, or else at which it got its epoch."""
    for each in reversed(shared.transactions.all):
        if each.completion.producer == granted.producer and each.completion.type == OK and each.completion.sends:
            return each.invocation.index
    own = (
        state.event.index
        for state in shared.transaction_logs.states.get(granted.key, ())
        if state.why == "init" and state.event.index < granted.index
        if state.producer == (granted.producer_id, granted.producer_epoch)
    )
    # Java's producer does not report its epoch. That epoch is at least the first one granted after its request.
    asked = shared.timeline.earlier(granted.index, ev.InitTransactions, key=granted.key)
    began = next((event.index for event in asked if event.process == granted.process), granted.index)
    written = shared.timeline.later(began, ev.TxnStateWritten, key=granted.key)
    first = next((state.index for state in written if state.why == "init" and state < granted), 0)
    return max(own, default=first if granted.producer_id < 0 else 0)


def _open_periods(states: Sequence[LoggedState], now: Event) -> Iterator[tuple[LoggedState, Event]]:
    """Yield the first state of each transaction, and the event by which it was over."""
    first = None
    for state in states:
        if first is None and state.name == ONGOING:
            first = state
        elif first is not None and state.name not in OPEN:
            yield first, state.event
            first = None
    if first is not None:
        yield first, now


def _was_due_to_abort(shared: SharedState, first: LoggedState, until: Event) -> bool:
    """Whether the open transaction outlasted its timeout, or its coordinator got a rival's InitProducerId."""
    timeline, home = shared.timeline, first.partition.key
    error_us = shared.coordinators_clock_error_us(home, first.event, until)
    if until.time_us - first.event.time_us + error_us >= first.event.timeout_us:
        return True
    for request in timeline.later(first.event.index, ev.TxnRequest, key=first.event.key):
        if request.api == "init" and request.index < until.index and (*request.producer,) != first.producer:
            role = timeline.last(
                request.index, ev.TxnCoordinatorLoaded, ev.TxnCoordinatorUnloaded, node=request.node, key=home
            )
            if isinstance(role, ev.TxnCoordinatorLoaded):
                return True
    return False


def expiry_behind(shared: SharedState, transaction: ClientTransaction, expiration_us: int) -> Cause | None:
    """Return what a partition has forgotten or never known that explains the transaction's error, or None.

    expiration_us: producer.id.expiration.ms. What a partition forgets earlier explains nothing.
    """
    error = transaction.completion.error
    expiry: Event | None
    if error == "INVALID_TXN_STATE":
        expiry, what = _forgotten_verification(shared, transaction, expiration_us), "verification"
        if expiry is None:
            return _repeated_marker(shared, transaction)
    elif error == "OUT_OF_ORDER_SEQUENCE_NUMBER" and not transaction.completion.fatal:
        found = (_forgotten_sequence(shared, transaction, key, expiration_us) for key in _unwritten(transaction))
        expiry, what = next(filter(None, found), None), "sequence"
        if expiry is None:
            unknown = (
                overtaking(shared, transaction, key, expiration_us) or _skipped_batches(shared, transaction, key)
                for key in _unwritten(transaction)
            )
            return next(filter(None, unknown), None)
    else:
        return None
    return None if expiry is None else _forgotten(expiry, what)


def overtaking(shared: SharedState, transaction: ClientTransaction, key: str, expiration_us: int) -> Cause | None:
    """Return what let a later batch of an aborted transaction overtake its first one in this partition.

    In protocol version 1, a leader accepts any sequence from a producer that it does not know. Only its note of the
    first batch's verification keeps the order. That expires, and is never made if the batch went to a former leader.
    """
    completion, timeline = transaction.completion, shared.timeline
    later = [record for partition, record, _ in completion.sends if partition == key][1:]
    if transaction.version != 1 or completion.type == OK:
        return None
    for batch in shared.transaction_logs.appended_for(transaction.id):
        if batch.partition.key != key or batch.entry.record not in later or _is_producer_known(shared, batch):
            continue
        for expiry in timeline.later(
            transaction.invocation.index, ev.VerificationExpired, node=batch.event.node, key=key
        ):
            if (
                expiry.index < batch.event.index
                and expiry.producer == batch.producer_id
                and _verification_age_us(shared, transaction, expiry) >= expiration_us
            ):
                return _forgotten(expiry, "verification")
        if _may_have_missed_leader(shared, transaction, batch):
            words = f"The first batch for {key} may have gone to a former leader, and the new one knew no sequence"
            return Cause(OVERTAKEN_BATCH, words, (batch.event.index,))
    return None


def _skipped_batches(shared: SharedState, transaction: ClientTransaction, key: str) -> Cause | None:
    """Return why a new leader never saw the transaction's batches in this partition, or None.

    In protocol version 2, a leader that does not know a producer accepts only sequence 0 (KAFKA-18202).
    """
    sends = transaction.completion.sends
    offsets = [offset for partition, _, offset in sends if partition == key and offset is not None]
    if transaction.version == 1 or not offsets:
        return None
    starts = shared.timeline.later(transaction.invocation.index, ev.LeaderStart, key=key)
    return next(filter(None, (shared.started_over(start, max(offsets)) for start in starts)), None)


def _may_have_missed_leader(shared: SharedState, transaction: ClientTransaction, batch: Appended) -> bool:
    """Whether the transaction's first batch may have missed the leader that appended this later batch.

    The partition must have had only one verification request in this transaction. Besides, the producer must have sent
    the earlier batch to another broker, or this broker must have become the leader during the transaction.
    """
    timeline, append = shared.timeline, batch.event
    requests = timeline.later(transaction.invocation.index, ev.TxnRequest, key=transaction.id)
    verified = sum(
        request.index < append.index and request.api == "verify" and append.key in request.partitions
        for request in requests
    )
    starts = list(timeline.earlier(append.index, ev.LeaderStart, key=append.key))
    if verified != 1 or all(start.node == append.node for start in starts):
        return False
    if not timeline.header.offers(ev.BatchRedirected.F):
        return True
    redirected = [sent.record for sent in timeline.all(ev.BatchRedirected, key=append.key)]
    is_new_leader = any(start.node == append.node and start.index > transaction.invocation.index for start in starts)
    return is_new_leader or append.records[0] in redirected


def _is_producer_known(shared: SharedState, batch: Appended) -> bool:
    """Whether the leader had the state of the producer when it appended the batch."""
    if batch.previous is None or shared.started_over(batch.event, batch.previous.entry.offset):
        return False
    expiries = shared.timeline.later(
        batch.previous.event.index, ev.ProducersExpired, node=batch.event.node, key=batch.partition.key
    )
    return not any(expiry.index < batch.event.index and batch.producer_id in expiry.producer_ids for expiry in expiries)


def _forgotten(expiry: Event, what: str) -> Cause:
    words = f"At {seconds(expiry.time_us)} broker {expiry.node} forgot the producer's {what} in {expiry.key}"
    return Cause(PRODUCER_EXPIRED, words, (expiry.index,))


def _unwritten(transaction: ClientTransaction) -> list[str]:
    """Return the partitions of the sends that were not acknowledged."""
    return list(dict.fromkeys(key for key, _, offset in transaction.completion.sends if offset is None))


def _was_refused_by(transaction: ClientTransaction, key: str) -> bool:
    """Whether this partition may have refused a batch of the transaction.

    A leader refuses a batch whose verification it has forgotten. For offsets that error is fatal to the producer, so a
    fatal error points to __consumer_offsets. Any other error points to the partitions of the unacknowledged sends.
    """
    if transaction.completion.fatal:
        return bool(transaction.completion.offsets) and topic_of(key) == OFFSETS_TOPIC
    return key in _unwritten(transaction)


def _forgotten_verification(shared: SharedState, transaction: ClientTransaction, expiration_us: int) -> Event | None:
    for expiry in shared.timeline.later(transaction.invocation.index, ev.VerificationExpired):
        is_own = expiry.producer == transaction.completion.producer_id
        if (
            is_own
            and _was_refused_by(transaction, expiry.key)
            and _verification_age_us(shared, transaction, expiry) >= expiration_us
        ):
            return expiry
    return None


def _verification_age_us(shared: SharedState, transaction: ClientTransaction, expiry: ev.VerificationExpired) -> int:
    """Return how old the expired verification can have looked to its broker.

    The verification was started by a batch of this transaction, or by a batch of an earlier one that was never
    appended. The earliest possible start counts, and the error from clock faults is added.
    """
    timeline = shared.timeline
    appends = timeline.earlier(expiry.index, ev.LogAppend, node=expiry.node, key=expiry.key)
    batches = (append for append in appends if append.transactional)
    last_batch = next((batch.index for batch in batches if batch.producer and batch.producer[0] == expiry.producer), 0)
    asked: list[Event] = [transaction.invocation]
    asked += [
        request
        for request in timeline.later(last_batch, ev.TxnRequest, key=transaction.id)
        if expiry.key in request.partitions
    ]
    asked += [
        earlier.invocation
        for earlier in shared.transactions.all
        if earlier.id == transaction.id and earlier.completion.type != OK and earlier.completion.index > last_batch
    ]
    since_us = min(asked).time_us
    return expiry.time_us - since_us + shared.clocks.error_us((expiry.node,), since_us, expiry.time_us)


def _repeated_marker(shared: SharedState, transaction: ClientTransaction) -> Cause | None:
    """Return a second copy of a marker that came while the transaction was open, and before its first batch there."""
    if transaction.version != 1:
        return None
    states = shared.transaction_logs.states.get(transaction.id, ())
    for marker in shared.transaction_logs.appended_for(transaction.id):
        index = marker.event.index
        if marker.verdict is None or marker.previous is None or index < transaction.invocation.index:
            continue
        is_copy = (marker.previous.verdict, marker.previous.producer) == (marker.verdict, marker.producer)
        is_open = [state.name for state in states if state.event.index < index][-1:] == [ONGOING]
        if is_copy and is_open and _was_refused_by(transaction, marker.partition.key):
            words = f"At {seconds(marker.event.time_us)} {marker.partition.key} got the previous marker again"
            return Cause(REPEATED_MARKER, words, (index,))
    return None


def _forgotten_sequence(
    shared: SharedState, transaction: ClientTransaction, key: str, expiration_us: int
) -> Event | None:
    """Find a producer expiry that has made the leader forget the producer's sequence number.

    A marker makes an expired producer known again, without a sequence. The leader then accepts only sequence 0.
    This takes protocol version 1, in which the sequence continues from one transaction to the next.
    """
    timeline = shared.timeline
    producer = (transaction.completion.producer_id, transaction.completion.producer_epoch)
    written = [
        each for each in shared.transaction_logs.effective() if each.partition.key == key and each.producer == producer
    ]
    batch = next((each.event for each in reversed(written) if each.verdict is None), None)
    if batch is None or written[-1].verdict is None:
        return None
    leaders = {each.event.node for each in written if each.event.index > batch.index}
    leaders.update(start.node for start in timeline.later(batch.index, ev.LeaderStart, key=key))
    for expiry in timeline.later(batch.index, ev.ProducersExpired, key=key):
        is_due = shared.clocks.longest_age_us(batch, expiry) >= expiration_us
        is_before_marker = expiry.index < written[-1].event.index
        is_of_producer = transaction.completion.producer_id in expiry.producer_ids
        if is_of_producer and expiry.node in leaders and is_due and is_before_marker:
            return expiry
    return None
