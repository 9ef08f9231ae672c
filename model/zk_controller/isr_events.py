"""AlterPartition and AllocateProducerIds (KafkaController.processAlterPartition, processAllocateProducerIds).

AlterPartition is checked in the order of 3.9: active controller, broker epoch, epochs ahead of the controller's, leader
epoch, change already applied (a success, so that retries are harmless), partition epoch, recovery state, eligible
members. ZooKeeper mode ignores the broker epochs of ISR members. The write is a compare-and-set and is not retried.

Unlike Kafka, the model also refuses to add a broker that is no replica (ZK-INTERRUPTED-CANCELLATION).

"Plan:" marks a method that queues its work as steps of the running controller event (see `event_manager`).
"""

from functools import partial

from fencepost.model.kernel.component import Component
from fencepost.model.kernel.connection import Reply
from fencepost.model.kernel.fencing_checks import fencing_check
from fencepost.model.protocol import errors
from fencepost.model.protocol import zookeeper as zk
from fencepost.model.protocol.controller import (
    AllocateProducerIdsRequest,
    AllocateProducerIdsResponse,
    AlterPartitionRequest,
    AlterPartitionResponse,
)
from fencepost.model.protocol.zk_controller import TopicPartition
from fencepost.model.zk_controller import znodes
from fencepost.model.zk_controller.context import RECOVERED, RECOVERING, LeaderAndIsr, topic_of
from fencepost.model.zk_controller.controller_zk import CONFLICT, WRITTEN, StateWrite
from fencepost.model.zk_controller.kafka_zk_client import ZkOutcome
from fencepost.model.zk_controller.parts import ControllerParts

PRODUCER_ID_BLOCK_SIZE = 1000


