"""Dynamic configurations of topics, groups and brokers (ConfigurationControlManager).

A topic's value comes from the topic's own configuration, else from the dynamic broker default (resource name ""), else
from this controller's properties. The settings that the model uses are validated as in Kafka. Other topic settings are
accepted if Kafka knows their names, and have no effect.
"""

import re
from collections.abc import Mapping
from typing import Any

from fencepost.histories.tiered_storage import TIERED_BROKERS, TIERED_TOPIC, is_on
from fencepost.model.configuration.known import LOG_PROPERTIES, known_names
from fencepost.model.configuration.modelled import KafkaConfig
from fencepost.model.configuration.releases import ELR_FEATURE
from fencepost.model.configuration.resource_settings import is_group_setting, why_not_tiered
from fencepost.model.configuration.values import whole_number
from fencepost.model.controller.result import Result, refused
from fencepost.model.metadata.image import MetadataImage
from fencepost.model.metadata.records import ConfigRecord
from fencepost.model.protocol import errors
from fencepost.model.protocol.controller import AdminResponse

MIN_INSYNC_REPLICAS = "min.insync.replicas"
UNCLEAN_LEADER_ELECTION_ENABLE = "unclean.leader.election.enable"

_LEGAL_TOPIC_NAME = re.compile(r"[a-zA-Z0-9._-]{1,249}")

#: The numbers that a broker reads, and their lowest values. That of segment.bytes is the one of Kafka 3.9.
_LOWEST = {
    "delete.retention.ms": 0,
    "flush.messages": 1,
    "flush.ms": 0,
    "local.retention.bytes": -2,
    "local.retention.ms": -2,
    "max.compaction.lag.ms": 1,
    "min.compaction.lag.ms": 0,
    "retention.bytes": -(2**63),
    "retention.ms": -1,
    "segment.bytes": 14,
    "segment.ms": 1,
}
_RATIO = re.compile(r"(\d+\.?\d*|\.\d+)([eE]-?\d+)?", re.ASCII)


