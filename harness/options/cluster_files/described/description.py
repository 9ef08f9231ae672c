"""`Description`, which every reader of a file form returns, and helpers to build it.

A form is a kind of file, such as a Compose file or Helm values. A `Property` is one setting with its origin, the file
and line that state it. A fact is a statement about the deployment that settings do not show, such as durable storage.
"""

import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from enum import Enum, auto
from pathlib import Path
from typing import Any

from fencepost.harness.options.cluster_files.described.facts import (
    Affects,
    Fact,
    FactName,
    FactSource,
    Guess,
    guessed,
    merged_facts,
)
from fencepost.harness.options.cluster_files.described.identities import NodeIdentity
from fencepost.harness.options.cluster_files.described.machines import Site
from fencepost.harness.options.cluster_files.described.slots import HostedLimits, NodeGroup
from fencepost.harness.options.cluster_files.described.stores import StateTopic
from fencepost.harness.options.cluster_files.described.topics import DescribedTopic
from fencepost.harness.options.cluster_files.described.volumes import BrokerVolumes
from fencepost.harness.options.formats.yaml_tree import YamlText, as_flag
from fencepost.model.configuration.checked import read_topic_properties
from fencepost.model.configuration.cluster.unmodelled import OF_TOPICS, is_unmodelled
from fencepost.model.configuration.known import TOPIC_PROPERTIES, kinds
from fencepost.model.configuration.properties_file import Property, PropertyError
from fencepost.model.configuration.values import whole_number

#: A node's name in messages, and its properties.
Node = tuple[str, list[Property]]

AUTO_CREATE = "auto.create.topics.enable"
RACK = "broker.rack"
#: The origin of a value that no input states.
ASSUMED = "assumed"
MOST_PARTITIONS = 10_000_000
#: The number of zones to assume if a file enables rack awareness without naming the racks.
ASSUMED_ZONES = 3
#: Listener settings. Images, charts and operators complete these when they start a node, and no answer depends on
#: them, so they are replaced instead of checked.
_OF_LISTENERS = frozenset(
    (
        "listeners",
        "advertised.listeners",
        "listener.security.protocol.map",
        "inter.broker.listener.name",
        "security.inter.broker.protocol",
        "controller.listener.names",
        "control.plane.listener.name",
        "early.start.listeners",
    )
)
#: The properties that identify a node and its metadata store.
IDENTITY = frozenset(
    (
        "process.roles",
        "node.id",
        "broker.id",
        "controller.quorum.voters",
        "controller.quorum.bootstrap.servers",
        "zookeeper.connect",
    )
)
#: reserved.broker.max.id. ZooKeeper generates the ids above it, and Kafka refuses them in a file.
_MOST_GIVEN_ID = 1000
_FLOAT = re.compile(r"-?\d{1,19}(\.\d{1,19})?e\+?\d{1,2}|-?\d{1,19}\.0", re.ASCII)


class Platform(Enum):
    """What runs the nodes, as far as the input shows it."""

    #: Properties files, or what `kafka-configs` reports of brokers.
    HOSTS = auto()
    #: A cluster that was asked.
    RUNNING = auto()
    #: Only the environment of containers.
    ENVIRONMENT = auto()
    COMPOSE = auto()
    KUBERNETES = auto()
    MSK = auto()
    #: Only topics are described, or nothing.
    UNKNOWN = auto()


