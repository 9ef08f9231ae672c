"""Checks that coordinators end transactions in time, and disturb no producer without a reason.

A `LoggedState` is one record of a transactional id in its coordinator's log. It has a `name`, such as Ongoing, and
`why` it was written, such as "timeout". It is *in memory* if the coordinator has certainly applied it. An append that
has failed stays in the log but not in memory, so the coordinator need not act on it. A *rival* is another producer with
the same transactional id.

Examples of violations:

- NoHangingTransaction: at the end, orders-0 has an open transaction, but the coordinator's last state is CompleteAbort.
  Or a transaction stays Ongoing long after its timeout, although its coordinator is healthy or the faults have ended.
- TxnEventuallyEnds: an id stays in PrepareCommit long after the heal.
- NoSpuriousFatalError: a coordinator aborts a transaction before its timeout, or expires an id early. Or a producer
  gets PRODUCER_FENCED, although it has no rival and did not time out. Or a transaction fails before any fault.

*NoSpuriousFatalError.* A transaction may fail if a partition has forgotten its verification, or its producer's
sequence, after `producer.id.expiration.ms`, or if a new leader never got its batches because they were deleted. That is
a loss by design. Once there was a fault, a transaction may also fail with an error that says nothing about its
producer, such as a timeout; `TxnEventuallyEnds` limits that.

*NoSpuriousFatalError.* Each cause allows only its own errors. A commit after the coordinator's own abort must get
PRODUCER_FENCED (KAFKA-20785). On whole Kafka, a partition's refusal counts as not checked after a fault or an expiry.
"""

from itertools import pairwise
from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.details import Details
from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.observations import NEVER
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import MESSAGES_AND_FILES, Layer, Rule
from fencepost.checkers.kafka.black_box.refusals import is_refusal
from fencepost.checkers.kafka.recovery.rivals import CONFLICTS, has_rival
from fencepost.checkers.kafka.transactions.base import CHANGES, ENDS, HANGING, INTACT_RECORDS_AND_CLOCKS, is_in_memory
from fencepost.checkers.kafka.transactions.disturbances import expiry_behind, has_lost_id, refused_commit
from fencepost.checkers.kafka.transactions.progress import CLEANUP_INTERVAL, OWN_ERRORS, STATE_ERRORS, AfterFaults
from fencepost.checkers.policy.causes import NOT_OBSERVED, Reason
from fencepost.checkers.state import exemptions
from fencepost.checkers.state.event_index import NOW
from fencepost.checkers.state.fault_windows import Needs
from fencepost.checkers.state.shared import SharedState
from fencepost.checkers.state.transaction_logs import COMPLETED, ONGOING, OPEN, PREPARED, Appended, LoggedState
from fencepost.checkers.state.transactions import ClientTransaction
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import COMPLETIONS, OK, Event
from fencepost.histories.header import Header
from fencepost.histories.text.durations import seconds

SPURIOUS = Rule(
    "NoSpuriousFatalError",
    "A client fails fatally only for a cause that Kafka documents, such as a producer's successor or timeout.",
    "KIP-890",
    assumes=INTACT_RECORDS_AND_CLOCKS,
    layer=Layer.COORDINATORS,
    evidence=MESSAGES_AND_FILES,
)

#: The time for messages and disks, beyond the interval of the check for timeouts.
_MARGIN_US = 100_000
#: The errors that say that the producer has lost its id. No deleted topic explains them.
_ID_ERRORS = ("PRODUCER_FENCED", "INVALID_PRODUCER_EPOCH", "INVALID_PRODUCER_ID_MAPPING")
#: The errors of a partition that has no state, or another one, for the producer.
_OF_PARTITIONS = ("INVALID_TXN_STATE", "OUT_OF_ORDER_SEQUENCE_NUMBER", "UNKNOWN_PRODUCER_ID", "TRANSACTION_ABORTABLE")


