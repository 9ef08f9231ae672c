"""Checks a replica's last stable offset, open transactions and aborted index against its log and high watermark.

The checker replays the replica's log to find its transactions, and compares them with the replica's reports of its own
state (`DerivedState`) and with its responses at read_committed (`StableRead`). A transaction is *unstable* until its
marker is below the high watermark. `first_kept` is the first of its `offsets` that compaction has left.

*LsoIsRight.* Example: broker 2 truncates the ABORT marker of producer 7, but does not open that transaction again. As
leader it then serves the records of producer 7 to read_committed consumers, and does not list them as aborted.

Compaction may remove the first records of an ended transaction, or all. The replica then knows a later first offset, or
none. So each first offset has a lowest and a highest right value; without compaction they are equal. The same holds for
a follower that has started over. The last stable offset is never below the log start offset.

A remote segment has the index of the replica that copied it. If that replica had started over, the index lacks the
transactions whose records all lie below its new start (ProducerAppendInfo.appendEndTxnMarker). No consumer gets those
records from that segment.
"""

from collections.abc import Sequence
from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.details import NO_DETAILS, Details
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import MECHANISM, Layer, Rule
from fencepost.checkers.kafka.checker import BaseChecker
from fencepost.checkers.kafka.derived.log_transactions import NO_OFFSET, LogTransactions, Replay, TransactionInLog
from fencepost.checkers.state.partition_ledger import RemoteCopy
from fencepost.checkers.state.replica_logs import ReplicaLog
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.header import Header
from fencepost.histories.text.durations import seconds

LSO = Rule(
    "LsoIsRight",
    "A replica's last stable offset and its open and aborted transactions follow from its log.",
    "KIP-98",
    assumes=(),
    kind=MECHANISM,
    layer=Layer.REPLICATION,
)


class StableOffsets(BaseChecker):
    """Checks the last stable offsets and transactions that replicas report, or send to read_committed consumers."""

    name = "stable-offsets"
    claim = ClaimKind.TRANSACTIONS
    rules = (LSO,)
    due = MappingProxyType({LSO: ev.StableRead})
    needs = frozenset({ev.DerivedState.F})

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        self._transactions = LogTransactions()

    @handles()
    def _on_append(self, event: ev.LogAppend) -> None:
        if event.is_of_transaction:
            self._transactions.note(event, self._log(event))

    def _log(self, event: ev.ReplicaEvent | ev.DerivedState) -> ReplicaLog:
        return self.state.ledger.of(event).replica(event.node)

    @handles()
    def _check_report(self, event: ev.DerivedState) -> None:
        if event.what != "log" or (event.key not in self._transactions.keys and event.transactions is None):
            return
        self.compared(LSO)
        log, reported = self._log(event), event.transactions or {}
        replay = self._transactions.of(event.key, log)
        if reported:
            self._check_stable_offset(event, log, replay, reported["high_watermark"], reported["last_stable_offset"])
        self._check_list(event, log, "has the open transactions", reported.get("open", ()), [*replay.open.values()])
        aborted = [each for each in replay.ended if each.is_aborted]
        self._check_list(event, log, "has the aborted transactions", reported.get("aborted", ()), aborted)

    @handles()
    def _check_read(self, event: ev.StableRead) -> None:
        self.compared(LSO)
        log, end = self._log(event), event.end_offset
        replay = self._transactions.of(event.key, log)
        self._check_stable_offset(event, log, replay, event.high_watermark, event.last_stable_offset)
        if end is None:
            return
        begin = event.from_offset
        if end > event.last_stable_offset:
            self._report(
                event,
                f"served a read_committed fetch up to offset {end}, beyond its last stable offset "
                f"{event.last_stable_offset}",
            )
        aborted = [
            each for each in replay.ended if each.is_aborted and each.marker_offset >= begin and each.offsets[0] < end
        ]
        what = f"served offsets {begin} to {end - 1} with the aborted transactions"
        remote = self.state.timeline.last(event.index, ev.RemoteRead, node=event.node, key=event.key)
        is_remote = remote is not None and remote.index == event.index - 1
        copy = self.state.ledger.of(event).copies.get(remote.segment) if remote and is_remote else None
        self._check_list(event, log, what, event.aborted, aborted, end, copy)

    def _check_stable_offset(
        self, event: Event, log: ReplicaLog, replay: Replay, high_watermark: int, reported: int
    ) -> None:
        unstable = replay.unstable(high_watermark)
        lowest = max(log.start, min([high_watermark, *(each.offsets[0] for each in unstable)]))
        highest = max(log.start, min([high_watermark, *(each.first_kept(log) for each in unstable)]))
        if not lowest <= reported <= highest:
            self._report(
                event,
                f"has the last stable offset {reported}, but its log and its high watermark "
                f"{high_watermark} give {lowest}",
            )

    def _check_list(
        self,
        event: Event,
        log: ReplicaLog,
        what: str,
        reported: Sequence[Sequence[int]],
        expected: list[TransactionInLog],
        end_offset: int = NO_OFFSET,
        copy: RemoteCopy | None = None,
    ) -> None:
        """Compare entries of (producer id, first offset, and perhaps the marker's offset) with the transactions.

        copy: the remote segment that was read, if any. Its index has the transactions that end in it.
        """

        def first_kept(transaction: TransactionInLog) -> int:
            # The cleaner removes an ABORT marker with its entry in the index, once the records before it are deleted.
            if transaction.marker_offset in log.absent and transaction.offsets[-1] < log.start:
                return NO_OFFSET
            is_in_copy = copy is not None and transaction.marker_offset < copy.offsets_shared_with(log).stop
            return transaction.first_kept(copy if copy and is_in_copy else log)

        left = list(expected)
        for producer_id, first_offset, *marker in reported:
            found = next((each for each in left if _fits(each, producer_id, first_offset, first_kept(each))), None)
            if found is None or marker not in ([], [found.marker_offset]):
                break
            left.remove(found)
        else:
            # Each reported entry fits. A transaction may be left out only if none of its records is left in the range.
            if all(first_kept(each) >= end_offset for each in left):
                return
        producers = {producer_id for producer_id, *_ in reported} | {each.producer_id for each in expected}
        self._report(
            event,
            f"{what} {_listed(reported)}, but its log has "
            f"{_listed([(each.producer_id, each.offsets[0]) for each in expected])}",
            details=Details(producers=tuple(sorted(producers))),
        )

    def _report(self, event: Event, what: str, details: Details = NO_DETAILS) -> None:
        self.report(
            LSO, f"At {seconds(event.time_us)} replica {event.node} of {event.key} {what}.", event, details=details
        )


def _fits(transaction: TransactionInLog, producer_id: int, first_offset: int, first_kept: int) -> bool:
    """Return whether a replica may know the transaction under this producer and first offset."""
    highest = min(first_kept, transaction.offsets[-1])
    return producer_id == transaction.producer_id and transaction.offsets[0] <= first_offset <= highest


def _listed(transactions: Sequence[Sequence[int]]) -> str:
    """Name the last few transactions."""
    names = [f"producer {transaction[0]} from offset {transaction[1]}" for transaction in transactions[-4:]]
    return f"[{', '.join(['...', *names] if len(transactions) > len(names) else names)}]"