@dataclass(slots=True)
class Description:
    """A cluster, as far as its files or the running cluster show it.

    is_whole: `nodes` are all its nodes, and not examples.
    has_assumed_racks: the names of the racks are made up.
    has_node_files: `nodes` are the files with which nodes start, so Kafka's checks at its start apply in full.
    zookeepers: the number of voting ZooKeeper servers.
    zookeeper_properties: their settings, by ZooKeeper's names.
    release: Kafka's release, such as "3.7" or "3.7.1".
    notes: what was assumed or left out, one line each.
    is_reported: running brokers reported the settings of `nodes`, so they are in effect.
    facts: what the readers found about storage, the ensemble and reassignments.
    identities: those of the nodes, unless a chart or an operator assigns them.
    volume_sources: each service or set of pods -> the volumes, claims and folders that it mounts.
    sites: where the nodes run, unless only their addresses show it.
    unread_zookeeper_file: a ZooKeeper configuration in a given folder that was not read.
    groups: where the files configure the nodes; a report of a running cluster has none.
    limits: what the platform prescribes.
    zookeeper_files: the properties of each ZooKeeper server whose own file is given.
    unmodelled: settings that the model does not have, and that are not among the properties of `nodes`.
    volumes: those of the brokers whose sizes are known.
    stores: the topics that the settings of other programs name.
    resources: the Kubernetes resources from which it was read.
    irrelevant: the origins of the resources that a reader knows to change nothing more.
    read_files: the files that were read because another one refers to them, resolved.
    contents: the name of each file of settings that was read, with its text or with each of its YAML documents.
    chart_files: the names of the files that were read as values of Bitnami's chart.
    node_releases: the name of each node that has an image of its own -> its release, if the tag shows one.
    skipped_files: the files that lie in a given folder or that a node mounts, and were not read, by relative path.
    other_services: each Compose service that is no server and does not act on one -> the paths that it mounts.
    """

    nodes: list[Node] = field(default_factory=list)
    is_whole: bool = False
    has_node_files: bool = False
    has_assumed_racks: bool = False
    topics: list[DescribedTopic] = field(default_factory=list)
    zookeepers: int | None = None
    zookeeper_properties: list[Property] = field(default_factory=list)
    release: str | None = None
    notes: list[str] = field(default_factory=list)
    is_reported: bool = False
    unmodelled: list[Property] = field(default_factory=list)
    platform: Platform = Platform.UNKNOWN
    facts: list[Fact] = field(default_factory=list)
    identities: list[NodeIdentity] = field(default_factory=list)
    volume_sources: dict[str, frozenset[str]] = field(default_factory=dict)
    sites: list[Site] = field(default_factory=list)
    zookeeper_files: list[list[Property]] = field(default_factory=list)
    unread_zookeeper_file: str | None = None
    groups: list[NodeGroup] = field(default_factory=list)
    limits: HostedLimits = field(default_factory=HostedLimits)
    volumes: list[BrokerVolumes] = field(default_factory=list)
    stores: list[StateTopic] = field(default_factory=list)
    resources: list[Any] = field(default_factory=list, repr=False)
    irrelevant: set[str] = field(default_factory=set)
    read_files: set[Path] = field(default_factory=set)
    contents: list[tuple[str, Any]] = field(default_factory=list, repr=False, compare=False)
    chart_files: set[str] = field(default_factory=set, repr=False, compare=False)
    node_releases: dict[str, str | None] = field(default_factory=dict, compare=False)
    skipped_files: dict[str, Path] = field(default_factory=dict, repr=False, compare=False)
    other_services: dict[str, list[Path]] = field(default_factory=dict, repr=False, compare=False)

    def release_of(self, node: str) -> str | None:
        """Return the release of the node with this name, if the input shows it."""
        return self.node_releases.get(node, self.release)

    @property
    def all_settings(self) -> list[Property]:
        """The settings of all nodes, ZooKeeper's servers and topics."""
        files = [*(own for _, own in self.nodes), *self.zookeeper_files, self.zookeeper_properties, self.unmodelled]
        of_topics = [Property(*setting, topic.origin) for topic in self.topics for setting in topic.settings]
        return [item for own in (*files, of_topics) for item in own]

    @property
    def ephemeral(self) -> list[Fact]:
        """The facts about nodes that lose their disk when they stop or are replaced."""
        names = (FactName.STORAGE, FactName.ZOOKEEPER_STORAGE)
        return merged_facts(fact for fact in self.facts if fact.name in names and fact.holds is False)

    @property
    def is_ephemeral(self) -> bool:
        """Whether some nodes lose their disk when they stop or are replaced."""
        return bool(self.ephemeral)

    def note_managed(self, manager: str, *names: FactName) -> None:
        """Record facts that a chart, an operator or a service takes care of."""
        self.facts += [Fact(name, FactSource.DEFAULT, f"{manager} takes care of it") for name in names]

    @property
    def store_topics(self) -> list[DescribedTopic]:
        """The topics that other programs will create with few replicas, besides those that are described."""
        described = {topic.name for topic in self.topics}
        return [
            DescribedTopic(store.topic, replicas=int(factor.value), origin=store.origin, stated_replicas=factor)
            for store in self.stores
            if (factor := store.few_replicas) and store.topic not in described
        ]

    @property
    def placed_brokers(self) -> tuple[int, ...]:
        """The ids of the brokers that have a replica of some topic, sorted."""
        return tuple(
            sorted({broker for topic in self.topics for partition in topic.stages for broker in partition.replicas})
        )


def values_of(properties: Iterable[Property]) -> dict[str, str]:
    """Return the last value of each property, by name."""
    return {item.name: item.value for item in properties}


def node_id_of(properties: Iterable[Property]) -> int | None:
    """A node's id; None if it has none, or leaves it to ZooKeeper."""
    values = values_of(properties)
    node_id = whole_number(values.get("node.id") or values.get("broker.id", ""))
    return None if node_id is None or node_id < 0 else node_id


def roles_of(properties: Iterable[Property]) -> set[str]:
    """A node's roles. A node without process.roles is a broker."""
    return set(re.findall(r"\w+", values_of(properties).get("process.roles", ""))) or {"broker"}


