"""The known property names: those that the model uses, the others of Kafka and ZooKeeper, and dropped ones.

Three tables hold the data:

- `kafka_properties.tsv`: the type, default and valid values of each property in each modelled release.
  `tests/conformance/kafka_configs.py` generates it from Kafka's jars.
- `dropped_properties.tsv`: names from older releases, and the release that dropped each. They are the constants of
  KafkaConfig from 0.8.2 to 3.3, and the properties of the consumer before 0.9.
- `zookeeper_property_names.tsv`: the names that QuorumPeerConfig parses, and the Java system properties that a file can
  set without their prefix `zookeeper.`.
"""

import re
from collections.abc import Iterable, Mapping
from dataclasses import Field, dataclass, fields
from difflib import get_close_matches
from functools import cache
from importlib.resources import files
from itertools import pairwise
from typing import Any

from fencepost.histories.text.secret_names import may_name_secret
from fencepost.histories.text.suggestions import nearest
from fencepost.histories.tiered_storage import TIERED_BROKERS, TIERED_TOPIC
from fencepost.model.configuration.modelled import ClientConfig, KafkaConfig, OldConsumerConfig, ZooKeeperConfig
from fencepost.model.configuration.properties_file import Property

#: The releases whose properties are known, and the one that each mode follows.
RELEASES = ("3.9", "4.0", "4.1", "4.2", "4.3", "4.4")
RELEASE_OF_MODE = {"zk": "3.9", "kraft": "4.0", "migration": "3.9"}
#: The origin of a value that the user did not set.
KAFKA_DEFAULT_ORIGIN = "Kafka's defaults"

#: The release that the cluster behaves as (see `releases`). Without it, a run has the model's own defaults.
KAFKA_VERSION = "fencepost.kafka.version"
#: Whether the quorum's voters can change (kraft.version 1, KIP-853). In Kafka, `kafka-storage format` decides this.
DYNAMIC_QUORUM = "fencepost.quorum.dynamic"
#: The protocol of transactions: 2 is KIP-890, and 0 and 1 are the older one. In Kafka, this is a feature level.
TRANSACTION_VERSION = "transaction.version"
#: The group protocols that coordinators accept.
GROUP_PROTOCOLS = "group.coordinator.rebalance.protocols"
#: The number of entries in log.dirs.
LOG_DIRECTORIES = "fencepost.log.directories"

#: The properties that describe a node. They give the cluster its shape, and must be consistent.
NODE_PROPERTIES = (
    "process.roles",
    "node.id",
    "broker.id",
    "controller.quorum.voters",
    "controller.quorum.bootstrap.servers",
    "controller.listener.names",
    "listeners",
    "zookeeper.connect",
)
#: The topic configs of durability -> the broker property that is each one's default.
TOPIC_PROPERTIES: Mapping[str, str] = {
    "flush.messages": "log.flush.interval.messages",
    "flush.ms": "log.flush.interval.ms",
    "min.insync.replicas": "min.insync.replicas",
    "unclean.leader.election.enable": "unclean.leader.election.enable",
}
#: The topic configs of segments, retention and compaction -> the broker property that is each one's default.
LOG_PROPERTIES: Mapping[str, str] = {
    "cleanup.policy": "log.cleanup.policy",
    "delete.retention.ms": "log.cleaner.delete.retention.ms",
    "local.retention.bytes": "log.local.retention.bytes",
    "local.retention.ms": "log.local.retention.ms",
    "max.compaction.lag.ms": "log.cleaner.max.compaction.lag.ms",
    "min.cleanable.dirty.ratio": "log.cleaner.min.cleanable.ratio",
    "min.compaction.lag.ms": "log.cleaner.min.compaction.lag.ms",
    "retention.bytes": "log.retention.bytes",
    "retention.ms": "log.retention.ms",
    "segment.bytes": "log.segment.bytes",
    "segment.ms": "log.roll.ms",
}
#: Both of these.
MODELLED_OF_TOPICS: Mapping[str, str] = {**TOPIC_PROPERTIES, **LOG_PROPERTIES}
#: All that the model reads -> a broker property with the same values. That of tiered storage is not a default.
READ_OF_TOPICS: Mapping[str, str] = {**MODELLED_OF_TOPICS, TIERED_TOPIC: TIERED_BROKERS}

