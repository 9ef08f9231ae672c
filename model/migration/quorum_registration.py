"""A broker on ZooKeeper registers with the quorum, too, and sends it heartbeats (KafkaServer with migrationEnabled).

It is one of the quorum's observers, which tells it who leads, and how far the metadata is; it applies none. Otherwise
this is the life cycle of a broker in KRaft mode, without the states that a history tells of a broker: those are that of
its life with ZooKeeper.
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
from fencepost.model.raft.replica import RaftReplica


class ZkBrokerRegistration(BrokerLifecycle):
    """The life cycle with the quorum."""

    def make_request(self) -> BrokerRegistrationRequest:
        """See `BrokerLifecycle`."""
        request = super().make_request()
        request.is_migrating_zk_broker = True
        return request

    def _observe_state(self) -> None:
        """The broker's own life cycle leaves evidence."""


class QuorumRegistration:
    """Follows the log and owns the life cycle. broker_epoch: in the quorum, -1 before.

    on_registered: told of each broker epoch. on_ended: told when the quorum has let the broker go.
    """

    def __init__(
        self, node: Node, config: KafkaConfig, composer: Composer, raft: RaftReplica, incarnation_id: str,
        on_registered: Callable[[], None], on_ended: Callable[[], None],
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
        """Ask the quorum to move the leaderships away; False for a broker that has none of it."""
        if self._lifecycle.state != RUNNING:
            return False
        self._lifecycle.begin_controlled_shutdown()
        return True

    def _metadata_offset(self) -> int:
        return self._offset

    # --- the life cycle's owner ---------------------------------------------------------------------------------------

    def on_registered(self, broker_epoch: int) -> None:
        """See `LifecycleOwner`."""
        self.broker_epoch = broker_epoch
        self._on_registered()

    def on_caught_up(self) -> None:
        """See `LifecycleOwner`: the roles come by requests."""

    def on_shut_down(self) -> None:
        """See `LifecycleOwner`."""
        self._lifecycle.write_clean_shutdown()
        self._on_ended()

    def on_registration_timeout(self) -> None:
        """See `LifecycleOwner`: a broker on ZooKeeper can wait for a quorum."""

    def registered_epoch(self) -> int:
        """See `LifecycleOwner`."""
        return self._registered_epoch

    # --- the quorum's listener ----------------------------------------------------------------------------------------

    def handle_commit(self, batches: tuple[RaftBatch, ...]) -> None:
        """See `RaftListener`."""
        for batch in batches:
            self._offset = batch.end_offset - 1
            for record in batch.records:
                if isinstance(record, RegisterBrokerRecord) and record.broker_id == self._node.node_id:
                    self._registered_epoch = record.broker_epoch

    def handle_load_snapshot(self, snapshot_id: SnapshotId, entries: tuple[Any, ...]) -> None:
        """See `RaftListener`."""
        self._offset = snapshot_id.end_offset - 1
        for table, key, value in entries:
            if table == "brokers" and key == self._node.node_id:
                self._registered_epoch = value.broker_epoch

    def handle_leader_change(self, leader_id: int | None, epoch: int) -> None:
        """See `RaftListener`: whoever wants to know the leader asks."""
