"""Decides when a replica compacts its log, and how much of it (LogCleaner, LogCleanerManager).

Every replica of a topic with cleanup.policy=compact does so by itself. It leaves out the active segment, segments with
records newer than min.compaction.lag.ms, and everything from the segment of the last stable offset on. It starts when
the share of bytes that it has not compacted before exceeds min.cleanable.dirty.ratio, or when such a segment is older
than max.compaction.lag.ms (KIP-354). The result is synced.

It skips a corrupt log. Not modelled: the time that compaction takes, the merging of compacted segments, and the
cleaner's checkpoint, so after a restart the whole log counts as not compacted.
"""

from collections.abc import Mapping
from typing import NamedTuple

from fencepost.model.broker.log_settings import LogSettings, TopicSettings
from fencepost.model.broker.partition import Partition
from fencepost.model.broker.storage.compaction import Compaction
from fencepost.model.broker.storage.replica_log import ReplicaLog
from fencepost.model.broker.storage.segments import Segment
from fencepost.model.configuration.modelled import KafkaConfig
from fencepost.model.kernel.composition import Composer
from fencepost.model.kernel.node import Node
from fencepost.model.protocol.records import RecordBatch


class _Dirty(NamedTuple):
    """The sums over consecutive segments that were not compacted before.

    first, compacted_end, compacted_bytes: the log's first batch, and its compacted part, when they were read.
    last, end_offset: where they end.
    oldest_us: the earliest time of a segment's first batch. newest_us: the latest time of any.
    """

    first: RecordBatch
    compacted_end: int
    compacted_bytes: int
    last: RecordBatch
    end_offset: int
    size_bytes: int
    oldest_us: int
    newest_us: int

    @classmethod
    def before(cls, segment: Segment, log: ReplicaLog) -> _Dirty:
        """Return the empty sums to which this first segment is added."""
        batches, batch = log.batches(), segment.batches[0]
        compacted_bytes = sum(batch.size_bytes for batch in batches[: log.batches_below(log.compacted_end)])
        time_us = batch.max_timestamp_us
        return cls(batches[0], log.compacted_end, compacted_bytes, batch, batch.base_offset, 0, time_us, time_us)

    def with_segment(self, segment: Segment) -> _Dirty:
        return self._replace(
            last=segment.batches[-1],
            end_offset=segment.end_offset,
            size_bytes=self.size_bytes + segment.size_bytes,
            oldest_us=min(self.oldest_us, segment.batches[0].max_timestamp_us),
            newest_us=max(self.newest_us, segment.max_timestamp_us),
        )

    def is_in(self, log: ReplicaLog) -> bool:
        """Return whether the log has only grown since."""
        batches, count = log.batches(), log.batches_below(self.end_offset)
        has_same_start = log.compacted_end == self.compacted_end and batches[0] is self.first
        return has_same_start and count > 0 and batches[count - 1] is self.last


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
        #: partition -> what the last look has found
        self._dirty: dict[str, _Dirty | None] = {}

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
        dirty = self._dirty[partition.name] = self._cleanable(partition, settings)
        if dirty is None:
            return
        is_dirty = dirty.size_bytes > settings.dirty_ratio * (dirty.compacted_bytes + dirty.size_bytes)
        if not is_dirty and self._node.wall_us - dirty.oldest_us <= settings.max_compaction_lag_us:
            return
        old = log.batches()[: log.batches_below(dirty.end_offset)]
        kept = self._composer(Compaction)(log, old, self._node.wall_us, settings.tombstone_us).result()
        log.replace_start(old[-1].end_offset, kept)

    def _cleanable(self, partition: Partition, settings: LogSettings) -> _Dirty | None:
        """Return the segments that were not compacted before, and may be. Those of the last look are not read again."""
        log, limit, lag_us = partition.log, self.cleanable_end(partition), settings.min_compaction_lag_us

        def may_clean(last: RecordBatch, newest_us: int) -> bool:
            return last.end_offset <= limit and not (lag_us and newest_us > self._node.wall_us - lag_us)

        dirty = self._dirty.get(partition.name)
        if dirty is not None and not (dirty.is_in(log) and may_clean(dirty.last, dirty.newest_us)):
            dirty = None
        for segment in log.segments(log.compacted_end if dirty is None else dirty.end_offset):
            if segment.is_active or not may_clean(segment.batches[-1], segment.max_timestamp_us):
                break
            dirty = (dirty or _Dirty.before(segment, log)).with_segment(segment)
        return dirty

    def cleanable_end(self, partition: Partition) -> int:
        """Return the offset from which records may still be truncated or aborted, and so replace no other record."""
        return partition.last_stable_offset
