"""The interface through which the controller, or a broker's metadata loader, receives committed records."""

from typing import Any, Protocol

from fencepost.model.protocol.raft import RaftBatch, SnapshotId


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
