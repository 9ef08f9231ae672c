"""The hosts that an operator works on: each has its own file, its disk, and the process that these two make."""

from collections.abc import Callable, Sequence
from copy import deepcopy
from dataclasses import fields, replace
from typing import Any

from fencepost.histories.modes import Mode
from fencepost.model.cluster.kafka_node import KafkaNode
from fencepost.model.cluster.simulated_cluster import SimulatedCluster
from fencepost.model.configuration.features import METADATA_VERSION
from fencepost.model.kernel.composition import Composer
from fencepost.model.kernel.disk import DurableFile
from fencepost.model.kernel.node import Node
from fencepost.model.metadata.placement import Placement
from fencepost.model.migration.guarded_admin import GUARDED
from fencepost.model.migration.mixed_cluster import MIGRATING, ROLLED_BACK, MixedCluster
from fencepost.model.procedures import nodes as processes
from fencepost.model.procedures.identity import is_among
from fencepost.model.procedures.nodes import VARIANTS, ConfiguredNode
from fencepost.model.procedures.settings import (
    ALL_CONTROLLERS,
    ALL_ZOOKEEPERS,
    BOOTSTRAP_SERVERS,
    CONNECT,
    ROLES,
    SERVER_LISTS,
    SERVERS,
    VOTERS,
    NodeConfig,
    NodeSettings,
    first_settings,
    listed_ids,
    settings_of_new,
)
from fencepost.model.procedures.steps import Changes, Files, NodeRole, Procedure
from fencepost.model.procedures.storage_tool import StorageTool
from fencepost.model.procedures.upgrades import UPGRADING
from fencepost.model.raft.metadata_log import LOG_FILE
from fencepost.model.raft.voters import formatted


