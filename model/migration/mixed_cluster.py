"""A cluster with the nodes of both modes, whose brokers' hosts can be reconfigured from one mode to another."""

from fencepost.model.cluster.kafka_node import KafkaNode
from fencepost.model.cluster.kraft_cluster import KRaftCluster, last_metadata_on
from fencepost.model.cluster.simulated_cluster import ClusterSetup
from fencepost.model.cluster.zk_cluster import ZkCluster
from fencepost.model.cluster.zk_kafka_node import ZkKafkaNode
from fencepost.model.configuration.modelled import OldConsumerConfig, ZooKeeperConfig
from fencepost.model.controller.quorum_controller import QuorumController
from fencepost.model.kernel.node import Node
from fencepost.model.migration.controller import MigratingController
from fencepost.model.migration.controller_node import MigrationControllerNode
from fencepost.model.migration.driver import DUAL_WRITE
from fencepost.model.migration.guarded_admin import GUARDED
from fencepost.model.migration.hybrid_requests import RolledBackRequests
from fencepost.model.raft.base import ElectionState
from fencepost.model.raft.metadata_log import LOG_FILE
from fencepost.model.zk_broker.control_requests import ControlRequests
from fencepost.model.zk_controller import znodes

#: The modes of a broker's host.
ZOOKEEPER, HYBRID, KRAFT = "zookeeper", "hybrid", "kraft"
#: The components of a controller, and of a broker that has left the migration.
MIGRATING: dict[type, type] = {QuorumController: MigratingController}
ROLLED_BACK: dict[type, type] = {**GUARDED, ControlRequests: RolledBackRequests}


class MixedCluster(ZkCluster):
    """Starts as a ZooKeeper-mode cluster. The KRaft controllers exist from the start, but the operator starts them.

    quorum: the KRaft-mode nodes: controllers and migrated brokers. The other brokers are in `nodes`.
    """

    ABSENT_OBSERVATIONS = tuple(
        name
        for name in KRaftCluster.ABSENT_OBSERVATIONS
        if name in ZkCluster.ABSENT_OBSERVATIONS and not name.startswith("migration-")
    )

    def __init__(self, setup: ClusterSetup, zookeeper: ZooKeeperConfig, consumer_config: OldConsumerConfig) -> None:
        super().__init__(setup, zookeeper, consumer_config)
        self.controllers = setup.shape.controller_ids()
        controllers = setup.composer.with_variants(MIGRATING)
        world = self.simulation, self.network, self.config, zookeeper, controllers
        self.migration_controllers = {
            node_id: MigrationControllerNode(node_id, *world, self.controllers, self.zookeepers)
            for node_id in self.controllers
        }
        self.quorum: dict[int, KafkaNode] = dict(self.migration_controllers)
        self.servers.update(self.quorum)

    def start(self) -> None:
        """Start the processes that run before the migration."""
        for node in (*self.ensemble.values(), *self.nodes.values(), *self.clients):
            node.start()

    # --- what the operator does -----------------------------------------------------------------------------------

    def put_server(self, node: Node) -> None:
        self.nodes.pop(node.node_id, None)
        self.quorum.pop(node.node_id, None)
        super().put_server(node)
        if isinstance(node, KafkaNode):
            self.quorum[node.node_id] = node
        if isinstance(node, MigrationControllerNode):
            self.migration_controllers[node.node_id] = node

    def make_broker(self, node_id: int) -> Node:
        host = node_id, self.simulation, self.network, self.config, self._zookeeper
        self.nodes[node_id] = ZkKafkaNode(*host, self.composer.with_variants(GUARDED), self.zookeepers)
        return self.nodes[node_id]

    @property
    def is_claimed_by_quorum(self) -> bool:
        """Whether a KRaft controller holds /controller, by what the ensemble has committed."""
        return self._commits.is_claimed

    def dual_writers(self) -> list[int]:
        """Return the controllers whose driver is in DUAL_WRITE."""
        drivers = {node_id: node.driver for node_id, node in self.migration_controllers.items()}
        return [node_id for node_id, driver in drivers.items() if driver is not None and driver.state == DUAL_WRITE]

    def has_written_everything(self, node_id: int) -> bool:
        """Return whether a controller has written all committed metadata to ZooKeeper."""
        return self.migration_controllers[node_id].has_written_everything

    def stored_epoch(self, node_id: int) -> int:
        """Return the quorum epoch on a controller's disk."""
        state: ElectionState = self.migration_controllers[node_id].disk.cell("quorum-state", ElectionState()).value
        return state.leader_epoch

    def is_removed(self, node_id: int) -> bool:
        """Return whether a rollback keeps this controller from starting."""
        return self.migration_controllers[node_id].is_removed

    def set_removed(self, node_id: int, is_removed: bool) -> None:
        """Keep a controller from starting, or allow that again."""
        self.migration_controllers[node_id].is_removed = is_removed

    def session_of(self, node_id: int) -> int | None:
        """Return a server's ZooKeeper session id, or None. A KRaft controller has one while it has a driver."""
        if node_id not in self.migration_controllers:
            return super().session_of(node_id)
        driver = self.migration_controllers[node_id].driver
        return None if driver is None else driver.session_id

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
