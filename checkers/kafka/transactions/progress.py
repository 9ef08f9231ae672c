"""Checks that transactions work again after the faults, using only what the clients saw.

An operation is *late* if it begins when transactions must work again (`late_us`), at or after the heal that ends the
faults. An id is stuck if its late operations keep failing. A partition hangs if its final read, at read_committed,
stops at a last stable offset (`stable`) below the high watermark (`end`), and no transaction may still be open there.

Examples of violations:

- TxnEventuallyEnds: a marker is lost and never sent again, so every new producer gets CONCURRENT_TRANSACTIONS.
- NoHangingTransaction: the final read of orders-0 waits for its whole timeout at the last stable offset 12, although
  the high watermark is 40.

*TxnEventuallyEnds.* One commit for each id is enough. On a real cluster, the attempts must have failed for the whole
recovery period. A failed broker explains that only if one of the transaction's partitions needs it. If the
coordinator's partition was not polled, the verdict is then UNKNOWN. An error that the application or its group caused
is no failure of the transaction.
"""

from collections.abc import Container
from types import MappingProxyType
from typing import NamedTuple

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.details import NO_DETAILS, Details
from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.observations import ABORTED_ON_PURPOSE
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import Rule
from fencepost.checkers.kafka.black_box.refusals import is_refusal
from fencepost.checkers.kafka.checker import HistorySource
from fencepost.checkers.kafka.deadlines import is_recovery_checked
from fencepost.checkers.kafka.transactions.base import ENDS, HANGING, TransactionChecker
from fencepost.checkers.policy.causes import Cause
from fencepost.checkers.state import exemptions
from fencepost.checkers.state.majorities import lost_majority
from fencepost.checkers.state.shared import SharedState
from fencepost.checkers.state.survivors import Survivors, first_expected
from fencepost.checkers.state.transactions import ClientTransaction, FinalReadCommitted
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import INVOKE, OK, Event
from fencepost.histories.group_partitions import TRANSACTIONS_TOPIC
from fencepost.histories.header import Header, TimingName
from fencepost.histories.partition_names import key_of
from fencepost.histories.text.durations import seconds
from fencepost.histories.text.plurals import count

#: Errors that the application or its group caused, not the transaction's coordinator or partitions.
OWN_ERRORS = frozenset(
    {
        ABORTED_ON_PURPOSE,
        "RECORD_TOO_LARGE",
        "MESSAGE_TOO_LARGE",
        "UNKNOWN_TOPIC_OR_PARTITION",
        "ILLEGAL_GENERATION",
        "UNKNOWN_MEMBER_ID",
        "FENCED_INSTANCE_ID",
        "STALE_MEMBER_EPOCH",
        "FENCED_MEMBER_EPOCH",
        "REBALANCE_IN_PROGRESS",
    }
)
#: Errors that say that the producer's epoch, id or sequence is wrong. A lost or delayed message does not justify them.
STATE_ERRORS = frozenset(
    {
        "PRODUCER_FENCED",
        "INVALID_PRODUCER_EPOCH",
        "INVALID_TXN_STATE",
        "INVALID_PRODUCER_ID_MAPPING",
        "TRANSACTION_ABORTABLE",
        "OUT_OF_ORDER_SEQUENCE_NUMBER",
        "UNKNOWN_PRODUCER_ID",
    }
)
#: One failure may be left over from the faults.
_ATTEMPTS = 2
_REPLICAS = "transaction.state.log.replication.factor"
#: The name of transaction.abort.timed.out.transaction.cleanup.interval.ms in the header, and its default.
CLEANUP_INTERVAL: TimingName = "transaction_abort_interval_us"
_KAFKAS_CLEANUP_INTERVAL_US = 10_000_000


class _FailedTransaction(NamedTuple):
    """A transactional operation, late in the recovery period, that has not succeeded."""

    invocation: Event
    completion: ev.TransactionalOperation


