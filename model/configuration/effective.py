"""From a profile and what the user gave to the configuration of a run, refusing what contradicts itself.

A profile says what holds where the user gave nothing:

*campaign*, *kafka-defaults*: values for trying a model out. They give way where the cluster is too small for them
(three replicas on one broker) or what the user gave needs it (more replicas for min.insync.replicas=2); what the user
gave never does: where it cannot hold, it is refused in one line.

*as-configured*, *as-configured-shortened*: the user's own cluster. What the user left out is Kafka's default, as it
is, and only what Kafka itself refuses is refused. Shortened means that every time, the user's own too, is a tenth, so
that all keep their ratios and 30 virtual seconds show what takes five minutes.
"""

from collections.abc import Mapping
from dataclasses import Field, dataclass, fields
from types import MappingProxyType
from typing import Any

from fencepost.model.configuration.checked_zookeeper import check_zookeeper_value
from fencepost.model.configuration.known import client_fields, modelled_fields, old_consumer_fields, zookeeper_fields
from fencepost.model.configuration.modelled import (
    NEVER,
    ClientConfig,
    KafkaConfig,
    OldConsumerConfig,
    ZooKeeperConfig,
    field_text,
)
from fencepost.model.configuration.properties_file import Property, PropertyError
from fencepost.model.configuration.values import check_old_consumer_value, check_value

AS_CONFIGURED, SHORTENED = "as-configured", "as-configured-shortened"
PROFILES = ("campaign", "kafka-defaults", AS_CONFIGURED, SHORTENED)
#: What every time is divided by where times are shortened.
SHORTENED_BY = 10
#: No time-out, and nothing waits for it.
_NOT_SHORTENED = ("metadata.max.idle.interval.ms",)
#: No property of the ensemble's.
NOTHING_GIVEN: Mapping[str, str] = MappingProxyType({})

_REPLICATION = "default.replication.factor"
_OFFSETS_REPLICATION = "offsets.topic.replication.factor"
_MIN_ISR = "min.insync.replicas"
_FENCING = "fencepost.offsets.zookeeper.fencing"
_NOTIFICATIONS = ("fastleader.minNotificationInterval", "fastleader.maxNotificationInterval")

#: (name, relation, name): the first value must be less than, or at most, the second. Kafka refuses what breaks these,
_ORDERED_BY_KAFKA = (
    ("replica.fetch.wait.max.ms", "at most", "replica.lag.time.max.ms"),
    ("replica.fetch.wait.max.ms", "at most", "replica.socket.timeout.ms"),
    ("heartbeat.interval.ms", "less than", "session.timeout.ms"),
    ("request.timeout.ms", "at most", "delivery.timeout.ms"),
)
#: and with a profile for trying things out, whose values may be a tenth of those that the user had in mind, these too.
_ORDERED = (
    *_ORDERED_BY_KAFKA,
    ("broker.heartbeat.interval.ms", "less than", "broker.session.timeout.ms"),
    ("fencepost.raft.max.fetch.wait.ms", "less than", "controller.quorum.fetch.timeout.ms"),
    ("group.min.session.timeout.ms", "at most", "group.max.session.timeout.ms"),
    ("group.min.session.timeout.ms", "at most", "session.timeout.ms"),
    ("session.timeout.ms", "at most", "group.max.session.timeout.ms"),
    (_MIN_ISR, "at most", _REPLICATION),
    (_MIN_ISR, "at most", _OFFSETS_REPLICATION),
)


@dataclass(frozen=True, slots=True)
class EffectiveConfig:
    """What a run uses: the model's configuration, and the same by Kafka's names and in Kafka's units.

    client: the consumers' and administrators'. consumer: as before 0.9, in ZooKeeper mode.
    zookeeper_properties: the ensemble's, by ZooKeeper's names.
    """

    kafka: KafkaConfig
    client: ClientConfig
    producer: ClientConfig
    zookeeper: ZooKeeperConfig
    consumer: OldConsumerConfig
    properties: dict[str, str]
    consumer_properties: dict[str, str]
    zookeeper_properties: dict[str, str]

    @property
    def zookeeper_session_timeout_us(self) -> int:
        """What the ensemble grants a broker that asks for zookeeper.session.timeout.ms."""
        return self.zookeeper.session_timeout_us(self.kafka.zookeeper_session_timeout_us)


