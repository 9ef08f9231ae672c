"""Decides when a replica compacts its log, and how much of it (LogCleaner, LogCleanerManager).

Every replica of a topic with cleanup.policy=compact does so by itself. It leaves out the active segment, segments with
records newer than min.compaction.lag.ms, and everything from the segment of the last stable offset on. It starts when
the share of bytes that it has not compacted before exceeds min.cleanable.dirty.ratio. The result is synced.

The log has no segment files: the cleaner works out where segment.bytes and segment.ms would have started a new one. It
skips a corrupt log. Not modelled: the time that compaction takes, max.compaction.lag.ms, and the cleaner's checkpoint,
so after a restart the whole log counts as not compacted.
"""

from collections.abc import Mapping, Sequence

from fencepost.histories.group_partitions import OFFSETS_TOPIC, TRANSACTIONS_TOPIC
from fencepost.model.broker.partition import Partition
from fencepost.model.broker.storage.compaction import Compaction
from fencepost.model.configuration.modelled import KafkaConfig
from fencepost.model.kernel.composition import Composer
from fencepost.model.kernel.node import Node
from fencepost.model.metadata.image import MetadataImage
from fencepost.model.protocol.records import RecordBatch

#: Kafka's defaults: log.roll.hours, log.segment.bytes, that of both internal topics, log.cleaner.min.cleanable.ratio.
_SEGMENT_US = 168 * 3600 * 1_000_000
_SEGMENT_BYTES = 1 << 30
_INTERNAL_SEGMENT_BYTES = 100 << 20
_DIRTY_RATIO = 0.5
_INTERNAL_TOPICS = (OFFSETS_TOPIC, TRANSACTIONS_TOPIC)


class LogCleaner:
    """Looks at the replicas of one broker every log.cleaner.backoff.ms. partitions: the replica manager's, by name."""

    def __init__(
        self,
        node: Node,
        config: KafkaConfig,
        composer: Composer,
        image: MetadataImage,
        partitions: Mapping[str, Partition],
    ) -> None:
        self._node = node
        self._config = config
        self._composer = composer
        self._image = image
        self._partitions = partitions

    def start(self) -> None:
        """Schedule the next look, if log.cleaner.enable is set."""
        if self._config.log_cleaner_enable:
            self._node.schedule(max(1000, self._config.log_cleaner_backoff_us), self._run)

    def is_compacted(self, topic: str) -> bool:
        """Return whether the topic's cleanup.policy includes `compact`."""
        default = "compact" if topic in _INTERNAL_TOPICS else self._config.log_cleanup_policy
        return "compact" in (self._image.config("topic", topic, "cleanup.policy") or default)

    def _run(self) -> None:
        for partition in self._partitions.values():
            if len(partition.log.batches()) > 1 and self.is_compacted(partition.topic):
                self._clean(partition)
        self.start()

    def _clean(self, partition: Partition) -> None:
        log, topic = partition.log, partition.topic
        if self._node.disk.failure is not None or log.intact_end(log.start_offset, log.end_offset) < log.end_offset:
            return
        batches = log.batches()
        clean = log.batches_below(log.compacted_end)
        end = clean + self._cleanable(partition, batches[clean:])
        clean_bytes, dirty_bytes = _size_bytes(batches[:clean]), _size_bytes(batches[clean:end])
        ratio = float(self._image.config("topic", topic, "min.cleanable.dirty.ratio") or _DIRTY_RATIO)
        if dirty_bytes <= ratio * (clean_bytes + dirty_bytes):
            return
        old = batches[:end]
        retention_us = self._duration_us(topic, "delete.retention.ms", self._config.log_cleaner_delete_retention_us)
        kept = self._composer(Compaction)(log, old, self._node.wall_us, retention_us).result()
        log.replace_start(old[-1].end_offset, kept)
        value = {
            "topic_id": partition.topic_id,
            "end_offset": old[-1].end_offset,
            "removed": sorted(_offsets(old) - _offsets(kept)),
        }
        self._node.observe("log-compacted", key=partition.name, value=value)

    def _cleanable(self, partition: Partition, dirty: Sequence[RecordBatch]) -> int:
        """Return how many of the batches are in segments that may be compacted. The first one starts a segment."""
        topic, roll_us = partition.topic, self._config.log_roll_us
        segment_us = self._duration_us(topic, "segment.ms", _SEGMENT_US if roll_us is None else roll_us)
        default_bytes = _INTERNAL_SEGMENT_BYTES if topic in _INTERNAL_TOPICS else _SEGMENT_BYTES
        segment_bytes = int(self._image.config("topic", topic, "segment.bytes") or default_bytes)
        lag_us, limit = self._duration_us(topic, "min.compaction.lag.ms", 0), self.cleanable_end(partition)
        first = size_bytes = 0
        for index, batch in enumerate(dirty):
            size_bytes += batch.size_bytes
            if size_bytes > segment_bytes or batch.max_timestamp_us - dirty[first].max_timestamp_us > segment_us:
                first, size_bytes = index, batch.size_bytes
            if batch.end_offset > limit or (lag_us and batch.max_timestamp_us > self._node.wall_us - lag_us):
                break
        return first

    def cleanable_end(self, partition: Partition) -> int:
        """Return the offset from which records may still be truncated or aborted, and so replace no other record."""
        return partition.last_stable_offset

    def _duration_us(self, topic: str, name: str, default_us: int) -> int:
        configured = self._image.config("topic", topic, name)
        return default_us if configured is None else int(configured) * 1000


def _size_bytes(batches: Sequence[RecordBatch]) -> int:
    return sum(batch.size_bytes for batch in batches)


def _offsets(batches: Sequence[RecordBatch]) -> set[int]:
    return {offset for batch in batches for offset in batch.record_offsets}
