"""Tracks which commits and which leader change each listener has received.

A listener's offset advances when it is handed a batch. Listeners queue their work in order on their own threads, so
they handle that batch before any later notification.
"""

from fencepost.model.protocol.raft import SnapshotId
from fencepost.model.raft.listener import RaftListener
from fencepost.model.raft.metadata_log import MetadataLog

#: A leader's id, if known, and the epoch.
LeaderAndEpoch = tuple[int | None, int]


class ListenerProgress:
    """The progress of one listener. `next_offset` is the offset of the next record that it gets."""

    __slots__ = ("_last_notified", "listener", "next_offset")

    def __init__(self, listener: RaftListener) -> None:
        self.listener = listener
        self.next_offset = 0
        self._last_notified: LeaderAndEpoch = (None, 0)

    def load(self, log: MetadataLog, snapshot_id: SnapshotId) -> None:
        """Hand over a snapshot of `log`."""
        snapshot = log.snapshots.get(snapshot_id)
        assert snapshot is not None
        self.next_offset = snapshot_id.end_offset
        self.listener.handle_load_snapshot(snapshot_id, snapshot.entries)

    def advance(self, log: MetadataLog, high_watermark: int, max_records: int) -> None:
        """Hand over all batches below the high watermark. Start with a snapshot if the log starts too late."""
        if self.next_offset < log.file.start_offset and (latest := log.snapshots.latest_id) is not None:
            self.load(log, latest)
        while self.next_offset < high_watermark:
            batches = log.read(self.next_offset, high_watermark, max_records)
            if not batches:
                return
            self.next_offset = batches[-1].end_offset
            self.listener.handle_commit(batches)

    def notify_leader_change(self, leader_id: int | None, epoch: int) -> None:
        """Notify the listener of a leader or an epoch, unless it knows them already."""
        last_leader, last_epoch = self._last_notified
        if epoch > last_epoch or (epoch == last_epoch and last_leader is None and leader_id is not None):
            self._last_notified = (leader_id, epoch)
            self.listener.handle_leader_change(leader_id, epoch)