class AfterFaults(TransactionChecker):
    """The base class of the checkers of transactions after the faults. It knows whether the cluster could recover."""

    @property
    def late_us(self) -> int | None:
        """From when transactions must work; None before the heal."""
        faults = self.state.faults
        return faults.heal.time_us if self.is_real and faults.heal else faults.late_us

    def lacks_topic(self, rule: Rule, invocation: Event, event: ev.TransactionalOperation) -> bool:
        """Whether a simulated transaction sent to a partition that does not exist, or that a deletion affects.

        A failure of such a transaction is no violation. If a deletion is the reason, this also counts a skipped check
        of `rule`.
        """
        keys = {key for key, _, _ in event.sends} if isinstance(event, ev.Txn) else set()
        if self.is_exempt_in_advance(
            [rule], exemptions.deleted_destination(self.state, keys, invocation, event), event
        ):
            return True
        removed = self.state.metadata.removed
        hosted = (key for key, partition in self.state.ledger.named.items() if partition.topic_id not in removed)
        return not keys <= {*hosted, *map(key_of, self.state.metadata.partitions)}

    def why_stuck(self, ids: list[str], places: list[str], since: Event, until: Event | None = None) -> Cause:
        """Return what explains that these transactional ids are stuck: lost records, or nodes that are down for good.

        places: the partitions that the transactions need, besides those of their coordinators.
        """
        cause = self.cause_in(places, ids, since, until)
        survivors = Survivors(self.header, self.state)
        if self.is_polled:
            needed = (*places, *map(survivors.seen_home, ids))
            missing = first_expected([lost_majority(self.state), *map(survivors.seen_unavailable, needed)])
        else:
            missing = first_expected([survivors.unavailable(*places), *map(survivors.stuck_transaction, ids)])
        return missing if cause.reason is None and missing.reason else cause

    def report_stuck(
        self,
        rule: Rule,
        message: str,
        event: Event,
        others: list[int],
        key: str,
        cause: Cause,
        details: Details = NO_DETAILS,
        overdue: int | None = None,
    ) -> None:
        """Report that transactions are stuck after the faults.

        On a real cluster, two cases give a gap instead, because Kafka may not be at fault. In the first, the test
        itself had a problem, such as a fault's command that failed. In the second, some brokers are down for good, and
        no poll has shown whether the transaction coordinator's partition depends on them.
        """
        failed = sorted(self.state.faults.failed.intersection(self.header.brokers))
        # `seen_home` gives only the topic if no poll of the real brokers has shown its partitions.
        is_unseen = self.is_real and Survivors(self.header, self.state).seen_home(key) == TRANSACTIONS_TOPIC
        if self.is_real and not is_recovery_checked(self.header):
            self.gap(message)
        elif is_unseen and failed and cause.reason is None:
            self.gap(f"{message}. The history does not show whether its coordinator needs the failed brokers {failed}")
        else:
            change = None if event.key == key else self.state.last_change(key, event.index)
            self.report(
                rule, message, event, others, key=key, cause=cause, decisive=change, details=details, overdue=overdue
            )


