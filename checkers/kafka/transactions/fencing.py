"""ProducerFencing, as far as clients can see it: a producer commits nothing once its successor is initialised.

*ProducerFencing.* Example: producer A has the id "billing". Producer B initialises that id from 5.0 s to 5.1 s. A calls
commit at 5.3 s, and succeeds. A commit that A called before 5.1 s may succeed, because it may have been decided first.

*ProducerFencing.* The id can expire `transactional.id.expiration.ms` after B's initialisation. If the coordinator's log
has that tombstone and then a new start of the id, B fences A no longer.
"""

from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.findings import Result
from fencepost.checkers.kafka.checker import HistorySource
from fencepost.checkers.kafka.transactions.base import FENCING, TransactionChecker
from fencepost.checkers.state.transaction_logs import DEAD, EMPTY
from fencepost.checkers.state.transactions import ClientTransaction, CompletedCall
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import OK, Event
from fencepost.histories.text.durations import seconds

_KAFKAS_EXPIRATION_MS = 604_800_000


class ReplacedProducers(TransactionChecker):
    """Checks, at the end of the history, that a producer commits nothing once its successor is initialised."""

    name = "replaced-producers"
    claim = ClaimKind.TRANSACTIONS
    rules = (FENCING,)
    due = MappingProxyType({FENCING: ev.QuietEnd})
    targets = (HistorySource.SIMULATION, HistorySource.REAL_KAFKA)
    consumes = frozenset({"txn", "init-transactions"})

    def is_due(self, event: Event) -> bool:
        return bool(self._replaced())

    def finish(self) -> Result:
        visible = self.state.transactions.visible()  # the records that were read at read_committed
        replaced = self._replaced()
        self.compared(FENCING, len(replaced))
        for transaction, successor in replaced:
            end = transaction.completion
            is_acknowledged = end.type == OK and bool(end.sends or end.offsets)  # an empty commit proves nothing
            was_read = any(record in visible for _, record, _ in end.sends)
            if is_acknowledged or was_read:
                self._report(transaction, successor)
        return super().finish() if replaced else self.not_applicable()

    def _replaced(self) -> list[tuple[ClientTransaction, CompletedCall[ev.InitTransactions]]]:
        """Return the transactions that were still open when another producer had taken over their id.

        A transaction counts as open until `ending_us`, when its application asked to end it.
        """
        successors = self._successors()
        replaced = []
        for each in self.state.transactions.all:
            later = successors.get((each.id, each.completion.producer), ())
            earlier = (other for other in later if other.completion.time_us < each.ending_us)
            if (
                successor := next((other for other in earlier if not self._has_expired(other, each)), None)
            ) is not None:
                replaced.append((each, successor))
        return replaced

    def _successors(self) -> dict[tuple[str, str], list[CompletedCall[ev.InitTransactions]]]:
        """Return, for each (id, producer), the initialisations of that id that began after its own had ended."""
        calls = self.state.transactions.initialised
        found: dict[tuple[str, str], list[CompletedCall[ev.InitTransactions]]] = {}
        for position, own in enumerate(calls):
            key, ended = own.completion.key, own.completion.index
            if later := [
                call for call in calls[position + 1 :] if call.completion.key == key and call.invocation.index > ended
            ]:
                found[key, own.completion.producer] = later
        return found

    def _has_expired(self, successor: CompletedCall[ev.InitTransactions], transaction: ClientTransaction) -> bool:
        """Whether the log has the successor's state, a timely tombstone and a new start, before a transaction's end."""
        asked, end = successor.invocation, transaction.completion
        written = iter(self.state.timeline.later(asked.index, ev.TxnStateWritten, key=transaction.id))
        # Each search continues the one before.
        own, dead, new = (
            next((logged for logged in written if logged.state == state), None) for state in (EMPTY, DEAD, EMPTY)
        )
        if own is None or dead is None or new is None or new.index > end.index:
            return False
        error_us = self.state.coordinators_clock_error_us(dead.partition, own._replace(time_us=asked.time_us), dead)
        limit_ms = int(self.header.properties.get("transactional.id.expiration.ms", _KAFKAS_EXPIRATION_MS))
        return dead.time_us - asked.time_us + error_us >= limit_ms * 1_000

    def _report(self, transaction: ClientTransaction, successor: CompletedCall[ev.InitTransactions]) -> None:
        self.report(
            FENCING,
            f"Producer {successor.completion.producer} had initialised {transaction.id} by "
            f"{seconds(successor.completion.time_us)}, which must fence producer {transaction.completion.producer}. "
            f"But that producer's transaction was still open at {seconds(transaction.ending_us)}, and committed",
            transaction.completion,
            (transaction.invocation.index, successor.completion.index),
            cause=self.cause_of(transaction, since=min(transaction.invocation, successor.invocation).index),
        )
