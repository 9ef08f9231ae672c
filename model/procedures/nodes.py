"""The processes that an operator starts and stops.

In a procedure each node has its own settings, so nodes can disagree about their cluster. `VARIANTS` adds the checks
that matter only then.
"""

from collections.abc import Mapping
from functools import partial
from typing import Any, NamedTuple

from fencepost.model.broker.metadata_loader import MetadataLoader
from fencepost.model.cluster.kafka_node import KafkaNode
from fencepost.model.cluster.zk_kafka_node import ZkKafkaNode
from fencepost.model.configuration.features import METADATA_VERSION, metadata_level
from fencepost.model.configuration.startup import PROTOCOL_VERSION
from fencepost.model.kernel.connection import Reply
from fencepost.model.kernel.node import Node
from fencepost.model.metadata.delta import MetadataDelta
from fencepost.model.migration.controller_node import MigrationControllerNode
from fencepost.model.migration.driver import MigrationDriver
from fencepost.model.migration.hybrid_broker import HybridKafkaNode
from fencepost.model.migration.quorum_registration import ZkBrokerRegistration
from fencepost.model.procedures.identity import identity_on, is_among, remember_start, start_refusal, write_identity
from fencepost.model.procedures.settings import CLUSTER_ID, ROLES, NodeConfig, NodeSettings
from fencepost.model.procedures.steps import Files, Procedure
from fencepost.model.protocol import errors, raft
from fencepost.model.protocol import zookeeper as zk
from fencepost.model.protocol.controller import BrokerRegistrationRequest, BrokerRegistrationResponse
from fencepost.model.protocol.data import FollowerFetchRequest
from fencepost.model.raft.replica import RaftReplica
from fencepost.model.zk_controller.kafka_zk_client import KafkaZkClient, ZkOutcome
from fencepost.model.zookeeper.server import ZooKeeperServer

CLUSTER_ID_ZNODE = "/cluster/id"
_WITH_CLUSTER_ID = (
    raft.VoteRequest,
    raft.BeginQuorumEpochRequest,
    raft.EndQuorumEpochRequest,
    raft.RaftFetchRequest,
    raft.FetchSnapshotRequest,
    BrokerRegistrationRequest,
)


class RequestWithClusterId(NamedTuple):
    """A request with its field ClusterId. A request without this wrapper has the id with which the run began."""

    cluster_id: str
    request: Any


class ConfiguredNode(Node):
    """A process with its own file, which runs only while the operator wants it to."""

    settings: NodeSettings
    own_config: NodeConfig
    procedure: Procedure
    #: The operator wants it to run. Otherwise neither a supervisor nor the end of a fault starts it.
    is_enabled = False
    #: Its start script formats an empty disk.
    formats_itself = True
    #: The id that it gives to a tree of ZooKeeper that has none.
    proposed_cluster_id = ""
    #: Why it has exited by itself, or refused to start.
    exit_reason: str | None = None
    #: Why the quorum does not accept it, although it runs on ZooKeeper.
    registration_refusal: str | None = None
    #: After a slow start: the time at which the process is up, and the time until which it is busy catching up.
    starts_us = catches_up_us = 0
    #: The fields of the event `node-configured`, if the run records it.
    file_summary: Mapping[str, Any] | None = None

    @property
    def cluster_id(self) -> str | None:
        """The cluster id on its disk."""
        identity = identity_on(self.disk)
        return identity.cluster_id if identity else None

    def format_disk(self) -> None:
        """Format the disk of a KRaft node, unless it is formatted."""
        if self.settings[ROLES]:
            write_identity(self.disk, self.settings[CLUSTER_ID] or self.procedure.cluster_id, version=1)

    def start(self) -> None:
        if self.running or not self.is_enabled or self.now_us < self.starts_us or not self._prepare_start():
            return
        if self.file_summary is not None:
            cluster = (self.cluster_id or self.procedure.cluster_id) + getattr(self, "chroot", "")
            self.observe("node-configured", value={**self.file_summary, "cluster": cluster})
        super().start()

    def _prepare_start(self) -> bool:
        """Do what the start script does, and return whether the process accepts its file and its disk."""
        return True


class CheckingNode(ConfiguredNode):
    """A process that checks the identity on its disk and in requests, and can be slow to catch up."""

    def _prepare_start(self) -> bool:
        if self.formats_itself:
            self.format_disk()
        if refusal := start_refusal(self.disk, self.settings, self.own_config):
            self.exit_reason = refusal
        elif self.settings[ROLES]:
            remember_start(self.disk, self.settings, self.own_config)
        return refusal is None

    def request(self, destination: int, channel: str, request: Any, *args: Any, **options: Any) -> None:
        # A real log takes time to copy. The model's is short, so its first fetch waits for that time.
        if self.now_us < self.catches_up_us and isinstance(
            request, FollowerFetchRequest if self.settings.is_broker else raft.RaftFetchRequest
        ):
            self.schedule(
                self.catches_up_us - self.now_us, partial(self.request, destination, channel, request, *args, **options)
            )
            return
        if isinstance(request, _WITH_CLUSTER_ID) and self.cluster_id not in (None, self.procedure.cluster_id):
            request = RequestWithClusterId(str(self.cluster_id), request)
        super().request(destination, channel, request, *args, **options)

    def deliver(self, request: Any, reply: Reply) -> None:
        """Refuse another cluster's request. Kafka answers INCONSISTENT_CLUSTER_ID; the sender retries either way."""
        cluster_id, inner = (
            request if isinstance(request, RequestWithClusterId) else (self.procedure.cluster_id, request)
        )
        if self.stalls is not None and self.stalls.enqueue_if_blocked(self, request, reply):
            return
        if isinstance(inner, _WITH_CLUSTER_ID) and cluster_id != self.cluster_id:
            reply.connection.refuse()
        else:
            super().deliver(inner, reply)


