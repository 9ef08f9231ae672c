"""Checks that transactions work again after the faults, using only what the clients saw.

Examples of violations:

- TxnEventuallyEnds: a marker is lost and never sent again, so every new producer gets CONCURRENT_TRANSACTIONS.
- NoHangingTransaction: the final read of orders-0 waits for its whole timeout at the last stable offset 12, although
  the high watermark is 40.

An operation is late as in `recovery.services`, and one late commit for each id is enough. On a real cluster, the
attempts must have failed for the whole recovery period.
"""

from typing import Any

from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.observations import ABORTED_ON_PURPOSE
from fencepost.checkers.core.rule import Rule
from fencepost.checkers.kafka.black_box.refusals import is_refusal
from fencepost.checkers.kafka.checker import Target
from fencepost.checkers.kafka.run.gaps import is_recovery_checked
from fencepost.checkers.kafka.transactions.base import ENDS, HANGING, TransactionChecker
from fencepost.checkers.policy import causes
from fencepost.checkers.policy.causes import Cause
from fencepost.checkers.state.shared import SharedState
from fencepost.checkers.state.transactions import FinalReadCommitted
from fencepost.histories.durations import seconds
from fencepost.histories.event import FAIL, INVOKE, OK, Event
from fencepost.histories.group_partitions import OFFSETS_TOPIC, TRANSACTIONS_TOPIC
from fencepost.histories.plurals import count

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
CLEANUP_INTERVAL, _KAFKAS_CLEANUP_INTERVAL_US = "transaction_abort_interval_us", 10_000_000


