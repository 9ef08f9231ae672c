"""The names of properties: which the model uses, which Kafka and ZooKeeper know besides, and which Kafka has dropped.

`kafka_properties.tsv` holds what each modelled release itself says of its properties: types, defaults, valid values
(`tests/conformance/kafka_configs.py` writes it from Kafka's jars). `dropped_properties.tsv` has names of older releases
with the one that dropped them: the constants of KafkaConfig from 0.8.2 to 3.3, and the consumer before 0.9.
`zookeeper_property_names.tsv`: what QuorumPeerConfig parses, and the Java system properties that a file may set without
their prefix `zookeeper.`.
"""

import re
from collections.abc import Mapping
from dataclasses import Field, dataclass, fields
from difflib import get_close_matches
from functools import cache
from importlib.resources import files
from itertools import pairwise
from typing import Any

from fencepost.histories.suggestions import nearest
from fencepost.model.configuration.modelled import ClientConfig, KafkaConfig, OldConsumerConfig, ZooKeeperConfig
from fencepost.model.configuration.properties_file import Property

#: The releases whose properties are known, and the one that each mode follows.
RELEASES = ("3.9", "4.0", "4.1")
RELEASE_OF_MODE = {"zk": "3.9", "kraft": "4.0", "migration": "3.9"}
#: Where a value comes from that the user left out.
KAFKA_DEFAULT_ORIGIN = "Kafka's defaults"

#: Whether the quorum's voters can change (kraft.version 1, KIP-853), as `kafka-storage format` decides it.
DYNAMIC_QUORUM = "fencepost.quorum.dynamic"
#: How many entries log.dirs has.
LOG_DIRECTORIES = "fencepost.log.directories"

#: Say what a node is; a simulated cluster takes its shape from them, and they must fit together.
NODE_PROPERTIES = (
    "process.roles", "node.id", "broker.id", "controller.quorum.voters", "controller.quorum.bootstrap.servers",
    "controller.listener.names", "listeners", "zookeeper.connect",
)
#: The properties of topics that the model uses -> the broker's property that holds for topics without it.
TOPIC_PROPERTIES: Mapping[str, str] = {
    "flush.messages": "log.flush.interval.messages", "flush.ms": "log.flush.interval.ms",
    "min.insync.replicas": "min.insync.replicas", "unclean.leader.election.enable": "unclean.leader.election.enable"}

#: The scope of the names that the consumer before 0.9 had.
OLD_CONSUMER = "old consumer"
SCOPES = ("broker", "topic", "producer", "consumer", OLD_CONSUMER, "admin")

#: What people call a property.
_OTHER_WORDS = dict.fromkeys(("min.isr", "min-isr", "isr", "min.in.sync.replicas"), ("min.insync.replicas",))
#: Names that a plug-in's own properties begin with, by Kafka's defaults.
_PLUGIN_PREFIXES = ("rsm.config.", "rlmm.config.", "config.providers")
_LISTENER_PREFIX = "listener.name."
#: So much alike is a name to the one that was meant, from 0 to 1: a letter or two in twenty.
_MISTYPED = 0.92
_MEASURES = {"boolean", "short", "int", "long", "double"}
_SERVER = re.compile(r"server\.\d+", re.ASCII)
_SECRET = re.compile(r"pass|secret|jaas|credential|token|private|user\.?info|keystore\.key", re.IGNORECASE)


@dataclass(frozen=True, slots=True)
class Definition:
    """What a release's ConfigDef says of a property: its type, its default and its valid values in Kafka's words."""

    kind: str
    default: str
    valid: str


@cache
def modelled_fields() -> dict[str, "Field[Any]"]:
    """Property name -> the field of KafkaConfig or ClientConfig that holds it."""
    return {item.metadata["property"]: item for config in (KafkaConfig, ClientConfig) for item in fields(config)}


@cache
def server_fields() -> dict[str, "Field[Any]"]:
    """Property name -> the field of KafkaConfig that holds it."""
    return {item.metadata["property"]: item for item in fields(KafkaConfig)}


@cache
def client_fields() -> dict[str, "Field[Any]"]:
    """Property name -> the field of ClientConfig that holds it."""
    return {item.metadata["property"]: item for item in fields(ClientConfig)}


@cache
def old_consumer_fields() -> dict[str, "Field[Any]"]:
    """Property name -> the field of OldConsumerConfig that holds it. Brokers have one of these names, too."""
    return {item.metadata["property"]: item for item in fields(OldConsumerConfig)}


