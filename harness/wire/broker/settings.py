"""The settings of topics, groups and brokers as a broker knows them: each value, and where it comes from (KIP-226).

The first of these that is set wins: the topic's or the group's *own* value, this broker's dynamic value, the cluster's
dynamic value, the broker's static value, and the default. For example, a topic without `retention.ms` inherits the
broker's `log.retention.ms`, or else `log.retention.minutes`, or else `log.retention.hours`.

`definitions` has the settings that a release of Kafka knows for a *scope*: "topic", "group" or "broker".
"""

from collections.abc import Mapping
from enum import IntEnum
from typing import NamedTuple

from fencepost.harness.wire.broker.call import Call
from fencepost.harness.wire.unused_settings import OF_BROKERS
from fencepost.model.configuration.known import definitions

#: The broker properties that give the same time in other units, each with the milliseconds of its unit.
_OTHER_UNITS: Mapping[str, Mapping[str, int]] = {
    "log.retention.ms": {"log.retention.minutes": 60_000, "log.retention.hours": 3_600_000},
    "log.roll.ms": {"log.roll.hours": 3_600_000},
    "log.roll.jitter.ms": {"log.roll.jitter.hours": 3_600_000},
    "log.flush.interval.ms": {"log.flush.scheduler.interval.ms": 1},
}
#: The properties that describe a broker, from the fields of its endpoint.
_OF_NODE = {
    "node.id": "{node_id}",
    "broker.id": "{node_id}",
    **dict.fromkeys(("listeners", "advertised.listeners"), "PLAINTEXT://{host}:{port}"),
}


class Source(IntEnum):
    """Where a value is set, by the numbers of DescribeConfigs."""

    TOPIC = 1
    BROKER = 2
    CLUSTER = 3
    STATIC = 4
    DEFAULT = 5
    GROUP = 8


class Synonym(NamedTuple):
    """A config synonym, as in DescribeConfigs: a name, a value, and where that is set."""

    name: str
    value: str | None
    source: Source


class Setting(NamedTuple):
    """The value of a setting that is in effect, with its synonyms.

    synonyms: the places that set it, from the one that takes precedence.
    """

    value: str | None
    synonyms: list[Synonym]

    @property
    def source(self) -> Source:
        return self.synonyms[0].source if self.synonyms else Source.DEFAULT


def topic_config(call: Call, topic: str, name: str) -> str:
    """Return the value of a topic's setting that is in effect; "" if the release does not have the setting."""
    if name not in definitions("topic", call.context.release.name):
        return ""
    return call.image.config("topic", topic, name) or topic_setting(call, name, None).value or ""


def topic_setting(call: Call, name: str, own: str | None) -> Setting:
    """Return a setting of a topic whose own value is `own`."""
    inherited = broker_setting(call, OF_BROKERS[name]) if name in OF_BROKERS else Setting(None, [])
    return _with_own(call, "topic", name, inherited, None if own is None else Synonym(name, own, Source.TOPIC))


def group_setting(call: Call, name: str, own: str | None) -> Setting:
    """Return a setting of a group whose own value is `own`."""
    release = call.context.release.name
    of_brokers = "group.streams.assignors" if name == "streams.assignor.name" else f"group.{name}"
    default = definitions("group", release)[name].default
    if of_brokers in definitions("broker", release):
        inherited = broker_setting(call, of_brokers)
    else:
        inherited = Setting(default, [Synonym(name, default, Source.DEFAULT)])
    return _with_own(call, "group", name, inherited, None if own is None else Synonym(name, own, Source.GROUP))


def _with_own(call: Call, scope: str, name: str, inherited: Setting, own: Synonym | None) -> Setting:
    if own is not None:
        return Setting(own.value, [own, *inherited.synonyms])
    if inherited.value is None:
        return inherited._replace(value=_default(call, scope, name))
    return inherited


def broker_setting(call: Call, name: str) -> Setting:
    """Return a property of the broker. Like Kafka, it lists no synonym before the first that has this very name."""
    units = {name: 1, **_OTHER_UNITS.get(name, {})}
    places = [Synonym(unit, _value_in(call, unit, source), source) for source in _OF_A_BROKER for unit in units]
    places = [place for place in places if place.value is not None]
    first = next((index for index, place in enumerate(places) if place.name == name), len(places))
    # The finest unit that is set wins, wherever it is set.
    decisive = next((place for unit in units for place in places if place.name == unit), None)
    if decisive is None or units[decisive.name] == 1:
        return Setting(decisive and decisive.value, places[first:])
    return Setting(str(max(-1, int(decisive.value or 0) * units[decisive.name])), places[first:])


_OF_A_BROKER = (Source.BROKER, Source.CLUSTER, Source.STATIC, Source.DEFAULT)


def _value_in(call: Call, name: str, source: Source) -> str | None:
    if source == Source.DEFAULT:
        return _default(call, "broker", name)
    if source != Source.STATIC:
        return call.image.config("broker", str(call.node.node_id) if source == Source.BROKER else "", name)
    if name in _OF_NODE:
        return _OF_NODE[name].format(**call.endpoint(call.node.node_id))
    if name == "broker.rack":
        return call.process.racks.get(call.node.node_id)
    return call.context.properties.get(name) if name in call.context.given else None


def _default(call: Call, scope: str, name: str) -> str | None:
    definition = definitions(scope, call.context.release.name).get(name)
    return definition.default if definition is not None and (definition.default or definition.kind == "list") else None