class AfterFaults(TransactionChecker):
    """Knows whether the cluster could recover. late_us: from when it must work; None before the heal."""

    RECOVERY_EVENTS = frozenset({"heal", "recovered", "unregister-broker", "quiet-end"})

    def __init__(self, header: dict[str, Any], state: SharedState) -> None:
        super().__init__(header, state)
        self.heal: Event | None = None
        self.end: Event | None = None
        self.late_us: int | None = None
        self._missing: set[int] = set()

    def note_recovery(self, event: Event) -> None:
        """Take an event of `RECOVERY_EVENTS`."""
        if event.f == "heal":
            self.heal, value = event, event.value or {}
            self.late_us = event.time_us + (0 if self.is_real else value.get("quiet_us", 0) // 2)
            self._missing.update(value.get("outside", ()))
        elif event.f == "recovered":
            self.late_us = event.time_us
        elif event.f == "quiet-end":
            self.end = event
        elif event.type not in (INVOKE, FAIL):
            self._missing.add(int(event.key or -1))

    def lacks_topic(self, event: Event) -> bool:
        """Whether a simulated transaction sent to a partition that does not exist, or may have been deleted."""
        ledger = self.state.ledger
        return any(
            key not in ledger.named or ledger.requests.deletions(key.rpartition("-")[0])
            for key, _, _ in event.value.get("sends", ())
        )

    def report_stuck(self, rule: Rule, message: str, event: Event, others: list[int], key: str, cause: Cause) -> None:
        """Report a lack of progress. It is expected if a node that a permanent fault removed may be needed."""
        if self._missing and cause.reason is None and self._needs_missing_nodes():
            cause = Cause(causes.NODE_MISSING, f"The nodes {sorted(self._missing)} have failed permanently")
        if self.is_real and not is_recovery_checked(self.header):
            self.gap(message)
        else:
            self.report(rule, message, event, others, key=key, cause=cause)

    def _needs_missing_nodes(self) -> bool:
        """Whether a broker is missing, or so many voters or ZooKeeper servers that the metadata may be stuck."""
        quorums = (self.state.voters.in_force, self.header.get("zookeepers") or ())
        return (
            self.is_real
            or not self._missing.isdisjoint(self.header.get("brokers") or ())
            or any(
                quorum and 2 * len(self._missing.union(self.state.voters.lost).intersection(quorum)) >= len(quorum)
                for quorum in quorums
            )
        )


class TransactionProgress(AfterFaults):
    """Checks at the end of the history."""

    name = "transaction-progress"
    rules = (ENDS, HANGING)
    targets = (Target.SIMULATION, Target.REAL_KAFKA)
    consumes = AfterFaults.RECOVERY_EVENTS | {"txn", "init-transactions", "final-read"}

    def __init__(self, header: dict[str, Any], state: SharedState) -> None:
        super().__init__(header, state)
        self._late: dict[int | None, Event] = {}
        #: transactional id -> its late failures since its last late commit. `_committed` has the ids with one.
        self._failures: dict[str, list[tuple[Event, Event]]] = {}
        self._committed: set[str] = set()

    def feed(self, event: Event) -> None:
        if event.f in self.RECOVERY_EVENTS:
            self.note_recovery(event)
        elif event.f == "final-read":
            return
        elif event.type == INVOKE:
            if self.late_us is not None and event.time_us >= self.late_us:
                self._late[event.process] = event
        elif (invocation := self._late.pop(event.process, None)) is not None:
            self._complete(invocation, event)

    def _complete(self, invocation: Event, event: Event) -> None:
        key = event.key or ""
        if event.type != OK:
            # In a simulation, NoSpuriousFatalError decides whether a rival or a timeout explains an error.
            is_explained = not self.is_real and (event.error in STATE_ERRORS or self.lacks_topic(event))
            if event.error not in OWN_ERRORS and not is_refusal(event.error) and not is_explained:
                self._failures.setdefault(key, []).append((invocation, event))
        elif event.f == "txn" and event.value["sends"]:
            self._committed.add(key)
            self._failures.pop(key, None)

    def finish(self) -> Result:
        if self.heal is None:
            return self.not_applicable()
        for key, failures in self._failures.items():
            if self._is_stuck(key, failures, self.heal):
                self._report_id(key, failures, self.heal)
        finals = self.state.transactions.final_reads
        for partition, final in finals.items():
            if final.stable < final.end:
                self._check_hanging(partition, final, self.heal)
        return super().finish() if self._committed or self._failures or finals else self.not_applicable()

    def _is_stuck(self, key: str, failures: list[tuple[Event, Event]], heal: Event) -> bool:
        last = failures[-1][1]
        if self.is_real:
            return key not in self._committed and last.time_us >= heal.time_us + int(heal.value["quiet_us"])
        return len(failures) >= _ATTEMPTS or last.error == "TIMED_OUT"

    def _report_id(self, key: str, failures: list[tuple[Event, Event]], heal: Event) -> None:
        last = failures[-1][1]
        partitions = [
            each
            for transaction in self.state.transactions.all
            if transaction.id == key
            for each in (*transaction.partitions, *([OFFSETS_TOPIC] * bool(transaction.did.offsets)))
        ]
        replicas = int((self.header.get("properties") or {}).get(_REPLICAS, 1))
        why = (
            f". {TRANSACTIONS_TOPIC} cannot be created, because {_REPLICAS}={replicas} needs more brokers"
            if replicas > len(self.header.get("brokers") or range(replicas))
            else ""
        )
        self.report_stuck(
            ENDS,
            f"No transaction of {key} committed in {count(len(failures), 'attempt')} from "
            f"{seconds(failures[0][0].time_us)} on, although the faults had ended at {seconds(heal.time_us)}. The last "
            f"{'transaction' if last.f == 'txn' else 'initTransactions'} ended with {last.error}{why}",
            last,
            [failures[-1][0].index],
            key,
            self.cause_in(partitions, [key]),
        )

    def _check_hanging(self, partition: str, final: FinalReadCommitted, heal: Event) -> None:
        """A transaction may stay open until its timeout, unless a successor was initialised before the read."""
        history, read = self.state.transactions, final.call
        writers = [each for each in history.all if partition in each.partitions]
        candidates = [
            each
            for each in writers
            if any(key == partition and offset == final.stable for key, _, offset in each.did.sends)
        ] or [each for each in writers if any(key == partition and offset is None for key, _, offset in each.did.sends)]
        cleanup_us = (self.header.get("timing") or {}).get(CLEANUP_INTERVAL, _KAFKAS_CLEANUP_INTERVAL_US)
        for transaction in candidates:
            calls = [call for call in history.initialised if call.completion.key == transaction.id]
            timeout_us = max((call.invocation.value["timeout_us"] for call in calls), default=0)
            due_us = max(transaction.completion.time_us, self.late_us or 0) + timeout_us + 2 * cleanup_us
            is_ended = transaction.completion.type == OK or any(
                transaction.completion.index < call.invocation.index and call.completion.index < read.invocation.index
                for call in calls
            )
            if transaction.completion.index > read.invocation.index or (
                not is_ended and read.completion.time_us < due_us
            ):
                return
        if history.open or read.invocation.index < heal.index:
            return
        owner = f" The record there belongs to the {candidates[0]}." if len(candidates) == 1 else ""
        self.report_stuck(
            HANGING,
            f"A transaction hangs in {partition}: from {seconds(read.invocation.time_us)} to "
            f"{seconds(read.completion.time_us)}, read_committed could not read past offset {final.stable}, although "
            f"the high watermark was {final.end}.{owner}",
            read.completion,
            [index for each in candidates[:1] for index in each.events],
            partition,
            self.cause_in([partition], [each.id for each in candidates or writers]),
        )