class KRaftProcess(ConfiguredNode, KafkaNode):
    """A broker or a controller in KRaft mode."""


class MigratingControllerProcess(ConfiguredNode, MigrationControllerNode):
    """A controller of a cluster that began on ZooKeeper."""

    def describe(self) -> dict[str, Any]:
        return {**super().describe(), "removed": self.is_removed or not self.is_enabled}


class ZkBrokerProcess(ConfiguredNode, ZkKafkaNode):
    """A broker in ZooKeeper mode."""


class HybridBrokerProcess(ConfiguredNode, HybridKafkaNode):
    """A broker in ZooKeeper mode with the migration enabled."""


class ZooKeeperProcess(ConfiguredNode, ZooKeeperServer):
    """A ZooKeeper server."""


class _CheckingKRaftProcess(CheckingNode, KRaftProcess):
    pass


class _CheckingController(CheckingNode, MigratingControllerProcess):
    def deliver(self, request: Any, reply: Reply) -> None:
        """Refuse a broker that does not support the quorum's level (ClusterControlManager.registerBroker)."""
        level = self.own_config.first_levels[METADATA_VERSION]
        if isinstance(request, BrokerRegistrationRequest) and request.supported.get(METADATA_VERSION, level) != level:
            reply.send(BrokerRegistrationResponse(errors.UNSUPPORTED_VERSION))
        else:
            super().deliver(request, reply)


class _CheckingZkBroker(CheckingNode, ZkBrokerProcess):
    pass


class _CheckingZooKeeper(CheckingNode, ZooKeeperProcess):
    pass


class _CheckingHybridBroker(CheckingNode, HybridBrokerProcess):
    def _prepare_start(self) -> bool:
        """Delete the metadata log first, because it may be that of an abandoned quorum (KAFKA-16463)."""
        self.lose_files([name for name in self.disk.files if is_among(name, Files.METADATA_LOG)])
        return super()._prepare_start()


class VersionedRegistration(ZkBrokerRegistration):
    """Registers the broker's protocol version as the only metadata.version that it supports (KafkaServer.startup)."""

    _node: ConfiguredNode

    def make_request(self) -> BrokerRegistrationRequest:
        request, config = super().make_request(), self._node.own_config
        request.supported = {METADATA_VERSION: metadata_level(config.file.get(PROTOCOL_VERSION) or config.release) or 0}
        return request

    def _on_registration(self, response: BrokerRegistrationResponse | None) -> None:
        if response is not None and response.error in (None, errors.UNSUPPORTED_VERSION):
            refusal = f"its {PROTOCOL_VERSION} is not the quorum's {METADATA_VERSION} (UNSUPPORTED_VERSION)"
            self._node.registration_refusal = refusal if response.error else None
        super()._on_registration(response)


class IdentifyingZkClient(KafkaZkClient):
    """Creates the chroot. A broker then exits if /cluster/id is not the id on its disk (KafkaServer.startup)."""

    node: ConfiguredNode

    def start(self) -> None:
        super().start()
        operations: list[zk.Operation] = [zk.CreateOp("/", None)] if getattr(self.node, "chroot", "") else []
        operations.append(zk.CreateOp("/cluster", None))
        if self.node.settings.is_broker:
            operations += [zk.CreateOp(CLUSTER_ID_ZNODE, self.node.proposed_cluster_id), zk.GetDataOp(CLUSTER_ID_ZNODE)]
        self.request_all(operations, self._on_cluster_id)

    def _on_cluster_id(self, outcomes: list[ZkOutcome]) -> None:
        node, cluster_id = self.node, outcomes[-1].result.value
        if not node.settings.is_broker:
            return
        if cluster_id is not None:
            write_identity(node.disk, cluster_id, version=0)
            if node.cluster_id == cluster_id:
                return
            node.exit_reason = f"ZooKeeper has the cluster id {cluster_id}, and its disk {node.cluster_id}"
        node.schedule(0, node.shut_down)


class RememberingDriver(MigrationDriver):
    """Skips the copy if /migration says that it was made, even by another quorum (initialZkMigrationComplete)."""

    @property
    def _is_taken_over(self) -> bool:
        return super()._is_taken_over or self._written.kraft_metadata_offset > 0


class ConfiguredReplica(RaftReplica):
    """Keeps the reason of a fatal error."""

    node: ConfiguredNode

    def _fail(self, reason: str) -> None:
        self.node.exit_reason = reason
        super()._fail(reason)


class SkippingLoader(MetadataLoader):
    """A metadata loader that skips the rest of a batch that does not fit its image.

    After the quorum has split, a record may name a topic that the broker does not know. Kafka logs that, and goes on.
    """

    def _apply(self, batch: raft.RaftBatch, delta: MetadataDelta) -> None:
        try:
            super()._apply(batch, delta)
        except KeyError:
            self.image.next_offset, self.image.epoch = batch.end_offset, batch.epoch


VARIANTS: dict[type, type] = {
    KRaftProcess: _CheckingKRaftProcess,
    MigratingControllerProcess: _CheckingController,
    ZkBrokerProcess: _CheckingZkBroker,
    HybridBrokerProcess: _CheckingHybridBroker,
    ZooKeeperProcess: _CheckingZooKeeper,
    ZkBrokerRegistration: VersionedRegistration,
    MetadataLoader: SkippingLoader,
    KafkaZkClient: IdentifyingZkClient,
    MigrationDriver: RememberingDriver,
    RaftReplica: ConfiguredReplica,
}
