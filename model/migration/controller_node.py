"""A KRaft controller process with its migration driver."""

from typing import Any

from fencepost.model.broker.metadata_loader import MetadataLoader
from fencepost.model.cluster.kafka_node import KafkaNode
from fencepost.model.configuration.modelled import KafkaConfig, ZooKeeperConfig
from fencepost.model.kernel.composition import Composer
from fencepost.model.kernel.network import Network
from fencepost.model.kernel.node import Node
from fencepost.model.kernel.simulation import Simulation
from fencepost.model.metadata.image import MetadataImage
from fencepost.model.metadata.records import MIGRATION, POST_MIGRATION
from fencepost.model.migration.controller import MigratingController
from fencepost.model.migration.driver import MigrationDriver
from fencepost.model.protocol.raft import SnapshotId
from fencepost.model.raft.base import Replica
from fencepost.model.zk_controller.kafka_zk_client import KafkaZkClient
from fencepost.model.zookeeper.client import ClientTimeouts, ZooKeeperClient


class DriverMetadata(MetadataLoader):
    """Loads the driver's image like a broker's. It records no observations, because the controller already does."""

    def __init__(
        self,
        node: Node,
        config: KafkaConfig,
        raft: Replica,
        image: MetadataImage,
        driver: MigrationDriver,
    ) -> None:
        super().__init__(node, config, raft, image, driver)
        self._driver = driver
        self.start_publishing()

    def handle_leader_change(self, leader_id: int | None, epoch: int) -> None:
        """Queue the leader change after the records that were committed before it."""
        self._enqueue(self._notify_driver, leader_id, epoch)

    def _notify_driver(self, leader_id: int | None, epoch: int) -> None:
        self._driver.on_leader_change(leader_id == self._node.node_id, epoch)

    def observe_applied(self, end_offset: int, epoch: int) -> None:
        """Record nothing."""

    def observe_loaded(self, snapshot_id: SnapshotId) -> None:
        """Record nothing."""


class MigrationControllerNode(KafkaNode):
    """One controller process.

    is_migration_enabled: zookeeper.metadata.migration.enable, from the next start on.
    is_removed: whether a rollback has removed it, so that it never starts again.
    driver: None while the process is stopped or the migration is disabled.
    """

    controller: MigratingController | None
    chroot = ""

    def __init__(
        self,
        node_id: int,
        simulation: Simulation,
        network: Network,
        config: KafkaConfig,
        zookeeper: ZooKeeperConfig,
        composer: Composer,
        voters: tuple[int, ...],
        servers: tuple[int, ...],
    ) -> None:
        super().__init__(node_id, simulation, network, config, composer, voters, True, False)
        self._timeouts = ClientTimeouts(config.zookeeper_session_timeout_us, zookeeper.client_spin_delay_us)
        self._servers = servers
        self.is_migration_enabled = True
        self.is_removed = False
        self.driver: MigrationDriver | None = None

    def start(self) -> None:
        if not self.is_removed:
            super().start()

    def add_components(self, raft: Replica) -> None:
        assert self.controller is not None
        self.controller.is_migration_enabled = self.is_migration_enabled
        if self.is_migration_enabled:
            image = MetadataImage()
            client = self.composer(KafkaZkClient)(
                self, self.config.zookeeper_max_in_flight_requests, self._make_session
            )
            self.driver = self.composer(MigrationDriver)(
                self, self.config, client, image, self.controller, self.composer
            )
            DriverMetadata(self, self.config, raft, image, self.driver)
            self.driver.start()

    @property
    def is_migrated(self) -> bool:
        """Whether this controller considers the metadata migrated."""
        return self.controller is not None and self.controller.migration_state in (MIGRATION, POST_MIGRATION)

    @property
    def has_written_everything(self) -> bool:
        """Whether this controller has written all committed metadata to ZooKeeper."""
        return self.driver is not None and self.raft is not None and self.driver.is_caught_up(self.raft.high_watermark)

    def _make_session(self, listener: KafkaZkClient) -> ZooKeeperClient:
        return ZooKeeperClient(self, self._timeouts, self._servers, self.chroot, listener)

    def on_stop(self, how: str) -> None:
        super().on_stop(how)
        self.driver = None

    def describe(self) -> dict[str, Any]:
        """The node's state as plain data."""
        migration = {} if self.driver is None else {"migration": self.driver.describe()}
        return {**super().describe(), **migration}
