"""A cluster that its operator migrates from ZooKeeper to KRaft, by generated steps."""

from typing import Any

from fencepost.model.cluster.simulated_cluster import ClusterSetup
from fencepost.model.configuration.modelled import OldConsumerConfig, ZooKeeperConfig
from fencepost.model.migration.mixed_cluster import MixedCluster
from fencepost.model.procedures.hosts import Hosts
from fencepost.model.procedures.migration_plan import MigrationPlan
from fencepost.model.procedures.migration_steps import SETTINGS_AT
from fencepost.model.procedures.operator import Operator
from fencepost.model.procedures.settings import NodeConfig, NodeSettings
from fencepost.model.procedures.steps import Procedure


class MigrationCluster(MixedCluster):
    """The operator pauses between its steps until `until_us`."""

    def __init__(
        self, setup: ClusterSetup, zookeeper: ZooKeeperConfig, consumer_config: OldConsumerConfig, until_us: int
    ) -> None:
        super().__init__(setup, zookeeper, consumer_config)
        self.operator = Operator(Hosts(self, "migration", Procedure(()), self._config_of))
        self.plan = MigrationPlan(self, self.operator, self.simulation.streams("operator"), until_us)
        self.on_new_server = self._adopt

    def _config_of(self, _: NodeSettings) -> NodeConfig:
        return NodeConfig(self.config, self._zookeeper, {})

    def _adopt(self, node_id: int) -> None:
        """Give a new broker the mode that the migration has reached."""
        self.operator.hosts.adopt(node_id, SETTINGS_AT[self.plan.mode_of_new_brokers])

    def start(self) -> None:
        super().start()
        self.plan.start()

    def hold_migration(self, node_id: int | None, held: bool) -> bool:
        self.plan.hold(node_id, held)
        return True

    def rush_migration(self, broker_id: int, rushed: bool) -> str | None:
        return self.plan.rush(broker_id, rushed)

    def roll_back_migration(self, is_hasty: bool = False) -> str | None:
        return self.plan.roll_back(is_hasty)

    def describe(self) -> dict[str, Any]:
        """Return the state of every server, and the operator's progress."""
        return {**super().describe(), "operator": self.plan.describe()}
