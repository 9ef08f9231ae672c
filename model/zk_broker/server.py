"""A ZooKeeper-mode broker: the components of one process, including its controller.

The listener opens once the broker has registered and has read the configurations and ACLs.

In Kafka 3.9, a client sends admin requests for the controller directly to the controller. In the model, the broker that
receives such a request authorizes it and forwards it once. That adds one hop and gives the same response.
"""

from collections.abc import Callable
from typing import Any

from fencepost.model.broker.controller_channel import ControllerChannel, NoRetryChannel
from fencepost.model.broker.kafka_apis import KafkaApis
from fencepost.model.configuration.modelled import KafkaConfig, ZooKeeperConfig
from fencepost.model.kernel.composition import Composer
from fencepost.model.kernel.connection import Reply
from fencepost.model.kernel.node import Node
from fencepost.model.protocol import data, errors
from fencepost.model.protocol import zookeeper as zk
from fencepost.model.protocol.controller import AdminRequest, AdminResponse, EnvelopeRequest
from fencepost.model.zk_broker.change_notifications import ChangeNotifications
from fencepost.model.zk_broker.control_requests import ControlRequests
from fencepost.model.zk_broker.lifecycle import ZkBrokerLifecycle
from fencepost.model.zk_broker.metadata_cache import MetadataCache
from fencepost.model.zk_controller import znodes
from fencepost.model.zk_controller.admin_manager import ZkAdminManager
from fencepost.model.zk_controller.controller import ZkController, uses_alter_partition
from fencepost.model.zk_controller.isr_propagation import ZkIsrManager
from fencepost.model.zk_controller.kafka_zk_client import KafkaZkClient, ZkOutcome
from fencepost.model.zk_controller.log_directory_events import notify_controller
from fencepost.model.zk_controller.registration import BrokerRegistrar
from fencepost.model.zookeeper.client import ClientTimeouts, ZooKeeperClient

#: The admin operations that any broker executes by writing to ZooKeeper. The others go to the controller.
ANY_BROKER_OPERATIONS = ("alter-config", "alter-client", "create-acl", "delete-acl")


