"""A cluster that migrates from ZooKeeper to KRaft: the nodes of both modes, and the operator."""

from typing import Any

from fencepost.histories.recorder import Recorder
from fencepost.model.cluster.kafka_node import KafkaNode
from fencepost.model.cluster.kraft_cluster import KRaftCluster, last_metadata_on
from fencepost.model.cluster.zk_cluster import ZkCluster
from fencepost.model.cluster.zk_kafka_node import ZkKafkaNode
from fencepost.model.configuration.modelled import ClientConfig, KafkaConfig, OldConsumerConfig, ZooKeeperConfig
from fencepost.model.configuration.shape import Shape
from fencepost.model.controller.cluster_control import ClusterControl
from fencepost.model.controller.quorum_controller import QuorumController
from fencepost.model.kernel.composition import Composer
from fencepost.model.kernel.node import Node
from fencepost.model.kernel.simulation import Physics
from fencepost.model.migration.controller import FencedMayBeReplaced, MigratingController
from fencepost.model.migration.controller_node import MigrationControllerNode
from fencepost.model.migration.guarded_admin import GUARDED
from fencepost.model.migration.hybrid_broker import HybridKafkaNode
from fencepost.model.migration.hybrid_requests import RolledBackRequests
from fencepost.model.migration.operator import Operator
from fencepost.model.migration.steps import HYBRID, KRAFT, ZOOKEEPER
from fencepost.model.raft.metadata_log import LOG_FILE
from fencepost.model.zk_broker.control_requests import ControlRequests
from fencepost.model.zk_controller import znodes


class MigrationCluster(ZkCluster):
    """Starts as a ZooKeeper-mode cluster. The KRaft controllers exist from the start, but the operator starts them.

    quorum: the KRaft-mode nodes: controllers and migrated brokers. The other brokers are in `nodes`.
    """

    ABSENT_OBSERVATIONS = tuple(
        name
        for name in KRaftCluster.ABSENT_OBSERVATIONS
        if name in ZkCluster.ABSENT_OBSERVATIONS and not name.startswith("migration-")
    )
    operator: Operator | None = None

    def __init__(
        self,
        seed: int,
        shape: Shape,
        config: KafkaConfig,
        client_config: ClientConfig,
        zookeeper: ZooKeeperConfig,
        consumer_config: OldConsumerConfig,
        physics: Physics,
        composer: Composer,
        recorder: Recorder,
        until_us: int,
    ) -> None:
        super().__init__(seed, shape, config, client_config, zookeeper, consumer_config, physics, composer, recorder)
        self.controllers = shape.controller_ids()
        controllers = composer.with_variants(
            {QuorumController: MigratingController, ClusterControl: FencedMayBeReplaced}
        )
        self.migration_controllers = {
            node_id: MigrationControllerNode(
                node_id,
                self.simulation,
                self.network,
                config,
                zookeeper,
                controllers,
                self.controllers,
                self.zookeepers,
            )
            for node_id in self.controllers
        }
        self.quorum: dict[int, KafkaNode] = dict(self.migration_controllers)
        self.servers.update(self.quorum)
        self.operator = Operator(self, until_us, composer)

    def start(self) -> None:
        """Start the processes that run before the migration."""
        for node in (*self.ensemble.values(), *self.nodes.values(), *self.clients):
            node.start()
        if self.operator is not None:
            self.operator.start()

    # --- what the operator does -----------------------------------------------------------------------------------

    def mode_of(self, broker_id: int) -> str:
        """Return the mode that the broker's host is configured for."""
        if broker_id in self.quorum:
            return KRAFT
        return HYBRID if isinstance(self.nodes[broker_id], HybridKafkaNode) else ZOOKEEPER

    def set_up(self, broker_id: int, mode: str) -> None:
        """Reconfigure a stopped broker's host for another mode."""
        former = self.servers[broker_id]
        self.nodes.pop(broker_id, None)
        self.quorum.pop(broker_id, None)
        self.servers[broker_id] = node = self._make(broker_id, mode)
        node.take_over_host(former)

    def make_broker(self, node_id: int) -> Node:
        """Create a new broker, in the mode that the migration has reached."""
        return self._make(node_id, ZOOKEEPER if self.operator is None else self.operator.mode_of_new_brokers)

    def _make(self, broker_id: int, mode: str) -> Node:
        if mode == ZOOKEEPER:
            has_left = self.operator is not None and broker_id in self.servers
            variants = {**GUARDED, ControlRequests: RolledBackRequests} if has_left else GUARDED
            self.nodes[broker_id] = ZkKafkaNode(
                broker_id,
                self.simulation,
                self.network,
                self.config,
                self._zookeeper,
                self._composer.with_variants(variants),
                self.zookeepers,
            )
            return self.nodes[broker_id]
        if mode == KRAFT:
            self.quorum[broker_id] = KafkaNode(
                broker_id, self.simulation, self.network, self.config, self._composer, self.controllers, False, True
            )
            return self.quorum[broker_id]
        self.nodes[broker_id] = HybridKafkaNode(
            broker_id,
            self.simulation,
            self.network,
            self.config,
            self._zookeeper,
            self._composer,
            self.zookeepers,
            self.controllers,
        )
        return self.nodes[broker_id]

    def delete_controller(self) -> bool:
        """Delete /controller, unless the quorum has claimed it: that would be an unintended rollback."""
        owners = [
            server.peer.tree.get(znodes.CONTROLLER)
            for server in self.ensemble.values()
            if server.is_leading and server.peer is not None
        ]
        return not any(owner is not None and owner.data.kraft_controller_epoch >= 0 for owner in owners) and (
            super().delete_controller()
        )

    def hold_migration(self, node_id: int | None, held: bool) -> bool:
        assert self.operator is not None
        self.operator.hold(node_id, held)
        return True

    def rush_migration(self, broker_id: int, rushed: bool) -> str | None:
        assert self.operator is not None
        return self.operator.rush(broker_id, rushed)

    def roll_back_migration(self, is_hasty: bool = False) -> str | None:
        assert self.operator is not None
        return self.operator.roll_back(is_hasty)

    # --- roles ----------------------------------------------------------------------------------------------------

    def roles(self) -> dict[str, list[int]]:
        """Return the roles of both modes. After the copy, the active controller is the quorum's."""
        roles = super().roles()
        running = [node for node in self.migration_controllers.values() if node.running]
        active = [node.node_id for node in running if node.controller is not None and node.controller.is_active]
        deciding = [node_id for node_id in active if self.migration_controllers[node_id].is_migrated]
        return {
            **roles,
            "active-controller": deciding or roles["active-controller"],
            "raft-leader": [node.node_id for node in running if node.raft is not None and node.raft.is_leader],
        }

    def survives_without(self, index: int) -> bool:
        """A broker in migration mode stops when any log directory fails (ReplicaManager.handleLogDirFailure).

        Not modelled: real brokers survive that before they enter migration mode, and again in KRaft mode.
        """
        return False

    def last_copy_on(self, node_id: int, log: str | None) -> str | None:
        """Also consider the controllers' metadata log."""
        if node_id in self.controllers and log in (None, LOG_FILE):
            return last_metadata_on(self, self.quorum, node_id)
        return super().last_copy_on(node_id, log)

    def describe(self) -> dict[str, Any]:
        """Return the state of every server, and the operator's progress."""
        return {**super().describe(), **({} if self.operator is None else {"operator": self.operator.describe()})}
