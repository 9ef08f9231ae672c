"""Builds a run's configuration from a profile and the user's properties, and rejects contradictions.

The profile supplies every value that the user does not set:

- `campaign` and `kafka-defaults` are for testing the model. Their replication settings adapt to the number of brokers
  and to the user's values. For example, min.insync.replicas=2 raises the replication factor. The user's values never
  change: if they cannot be met, they are rejected.
- `kafka-timeouts` is `campaign` with the times of `kafka-defaults`.
- `as-configured` is the user's own cluster. Missing values are Kafka's defaults, and only what Kafka rejects is
  rejected.
- `as-configured-shortened` also divides all times by 10, including the user's. The ratios stay the same, and 30 virtual
  seconds cover five minutes.
"""

from collections.abc import Mapping
from dataclasses import Field, dataclass, fields
from types import MappingProxyType
from typing import Any

from fencepost.histories.tiered_storage import OF_METADATA_TOPIC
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
KAFKA_TIMEOUTS = "kafka-timeouts"
TIME_UNITS = ("ms", "s", "min", "h")
PROFILES = ("campaign", "kafka-defaults", KAFKA_TIMEOUTS, AS_CONFIGURED, SHORTENED)
#: The divisor for shortened times.
SHORTENED_BY = 10
#: This is not a timeout, and nothing waits for it.
_NOT_SHORTENED = ("metadata.max.idle.interval.ms",)
#: The default for an argument without properties.
NOTHING_GIVEN: Mapping[str, str] = MappingProxyType({})

_REPLICATION = "default.replication.factor"
_OFFSETS_REPLICATION = "offsets.topic.replication.factor"
_MIN_ISR = "min.insync.replicas"
_SHARE_TOPIC = "share.coordinator.state.topic"
_TRANSACTIONS_REPLICATION = "transaction.state.log.replication.factor"
_TRANSACTIONS_MIN_ISR = "transaction.state.log.min.isr"
_FENCING = "fencepost.offsets.zookeeper.fencing"
_NOTIFICATIONS = ("fastleader.minNotificationInterval", "fastleader.maxNotificationInterval")

#: (name, relation, name): constraints between two values that Kafka enforces.
_ORDERED_BY_KAFKA = (
    ("replica.fetch.wait.max.ms", "at most", "replica.lag.time.max.ms"),
    ("replica.fetch.wait.max.ms", "at most", "replica.socket.timeout.ms"),
    ("heartbeat.interval.ms", "less than", "session.timeout.ms"),
    ("request.timeout.ms", "at most", "delivery.timeout.ms"),
)
#: The test profiles enforce these too, because their short times can conflict with a full-length value from the user.
_ORDERED = (
    *_ORDERED_BY_KAFKA,
    ("broker.heartbeat.interval.ms", "less than", "broker.session.timeout.ms"),
    ("fencepost.raft.max.fetch.wait.ms", "less than", "controller.quorum.fetch.timeout.ms"),
    ("group.min.session.timeout.ms", "at most", "group.max.session.timeout.ms"),
    ("group.min.session.timeout.ms", "at most", "session.timeout.ms"),
    ("session.timeout.ms", "at most", "group.max.session.timeout.ms"),
    (_MIN_ISR, "at most", _REPLICATION),
    (_TRANSACTIONS_MIN_ISR, "at most", _TRANSACTIONS_REPLICATION),
)


