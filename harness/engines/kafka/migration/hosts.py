"""The file of each Kafka server in a migration, and whether the operator wants it to run."""

from collections.abc import Callable
from dataclasses import dataclass

from fencepost.harness.engines.servers.cluster import RealCluster
from fencepost.model.configuration.shape import Shape
from fencepost.model.procedures.settings import NodeSettings, first_settings
from fencepost.model.procedures.steps import Changes, Procedure


@dataclass(slots=True)
class Server:
    """Implements `OperatedNode` and `Process`."""

    cluster: RealCluster
    node_id: int
    settings: NodeSettings
    is_enabled: bool

    @property
    def running(self) -> bool:
        return self.cluster.is_running(self.node_id)

    @property
    def paused(self) -> bool:
        return self.cluster.host(self.node_id).is_paused

    @property
    def incarnation(self) -> int:
        return self.cluster.starts[self.node_id]


class ServerFiles:
    """Implements `OperatedHosts`. write: puts a node's settings on its disk."""

    def __init__(self, cluster: RealCluster, shape: Shape, write: Callable[[int], None]) -> None:
        first = first_settings(Procedure(()), "migration", shape, is_dynamic=False)
        self.nodes = {node: Server(cluster, node, file, not file.is_controller) for node, file in first.items()}
        self._write = write

    def configure(self, node_id: int, changes: Changes) -> None:
        self.nodes[node_id].settings = self.nodes[node_id].settings.changed(changes)
        self._write(node_id)
