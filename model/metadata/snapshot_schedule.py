"""Decides when a node writes a metadata snapshot (SnapshotGenerator in Kafka 4.0)."""

from typing import Protocol

from fencepost.model.configuration.modelled import BYTES_PER_RECORD, KafkaConfig
from fencepost.model.kernel.node import Node
from fencepost.model.protocol.raft import RaftBatch


class Committed(Protocol):
    """The part of the Raft replica that the schedule needs."""

    @property
    def high_watermark(self) -> int | None:
        """The replica's high watermark, or None if it is not known yet."""


class SnapshotSchedule:
    """Counts the records and the time since the node's last snapshot."""

    __slots__ = ("_interval_us", "_last_us", "_max_records", "_node", "_raft", "_records")

    def __init__(self, node: Node, config: KafkaConfig, raft: Committed) -> None:
        self._node = node
        self._raft = raft
        self._max_records = max(1, config.metadata_log_max_record_bytes_between_snapshots // BYTES_PER_RECORD)
        self._interval_us = config.metadata_log_max_snapshot_interval_us
        self._records = 0
        self._last_us = node.now_us

    def is_due_after(self, batch: RaftBatch) -> bool:
        """Count an applied batch, and return whether a snapshot is due."""
        self._records += len(batch.records)
        waited_us = self._node.now_us - self._last_us
        return (self._records >= self._max_records or waited_us >= self._interval_us) and self.is_committed(batch)

    def is_committed(self, batch: RaftBatch) -> bool:
        """Return whether the batch is below the Raft replica's current high watermark."""
        high_watermark = self._raft.high_watermark
        return high_watermark is not None and batch.end_offset <= high_watermark

    def note_written(self) -> None:
        """Reset the record count and the time, because the node is writing a snapshot."""
        self._records = 0
        self._last_us = self._node.now_us

    def note_loaded(self) -> None:
        """Reset the record count, because the node has loaded a snapshot."""
        self._records = 0
