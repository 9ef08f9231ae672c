"""A cluster that migrates from ZooKeeper to KRaft: the nodes of both modes, and the operator."""

from typing import Any

from fencepost.model.cluster.simulated_cluster import ClusterSetup
from fencepost.model.configuration.modelled import OldConsumerConfig, ZooKeeperConfig
from fencepost.model.kernel.node import Node
from fencepost.model.migration.mixed_cluster import ZOOKEEPER, MixedCluster
from fencepost.model.migration.operator import Operator


class MigrationCluster(MixedCluster):
    """The operator pauses between its steps until `until_us`. Without an operator, the caller takes the steps."""

    operator: Operator | None = None

    def __init__(
        self, setup: ClusterSetup, zookeeper: ZooKeeperConfig, consumer_config: OldConsumerConfig, until_us: int
    ) -> None:
        super().__init__(setup, zookeeper, consumer_config)
        self.operator = Operator(self, until_us, setup.composer)

    def start(self) -> None:
        super().start()
        if self.operator is not None:
            self.operator.start()

    def make_broker(self, node_id: int) -> Node:
        """Create a new broker, in the mode that the migration has reached."""
        return self._make(node_id, ZOOKEEPER if self.operator is None else self.operator.mode_of_new_brokers)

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

    def describe(self) -> dict[str, Any]:
        """Return the state of every server, and the operator's progress."""
        return {**super().describe(), **({} if self.operator is None else {"operator": self.operator.describe()})}