@dataclass(frozen=True, slots=True)
class EffectiveConfig:
    """The configuration of a run, both as the model's dataclasses and as properties in Kafka's names and units.

    client: for consumers and admin clients.
    consumer: for consumers before Kafka 0.9, in ZooKeeper mode.
    zookeeper_properties: for the ensemble, with ZooKeeper's names.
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
        """The session timeout that the ensemble grants a broker that requests zookeeper.session.timeout.ms."""
        return self.zookeeper.session_timeout_us(self.kafka.zookeeper_session_timeout_us)


def effective_config(
    profile: str,
    given: Mapping[str, str],
    brokers: int,
    consumer: Mapping[str, str] = NOTHING_GIVEN,
    zookeeper: Mapping[str, str] = NOTHING_GIVEN,
    producers: Mapping[str, str] = NOTHING_GIVEN,
    consumers: Mapping[str, str] = NOTHING_GIVEN,
) -> EffectiveConfig:
    """Return the configuration of a run. All mappings hold modelled properties only.

    profile: one of PROFILES.
    given: server properties, by Kafka's names.
    brokers: the number of brokers.
    consumer: properties of the consumer before Kafka 0.9.
    zookeeper: properties of the ensemble, by ZooKeeper's names.
    producers, consumers: properties of current clients. Their times are shortened if the cluster's are.
    Raises PropertyError if values contradict each other or the number of brokers.
    """
    values = _defaults(profile, modelled_fields())
    for name, text in given.items():
        values[name] = check_value(Property(name, text, "given"))
    producing = _producer_values(profile, values, producers)
    values |= _client_values(profile, values, consumers)
    is_own = profile in (AS_CONFIGURED, SHORTENED)
    in_tests = () if is_own else (_MIN_ISR, _TRANSACTIONS_REPLICATION, _TRANSACTIONS_MIN_ISR)
    _check_brokers(values, given, brokers, (_REPLICATION, _OFFSETS_REPLICATION, *in_tests))
    if not is_own:
        _fit_to_brokers(values, given, brokers)
        _fit_state_log(values, given, brokers, _TRANSACTIONS_REPLICATION, _TRANSACTIONS_MIN_ISR)
        _fit_state_log(values, given, brokers, f"{_SHARE_TOPIC}.replication.factor", f"{_SHARE_TOPIC}.min.isr")
        _fit_state_log(
            values, given, brokers, f"{OF_METADATA_TOPIC}.replication.factor", f"{OF_METADATA_TOPIC}.min.isr"
        )
    for low, relation, high in _ORDERED_BY_KAFKA if is_own else _ORDERED:
        fits = values[low] < values[high] if relation == "less than" else values[low] <= values[high]
        if not fits:
            raise _contradiction(low, relation, high, values, given, profile)
    old, ensemble = _old_consumer(profile, consumer), _ensemble_values(profile, zookeeper)
    if profile == SHORTENED:
        for part, held in (
            (modelled_fields(), values),
            (client_fields(), producing),
            (old_consumer_fields(), old),
            (zookeeper_fields(), ensemble),
        ):
            held.update({name: _shortened(item, held[name]) for name, item in part.items()})
    return EffectiveConfig(
        KafkaConfig(**_field_values(KafkaConfig, values)),
        ClientConfig(**_field_values(ClientConfig, values)),
        ClientConfig(**_field_values(ClientConfig, producing)),
        ZooKeeperConfig(**_field_values(ZooKeeperConfig, ensemble)),
        OldConsumerConfig(**_field_values(OldConsumerConfig, old)),
        {name: property_text(name, value) for name, value in values.items()},
        {name: field_text(item, old[name]) for name, item in old_consumer_fields().items()},
        {name: field_text(item, ensemble[name]) for name, item in zookeeper_fields().items()},
    )


def property_text(name: str, value: Any) -> str:
    """Format a value of the model as it would be written in a properties file."""
    return field_text(modelled_fields()[name], value)


def _defaults(profile: str, names: Mapping[str, Field[Any]]) -> dict[str, Any]:
    """Return the profile's value for each property."""
    if profile == KAFKA_TIMEOUTS:
        times = {name: item.default for name, item in names.items() if item.metadata["unit"] in TIME_UNITS}
        return _defaults("campaign", names) | times
    return {name: item.metadata["campaign"] if profile == "campaign" else item.default for name, item in names.items()}


def _client_values(profile: str, values: Mapping[str, Any], given: Mapping[str, str]) -> dict[str, Any]:
    """Return all client properties. The campaign profile's times are shortened, so the user's are too."""
    taken = {name: values[name] for name in client_fields()}
    for name, text in given.items():
        value = check_value(Property(name, text, "given"))
        taken[name] = _shortened(client_fields()[name], value) if profile == "campaign" else value
    return taken


def _producer_values(profile: str, values: Mapping[str, Any], given: Mapping[str, str]) -> dict[str, Any]:
    """Apply ProducerConfig's rule: idempotence needs acks=all and retries. It is turned off unless set explicitly."""
    taken = _client_values(profile, values, given)
    taken["acks"] = "all" if taken["acks"] == "-1" else taken["acks"]
    for name, forbids in (("acks", taken["acks"] != "all"), ("retries", taken["retries"] == 0)):
        if forbids and taken["enable.idempotence"]:
            if "enable.idempotence" in given:
                raise PropertyError(
                    f"{name}={given[name]}: an idempotent producer needs another value; "
                    "change it, or remove enable.idempotence=true"
                )
            taken["enable.idempotence"] = False
    low, high = "request.timeout.ms", "delivery.timeout.ms"
    if taken[low] > taken[high]:
        if high in given:
            raise _contradiction(low, "at most", high, taken, given, profile)
        taken[high] = taken[low]
    return taken


