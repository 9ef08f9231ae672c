"""The checkpoint that keeps a broker's high watermarks across restarts (OffsetCheckpointFile).

The high watermarks of all replicas are written together, periodically. A reopened replica starts with the checkpointed
value, which may be stale.
"""

from collections.abc import Iterable

from fencepost.model.broker.partition import Partition
from fencepost.model.broker.storage.replica_log import ReplicaLog
from fencepost.model.kernel.node import Node

#: The name of the file.
CHECKPOINT = "replication-offset-checkpoint"


class HighWatermarkCheckpoint:
    """The file with each log's last known high watermark."""

    __slots__ = ("_cell", "_disk")

    def __init__(self, node: Node) -> None:
        self._disk = node.disk
        self._cell = node.disk.cell(CHECKPOINT, {})

    def high_watermark(self, log: ReplicaLog) -> int:
        """Return the checkpointed high watermark, clamped to the log's offsets; the log start if there is none."""
        known: int = self._cell.value.get(log.name, 0)
        return max(log.start_offset, min(known, log.end_offset))

    def write(self, partitions: Iterable[Partition], offline: Iterable[str] = ()) -> bool:
        """Write and sync the high watermarks; `offline` logs keep their old ones. Returns False if the disk fails."""
        if self._disk.write_fails(CHECKPOINT):
            return False
        kept = {name: self._cell.value.get(name, 0) for name in offline}
        self._cell.write(kept | {partition.log.name: partition.high_watermark for partition in partitions})
        self._disk.sync_now(self._cell)
        return True
