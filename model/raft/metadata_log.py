"""A replica's log of __cluster_metadata, with its epochs and snapshots (KafkaMetadataLog).

The log consists of batches. Offsets count records, and end offsets are exclusive. Opening the log runs recovery: it
drops a batch that a power loss left incomplete, and restarts the log at the latest snapshot if it ends before that.

Simplifications:

- There are no segments.
- A new log start offset is durable at once. After a restart, Kafka uses the base offset of the first segment. That can
  be below the earliest snapshot, which is harmless.
- There is no retention by size or age. Each new snapshot deletes the records that the previous snapshot covers.
  Kafka cleans once a minute, up to the latest snapshot. That changes only how often a replica needs a snapshot.
"""

import hashlib
from bisect import bisect_right
from typing import Any

from fencepost.model.kernel.disk import Disk, LogFile
from fencepost.model.protocol.raft import RaftBatch, SnapshotId, VotersRecord
from fencepost.model.raft.snapshots import SnapshotStore
from fencepost.model.raft.voters import VoterHistory, format_voters

LOG_FILE = "__cluster_metadata-0"

#: (epoch, exclusive end offset of its records)
EpochEnd = tuple[int, int]


def make_batch(base_offset: int, epoch: int, records: tuple[Any, ...]) -> RaftBatch:
    """Return a batch with its digest. Records are plain data, so their repr is stable."""
    digest = hashlib.blake2b(f"{epoch}{records!r}".encode(), digest_size=8).hexdigest()
    return RaftBatch(base_offset, epoch, records, digest)


