"""Decides when a replica compacts its log, and how much of it (LogCleaner, LogCleanerManager).

Every replica of a topic with cleanup.policy=compact does so by itself. It leaves out the active segment, segments with
records newer than min.compaction.lag.ms, and everything from the segment of the last stable offset on. It starts when
the share of bytes that it has not compacted before exceeds min.cleanable.dirty.ratio, or when such a segment is older
than max.compaction.lag.ms (KIP-354). The result is synced.

It skips a corrupt log. Not modelled: the time that compaction takes, the merging of compacted segments, and the
cleaner's checkpoint, so after a restart the whole log counts as not compacted.
"""

from collections.abc import Mapping, Sequence

from fencepost.model.broker.log_settings import LogSettings, TopicSettings
from fencepost.model.broker.partition import Partition
from fencepost.model.broker.storage.compaction import Compaction
from fencepost.model.broker.storage.segments import Segment
from fencepost.model.configuration.modelled import KafkaConfig
from fencepost.model.kernel.composition import Composer
from fencepost.model.kernel.node import Node
from fencepost.model.protocol.records import RecordBatch


class LogCleaner:
    """Looks at the replicas of one broker every log.cleaner.backoff.ms. partitions: the replica manager's, by name."""

    def __init__(
        self,
        node: Node,
        config: KafkaConfig,
        composer: Composer,
        settings: TopicSettings,
        partitions: Mapping[str, Partition],
    ) -> None:
        self._node = node
        self._config = config
        self._composer = composer
        self._settings = settings
        self._partitions = partitions

    def start(self) -> None:
        """Schedule the next look, if log.cleaner.enable is set."""
        if self._config.log_cleaner_enable:
            self._node.schedule(max(1000, self._config.log_cleaner_backoff_us), self._run)

    def _run(self) -> None:
        for partition in self._partitions.values():
            if len(partition.log.batches()) > 1 and (settings := self._settings.of(partition.topic)).compacts:
                self._clean(partition, settings)
        self.start()

    def _clean(self, partition: Partition, settings: LogSettings) -> None:
        log = partition.log
        if self._node.disk.failure is not None or log.intact_end(log.start_offset, log.end_offset) < log.end_offset:
            return
        dirty = self._cleanable(partition, settings)
        if not dirty:
            return
        old = log.batches()[: log.batches_below(dirty[-1].end_offset)]
        is_dirty = sum(segment.size_bytes for segment in dirty) > settings.dirty_ratio * _size_bytes(old)
        oldest_us = min(segment.batches[0].max_timestamp_us for segment in dirty)
        if not is_dirty and self._node.wall_us - oldest_us <= settings.max_compaction_lag_us:
            return
        kept = self._composer(Compaction)(log, old, self._node.wall_us, settings.tombstone_us).result()
        log.replace_start(old[-1].end_offset, kept)

    def _cleanable(self, partition: Partition, settings: LogSettings) -> list[Segment]:
        """Return the segments that were not compacted before, and may be."""
        limit, lag_us, cleanable = self.cleanable_end(partition), settings.min_compaction_lag_us, []
        for segment in partition.log.segments(partition.log.compacted_end):
            is_new = lag_us and segment.max_timestamp_us > self._node.wall_us - lag_us
            if segment.is_active or segment.batches[-1].end_offset > limit or is_new:
                break
            cleanable.append(segment)
        return cleanable

    def cleanable_end(self, partition: Partition) -> int:
        """Return the offset from which records may still be truncated or aborted, and so replace no other record."""
        return partition.last_stable_offset


def _size_bytes(batches: Sequence[RecordBatch]) -> int:
    return sum(batch.size_bytes for batch in batches)
