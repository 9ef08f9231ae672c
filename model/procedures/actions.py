"""The operator's basic actions, and its timeout."""

from fencepost.model.broker.lifecycle import RUNNING
from fencepost.model.broker.partition_core import LEADER
from fencepost.model.cluster.simulated_cluster import SimulatedCluster
from fencepost.model.procedures.operated import OperatedCluster
from fencepost.model.protocol.zookeeper import DeleteOp, SetDataOp
from fencepost.model.zookeeper.server import ZooKeeperServer


class Actions:
    """Performs one action at a time. None blocks: the caller repeats it until it has had its effect."""

    def __init__(self, cluster: OperatedCluster) -> None:
        self._cluster = cluster
        #: After this time the operator continues with the next node in any case.
        self.timeout_us = 2 * cluster.config.broker_session_timeout_us + cluster.config.replica_lag_time_max_us
        self.begin()

    def begin(self) -> None:
        """Begin the next action."""
        self._begun_us = self._cluster.now_us
        #: node -> the incarnation that was asked to stop
        self._stopping: dict[int, int] = {}
        #: The last write that was requested: its path, the ZooKeeper leader and that leader's epoch.
        self._written: tuple[str, int, int | None] | None = None

    @property
    def has_timed_out(self) -> bool:
        """Whether the operator has waited long enough for a node."""
        return self._cluster.now_us - self._begun_us > self.timeout_us

    def stop(self, node_id: int) -> bool:
        """Send SIGTERM, or SIGKILL after the timeout. Return whether the process is down."""
        node = self._cluster.node(node_id)
        if node.running and self.has_timed_out:
            self._stopping[node_id] = node.incarnation
            self._cluster.kill(node_id)
        elif node.running and self._stopping.get(node_id) != node.incarnation and not node.paused:
            self._stopping[node_id] = node.incarnation
            self._cluster.shut_down(node_id)
        return not node.running

    def write_znode(self, leader: ZooKeeperServer, operation: DeleteOp | SetDataOp) -> None:
        """Send a write, once to each leader of the ensemble."""
        request = (operation.path, leader.node_id, leader.established_epoch)
        if self._written != request and leader.write(operation):
            self._written = request


def is_up(cluster: SimulatedCluster, node_id: int) -> bool:
    """Return whether the process runs, and its broker has completed its start."""
    node = cluster.servers[node_id]
    broker = getattr(node, "broker", None)
    return node.running and (broker is None or broker.lifecycle.state == RUNNING)


def are_isrs_complete(cluster: SimulatedCluster) -> bool:
    """Return whether every partition's leader has all replicas in its ISR."""
    return all(
        len(partition.isr) == len(partition.replicas)
        for broker in cluster.running_brokers().values()
        for partition in broker.replica_manager.partitions.values()
        if partition.role == LEADER
    )