class ZkBrokerServer(KafkaApis):
    """One broker process. `servers` is the ZooKeeper ensemble; `chroot` is the cluster's root path, or ""."""

    image: MetadataCache

    def __init__(
        self,
        node: Node,
        config: KafkaConfig,
        zookeeper: ZooKeeperConfig,
        composer: Composer,
        servers: tuple[int, ...],
        chroot: str = "",
    ) -> None:
        cache, retry_us = MetadataCache(), config.controller_channel_retry_timeout_us
        self._node = node
        self._timeouts = ClientTimeouts(config.zookeeper_session_timeout_us, zookeeper.client_spin_delay_us)
        self._servers = servers
        self._chroot = chroot
        self.client = composer(KafkaZkClient)(node, config.zookeeper_max_in_flight_requests, self._make_session)
        self._isr_manager = None if uses_alter_partition(config) else composer(ZkIsrManager)(node, config, self.client)
        super().__init__(
            node,
            config,
            composer,
            cache,
            self._isr_manager or ControllerChannel(node, config, cache, "alter-partition", None),
            ControllerChannel(node, config, cache, "producer-ids", retry_us),
        )
        stream = node.simulation.streams(f"incarnation {node.node_id}")
        incarnation_id = f"{node.node_id}-{stream.bits(32):08x}"
        self.registrar = composer(BrokerRegistrar)(node, self.client, incarnation_id)
        self.registrar.listeners.append(self._on_registered)
        self.controller = composer(ZkController)(node, config, self.client, self.registrar, composer)
        self.lifecycle = composer(ZkBrokerLifecycle)(
            node,
            config,
            self.client,
            self.registrar,
            incarnation_id,
            NoRetryChannel(node, config, cache, "controlled-shutdown"),
            self,
        )
        self._changes = composer(ChangeNotifications)(self.client, cache, self.controller.on_unclean_election_enabled)
        self.control = composer(ControlRequests)(
            node,
            config,
            self.replica_manager,
            cache,
            self._broker_epoch,
            self._changes.read_topics,
            self.coordinator.on_topic_deleted,
        )
        self._admin = composer(ZkAdminManager)(node, config, self.client, self.controller, cache)
        self._admin_channel = NoRetryChannel(node, config, cache, "forwarding")

    def start(self) -> None:
        self.replica_manager.logs.load()
        self.lifecycle.start()

    def on_log_directory_failure(self) -> None:
        """Stop the directory's replicas, and notify the controller through ZooKeeper."""
        super().on_log_directory_failure()
        if self.registrar.broker_epoch >= 0:
            notify_controller(self.client, self._node.node_id)

    def _make_session(self, listener: KafkaZkClient) -> ZooKeeperClient:
        return ZooKeeperClient(self._node, self._timeouts, self._servers, self._chroot, listener)

    def _broker_epoch(self) -> int:
        return self.registrar.broker_epoch

    def describe(self) -> dict[str, Any]:
        """The broker's state as plain data."""
        return {
            "state": self.lifecycle.state,
            "broker_epoch": self.registrar.broker_epoch,
            "session": self.client.session_id,
            "cache": self._describe_cache(),
            "partitions": self.replica_manager.describe(),
            "groups": self.coordinator.describe(),
            **({"transactions": transactions} if (transactions := self.transactions.describe()) else {}),
        }

    def observe_derived_state(self) -> None:
        """Record the derived state of the replicas and coordinators, and the metadata cache."""
        super().observe_derived_state()
        self.control.observe_cache()

    def _describe_cache(self) -> dict[str, Any]:
        image = self.image
        return {
            "controller": image.controller_id,
            "brokers": sorted(image.brokers),
            "partitions": {
                f"{image.topic_names[topic_id]}-{index}/{topic_id}": {
                    "leader": state.leader,
                    "leader_epoch": state.leader_epoch,
                    "partition_epoch": state.partition_epoch,
                    "isr": list(state.isr),
                }
                for (topic_id, index), state in sorted(image.partitions.items())
            },
        }

    # --- what differs by mode -----------------------------------------------------------------------------------------

    def controller_id(self) -> int:
        """Return the controller that sent the last UpdateMetadata."""
        return self.image.controller_id

    def metadata_offset(self) -> int:
        """Return -1: ZooKeeper-mode metadata has no offset."""
        return -1

    def administer(self, request: AdminRequest, callback: Callable[..., None], *context: Any) -> None:
        """Execute an admin request, or forward it to the controller's broker."""
        if request.operation in ANY_BROKER_OPERATIONS:
            self._admin.execute(request.operation, request.arguments, _Answer(callback, context))
        else:
            self._admin_channel.send(EnvelopeRequest(self._node.node_id, request), callback, *context)

    def _handle_envelope(self, envelope: EnvelopeRequest, reply: Reply) -> None:
        """Execute an admin request that another broker has authorized and forwarded."""
        self._admin.execute(envelope.request.operation, envelope.request.arguments, reply.send)

    def _handle_describe(self, request: data.DescribeRequest, reply: Reply) -> None:
        """Describe a configuration by reading it from ZooKeeper. Any broker does this."""
        if request.what == "acls" or not self._may_describe(request):
            super()._handle_describe(request, reply)
        elif request.resource_type == "topic" and request.resource_name not in self.image.topics:
            reply.send(data.DescribeResponse(errors.UNKNOWN_TOPIC_OR_PARTITION))
        else:
            path = znodes.config_path(request.resource_type, request.resource_name)
            self.client.request_all([zk.GetDataOp(path)], self._answer_describe, reply)

    @staticmethod
    def _answer_describe(outcomes: list[ZkOutcome], reply: Reply) -> None:
        result = outcomes[0].result
        if result.error in (None, zk.NONODE):
            reply.send(data.DescribeResponse(None, () if result.value is None else tuple(result.value.entries)))
        else:
            reply.send(data.DescribeResponse(errors.UNKNOWN_SERVER_ERROR))

    # --- start-up -----------------------------------------------------------------------------------------------------

    def _on_registered(self, broker_epoch: int) -> None:
        self.replica_manager.on_registered(broker_epoch)
        self.producer_ids.broker_epoch = broker_epoch

    def on_first_registered(self) -> None:
        """Enter the controller election, and load what is needed to accept control requests."""
        self.controller.start()
        self._changes.load(self._ask_for_controller_epoch)

    def _ask_for_controller_epoch(self) -> None:
        self.client.request_all([zk.GetDataOp(znodes.CONTROLLER_EPOCH)], self._on_controller_epoch)

    def _on_controller_epoch(self, outcomes: list[ZkOutcome]) -> None:
        written = outcomes[0].result.value
        if written is not None:
            self.control.controller_epoch = self.control.first_controller_epoch(int(written))
        self._open()

    def _open(self) -> None:
        self.replica_manager.start()
        if self._isr_manager is not None:
            self._isr_manager.start()
        self.open_listener()
        self._node.handlers[EnvelopeRequest] = self._handle_envelope
        self.control.open()
        self.control.observe_cache()
        self.lifecycle.begin_running()


class _Answer:
    """Binds a callback to its context, for callers that pass only the response."""

    __slots__ = ("_callback", "_context")

    def __init__(self, callback: Callable[..., None], context: tuple[Any, ...]) -> None:
        self._callback = callback
        self._context = context

    def __call__(self, response: AdminResponse) -> None:
        self._callback(response, *self._context)
