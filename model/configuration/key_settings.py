"""The settings that decide whether a run may lose data, their sources, and warnings about their combinations."""

from collections.abc import Iterable, Mapping
from typing import NamedTuple

from fencepost.histories.modes import Mode
from fencepost.model.configuration.checked import AboutDefaultReplicas, NoEffect, TooFewBrokersForGroups
from fencepost.model.configuration.cluster.unmodelled import OF_BROKERS, is_unmodelled
from fencepost.model.configuration.effective import AS_CONFIGURED, SHORTENED, EffectiveConfig
from fencepost.model.configuration.known import (
    KAFKA_DEFAULT_ORIGIN,
    LOG_DIRECTORIES,
    READ_OF_TOPICS,
    modelled_fields,
)
from fencepost.model.configuration.modelled import NEVER, field_text
from fencepost.model.configuration.properties_file import Property

#: The source of `acks` if the user has not configured producers.
OWN_PRODUCERS = "Fencepost's producers"
#: The key settings, in the order in which they are printed.
KEY_SETTINGS = (
    "default.replication.factor",
    "offsets.topic.replication.factor",
    "min.insync.replicas",
    "unclean.leader.election.enable",
    "log.flush.interval.messages",
)

#: mode -> the unmodelled property that this mode does model.
_MODELLED_IN: Mapping[str, str] = {"migration": "zookeeper.metadata.migration.enable"}


class Setting(NamedTuple):
    """A property, its value before any shortening, and the source of that value."""

    name: str
    value: str
    source: str


def key_settings(
    config: EffectiveConfig,
    profile: str,
    given: Mapping[str, str],
    sources: Mapping[str, str],
    topic_config: Mapping[str, str],
    producers: Mapping[str, str],
) -> list[Setting]:
    """Return the key settings in a fixed order. A topic config replaces the broker property that it overrides.

    given, producers: the user's properties for brokers and for producers.
    sources: name -> where the user set it.
    topic_config: the config with which every topic of the run is created.
    """
    topic_overrides = {READ_OF_TOPICS[name]: (name, value) for name, value in topic_config.items()}
    settings = []
    for name in KEY_SETTINGS:
        if name in topic_overrides:
            settings.append(Setting(*topic_overrides[name], "topic config"))
        elif name in given:
            settings.append(Setting(name, given[name], sources.get(name, "given")))
        elif profile in (AS_CONFIGURED, SHORTENED):
            item = modelled_fields()[name]
            settings.append(Setting(name, field_text(item, item.default), KAFKA_DEFAULT_ORIGIN))
        else:
            settings.append(Setting(name, config.properties[name], f"Fencepost's defaults (--profile {profile})"))
    if LOG_DIRECTORIES in given:
        settings.append(Setting(LOG_DIRECTORIES, given[LOG_DIRECTORIES], sources.get(LOG_DIRECTORIES, "given")))
    return [*settings, _acks(config, producers, sources)]


def _acks(config: EffectiveConfig, producers: Mapping[str, str], sources: Mapping[str, str]) -> Setting:
    if "acks" in producers:
        return Setting("acks", producers["acks"], sources.get("acks", "given"))
    if producers:
        return Setting("acks", config.producer.acks, KAFKA_DEFAULT_ORIGIN)
    return Setting("acks", "all, sometimes 1 or 0", OWN_PRODUCERS)


def interaction_warnings(config: EffectiveConfig, given: Mapping[str, str], brokers: int) -> list[str]:
    """Return warnings about settings that have a surprising effect together. given: the user's broker properties."""
    kafka, client = config.kafka, config.client
    found: list[str] = []
    if kafka.offsets_topic_replication_factor > brokers and not config.consumer.is_used:
        found.append(
            TooFewBrokersForGroups(
                f"no consumer group can work: __consumer_offsets needs {kafka.offsets_topic_replication_factor} "
                "brokers (offsets.topic.replication.factor)"
            )
        )
    if kafka.min_insync_replicas > kafka.default_replication_factor:
        found.append(
            AboutDefaultReplicas(
                f"min.insync.replicas={kafka.min_insync_replicas} does not help topics that have fewer replicas; "
                f"default.replication.factor is {kafka.default_replication_factor}"
            )
        )
    if "log.flush.interval.ms" in given and kafka.log_flush_scheduler_interval_us >= NEVER:
        found.append(NoEffect("log.flush.interval.ms has no effect without log.flush.scheduler.interval.ms"))
    if not kafka.group_min_session_timeout_us <= client.session_timeout_us <= kafka.group_max_session_timeout_us:
        found.append(
            "no consumer can join a group: its session.timeout.ms is not between the brokers' "
            "group.min.session.timeout.ms and group.max.session.timeout.ms"
        )
    if kafka.broker_session_timeout_us <= kafka.broker_heartbeat_interval_us:
        found.append(
            "brokers are fenced between two heartbeats: broker.session.timeout.ms is not above "
            "broker.heartbeat.interval.ms"
        )
    return found


def unmodelled_risks(properties: Iterable[Property], mode: Mode, scope: str = "broker") -> dict[str, str]:
    """Return name -> effect for a file's unmodelled properties that might change the verdict.

    scope: broker, producer or consumer.
    """
    return {
        item.name: OF_BROKERS[item.name].effect
        for item in properties
        if scope == "broker" and item.name in OF_BROKERS and item.name != _MODELLED_IN.get(mode) and is_unmodelled(item)
    }
