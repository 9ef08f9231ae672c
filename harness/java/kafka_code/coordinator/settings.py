"""The broker's properties and metadata, as Kafka's coordinator receives them."""

from collections.abc import Iterator
from typing import Any

from fencepost.harness.java.kafka_code.coordinator.requests import milliseconds
from fencepost.harness.java.kafka_code.coordinator.topic_ids import TopicIds
from fencepost.model.broker.groups.settings import OVERRIDES
from fencepost.model.configuration.modelled import KafkaConfig
from fencepost.model.kernel.node import Node
from fencepost.model.metadata.image import MetadataImage

Command = dict[str, Any]
_LONGEST_LINGER_MS = 20
_OF_CONSUMER_GROUPS = tuple(name for name in OVERRIDES if name.startswith("consumer."))


class Linger:
    """For one run: how long the coordinators let a batch wait. None is the default of their release."""

    is_chosen = False
    milliseconds: int | None = None


def start_command(node: Node, config: KafkaConfig, partitions: int) -> Command:
    """Return the command that builds the coordinator. partitions: those of __consumer_offsets."""
    times_us = {
        "offsets.commit.timeout.ms": config.offsets_commit_timeout_us,
        "offsets.retention.check.interval.ms": config.offsets_retention_check_interval_us,
        "group.min.session.timeout.ms": config.group_min_session_timeout_us,
        "group.max.session.timeout.ms": config.group_max_session_timeout_us,
        "group.initial.rebalance.delay.ms": config.group_initial_rebalance_delay_us,
        "group.consumer.session.timeout.ms": config.group_consumer_session_timeout_us,
        "group.consumer.heartbeat.interval.ms": config.group_consumer_heartbeat_interval_us,
        "group.consumer.assignment.interval.ms": config.group_consumer_assignment_interval_us,
    }
    properties: dict[str, object] = {name: milliseconds(time_us) for name, time_us in times_us.items()}
    properties["offsets.retention.minutes"] = 1  # `retentionMs` scales it
    properties["group.consumer.assignors"] = config.group_consumer_assignors
    properties["group.consumer.max.size"] = config.group_consumer_max_size
    properties["group.consumer.migration.policy"] = config.group_consumer_migration_policy
    # The model's times are shorter than Kafka's limits allow.
    for name, lowest in (("session.timeout", 1), ("heartbeat.interval", 1), ("assignment.interval", 0)):
        properties |= {f"group.consumer.min.{name}.ms": lowest, f"group.consumer.max.{name}.ms": 2**31 - 1}
    if (linger_ms := _linger_ms(node, config)) is not None:
        properties["group.coordinator.append.linger.ms"] = linger_ms
    return {
        "do": "start",
        "seed": node.simulation.streams(f"choices of Kafka's coordinator {node.node_id}").bits(48),
        "partitions": partitions,
        "retentionMs": milliseconds(config.offsets_retention_us),
        "properties": properties,
    }


def _linger_ms(node: Node, config: KafkaConfig) -> int | None:
    """Half of the seeds choose one, unless the run is steady. Without it, two requests never share a batch."""
    linger = node.simulation.shared(Linger)
    if node.simulation.latencies.jitter and not linger.is_chosen:
        stream, linger.is_chosen = node.simulation.streams("batches of Kafka's coordinators"), True
        longest_ms = min(_LONGEST_LINGER_MS, config.offsets_commit_timeout_us // 10_000)
        linger.milliseconds = stream.between(0, longest_ms) if stream.chance(1, 2) else None
    return linger.milliseconds


class MetadataNews:
    """Follows a broker's live image."""

    def __init__(self, image: MetadataImage, ids: TopicIds) -> None:
        self._image, self._ids = image, ids
        self._version = -1
        self._topics: dict[str, tuple[str, int]] | None = None
        self._settings: dict[str, dict[str, str]] = {}

    def commands(self) -> Iterator[Command]:
        """Yield the commands for the topics and the groups' settings that have changed since the last call."""
        image = self._image
        if self._version == image.version:
            return
        self._version, counts = image.version, image.partition_counts
        topics = {self._ids.uuid(id_): (name, counts.get(id_, 0)) for name, id_ in sorted(image.topics.items())}
        if topics != self._topics:
            self._topics = topics
            yield {"do": "topics", "topics": topics}
        for group in sorted({*self._settings, *(key[1] for key in image.configs if key[0] == "group")}):
            values = {name: value for name in _OF_CONSUMER_GROUPS if (value := image.config("group", group, name))}
            if values != self._settings.get(group, {}):
                self._settings[group] = values
                yield {"do": "settings", "group": group, "values": values}
