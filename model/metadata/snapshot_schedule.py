"""When a node writes a snapshot of the metadata that it has applied (SnapshotGenerator of 4.0)."""

from typing import Protocol

from fencepost.model.configuration.modelled import BYTES_PER_RECORD, KafkaConfig
from fencepost.model.kernel.node import Node
from fencepost.model.protocol.raft import RaftBatch


class Committed(Protocol):
    """What must be known of the Raft replica."""

    @property
    def high_watermark(self) -> int | None:
        """What is committed, as far as the replica knows."""


class SnapshotSchedule:
    """Counts the records that no snapshot of the node holds yet."""

    __slots__ = ("_interval_us", "_last_us", "_most_records", "_node", "_raft", "_records")

    def __init__(self, node: Node, config: KafkaConfig, raft: Committed) -> None:
        self._node = node
        self._raft = raft
        self._most_records = max(1, config.metadata_log_max_record_bytes_between_snapshots // BYTES_PER_RECORD)
        self._interval_us = config.metadata_log_max_snapshot_interval_us
        self._records = 0
        self._last_us = node.now_us

    def is_due_after(self, batch: RaftBatch) -> bool:
        """Whether enough records or time have passed since the last snapshot, with this batch, which was applied."""
        self._records += len(batch.records)
        waited_us = self._node.now_us - self._last_us
        return (self._records >= self._most_records or waited_us >= self._interval_us) and self.is_committed(batch)

    def is_committed(self, batch: RaftBatch) -> bool:
        """Whether Raft still knows that the batch is committed."""
        high_watermark = self._raft.high_watermark
        return high_watermark is not None and batch.end_offset <= high_watermark

    def note_written(self) -> None:
        """A snapshot is being written."""
        self._records = 0
        self._last_us = self._node.now_us

    def note_loaded(self) -> None:
        """The node has loaded one from elsewhere."""
        self._records = 0
