"""How the controller, or a broker's metadata loader, uses its Raft replica and receives its commits.

A listener's offset advances when it is handed a batch. Listeners queue their work in order on their own threads, so
they handle that batch before any later notification.
"""

from collections.abc import Callable
from typing import Any, Protocol

from fencepost.model.protocol.raft import RaftBatch, SnapshotId, Voter
from fencepost.model.raft.metadata_log import MetadataLog


class RaftListener(Protocol):
    """Called on the Raft thread, in offset order; implementations queue the work on their own thread."""

    def handle_commit(self, batches: tuple[RaftBatch, ...]) -> None:
        """Called with newly committed batches, including control batches such as LeaderChange."""

    def handle_load_snapshot(self, snapshot_id: SnapshotId, entries: tuple[Any, ...]) -> None:
        """Replace the state with the snapshot. This is called instead of the commits that the snapshot covers."""

    def handle_leader_change(self, leader_id: int | None, epoch: int) -> None:
        """Called when the leader or the epoch changes.

        On the new leader itself, this waits until the listener is past the epoch's start offset (KAFKA-15345).
        """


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


class MetadataQuorum(Protocol):
    """The part of the Raft replica that the controller uses."""

    state: str
    epoch: int

    @property
    def high_watermark(self) -> int | None:
        """The committed offset that this replica knows."""

    @property
    def next_offset(self) -> int:
        """The offset that the next appended record gets."""

    @property
    def voter_end_offsets(self) -> dict[int, int]:
        """The log end offset of each voter as this leader knows it, or -1."""

    def register(self, listener: RaftListener) -> None:
        """Notify `listener` of commits, snapshots and leader changes."""

    def append(self, epoch: int, records: tuple[Any, ...]) -> int:
        """Append one batch and return its first offset. Raises NotLeaderError."""

    def resign(self, epoch: int) -> None:
        """Give up the leadership of that epoch; does nothing if the epoch has ended."""

    def freeze_snapshot(self, snapshot_id: SnapshotId, entries: tuple[Any, ...], digest: str) -> bool:
        """Write a snapshot of the committed state."""

    def add_voter(self, voter: Voter, answer: Callable[..., None], *args: Any) -> None:
        """Make a replica a voter; `answer(error or None, *args)` follows."""

    def remove_voter(self, voter: Voter, answer: Callable[..., None], *args: Any) -> None:
        """Make a voter an observer; `answer(error or None, *args)` follows."""