class MetadataLog:
    """Batches stored in a `LogFile`. The file's entry at each offset is the batch that contains the offset.

    file: the file on disk. The caller syncs it after appends.
    end_offset: the offset of the next record (LEO).
    snapshots: the durable snapshots.
    voters: the voter sets in the latest snapshot and in the log after it.
    torn_from: the end offset before recovery dropped an incomplete batch, or None.
    witness: the `RaftWitness` of the replica that has opened it.
    """

    __slots__ = ("_disk", "_epochs", "_starts", "end_offset", "file", "snapshots", "torn_from", "voters", "witness")

    def __init__(self, disk: Disk) -> None:
        self.file: LogFile[RaftBatch] = disk.log(LOG_FILE)
        self._disk = disk
        self.witness: Any = None
        self.snapshots = SnapshotStore(disk)
        self.voters = VoterHistory()
        self._epochs: list[int] = []
        self._starts: list[int] = []
        self.torn_from = self._drop_torn_batch()
        self.end_offset = self.file.end_offset
        self._load_epochs()
        latest = self.snapshots.latest_id
        if latest is not None and self._is_behind(latest):
            self.start_at_snapshot(latest)
        self._load_voters()

    @property
    def start_offset(self) -> int:
        return self.file.start_offset

    @property
    def synced_end_offset(self) -> int:
        """All records below this offset are durable."""
        return self.file.synced_end_offset

    @property
    def last_epoch(self) -> int:
        """The epoch of the last batch, else that of the latest snapshot, else 0."""
        if self._epochs:
            return self._epochs[-1]
        latest = self.snapshots.latest_id
        return 0 if latest is None else latest.epoch

    # --- reading --------------------------------------------------------------------------------------------------

    def read(self, from_offset: int, end_offset: int, max_records: int) -> tuple[RaftBatch, ...]:
        """Return whole batches in [from_offset, end_offset): about `max_records` records, or at least one batch."""
        entries, start_offset = self.file.entries, self.file.start_offset
        batches: list[RaftBatch] = []
        limit = from_offset + max_records
        while from_offset < end_offset and from_offset < limit:
            batch = entries[from_offset - start_offset]
            from_offset = batch.end_offset
            if from_offset > end_offset:
                break
            batches.append(batch)
        return tuple(batches)

    def end_offset_for_epoch(self, epoch: int) -> EpochEnd:
        """Return the largest epoch that is not above `epoch`, and its end offset."""
        epochs, starts = self._epochs, self._starts
        if not epochs or epoch > epochs[-1]:
            return self.last_epoch, self.end_offset
        position = bisect_right(epochs, epoch)
        end_offset = self.end_offset if position == len(epochs) else starts[position]
        earliest = self.snapshots.earliest_id
        found = epoch if position == 0 else epochs[position - 1]
        if earliest is not None and found == epoch and end_offset == earliest.end_offset:
            return earliest.epoch, earliest.end_offset
        return found, end_offset

    def validate(self, offset: int, epoch: int) -> tuple[EpochEnd | None, SnapshotId | None]:
        """Check whether a log that ends at `offset` with a record of `epoch` is a prefix of this log.

        Return (None, None) if it is. Otherwise return (diverging epoch and end offset, None), or (None, snapshot id) if
        the other log must start from a snapshot.
        """
        start_offset = self.file.start_offset
        if offset == start_offset == 0 or (start_offset < offset <= self.end_offset and epoch == self._epochs[-1]):
            return None, None
        earliest = self.snapshots.earliest_id
        if earliest is not None and (
            offset < start_offset or (offset == start_offset and epoch != earliest.epoch) or epoch < earliest.epoch
        ):
            return None, self.snapshots.latest_id
        found, end_offset = self.end_offset_for_epoch(epoch)
        if found != epoch or end_offset < offset:
            return (found, end_offset), None
        return None, None

    def index_rows(self) -> dict[str, Any]:
        """Return the epoch index and the latest voter set as rows of plain data."""
        epochs = zip(self._epochs, self._starts, strict=True)
        rows: dict[str, Any] = {f"epoch/{epoch}": start for epoch, start in epochs}
        latest = self.voters.latest
        return rows if latest is None else {**rows, "voters": format_voters(latest.voters)}

    def scanned_rows(self) -> dict[str, Any]:
        """Return what `index_rows` must be, from a scan of the snapshot and the log that does not use the indexes."""
        rows: dict[str, Any] = {}
        latest = self.snapshots.latest_id
        snapshot = None if latest is None else self.snapshots.get(latest)
        voters, epoch = None if snapshot is None else snapshot.voters, None
        for offset, batch in enumerate(self.file.entries, self.start_offset):
            if batch.epoch != epoch:
                epoch = batch.epoch
                rows[f"epoch/{epoch}"] = offset
            if type(batch.records[-1]) is VotersRecord:
                voters = batch.records[-1].voters
        return rows if voters is None else {**rows, "voters": format_voters(voters)}

    # --- writing --------------------------------------------------------------------------------------------------

    def append(self, now_us: int, batch: RaftBatch) -> None:
        """Write a batch to the page cache. Raises ValueError unless it follows the last one."""
        is_new_epoch = not self._epochs or batch.epoch != self._epochs[-1]
        if batch.base_offset != self.end_offset or (is_new_epoch and batch.epoch < self.last_epoch):
            raise ValueError(f"batch {batch.base_offset} of epoch {batch.epoch} at the log end {self.end_offset}")
        self.voters.note(batch)
        if is_new_epoch:
            self._epochs.append(batch.epoch)
            self._starts.append(batch.base_offset)
        self.file.extend(now_us, [batch] * len(batch.records))
        self.end_offset = batch.end_offset
        if self.witness is not None:
            self.witness.note_append(batch)

    def truncation_offset(self, diverging: EpochEnd) -> int:
        """Return the offset to truncate to, given the leader's diverging epoch (ReplicatedLog.truncateToEndOffset)."""
        epoch, end_offset = diverging
        if epoch == 0:
            return min(end_offset, self.end_offset)
        own_epoch, own_end_offset = self.end_offset_for_epoch(epoch)
        return min(own_end_offset, end_offset) if own_epoch == epoch else own_end_offset

    def truncate_to(self, end_offset: int) -> None:
        """Drop every batch that ends after `end_offset`. The log start offset and `voters.next_offset` stay."""
        end_offset, old_end_offset = max(end_offset, self.start_offset), self.end_offset
        if end_offset < self.end_offset:
            end_offset = max(self.file.entries[end_offset - self.start_offset].base_offset, self.start_offset)
            if durable := self.file.durable_from(self._disk.now_us, end_offset):
                self._disk.add_change(self.file, self._restore, durable)  # KafkaRaftLog.truncateTo does not sync
            self.file.truncate_to(end_offset)
            self.end_offset = end_offset
            self.voters.truncate_to(end_offset)
        while self._starts and self._starts[-1] >= end_offset:
            self._starts.pop()
            self._epochs.pop()
        if self.witness is not None:
            self.witness.record_truncation(old_end_offset)

    def _restore(self, entries: list[RaftBatch]) -> None:
        """Undo a truncation in the file, after a power loss. The next process opens it as a new `MetadataLog`."""
        if self.file.end_offset == entries[0].base_offset:  # unless recovery has found a corrupt batch before them
            self.file.extend(self._disk.now_us, entries)
            self.file.synced(self.file.written())
            if self.witness is not None:
                self.witness.record_restored(list({batch.base_offset: batch for batch in entries}.values()))

    def start_at_snapshot(self, snapshot_id: SnapshotId) -> None:
        """Drop the whole log and all earlier snapshots, and continue at the end of this snapshot."""
        self.snapshots.delete_before(snapshot_id)
        self.file.reset(snapshot_id.end_offset)
        old_end_offset, self.end_offset = self.end_offset, snapshot_id.end_offset
        self._epochs.clear()
        self._starts.clear()
        if self.voters.next_offset < self.start_offset:
            self._load_voters()
        if self.witness is not None:
            self.witness.record_start()
            if old_end_offset > self.end_offset:
                self.witness.record_truncation(old_end_offset)

    def delete_before(self, snapshot_id: SnapshotId) -> bool:
        """Delete the records and snapshots before an existing snapshot. Return False if there is nothing to delete."""
        if snapshot_id not in self.snapshots or self.start_offset >= snapshot_id.end_offset:
            return False
        self.snapshots.delete_before(snapshot_id)
        self.delete_records_before(snapshot_id.end_offset)
        return True

    def delete_records_before(self, end_offset: int) -> None:
        """Move the log start to `end_offset`. A snapshot must cover the records before it."""
        self.file.delete_before(end_offset)
        start_offset, self.end_offset = self.start_offset, self.file.end_offset
        while len(self._starts) > 1 and self._starts[1] <= start_offset:
            del self._starts[0], self._epochs[0]
        if self._starts:
            self._starts[0] = max(self._starts[0], start_offset)
            if not self.file.entries:
                self._starts.clear()
                self._epochs.clear()
        if self.witness is not None:
            self.witness.record_start()

    # --- recovery -------------------------------------------------------------------------------------------------

    def _drop_torn_batch(self) -> int | None:
        entries = self.file.entries
        end_offset = self.file.end_offset
        if entries and entries[-1].end_offset > end_offset:
            self.file.truncate_to(entries[-1].base_offset)
            return end_offset
        return None

    def _load_epochs(self) -> None:
        offset = self.start_offset
        while offset < self.end_offset:
            batch = self.file.entries[offset - self.start_offset]
            if not self._epochs or batch.epoch > self._epochs[-1]:
                self._epochs.append(batch.epoch)
                self._starts.append(offset)
            offset = batch.end_offset

    def _load_voters(self) -> None:
        """Rebuild the voter history from the latest snapshot and the log after it."""
        latest = self.snapshots.latest_id
        snapshot = None if latest is None else self.snapshots.get(latest)
        self.voters.load(*((0, None) if snapshot is None else (snapshot.snapshot_id.end_offset, snapshot.voters)))
        offset = self.start_offset if latest is None else max(self.start_offset, latest.end_offset)
        while offset < self.end_offset:
            batch = self.file.entries[offset - self.start_offset]
            self.voters.note(batch)
            offset = batch.end_offset

    def _is_behind(self, snapshot_id: SnapshotId) -> bool:
        return (self.last_epoch, self.end_offset) < (snapshot_id.epoch, snapshot_id.end_offset)
