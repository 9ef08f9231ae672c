"""Checks that coordinators end transactions in time, and disturb no producer without a reason.

Examples of violations:

- NoHangingTransaction: at the end, orders-0 has an open transaction, but the coordinator's last state is CompleteAbort.
  Or a transaction stays Ongoing long after its timeout, although its coordinator is healthy or the faults have ended.
- TxnEventuallyEnds: an id stays in PrepareCommit long after the heal.
- NoSpuriousFatalError: a coordinator aborts a transaction before its timeout, or expires an id early. Or a producer
  gets PRODUCER_FENCED, although it has no rival and did not time out. Or a transaction fails before any fault.
"""

from itertools import pairwise
from typing import Any

from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.rule import Rule
from fencepost.checkers.kafka.black_box.refusals import is_refusal
from fencepost.checkers.kafka.transactions.base import ENDS, HANGING, INTACT_RECORDS_AND_CLOCKS
from fencepost.checkers.kafka.transactions.clocks import ClockError
from fencepost.checkers.kafka.transactions.progress import CLEANUP_INTERVAL, OWN_ERRORS, STATE_ERRORS, AfterFaults
from fencepost.checkers.state.shared import SharedState
from fencepost.checkers.state.transaction_logs import COMPLETED, ONGOING, PREPARED, Appended, State
from fencepost.checkers.state.transactions import Transaction
from fencepost.histories.durations import seconds
from fencepost.histories.event import FAULT, INVOKE, OK, Event
from fencepost.histories.vocabulary import MARKS

SPURIOUS = Rule(
    "NoSpuriousFatalError",
    "A producer is fenced only by a successor, a timeout or an expiry, and fails only under faults.",
    "KIP-890",
    assumes=INTACT_RECORDS_AND_CLOCKS,
)

#: The time for messages and disks, beyond the interval of the check for timeouts.
_MARGIN_US = 100_000
#: The reasons for a state that takes the id from its producer.
_TAKES_ID = ("init", "fence", "timeout", "expired")