def _shortened(item: Field[Any], value: Any) -> Any:
    """Return a time divided by SHORTENED_BY. Other values, and times that mean "unset" or "never", are unchanged."""
    is_time = item.metadata["unit"] in TIME_UNITS and item.metadata["property"] not in _NOT_SHORTENED
    if not is_time or value is None or value < 0 or value >= NEVER:
        return value
    return value // SHORTENED_BY


def _check_brokers(values: Mapping[str, Any], given: Mapping[str, str], brokers: int, names: tuple[str, ...]) -> None:
    """Reject values that need more brokers than the cluster has."""
    for name in names:
        if name in given and values[name] > brokers:
            raise PropertyError(
                f"{name}={given[name]}: must be a whole number from 1 to {brokers}, the number of "
                "brokers; use --brokers for more"
            )


def _fit_to_brokers(values: dict[str, Any], given: Mapping[str, str], brokers: int) -> None:
    """Adapt the profile's replication settings to the number of brokers and to the user's values."""
    for name in (_REPLICATION, _OFFSETS_REPLICATION, _MIN_ISR):
        if name not in given:
            values[name] = min(values[name], brokers)
    if _MIN_ISR not in given:
        # Kafka limits the minimum of __consumer_offsets to its replicas, so they need not weaken other topics.
        values[_MIN_ISR] = min(values[_MIN_ISR], values[_REPLICATION])
        return
    for name in (_REPLICATION, _OFFSETS_REPLICATION):
        if name not in given:
            values[name] = min(brokers, max(values[name], values[_MIN_ISR]))


def _fit_state_log(
    values: dict[str, Any], given: Mapping[str, str], brokers: int, replication: str, min_isr: str
) -> None:
    """Adapt the replication of a coordinator's topic in the same way. Its minimum ISR is a property of its own."""
    if replication not in given:
        least = values[min_isr] if min_isr in given else 1
        values[replication] = min(brokers, max(least, values[replication]))
    if min_isr not in given and values[replication] > 0:  # -1 stands for the default of topics
        values[min_isr] = min(values[min_isr], values[replication])


def _contradiction(
    low: str, relation: str, high: str, values: Mapping[str, Any], given: Mapping[str, str], profile: str
) -> PropertyError:
    """Return the error for a broken constraint. It starts with the user's property and names the other's source."""
    if low in given or high not in given:
        first, other, relation = low, high, relation
    else:
        first, other, relation = high, low, {"less than": "more than", "at most": "at least"}[relation]
    source = "" if other in given else f", from the {profile} profile; set both"
    return PropertyError(
        f"{first}={property_text(first, values[first])}: must be {relation} {other} "
        f"({property_text(other, values[other])}{source})"
    )


def _old_consumer(profile: str, given: Mapping[str, str]) -> dict[str, Any]:
    """Return the old consumer's properties. Rejects combinations that it, or the model, does not support."""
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
            raise PropertyError(
                f"{name}={given[name]}: this needs offsets.storage=zookeeper or "
                "dual.commit.enabled=true; consumers since Kafka 0.9 have no such property"
            )
    return values


def _ensemble_values(profile: str, given: Mapping[str, str]) -> dict[str, Any]:
    """Return the ensemble's properties. Like ZooKeeper, reject a minimum session timeout above the maximum."""
    values = _defaults(profile, zookeeper_fields())
    for name, text in given.items():
        values[name] = check_zookeeper_value(Property(name, text, "given"))
    config = ZooKeeperConfig(**_field_values(ZooKeeperConfig, values))
    shortest_us, longest_us = config.session_bounds_us
    if shortest_us > longest_us:
        first, other = ("min", "at most max") if "minSessionTimeout" in given else ("max", "at least min")
        bounds = {"min": shortest_us // 1000, "max": longest_us // 1000}
        raise PropertyError(
            f"{first}SessionTimeout={bounds[first]}: must be {other}SessionTimeout ({bounds[other[-3:]]}; "
            f"the defaults are 2 and 20 times tickTime)"
        )
    low, high = _NOTIFICATIONS
    if values[low] > values[high]:
        first, second = (low, high) if low in given else (high, low)
        relation = "at most" if first == low else "at least"
        raise PropertyError(
            f"{first}={field_text(zookeeper_fields()[first], values[first])}: must be {relation} {second} "
            f"({field_text(zookeeper_fields()[second], values[second])})"
        )
    return values


def _field_values(config: type[Any], values: Mapping[str, Any]) -> dict[str, Any]:
    return {item.name: values[item.metadata["property"]] for item in fields(config)}