def with_plain_listeners(properties: Sequence[Property], origin: str) -> list[Property]:
    """A node's properties with the simplest listeners for its roles in place of its own."""
    values, roles = values_of(properties), roles_of(properties)
    kept = [item for item in properties if item.name not in _OF_LISTENERS]
    if "zookeeper.connect" in values and (node_id_of(properties) or 0) > _MOST_GIVEN_ID:
        kept.append(Property("broker.id.generation.enable", "false", origin))
    if not values.get("process.roles") and values.get("zookeeper.metadata.migration.enable", "").lower() != "true":
        return kept
    listeners = [
        listener
        for role, listener in (("broker", "PLAINTEXT://:9092"), ("controller", "CONTROLLER://:9093"))
        if role in roles
    ]
    return [
        *kept,
        Property("listeners", ",".join(listeners), origin),
        Property("controller.listener.names", "CONTROLLER", origin),
    ]


def counted_nodes(
    source: str,
    members: Sequence[tuple[int, str, Sequence[Property]]],
    zookeeper_connect: str = "zookeeper:2181",
    other_voters: int = 0,
) -> list[Node]:
    """Build the nodes for a file format that gives only their number.

    members: (id, process.roles, settings); no roles: ZooKeeper.
    other_voters: the number of controllers whose settings are not given.
    """
    first = max(node_id for node_id, _, _ in members) + 1
    ids = [*(node_id for node_id, roles, _ in members if "controller" in roles), *range(first, first + other_voters)]
    voters = ",".join(f"{node_id}@node-{node_id}:9093" for node_id in ids)
    nodes = []
    for node_id, roles, settings in members:
        identity = (
            {"process.roles": roles, "node.id": str(node_id), "controller.quorum.voters": voters}
            if roles
            else {"broker.id": str(node_id), "zookeeper.connect": zookeeper_connect}
        )
        properties = [
            *(item for item in settings if item.name not in IDENTITY),
            *(Property(name, value, source) for name, value in identity.items()),
        ]
        nodes.append((f"{source} (node {node_id})", with_plain_listeners(properties, source)))
    return nodes


def spread_over_zones(description: Description, zones: int, origin: str) -> None:
    """Assign the brokers to made-up racks in turn, and likewise the dedicated controllers."""
    ranked = sorted(
        (properties for _, properties in description.nodes),
        key=lambda properties: "controller" not in roles_of(properties),
    )
    for is_broker in (True, False):
        for index, properties in enumerate(
            candidate for candidate in ranked if ("broker" in roles_of(candidate)) == is_broker
        ):
            properties.append(Property(RACK, f"zone-{index % zones + 1}", origin))
    description.has_assumed_racks = True


def guess_zones(description: Description, origin: str) -> None:
    """Spread nodes with rack awareness over the zones that their affinity lists, or else over the usual number."""
    listed = [
        next((zones for label, zones in site.allowed.items() if label.endswith("/zone")), frozenset())
        for site in description.sites
        if site.is_broker
    ]
    zones = len(frozenset[str]().union(*listed)) if all(listed) else 0
    remedy = "list them in a required nodeAffinity, use --bootstrap-server"
    guess = Guess.of(guessed(f"{ASSUMED_ZONES} zones are a guess", origin, remedy, Affects.RACKS))
    spread_over_zones(description, zones or ASSUMED_ZONES, origin if zones else guess)
    description.notes.append(
        f"{origin}: the files do not show each node's zone; {zones or ASSUMED_ZONES} are assumed, "
        "with the nodes spread evenly"
    )


def yaml_properties(mapping: Mapping[YamlText, Any]) -> list[Property]:
    """The properties of a mapping, as Kubernetes and Helm would hand them to Kafka.

    Raises PropertyError for a nested mapping, which is no value of a property.
    """
    properties = []
    for key, value in mapping.items():
        if isinstance(value, dict):
            raise PropertyError(
                f"{key.origin}: {key}: must be one property with its value, such as min.insync.replicas: 2"
            )
        if value is not None:
            text = ",".join(map(str, value)) if isinstance(value, list) else value.strip()
            properties.append(Property(str(key), kafka_value(key, text), key.origin))
    return properties


def kafka_value(name: str, text: str) -> str:
    """Convert a YAML scalar for this property: `no` is false for a boolean, and 1e+06 is 1000000 for a number."""
    if kinds(name) == {"boolean"} and as_flag(text) is not None:
        return str(as_flag(text)).lower()
    if kinds(name) & {"short", "int", "long"} and _FLOAT.fullmatch(text):
        return str(int(float(text)))
    return text


def topic_settings(properties: Iterable[Property]) -> tuple[tuple[str, str], ...]:
    """`DescribedTopic.settings` from all its properties. Raises PropertyError for a value that Kafka refuses."""
    listed = list(properties)
    modelled = read_topic_properties(item for item in listed if item.name in TOPIC_PROPERTIES).modelled
    return tuple(
        sorted(
            {
                *((name, value.lower() if value.isalpha() else str(int(value))) for name, value in modelled.items()),
                *((item.name, "true") for item in listed if item.name in OF_TOPICS and is_unmodelled(item)),
            }
        )
    )