@cache
def zookeeper_fields() -> dict[str, "Field[Any]"]:
    """Property name -> the field of ZooKeeperConfig that holds it."""
    return {item.metadata["property"]: item for item in fields(ZooKeeperConfig)}


@cache
def definitions(scope: str, release: str) -> dict[str, Definition]:
    """Name -> definition, of a release of RELEASES."""
    rows = [row for row in _rows("kafka_properties.tsv") if row[0] == scope and release in row[2].split()]
    return {name: Definition(kind, default, valid) for _, name, _, kind, default, valid in rows}


@cache
def kinds(name: str) -> frozenset[str]:
    """The types that a property of that name has, in any scope and release."""
    return frozenset(definitions(scope, release)[name].kind for scope in SCOPES for release in RELEASES
                     if name in definitions(scope, release))


@cache
def dropped_names(scope: str) -> dict[str, str]:
    """Name -> the release that dropped it, of the names that a modelled or an older release knew."""
    dropped = {name: release for row_scope, name, release in _rows("dropped_properties.tsv") if row_scope == scope}
    for older, newer in pairwise(RELEASES):
        dropped |= dict.fromkeys(definitions(scope, older).keys() - definitions(scope, newer).keys(), newer)
    return dropped


@cache
def known_names(scope: str) -> frozenset[str]:
    """The names that Kafka knows, or knew, in a scope: broker, topic, producer, consumer, old consumer or admin."""
    return frozenset(dropped_names(scope)).union(*(definitions(scope, release) for release in RELEASES))


@cache
def known_zookeeper_names() -> frozenset[str]:
    """The names that ZooKeeper knows, apart from `server.<id>` and its like."""
    return frozenset(name for name, in _rows("zookeeper_property_names.tsv"))


@cache
def _rows(table: str) -> list[list[str]]:
    text = files("fencepost.model.configuration").joinpath(table).read_text(encoding="ascii")
    return [line.split("\t") for line in text.splitlines()[1:]]


def is_known_to_brokers(name: str) -> bool:
    """Whether Kafka knows a server property of that name, listeners' prefixes included."""
    return _without_listener(name) in known_names("broker") or name.startswith(_PLUGIN_PREFIXES)


def _without_listener(name: str) -> str:
    """The property in listener.name.<listener>[.<mechanism>].<property>: any tail of it may be one."""
    if name.startswith(_LISTENER_PREFIX):
        tail = name[len(_LISTENER_PREFIX):].partition(".")[2]
        while tail and tail not in known_names("broker"):
            tail = tail.partition(".")[2]
        return tail
    return name


def likely_intended_name(name: str, scope: str) -> str | None:
    """The known name that was meant by one that is nearly it; None for names of plug-ins."""
    known = known_names(scope) | server_fields().keys() if scope == "broker" else known_names(scope)
    near = get_close_matches(name.lower(), sorted(known), n=1, cutoff=_MISTYPED)
    meant = _OTHER_WORDS.get(name.lower(), tuple(near))
    return meant[0] if meant else None


def shown(item: Property) -> str:
    """`name=value` for a message; the name alone where the value is a secret, or may be: also where nobody knows the
    name."""
    return f"{item.name}={item.value}" if is_public(item.name) else item.name


def is_public(name: str) -> bool:
    """Whether the value of a property may be printed and stored; the name may have a listener's prefix."""
    return _is_open(_without_listener(name))


def _is_open(name: str) -> bool:
    """Whether a property of that name cannot hold a secret."""
    if kinds(name):
        return "password" not in kinds(name) and (kinds(name) <= _MEASURES or not _SECRET.search(name))
    ours = (server_fields(), client_fields(), old_consumer_fields(), zookeeper_fields(), known_zookeeper_names())
    named = any(name in names for names in (*ours, *map(dropped_names, SCOPES))) or _SERVER.fullmatch(name) is not None
    return named and not _SECRET.search(name)


def unknown_name(item: Property, scope: str) -> str:
    """What is said of a name that Kafka does not know in this scope."""
    modelled = {"broker": server_fields(), OLD_CONSUMER: old_consumer_fields()}.get(scope, {})
    known = sorted(known_names(scope) | modelled.keys())
    elsewhere = [other for other in SCOPES if other != scope and item.name in known_names(other)]
    near = nearest(item.name, known, _OTHER_WORDS)
    hint = f"it is a property of {' and '.join(f'{other}s' for other in elsewhere)}" if elsewhere else (
        f"did you mean {near[0]}?" if near else "take it out, or look it up in Kafka's documentation")
    return f"{item.origin}: {item.name}: Kafka has no {scope} property of that name; {hint}"
