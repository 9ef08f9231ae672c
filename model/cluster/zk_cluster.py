"""Kafka in ZooKeeper mode with its ensemble and its clients."""

from fencepost.histories.header import Header
from fencepost.histories.vocabulary import OBSERVATIONS, Section, declared_in
from fencepost.model.client.client_node import ClientNode
from fencepost.model.cluster.ensemble_commits import EnsembleCommits
from fencepost.model.cluster.simulated_cluster import ClusterSetup, SimulatedCluster
from fencepost.model.cluster.write_witness import witness_write
from fencepost.model.cluster.zk_kafka_node import ZkKafkaNode
from fencepost.model.configuration.modelled import ClientConfig, OldConsumerConfig, ZooKeeperConfig
from fencepost.model.kernel.node import Node
from fencepost.model.zk_client.client_node import ZkClientNode
from fencepost.model.zk_client.consumer import ZkConsumer
from fencepost.model.zk_controller import znodes
from fencepost.model.zookeeper.server import ZooKeeperServer
from fencepost.model.zookeeper.storage import LOG_FILE
from fencepost.model.zookeeper.transactions import ZkTransaction


class ZkCluster(SimulatedCluster):
    """Brokers, each with a controller of which one is active, and a ZooKeeper ensemble."""

    ABSENT_OBSERVATIONS = (
        *(name for name in OBSERVATIONS if name.startswith(("raft-", "migration-", "share-"))),
        *declared_in(Section.TIERED_STORAGE),
        "broker-registration",
        "broker-heartbeat",
        "broker-changed",
        "leader-seen",
        "stale-request",
    )

    def __init__(self, setup: ClusterSetup, zookeeper: ZooKeeperConfig, consumer_config: OldConsumerConfig) -> None:
        self._zookeeper = zookeeper
        self._consumer_config = consumer_config
        super().__init__(setup)
        self.zookeepers = setup.shape.zookeeper_ids()
        self.ensemble: dict[int, ZooKeeperServer] = {
            node_id: ZooKeeperServer(node_id, self.simulation, self.network, zookeeper, self.composer, self.zookeepers)
            for node_id in self.zookeepers
        }
        self._commits = EnsembleCommits(self.ensemble[self.zookeepers[0]])
        for server in self.ensemble.values():
            server.on_committed = self._on_committed
        self.nodes: dict[int, ZkKafkaNode] = {}
        self.servers.update(self.ensemble)
        for node_id in self.brokers:
            self.servers[node_id] = self.make_broker(node_id)

    def _on_committed(self, server: Node, transaction: ZkTransaction) -> None:
        is_by_operator = any(
            transaction.session_id in ensemble_server.shell_sessions for ensemble_server in self.ensemble.values()
        )
        self._commits.on_committed(server, transaction, is_by_operator)
        peer = self.ensemble[server.node_id].peer
        assert peer is not None
        witness_write(self.simulation, server.node_id, peer.tree, transaction)

    def make_client(self, index: int, node_id: int, client_config: ClientConfig) -> ClientNode:
        if not self._consumer_config.is_used:
            return super().make_client(index, node_id, client_config)
        return ZkClientNode(
            node_id,
            f"client {index}",
            self.simulation,
            self.network,
            index,
            client_config,
            self._consumer_config,
            self._zookeeper,
            self.shape.zookeeper_ids(),
            self.recorder,
            self.shape.clients,
            ZkConsumer,
        )

    def put_server(self, node: Node) -> None:
        super().put_server(node)
        if isinstance(node, ZooKeeperServer):
            self.ensemble[node.node_id], node.on_committed = node, self._on_committed
        elif isinstance(node, ZkKafkaNode):
            self.nodes[node.node_id] = node

    def make_broker(self, node_id: int) -> Node:
        self.nodes[node_id] = ZkKafkaNode(
            node_id, self.simulation, self.network, self.config, self._zookeeper, self.composer, self.zookeepers
        )
        return self.nodes[node_id]

    def roles(self) -> dict[str, list[int]]:
        """Return the nodes that believe they are `active-controller` and `zookeeper-leader`."""
        return {
            "active-controller": [
                node.node_id
                for node in self.nodes.values()
                if node.controller is not None and node.controller.is_active
            ],
            "zookeeper-leader": [server.node_id for server in self.ensemble.values() if server.is_leading],
        }

    def session_of(self, node_id: int) -> int | None:
        """Return the id of a server's ZooKeeper session, or None if it has no client."""
        broker = self.nodes[node_id].broker if node_id in self.nodes else None
        return None if broker is None else broker.client.session_id

    def expire_session(self, node_id: int) -> bool:
        session_id = self.session_of(node_id)
        return session_id is not None and any(server.expire_session(session_id) for server in self.ensemble.values())

    def delete_controller(self) -> bool:
        """Force an election as an operator would: `zookeeper-shell ... delete /controller`."""
        return any(server.delete(znodes.CONTROLLER) for server in self.ensemble.values())

    def slow_controller(self, node_id: int, delay_us: int) -> bool:
        controller = self.nodes[node_id].controller if node_id in self.nodes else None
        if controller is None:
            return False
        controller.slow_down(delay_us)
        return True

    def last_copy_on(self, node_id: int, log: str | None) -> str | None:
        """Also check ZooKeeper servers. A server's transactions are safe if all other servers are in one epoch, one of
        them leads, and each has synced an undamaged copy of everything that this one wrote.
        """
        if node_id in self.ensemble and log in (None, LOG_FILE):
            own = self.ensemble[node_id].disk.log(LOG_FILE)
            last_zxid = own.entries[-1].zxid if own.entries else 0
            others = [server for server in self.ensemble.values() if server.node_id != node_id]
            epochs = {server.established_epoch: None for server in others}
            if (
                len(epochs) != 1
                or None in epochs
                or not any(server.is_leading for server in others)
                or any(server.peer is None or server.peer.storage.synced_zxid < last_zxid for server in others)
                or self.is_damaged_on_others(node_id, LOG_FILE, self.ensemble)
            ):
                return f"server {node_id} leads the ensemble or may have the last copy of its transactions"
        return super().last_copy_on(node_id, log)

    def header(self) -> Header:
        return super().header().updated(Header(zookeepers=list(self.zookeepers)))