class TransactionTimeouts(AfterFaults):
    """Checks that coordinators end transactions in time, and fail none without a reason.

    Checks each state and each error when it happens, and the deadlines at the end of the history.
    """

    name = "transaction-timeouts"
    claim = ClaimKind.TRANSACTIONS
    rules = (HANGING, ENDS, SPURIOUS)
    partial_rules = (SPURIOUS,)
    due = MappingProxyType({ENDS: ev.QuietEnd, SPURIOUS: ev.Txn})
    needs = frozenset({"txn-state-written"})

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        self._timing = header.timing
        #: producer -> the reason, if any, for its reported error; until it commits again
        self._disturbed: dict[str, Reason | None] = {}

    def is_due(self, event: Event) -> bool:
        if not isinstance(event, ev.QuietEnd):
            return super().is_due(event)
        states = (state for states in self.state.transaction_logs.states.values() for state in states)
        return any(state.name in PREPARED and state.partition.is_committed(state.entry) for state in states)

    # --- too early ------------------------------------------------------------------------------------------------

    @handles()
    def _check_early(self, event: ev.TxnStateWritten) -> None:
        """Check that a coordinator has waited long enough before it times out a transaction or expires an id."""
        state = self.state.transaction_logs.states[event.key][-1]
        if state.why not in ("timeout", "expired") or state.previous is None:
            return
        self.compared(SPURIOUS)
        key, before = state.event.key, state.previous
        words = f"At {seconds(state.event.time_us)} broker {state.event.node}"
        if state.why == "timeout":
            since = state.first_ongoing()
            limit_us = since.event.timeout_us
            words = f"{words} aborted the transaction of {key}"
        else:
            since = before
            while since.previous is not None and (since.why == "expired" or not self._is_in_memory(since)):
                since = since.previous
            limit_us = self._timing.get("transactional_id_expiration_us", 0)
            words = f"{words} expired the id {key}"
        since_us = self._idle_since_us(since, state.why)
        waited_us = event.time_us - since_us
        error_us = self.state.coordinators_clock_error_us(
            event.partition, since.event._replace(time_us=since_us), event
        )
        if not self.header.shows_server_state:  # A record reaches its file after the coordinator has read its clock.
            error_us += _MARGIN_US
        if state.why == "expired" and since is before and since.name in OPEN:
            words = f"{words}, although its state was {since.name}"
        elif waited_us + error_us < limit_us and since is not state:
            words = f"{words} after only {seconds(waited_us)}; the limit is {seconds(limit_us)}"
        else:
            return
        self.report(SPURIOUS, words, state.event, (since.event.index,), cause=self.cause_in((), [key], since.event))

    def _expiry_us(self, first: LoggedState, until: Event) -> int:
        """Return by when a transaction that began with this state has timed out, on the clock of any coordinator."""
        error_us = self.state.coordinators_clock_error_us(first.partition.key, first.event, until)
        return first.event.time_us + first.event.timeout_us + error_us

    def _idle_since_us(self, state: LoggedState, why: str) -> int:
        """Return the time from which a transaction's timeout, or the expiry of its id, is measured.

        That is usually the last update of the state. If the state's append may have failed, an expiry counts from the
        first request that initialised the id.
        """
        if why == "expired" and not self._is_in_memory(state):
            calls = self.state.timeline.earlier(state.event.index, ev.InitTransactions, key=state.event.key)
            return min((call.time_us for call in calls), default=state.event.time_us)
        return _last_update(state).event.time_us

    @handles(*COMPLETIONS)
    def _check_error(self, event: ev.Txn) -> None:
        """Check that something explains a failed transaction: a fault, the loss of its id, or a missing topic."""
        self.compared(SPURIOUS)
        transaction, producer = self.state.transactions.all[-1], event.producer
        if event.type == OK and event.sends:
            self._disturbed.pop(producer, None)
        if event.type == OK or is_refusal(event.error):
            return
        # Java's producer also gives up for good after a timeout of its commit.
        is_state_error = event.error in STATE_ERRORS or (event.fatal and self.header.shows_server_state)
        is_of_client = event.error in (*OWN_ERRORS, "DISCONNECTED", "CRASHED")  # a workload can end its own process
        if event.error in CONFLICTS and event.error == event.poll_error:
            is_of_client = has_rival(self.state.timeline, event.group, event)
        if not is_state_error and (is_of_client or self.state.timeline.faults):
            return
        calls = (call.completion for call in reversed(self.state.transactions.initialised))
        granted = next((call for call in calls if call.producer == producer), None)
        if producer in self._disturbed:
            if (reason := self._disturbed[producer]) is not None:
                self.withdraw(SPURIOUS, reason)
        elif granted is None:
            self.withdraw(SPURIOUS, NOT_OBSERVED)
        elif has_lost_id(self.state, transaction, granted):
            return
        elif event.error in _OF_PARTITIONS and self._may_have_forgotten(transaction):
            self.withdraw(SPURIOUS, NOT_OBSERVED)
        elif event.error in _ID_ERRORS or not self.lacks_topic(SPURIOUS, transaction.invocation, event):
            self._report_error(transaction, is_state_error)

    def _may_have_forgotten(self, transaction: ClientTransaction) -> bool:
        """Whether a partition may have lost its state of the producer, in a history that does not show that."""
        if self.header.shows_server_state:
            return False
        timeline, completion = self.state.timeline, transaction.completion
        is_by_coordinator = any(
            response.error == completion.error and response < completion
            for response in timeline.later(transaction.invocation.index, ev.TxnResponse, key=transaction.id)
        )
        expiration_us = self.state.limits.setting_us("producer.id.expiration.ms", 86_400_000)
        return not is_by_coordinator and (bool(timeline.faults) or expiration_us <= completion.time_us)

    def _report_error(self, transaction: ClientTransaction, is_state_error: bool) -> None:
        event = transaction.completion
        if (response := refused_commit(self.state, transaction)) is not None:
            message = (
                f"The {transaction} ended with the fatal error {event.error} at {seconds(event.time_us)}. Its "
                "coordinator had aborted it, so the error should have been PRODUCER_FENCED"
            )
            self.report(SPURIOUS, message, event, (*transaction.events, response.index))
            return
        cause = expiry_behind(self.state, transaction, self._timing.get("producer_id_expiration_us", NEVER))
        if cause is None:
            # The producer's epoch is as old as its last success.
            earlier = self.state.timeline.earlier(event.index, ev.Txn, ev.InitTransactions, key=event.key)
            since = next((start.index for start in earlier if start.type == OK and start.producer == event.producer), 0)
            cause = self.cause_of(transaction, since=since)
            self._disturbed[event.producer] = cause.reason
        kind = "the fatal error" if event.fatal else "the error"
        message = (
            f"The {transaction} ended with {kind} {event.error} at {seconds(event.time_us)}. Its producer had no "
            f"rival and did not time out, and its id had not expired{'' if is_state_error else '. There was no fault'}"
        )
        self.report(SPURIOUS, message, event, transaction.events, cause=cause)

    # --- too late -------------------------------------------------------------------------------------------------

    @handles()
    def _check_late(self, event: ev.TxnStateWritten) -> None:
        """Check that the state before this one did not stay Ongoing for too long after its timeout.

        A healthy coordinator looks for timed-out transactions once in each cleanup interval. So it may be late by one
        interval, plus a margin.
        """
        state = self.state.transaction_logs.states[event.key][-1].previous
        if state is None or state.name != ONGOING:
            return
        self.compared(HANGING)
        timeout_us, interval_us = state.event.timeout_us, self._timing.get(CLEANUP_INTERVAL, 0)
        # Each added partition writes Ongoing again. The timeout counts from the first such state that is in memory.
        chain = [state]
        while (before := chain[-1].previous) is not None and before.name == ONGOING:
            chain.append(before)
        first = next((each for each in reversed(chain) if self._is_in_memory(each)), None)
        if first is None or state.replicated is None:
            if event.time_us > chain[-1].event.time_us + timeout_us + interval_us + _MARGIN_US:
                self.withdraw(HANGING, NOT_OBSERVED)
            return
        expiry_us = self._expiry_us(first, event)
        since_us = max(expiry_us, _pending_until_us(state, event), *self._changes_us(state.partition.key))
        due_us = self.state.faults.ready_since(Needs((event.node,), not_before_us=since_us)) + interval_us + _MARGIN_US
        if event.time_us <= min(due_us, first.event.time_us + timeout_us + interval_us + _MARGIN_US):
            return
        faults = exemptions.recent_fault(event.key, due_us, first.event.index)
        waits = exemptions.missing_producer_id(self.state, state.event, event.node, interval_us + _MARGIN_US)
        if not (self.is_exempt(HANGING, faults, event) or self.is_exempt(HANGING, waits, event)):
            message = (
                f"The transaction of {event.key} began at {seconds(first.event.time_us)} with a timeout of "
                f"{seconds(timeout_us)}, but was still open at {seconds(event.time_us)}. Broker {event.node} was "
                f"healthy, and checks timeouts every {seconds(interval_us)}"
            )
            cause = self.cause_in((), [event.key], first.event)
            self.report(HANGING, message, event, (first.event.index,), cause=cause)

    def _is_in_memory(self, state: LoggedState) -> bool:
        return is_in_memory(self.header, self.state, state)

    def _changes_us(self, partition: str) -> list[int]:
        """Return the times at which the partition's leader, ISR or coordinator changed."""
        return [change.time_us for change in self.state.timeline.all(*CHANGES, key=partition)]

    def finish(self) -> Result:
        logs, heal, end = self.state.transaction_logs, self.state.faults.heal, self.state.faults.end
        if heal is not None and end is not None:
            for key, states in logs.states.items():
                committed = [state for state in states if state.partition.is_committed(state.entry)]
                for state, following in pairwise([*committed, None]):
                    assert state is not None
                    self._check_deadline(key, state, end if following is None else following.event, heal)
        for record in logs.open_at_end():
            if not any(record.partition.holders(marker.entry) for marker in record.ended_by):
                self._check_known(record)
        return super().finish()

    def _check_deadline(self, key: str, state: LoggedState, until: Event, heal: Event) -> None:
        """Check that an open state, which lasted until the event `until`, ended in time after the heal."""
        if state.name not in OPEN:
            return
        recovery_us = self.header.recovery_us
        involved = [state.partition.key, *(state.partitions if state.name in PREPARED else ())]
        changes_us = [at_us for each in involved for at_us in self._changes_us(each) if at_us < until.time_us]
        slack_us = recovery_us.get("connections", 0) + recovery_us.get("replicas", 0)
        since_us = max(state.event.time_us, heal.time_us + recovery_us.get("brokers", 0), *changes_us, 0)
        if state.name == ONGOING:
            timeout_us = state.event.timeout_us
            expiry_us = self._expiry_us(state.first_ongoing(), until)
            since_us = max(since_us, expiry_us)
            slack_us = recovery_us.get("connections", 0) + 2 * self._timing.get(CLEANUP_INTERVAL, 0)
            rule, what = HANGING, f"its timeout of {seconds(timeout_us)} had passed"
        else:
            rule, what = ENDS, "its markers should have been written"
        self.compared(rule)
        if until.time_us <= since_us + slack_us:
            return
        load = self.state.timeline.last(NOW, ev.TxnCoordinatorLoaded, key=state.partition.key)
        if not self._is_in_memory(state) and (load is None or not state.event.index < load.index < until.index):
            self.withdraw(rule, NOT_OBSERVED)
            return
        message = (
            f"The transaction of {key} was in the state {state.name} from {seconds(state.event.time_us)} to "
            f"{seconds(until.time_us)}, although {what}, and the faults had ended at {seconds(heal.time_us)}"
        )
        cause = self.why_stuck([key], involved, state.event, until)
        self.report_stuck(
            rule, message, until, [state.event.index], key, cause, details=Details(times_us=(state.event.time_us,))
        )

    def _check_known(self, record: Appended) -> None:
        """Check that the coordinator knows of a record whose transaction is still open at the end of the history."""
        self.compared(HANGING)
        logs = self.state.transaction_logs
        partition = record.partition
        key = logs.ids.get(record.producer_id, "")
        state = logs.last_committed_state(key)
        is_open = state is not None and state.producer_id == record.producer_id and state.name in OPEN
        if state and is_open and partition.key in state.partitions:
            return
        end = self.state.faults.end or record.event
        if self.is_exempt(HANGING, exemptions.abandoned_log(self.state, partition), end, partition.key):
            return
        first = next(iter(record.open_records()), record)
        known = "has no state for it" if state is None else f"has the state {state.name} for {key}, without it"
        message = (
            f"A transaction of producer {record.producer_id} hangs in {partition.key} from offset "
            f"{first.entry.offset}: its coordinator {known}, so no marker will end it"
        )
        shown = [shown.event.index for shown in (first, state) if shown]
        cause = self.cause_in([partition.key], [key], first.event)
        self.report(HANGING, message, end, shown, key=partition.key, cause=cause, decisive=first.event)


def _pending_until_us(state: LoggedState, following: ev.TxnStateWritten) -> int:
    """Return until when the coordinator had to wait for the append of `state` before it could write `following`.

    A deposed coordinator does not learn that its successor has replicated the state. It waits for the append's timeout.
    """
    assert state.replicated is not None
    is_own = following.coordinator_epoch == state.event.coordinator_epoch
    if is_own and state.replicated.node != following.node:
        return max(state.replicated.time_us, state.event.time_us + state.event.timeout_us)
    return state.replicated.time_us


def _last_update(state: LoggedState) -> LoggedState:
    """Return the state from which the expiry counts. A completed transaction counts from its decision."""
    while state.previous is not None and state.name in COMPLETED:
        state = state.previous
    return state
