"""A broker in KRaft mode: the components of one process.

The listener opens when the broker has caught up with its registration; before that, clients are refused. Administration
requests are authorised by the broker and forwarded to the active controller in an envelope (KIP-590).
"""

from collections.abc import Callable
from typing import Any

from fencepost.model.broker.applied_settings import AppliedSettings
from fencepost.model.broker.controller_channel import ControllerChannel
from fencepost.model.broker.kafka_apis import KafkaApis
from fencepost.model.broker.lifecycle import RECOVERY, RUNNING, STARTING, BrokerLifecycle
from fencepost.model.broker.metadata_loader import MetadataLoader
from fencepost.model.broker.receipts import RecordingPublisher, observe_applied_settings
from fencepost.model.broker.share.apis import ShareApis
from fencepost.model.broker.storage.log_directory import wait_for_disk
from fencepost.model.configuration.modelled import KafkaConfig
from fencepost.model.kernel.composition import Composer
from fencepost.model.kernel.connection import Reply
from fencepost.model.kernel.node import Node
from fencepost.model.metadata.delta import MetadataChanges, MetadataDelta
from fencepost.model.metadata.image import MetadataImage
from fencepost.model.metadata.state_rows import observe_image
from fencepost.model.protocol.controller import AdminRequest, EnvelopeRequest
from fencepost.model.raft.base import Replica

#: How a broker ends: by a clean shutdown; like a crash, because it had not finished starting; by a registration
#: timeout.
CLEAN, ABORTED, UNREGISTERED = "clean", "aborted", "unregistered"


