"""A ZooKeeper-mode broker's registration and heartbeats with the quorum (KafkaServer with migrationEnabled).

The broker is a Raft observer, so it knows the leader and the metadata offset, but it applies no metadata. Otherwise
this is the lifecycle of a KRaft broker. Its states are not recorded: the history has those of the ZooKeeper-mode
lifecycle.
"""

from collections.abc import Callable
from typing import Any

from fencepost.model.broker.lifecycle import RUNNING, BrokerLifecycle
from fencepost.model.configuration.modelled import KafkaConfig
from fencepost.model.kernel.composition import Composer
from fencepost.model.kernel.node import Node
from fencepost.model.metadata.records import RegisterBrokerRecord
from fencepost.model.protocol.controller import BrokerRegistrationRequest
from fencepost.model.protocol.raft import RaftBatch, SnapshotId
from fencepost.model.raft.base import Replica


class ZkBrokerRegistration(BrokerLifecycle):
    """The broker's lifecycle towards the quorum."""

    def make_request(self) -> BrokerRegistrationRequest:
        request = super().make_request()
        request.is_migrating_zk_broker = True
        return request

    def _observe_state(self) -> None:
        """Record nothing: the ZooKeeper-mode lifecycle records the broker's state."""


class QuorumRegistration:
    """Follows the metadata log and owns the KRaft lifecycle.

    broker_epoch: the epoch of the registration with the quorum; -1 before it.
    on_registered: called after each registration.
    on_ended: called when the quorum has allowed the shutdown.
    """

    def __init__(
        self,
        node: Node,
        config: KafkaConfig,
        composer: Composer,
        raft: Replica,
        incarnation_id: str,
        on_registered: Callable[[], None],
        on_ended: Callable[[], None],
    ) -> None:
        self._node = node
        self._offset = -1
        self._registered_epoch = -1
        self._on_registered = on_registered
        self._on_ended = on_ended
        self.broker_epoch = -1
        self._lifecycle = composer(ZkBrokerRegistration)(node, config, raft, self, self._metadata_offset)
        self._lifecycle.incarnation_id = incarnation_id
        raft.register(self)

    def start(self) -> None:
        """Begin to register."""
        self._lifecycle.start()

    def begin_controlled_shutdown(self) -> bool:
        """Ask the quorum to move the leaderships. Return False if the broker is not RUNNING for the quorum."""
        if self._lifecycle.state != RUNNING:
            return False
        self._lifecycle.begin_controlled_shutdown()
        return True

    def _metadata_offset(self) -> int:
        return self._offset

    # --- the life cycle's owner ---------------------------------------------------------------------------------------

    def on_registered(self, broker_epoch: int) -> None:
        self.broker_epoch = broker_epoch
        self._on_registered()

    def on_caught_up(self) -> None:
        """Do nothing: roles arrive in control requests."""

    def on_shut_down(self) -> None:
        self._on_ended()

    def on_registration_timeout(self) -> None:
        """Do nothing: a ZooKeeper-mode broker can run without the quorum."""

    def registered_epoch(self) -> int:
        return self._registered_epoch

    # --- the quorum's listener ----------------------------------------------------------------------------------------

    def handle_commit(self, batches: tuple[RaftBatch, ...]) -> None:
        for batch in batches:
            self._offset = batch.end_offset - 1
            for record in batch.records:
                if isinstance(record, RegisterBrokerRecord) and record.broker_id == self._node.node_id:
                    self._registered_epoch = record.broker_epoch

    def handle_load_snapshot(self, snapshot_id: SnapshotId, entries: tuple[Any, ...]) -> None:
        self._offset = snapshot_id.end_offset - 1
        for table, key, value in entries:
            if table == "brokers" and key == self._node.node_id:
                self._registered_epoch = value.broker_epoch

    def handle_leader_change(self, leader_id: int | None, epoch: int) -> None:
        """Do nothing: the channels look up the leader when they need it."""
