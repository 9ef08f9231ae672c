"""The producers' batches and transactions in each replica's log, from a replay of its records and markers.

A broker derives its open and aborted transactions from its log. The checkers compute the same here, independently, to
compare. A marker is the record that commits or aborts a producer's transaction in one partition.
"""

from dataclasses import dataclass, field

from fencepost.checkers.state.partition_ledger import RemoteCopy
from fencepost.checkers.state.replica_logs import LogEntry, ReplicaLog
from fencepost.histories import vocabulary as ev


@dataclass(slots=True)
class ProducerBatch:
    """A batch with a producer id.

    sequence: -1 if it has none.
    marker: (COMMIT or ABORT, coordinator epoch) or None.
    """

    producer_id: int
    epoch: int
    sequence: int
    base_offset: int
    size: int
    marker: tuple[str, int] | None


class ProducerBatches:
    """Finds a batch by its records. Only the leader that appends a batch reports its producer.

    The key is not the `LogEntry`, because a replica whose log has diverged earlier has another entry for that record.
    """

    def __init__(self) -> None:
        self._batches: dict[tuple[str | None, int, int, str], ProducerBatch] = {}

    def note(self, event: ev.LogAppend, entries: list[LogEntry]) -> None:
        """Note a `log-append` that names its producer.

        entries: the leader's log after it.
        """
        first, producer = entries[event.base_offset], event.producer
        if producer is None:
            raise ValueError("the batch has no producer")
        batch = ProducerBatch(*producer, first.offset, len(entries) - first.offset, event.marker)
        for entry in entries[first.offset :]:
            self._batches[event.key, entry.offset, entry.epoch, entry.record] = batch

    def containing(self, key: str | None, entry: LogEntry) -> ProducerBatch | None:
        """Return the batch of this partition that has the entry, or None."""
        return self._batches.get((key, entry.offset, entry.epoch, entry.record))

    def starting_at(self, key: str | None, entry: LogEntry) -> ProducerBatch | None:
        """Return the batch of this partition that begins with the entry, or None."""
        batch = self.containing(key, entry)
        return batch if batch is not None and batch.base_offset == entry.offset else None


#: Above every offset.
NO_OFFSET = 1 << 63


@dataclass(slots=True)
class TransactionInLog:
    """One transaction in one log.

    offsets: those of its records.
    marker_offset: `NO_OFFSET` while it is open.
    """

    producer_id: int
    offsets: list[int] = field(default_factory=list)
    marker_offset: int = NO_OFFSET
    is_aborted: bool = False

    def first_kept(self, log: ReplicaLog | RemoteCopy) -> int:
        """Return the first of its offsets that compaction has left, or `NO_OFFSET`."""
        return next((offset for offset in self.offsets if offset not in log.absent), NO_OFFSET)


class Replay:
    """The transactions of one replica's log up to the entry `last`.

    open: by producer id.
    """

    __slots__ = ("ended", "last", "open")

    def __init__(self) -> None:
        self.last: LogEntry | None = None
        self.open: dict[int, TransactionInLog] = {}
        self.ended: list[TransactionInLog] = []

    def unstable(self, high_watermark: int) -> list[TransactionInLog]:
        """Return the transactions that have no marker below the high watermark."""
        return [*self.open.values(), *(each for each in self.ended if each.marker_offset >= high_watermark)]


class LogTransactions:
    """Replays logs on demand.

    keys: the partitions that have had a transactional batch or a marker.
    """

    def __init__(self) -> None:
        self.keys: set[str | None] = set()
        self._batches = ProducerBatches()
        self._replays: dict[ReplicaLog, Replay] = {}

    def note(self, event: ev.LogAppend, log: ReplicaLog) -> None:
        """Note a leader's `log-append` of a transactional batch or a marker."""
        self.keys.add(event.key)
        self._batches.note(event, log.entries)

    def highest_stable_offset(self, key: str, log: ReplicaLog) -> int:
        """Return the highest last stable offset that the replica may correctly have.

        Each open transaction is taken to begin at its first record that this replica has. It may not know of earlier
        ones that were compacted away or that it never fetched.
        """
        high_watermark = log.high_watermark or 0
        unstable = self.of(key, log).unstable(high_watermark)
        return max(log.start, min([high_watermark, *(transaction.first_kept(log) for transaction in unstable)]))

    def of(self, key: str | None, log: ReplicaLog) -> Replay:
        """Continue the replay of the log, or start again if the log was truncated."""
        replay = self._replays.get(log)
        if replay is None or (replay.last is not None and not log.holds(replay.last)):
            replay = self._replays[log] = Replay()
        first_new = 0 if replay.last is None else replay.last.offset + 1
        for entry in log.entries[first_new:]:
            batch = self._batches.starting_at(key, entry)
            # A log that is truncated below its start can begin inside a batch. The replica has none of that batch.
            if batch is not None and entry.offset + batch.size > len(log.entries):
                break
            replay.last = entry
            if batch is not None and self._batches.containing(key, log.entries[entry.offset + batch.size - 1]) != batch:
                continue
            if batch is not None and batch.marker is None:
                transaction = replay.open.setdefault(batch.producer_id, TransactionInLog(batch.producer_id))
                transaction.offsets += range(entry.offset, entry.offset + batch.size)
            elif batch is not None and batch.marker is not None and batch.producer_id in replay.open:
                transaction = replay.open.pop(batch.producer_id)
                transaction.marker_offset, transaction.is_aborted = entry.offset, batch.marker[0] == "ABORT"
                replay.ended.append(transaction)
        return replay