class IsrEvents(Component):
    def __init__(self, parts: ControllerParts) -> None:
        self._parts = parts
        self._node = parts.node
        self._context = parts.context

    # --- AlterPartition ----------------------------------------------------------------------------------------------

    def on_alter_partition(self, request: AlterPartitionRequest, reply: Reply) -> None:
        """Event AlterPartitionReceived."""
        partition = self._find(request)
        current = None if partition is None else self._context.leadership.get(partition)
        error = self._alter_partition_error(request, current)
        if error is not None or partition is None or current is None:
            self._refuse(request, partition, current, error or errors.UNKNOWN_TOPIC_OR_PARTITION, reply)
        elif self.is_already_made(request, current):
            self._accept(request, partition, current, current, reply)
        else:
            later_error = self._late_error(request, partition, current)
            if later_error is not None:
                self._refuse(request, partition, current, later_error, reply)
                return
            wanted = current._replace(
                isr=tuple(member for member, _ in request.new_isr),
                leader_recovery_state=request.leader_recovery_state,
                partition_epoch=request.partition_epoch,
            )
            self._parts.zk.write_states({partition: wanted}, self._on_written, request, current, reply)

    def _find(self, request: AlterPartitionRequest) -> TopicPartition | None:
        topic = topic_of(request.topic_id)
        return (topic, request.partition) if self._context.topics.get(topic) == request.topic_id else None

    def _alter_partition_error(self, request: AlterPartitionRequest, current: LeaderAndIsr | None) -> str | None:
        """Run the checks that come before the test for an already applied change."""
        if not self._parts.is_active:
            return errors.NOT_CONTROLLER
        if self.is_stale_broker_epoch(request.broker_id, request.broker_epoch):
            return errors.STALE_BROKER_EPOCH
        if self._find(request) is None:
            return errors.UNKNOWN_TOPIC_ID
        if current is None:
            return errors.UNKNOWN_TOPIC_OR_PARTITION
        error = self.error_for_epochs_ahead(request, current)
        if error is None and self.is_stale_leader_epoch(request, current):
            error = errors.FENCED_LEADER_EPOCH
        return error

    def _late_error(
        self, request: AlterPartitionRequest, partition: TopicPartition, current: LeaderAndIsr
    ) -> str | None:
        """Run the checks that come after the test for an already applied change."""
        if self.is_stale_partition_epoch(request, current):
            return errors.INVALID_UPDATE_VERSION
        recovering = request.leader_recovery_state == RECOVERING
        if recovering and (len(request.new_isr) > 1 or current.leader_recovery_state == RECOVERED):
            return errors.INVALID_REQUEST
        if any(self.is_ineligible_member(member) for member, _ in request.new_isr):
            return errors.INELIGIBLE_REPLICA
        if self.is_adding_non_replica(request, partition, current):
            return errors.INELIGIBLE_REPLICA
        return None

    @fencing_check
    def is_stale_broker_epoch(self, broker_id: int, broker_epoch: int) -> bool:
        """Whether the sender is unregistered, or registered with another epoch (KIP-380)."""
        return self._context.live_brokers.get(broker_id) != broker_epoch

    @fencing_check
    def error_for_epochs_ahead(self, request: AlterPartitionRequest, current: LeaderAndIsr) -> str | None:
        """Return NOT_CONTROLLER if the leader has newer epochs: this controller is probably replaced (KAFKA-14154)."""
        ahead = request.leader_epoch > current.leader_epoch or request.partition_epoch > current.partition_epoch
        return errors.NOT_CONTROLLER if ahead else None

    @fencing_check
    def is_stale_leader_epoch(self, request: AlterPartitionRequest, current: LeaderAndIsr) -> bool:
        """Return whether the request comes from a leader that has been replaced."""
        return request.leader_epoch < current.leader_epoch

    def is_already_made(self, request: AlterPartitionRequest, current: LeaderAndIsr) -> bool:
        """Whether the change is already applied, perhaps by an earlier attempt (equalsAllowStalePartitionEpoch)."""
        return (
            request.broker_id == current.leader
            and tuple(member for member, _ in request.new_isr) == current.isr
            and request.leader_recovery_state == current.leader_recovery_state
        )

    @fencing_check
    def is_stale_partition_epoch(self, request: AlterPartitionRequest, current: LeaderAndIsr) -> bool:
        """Whether the request is based on an older state of the partition."""
        return request.partition_epoch < current.partition_epoch

    def is_ineligible_member(self, broker_id: int) -> bool:
        """Whether the broker is dead or shutting down (KIP-841)."""
        return not self._context.is_live(broker_id)

    def is_adding_non_replica(
        self, request: AlterPartitionRequest, partition: TopicPartition, current: LeaderAndIsr
    ) -> bool:
        """A leader still knows a dropped replica if the controller died while dropping it."""
        known = (*current.isr, *self._context.assignment(partition).replicas)
        return any(member not in known for member, _ in request.new_isr)

    def _on_written(
        self,
        writes: list[StateWrite],
        request: AlterPartitionRequest,
        before: LeaderAndIsr,
        reply: Reply,
    ) -> None:
        write = writes[0]
        if write.status != WRITTEN:
            conflict = write.status == CONFLICT
            error = errors.INVALID_UPDATE_VERSION if conflict else errors.UNKNOWN_SERVER_ERROR
            self._refuse(request, write.partition, before, error, reply)
            return
        context, partition = self._context, write.partition
        context.leadership[partition] = write.state
        self._accept(request, partition, before, write.state, reply)
        self._parts.send_update_metadata(context.live_or_shutting_down(), [partition])
        self._parts.reassignment.finish_if_complete(partition)

    def _accept(
        self,
        request: AlterPartitionRequest,
        partition: TopicPartition,
        before: LeaderAndIsr,
        after: LeaderAndIsr,
        reply: Reply,
    ) -> None:
        reply.send(AlterPartitionResponse(None, after.leader, after.leader_epoch, after.isr, after.partition_epoch))
        self._parts.node.at_point("controller.alter-partition")

    def _refuse(
        self,
        request: AlterPartitionRequest,
        partition: TopicPartition | None,
        current: LeaderAndIsr | None,
        error: str,
        reply: Reply,
    ) -> None:
        reply.send(AlterPartitionResponse(error))

    # --- producer ids ------------------------------------------------------------------------------------------------

    def on_allocate_producer_ids(self, request: AllocateProducerIdsRequest, reply: Reply) -> None:
        """Event AllocateProducerIds: allocate the next block by compare-and-set, and retry on conflict."""
        if not self._parts.is_active:
            reply.send(AllocateProducerIdsResponse(errors.NOT_CONTROLLER))
        elif self.is_stale_broker_epoch(request.broker_id, request.broker_epoch):
            reply.send(AllocateProducerIdsResponse(errors.STALE_BROKER_EPOCH))
        else:
            self._parts.zk.ask([zk.GetDataOp(znodes.PRODUCER_ID_BLOCK)], self._on_block_read, request.broker_id, reply)

    def _on_block_read(self, outcomes: list[ZkOutcome], broker_id: int, reply: Reply) -> None:
        result = outcomes[0].result
        if result.stat is None:
            reply.send(AllocateProducerIdsResponse(errors.UNKNOWN_SERVER_ERROR))
            return
        last = result.value
        first = 0 if last is None else last.first_producer_id + last.block_size
        block = znodes.ProducerIdBlockZnode(broker_id, first, PRODUCER_ID_BLOCK_SIZE)
        self.write_block(zk.SetDataOp(znodes.PRODUCER_ID_BLOCK, block, result.stat.version), block, reply)

    def write_block(self, write: zk.SetDataOp, block: znodes.ProducerIdBlockZnode, reply: Reply) -> None:
        """Plan: write the allocated block of producer ids to its znode, which all allocators share."""
        self._parts.zk.ask([write], self._on_block_written, block, reply)

    def _on_block_written(
        self,
        outcomes: list[ZkOutcome],
        block: znodes.ProducerIdBlockZnode,
        reply: Reply,
    ) -> None:
        if outcomes[0].result.error is None:
            reply.send(AllocateProducerIdsResponse(None, block.first_producer_id, block.block_size))
        else:
            self._parts.events.do(
                partial(self._parts.zk.ask, [zk.GetDataOp(znodes.PRODUCER_ID_BLOCK)], self._on_block_read),
                block.broker_id,
                reply,
            )
