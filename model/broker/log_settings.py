"""The settings of a topic's logs on one broker: segments, retention, compaction and durability (LogConfig).

The topic's own value comes first, then the broker's dynamic one, the dynamic default of the cluster, and the broker's
file (KIP-226).
"""

from typing import NamedTuple

from fencepost.histories.group_partitions import OFFSETS_TOPIC, TRANSACTIONS_TOPIC
from fencepost.histories.tiered_storage import AS_WHOLE_LOG, TIERED_TOPIC, is_on
from fencepost.model.broker.applied_settings import DynamicSettings
from fencepost.model.configuration.known import MODELLED_OF_TOPICS
from fencepost.model.configuration.modelled import KafkaConfig

#: The settings with which Kafka creates both internal topics.
_OF_INTERNAL_TOPICS = {"cleanup.policy": "compact", "segment.bytes": str(100 << 20)}


class LogSettings(NamedTuple):
    """The settings of one log. A negative retention means no limit.

    deletes, compacts: the two parts of cleanup.policy.
    segment_us: segment.ms, or max.compaction.lag.ms if that is shorter and the log is compacted.
    tombstone_us: delete.retention.ms.
    local_retention_bytes, local_retention_us: of a tiered log, the limits of the part on the broker.
    """

    deletes: bool
    compacts: bool
    segment_bytes: int
    segment_us: int
    retention_bytes: int
    retention_us: int
    min_compaction_lag_us: int
    max_compaction_lag_us: int
    dirty_ratio: float
    tombstone_us: int
    min_isr: int
    flush_messages: int
    flush_us: int
    is_tiered: bool
    local_retention_bytes: int
    local_retention_us: int


class TopicSettings:
    """Gives the `LogSettings` of each topic. Each append asks, so they are kept until some setting changes."""

    __slots__ = ("_broker", "_config", "_known", "_source", "_version")

    def __init__(self, broker_id: int, config: KafkaConfig, dynamic: DynamicSettings) -> None:
        self._broker, self._config, self._source = str(broker_id), config, dynamic
        self._known: dict[str, LogSettings] = {}
        self._version = dynamic.configs_version

    def of(self, topic: str) -> LogSettings:
        """Return the settings that this broker knows for the topic."""
        if self._version != self._source.configs_version:
            self._version, self._known = self._source.configs_version, {}
        settings = self._known.get(topic)
        if settings is None:
            settings = self._known[topic] = self._read(topic)
        return settings

    def _read(self, topic: str) -> LogSettings:
        config = self._config
        policy = self._text(topic, "cleanup.policy", config.log_cleanup_policy)
        segment_us = self._duration_us(topic, "segment.ms", config.segment_us)
        max_lag_us = self._duration_us(topic, "max.compaction.lag.ms", config.log_cleaner_max_compaction_lag_us)
        flush_us = config.log_flush_interval_us
        if flush_us is None:
            flush_us = config.log_flush_scheduler_interval_us
        retention_bytes = int(self._text(topic, "retention.bytes", str(config.log_retention_bytes)))
        retention_us = self._duration_us(topic, "retention.ms", config.retention_us)
        local_bytes = int(self._text(topic, "local.retention.bytes", str(config.log_local_retention_bytes)))
        local_us = self._duration_us(topic, "local.retention.ms", config.log_local_retention_us)
        return LogSettings(
            deletes="delete" in policy,
            compacts="compact" in policy,
            segment_bytes=int(self._text(topic, "segment.bytes", str(config.log_segment_bytes))),
            segment_us=min(segment_us, max_lag_us) if "compact" in policy else segment_us,
            retention_bytes=retention_bytes,
            retention_us=retention_us,
            min_compaction_lag_us=self._duration_us(
                topic, "min.compaction.lag.ms", config.log_cleaner_min_compaction_lag_us
            ),
            max_compaction_lag_us=max_lag_us,
            dirty_ratio=float(self._text(topic, "min.cleanable.dirty.ratio", config.log_cleaner_min_cleanable_ratio)),
            tombstone_us=self._duration_us(topic, "delete.retention.ms", config.log_cleaner_delete_retention_us),
            min_isr=int(self._text(topic, "min.insync.replicas", str(config.min_insync_replicas))),
            flush_messages=int(self._text(topic, "flush.messages", str(config.log_flush_interval_messages))),
            flush_us=self._duration_us(topic, "flush.ms", flush_us),
            is_tiered=config.remote_storage_enable and is_on(self._source.config("topic", topic, TIERED_TOPIC)),
            local_retention_bytes=retention_bytes if local_bytes == AS_WHOLE_LOG else local_bytes,
            local_retention_us=retention_us if local_us == AS_WHOLE_LOG * 1000 else local_us,
        )

    def own_value(self, topic: str, name: str) -> str | None:
        """Return the value that the topic has set itself, which outlasts every change of the defaults (KAFKA-9254)."""
        return self._source.config("topic", topic, name)

    def _dynamic(self, topic: str, name: str) -> str | None:
        source = self._source
        values = (
            self.own_value(topic, name),
            _OF_INTERNAL_TOPICS.get(name) if topic in (OFFSETS_TOPIC, TRANSACTIONS_TOPIC) else None,
            source.config("broker", self._broker, MODELLED_OF_TOPICS[name]),
            source.config("broker", "", MODELLED_OF_TOPICS[name]),
        )
        return next((value for value in values if value is not None), None)

    def _text(self, topic: str, name: str, static: str) -> str:
        value = self._dynamic(topic, name)
        return static if value is None else value

    def _duration_us(self, topic: str, name: str, static_us: int) -> int:
        value = self._dynamic(topic, name)
        return static_us if value is None else int(value) * 1000
