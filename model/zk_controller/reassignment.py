"""Moves partitions to other replicas (KIP-455; KafkaController.onPartitionReassignment).

Until all target replicas are in the ISR, the partition has both the old and the new replicas. The controller raises the
leader epoch and sends LeaderAndIsr, and the new replicas begin to fetch. Then the new replicas go online, a target
replica is elected if necessary, the removed replicas are stopped and deleted, and the target becomes the assignment. A
reassignment is stored in /brokers/topics/<topic> from the start, so that the next controller can continue it.

"Plan:" marks a method that queues its work as steps of the running controller event (see `event_manager`).
"""

from collections.abc import Sequence

from fencepost.model.metadata.records import NO_LEADER
from fencepost.model.protocol import errors
from fencepost.model.protocol import zookeeper as zk
from fencepost.model.protocol.zk_controller import TopicPartition
from fencepost.model.zk_controller import znodes
from fencepost.model.zk_controller.context import (
    DELETION_STARTED,
    DELETION_SUCCESSFUL,
    NEW_REPLICA,
    NON_EXISTENT_REPLICA,
    OFFLINE_REPLICA,
    ONLINE_PARTITION,
    ONLINE_REPLICA,
    ControllerContext,
    LeaderAndIsr,
    ReplicaAssignment,
    encode_assignments,
)
from fencepost.model.zk_controller.controller_zk import CONFLICT, WRITTEN, ControllerZk, StateWrite
from fencepost.model.zk_controller.election import elect_for_reassignment, elect_offline
from fencepost.model.zk_controller.event_manager import ControllerEventManager
from fencepost.model.zk_controller.kafka_zk_client import KafkaZkClient, WatchHandler, ignore_results
from fencepost.model.zk_controller.partition_states import PartitionStateMachine
from fencepost.model.zk_controller.replica_states import ReplicaStateMachine
from fencepost.model.zk_controller.request_batch import ControllerBrokerRequestBatch
from fencepost.model.zk_controller.topic_deletion import TopicDeletionManager