class TransactionProgress(AfterFaults):
    """Checks, at the end of the history, that transactions work again after the faults and that none hangs."""

    name = "transaction-progress"
    claim = ClaimKind.TRANSACTIONS
    rules = (ENDS, HANGING)
    due = MappingProxyType({ENDS: ev.Txn, HANGING: ev.QuietEnd})
    targets = (HistorySource.SIMULATION, HistorySource.REAL_KAFKA)
    consumes = frozenset({"final-read"})

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        self._late: dict[int | None, Event] = {}
        #: transactional id -> its late failures since its last late commit. `_committed` has the ids with one.
        self._failures: dict[str, list[_FailedTransaction]] = {}
        self._committed: set[str] = set()

    def is_due(self, event: Event) -> bool:
        history, late_us = self.state.transactions, self.late_us
        if not isinstance(event, ev.Txn):
            return bool(history.final_reads)
        if late_us is None or event.type != OK or not event.sends:
            return False
        return any(each.completion is event and each.invocation.time_us >= late_us for each in history.all)

    @handles()
    def _on_operation(self, event: ev.TransactionalOperation) -> None:
        if event.type == INVOKE:
            if self.late_us is not None and event.time_us >= self.late_us:
                self._late[event.process] = event
        elif (invocation := self._late.pop(event.process, None)) is not None:
            self._complete(invocation, event)

    def _complete(self, invocation: Event, event: ev.TransactionalOperation) -> None:
        key = event.key
        if event.type != OK:
            # In a simulation, NoSpuriousFatalError decides whether a rival or a timeout explains an error.
            is_own = event.error in OWN_ERRORS or is_refusal(event.error)
            if is_own or (not self.is_real and event.error in STATE_ERRORS):
                return
            if self.is_real or not self.lacks_topic(ENDS, invocation, event):
                self._failures.setdefault(key, []).append(_FailedTransaction(invocation, event))
        elif isinstance(event, ev.Txn) and event.sends:
            self._committed.add(key)
            self._failures.pop(key, None)

    def finish(self) -> Result:
        heal = self.state.faults.heal
        if heal is None:
            return self.not_applicable()
        self.compared(ENDS, len({*self._committed, *self._failures}))
        for key, failures in self._failures.items():
            last, is_stuck = failures[-1].completion, self._is_stuck(key, failures, heal)
            if is_stuck or not (
                key in self._committed or self.is_exempt(ENDS, exemptions.first_attempts(key, last), last)
            ):
                self._report_id(key, failures, heal)
        finals = self.state.transactions.final_reads
        self.compared(HANGING, len(finals))
        for partition, final in finals.items():
            if final.stable < final.end:
                self._check_hanging(partition, final, heal)
        return super().finish() if self._committed or self._failures or finals else self.not_applicable()

    def _is_stuck(self, key: str, failures: list[_FailedTransaction], heal: ev.Heal) -> bool:
        last = failures[-1].completion
        if self.is_real:
            return key not in self._committed and last.time_us >= heal.time_us + heal.quiet_us
        return len(failures) >= _ATTEMPTS or last.error == "TIMED_OUT"

    def _report_id(self, key: str, failures: list[_FailedTransaction], heal: Event) -> None:
        last = failures[-1].completion
        first = failures[0].invocation
        partitions = [each for _, failure in failures for each in self.state.needed_by(failure)]
        replicas = int(self.header.properties.get(_REPLICAS, 1))
        is_too_many = 0 < len(self.header.brokers) < replicas
        why = f". {TRANSACTIONS_TOPIC} cannot be created, because {_REPLICAS}={replicas} needs more brokers"
        message = (
            f"No transaction of {key} committed in {count(len(failures), 'attempt')} from "
            f"{seconds(first.time_us)} on, although the faults had ended at {seconds(heal.time_us)}. The last "
            f"{'transaction' if last.f == 'txn' else 'initTransactions'} ended with {last.error}"
        )
        message += why if is_too_many else ""
        self.report_stuck(
            ENDS,
            message,
            last,
            [failures[-1].invocation.index],
            key,
            self.why_stuck([key], partitions, first),
            details=Details(times_us=(first.time_us,), keys=tuple(dict.fromkeys(partitions))),
            overdue=self.overdue_at_end(),
        )

    def _check_hanging(self, partition: str, final: FinalReadCommitted, heal: Event) -> None:
        """Report a final read that stopped before the high watermark, unless a transaction may still be open there."""
        history, read = self.state.transactions, final.call
        writers = [each for each in history.all if partition in each.partitions]
        # Who wrote the record at which the read stopped? Unless that is certain, any unacknowledged send may have.
        owners = candidates = _senders(writers, partition, final.held_at)
        if not owners or len(final.held_at) > 1:
            candidates = owners + [each for each in _senders(writers, partition, (None,)) if each not in owners]
        is_too_early = any(self._may_be_open(candidate, final) for candidate in candidates)
        is_held = not owners and any(self._may_hold(each, partition, final) for each in history.open)
        may_be_open = is_too_early or is_held or read.invocation.index < heal.index
        waiting = exemptions.not_yet_due(partition, read.invocation, read.completion.time_us)
        if may_be_open and self.is_exempt(HANGING, waiting, read.completion, partition):
            return
        owner = f" The record there belongs to the {candidates[0]}." if len(candidates) == 1 else ""
        message = (
            f"A transaction hangs in {partition}: from {seconds(read.invocation.time_us)} to "
            f"{seconds(read.completion.time_us)}, read_committed could not read past offset {final.stable}, although "
            f"the high watermark was {final.end}.{owner}"
        )
        shown = list(candidates[0].events if candidates else ())
        ids = [candidate.id for candidate in candidates or writers]
        since = min([read.invocation, *(candidate.invocation for candidate in candidates)])
        cause = Survivors(self.header, self.state).remote_unreadable(partition, final.stable)
        if cause.reason is None:
            cause = self.why_stuck(ids, [partition], since)
        self.report_stuck(HANGING, message, read.completion, shown, partition, cause)

    def _may_be_open(self, transaction: ClientTransaction, final: FinalReadCommitted) -> bool:
        """Whether the transaction may still have been open at the final read.

        A transaction may stay open until its timeout, unless a successor was initialised before the read.
        """
        read, end = final.call, transaction.completion
        if end.index > read.invocation.index:
            return True
        inits = [call for call in self.state.transactions.initialised if call.completion.key == transaction.id]
        has_successor = any(
            end.index < call.invocation.index and call.completion.index < read.invocation.index for call in inits
        )
        if end.type == OK or has_successor:
            return False
        timeout_us = max((call.completion.timeout_us for call in inits), default=0)
        cleanup_us = self.header.timing.get(CLEANUP_INTERVAL, _KAFKAS_CLEANUP_INTERVAL_US)
        aborted_by_us = max(end.time_us, self.late_us or 0) + timeout_us + 2 * cleanup_us
        # Clients do not see which broker is the coordinator.
        error_us = self.state.clocks.error_us(
            self.header.brokers, transaction.invocation.time_us, read.completion.time_us
        )
        return read.completion.time_us < aborted_by_us + error_us

    def _may_hold(self, invocation: Event, partition: str, final: FinalReadCommitted) -> bool:
        """Whether a transaction that never completed may have written the record at the last stable offset.

        On a real cluster the history does not show where such a transaction has written, so any that had begun counts.
        """
        if invocation.index > final.call.completion.index:
            return False
        return self.is_real or any(
            each.partition.key == partition
            and each.entry.offset in final.held_at
            and each.event.index > invocation.index
            for each in self.state.transaction_logs.appended_for(invocation.key or "")
        )


def _senders(
    transactions: list[ClientTransaction], partition: str, offsets: Container[int | None]
) -> list[ClientTransaction]:
    """Return the transactions that sent a record to one of these offsets of the partition.

    None in `offsets` matches a send whose offset the producer never learned.
    """
    return [
        transaction
        for transaction in transactions
        if any(key == partition and at in offsets for key, _, at in transaction.completion.sends)
    ]