class TransactionTimeouts(AfterFaults):
    """Checks each state and each error when it happens, and the deadlines at the end of the history."""

    name = "transaction-timeouts"
    rules = (HANGING, ENDS, SPURIOUS)
    needs = frozenset({"txn-state-written"})
    consumes = AfterFaults.RECOVERY_EVENTS | {
        "txn-state-written",
        "txn",
        "init-transactions",
        "leader-start",
        "isr-changed",
        "txn-coordinator-loaded",
    }
    consumes_faults = True

    def __init__(self, header: dict[str, Any], state: SharedState) -> None:
        super().__init__(header, state)
        self._timing: dict[str, int] = header.get("timing") or {}
        self._clocks = ClockError()
        self._has_had_faults = False
        #: partition -> the times at which its leader, its ISR or its coordinator changed; and -> its last load
        self._changes_us: dict[str | None, list[int]] = {}
        self._loads: dict[str | None, Event] = {}
        #: transactional id -> the index of the last invocation of `init-transactions`
        self._inits: dict[str, int] = {}
        #: The producers whose error was reported, and the length of each producer's longest transaction.
        self._disturbed: set[str] = set()
        self._longest_us: dict[str, int] = {}

    def feed(self, event: Event) -> None:
        if event.f in self.RECOVERY_EVENTS:
            self.note_recovery(event)
        elif event.type == FAULT:
            self._has_had_faults |= event.f not in MARKS and event.error is None
            if event.f in ClockError.CONSUMES:
                self._clocks.take(event)
        elif event.f == "txn-state-written":
            state = self.state.transaction_logs.states[event.key or ""][-1]
            self._check_early(state)
            self._check_late(state)
        elif event.process is None:
            self._changes_us.setdefault(event.key, []).append(event.time_us)
            if event.f == "txn-coordinator-loaded":
                self._loads[event.key] = event
        elif event.type == INVOKE:
            if event.f == "init-transactions":
                self._inits[event.key or ""] = event.index
        elif event.f == "txn":
            self._check_error(self.state.transactions.all[-1])

    # --- too early ------------------------------------------------------------------------------------------------

    def _check_early(self, state: State) -> None:
        if state.why not in ("timeout", "expired") or state.previous is None:
            return
        key, before = state.event.key or "", state.previous
        words = f"At {seconds(state.event.time_us)} broker {state.event.node}"
        if state.why == "timeout":
            since = _first_ongoing(state)
            limit_us, words = since.event.value["timeout_us"], f"{words} aborted the transaction of {key}"
        else:
            since = before
            while since.previous is not None and (since.why == "expired" or not self._is_in_memory(since)):
                since = since.previous
            limit_us, words = self._timing.get("transactional_id_expiration_us", 0), f"{words} expired the id {key}"
        waited_us = state.event.time_us - _last_update(since).event.time_us
        if state.why == "expired" and since is before and (since.name == ONGOING or since.name in PREPARED):
            words = f"{words}, although its state was {since.name}"
        elif waited_us + self._clocks.bound_us < limit_us and since is not state:
            words = f"{words} after only {seconds(waited_us)}; the limit is {seconds(limit_us)}"
        else:
            return
        self.report(SPURIOUS, words, state.event, (since.event.index,), cause=self.cause_in((), [key]))

    def _check_error(self, transaction: Transaction) -> None:
        producer, event = transaction.did.producer, transaction.completion
        took_us = event.time_us - transaction.invocation.time_us
        self._longest_us[producer] = max(self._longest_us.get(producer, 0), took_us)
        if event.type == OK or producer in self._disturbed or is_refusal(event.error):
            return
        is_state_error = event.error in STATE_ERRORS or transaction.did.fatal
        if not is_state_error and (self._has_had_faults or event.error in OWN_ERRORS or event.error == "DISCONNECTED"):
            return
        if self._has_reason(transaction) or self.lacks_topic(event):
            return
        self._disturbed.add(producer)
        kind = "the fatal error" if transaction.did.fatal else "the error"
        self.report(
            SPURIOUS,
            f"The {transaction} ended with {kind} {event.error} at "
            f"{seconds(event.time_us)}. Its producer had no rival, did not time out and had not expired"
            f"{'' if is_state_error else ', and there had been no fault'}",
            event,
            transaction.events,
            cause=self.cause_of(transaction),
        )

    def _has_reason(self, transaction: Transaction) -> bool:
        """Whether a rival, a timeout or an expiry may have taken the id from the transaction's producer."""
        own = next(
            (
                call
                for call in reversed(self.state.transactions.initialised)
                if call.invocation.value["producer"] == transaction.did.producer
            ),
            None,
        )
        if own is None:
            return True
        epochs = own.completion.epochs or {}
        states = self.state.transaction_logs.states.get(transaction.id, [])
        made = max(
            (
                state.event.index
                for state in states
                if state.why == "init"
                and state.event.index < own.completion.index
                and state.producer_id == epochs.get("producer_id")
                and state.producer_epoch == epochs.get("producer_epoch")
            ),
            default=0,
        )
        if any(state.why in _TAKES_ID and state.event.index > made for state in states):
            return True
        # In protocol version 1 a coordinator raises the epoch in memory, even if it cannot write the state.
        longest_us = self._longest_us[transaction.did.producer] + self._clocks.bound_us
        return (
            self._has_had_faults
            and transaction.version == 1
            and (self._inits[transaction.id] > own.invocation.index or longest_us >= own.invocation.value["timeout_us"])
        )

    # --- too late -------------------------------------------------------------------------------------------------

    def _check_late(self, following: State) -> None:
        """A coordinator that could write all the time has checked the timeout once in each interval."""
        state, event = following.previous, following.event
        if state is None or state.name != ONGOING or state.replicated is None:
            return
        chain = [state]
        while (before := chain[-1].previous) is not None and before.name == ONGOING:
            chain.append(before)
        first = next((each for each in reversed(chain) if self._is_in_memory(each)), None)
        if first is None:
            return
        timeout_us, interval_us = state.event.value["timeout_us"], self._timing.get(CLEANUP_INTERVAL, 0)
        since_us = max(
            first.event.time_us + timeout_us + self._clocks.bound_us,
            state.replicated.time_us,
            self.state.faults.healthy_since([event.node or 0]),
            *self._changes_us.get(state.partition.key, ()),
        )
        if event.time_us > since_us + interval_us + _MARGIN_US:
            self.report(
                HANGING,
                f"The transaction of {event.key} began at {seconds(first.event.time_us)} with a timeout of "
                f"{seconds(timeout_us)}, but was still open at {seconds(event.time_us)}. Broker {event.node} was "
                f"healthy, and checks timeouts every {seconds(interval_us)}",
                event,
                (first.event.index,),
                cause=self.cause_in((), [event.key or ""]),
            )

    def _is_in_memory(self, state: State) -> bool:
        """Whether the state's append cannot have failed. A failed one stays in the log, but not in memory."""
        shown, began_us = state.replicated, state.event.time_us
        return (
            shown is not None
            and shown.time_us - began_us < state.event.value["timeout_us"]
            and not any(
                began_us <= time_us <= shown.time_us for time_us in self._changes_us.get(state.partition.key, ())
            )
        )

    def finish(self) -> Result:
        logs = self.state.transaction_logs
        if self.heal is not None and self.end is not None:
            for key, states in logs.states.items():
                committed = [state for state in states if state.partition.is_committed(state.entry)]
                for state, following in pairwise([*committed, None]):
                    assert state is not None
                    self._check_deadline(key, state, self.end if following is None else following.event, self.heal)
        for record in logs.open_at_end():
            if not any(record.partition.holders(marker.entry) for marker in record.ended_by):
                self._check_known(record)
        return super().finish()

    def _check_deadline(self, key: str, state: State, until: Event, heal: Event) -> None:
        if state.name != ONGOING and state.name not in PREPARED:
            return
        load = self._loads.get(state.partition.key)
        if not self._is_in_memory(state) and (load is None or not state.event.index < load.index < until.index):
            return
        recovery_us = self.header.get("recovery_us") or {}
        involved = [state.partition.key, *(state.partitions if state.name in PREPARED else ())]
        changes_us = [
            time_us
            for partition in involved
            for time_us in self._changes_us.get(partition, ())
            if time_us < until.time_us
        ]
        slack_us = recovery_us.get("connections", 0) + recovery_us.get("replicas", 0)
        since_us = max(state.event.time_us, heal.time_us + recovery_us.get("brokers", 0), *changes_us, 0)
        if state.name == ONGOING:
            timeout_us = state.event.value["timeout_us"]
            since_us = max(since_us, _first_ongoing(state).event.time_us + timeout_us + self._clocks.bound_us)
            slack_us = recovery_us.get("connections", 0) + 2 * self._timing.get(CLEANUP_INTERVAL, 0)
            rule, what = HANGING, f"its timeout of {seconds(timeout_us)} had passed"
        else:
            rule, what = ENDS, "its markers should have been written"
        if until.time_us > since_us + slack_us:
            self.report_stuck(
                rule,
                f"The transaction of {key} was in the state {state.name} from {seconds(state.event.time_us)} to "
                f"{seconds(until.time_us)}, although {what}, and the faults had ended at {seconds(heal.time_us)}",
                until,
                [state.event.index],
                key,
                self.cause_in(involved, [key], shown_by=until),
            )

    def _check_known(self, record: Appended) -> None:
        logs, partition = self.state.transaction_logs, record.partition
        key = logs.ids.get(record.producer_id, "")
        state = logs.last_committed_state(key)
        if partition.topic_id in self.state.metadata.removed or (
            state is not None
            and state.producer_id == record.producer_id
            and partition.key in state.partitions
            and (state.name == ONGOING or state.name in PREPARED)
        ):
            return
        first = next(iter(record.open_records()), record)
        known = "has no state for it" if state is None else f"has the state {state.name} for {key}, without it"
        self.report(
            HANGING,
            f"A transaction of producer {record.producer_id} hangs in {partition.key} from offset "
            f"{first.entry.offset}: its coordinator {known}, so no marker will end it",
            self.end or record.event,
            [first.event.index, *(() if state is None else (state.event.index,))],
            key=partition.key,
            cause=self.cause_in([partition.key], [key]),
        )


def _first_ongoing(state: State) -> State:
    """Return the state with which the transaction began. A failed append of a decision may lie between."""
    first = state
    while state.previous is not None and (state.previous.name == ONGOING or state.previous.name in PREPARED):
        state = state.previous
        first = state if state.name == ONGOING else first
    return first


def _last_update(state: State) -> State:
    """Return the state from which the expiry counts. A completed transaction counts from its decision."""
    while state.previous is not None and state.name in COMPLETED:
        state = state.previous
    return state