class Hosts:
    """Replaces the servers of a cluster that has not started. Files and disks change only while a process is down.

    nodes: the process of each host that is not removed, running or not.
    """

    def __init__(
        self,
        cluster: SimulatedCluster,
        mode: Mode,
        procedure: Procedure,
        config_of: Callable[[NodeSettings], NodeConfig],
    ) -> None:
        self.cluster, self._mode, self.procedure = cluster, mode, procedure
        self._composer = cluster.composer.with_variants(VARIANTS) if procedure.changes_hosts else cluster.composer
        if procedure.follows_levels and mode == "kraft":
            self._composer = self._composer.with_variants(UPGRADING)
        self.config_of = config_of
        self.nodes: dict[int, ConfiguredNode] = {}
        #: What the name of all controllers resolves to. Running nodes see its changes.
        self._controllers: list[int] = []
        self._copies: dict[int, dict[str, DurableFile]] = {}
        self._has_lost_log = False
        self._first = first_settings(procedure, mode, cluster.shape, cluster.config.quorum_dynamic)
        for node_id, settings in self._first.items():
            node = self._install(node_id, settings)
            node.proposed_cluster_id = procedure.cluster_id
            node.is_enabled = mode != "migration" or not settings.is_controller
        self._update_roles()
        cluster.on_new_server = self.adopt

    @property
    def retired(self) -> list[int]:
        """The servers that the operator has stopped or removed, or has not started."""
        return [node_id for node_id, node in self.cluster.servers.items() if not node.is_enabled]

    def adopt(self, node_id: int, changes: Changes | None = None) -> None:
        """Give a file to a server that a fault has added."""
        role = NodeRole.BROKER if node_id in self.cluster.brokers else NodeRole.CONTROLLER
        self._install(node_id, self._settings_of_new(role).changed(changes or {})).is_enabled = True
        self._update_roles()

    def _settings_of_new(self, role: NodeRole) -> NodeSettings:
        current = {node_id: node.settings for node_id, node in self.nodes.items()}
        removed = {node_id: settings for node_id, settings in self._first.items() if node_id not in current}
        return settings_of_new(role, current | removed)

    def add(self, node_ids: Sequence[int], role: NodeRole, changes: Changes) -> None:
        """Add hosts with empty disks."""
        settings = self._settings_of_new(role)
        for node_id in node_ids:
            if settings.is_broker:
                self.cluster.simulation.shared(Placement).add_broker(node_id, self.cluster.brokers)
            self._install(node_id, settings).lose_disk()
            self._update_roles()
        for node_id in node_ids:
            self.configure(node_id, changes)

    def remove(self, node_id: int) -> None:
        """Take a host out of the cluster."""
        had_log = self._has_quorum_log()
        del self.nodes[node_id]
        self._update_roles()
        self._note_abandoned_log(had_log)

    def _has_quorum_log(self) -> bool:
        return any(LOG_FILE in node.disk.files for node in self.nodes.values() if node.settings.is_controller)

    def _note_abandoned_log(self, had_log: bool) -> None:
        cluster = self.cluster
        is_on_zookeeper = isinstance(cluster, MixedCluster) and not cluster.is_claimed_by_quorum
        # If the quorum still had its claim then, the log is abandoned only once a step has deleted /controller.
        self._has_lost_log = (had_log or self._has_lost_log) and not self._has_quorum_log()
        if is_on_zookeeper and self._has_lost_log:
            self._has_lost_log = False
            cluster.recorder.fault(cluster.now_us, "metadata-log-abandoned", None, None)

    def configure(self, node_id: int, changes: Changes) -> None:
        """Edit a host's file."""
        former = self.nodes[node_id]
        self._install(node_id, former.settings.changed(changes)).formats_itself = former.formats_itself
        self._note_abandoned_log(had_log=False)
        self._update_roles()

    def wipe(self, node_id: int, files: Files) -> None:
        """Delete files. Nothing formats the disk afterwards, unless a step does."""
        node, had_log = self.nodes[node_id], self._has_quorum_log()
        node.lose_files([name for name in node.disk.files if is_among(name, files)])
        self._note_abandoned_log(had_log)
        if files in (Files.ALL, Files.META_PROPERTIES):
            node.formats_itself = False

    def format_refusal(self, node_id: int, initial_voters: Sequence[int]) -> str | None:
        """Return why the storage tool of a host's release refuses to format its disk, or None."""
        node = self.nodes[node_id]
        tool = self._composer_of(node.own_config)(StorageTool)()
        return tool.refusal(node.settings, initial_voters, node.own_config.first_levels[METADATA_VERSION])

    def _composer_of(self, config: NodeConfig) -> Composer:
        return self._composer if config.composer is None else self._composer.with_patches_of(config.composer)

    def format(self, node_ids: Sequence[int], files: Files, initial_voters: Sequence[int]) -> None:
        """Delete these files and the identity, and format the disks."""
        for node_id in node_ids:
            self.wipe(node_id, files)
            self.wipe(node_id, Files.META_PROPERTIES)
        voters = tuple(self.cluster.servers[node_id].voter for node_id in initial_voters)
        for node in map(self.nodes.__getitem__, node_ids):
            node.formats_itself = True
            node.format_disk()
            if voters and isinstance(node, KafkaNode):
                node.format_controller(voters)
                node.observe("disk-formatted", value={"initial_voters": list(initial_voters)})

    def back_up(self, node_id: int) -> None:
        """Copy a disk in one instant, as a snapshot of its volume does."""
        self._copies[node_id] = deepcopy(self.nodes[node_id].disk.files)
        self.nodes[node_id].observe("disk-copied")

    def has_copy(self, node_id: int) -> bool:
        """Return whether a step has copied this host's disk."""
        return node_id in self._copies

    def restore(self, node_id: int, source: int, files: Files) -> None:
        """Replace files with those of the last copy of a disk."""
        self.wipe(node_id, files)
        node = self.nodes[node_id]
        restored = {name: file for name, file in deepcopy(self._copies[source]).items() if is_among(name, files)}
        for file in restored.values():
            file.synced(file.written())
        node.disk.files.update(restored)
        node.formats_itself = True
        node.observe("disk-restored", value={"source": source, "files": sorted(restored)})

    def _update_roles(self) -> None:
        cluster, nodes = self.cluster, self.nodes.items()
        cluster.set_brokers(tuple(node_id for node_id, node in nodes if node.settings.is_broker))
        cluster.controllers = tuple(node_id for node_id, node in nodes if node.settings.is_controller)
        cluster.zookeepers = tuple(node_id for node_id, node in nodes if node.settings.is_zookeeper)
        self._controllers[:] = cluster.controllers

    def _install(self, node_id: int, settings: NodeSettings) -> ConfiguredNode:
        cluster, settings = self.cluster, self._with_ids(settings)
        # A file may name a host that does not exist yet. Connections to it are refused.
        for listed in (node_id, *(listed for name in SERVER_LISTS for listed in listed_ids(settings[name]))):
            if listed not in cluster.network.nodes:
                Node(listed, f"node {listed}", cluster.simulation, cluster.network)
        former = cluster.node(node_id)
        config = self.config_of(settings)
        node = self.nodes[node_id] = self._process(former, settings, config)
        if self.procedure.steps:
            node.file_summary = self._summary(settings, config)
        node.settings, node.own_config, node.procedure = settings, config, self.procedure
        node.proposed_cluster_id = f"generated-by-{node_id}-{former.incarnation}"
        node.take_over_host(former)
        cluster.put_server(node)
        return node

    def _summary(self, settings: NodeSettings, config: NodeConfig) -> dict[str, Any]:
        roles = {"broker": settings.is_broker, "controller": settings.is_controller, "zookeeper": settings.is_zookeeper}
        times = {field.name: getattr(config.kafka, field.name) for field in fields(config.kafka)}
        return {
            "roles": [role for role, has_role in roles.items() if has_role],
            "voters": sorted(listed_ids(settings[SERVERS] or settings[VOTERS])),
            "properties": dict(config.properties),
            **({"release": config.release} if self.procedure.follows_levels else {}),
            "timing": {
                name: time_us
                for name, time_us in times.items()
                if name.endswith("_us") and time_us != getattr(self.cluster.config, name)
            },
        }

    def _with_ids(self, settings: NodeSettings) -> NodeSettings:
        """Return the settings with the present ids in place of the name of a role."""
        for name, role, node_ids in (
            (VOTERS, ALL_CONTROLLERS, self.cluster.controllers),
            (SERVERS, ALL_ZOOKEEPERS, self.cluster.zookeepers),
            (CONNECT, ALL_ZOOKEEPERS, self.cluster.zookeepers),
        ):
            if settings[name].startswith(role):
                chroot = settings[name].removeprefix(role) or (self.procedure.chroot if name == CONNECT else "")
                settings = settings.changed({name: ",".join(map(str, node_ids)) + chroot})
        return settings

    def _process(self, former: Node, settings: NodeSettings, config: NodeConfig) -> ConfiguredNode:
        host = former.node_id, self.cluster.simulation, self.cluster.network
        composer = self._composer_of(config)
        if settings.is_zookeeper:
            return composer(processes.ZooKeeperProcess)(
                *host, config.zookeeper, composer, listed_ids(settings[SERVERS])
            )
        # Whether a quorum is dynamic is decided when it is formatted. Without either kind of voters it elects nobody.
        directory = formatted(former.disk)
        is_dynamic = config.kafka.quorum_dynamic or not settings[VOTERS] or bool(directory and directory.initial_voters)
        kafka = config.kafka
        if kafka.quorum_dynamic != (is_dynamic and bool(settings[ROLES])):
            kafka = replace(kafka, quorum_dynamic=not kafka.quorum_dynamic)
        quorum = listed_ids(settings[VOTERS] or settings[BOOTSTRAP_SERVERS]) or self._controllers
        if settings[ROLES] and (self._mode == "kraft" or not settings.is_controller):
            return composer(processes.KRaftProcess)(
                *host, kafka, composer, quorum, settings.is_controller, settings.is_broker
            )
        world, zookeepers = (*host, kafka, config.zookeeper), listed_ids(settings[CONNECT])
        node: processes.MigratingControllerProcess | processes.HybridBrokerProcess | processes.ZkBrokerProcess
        if settings.is_controller:
            node = composer(processes.MigratingControllerProcess)(
                *world, composer.with_variants(MIGRATING), tuple(quorum), zookeepers
            )
            node.is_migration_enabled = settings.is_migrating
        elif settings.is_migrating:
            node = composer(processes.HybridBrokerProcess)(*world, composer, zookeepers, tuple(quorum))
        else:
            variants = ROLLED_BACK if former.incarnation else GUARDED
            node = composer(processes.ZkBrokerProcess)(
                *world, composer.with_variants(variants if self._mode == "migration" else {}), zookeepers
            )
        # The model's root stands for the cluster's own chroot, so each other tree gets a znode below it.
        if settings.chroot != self.procedure.chroot:
            node.chroot = "/chroot" + settings.chroot.replace("/", "-")
        return node
