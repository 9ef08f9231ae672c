"""A broker's log directory fails (KIP-112; KafkaController.processLogDirEventNotification).

The broker leaves its id in a znode under /log_dir_event_notification. The controller sends it a LeaderAndIsr for all
its replicas, and learns from KAFKA_STORAGE_ERROR in the response which are offline. It handles those as it handles the
replicas of a dead broker. It keeps that in memory only: the next controller learns it from its own first LeaderAndIsr.
"""

from fencepost.model.protocol import errors
from fencepost.model.protocol import zookeeper as zk
from fencepost.model.protocol.zk_controller import LeaderAndIsrRequest, LeaderAndIsrResponse, TopicPartition
from fencepost.model.zk_controller import znodes
from fencepost.model.zk_controller.broker_events import BrokerEvents
from fencepost.model.zk_controller.context import ONLINE_REPLICA
from fencepost.model.zk_controller.kafka_zk_client import KafkaZkClient, Outcome
from fencepost.model.zk_controller.parts import ControllerParts


def notify_controller(client: KafkaZkClient, broker_id: int) -> None:
    """The broker's side: create the notification (KafkaZkClient.propagateLogDirEvent).

    It fails only with the session. The broker then registers again, and gets a LeaderAndIsr for that.
    """
    create = zk.CreateOp(f"{znodes.LOG_DIR_EVENTS}/log_dir_event_", str(broker_id), sequential=True)
    client.request_all([create], _ignore)


class LogDirectoryEvents:
    """The controller's side."""

    def __init__(self, parts: ControllerParts, brokers: BrokerEvents) -> None:
        self._parts = parts
        self._brokers = brokers

    def on_notification(self) -> None:
        """Event LogDirEventNotification."""
        if self._parts.is_active:
            self._parts.zk.ask([zk.GetChildrenOp(znodes.LOG_DIR_EVENTS)], self._read_notifications)

    def _read_notifications(self, outcomes: list[Outcome]) -> None:
        paths = [f"{znodes.LOG_DIR_EVENTS}/{name}" for name in outcomes[0].result.value or ()]
        self._parts.zk.ask([zk.GetDataOp(path) for path in paths], self._ask_brokers, paths)

    def _ask_brokers(self, outcomes: list[Outcome], paths: list[str]) -> None:
        parts = self._parts
        broker_ids = sorted({int(outcome.result.value) for outcome in outcomes if outcome.result.value is not None})
        parts.replicas.change(parts.context.replicas_on(broker_ids), ONLINE_REPLICA)
        parts.zk.write([zk.DeleteOp(path) for path in paths], _ignore)

    def on_response(self, broker_id: int, request: LeaderAndIsrRequest, response: LeaderAndIsrResponse) -> None:
        """A broker has answered a LeaderAndIsr."""
        offline = [partition for partition, error in response.partition_errors if error == errors.KAFKA_STORAGE_ERROR]
        if offline:
            self._parts.events.put(self._on_offline_replicas, broker_id, request.broker_epoch, offline)

    def _on_offline_replicas(self, broker_id: int, broker_epoch: int, partitions: list[TopicPartition]) -> None:
        """Event LeaderAndIsrResponseReceived."""
        context = self._parts.context
        if not self._parts.is_active or context.live_brokers.get(broker_id) != broker_epoch:
            return
        new = [(partition, broker_id) for partition in partitions
               if broker_id in context.assignment(partition).replicas
               and partition not in context.on_offline_directories.get(broker_id, ())]
        if new:
            context.on_offline_directories.setdefault(broker_id, {}).update((partition, None) for partition, _ in new)
            self._brokers.on_replicas_offline(new)


def _ignore(outcomes: list[Outcome]) -> None:
    """Nothing depends on the outcome."""
