"""Handles a failed log directory (KIP-112; KafkaController.processLogDirEventNotification).

The broker writes its id to a znode under /log_dir_event_notification. The controller sends it a LeaderAndIsr for all
its replicas, and KAFKA_STORAGE_ERROR in the response marks the offline ones. These are handled like the replicas of a
dead broker. The controller keeps this only in memory; the next controller learns it from its own first LeaderAndIsr.
"""

from fencepost.model.protocol import errors
from fencepost.model.protocol import zookeeper as zk
from fencepost.model.protocol.zk_controller import LeaderAndIsrRequest, LeaderAndIsrResponse, TopicPartition
from fencepost.model.zk_controller import znodes
from fencepost.model.zk_controller.broker_events import BrokerEvents
from fencepost.model.zk_controller.context import ONLINE_REPLICA
from fencepost.model.zk_controller.kafka_zk_client import KafkaZkClient, ZkOutcome, ignore_results
from fencepost.model.zk_controller.parts import ControllerParts


def notify_controller(client: KafkaZkClient, broker_id: int) -> None:
    """Create the notification, on the broker's side (KafkaZkClient.propagateLogDirEvent).

    This fails only if the session expires. The broker then registers again, which also triggers a LeaderAndIsr.
    """
    create = zk.CreateOp(f"{znodes.LOG_DIR_EVENTS}/log_dir_event_", str(broker_id), sequential=True)
    client.request_all([create], ignore_results)


class LogDirectoryEvents:
    """The controller's side."""

    def __init__(self, parts: ControllerParts, brokers: BrokerEvents) -> None:
        self._parts = parts
        self._brokers = brokers

    def on_notification(self) -> None:
        """Event LogDirEventNotification."""
        if self._parts.is_active:
            self._parts.zk.ask([zk.GetChildrenOp(znodes.LOG_DIR_EVENTS)], self._read_notifications)

    def _read_notifications(self, outcomes: list[ZkOutcome]) -> None:
        paths = [f"{znodes.LOG_DIR_EVENTS}/{name}" for name in outcomes[0].result.value or ()]
        self._parts.zk.ask([zk.GetDataOp(path) for path in paths], self._ask_brokers, paths)

    def _ask_brokers(self, outcomes: list[ZkOutcome], paths: list[str]) -> None:
        parts = self._parts
        broker_ids = sorted({int(outcome.result.value) for outcome in outcomes if outcome.result.value is not None})
        parts.replicas.change(parts.context.replicas_on(broker_ids), ONLINE_REPLICA)
        parts.zk.write([zk.DeleteOp(path) for path in paths], ignore_results)

    def on_response(self, broker_id: int, request: LeaderAndIsrRequest, response: LeaderAndIsrResponse) -> None:
        """Queue an event if a LeaderAndIsr response reports offline replicas."""
        offline = [partition for partition, error in response.partition_errors if error == errors.KAFKA_STORAGE_ERROR]
        if offline:
            self._parts.events.put(self._on_offline_replicas, broker_id, request.broker_epoch, offline)

    def _on_offline_replicas(self, broker_id: int, broker_epoch: int, partitions: list[TopicPartition]) -> None:
        """Event LeaderAndIsrResponseReceived."""
        context = self._parts.context
        if not self._parts.is_active or context.live_brokers.get(broker_id) != broker_epoch:
            return
        new = [
            (partition, broker_id)
            for partition in partitions
            if broker_id in context.assignment(partition).replicas
            and partition not in context.on_offline_directories.get(broker_id, ())
        ]
        if new:
            context.on_offline_directories.setdefault(broker_id, {}).update((partition, None) for partition, _ in new)
            self._brokers.on_replicas_offline(new)
