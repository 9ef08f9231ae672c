"""Retention by time and by size (LogManager.cleanupLogs, UnifiedLog.deleteOldSegments).

Each replica of a topic with cleanup.policy=delete decides by itself, with its own clock and high watermark. It deletes
whole segments from the oldest on, and stops at the first that must stay. That can be none, so the log can become empty.
An open transaction protects no segment.

Of a tiered topic it deletes only local copies, by local.retention.*. `tiered.expiry` moves the log start offset.

Not modelled: the delay before files are removed.
"""

from collections.abc import Iterable, Mapping

from fencepost.model.broker.log_settings import LogSettings, TopicSettings
from fencepost.model.broker.partition import Partition
from fencepost.model.broker.storage.segments import Segment
from fencepost.model.configuration.modelled import KafkaConfig
from fencepost.model.kernel.node import Node


class LogRetention:
    """Looks at the replicas of one broker every log.retention.check.interval.ms.

    partitions: the replica manager's, by name.
    """

    def __init__(
        self, node: Node, config: KafkaConfig, settings: TopicSettings, partitions: Mapping[str, Partition]
    ) -> None:
        self._node = node
        self._config = config
        self._settings = settings
        self._partitions = partitions

    def start(self) -> None:
        """Schedule the first look, after log.initial.task.delay.ms."""
        self._node.schedule(self._config.log_initial_task_delay_us, self._run)

    def _run(self) -> None:
        if self._node.disk.failure is None:
            for partition in self._partitions.values():
                self._delete_old_segments(partition)
        self._node.schedule(self._config.log_retention_check_interval_us, self._run)

    def _delete_old_segments(self, partition: Partition) -> None:
        settings = self._settings.of(partition.topic)
        if settings.is_tiered:
            self._delete_local_copies(partition, settings)
            return
        partition.log.remove_old_segments()
        if settings.deletes and settings.retention_bytes >= 0:
            partition.delete_before(self.start_by_size(partition, settings.retention_bytes), "size")
        if settings.deletes and settings.retention_us >= 0:
            partition.delete_before(self.start_by_time(partition, settings.retention_us), "time")

    def _delete_local_copies(self, partition: Partition, settings: LogSettings) -> None:
        log = partition.log
        due_offset = log.local_start_offset
        if settings.local_retention_bytes >= 0:
            due_offset = max(due_offset, self.start_by_size(partition, settings.local_retention_bytes))
        if settings.local_retention_us >= 0:
            due_offset = max(due_offset, self.start_by_time(partition, settings.local_retention_us))
        start_offset = log.local_start_offset
        for segment in log.segments():
            if segment.end_offset > due_offset:
                break
            if segment.end_offset > log.remote_end_offset:
                if segment.is_active:
                    log.roll(log.end_offset)  # only a closed segment is copied
                break
            start_offset = segment.end_offset
        log.delete_local_before(start_offset)

    def start_by_size(self, partition: Partition, retention_bytes: int) -> int:
        """Return the log's new start offset. What is left has at least `retention_bytes`."""
        start_offset = partition.log.start_offset
        excess_bytes = sum(batch.size_bytes for batch in partition.log.batches()) - retention_bytes
        for segment in self.committed_segments(partition):
            excess_bytes -= segment.size_bytes
            if excess_bytes < 0:
                break
            start_offset = segment.end_offset
        return start_offset

    def start_by_time(self, partition: Partition, retention_us: int) -> int:
        """Return the log's new start offset. A segment with one newer timestamp stays, and so do all later ones."""
        start_offset = partition.log.start_offset
        for segment in self.committed_segments(partition):
            if self._node.wall_us - segment.max_timestamp_us <= retention_us:
                break
            start_offset = segment.end_offset
        return start_offset

    def committed_segments(self, partition: Partition) -> Iterable[Segment]:
        """Return the segments that end at or below the high watermark. A later one may still be truncated."""
        return (segment for segment in partition.log.segments() if segment.end_offset <= partition.high_watermark)
