"""What decides how a run is judged: the settings that permit a loss or rule one out, each with where it comes from."""

from collections.abc import Iterable, Mapping
from typing import NamedTuple

from fencepost.model.configuration.effective import AS_CONFIGURED, SHORTENED, EffectiveConfig
from fencepost.model.configuration.known import (
    KAFKA_DEFAULT_ORIGIN,
    LOG_DIRECTORIES,
    RELEASE_OF_MODE,
    TOPIC_PROPERTIES,
    definitions,
    modelled_fields,
)
from fencepost.model.configuration.modelled import NEVER, field_text
from fencepost.model.configuration.properties_file import Property

#: Who sends, where the user has not configured producers.
OWN_PRODUCERS = "Fencepost's producers"
#: In the order in which they are told.
DECIDING = (
    "default.replication.factor", "offsets.topic.replication.factor", "min.insync.replicas",
    "unclean.leader.election.enable", "log.flush.interval.messages",
)

#: Properties that can decide whether something is lost, or how long it is away, and are not modelled -> what they do
#: unless they have Kafka's default.
_MAY_DECIDE: Mapping[str, str] = {
    "enable.auto.commit": "offsets are committed whether or not their records were processed",
    "group.max.size": "a group that is full refuses members",
    "isolation.level": "transactions",
    "offsets.commit.required.acks": "offsets are acknowledged before they are replicated",
    "producer.id.expiration.ms": "a producer that was away for longer can write duplicates",
    "remote.log.storage.system.enable": "old records are kept elsewhere",
    "transaction.state.log.min.isr": "transactions",
    "transaction.state.log.replication.factor": "transactions",
    "transactional.id": "transactions",
    "zookeeper.metadata.migration.enable": "the migration to KRaft",
}
#: Mode -> what is modelled there.
_PLAYED_IN: Mapping[str, str] = {"migration": "zookeeper.metadata.migration.enable"}


class Setting(NamedTuple):
    """A property with the value that the user or Kafka wrote, not shortened, and where that comes from."""

    name: str
    value: str
    source: str


def key_settings(
    config: EffectiveConfig, profile: str, given: Mapping[str, str], sources: Mapping[str, str],
    topic_config: Mapping[str, str], producers: Mapping[str, str],
) -> list[Setting]:
    """The settings that decide, in a fixed order; those of topics where the user set them.

    given, producers: the user's properties of brokers and producers. sources: where each was given.
    topic_config: the properties that every topic of the run is created with.
    """
    of_topics = {TOPIC_PROPERTIES[name]: (name, value) for name, value in topic_config.items()}
    settings = []
    for name in DECIDING:
        if name in of_topics:
            settings.append(Setting(*of_topics[name], "the topics' own"))
        elif name in given:
            settings.append(Setting(name, given[name], sources.get(name, "given")))
        elif profile in (AS_CONFIGURED, SHORTENED):
            item = modelled_fields()[name]
            settings.append(Setting(name, field_text(item, item.default), KAFKA_DEFAULT_ORIGIN))
        else:
            settings.append(Setting(name, config.properties[name], f"the {profile} profile"))
    if LOG_DIRECTORIES in given:
        settings.append(Setting(LOG_DIRECTORIES, given[LOG_DIRECTORIES], sources.get(LOG_DIRECTORIES, "given")))
    return [*settings, _acks(config, producers, sources)]


def _acks(config: EffectiveConfig, producers: Mapping[str, str], sources: Mapping[str, str]) -> Setting:
    if "acks" in producers:
        return Setting("acks", producers["acks"], sources.get("acks", "given"))
    if producers:
        return Setting("acks", config.producer.acks, KAFKA_DEFAULT_ORIGIN)
    return Setting("acks", "all, at times 1 or 0", OWN_PRODUCERS)


def interaction_warnings(config: EffectiveConfig, given: Mapping[str, str], brokers: int) -> list[str]:
    """What settings do together that nobody expects who reads them one by one. given: the user's broker properties."""
    kafka, client = config.kafka, config.client
    found = []
    if kafka.offsets_topic_replication_factor > brokers and not config.consumer.is_used:
        found.append(f"no consumer group can work: __consumer_offsets needs {kafka.offsets_topic_replication_factor} "
                     "brokers, by offsets.topic.replication.factor")
    if kafka.min_insync_replicas > kafka.default_replication_factor:
        found.append(f"min.insync.replicas={kafka.min_insync_replicas} does not help topics that have fewer replicas; "
                     f"default.replication.factor is {kafka.default_replication_factor}")
    if "log.flush.interval.ms" in given and kafka.log_flush_scheduler_interval_us >= NEVER:
        found.append("log.flush.interval.ms has no effect without log.flush.scheduler.interval.ms")
    if not kafka.group_min_session_timeout_us <= client.session_timeout_us <= kafka.group_max_session_timeout_us:
        found.append("no consumer can join a group: its session.timeout.ms is not between the brokers' "
                     "group.min.session.timeout.ms and group.max.session.timeout.ms")
    if kafka.broker_session_timeout_us <= kafka.broker_heartbeat_interval_us:
        found.append("brokers are fenced between two heartbeats: broker.session.timeout.ms is not above "
                     "broker.heartbeat.interval.ms")
    return found


def unmodelled_risks(properties: Iterable[Property], mode: str, scope: str = "broker") -> dict[str, str]:
    """Which of a file's properties might change the verdict if they were modelled -> what they do.

    scope: broker, producer or consumer.
    """
    known = definitions(scope, RELEASE_OF_MODE[mode])
    return {
        item.name: _MAY_DECIDE[item.name] for item in properties
        if item.name in _MAY_DECIDE and item.name in known and item.name != _PLAYED_IN.get(mode)
        and (item.value.lower() == "true" if item.name == "enable.auto.commit" else
             item.value.lower() != known[item.name].default)}
