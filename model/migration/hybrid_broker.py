"""A ZooKeeper-mode broker in a migration (KafkaServer with zookeeper.metadata.migration.enable).

Until the quorum claims /controller, it is a normal ZooKeeper-mode broker that is also registered with the quorum. After
the first UpdateMetadata from the KRaft controller, it sends ISR changes, producer id requests, admin requests and its
controlled shutdown to that controller, with its KRaft broker epoch. It still reads settings and ACLs from ZooKeeper.

Kafka deletes the metadata log at each start, because it may be an abandoned quorum's. Only procedures model that.
"""

from collections.abc import Callable
from typing import Any

from fencepost.model.broker.controller_channel import ControllerChannel
from fencepost.model.cluster.zk_kafka_node import ZkKafkaNode
from fencepost.model.configuration.modelled import KafkaConfig, ZooKeeperConfig
from fencepost.model.kernel.composition import Composer
from fencepost.model.kernel.network import Network
from fencepost.model.kernel.node import Node
from fencepost.model.kernel.simulation import Simulation
from fencepost.model.migration.guarded_admin import GUARDED
from fencepost.model.migration.hybrid_requests import HybridControlRequests
from fencepost.model.migration.quorum_registration import QuorumRegistration
from fencepost.model.protocol.controller import AdminRequest, EnvelopeRequest
from fencepost.model.raft.base import Replica
from fencepost.model.raft.replica import RaftReplica
from fencepost.model.zk_broker.control_requests import ControlRequests
from fencepost.model.zk_broker.lifecycle import ZkBrokerLifecycle
from fencepost.model.zk_broker.server import ZkBrokerServer


class HybridLifecycle(ZkBrokerLifecycle):
    """Requests the controlled shutdown from whichever controller is in control. The broker sets `registration`."""

    registration: QuorumRegistration
    is_under_quorum: Callable[[], bool]

    def _ask(self) -> None:
        if not self.is_under_quorum():
            super()._ask()
        elif not self.registration.begin_controlled_shutdown():
            self.end()


class HybridBrokerServer(ZkBrokerServer):
    control: HybridControlRequests
    lifecycle: HybridLifecycle

    def __init__(
        self,
        node: Node,
        config: KafkaConfig,
        zookeeper: ZooKeeperConfig,
        composer: Composer,
        servers: tuple[int, ...],
        raft: Replica,
        chroot: str = "",
    ) -> None:
        self._registration: QuorumRegistration | None = None
        hybrid = composer.with_variants(
            {ControlRequests: HybridControlRequests, ZkBrokerLifecycle: HybridLifecycle, **GUARDED}
        )
        super().__init__(node, config, zookeeper, hybrid, servers, chroot)
        self.image.quorum = raft
        self._registration = QuorumRegistration(
            node, config, composer, raft, self.lifecycle.incarnation_id, self._use_epoch, self.lifecycle.end
        )
        self.lifecycle.registration, self.lifecycle.is_under_quorum = self._registration, self._is_under_quorum
        self.control.follow(self._registration, self._use_epoch)
        self._quorum_channel = ControllerChannel(
            node, config, raft, "quorum-forwarding", config.controller_channel_retry_timeout_us
        )

    def _is_under_quorum(self) -> bool:
        return self.image.is_under_quorum

    def on_first_registered(self) -> None:
        """Also register with the quorum, now that the broker is registered in ZooKeeper."""
        super().on_first_registered()
        assert self._registration is not None
        self._registration.start()

    def _use_epoch(self) -> None:
        """Switch to the broker epoch that the controller in control knows."""
        self._on_registered(self.registrar.broker_epoch)

    def _on_registered(self, broker_epoch: int) -> None:
        if self._registration is not None and self.image.is_under_quorum:
            broker_epoch = self._registration.broker_epoch
        if broker_epoch != self.replica_manager.broker_epoch:
            super()._on_registered(broker_epoch)

    def administer(self, request: AdminRequest, callback: Callable[..., None], *context: Any) -> None:
        """Forward admin requests to the KRaft controller, once it is in control."""
        if self.image.is_under_quorum:
            self._quorum_channel.send(EnvelopeRequest(self._node.node_id, request), callback, *context)
        else:
            super().administer(request, callback, *context)

    def describe(self) -> dict[str, Any]:
        """The broker's state as plain data."""
        assert self._registration is not None
        return {
            **super().describe(),
            "quorum": {"broker_epoch": self._registration.broker_epoch, "in_control": self.image.is_under_quorum},
        }


class HybridKafkaNode(ZkKafkaNode):
    """The process of a ZooKeeper-mode broker that is also an observer of the quorum."""

    def __init__(
        self,
        node_id: int,
        simulation: Simulation,
        network: Network,
        config: KafkaConfig,
        zookeeper: ZooKeeperConfig,
        composer: Composer,
        servers: tuple[int, ...],
        voters: tuple[int, ...],
    ) -> None:
        super().__init__(node_id, simulation, network, config, zookeeper, composer, servers)
        self.voters = voters

    def on_start(self) -> None:
        """Build the components from disk and start them."""
        raft = self.composer(RaftReplica)(self, self.config, self.voters)
        self.broker = self.composer(HybridBrokerServer)(
            self, self.config, self.zookeeper, self.composer, self.servers, raft, self.chroot
        )
        raft.start()
        self.broker.start()
