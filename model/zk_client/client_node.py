"""A client older than Kafka 0.9: a `ClientNode` that finds brokers in /brokers/ids and consumes through ZooKeeper.

It starts its first operation once it has found a broker, and rereads the broker list whenever that changes. Each
consumer has its own session, like a ZookeeperConsumerConnector. The client's other reads, of brokers and offsets, share
one session.
"""

from collections.abc import Callable
from functools import partial
from typing import Any

from fencepost.histories.recorder import Recorder
from fencepost.model.client.client_node import ClientNode
from fencepost.model.client.consumer import Consumer
from fencepost.model.client.queues import MAIN
from fencepost.model.configuration.modelled import ClientConfig, OldConsumerConfig, ZooKeeperConfig
from fencepost.model.kernel.network import Network
from fencepost.model.kernel.simulation import Simulation
from fencepost.model.protocol import zookeeper as zk
from fencepost.model.zk_controller.kafka_zk_client import KafkaZkClient, ZkOutcome
from fencepost.model.zk_controller.znodes import BROKER_IDS
from fencepost.model.zookeeper.client import ClientTimeouts, ZooKeeperClient

#: The maximum number of requests in flight for one session.
_MAX_IN_FLIGHT = 10


class ZkClientNode(ClientNode):
    """One client. `servers` is the ZooKeeper ensemble. `zk_client` is its own connection, not its consumer's."""

    zk_client: KafkaZkClient

    def __init__(
        self,
        node_id: int,
        name: str,
        simulation: Simulation,
        network: Network,
        index: int,
        config: ClientConfig,
        consumer_config: OldConsumerConfig,
        zookeeper: ZooKeeperConfig,
        servers: tuple[int, ...],
        recorder: Recorder,
        clients: int,
        consumer_type: Callable[[ZkClientNode], Consumer],
    ) -> None:
        super().__init__(node_id, name, simulation, network, index, config, (), recorder, clients)
        self.consumer_config = consumer_config
        self._timeouts = ClientTimeouts(consumer_config.zookeeper_session_timeout_us, zookeeper.client_spin_delay_us)
        self._servers = servers
        self._consumer_type = consumer_type
        self._zk_client_count = 0

    def on_start(self) -> None:
        """Start by discovering the brokers."""
        self.bootstrap = ()
        self.zk_client = self.make_zk_client()
        self.zk_client.session_listeners.append(_Rediscovery(self))
        self.zk_client.child_handlers[BROKER_IDS] = self._on_brokers_change
        self.zk_client.start()
        self.discover()
        super().on_start()

    def make_zk_client(self) -> KafkaZkClient:
        """Return a new, unstarted ZooKeeper client with its own connections."""
        self._zk_client_count += 1
        return KafkaZkClient(self, _MAX_IN_FLIGHT, partial(self._make_session, self._zk_client_count))

    def _make_session(self, zk_client: int, listener: KafkaZkClient) -> ZooKeeperClient:
        """Return a new session for the ZooKeeper client with this number."""
        channel = f"{zk.CLIENT_CHANNEL} {zk_client}"
        return ZooKeeperClient(self, self._timeouts, self._servers, "", listener, channel=channel)

    def make_consumer(self) -> Consumer:
        return self._consumer_type(self)

    # --- brokers ------------------------------------------------------------------------------------------------------

    def discover(self) -> None:
        """Read which brokers are registered."""
        self.zk_client.request_all([zk.GetChildrenOp(BROKER_IDS)], self._on_brokers)

    def _on_brokers_change(self, event: zk.WatchEvent) -> None:
        self.discover()

    def _on_brokers(self, outcomes: list[ZkOutcome]) -> None:
        """Update the broker list. An empty list keeps the last known brokers; a missing znode is read again later."""
        result = outcomes[0].result
        if result.error == zk.NONODE:
            self.schedule(self.config.retry_backoff_us, self.discover)
        elif result.error is None and result.value:
            self.bootstrap = tuple(int(name) for name in result.value)

    def begin_next(self, name: str = MAIN) -> None:
        """Start the next operation, or wait until a broker is known."""
        if self.bootstrap:
            super().begin_next(name)
        else:
            self.schedule(self.config.retry_backoff_us, self.begin_next, name)


class _Rediscovery:
    """Sets the watch on the broker list again in each new session."""

    def __init__(self, client: ZkClientNode) -> None:
        self._client = client

    def before_initializing_session(self, proceed: Any) -> None:
        proceed()

    def after_initializing_session(self) -> None:
        self._client.discover()