def effective_config(
    profile: str, given: Mapping[str, str], brokers: int, consumer: Mapping[str, str] = NOTHING_GIVEN,
    zookeeper: Mapping[str, str] = NOTHING_GIVEN, producers: Mapping[str, str] = NOTHING_GIVEN,
    consumers: Mapping[str, str] = NOTHING_GIVEN,
) -> EffectiveConfig:
    """The configuration of a run.

    profile: one of PROFILES. given: modelled properties by Kafka's names. brokers: how many there are.
    consumer: modelled properties of the consumer before 0.9.
    zookeeper: modelled properties of the ensemble, by ZooKeeper's names.
    producers, consumers: modelled properties of today's clients; their times are shortened where the cluster's are.
    Raises PropertyError when values contradict each other or the number of brokers.
    """
    values = _defaults(profile, modelled_fields())
    for name, text in given.items():
        values[name] = check_value(Property(name, text, "given"))
    producing = _producer_values(profile, values, producers)
    values |= _client_values(profile, values, consumers)
    is_own = profile in (AS_CONFIGURED, SHORTENED)
    _check_brokers(values, given, brokers, (_REPLICATION, _OFFSETS_REPLICATION, *(() if is_own else (_MIN_ISR,))))
    if not is_own:
        _fit_to_brokers(values, given, brokers)
    for low, relation, high in _ORDERED_BY_KAFKA if is_own else _ORDERED:
        fits = values[low] < values[high] if relation == "less than" else values[low] <= values[high]
        if not fits:
            raise _contradiction(low, relation, high, values, given, profile)
    old, ensemble = _old_consumer(profile, consumer), _ensemble_values(profile, zookeeper)
    if profile == SHORTENED:
        for part, held in (
            (modelled_fields(), values), (client_fields(), producing), (old_consumer_fields(), old),
            (zookeeper_fields(), ensemble),
        ):
            held.update({name: _shortened(item, held[name]) for name, item in part.items()})
    return EffectiveConfig(
        KafkaConfig(**_of(KafkaConfig, values)), ClientConfig(**_of(ClientConfig, values)),
        ClientConfig(**_of(ClientConfig, producing)),
        ZooKeeperConfig(**_of(ZooKeeperConfig, ensemble)), OldConsumerConfig(**_of(OldConsumerConfig, old)),
        {name: property_text(name, value) for name, value in values.items()},
        {name: field_text(item, old[name]) for name, item in old_consumer_fields().items()},
        {name: field_text(item, ensemble[name]) for name, item in zookeeper_fields().items()},
    )


def property_text(name: str, value: Any) -> str:
    """A value of the model as Kafka writes it."""
    return field_text(modelled_fields()[name], value)


def _defaults(profile: str, names: "Mapping[str, Field[Any]]") -> dict[str, Any]:
    """What the profile says of each property."""
    return {
        name: item.metadata["campaign"] if profile == "campaign" else item.default for name, item in names.items()}


def _client_values(profile: str, values: Mapping[str, Any], given: Mapping[str, str]) -> dict[str, Any]:
    """Every property of a client. The campaign's times are a tenth, so the user's have to be, too."""
    taken = {name: values[name] for name in client_fields()}
    for name, text in given.items():
        value = check_value(Property(name, text, "given"))
        taken[name] = _shortened(client_fields()[name], value) if profile == "campaign" else value
    return taken


def _producer_values(profile: str, values: Mapping[str, Any], given: Mapping[str, str]) -> dict[str, Any]:
    """As ProducerConfig: without acks=all or retries there is no idempotence, and who asks for it is refused."""
    taken = _client_values(profile, values, given)
    taken["acks"] = "all" if taken["acks"] == "-1" else taken["acks"]
    for name, forbids in (("acks", taken["acks"] != "all"), ("retries", taken["retries"] == 0)):
        if forbids and taken["enable.idempotence"]:
            if "enable.idempotence" in given:
                raise PropertyError(f"{name}={given[name]}: an idempotent producer needs another value; "
                                    "take enable.idempotence=true out, or this")
            taken["enable.idempotence"] = False
    low, high = "request.timeout.ms", "delivery.timeout.ms"
    if taken[low] > taken[high]:
        if high in given:
            raise _contradiction(low, "at most", high, taken, given, profile)
        taken[high] = taken[low]
    return taken


