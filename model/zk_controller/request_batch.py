"""Collects the control requests of one state change and sends them together (ControllerBrokerRequestBatch).

Each broker gets LeaderAndIsr, UpdateMetadata and StopReplica, in that order. The partitions of a LeaderAndIsr also go
to every broker in an UpdateMetadata. Requests go only to registered brokers, with the broker epoch that the controller
knows.
"""

from collections.abc import Iterable
from typing import Any

from fencepost.model.kernel.node import Node
from fencepost.model.protocol import zk_controller as control
from fencepost.model.zk_controller.channel_manager import ControllerChannelManager
from fencepost.model.zk_controller.context import ControllerContext, LeaderAndIsr

#: UpdateMetadata's leader of a partition whose topic is being deleted (LeaderAndIsr.LeaderDuringDelete).
LEADER_DURING_DELETE = -2


class ControllerBrokerRequestBatch:
    """Collect requests with `add_...`, then `send` them. `begin` discards what an aborted event left behind."""

    def __init__(self, node: Node, context: ControllerContext, channels: ControllerChannelManager) -> None:
        self._node = node
        self._context = context
        self._channels = channels
        self.begin()

    def begin(self) -> None:
        """Start a new batch."""
        self._leader_and_isr: dict[int, dict[control.TopicPartition, control.PartitionState]] = {}
        self._stop: dict[int, dict[control.TopicPartition, control.StopReplicaState]] = {}
        self._update_brokers: dict[int, None] = {}
        self._update: dict[control.TopicPartition, None] = {}
        self._all_topics: dict[str, str] | None = None

    # --- gathering --------------------------------------------------------------------------------------------------

    def add_leader_and_isr(
        self, broker_ids: Iterable[int], partition: control.TopicPartition, state: LeaderAndIsr, is_new: bool = False
    ) -> None:
        """Add a LeaderAndIsr for these brokers, and an UpdateMetadata for all brokers."""
        described = self._partition_state(partition, state, state.leader, is_new)
        for broker_id in broker_ids:
            states = self._leader_and_isr.setdefault(broker_id, {})
            stays_new = not is_new and partition in states and states[partition].is_new
            states[partition] = described._replace(is_new=True) if stays_new else described
        self._update_brokers.update(dict.fromkeys(self._context.live_brokers))
        self._update[partition] = None

    def add_stop_replica(self, broker_id: int, partition: control.TopicPartition, delete: bool) -> None:
        """Add a StopReplica that stops the broker's replica, and deletes it if `delete` is set."""
        state = self._context.leadership.get(partition)
        epoch = control.NO_EPOCH if state is None else state.leader_epoch
        if partition[0] in self._context.topics_to_be_deleted:
            epoch = control.EPOCH_DURING_DELETE
        stops = self._stop.setdefault(broker_id, {})
        known = stops.get(partition)
        stops[partition] = control.StopReplicaState(
            *partition, epoch, delete or (known is not None and known.delete_partition)
        )

    def add_update_metadata(self, broker_ids: Iterable[int], partitions: Iterable[control.TopicPartition]) -> None:
        """Add an UpdateMetadata with all live brokers and these partitions."""
        self._update_brokers.update(dict.fromkeys(broker_ids))
        self._update.update(dict.fromkeys(partitions))

    def add_all_topics(self) -> None:
        """Name every topic in the UpdateMetadata, for brokers that may have missed a deletion.

        A topic whose deletion has already removed a partition's state is left out: no later request would remove it.
        """
        context = self._context
        self._all_topics = dict(context.topics)
        for partition in context.partitions_of(context.topics_to_be_deleted):
            if partition not in context.leadership:
                self._all_topics.pop(partition[0], None)

    def _partition_state(
        self, partition: control.TopicPartition, state: LeaderAndIsr, leader: int, is_new: bool
    ) -> control.PartitionState:
        context = self._context
        assignment = context.assignment(partition)
        offline: tuple[int, ...] = ()
        for replica in assignment.replicas:
            if not context.is_online(replica, partition):
                offline += (replica,)
        return control.PartitionState(
            partition[0],
            context.topics.get(partition[0], ""),
            partition[1],
            state.controller_epoch,
            leader,
            state.leader_epoch,
            state.isr,
            state.partition_epoch,
            assignment.replicas,
            assignment.adding,
            assignment.removing,
            state.leader_recovery_state,
            is_new,
            offline,
        )

    # --- sending ----------------------------------------------------------------------------------------------------

    def send(self) -> None:
        """Queue everything at the brokers' channels."""
        if self._leader_and_isr:
            self._send_leader_and_isr()
        if self._update_brokers:
            self._send_update_metadata()
        if self._stop:
            self._send_stop_replica()
        self.begin()

    def _send_leader_and_isr(self) -> None:
        for broker_id in self._registered(self._leader_and_isr):
            states = tuple(self._leader_and_isr[broker_id].values())
            leaders = sorted({state.leader for state in states if self._context.is_live(state.leader)})
            self._send(broker_id, control.LeaderAndIsrRequest, states, tuple(leaders))

    def _send_update_metadata(self) -> None:
        context = self._context
        states = []
        for partition in self._update:
            state = context.leadership.get(partition)
            if state is not None:
                leader = LEADER_DURING_DELETE if partition[0] in context.topics_to_be_deleted else state.leader
                states.append(self._partition_state(partition, state, leader, False))
        live = tuple(context.live_or_shutting_down())
        for broker_id in self._registered(self._update_brokers):
            self._send(broker_id, control.UpdateMetadataRequest, tuple(states), live, all_topics=self._all_topics)

    def _send_stop_replica(self) -> None:
        for broker_id in self._registered(self._stop):
            self._send(broker_id, control.StopReplicaRequest, tuple(self._stop[broker_id].values()))

    def _registered(self, broker_ids: Iterable[int]) -> list[int]:
        return [broker_id for broker_id in sorted(broker_ids) if broker_id in self._context.live_brokers]

    def _send(self, broker_id: int, request_type: Any, *content: Any, **named: Any) -> None:
        context = self._context
        request = request_type(self._node.node_id, context.epoch, self.broker_epoch(broker_id), *content, **named)
        self._channels.send(broker_id, request)

    def broker_epoch(self, broker_id: int) -> int:
        """Return the broker epoch for a request: that of the registration that this controller knows (KIP-380)."""
        return self._context.live_brokers[broker_id]