class PartitionReassignment:
    """Runs reassignments by planning steps of the running event.

    isr_watch: up to protocol version 2.6, the handler for changes of a reassigned partition's state znode.
    """

    def __init__(
        self,
        context: ControllerContext,
        client: KafkaZkClient,
        store: ControllerZk,
        events: ControllerEventManager,
        batch: ControllerBrokerRequestBatch,
        partitions: PartitionStateMachine,
        replicas: ReplicaStateMachine,
        deletion: TopicDeletionManager,
        isr_watch: WatchHandler | None,
    ) -> None:
        self._context = context
        self._client = client
        self._zk = store
        self._events = events
        self._batch = batch
        self._partitions = partitions
        self._replicas = replicas
        self._deletion = deletion
        self._isr_watch = isr_watch

    # --- validation --------------------------------------------------------------------------------------------------

    def wanted(self, partition: TopicPartition, target: tuple[int, ...] | None) -> ReplicaAssignment | str:
        """Return the intermediate assignment for a move to `target`, or an error. None cancels the reassignment."""
        context = self._context
        current = context.assignment(partition)
        if not current.replicas or partition[0] in context.topics_to_be_deleted:
            return errors.UNKNOWN_TOPIC_OR_PARTITION
        if target is None:
            if partition not in context.being_reassigned:
                return errors.NO_REASSIGNMENT_IN_PROGRESS
            target = current.origin
        wanted = current.reassign_to(target)
        valid = len(target) > 0 and len(set(target)) == len(target)
        if not valid or any(replica not in context.live_brokers for replica in wanted.adding):
            return errors.INVALID_REPLICA_ASSIGNMENT
        return errors.INVALID_REPLICA_ASSIGNMENT if self.leaves_no_copy(partition, wanted) else wanted

    def leaves_no_copy(self, partition: TopicPartition, wanted: ReplicaAssignment) -> bool:
        """Whether the change would remove every ISR member.

        Kafka's ZooKeeper mode does not check this, and deletes the last in-sync replica. KRaft rejects the change.
        """
        state = self._context.leadership.get(partition)
        return state is not None and not any(replica in wanted.replicas for replica in state.isr)

    # --- progress ----------------------------------------------------------------------------------------------------

    def proceed(self, partition: TopicPartition, assignment: ReplicaAssignment) -> None:
        """Plan: begin, or finish if the target is in the ISR."""
        self._deletion.mark_ineligible((partition[0],))
        self._update_current(partition, assignment)
        self._zk.read_states([partition], self._decide, partition, assignment)

    def finish_if_complete(self, partition: TopicPartition) -> None:
        """Plan: after an ISR change, finish the partition's reassignment if it is complete."""
        if partition in self._context.being_reassigned:
            self._zk.read_states([partition], self._finish_if_complete, partition)

    def _finish_if_complete(
        self,
        states: dict[TopicPartition, LeaderAndIsr | None],
        partition: TopicPartition,
    ) -> None:
        assignment = self._context.assignment(partition)
        if _is_complete(states[partition], assignment):
            self.proceed(partition, assignment)

    def _update_current(self, partition: TopicPartition, assignment: ReplicaAssignment) -> None:
        context = self._context
        current = context.assignment(partition)
        if current != assignment:
            dropped = [replica for replica in current.replicas if replica not in assignment.replicas]
            if dropped and self.must_fence_before_drop(partition, dropped):
                self._zk.read_states([partition], self._fence, partition, dropped)
            self._write_assignment(partition, assignment)
            self._events.do(context.assign, partition, assignment)
            self._stop_replicas(partition, dropped)
            if dropped:
                self._events.do(self.replace_stopped_leader, partition)
        if self._isr_watch is not None:
            self._client.change_handlers[znodes.state_path(*partition)] = self._isr_watch
        context.being_reassigned[partition] = None

    def must_fence_before_drop(self, partition: TopicPartition, dropped: Sequence[int]) -> bool:
        """Whether the replicas of a former target leave the ISR, in a new leader epoch, before the assignment.

        Kafka writes the assignment first, so the next controller does not know them (ZK-INTERRUPTED-CANCELLATION).
        A leader that writes the ISR itself, as until 2.7, can add one at any time (ZK-CANCELLED-REASSIGNMENT).
        """
        state = self._context.leadership.get(partition)
        return self._isr_watch is not None or (state is not None and any(replica in state.isr for replica in dropped))

    def _fence(
        self, states: dict[TopicPartition, LeaderAndIsr | None], partition: TopicPartition, dropped: Sequence[int]
    ) -> None:
        """Write the partition's state with the next leader epoch, and without the `dropped` replicas.

        The ISR stays as it is if it would become empty. The leader gets this state only with the new assignment, and
        cannot change the ISR until then.
        """
        state = states[partition]
        if state is not None and not self._partitions.is_of_later_controller(state):
            isr = tuple(member for member in state.isr if member not in dropped) or state.isr
            fenced = state.with_leader(NO_LEADER if state.leader in dropped else state.leader, isr)
            self._zk.write_states({partition: fenced}, self._on_fenced, partition, dropped)

    def _on_fenced(self, writes: list[StateWrite], partition: TopicPartition, dropped: Sequence[int]) -> None:
        if writes[0].status == CONFLICT:
            self._zk.read_states([partition], self._fence, partition, dropped)
        elif writes[0].status == WRITTEN:
            self._context.leadership[partition] = writes[0].state

    def replace_stopped_leader(self, partition: TopicPartition) -> None:
        """Plan: elect a new leader at once if the new target dropped the old one.

        Kafka waits until the target is in the ISR, which cannot happen without a leader.
        """
        state = self._context.leadership.get(partition)
        if state is not None and state.leader == NO_LEADER:
            # An unclean election can choose a new replica. Without a state, that could never be stopped.
            self._replicas.change(
                [(partition, replica) for replica in self._context.assignment(partition).adding], NEW_REPLICA
            )
            self._partitions.change([partition], ONLINE_PARTITION, elect_offline)

    def _decide(
        self,
        states: dict[TopicPartition, LeaderAndIsr | None],
        partition: TopicPartition,
        assignment: ReplicaAssignment,
    ) -> None:
        if _is_complete(states[partition], assignment):
            self._finish(partition, assignment)
            return
        self._raise_epoch_and_send(partition, assignment.replicas)
        self._replicas.change([(partition, replica) for replica in assignment.adding], NEW_REPLICA)

    def _finish(self, partition: TopicPartition, assignment: ReplicaAssignment) -> None:
        completed = ReplicaAssignment(assignment.target)
        self._replicas.change([(partition, replica) for replica in assignment.adding], ONLINE_REPLICA)
        self._events.do(self._context.assign, partition, completed)
        self._events.do(self._move_leader, partition, completed)
        self._stop_replicas(partition, assignment.removing)
        self._write_assignment(partition, completed)
        self._events.do(self._end, partition)

    def _move_leader(self, partition: TopicPartition, completed: ReplicaAssignment) -> None:
        state = self._context.leadership.get(partition)
        if (
            state is not None
            and state.leader in completed.replicas
            and self._context.is_online(state.leader, partition)
        ):
            self._raise_epoch_and_send(partition, completed.replicas)
        else:
            self._partitions.change([partition], ONLINE_PARTITION, elect_for_reassignment)

    def _stop_replicas(self, partition: TopicPartition, removed: Sequence[int]) -> None:
        """Remove the replicas from the ISR and delete them, without waiting for the deletion."""
        replicas = [(partition, replica) for replica in removed]
        for target in (OFFLINE_REPLICA, DELETION_STARTED, DELETION_SUCCESSFUL, NON_EXISTENT_REPLICA):
            self._replicas.change(replicas, target)

    def _end(self, partition: TopicPartition) -> None:
        context = self._context
        context.being_reassigned.pop(partition, None)
        if self._isr_watch is not None:
            self._client.change_handlers.pop(znodes.state_path(*partition), None)
        self._batch.begin()
        self._batch.add_update_metadata(context.live_or_shutting_down(), (partition,))
        self._batch.send()
        self._deletion.resume_for((partition[0],))

    # --- the leader epoch --------------------------------------------------------------------------------------------

    def _raise_epoch_and_send(self, partition: TopicPartition, replicas: tuple[int, ...]) -> None:
        self._zk.read_states([partition], self._raise_epoch, partition, replicas)

    def _raise_epoch(
        self,
        states: dict[TopicPartition, LeaderAndIsr | None],
        partition: TopicPartition,
        replicas: tuple[int, ...],
    ) -> None:
        state = states[partition]
        if state is not None and not self._partitions.is_of_later_controller(state):
            raised = {partition: state.with_leader(state.leader, state.isr)}
            self._zk.write_states(raised, self._on_epoch_raised, partition, replicas)

    def _on_epoch_raised(
        self,
        writes: list[StateWrite],
        partition: TopicPartition,
        replicas: tuple[int, ...],
    ) -> None:
        write = writes[0]
        if write.status == CONFLICT:
            self._raise_epoch_and_send(partition, replicas)
        elif write.status == WRITTEN:
            self._context.leadership[partition] = write.state
            self._batch.begin()
            self._batch.add_leader_and_isr(replicas, partition, write.state)
            self._batch.send()

    # --- the assignment's znode --------------------------------------------------------------------------------------

    def _write_assignment(self, partition: TopicPartition, assignment: ReplicaAssignment) -> None:
        """Plan: write the topic's assignments with this one changed."""
        self._events.do(self._write_topic, partition, assignment)

    def _write_topic(self, partition: TopicPartition, assignment: ReplicaAssignment) -> None:
        topic = partition[0]
        assignments = {**self._context.assignments[topic], partition[1]: assignment}
        data = encode_assignments(self._context.topics[topic], assignments)
        self._zk.write([zk.SetDataOp(znodes.topic_path(topic), data)], ignore_results)


def _is_complete(state: LeaderAndIsr | None, assignment: ReplicaAssignment) -> bool:
    """Whether all target replicas are in the ISR, or no replica is being added or removed."""
    is_under_way = bool(assignment.adding or assignment.removing)
    return not is_under_way or (state is not None and all(replica in state.isr for replica in assignment.target))
