"""What a broker on ZooKeeper makes of the requests of the quorum's controller (KafkaApis, ReplicaManager and
ZkBrokerEpochManager with migrationEnabled).

The controller epoch is one for both kinds of controllers, for it is that of /controller_epoch; the broker epoch is that
of the registration with whoever asks. A role is taken over under an equal leader epoch, too: the quorum tells what has
changed besides. A full LeaderAndIsr names all that the broker hosts: what it does not name, by topic id, has been
deleted meanwhile.
"""

from collections.abc import Callable
from typing import Any

from fencepost.model.kernel.connection import Reply
from fencepost.model.migration.quorum_registration import QuorumRegistration
from fencepost.model.protocol.zk_controller import LeaderAndIsrRequest, UpdateMetadataRequest
from fencepost.model.zk_broker.control_requests import ControlRequests


class RolledBackRequests(ControlRequests):
    """The receiving side of a broker that has left the migration."""

    def may_replace_other_topic(self) -> bool:
        """Yes: the quorum deletes topics without waiting for their logs. In 3.9 such a log stays in the way."""
        return True


class HybridControlRequests(ControlRequests):
    """The receiving side while either kind of controller may ask; call `follow` before `open`."""

    _registration: QuorumRegistration
    _on_metadata: Callable[[], None]
    _is_from_quorum = False

    def follow(self, registration: QuorumRegistration, on_metadata: Callable[[], None]) -> None:
        """This is the broker's registration with the quorum; `on_metadata()` follows each UpdateMetadata."""
        self._registration, self._on_metadata = registration, on_metadata
        self._epoch_in_zookeeper, self._broker_epoch = self._broker_epoch, self._epoch_of_registration

    def _epoch_of_registration(self) -> int:
        """The own epoch, as whoever asks at present should know it."""
        return self._registration.broker_epoch if self._is_from_quorum else self._epoch_in_zookeeper()

    def _refusal(self, request: Any, is_stale: Any) -> str | None:
        self._is_from_quorum = request.is_kraft_controller
        return super()._refusal(request, is_stale)

    def is_stale_broker_epoch(self, broker_epoch: int) -> bool:
        """See `ControlRequests`. Before the broker is registered with the quorum, whatever that sends was meant for its
        former process. 3.9 obeys, and so leads where a power loss has taken committed records."""
        return (self._is_from_quorum and self._registration.broker_epoch < 0) or super().is_stale_broker_epoch(
            broker_epoch)

    def is_stale_leader_epoch(self, leader_epoch: int, local_epoch: int) -> bool:
        """See `ControlRequests`; the quorum may tell more under an equal one."""
        return leader_epoch < local_epoch if self._is_from_quorum else super().is_stale_leader_epoch(
            leader_epoch, local_epoch)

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
            topic, _, index = partition.rpartition("-")
            if (self.identity(topic, topic_id), int(index)) not in named and self.must_delete_stray():
                self._delete_stray(topic, topic_id, int(index))

    def identity(self, topic: str, topic_id: str) -> str:
        """By what a topic is known again: its id, for another one may have its name by now (KAFKA-16180)."""
        return topic_id

    def must_delete_stray(self) -> bool:
        """Whether what was deleted while the broker was not told is deleted now (KAFKA-15605)."""
        return True
