"""One replica's log, and what is derived from it: the leader epoch cache, the producers and the transactions.

Appends go to the page cache, and are synced only if flush.messages or flush.ms require it, or when their segment is
rolled; durability comes from replication. So a power loss drops the unsynced tail, and a process crash drops nothing.
The epoch cache is checkpointed, and is truncated to the log end when the log is opened.

In Kafka, the sync for flush.messages and that of a new epoch block their thread, which holds the log's lock. Here the
log is `blocked` for that time: it still takes batches, but none of them is acknowledged or committed, and a follower
does not fetch. A truncation and its checkpoints are durable at once; Kafka writes that of the epochs in the background.

The cache keeps the epochs below the log start, which Kafka's does not. So a follower that has diverged there is found
out; in Kafka it keeps those records, below its own start (EPOCHS-BELOW-START). The batches below the start no longer
count for the size of their segment.
"""

from bisect import bisect_left, bisect_right
from collections.abc import Callable, Iterator, Sequence
from itertools import chain
from typing import Any, NamedTuple

from fencepost.model.broker.storage.batch_file import BatchFile
from fencepost.model.broker.storage.log_directory import EPOCH_CHECKPOINT, LogDirectory
from fencepost.model.broker.storage.producer_state import ProducerState
from fencepost.model.broker.storage.segments import Segment
from fencepost.model.broker.storage.transaction_index import TransactionIndex
from fencepost.model.kernel.disk import DurableFile
from fencepost.model.kernel.node import Node
from fencepost.model.protocol.data import FetchRequest
from fencepost.model.protocol.records import RecordBatch

UNDEFINED = (-1, -1)


class RemotePart(NamedTuple):
    """What a remote segment tells of the log below the local start. batches: those whose producers it knows."""

    segment_id: str
    start_offset: int
    batches: Sequence[RecordBatch]


class BlockingSync(NamedTuple):
    """An fsync that blocks the log. The records from `from_offset` on wait for it, and so do some callbacks."""

    from_offset: int
    waiting: list[tuple[Callable[..., None], tuple[Any, ...]]]


