"""The partition state machine and leader elections (PartitionStateMachine.scala).

NonExistent -> New -> Online <-> Offline -> NonExistent. A new partition goes online with its live replicas as the ISR,
and gets its own znodes. Every other transition to Online is an election: read the states, choose leaders, write by
compare-and-set, and retry on a version conflict. A state that a later controller wrote is not changed. The replicas
receive the new state in a LeaderAndIsr request.

"Plan:" marks a method that queues its work as steps of the running controller event (see `event_manager`).
"""

from collections.abc import Callable, Sequence
from functools import partial

from fencepost.model.configuration.modelled import KafkaConfig
from fencepost.model.kernel.fencing_checks import fencing_check
from fencepost.model.metadata.leader_election import Election, LeaderElection
from fencepost.model.protocol import zookeeper as zk
from fencepost.model.protocol.zk_controller import TopicPartition
from fencepost.model.zk_controller import znodes
from fencepost.model.zk_controller.context import (
    NEW_PARTITION,
    NON_EXISTENT_PARTITION,
    OFFLINE_PARTITION,
    ONLINE_PARTITION,
    RECOVERED,
    RECOVERING,
    ControllerContext,
    LeaderAndIsr,
)
from fencepost.model.zk_controller.controller_zk import CONFLICT, WRITTEN, ControllerZk, StateWrite
from fencepost.model.zk_controller.election import (
    ElectionStrategy,
    elect_for_reassignment,
    elect_offline,
    elect_preferred,
)
from fencepost.model.zk_controller.event_manager import ControllerEventManager
from fencepost.model.zk_controller.kafka_zk_client import ZkOutcome
from fencepost.model.zk_controller.request_batch import ControllerBrokerRequestBatch

#: state -> the states from which it may be entered
VALID_PREVIOUS = {
    NEW_PARTITION: (NON_EXISTENT_PARTITION,),
    ONLINE_PARTITION: (NEW_PARTITION, ONLINE_PARTITION, OFFLINE_PARTITION),
    OFFLINE_PARTITION: (NEW_PARTITION, ONLINE_PARTITION, OFFLINE_PARTITION),
    NON_EXISTENT_PARTITION: (OFFLINE_PARTITION,),
}

UNCLEAN_ELECTION = "unclean.leader.election.enable"

#: The result of each election: the new state, or None if no leader could be elected.
Elected = dict[TopicPartition, LeaderAndIsr | None]


