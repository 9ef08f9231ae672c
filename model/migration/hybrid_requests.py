"""How a ZooKeeper-mode broker handles the control requests of a KRaft controller.

Both kinds of controller use the controller epoch in /controller_epoch. The broker epoch is that of the broker's
registration with the sender. A role is also applied at an equal leader epoch, because KRaft sends other changes without
raising it. A full LeaderAndIsr lists all of the broker's replicas, so any log whose topic id it omits belongs to a
deleted topic.

Source: KafkaApis, ReplicaManager and ZkBrokerEpochManager with migrationEnabled.
"""

from collections.abc import Callable
from typing import Any

from fencepost.histories.partition_names import split_partition
from fencepost.model.kernel.connection import Reply
from fencepost.model.kernel.fencing_checks import fencing_check
from fencepost.model.migration.quorum_registration import QuorumRegistration
from fencepost.model.protocol.zk_controller import LeaderAndIsrRequest, UpdateMetadataRequest
from fencepost.model.zk_broker.control_requests import ControlRequests


class RolledBackRequests(ControlRequests):
    """The control requests of a broker after a rollback."""

    def may_replace_other_topic(self, topic_id: str) -> bool:
        """Yes, because KRaft deletes topics without waiting for their logs. In 3.9 such a log blocks the new topic."""
        return True


class HybridControlRequests(ControlRequests):
    """Accepts control requests from both kinds of controller. Call `follow` before `open`."""

    _registration: QuorumRegistration
    _on_metadata: Callable[[], None]
    _is_from_quorum = False

    def may_replace_other_topic(self, topic_id: str) -> bool:
        """The quorum's controller has its own way to remove such logs, a full LeaderAndIsr."""
        return not self._is_from_quorum and super().may_replace_other_topic(topic_id)

    def follow(self, registration: QuorumRegistration, on_metadata: Callable[[], None]) -> None:
        """Set the broker's registration with the quorum, and a callback to run after each UpdateMetadata."""
        self._registration, self._on_metadata = registration, on_metadata
        self._epoch_in_zookeeper, self._broker_epoch = self._broker_epoch, self._epoch_of_registration

    def _epoch_of_registration(self) -> int:
        """Return the broker epoch that the sender of the current request should know."""
        return self._registration.broker_epoch if self._is_from_quorum else self._epoch_in_zookeeper()

    def _rejection(self, request: Any, is_stale: Any) -> str | None:
        self._is_from_quorum = request.is_kraft_controller
        return super()._rejection(request, is_stale)

    @fencing_check
    def is_stale_broker_epoch(self, broker_epoch: int) -> bool:
        """Also reject KRaft requests before this process has registered: they were meant for the previous process.

        Kafka 3.9 accepts them, and can so become leader after a power loss has removed committed records.
        """
        return (self._is_from_quorum and self._registration.broker_epoch < 0) or super().is_stale_broker_epoch(
            broker_epoch
        )

    @fencing_check
    def is_stale_leader_epoch(self, leader_epoch: int, local_epoch: int) -> bool:
        """A KRaft controller may send changes with an equal leader epoch."""
        return (
            leader_epoch < local_epoch
            if self._is_from_quorum
            else super().is_stale_leader_epoch(leader_epoch, local_epoch)
        )

    def _take_metadata(self, request: UpdateMetadataRequest, reply: Reply, error: str | None) -> None:
        super()._take_metadata(request, reply, error)
        self._on_metadata()

    def _take_roles(self, request: LeaderAndIsrRequest, reply: Reply) -> None:
        if request.is_full:
            self._delete_strays(request)
        super()._take_roles(request, reply)

    def _delete_strays(self, request: LeaderAndIsrRequest) -> None:
        named = {(self.identity(state.topic, state.topic_id), state.partition): None for state in request.partitions}
        for name in self._replica_manager.log_names():
            partition, _, topic_id = name.partition("/")
            topic, index = split_partition(partition)
            if (self.identity(topic, topic_id), int(index)) not in named and self.must_delete_stray():
                self._delete_stray(topic, topic_id, int(index))

    def identity(self, topic: str, topic_id: str) -> str:
        """Identify a topic by its id, because a new topic may have reused the name (KAFKA-16180)."""
        return topic_id

    def must_delete_stray(self) -> bool:
        """Whether to delete the logs of topics whose deletion this broker missed (KAFKA-15605)."""
        return True
