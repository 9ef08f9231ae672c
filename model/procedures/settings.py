"""The file of one node in a procedure. Lists of servers name nodes by their ids."""

import re
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from functools import lru_cache
from typing import NamedTuple

from fencepost.histories.modes import Mode
from fencepost.model.configuration.modelled import KafkaConfig, ZooKeeperConfig
from fencepost.model.configuration.shape import Shape
from fencepost.model.kernel.composition import Composer
from fencepost.model.procedures.steps import RELEASE, Changes, NodeRole, Procedure

ROLES, NODE_ID, CLUSTER_ID = "process.roles", "node.id", "cluster.id"
VOTERS, BOOTSTRAP_SERVERS = "controller.quorum.voters", "controller.quorum.bootstrap.servers"
CONNECT, MIGRATION = "zookeeper.connect", "zookeeper.metadata.migration.enable"
#: The lines `server.N` of a ZooKeeper server.
SERVERS = "servers"
SERVER_LISTS = (VOTERS, BOOTSTRAP_SERVERS, CONNECT, SERVERS)
#: The settings that say what a node is, and to which cluster it belongs.
MEMBERSHIP = (ROLES, NODE_ID, CLUSTER_ID, MIGRATION, *SERVER_LISTS)
#: In place of a list: one name that resolves to all current nodes of that role.
ALL_CONTROLLERS, ALL_ZOOKEEPERS = "controllers", "zookeepers"


@lru_cache
def listed_ids(servers: str) -> tuple[int, ...]:
    """Return the ids in a list such as "101@a:9093,102" or "201,202/kafka"."""
    return tuple(dict.fromkeys(map(int, re.findall(r"(?:^|,)\s*(\d+)", servers.partition("/")[0]))))


@dataclass(frozen=True, slots=True)
class NodeSettings:
    """One node's properties: those named in `MEMBERSHIP`, and its overrides of the run's shared settings."""

    values: Changes = field(default_factory=dict)
    is_zookeeper: bool = False

    def __getitem__(self, name: str) -> str:
        return self.values.get(name) or ""

    def changed(self, changes: Changes) -> NodeSettings:
        """Return the settings after an edit of the file."""
        return replace(self, values={**self.values, **changes})

    @property
    def is_controller(self) -> bool:
        """Whether the node is a KRaft controller."""
        return "controller" in self[ROLES]

    @property
    def is_broker(self) -> bool:
        """Whether the node is a broker, in either mode."""
        return not self.is_zookeeper and (not self[ROLES] or "broker" in self[ROLES])

    @property
    def is_migrating(self) -> bool:
        """Whether the migration is enabled."""
        return self[MIGRATION].lower() == "true"

    @property
    def chroot(self) -> str:
        """The path at the end of zookeeper.connect, or ""."""
        return "".join(self[CONNECT].partition("/")[1:]).rstrip("/")

    def over(self, shared: Mapping[str, str]) -> dict[str, str]:
        """Return the run's `shared` settings with this node's overrides, without those named in `MEMBERSHIP`."""
        merged = {**shared, **self.values}
        return {
            name: value for name, value in merged.items() if value is not None and name not in (*MEMBERSHIP, RELEASE)
        }


def first_settings(procedure: Procedure, mode: Mode, shape: Shape, is_dynamic: bool) -> dict[int, NodeSettings]:
    """Return the settings of each node before the first step. The controllers of a migration are among them."""
    zookeepers = () if mode == "kraft" else shape.zookeeper_ids()
    controllers = () if mode == "zk" else shape.controller_ids()
    ensemble = ",".join(map(str, zookeepers))
    connect = {CONNECT: ensemble + procedure.chroot}
    quorum = {BOOTSTRAP_SERVERS: ALL_CONTROLLERS} if is_dynamic else {VOTERS: ",".join(map(str, controllers))}
    nodes = {node: NodeSettings({SERVERS: ensemble}, is_zookeeper=True) for node in zookeepers}
    for node in controllers:
        roles = NodeRole.COMBINED if node in shape.broker_ids() else NodeRole.CONTROLLER
        migration = {MIGRATION: "true", **connect} if mode == "migration" else {}
        nodes[node] = NodeSettings({ROLES: roles, **quorum, **migration})
    for node in shape.broker_ids():
        nodes.setdefault(node, NodeSettings({ROLES: NodeRole.BROKER, **quorum} if mode == "kraft" else connect))
    return {node: settings.changed(procedure.nodes.get(node, {})) for node, settings in nodes.items()}


def settings_of_new(role: NodeRole, nodes: Mapping[int, NodeSettings]) -> NodeSettings:
    """Return the file for a new node: a copy of that of the first node of its kind."""
    model = max(
        nodes.values(),
        key=lambda node: (
            node.is_zookeeper == (role is NodeRole.ZOOKEEPER),
            node.is_controller == ("controller" in role),
        ),
    )
    return model.changed({NODE_ID: None, ROLES: role if model[ROLES] or "controller" in role else None})


class NodeConfig(NamedTuple):
    """The configuration that a node's file gives it.

    properties: the values in which that differs from the run's shared configuration, by Kafka's or ZooKeeper's names.
    release: the one that decides whether the node starts, such as "3.7" or "4.1.1".
    supported: the highest level of each feature in that release.
    first_levels: those with which the cluster was formatted.
    composer: it has the patches of that release, if they can differ from the cluster's.
    file: the lines that Kafka checks at the start, besides those named in `MEMBERSHIP`.
    """

    kafka: KafkaConfig
    zookeeper: ZooKeeperConfig
    properties: Mapping[str, str]
    release: str = ""
    supported: Mapping[str, int] = {}
    first_levels: Mapping[str, int] = {}
    composer: Composer | None = None
    file: Mapping[str, str] = {}