class PartitionStateMachine:
    """Moves partitions between states, by planning steps of the running event."""

    def __init__(
        self,
        config: KafkaConfig,
        context: ControllerContext,
        store: ControllerZk,
        events: ControllerEventManager,
        batch: ControllerBrokerRequestBatch,
        leaders: LeaderElection,
    ) -> None:
        self._leaders = leaders
        self._config = config
        self._context = context
        self._zk = store
        self._events = events
        self._batch = batch

    def start_up(self) -> None:
        """Derive the states from the cache, then elect leaders for the partitions without one."""
        context = self._context
        for partition in context.partitions():
            state = context.leadership.get(partition)
            if state is None:
                context.partition_states[partition] = NEW_PARTITION
            else:
                online = context.is_live(state.leader)
                context.partition_states[partition] = ONLINE_PARTITION if online else OFFLINE_PARTITION
        self.trigger_online()

    def trigger_online(self, topic: str | None = None) -> None:
        """Try to bring every new and offline partition (of the topic) online."""
        context = self._context
        partitions = [
            partition
            for partition, state in context.partition_states.items()
            if state in (OFFLINE_PARTITION, NEW_PARTITION)
            and partition[0] not in context.topics_to_be_deleted
            and topic in (None, partition[0])
        ]
        self.change(partitions, ONLINE_PARTITION, elect_offline)

    def change(
        self,
        partitions: Sequence[TopicPartition],
        target: str,
        election: ElectionStrategy | None = None,
        elected: Elected | None = None,
        unclean: bool = False,
    ) -> None:
        """Plan: move the partitions to a state (handleStateChanges). Elections store their results in `elected`.

        unclean: an admin request allows a leader from outside the ISR. Otherwise the topic's configuration decides.
        """
        if partitions:
            self._events.do(self._change, partitions, target, election, {} if elected is None else elected, unclean)

    def _change(
        self,
        partitions: Sequence[TopicPartition],
        target: str,
        election: ElectionStrategy | None,
        elected: Elected,
        unclean: bool,
    ) -> None:
        states = self._context.partition_states
        self._batch.begin()
        valid = [
            partition
            for partition in dict.fromkeys(partitions)
            if states.get(partition, NON_EXISTENT_PARTITION) in VALID_PREVIOUS[target]
        ]
        if target != ONLINE_PARTITION:
            for partition in valid:
                states[partition] = target
        else:
            new = [partition for partition in valid if states.get(partition) == NEW_PARTITION]
            others = [partition for partition in valid if states.get(partition) != NEW_PARTITION]
            self._initialise(new)
            if others and election is not None:
                self._events.do(self._elect, others, election, elected, unclean)
        self._events.do(self._batch.send)

    # --- new partitions ---------------------------------------------------------------------------------------------

    def _initialise(self, partitions: list[TopicPartition]) -> None:
        """Make all live replicas the ISR, and the first of them the leader (initializeLeaderAndIsrForPartitions)."""
        states = {}
        for partition in partitions:
            isr = tuple(
                replica for replica in self._context.assignment(partition).replicas if self._context.is_live(replica)
            )
            if isr:
                states[partition] = LeaderAndIsr(isr[0], 0, isr, RECOVERED, -1, self._context.epoch)
        if states:
            self._zk.create_states(states, self._on_initialised)

    def _on_initialised(self, writes: list[StateWrite]) -> None:
        for write in writes:
            if write.status == WRITTEN:
                self._context.leadership[write.partition] = write.state
                self._context.partition_states[write.partition] = ONLINE_PARTITION
                self._batch.add_leader_and_isr(write.state.isr, write.partition, write.state, is_new=True)

    # --- elections ---------------------------------------------------------------------------------------------------

    def _elect(
        self,
        partitions: list[TopicPartition],
        election: ElectionStrategy,
        elected: Elected,
        unclean: bool,
    ) -> None:
        self._zk.read_states(partitions, self._on_states_read, election, elected, unclean)

    def _on_states_read(
        self,
        states: dict[TopicPartition, LeaderAndIsr | None],
        election: ElectionStrategy,
        elected: Elected,
        unclean: bool,
    ) -> None:
        readable = {}
        for partition, state in states.items():
            elected[partition] = None
            if state is not None and not self.is_of_later_controller(state):
                readable[partition] = state
        if election is not elect_offline or unclean:
            self._choose(readable, election, elected, unclean, {})
            return
        context = self._context
        topics = dict.fromkeys(
            partition[0]
            for partition, state in readable.items()
            if not any(context.is_online(member, partition) for member in state.isr)
        )
        reads = [zk.GetDataOp(znodes.config_path("topic", topic)) for topic in topics]
        reads.append(zk.GetDataOp(znodes.config_path("broker", "")))
        self._zk.ask(reads if topics else [], self._on_configs_read, tuple(topics), readable, elected)

    @fencing_check
    def is_of_later_controller(self, state: LeaderAndIsr) -> bool:
        """Whether a later controller wrote the state. This controller is then replaced, and must not act on it."""
        return state.controller_epoch > self._context.epoch

    def _on_configs_read(
        self,
        outcomes: list[ZkOutcome],
        topics: tuple[str, ...],
        states: dict[TopicPartition, LeaderAndIsr],
        elected: Elected,
    ) -> None:
        default = str(self._config.unclean_leader_election_enable).lower()
        found = [dict(outcome.result.value.entries) if outcome.result.value else {} for outcome in outcomes]
        if found:
            default = found.pop().get(UNCLEAN_ELECTION, default)
        allowed = {
            topic: entries.get(UNCLEAN_ELECTION, default) == "true"
            for topic, entries in zip(topics, found, strict=True)
        }
        self._choose(states, elect_offline, elected, False, allowed)

    def _choose(
        self,
        states: dict[TopicPartition, LeaderAndIsr],
        election: ElectionStrategy,
        elected: Elected,
        unclean: bool,
        allowed: dict[str, bool],
    ) -> None:
        updates = {}
        for partition, state in states.items():
            choose: Callable[..., LeaderAndIsr | None] = election
            if election is elect_offline:
                choose = partial(elect_offline, unclean=unclean or allowed.get(partition[0], False))
            after = self._decided(partition, state, election, choose(self._context, partition, state))
            if after is not None:
                updates[partition] = after
        self._zk.write_states(updates, self._on_elected, election, elected, unclean)

    def _decided(
        self, partition: TopicPartition, state: LeaderAndIsr, strategy: ElectionStrategy, usual: LeaderAndIsr | None
    ) -> LeaderAndIsr | None:
        """Let `LeaderElection` decide, and return the new state. `usual` is the one that Kafka's strategy gives."""
        assignment = self._context.assignment(partition)
        live = tuple(replica for replica in assignment.replicas if self._context.is_online(replica, partition))
        allowed = assignment.target if strategy is elect_for_reassignment else live
        others = (
            []
            if strategy is elect_preferred
            else [replica for replica in live if replica in state.isr and replica in allowed]
        )
        candidates = () if usual is None else tuple(dict.fromkeys((usual.leader, *others)))
        name = f"{partition[0]}-{partition[1]}"
        leader = self._leaders.elect(Election(name, state.leader, assignment.replicas, state.isr, live, candidates))
        if leader is None:
            return None
        if leader not in state.isr:
            return state.with_leader(leader, (leader,), RECOVERING)
        return state.with_leader(leader, usual.isr if usual is not None and leader in usual.isr else state.isr)

    def _on_elected(
        self,
        writes: list[StateWrite],
        election: ElectionStrategy,
        elected: Elected,
        unclean: bool,
    ) -> None:
        context, again = self._context, []
        for write in writes:
            if write.status == WRITTEN:
                elected[write.partition] = context.leadership[write.partition] = write.state
                context.partition_states[write.partition] = ONLINE_PARTITION
                live = [r for r in context.assignment(write.partition).replicas if r in context.live_brokers]
                self._batch.add_leader_and_isr(live, write.partition, write.state)
            elif write.status == CONFLICT:
                again.append(write.partition)
        if again:
            self._events.do(self._elect, again, election, elected, unclean)
