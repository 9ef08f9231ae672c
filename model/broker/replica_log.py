"""One replica's log and its leader epoch cache.

Appends go to the page cache, and are synced only if flush.messages or flush.ms require it; durability comes from
replication. So a power loss drops the unsynced tail, and a process crash drops nothing. The epoch cache is
checkpointed, and is truncated to the log end when the log is opened.
"""


from fencepost.model.kernel.node import Node
from fencepost.model.protocol.data import Record

UNDEFINED = (-1, -1)


class ReplicaLog:
    """A log and its epoch cache [(epoch, start offset)], ascending in both."""

    __slots__ = ("_checkpoint", "_checkpoint_name", "_file", "_node", "epochs", "flushed_us", "name")

    def __init__(self, node: Node, name: str) -> None:
        self._node = node
        self.name = name
        self._file = node.disk.log(name)
        self._checkpoint_name = f"leader-epoch-checkpoint/{name}"
        self._checkpoint = node.disk.cell(self._checkpoint_name, ())
        self.epochs: list[tuple[int, int]] = []
        #: The wall clock time of the last sync, or of opening the log.
        self.flushed_us = node.wall_us
        for epoch, start in self._checkpoint.value:
            if start < self.end_offset or (start == self.end_offset == 0):
                self.epochs.append((epoch, start))
        for offset, record in enumerate(self._file.entries, start=self._file.start_offset):
            if not self.epochs or record.leader_epoch > self.epochs[-1][0]:
                self.epochs.append((record.leader_epoch, offset))
        if tuple(self.epochs) != self._checkpoint.value:
            # Removed epochs must not reappear when the log grows again (LogLoader, truncateFromEndAsyncFlush).
            self._write_checkpoint()

    @property
    def start_offset(self) -> int:
        """The log start offset."""
        return self._file.start_offset

    @property
    def end_offset(self) -> int:
        """The log end offset (LEO), exclusive."""
        file = self._file
        return file.start_offset + len(file.entries)

    @property
    def latest_epoch(self) -> int:
        """The newest epoch in the cache, -1 for an empty one."""
        return self.epochs[-1][0] if self.epochs else -1

    @property
    def start_epoch(self) -> int:
        """The epoch at the log's start, -1 if the cache does not reach back to it."""
        return self.epochs[0][0] if self.epochs and self.epochs[0][1] <= self.start_offset else -1

    @property
    def durable_epochs(self) -> tuple[tuple[int, int], ...]:
        """The epochs in the synced checkpoint."""
        epochs: tuple[tuple[int, int], ...] = self._checkpoint.durable_value
        return epochs

    # --- writing --------------------------------------------------------------------------------------------------

    def write_fails(self) -> bool:
        """Return whether the disk refuses writes. The broker then halts soon (LogManager.handleLogDirFailure)."""
        return self._node.disk.write_fails(self.name)

    def append(self, record: Record) -> None:
        """Append one record, and add its epoch to the cache if the epoch has changed."""
        if record.leader_epoch != self.latest_epoch:
            self.assign_epoch(record.leader_epoch, self.end_offset)
        self._file.append(self._node.now_us, record)

    @property
    def unflushed(self) -> int:
        """The number of records that a power loss could drop."""
        return self.end_offset - self._file.synced_end_offset

    def flush(self) -> None:
        """Sync the log at once; Kafka sends no response during a flush. The time that it takes is not modelled."""
        self._node.disk.sync_now(self._file)
        self.flushed_us = self._node.wall_us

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

    def truncate_to(self, end_offset: int) -> None:
        """Remove the records from `end_offset` on, and the epochs that start there or later.

        An empty epoch at the log end is removed even if the log is already short enough. Otherwise a leader that does
        not know that epoch would report a divergence for ever.
        """
        end_offset = min(end_offset, self.end_offset)
        self._file.truncate_to(end_offset)
        while self.epochs and self.epochs[-1][1] >= end_offset:
            self.epochs.pop()
        self._write_checkpoint()

    def reset(self, start_offset: int) -> None:
        """Empty the log and restart it at `start_offset`."""
        self._file.reset(start_offset)
        self.epochs.clear()
        self._write_checkpoint()

    def delete(self) -> None:
        """Remove the log from the disk."""
        self._node.disk.delete(self.name)
        self._node.disk.delete(self._checkpoint_name)

    def _write_checkpoint(self) -> None:
        """Write and sync the epoch checkpoint."""
        self._checkpoint.write(tuple(self.epochs))
        self._node.disk.sync_now(self._checkpoint)

    # --- reading --------------------------------------------------------------------------------------------------

    def read(self, from_offset: int, limit: int, end_offset: int) -> tuple[Record, ...]:
        """At most `limit` records from `from_offset` on, below `end_offset`."""
        begin = from_offset - self._file.start_offset
        end = min(end_offset - self._file.start_offset, begin + limit)
        return tuple(self._file.entries[begin:end]) if end > begin else ()

    def intact_end(self, from_offset: int, end_offset: int) -> int:
        """Return the first corrupt offset that a reader from `from_offset` reaches, or `end_offset` if none."""
        damaged = self._file.damaged_from
        return end_offset if damaged is None or from_offset > damaged else min(end_offset, damaged)

    def records(self) -> list[Record]:
        """Everything in the log."""
        return self._file.entries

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
        found = max(index for index, entry in enumerate(self.epochs) if entry[0] <= epoch)
        return self.epochs[found][0], self.epochs[found + 1][1]