class ConfigurationControl:
    """Reads and changes configurations in the image."""

    def __init__(self, config: KafkaConfig, image: MetadataImage) -> None:
        self._config = config
        self._image = image

    # --- effective values -----------------------------------------------------------------------------------------

    def min_insync_replicas(self, topic: str) -> int:
        """min.insync.replicas of a topic, before it is limited by the number of replicas."""
        value = self._image.config("topic", topic, MIN_INSYNC_REPLICAS)
        return self.default_min_insync_replicas() if value is None else int(value)

    def default_min_insync_replicas(self) -> int:
        """Return min.insync.replicas for topics that do not set it."""
        value = self._image.config("broker", "", MIN_INSYNC_REPLICAS)
        return self._config.min_insync_replicas if value is None else int(value)

    def topics_with_default_minimum(self) -> list[str]:
        """Return the topics that do not set min.insync.replicas, sorted."""
        image = self._image
        return [topic for topic in sorted(image.topics) if image.config("topic", topic, MIN_INSYNC_REPLICAS) is None]

    def is_unclean_election_enabled(self, topic: str) -> bool:
        """Return whether the topic's partitions may elect a leader from outside the ISR."""
        value = self._image.config("topic", topic, UNCLEAN_LEADER_ELECTION_ENABLE)
        if value is None:
            value = self._image.config("broker", "", UNCLEAN_LEADER_ELECTION_ENABLE)
        return self._config.unclean_leader_election_enable if value is None else value.lower() == "true"

    def is_elr_enabled(self) -> bool:
        """Return whether the cluster has eligible leader replicas (KIP-966)."""
        return self._image.level(ELR_FEATURE) > 0

    # --- changes --------------------------------------------------------------------------------------------------

    def alter(self, arguments: dict[str, Any]) -> Result:
        """Handle alter-config: set a value, or delete it with None. Refuses unknown resources, names and values."""
        resource_type, resource_name = arguments["resource_type"], str(arguments["resource_name"])
        key, value = arguments["key"], arguments["value"]
        if resource_type == "topic" and not is_legal_topic_name(resource_name):
            return refused(errors.INVALID_TOPIC_EXCEPTION)
        if value is not None and not is_valid_config(resource_type, key, value):
            return refused(errors.INVALID_CONFIG)
        if (resource_type, key) == ("broker", MIN_INSYNC_REPLICAS) and self.splits_minimum(resource_name, value):
            return refused(errors.INVALID_CONFIG)
        error = self._missing_resource(resource_type, resource_name)
        if error is not None:
            return refused(error)
        if resource_type == "topic" and not self.keeps_tiering_valid(resource_name, key, value):
            return refused(errors.INVALID_CONFIG)
        # A broker's setting is written even if it is unchanged, so that brokers read a key store again.
        if resource_type != "broker" and self._image.config(resource_type, resource_name, key) == value:
            return Result(response=AdminResponse(None))
        return Result([ConfigRecord(resource_type, resource_name, key, value)], AdminResponse(None))

    def keeps_tiering_valid(self, topic: str, key: str, value: str | None) -> bool:
        """Return whether the topic's settings for tiered storage are valid after this change.

        Switching it off is always refused. Not modelled: Kafka allows that with remote.log.delete.on.disable.
        """
        if key == TIERED_TOPIC and not is_on(value):
            return not is_on(self._image.config("topic", topic, key))
        own = {place[2]: text for place, text in self._image.configs.items() if place[:2] == ("topic", topic)}
        return is_valid_tiering(own | {key: value or ""}, self._config)

    def splits_minimum(self, broker: str, value: str | None) -> bool:
        """Return whether a change of the brokers' min.insync.replicas is unsafe with eligible leader replicas.

        A value for one broker is unsafe, and so is the removal of the cluster's default. A leader could then use
        another minimum than the one by which the controller decides who is eligible (KAFKA-16540).
        """
        return self.is_elr_enabled() and (broker != "" or value is None)

    def _missing_resource(self, resource_type: str, resource_name: str) -> str | None:
        image = self._image
        if resource_type == "topic":
            return None if resource_name in image.topics else errors.UNKNOWN_TOPIC_OR_PARTITION
        if resource_type == "group":
            return None
        if resource_type != "broker":
            return errors.INVALID_REQUEST
        known = resource_name == "" or (resource_name.isdecimal() and int(resource_name) in image.brokers)
        return None if known else errors.BROKER_ID_NOT_REGISTERED


def is_legal_topic_name(name: str) -> bool:
    """Return whether Kafka allows the name."""
    return name not in (".", "..") and _LEGAL_TOPIC_NAME.fullmatch(name) is not None


def is_valid_tiering(own: Mapping[str, str], config: KafkaConfig) -> bool:
    """Return whether a topic with these settings is not tiered, or may be."""
    defaults = {TIERED_BROKERS: str(config.remote_storage_enable), "log.cleanup.policy": config.log_cleanup_policy}
    return why_not_tiered(own, defaults.get) is None


def is_valid_config(resource_type: str, name: str, value: str) -> bool:
    """Return whether Kafka's validator accepts the value."""
    if resource_type == "group":
        return is_group_setting(name, value)
    if resource_type == "broker":
        name = next((of_topics for of_topics, own in LOG_PROPERTIES.items() if own == name), name)
    if name == MIN_INSYNC_REPLICAS:
        return value.isdecimal() and int(value) >= 1
    if name in _LOWEST:
        return (number := whole_number(value.strip())) is not None and _LOWEST[name] <= number < 2**63
    if name == "min.cleanable.dirty.ratio":
        return _RATIO.fullmatch(value.strip()) is not None and float(value) <= 1
    if name == "cleanup.policy":
        return all(policy.strip() in ("compact", "delete") for policy in value.split(",") if value)
    if name in (UNCLEAN_LEADER_ELECTION_ENABLE, TIERED_TOPIC):
        return value.lower() in ("true", "false")
    return resource_type != "topic" or name in known_names("topic")
