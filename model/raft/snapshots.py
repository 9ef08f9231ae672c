"""Metadata snapshots on disk: files named `<end offset>-<epoch>.checkpoint` (KIP-630).

A snapshot is written to a `.part` file and renamed when it is durable. Recovery deletes leftover `.part` files.
"""

from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Any

from fencepost.model.kernel.disk import Cell, Disk
from fencepost.model.metadata.state_rows import image_of, image_rows
from fencepost.model.protocol.raft import SnapshotId, VoterSet

DIRECTORY = "__cluster_metadata-0/"
SUFFIX = ".checkpoint"
PART = ".part"


@dataclass(frozen=True, slots=True)
class Snapshot:
    """The metadata image's entries below `snapshot_id.end_offset`, and the log's voter set at that offset."""

    snapshot_id: SnapshotId
    entries: tuple[Any, ...] = field(repr=False)
    voters: VoterSet | None = None

    def rows(self) -> dict[str, Any]:
        """Return its content as the rows of `derived-state`."""
        voters = {f"voter/{node_id}": named for node_id, *named in self.voters or ()}
        return image_rows(image_of(self.entries)) | voters


class SnapshotStore:
    """The durable snapshots of one replica. `earliest_id` and `latest_id` are None if there is none."""

    __slots__ = ("_disk", "_snapshots", "earliest_id", "latest_id", "witness")

    def __init__(self, disk: Disk) -> None:
        self._disk = disk
        self.witness: Any = None
        self._snapshots: dict[SnapshotId, Snapshot] = {}
        for name in sorted(disk.files):
            if name.startswith(DIRECTORY) and name.endswith(PART):
                disk.delete(name)
            elif name.startswith(DIRECTORY) and name.endswith(SUFFIX):
                snapshot: Snapshot = disk.cell(name, None).value
                self._snapshots[snapshot.snapshot_id] = snapshot
        self._update_ids()

    def _update_ids(self) -> None:
        self.earliest_id = min(self._snapshots, default=None)
        self.latest_id = max(self._snapshots, default=None)

    def __contains__(self, snapshot_id: SnapshotId) -> bool:
        return snapshot_id in self._snapshots

    def __iter__(self) -> Iterator[Snapshot]:
        return iter(self._snapshots.values())

    def get(self, snapshot_id: SnapshotId) -> Snapshot | None:
        return self._snapshots.get(snapshot_id)

    def write(self, snapshot: Snapshot) -> Cell[Any]:
        """Write the `.part` file and return it. After its fsync, call `add` or `discard`."""
        cell = self._disk.cell(file_name(snapshot.snapshot_id) + PART, None)
        cell.write(snapshot)
        return cell

    def add(self, snapshot: Snapshot, digest: str | None = None) -> None:
        """Rename a durable snapshot's file, so that it can be served and loaded. A downloaded one has no digest."""
        self.discard(snapshot)
        self._disk.commit()  # Utils.atomicMoveWithFallback syncs the directory
        self._disk.cell(file_name(snapshot.snapshot_id), snapshot)
        self._snapshots[snapshot.snapshot_id] = snapshot
        self._update_ids()
        if self.witness is not None:
            self.witness.record_snapshot(snapshot.snapshot_id, digest)

    def discard(self, snapshot: Snapshot) -> None:
        """Delete the `.part` file."""
        self._disk.delete(file_name(snapshot.snapshot_id) + PART)

    def previous_id(self, snapshot_id: SnapshotId) -> SnapshotId | None:
        """Return the id of the latest snapshot before this one, or None."""
        return max((other for other in self._snapshots if other < snapshot_id), default=None)

    def delete_before(self, snapshot_id: SnapshotId) -> None:
        """Delete every earlier snapshot."""
        for other in [other for other in self._snapshots if other < snapshot_id]:
            del self._snapshots[other]
            self._disk.delete(file_name(other))
        self._update_ids()


def file_name(snapshot_id: SnapshotId) -> str:
    return f"{DIRECTORY}{snapshot_id.end_offset:020d}-{snapshot_id.epoch:010d}{SUFFIX}"