class BrokerServer(KafkaApis):
    """One broker. It calls `on_end(how)` when it has stopped and its process should exit."""

    def __init__(
        self,
        node: Node,
        config: KafkaConfig,
        composer: Composer,
        raft: Replica,
        on_end: Callable[[str], None],
    ) -> None:
        retry_us = config.controller_channel_retry_timeout_us
        snapshot = raft.latest_snapshot_id and raft.log.snapshots.get(raft.latest_snapshot_id)
        self._settings = composer(AppliedSettings)(node.node_id, snapshot.entries if snapshot else ())
        super().__init__(
            node,
            config,
            composer,
            MetadataImage(),
            ControllerChannel(node, config, raft, "alter-partition", None),
            ControllerChannel(node, config, raft, "producer-ids", retry_us),
            self._settings,
        )
        self._raft = raft
        self._on_end = on_end
        #: The topic ids of the last published image. One delta can delete a topic and create it again.
        self._published_topics: dict[str, str] = {}
        self._admin_channel = ControllerChannel(node, config, raft, "forwarding", retry_us)
        self.share = ShareApis(node, config, composer, self)
        publisher = RecordingPublisher(node, self.image, self)
        self.loader = composer(MetadataLoader)(
            node, config, raft, self.image, publisher, composer(MetadataDelta), self.on_metadata_loaded
        )
        self.lifecycle = composer(BrokerLifecycle)(node, config, raft, self, self.metadata_offset)

    def start(self) -> None:
        self.lifecycle.offline_replicas = self.replica_manager.offline_replicas()
        self.lifecycle.start(self.replica_manager.logs.previous_broker_epoch())

    def on_log_directory_failure(self) -> None:
        """Stop the directory's replicas, and report them in a heartbeat."""
        super().on_log_directory_failure()
        self.lifecycle.report_offline(self.replica_manager.offline_replicas())

    def begin_shut_down(self) -> None:
        """Start a shutdown, a controlled one if controlled.shutdown.enable is set. Repeated calls do nothing.

        A broker that was never unfenced stops at once.
        """
        if self.lifecycle.state in (STARTING, RECOVERY):
            self._end(ABORTED)
        elif self._config.controlled_shutdown_enable:
            self.lifecycle.begin_controlled_shutdown()
        elif self.lifecycle.state == RUNNING:
            self.lifecycle.begin_shutdown()

    def _end(self, how: str) -> None:
        self.close_listener()
        self._on_end(how)

    def describe(self) -> dict[str, Any]:
        """The broker's state as plain data."""
        return {
            "state": self.lifecycle.state,
            "broker_epoch": self.lifecycle.broker_epoch,
            "fenced": self.lifecycle.fenced,
            "metadata": {"offset": self.image.next_offset, "digest": self.image.digest},
            "partitions": self.replica_manager.describe(),
            "logs": self.replica_manager.log_names(),
            "groups": self.coordinator.describe(),
            **({"transactions": transactions} if (transactions := self.transactions.describe()) else {}),
            **({"tiering": waiting} if (waiting := self.replica_manager.remote_logs.waiting_partitions()) else {}),
        }

    def observe_derived_state(self) -> None:
        """Record the derived state of the replicas and coordinators, and the metadata image."""
        super().observe_derived_state()
        observe_image(self._node, self.image)

    # --- what differs by mode -----------------------------------------------------------------------------------------

    def controller_id(self) -> int:
        """The leader of the metadata quorum."""
        leader_id = self._raft.leader_id
        return -1 if leader_id is None else leader_id

    def metadata_offset(self) -> int:
        """The last applied metadata offset, -1 for none."""
        return self.image.next_offset - 1

    def mode_handlers(self) -> dict[type, Callable[[Any, Reply], None]]:
        """Return the handlers for share groups, which only KRaft mode has."""
        return self.share.handlers()

    def administer(self, request: AdminRequest, callback: Callable[..., None], *context: Any) -> None:
        """Forward the request to the active controller."""
        self._admin_channel.send(EnvelopeRequest(self._node.node_id, request), callback, *context)

    # --- LifecycleOwner and MetadataPublisher -----------------------------------------------------------------------

    def on_registered(self, broker_epoch: int) -> None:
        self.replica_manager.on_registered(broker_epoch)
        self.producer_ids.broker_epoch = broker_epoch

    def on_metadata_loaded(self) -> None:
        """Start no replica before the registration, because its fetches would have no broker epoch.

        Kafka starts them here (FETCH-BEFORE-REGISTRATION).
        """

    def start_replicas(self) -> None:
        """Load the logs, and publish the metadata for the first time."""
        self.replica_manager.logs.load()
        self.replica_manager.delete_stray_logs()
        self.loader.start_publishing()
        self.replica_manager.start()

    def on_caught_up(self) -> None:
        """Start the replicas and open the listener."""
        self.start_replicas()
        if self._config.remote_storage_enable:
            self.replica_manager.remote_logs.start(self.create_internal_topic)
        observe_image(self._node, self.image)
        self.open_listener()

    def on_shut_down(self) -> None:
        self.close_listener()
        wait_for_disk(self._node, self._on_end, CLEAN)

    def on_registration_timeout(self) -> None:
        self._end(UNREGISTERED)

    def registered_epoch(self) -> int:
        registration = self.image.brokers.get(self._node.node_id)
        return -1 if registration is None else registration.broker_epoch

    def publish(self, changes: MetadataChanges) -> None:
        """Act on deltas. Unlike Kafka's, this does not wait for the tombstones of a deleted topic's offsets."""
        tables = dict(iter(changes.keys))
        if not self._settings.configs_version:
            self._settings.publish_first(self.image)
            observe_applied_settings(self._node, self._settings.configs, self.image)
        elif "configs" in tables:
            self._settings.publish({key[:2] for table, key in changes.keys if table == "configs"}, self.image)
        if "partitions" in tables:
            changed = [key for table, key in changes.keys if table == "partitions"]
            self.take_roles(changed, changes.removed_replicas)
        if "topics" in tables:
            before, self._published_topics = self._published_topics, dict(self.image.topics)
            for topic, topic_id in before.items():
                if self.image.topics.get(topic) != topic_id:
                    self.coordinator.on_topic_deleted(topic)

    def take_roles(self, changed: list[tuple[str, int]], removed: set[tuple[str, int]]) -> None:
        """Give the replicas of the changed (topic id, partition) pairs their roles."""
        self.replica_manager.apply_delta(changed, removed)