#: The scope of the properties of the consumer before 0.9.
OLD_CONSUMER = "old consumer"
SCOPES = ("broker", "topic", "group", "producer", "consumer", OLD_CONSUMER, "admin")

#: Common informal names -> the property that is meant.
_ALIASES = dict.fromkeys(("min.isr", "min-isr", "isr", "min.in.sync.replicas"), ("min.insync.replicas",))
#: The default prefixes of the properties that Kafka passes to plug-ins.
_PLUGIN_PREFIXES = ("rsm.config.", "rlmm.config.", "config.providers")
_LISTENER_PREFIX = "listener.name."
#: The minimum similarity (0 to 1) of a typo to a known name: about one or two letters in twenty may differ.
_TYPO_SIMILARITY = 0.92
#: In a name as short as `retries`, one wrong letter makes a larger difference.
_SHORT_NAME, _SHORT_TYPO_SIMILARITY = 8, 0.85
_SCALAR_TYPES = {"boolean", "short", "int", "long", "double"}
_SERVER = re.compile(r"server\.\d+", re.ASCII)


@dataclass(frozen=True, slots=True)
class Definition:
    """A property's entry in a release's ConfigDef: its type, default and valid values, in Kafka's notation."""

    kind: str
    default: str
    valid: str


@cache
def modelled_fields() -> dict[str, Field[Any]]:
    """Property name -> the field of KafkaConfig or ClientConfig that holds it."""
    return {item.metadata["property"]: item for config in (KafkaConfig, ClientConfig) for item in fields(config)}


@cache
def server_fields() -> dict[str, Field[Any]]:
    """Property name -> the field of KafkaConfig that holds it."""
    return {item.metadata["property"]: item for item in fields(KafkaConfig)}


@cache
def client_fields() -> dict[str, Field[Any]]:
    """Property name -> the field of ClientConfig that holds it."""
    return {item.metadata["property"]: item for item in fields(ClientConfig)}


@cache
def old_consumer_fields() -> dict[str, Field[Any]]:
    """Property name -> the field of OldConsumerConfig that holds it. One of these names is also a broker property."""
    return {item.metadata["property"]: item for item in fields(OldConsumerConfig)}


@cache
def zookeeper_fields() -> dict[str, Field[Any]]:
    """Property name -> the field of ZooKeeperConfig that holds it."""
    return {item.metadata["property"]: item for item in fields(ZooKeeperConfig)}


@cache
def definitions(scope: str, release: str) -> dict[str, Definition]:
    """Return name -> definition for a scope, in one of RELEASES."""
    rows = [row for row in _rows("kafka_properties.tsv") if row[0] == scope and release in row[2].split()]
    return {name: Definition(kind, default, valid) for _, name, _, kind, default, valid in rows}


def version_of(release: str | None) -> tuple[int, int] | None:
    """Return the major and minor number of a release such as "4.4.0", or None if it has none."""
    match = re.match(r"\s*[vV]?(\d{1,2})\.(\d{1,2})\b", release or "", re.ASCII)
    return None if match is None else (int(match[1]), int(match[2]))


def reading_release(names: Iterable[str], scope: str, least: str, version: str | None = None) -> str:
    """Return the one of RELEASES as which a file with these names is read, not older than `least`.

    version: the user's, such as "4.4.0". Without it, a name that a later release introduced selects that release.
    """
    later = RELEASES[RELEASES.index(least) :]
    if (wanted := version_of(version)) is not None:
        return next((release for release in reversed(later) if tuple(map(int, release.split("."))) <= wanted), least)
    first = {next((release for release in later if name in definitions(scope, release)), least) for name in names}
    return max(first, key=RELEASES.index, default=least)


