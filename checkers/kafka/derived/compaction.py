"""Checks that compaction does not change what a reader of the whole log ends up with.

The checkers' copy of a log keeps all its `entries`, and marks the compacted offsets as `absent`. So each offset that a
compaction has `removed` can be compared with the whole log. A replay of that log gives its transactions.

*CompactionKeepsLatest.* Example: broker 2 removes a group's offset 40 because offset 55 follows, but that commit is in
a transaction which is then aborted. If broker 2 becomes the coordinator, the group has no offset.

*CompactionRemovesReplaced.* Example: a group's offsets 40 and 55 are both left in the compacted part of the log. Such a
log grows without end, and each new coordinator takes longer to load it. Only the internal topics are checked.

The rules know the keys of records that the history names `key=value`, as those of the internal topics, and those to
which a workload gives keys.
"""

from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import MECHANISM, Layer, Rule
from fencepost.checkers.kafka.checker import BaseChecker
from fencepost.checkers.kafka.derived.log_transactions import LogTransactions, TransactionInLog
from fencepost.checkers.state.replica_logs import ReplicaLog
from fencepost.checkers.state.settings import CLEANUP_POLICY
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.group_partitions import INTERNAL_TOPICS
from fencepost.histories.header import Header
from fencepost.histories.record_keys import is_tombstone
from fencepost.histories.text.durations import seconds

COMPACTION = Rule(
    "CompactionKeepsLatest",
    "Compaction keeps the last committed value of each key, and the markers of kept records.",
    "manual",
    assumes=(),
    layer=Layer.REPLICATION,
    refutes=(ClaimKind.ACKNOWLEDGED_RECORDS,),
)
REPLACED = Rule(
    "CompactionRemovesReplaced",
    "The compacted part of a log has at most one record of each key.",
    "manual",
    kind=MECHANISM,
    layer=Layer.REPLICATION,
)


class Compactions(BaseChecker):
    """Checks that compaction removes only records that it may remove.

    Each compaction costs one pass over the replica's log.
    """

    name = "compactions"
    claim = ClaimKind.REPLICATED_LOGS
    rules = (COMPACTION, REPLACED)
    due = MappingProxyType({COMPACTION: ev.LogCompacted})
    needs = frozenset({"log-compacted"})

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        self._transactions = LogTransactions()

    @handles()
    def _on_append(self, event: ev.LogAppend) -> None:
        if event.is_of_transaction:
            self._transactions.note(event, self.state.ledger.of(event).replica(event.node))

    @handles()
    def _on_compacted(self, event: ev.LogCompacted) -> None:
        log = self.state.ledger.of(event).replica(event.node)
        self.compared(COMPACTION)
        if (mistake := self._first_mistake(event, log)) is not None:
            offset, why = mistake
            self.report(
                COMPACTION,
                f"At {seconds(event.time_us)} replica {event.node} of {event.key} compacted its log "
                f"and removed {log.entries[offset]}, although {why}.",
                event,
            )
        if event.key.startswith(INTERNAL_TOPICS):
            self._check_rest(event, log)

    def _check_rest(self, event: ev.LogCompacted, log: ReplicaLog) -> None:
        self.compared(REPLACED)
        kept: dict[str, int] = {}
        for entry in log.entries[: event.end_offset]:
            key, is_keyed, _ = entry.record.partition("=")
            if is_keyed and _is_kept(entry.offset, log) and kept.setdefault(key, entry.offset) != entry.offset:
                message = (
                    f"At {seconds(event.time_us)} replica {event.node} of {event.key} compacted its log, "
                    f"and kept both {log.entries[kept[key]]} and {entry}."
                )
                self.report(REPLACED, message, event)
                return

    def _first_mistake(self, event: ev.LogCompacted, log: ReplicaLog) -> tuple[int, str] | None:
        """Return the first offset that must not have been removed, and why."""
        settings = self.state.settings
        policies = settings.values(event.node, self.state.ledger.of(event).name, CLEANUP_POLICY)
        if event.removed and settings.has_receipts and policies and not any("compact" in policy for policy in policies):
            return event.removed[0], "the topic's cleanup.policy does not include compact"
        transactions = self._transactions.of(event.key, log)
        high_watermark = log.high_watermark or 0
        still_open = list(transactions.unstable(high_watermark))
        stable = min([high_watermark, *(transaction.first_kept(log) for transaction in still_open)])
        undecided = {offset for transaction in still_open for offset in transaction.offsets}
        aborted = {offset for ended in transactions.ended if ended.is_aborted for offset in ended.offsets}
        by_marker = {ended.marker_offset: ended for ended in transactions.ended}
        # For each key, the offset of its last committed record, and of the first one that the log still has.
        latest: dict[str, int] = {}
        first_kept: dict[str, int] = {}
        for entry in log.entries[:stable]:
            if entry.offset not in aborted and entry.offset not in undecided:
                key = entry.record.partition("=")[0]
                latest[key] = entry.offset
                if _is_kept(entry.offset, log):
                    first_kept.setdefault(key, entry.offset)
        for offset in event.removed:
            key, is_keyed, value = log.entries[offset].record.partition("=")
            if offset >= stable or offset in undecided:
                return offset, "it is not below the last stable offset"
            if offset in by_marker and _has_records_left(by_marker[offset], log):
                return offset, "records of its transaction are left"
            if not is_keyed or offset in aborted or latest[key] > offset:
                continue
            if value != "None" and not is_tombstone(
                log.entries[offset].record
            ):  # only a tombstone may go without a successor
                return offset, "no committed record with that key follows"
            if key in first_kept:
                return offset, f"it deletes the record at offset {first_kept[key]}, which is left"
        return None


def _has_records_left(transaction: TransactionInLog, log: ReplicaLog) -> bool:
    return any(_is_kept(offset, log) for offset in transaction.offsets)


def _is_kept(offset: int, log: ReplicaLog) -> bool:
    return offset >= log.start and offset not in log.absent