def _shortened(item: "Field[Any]", value: Any) -> Any:
    """The value, or a tenth of it if it is a time; not of one that stands for none, or for never."""
    is_time = item.metadata["unit"] in ("ms", "s", "min") and item.metadata["property"] not in _NOT_SHORTENED
    if not is_time or value is None or value < 0 or value >= NEVER:
        return value
    return value // SHORTENED_BY


def _check_brokers(
    values: Mapping[str, Any], given: Mapping[str, str], brokers: int, names: tuple[str, ...]
) -> None:
    """Refuse what asks for more brokers than there are."""
    for name in names:
        if name in given and values[name] > brokers:
            raise PropertyError(f"{name}={given[name]}: must be a whole number from 1 to {brokers}, the number of "
                                "brokers; --brokers changes that")


def _fit_to_brokers(values: dict[str, Any], given: Mapping[str, str], brokers: int) -> None:
    """Let the profile's replication give way to the number of brokers and to what the user gave."""
    for name in (_REPLICATION, _OFFSETS_REPLICATION, _MIN_ISR):
        if name not in given:
            values[name] = min(values[name], brokers)
    if _MIN_ISR not in given:
        values[_MIN_ISR] = min(values[_MIN_ISR], values[_REPLICATION], values[_OFFSETS_REPLICATION])
        return
    for name in (_REPLICATION, _OFFSETS_REPLICATION):
        if name not in given:
            values[name] = min(brokers, max(values[name], values[_MIN_ISR]))


def _contradiction(
    low: str, relation: str, high: str, values: Mapping[str, Any], given: Mapping[str, str], profile: str
) -> PropertyError:
    """Names first what the user gave; where the other side is the profile's, says so."""
    if low in given or high not in given:
        first, other, relation = low, high, relation
    else:
        first, other, relation = high, low, {"less than": "more than", "at most": "at least"}[relation]
    whose = "" if other in given else f", by the {profile} profile; set both"
    return PropertyError(
        f"{first}={property_text(first, values[first])}: must be {relation} {other} "
        f"({property_text(other, values[other])}{whose})")


def _old_consumer(profile: str, given: Mapping[str, str]) -> dict[str, Any]:
    """Property -> value. Refuses what that consumer, or this model, does not do together."""
    values = _defaults(profile, old_consumer_fields())
    for name, text in given.items():
        values[name] = check_old_consumer_value(Property(name, text, "given"))
    in_zookeeper, dual = values["offsets.storage"] == "zookeeper", values["dual.commit.enabled"]
    if in_zookeeper and dual:
        raise PropertyError("dual.commit.enabled=true: this needs offsets.storage=kafka")
    if values[_FENCING] and not in_zookeeper:
        raise PropertyError(f"{_FENCING}=true: this needs offsets.storage=zookeeper")
    for name in given:
        if not in_zookeeper and not dual and values[name] != old_consumer_fields()[name].default:
            raise PropertyError(f"{name}={given[name]}: this needs offsets.storage=zookeeper or "
                                "dual.commit.enabled=true; today's consumer has no such property")
    return values


def _ensemble_values(profile: str, given: Mapping[str, str]) -> dict[str, Any]:
    """By ZooKeeper's names; refuses, as it does, sessions whose shortest time-out is above the longest."""
    values = _defaults(profile, zookeeper_fields())
    for name, text in given.items():
        values[name] = check_zookeeper_value(Property(name, text, "given"))
    config = ZooKeeperConfig(**_of(ZooKeeperConfig, values))
    shortest_us, longest_us = config.session_bounds_us
    if shortest_us > longest_us:
        first, other = ("min", "at most max") if "minSessionTimeout" in given else ("max", "at least min")
        bounds = {"min": shortest_us // 1000, "max": longest_us // 1000}
        raise PropertyError(
            f"{first}SessionTimeout={bounds[first]}: must be {other}SessionTimeout ({bounds[other[-3:]]}; "
            f"the defaults are 2 and 20 times tickTime)")
    low, high = _NOTIFICATIONS
    if values[low] > values[high]:
        first, second = (low, high) if low in given else (high, low)
        relation = "at most" if first == low else "at least"
        raise PropertyError(
            f"{first}={field_text(zookeeper_fields()[first], values[first])}: must be {relation} {second} "
            f"({field_text(zookeeper_fields()[second], values[second])})")
    return values


def _of(config: type[Any], values: Mapping[str, Any]) -> dict[str, Any]:
    return {item.name: values[item.metadata["property"]] for item in fields(config)}