@cache
def kinds(name: str) -> frozenset[str]:
    """Return the types that this property has in all scopes and releases."""
    return frozenset(
        definitions(scope, release)[name].kind
        for scope in SCOPES
        for release in RELEASES
        if name in definitions(scope, release)
    )


@cache
def dropped_names(scope: str) -> dict[str, str]:
    """Return name -> the release that dropped it, for all dropped names of the scope."""
    dropped = {name: release for row_scope, name, release in _rows("dropped_properties.tsv") if row_scope == scope}
    for older, newer in pairwise(RELEASES):
        dropped |= dict.fromkeys(definitions(scope, older).keys() - definitions(scope, newer).keys(), newer)
    return dropped


@cache
def known_names(scope: str) -> frozenset[str]:
    """Return the names that Kafka knows or once knew in one of SCOPES."""
    return frozenset(dropped_names(scope)).union(*(definitions(scope, release) for release in RELEASES))


@cache
def known_zookeeper_names() -> frozenset[str]:
    """Return the names that ZooKeeper knows, except numbered ones such as `server.<id>`."""
    return frozenset(name for (name,) in _rows("zookeeper_property_names.tsv"))


@cache
def _rows(table: str) -> list[list[str]]:
    text = files("fencepost.model.configuration").joinpath(table).read_text(encoding="ascii")
    return [line.split("\t") for line in text.splitlines()[1:]]


def is_known_to_brokers(name: str) -> bool:
    """Return whether Kafka knows this server property, with or without a listener prefix."""
    return _without_listener(name) in known_names("broker") or name.startswith(_PLUGIN_PREFIXES)


def _without_listener(name: str) -> str:
    """Return the known property at the end of listener.name.<listener>[.<mechanism>].<property>, or ""."""
    if name.startswith(_LISTENER_PREFIX):
        tail = name[len(_LISTENER_PREFIX) :].partition(".")[2]
        while tail and tail not in known_names("broker"):
            tail = tail.partition(".")[2]
        return tail
    return name


def likely_intended_name(name: str, scope: str) -> str | None:
    """Return the known name that `name` is probably a typo of, or None."""
    known = known_names(scope) | server_fields().keys() if scope == "broker" else known_names(scope)
    cutoff = _SHORT_TYPO_SIMILARITY if len(name) <= _SHORT_NAME else _TYPO_SIMILARITY
    near = get_close_matches(name.lower(), sorted(known), n=1, cutoff=cutoff)
    meant = _ALIASES.get(name.lower(), tuple(near))
    return meant[0] if meant else None


def shown(item: Property) -> str:
    """Return `name=value` for a message. Return only the name if the value may be a secret or the name is unknown."""
    return f"{item.name}={item.value}" if is_public(item.name) else item.name


def is_public(name: str) -> bool:
    """Return whether a property's value may be printed and stored. The name may have a listener prefix."""
    return _is_public(_without_listener(name))


def _is_public(name: str) -> bool:
    """Return whether a property with this name cannot hold a secret."""
    if kinds(name):
        return "password" not in kinds(name) and (kinds(name) <= _SCALAR_TYPES or not may_name_secret(name))
    ours = (server_fields(), client_fields(), old_consumer_fields(), zookeeper_fields(), known_zookeeper_names())
    named = any(name in names for names in (*ours, *map(dropped_names, SCOPES))) or _SERVER.fullmatch(name) is not None
    return named and not may_name_secret(name)


def unknown_name(item: Property, scope: str) -> str:
    """Return the error message for a name that Kafka does not know in this scope."""
    modelled = {"broker": server_fields(), OLD_CONSUMER: old_consumer_fields()}.get(scope, {})
    known = sorted(known_names(scope) | modelled.keys())
    elsewhere = [other for other in SCOPES if other != scope and item.name in known_names(other)]
    near = nearest(item.name, known, _ALIASES)
    hint = (
        f"it is a property of {' and '.join(f'{other}s' for other in elsewhere)}"
        if elsewhere
        else (f"did you mean {near[0]}?" if near else "remove it, or look it up in Kafka's documentation")
    )
    return f"{item.origin}: {item.name}: Kafka has no {scope} property of that name; {hint}"
