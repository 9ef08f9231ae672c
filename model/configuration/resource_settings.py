"""Validates the settings of a topic or a group as one release of Kafka does (LogConfig, GroupConfig).

tests/support/on_the_wire/wire_exchanges/settings.py has what real brokers answer.
"""

import re
from collections.abc import Callable, Mapping

from fencepost.histories.modes import Mode
from fencepost.histories.tiered_storage import AS_WHOLE_LOG, TIERED_BROKERS, TIERED_TOPIC, is_on
from fencepost.model.configuration.known import LOG_PROPERTIES, Definition, definitions
from fencepost.model.configuration.properties_file import Property, PropertyError
from fencepost.model.configuration.releases import TABLE
from fencepost.model.configuration.values import check_defined, refused

#: Gives the value of a broker's property, or None if it is neither set nor has a default.
BrokerValue = Callable[[str], str | None]

_REPLICAS = re.compile(r"\*|(\d+:\d+(\s*,\s*\d+:\d+)*)?", re.ASCII)
_OFFSET_RESET = re.compile(r"earliest|latest|by_duration:P(\d+D)?(T(\d+H)?(\d+M)?(\d+(\.\d+)?S)?)?(?<![PT])", re.ASCII)
_LAGS = {
    "min.compaction.lag.ms": "log.cleaner.min.compaction.lag.ms",
    "max.compaction.lag.ms": "log.cleaner.max.compaction.lag.ms",
}
_ONLY_IN_KRAFT = ("remote.log.copy.disable", "remote.log.delete.on.disable")


def check_topic(own: Mapping[str, str], release: str, mode: Mode, broker_value: BrokerValue, where: str) -> None:
    """Raise PropertyError if brokers refuse a topic with these settings."""
    for name, value in own.items():
        item = Property(name, value.strip(), where)
        definition = _definition(item, "topic", release)
        if not name.endswith(".throttled.replicas"):
            check_defined(item, definition)
        elif not _REPLICAS.fullmatch(item.value):
            raise refused(item, "* or a list of PARTITION:BROKER")
        if item.value.lower() == "true" and name in _ONLY_IN_KRAFT and mode != "kraft":
            raise refused(item, "false on ZooKeeper")
    if why := why_not_tiered(own, broker_value):
        raise PropertyError(f"{where}: {why}")
    least_ms, most_ms = (int(own.get(name) or broker_value(of_brokers) or 0) for name, of_brokers in _LAGS.items())
    if least_ms > most_ms:
        raise PropertyError(
            f"{where}: min.compaction.lag.ms={least_ms}: must be at most max.compaction.lag.ms ({most_ms})"
        )


def why_not_tiered(own: Mapping[str, str], broker_value: BrokerValue) -> str | None:
    """Return why a topic whose settings are each valid cannot have the tiered storage that it asks for, or None."""

    def value_of(name: str) -> str | None:
        return own.get(name) or broker_value(LOG_PROPERTIES[name])

    if not is_on(own.get(TIERED_TOPIC)):
        return None
    if not is_on(broker_value(TIERED_BROKERS)):
        return f"{TIERED_TOPIC}=true: the cluster has no tiered storage; it needs KRaft and {TIERED_BROKERS}=true"
    if "compact" in (value_of("cleanup.policy") or ""):
        return f"{TIERED_TOPIC}=true: a compacted topic cannot be tiered"
    for name in ("retention.ms", "retention.bytes"):
        whole = int(value_of(name) or -1)
        local = int(value_of(f"local.{name}") or AS_WHOLE_LOG)
        if whole >= 0 and (local == -1 or local > whole):
            return f"local.{name}={local}: must be at most {name} ({whole})"
    return None


def check_group(own: Mapping[str, str], release: str, broker_value: BrokerValue, where: str) -> None:
    """Raise PropertyError if brokers refuse a group with these settings."""
    for name, value in own.items():
        item = Property(name, value.strip(), where)
        definition = _definition(item, "group", release)
        if name == "share.auto.offset.reset":
            if not _OFFSET_RESET.fullmatch(item.value):
                raise refused(item, "earliest, latest or a duration such as by_duration:PT1H")
            continue
        check_defined(item, definition)
        items = re.split(r"\s*,\s*", item.value)
        if definition.kind == "list" and len(set(items)) < len(items):
            raise refused(item, "a list without repetitions")
        if name == "streams.assignor.name" and item.value != broker_value("group.streams.assignors"):
            raise refused(item, "one of the brokers' group.streams.assignors")
        if definition.kind in ("int", "long"):
            _check_bounds(item, broker_value)


def is_group_setting(name: str, value: str) -> bool:
    """Return whether a controller of the newest release accepts it. Only brokers know the bounds."""
    try:
        check_group({name: value}, max(TABLE), {"group.streams.assignors": value}.get, "")
    except PropertyError:
        return False
    return True


def _check_bounds(item: Property, broker_value: BrokerValue) -> None:
    """Raise PropertyError if a group's setting is outside the brokers' bounds.

    The brokers limit `consumer.session.timeout.ms` by `group.consumer.min.session.timeout.ms`, and so on.
    """
    protocol, _, rest = item.name.partition(".")
    lowest, highest = (f"group.{protocol}.{bound}.{rest.removeprefix('num.')}" for bound in ("min", "max"))
    if (limit := broker_value(lowest)) is not None and int(item.value) < int(limit):
        raise refused(item, f"at least {lowest} ({limit})")
    if (limit := broker_value(highest)) is not None and int(item.value) > int(limit):
        raise refused(item, f"at most {highest} ({limit})")


def _definition(item: Property, scope: str, release: str) -> Definition:
    if item.name not in definitions(scope, release):
        raise PropertyError(f"{item.origin}: {item.name:.200}: Kafka {release} has no such setting of a {scope}")
    return definitions(scope, release)[item.name]


def static_values(properties: Mapping[str, str], release: str) -> BrokerValue:
    """Return the values of brokers that have these properties, and otherwise the release's defaults."""

    def value_of(name: str) -> str | None:
        definition = definitions("broker", release).get(name)
        return properties.get(name) or (definition and definition.default) or None

    return value_of