class ReplicaLog:
    """A log and its epoch cache [(epoch, start offset)], ascending in both.

    start_offset, end_offset: the log start offset, and the log end offset (LEO), exclusive.
    local_start_offset: the records below it are only in tiered storage.
    remote_end_offset: the records below it are known to be copied there; -1 until a task has looked that up.
    latest_epoch: the newest epoch in the cache, -1 for an empty one.
    compacted_end: the end of the last compaction since the log was opened, truncated or reset.
    snapshot_offset: that of the snapshot from which Kafka would last have loaded the producers.
    fetch_request: a follower's request for what follows this log. Every change of the log drops it.
    blocked: the fsyncs that block it, oldest first.
    witness: the `ReplicaWitness` of the partition that has opened it.
    """

    __slots__ = (
        "_active_bytes",
        "_active_since_us",
        "_checkpoint",
        "_file",
        "_flushed_end",
        "_node",
        "_snapshots",
        "blocked",
        "compacted_end",
        "directory",
        "end_offset",
        "epochs",
        "fetch_request",
        "flushed_us",
        "latest_epoch",
        "local_start_offset",
        "name",
        "producers",
        "remote_end_offset",
        "snapshot_offset",
        "start_offset",
        "transactions",
        "witness",
    )
    end_offset: int

    def __init__(self, node: Node, name: str, directory: LogDirectory) -> None:
        self._node = node
        self.directory = directory
        self.blocked: list[BlockingSync] = []
        self.name = name
        self.witness: Any = None
        file = node.disk.log(name, BatchFile)
        assert isinstance(file, BatchFile)
        self._file = file
        self.fetch_request: FetchRequest | None = None
        #: The size of the active segment, and the timestamp of its first batch.
        self._active_bytes = self._active_since_us = 0
        self._replay()
        #: The offsets of Kafka's snapshots of producers, apart from those at the start of each segment.
        self._snapshots = [self.end_offset]
        self.snapshot_offset = self.end_offset
        #: The end offset at the last flush that has begun.
        self._flushed_end = 0
        self._checkpoint = node.disk.cell(EPOCH_CHECKPOINT + name, ())
        self.epochs: list[tuple[int, int]] = []
        #: The wall clock time of the last sync, or of opening the log.
        self.flushed_us = node.wall_us
        for epoch, start in self._checkpoint.value:
            if start < self.end_offset or (start == self.end_offset == 0):
                self.epochs.append((epoch, start))
        for batch in file.entries:
            if not self.epochs or batch.leader_epoch > self.epochs[-1][0]:
                self.epochs.append((batch.leader_epoch, batch.base_offset))
        self._note_latest_epoch()
        if tuple(self.epochs) != self._checkpoint.value:
            # Removed epochs must not reappear when the log grows again (LogLoader, truncateFromEndAsyncFlush).
            self._write_checkpoint()

    @property
    def start_epoch(self) -> int:
        """The epoch at the log's start, -1 if the cache does not reach back to it."""
        return self.epoch_at(self.start_offset)

    def epoch_at(self, offset: int) -> int:
        """Return the epoch of an offset, or -1 if the cache does not reach back to it."""
        return next((epoch for epoch, start in reversed(self.epochs) if start <= offset), -1)

    @property
    def checkpointed_high_watermark(self) -> int:
        """The high watermark in the checkpoint, which may be stale, within the log's offsets."""
        return max(
            self.local_start_offset,
            min(self.directory.high_watermarks.durable_value.get(self.name, 0), self.end_offset),
        )

    @property
    def durable_epochs(self) -> tuple[tuple[int, int], ...]:
        """The epochs in the synced checkpoint."""
        epochs: tuple[tuple[int, int], ...] = self._checkpoint.durable_value
        return epochs

    # --- writing --------------------------------------------------------------------------------------------------

    def write_fails(self) -> bool:
        """Return whether the disk refuses writes. The broker then halts soon (LogManager.handleLogDirFailure)."""
        return self._node.disk.write_fails(self.name)

    def roll_if_due(self, batch: RecordBatch, segment_bytes: int, segment_us: int) -> None:
        """Begin a new segment if the batch would make the active one too large or too old (LogSegment.shouldRoll)."""
        if self._active_bytes and (
            self._active_bytes + batch.size_bytes > segment_bytes
            or batch.max_timestamp_us - self._active_since_us > segment_us
        ):
            self.roll(batch.base_offset)

    def roll(self, next_offset: int) -> None:
        """Close the active segment, which must have a batch, and sync it in the background (UnifiedLog.roll)."""
        self._file.segment_starts.append(next_offset)
        self._active_bytes = 0
        self.flush()

    def append(self, batch: RecordBatch) -> None:
        """Append one batch, and add its epoch to the cache if the epoch has changed."""
        if self.witness is not None:
            self.witness.note_append(batch, self.end_offset)
        if batch.leader_epoch != self.latest_epoch:
            self.assign_epoch(batch.leader_epoch, batch.base_offset)
        self._file.append(self._node.now_us, batch)
        self.end_offset, self.fetch_request = batch.end_offset, None
        if not self._active_bytes:
            self._active_since_us = batch.max_timestamp_us
        self._active_bytes += batch.size_bytes
        if batch.producer_id >= 0:
            self._learn(batch)

    def _learn(self, batch: RecordBatch) -> None:
        self.producers.learn(batch)
        if batch.is_transactional:
            self.transactions.learn(batch)

    def _replay(self) -> None:
        """Derive the producers and transactions from the file. A transaction whose marker is gone is open again."""
        self.start_offset, self.end_offset = self._file.log_start_offset, self._file.end_offset
        self.local_start_offset = self._file.start_offset
        self.remote_end_offset = -1
        self.compacted_end, self.fetch_request = 0, None
        self._measure_active_segment()
        self.producers = ProducerState()
        self.transactions = TransactionIndex()
        for batch in chain(self._file.deleted, self._file.entries):
            if batch.producer_id >= 0:
                self._learn(batch)

    def _measure_active_segment(self) -> None:
        file = self._file
        active = file.entries[file.index_of(file.segment_starts[-1]) :] if file.segment_starts else file.entries
        self._active_bytes = sum(batch.size_bytes for batch in active)
        self._active_since_us = active[0].max_timestamp_us if active else 0

    @property
    def unflushed(self) -> int:
        """The number of records above the recovery point, without those whose flush has begun."""
        return self.end_offset - max(self._flushed_end, self._file.recovery_point)

    def flush(self) -> None:
        """Sync the log in the background."""
        self.flushed_us = self._node.wall_us
        self._node.disk.fsync(self._file, self._node.schedule, stream=self._node.log_jitter)

    def flush_blocking(self, from_offset: int) -> None:
        """Sync the log as the last step of the append that began at `from_offset`."""
        self._flushed_end, self.flushed_us = self.end_offset, self._node.wall_us
        self._block(self._file, from_offset)

    def _block(self, file: DurableFile, from_offset: int) -> None:
        sync = BlockingSync(from_offset, [])
        self.blocked.append(sync)
        self._node.disk.fsync(file, self._node.schedule, self._on_synced, sync, stream=self._node.log_jitter)

    def _on_synced(self, sync: BlockingSync) -> None:
        """End a block. If an older one lasts, what waits for this one waits for that."""
        position = next(position for position, other in enumerate(self.blocked) if other is sync)
        del self.blocked[position]
        if position:
            self.blocked[position - 1].waiting.extend(sync.waiting)
        else:
            for callback, arguments in sync.waiting:
                callback(*arguments)

    def after_syncs(self, callback: Callable[..., None], *arguments: Any) -> None:
        """Call back when the fsyncs that block the log now have ended; at once if there are none."""
        if self.blocked:
            self.blocked[-1].waiting.append((callback, arguments))
        else:
            callback(*arguments)

    def assign_epoch(self, epoch: int, start_offset: int) -> None:
        """Record that `epoch` starts at `start_offset`, even if it has no records (KAFKA-7415).

        Entries that would break the ascending order are removed (LeaderEpochFileCache.assign,
        maybeTruncateNonMonotonicEntries). Usually that is one empty epoch. It can be more if a leader lost the end of
        its log undetected, and the epochs of its followers go back.
        """
        if epoch != self.latest_epoch or start_offset < self.epochs[-1][1]:
            while self.epochs and (self.epochs[-1][1] >= start_offset or self.epochs[-1][0] >= epoch):
                self.epochs.pop()
            self.epochs.append((epoch, start_offset))
            self._write_checkpoint()
            self._block(self._checkpoint, start_offset)

    def truncate_to(self, end_offset: int) -> None:
        """Remove the batches that reach beyond `end_offset`, and the epochs that start at the new end or later.

        An empty epoch at the log end is removed even if the log is already short enough. Otherwise a leader that does
        not know that epoch would report a divergence for ever.

        A gap that compaction has left below `end_offset` stays a part of the log (LocalLog.truncateTo). An empty batch
        marks its end.
        """
        if self.witness is not None:
            self.witness.catch_up()
        file, old_end_offset = self._file, self.end_offset
        first_removed = (
            file.entries[file.index_of(end_offset)] if file.start_offset < end_offset < file.end_offset else None
        )
        file.truncate_to(end_offset)
        if first_removed is not None and file.end_offset < (gap_end := min(end_offset, first_removed.base_offset)):
            epoch = (file.entries[-1] if file.entries else first_removed).leader_epoch
            file.append(self._node.now_us, RecordBatch(gap_end - 1, gap_end, epoch, (), 1, is_thinned=True))
        if end_offset < self.end_offset:
            self._replay()
            self._note_shorter_log()
            if self.witness is not None:
                self.witness.record_truncation(old_end_offset)
        else:
            self._measure_active_segment()  # an empty one is gone
        while self.epochs and self.epochs[-1][1] >= self.end_offset:
            self.epochs.pop()
        self._write_checkpoint()

    def _note_shorter_log(self) -> None:
        """Write the directory's checkpoints, which may be beyond the new end (LogManager.truncateTo).

        Kafka writes only the recovery points, even if the truncation has lowered the log start offset.
        """
        self._flushed_end = 0
        self._load_snapshot()
        disk, directory = self._node.disk, self.directory
        directory.recovery_points.store(directory.current_recovery_points(disk))
        partition, starts = self.name.partition("/")[0], directory.log_starts
        if max(starts.value.get(partition, 0), starts.durable_value.get(partition, 0)) > self.local_start_offset:
            starts.store(directory.current_log_starts(disk))

    def _load_snapshot(self) -> None:
        """Note the newest snapshot within the log, and a new one at its end (UnifiedLog.rebuildProducerState)."""
        kept = [offset for offset in self._snapshots if offset <= self.end_offset]
        self.snapshot_offset = max([self._file.segment_start(self.end_offset), *kept])
        self._snapshots = [*kept, self.end_offset]

    def replace_start(self, end_offset: int, batches: list[RecordBatch]) -> None:
        """Replace the batches below `end_offset` with their compacted form. The producers stay as they are."""
        if self.witness is not None:
            self.witness.record_compaction(end_offset, batches)
        producers = self.producers
        self._file.replace_start(end_offset, batches)
        self._node.disk.commit()
        self._replay()
        self.producers, self.compacted_end = producers, end_offset

    def delete_before(self, start_offset: int, why: str = "request") -> None:
        """Raise the log start offset. Producers and transactions outlive their records (KAFKA-7190).

        why: as in the observation `log-start`. The checkers verify it. Retention removes the segments at once. After a
        request they stay, and a crash before the next checkpoint brings their records back.
        """
        self.set_start(start_offset, why)
        self._raise_local_start(start_offset)
        if why == "fault":
            self._make_start_durable()
        elif why in ("time", "size"):
            self.remove_old_segments()

    def remove_old_segments(self) -> None:
        """Remove the segments below the log start offset from the disk. Kafka renames them, and syncs nothing."""
        if removed := self._file.remove_old_segments():
            self._node.disk.add_change(self._file, self._file.restore_segments, removed)

    def _make_start_durable(self) -> None:
        self._file.make_start_durable()
        self._node.disk.commit()

    def set_start(self, start_offset: int, why: str = "request") -> None:
        """Store a log start offset, without deleting the local records below it."""
        if self.witness is not None and start_offset > self.start_offset:
            self.witness.record_start(start_offset, why)
        self.start_offset = self._file.log_start_offset = start_offset
        self.fetch_request = None

    def delete_local_before(self, offset: int) -> None:
        """Raise the start of a tiered log's local part. Its starts are durable at once, unlike in Kafka."""
        self._raise_local_start(offset)
        self._make_start_durable()

    def _raise_local_start(self, offset: int) -> None:
        if offset > self.local_start_offset:
            self._file.delete_before(offset)
            self.local_start_offset = offset
            self._measure_active_segment()
            if self.witness is not None and offset > self.start_offset:
                self.witness.record_local_start()

    def reset(self, offset: int, epochs: Sequence[tuple[int, int]], remote: RemotePart | None = None) -> None:
        """Empty the local log, and restart it at `offset`. epochs: those that began below it."""
        old_end_offset = self.end_offset
        self._file.reset(offset)
        if remote is not None:
            self._file.deleted += remote.batches
            self._file.log_start_offset = remote.start_offset
        self._replay()
        self._note_shorter_log()
        self.epochs = list(epochs)
        self._write_checkpoint()
        if self.witness is not None:
            self.witness.record_reset(old_end_offset, remote and remote.segment_id)

    def _note_latest_epoch(self) -> None:
        self.latest_epoch = self.epochs[-1][0] if self.epochs else -1
        self.fetch_request = None

    def _write_checkpoint(self) -> None:
        """Store the epoch checkpoint. Every change of the cache ends here."""
        self._note_latest_epoch()
        self._checkpoint.store(tuple(self.epochs))
        self._node.disk.commit()

    # --- reading --------------------------------------------------------------------------------------------------

    def read(self, from_offset: int, max_bytes: int, end_offset: int) -> tuple[RecordBatch, ...]:
        """Return whole batches below `end_offset`, from the one that holds `from_offset` on.

        They fit into `max_bytes`, except that a limit above 0 always allows the first one.
        """
        if from_offset >= end_offset or max_bytes <= 0:
            return ()
        batches = self._file.entries
        if batches and batches[-1].base_offset == from_offset and batches[-1].end_offset <= end_offset:
            return (batches[-1],)  # most readers lack only this one
        begin = end = self._file.index_of(from_offset)
        while end < len(batches) and batches[end].end_offset <= end_offset:
            max_bytes -= batches[end].size_bytes
            if max_bytes < 0 and end > begin:
                break
            end += 1
        return tuple(batches[begin:end])

    def intact_end(self, from_offset: int, end_offset: int) -> int:
        """Return the start of the corrupt batch that a reader from `from_offset` reaches, or `end_offset` if none."""
        file = self._file
        for offset in file.damaged:
            if file.index_of(from_offset) <= file.index_of(offset):
                return min(end_offset, offset)
        return end_offset

    def batches(self) -> list[RecordBatch]:
        """Everything in the log."""
        return self._file.entries

    def batches_of_both_tiers(self) -> list[RecordBatch]:
        """Everything from the log start on. The remote batches stand for their cached indexes, and are never served."""
        if self.start_offset == self.local_start_offset:
            return self._file.entries
        return [batch for batch in self._file.deleted if batch.end_offset > self.start_offset] + self._file.entries

    def deleted_batches(self) -> list[RecordBatch]:
        """The batches that this replica has had below its start, since it last started over."""
        return self._file.deleted

    def segments(self, from_offset: int = 0) -> Iterator[Segment]:
        """Yield the segments that have batches, oldest first, without the batches below `from_offset`."""
        file = self._file
        first = file.index_of(from_offset)
        for end_offset in (*file.segment_starts[bisect_right(file.segment_starts, from_offset) :], self.end_offset):
            following = file.index_of(end_offset)
            if first < following:
                is_active = end_offset == self.end_offset and end_offset not in file.segment_starts[-1:]
                yield Segment(file.entries[first:following], end_offset, is_active)
            first = following

    def batches_below(self, offset: int) -> int:
        """Return the number of batches that lie wholly below the offset."""
        return self._file.index_of(offset)

    def end_offset_for_epoch(self, epoch: int) -> tuple[int, int]:
        """The largest known epoch not above `epoch` and its exclusive end offset (LeaderEpochFileCache.endOffsetFor).

        Undefined (-1, -1) for an epoch later than the latest; for one earlier than the earliest, the requested epoch
        and the first known start.
        """
        if epoch < 0 or not self.epochs:
            return UNDEFINED
        if epoch == self.epochs[-1][0]:
            return epoch, self.end_offset
        if epoch > self.epochs[-1][0]:
            return UNDEFINED
        if epoch < self.epochs[0][0]:
            return epoch, self.epochs[0][1]
        found = bisect_left(self.epochs, (epoch + 1,)) - 1
        return self.epochs[found][0], self.epochs[found + 1][1]
