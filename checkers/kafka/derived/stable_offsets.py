"""A replica's last stable offset, open transactions and aborted index follow from its log and its high watermark.

*LsoIsRight.* Example: broker 2 truncates the ABORT marker of producer 7, but does not open that transaction again. As
leader it then serves the records of producer 7 to read_committed consumers, and does not list them as aborted.

Compaction may remove the first records of an ended transaction, or all. The replica then knows a later first offset, or
none. So each first offset has a lowest and a highest right value; without compaction they are equal.
"""

from collections.abc import Sequence
from typing import Any

from fencepost.checkers.core.rule import Rule
from fencepost.checkers.kafka.checker import BaseChecker
from fencepost.checkers.kafka.derived.log_transactions import NO_OFFSET, LogTransactions, Replay, Transaction
from fencepost.checkers.kafka.derived.rows import DERIVED_STATE
from fencepost.checkers.state.replica_logs import ReplicaLog
from fencepost.checkers.state.shared import SharedState
from fencepost.histories.durations import seconds
from fencepost.histories.event import Event

LSO = Rule(
    "LsoIsRight",
    "A replica's last stable offset and its open and aborted transactions follow from its log.",
    "KIP-98",
    assumes=(),
)


class StableOffsets(BaseChecker):
    """Checks the replicas' reports, and every response to a read_committed consumer."""

    name = "stable-offsets"
    rules = (LSO,)
    consumes = frozenset({DERIVED_STATE, "log-append", "stable-read"})
    needs = frozenset({DERIVED_STATE})

    def __init__(self, header: dict[str, Any], state: SharedState) -> None:
        super().__init__(header, state)
        self._transactions = LogTransactions()

    def feed(self, event: Event) -> None:
        value = event.value
        if event.f == "log-append":
            if "transactional" in value or "marker" in value:
                self._transactions.note(event, self._log(event))
        elif event.f == "stable-read":
            self._check_read(event, self._log(event))
        elif value["what"] == "log" and (event.key in self._transactions.keys or "transactions" in value):
            self._check_report(event, self._log(event))

    def _log(self, event: Event) -> ReplicaLog:
        return self.state.ledger.of(event).replica(event.node or 0)

    def _check_report(self, event: Event, log: ReplicaLog) -> None:
        replay, reported = self._transactions.of(event.key, log), event.value.get("transactions", {})
        if reported:
            self._check_stable_offset(event, log, replay, reported)
        self._check_list(event, log, "has the open transactions", reported.get("open", ()), [*replay.open.values()])
        aborted = [each for each in replay.ended if each.is_aborted]
        self._check_list(event, log, "has the aborted transactions", reported.get("aborted", ()), aborted)

    def _check_read(self, event: Event, log: ReplicaLog) -> None:
        replay, value = self._transactions.of(event.key, log), event.value
        self._check_stable_offset(event, log, replay, value)
        if "end_offset" not in value:
            return
        begin, end = value["from_offset"], value["end_offset"]
        if end > value["last_stable_offset"]:
            self._report(
                event,
                f"served a read_committed fetch up to offset {end}, beyond its last stable offset "
                f"{value['last_stable_offset']}",
            )
        aborted = [
            each for each in replay.ended if each.is_aborted and each.marker_offset >= begin and each.offsets[0] < end
        ]
        what = f"served offsets {begin} to {end - 1} with the aborted transactions"
        self._check_list(event, log, what, value["aborted"], aborted, end)

    def _check_stable_offset(self, event: Event, log: ReplicaLog, replay: Replay, value: dict[str, Any]) -> None:
        high_watermark, reported = value["high_watermark"], value["last_stable_offset"]
        unstable = replay.unstable(high_watermark)
        lowest = min([high_watermark, *(each.offsets[0] for each in unstable)])
        highest = min([high_watermark, *(each.first_kept(log) for each in unstable)])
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
        expected: list[Transaction],
        end_offset: int = NO_OFFSET,
    ) -> None:
        """Compare entries of (producer id, first offset, and perhaps the marker's offset) with the transactions."""
        left = list(expected)
        for producer_id, first_offset, *marker in reported:
            found = next((each for each in left if _fits(each, producer_id, first_offset, log)), None)
            if found is None or marker not in ([], [found.marker_offset]):
                break
            left.remove(found)
        else:
            if all(each.first_kept(log) >= end_offset for each in left):
                return
        self._report(
            event,
            f"{what} {_listed(reported)}, but its log has "
            f"{_listed([(each.producer_id, each.offsets[0]) for each in expected])}",
        )

    def _report(self, event: Event, what: str) -> None:
        self.report(LSO, f"At {seconds(event.time_us)} replica {event.node} of {event.key} {what}.", event)


def _fits(transaction: Transaction, producer_id: int, first_offset: int, log: ReplicaLog) -> bool:
    """Return whether a replica may know the transaction under this producer and first offset."""
    highest = min(transaction.first_kept(log), transaction.offsets[-1])
    return producer_id == transaction.producer_id and transaction.offsets[0] <= first_offset <= highest


def _listed(transactions: Sequence[Sequence[int]]) -> str:
    """Name the last few transactions."""
    names = [f"producer {each[0]} from offset {each[1]}" for each in transactions[-4:]]
    return f"[{', '.join(['...', *names] if len(transactions) > len(names) else names)}]"
