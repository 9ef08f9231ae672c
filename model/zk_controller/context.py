"""The active controller's cache (ControllerContext.scala). It is loaded at failover and dropped at resignation."""

from collections.abc import Collection, Iterable, Iterator
from typing import Any, NamedTuple

from fencepost.model.metadata.records import NO_LEADER
from fencepost.model.protocol.zk_controller import TopicPartition
from fencepost.model.zk_controller.znodes import PartitionStateZnode, TopicZnode

RECOVERED = "RECOVERED"
RECOVERING = "RECOVERING"

# States of partitions (PartitionState) and of replicas (ReplicaState).
NON_EXISTENT_PARTITION, NEW_PARTITION = "NonExistentPartition", "NewPartition"
ONLINE_PARTITION, OFFLINE_PARTITION = "OnlinePartition", "OfflinePartition"
NEW_REPLICA, ONLINE_REPLICA, OFFLINE_REPLICA = "NewReplica", "OnlineReplica", "OfflineReplica"
DELETION_STARTED, DELETION_SUCCESSFUL = "ReplicaDeletionStarted", "ReplicaDeletionSuccessful"
DELETION_INELIGIBLE, NON_EXISTENT_REPLICA = "ReplicaDeletionIneligible", "NonExistentReplica"

#: (topic-partition, broker id)
Replica = tuple[TopicPartition, int]


class LeaderAndIsr(NamedTuple):
    """A partition's state znode with its version, the partition epoch (-1 before it is written)."""

    leader: int
    leader_epoch: int
    isr: tuple[int, ...]
    leader_recovery_state: str
    partition_epoch: int
    controller_epoch: int

    @classmethod
    def of(cls, znode: PartitionStateZnode, version: int) -> LeaderAndIsr:
        """Build the state from a znode and its version."""
        return cls(
            znode.leader, znode.leader_epoch, znode.isr, znode.leader_recovery_state, version, znode.controller_epoch
        )

    def znode(self, controller_epoch: int) -> PartitionStateZnode:
        """The data to write under a controller epoch."""
        return PartitionStateZnode(
            self.leader, self.leader_epoch, controller_epoch, self.isr, self.leader_recovery_state
        )

    def with_leader(self, leader: int, isr: tuple[int, ...], leader_recovery_state: str | None = None) -> LeaderAndIsr:
        """Return the state with a new leader or ISR. The leader epoch rises even if the leader stays."""
        return LeaderAndIsr(
            leader,
            self.leader_epoch + 1,
            isr,
            leader_recovery_state or self.leader_recovery_state,
            self.partition_epoch,
            self.controller_epoch,
        )

    def written(self, partition_epoch: int, controller_epoch: int) -> LeaderAndIsr:
        """Return the state as a controller has written it."""
        return LeaderAndIsr(
            self.leader, self.leader_epoch, self.isr, self.leader_recovery_state, partition_epoch, controller_epoch
        )


class ReplicaAssignment(NamedTuple):
    """A partition's replicas, including those being added or removed (KIP-455)."""

    replicas: tuple[int, ...]
    adding: tuple[int, ...] = ()
    removing: tuple[int, ...] = ()

    @property
    def origin(self) -> tuple[int, ...]:
        """The replicas before the reassignment."""
        return tuple(replica for replica in self.replicas if replica not in self.adding)

    @property
    def target(self) -> tuple[int, ...]:
        """The replicas after the reassignment."""
        return tuple(replica for replica in self.replicas if replica not in self.removing)

    def reassign_to(self, target: tuple[int, ...]) -> ReplicaAssignment:
        """Return the intermediate assignment for a move from the original replicas to `target`."""
        origin = self.origin
        return ReplicaAssignment(
            target + tuple(replica for replica in origin if replica not in target),
            tuple(replica for replica in target if replica not in origin),
            tuple(replica for replica in origin if replica not in target),
        )


class ControllerContext:
    """The controller's tables. A dictionary with None values is an insertion-ordered set.

    epoch, epoch_zk_version: the controller epoch that this controller won, and the version of /controller_epoch at that
    time; both 0 before it has won, so that its writes are fenced.
    live_brokers: broker id -> broker epoch, for all brokers in /brokers/ids, including those that are shutting down.
    shutting_down: the brokers that requested a controlled shutdown.
    on_offline_directories: broker id -> its partitions in failed log directories.
    topics: topic -> topic id.
    assignments: topic -> partition -> replicas.
    leadership: topic-partition -> the last state that this controller has read or written.
    """

    def __init__(self) -> None:
        self.epoch = 0
        self.epoch_zk_version = 0
        self.reset()

    def reset(self) -> None:
        """Clear all state (resetContext)."""
        self.epoch, self.epoch_zk_version = 0, 0
        self.live_brokers: dict[int, int] = {}
        self.shutting_down: dict[int, None] = {}
        self.on_offline_directories: dict[int, dict[TopicPartition, None]] = {}
        self.topics: dict[str, str] = {}
        self.assignments: dict[str, dict[int, ReplicaAssignment]] = {}
        self.leadership: dict[TopicPartition, LeaderAndIsr] = {}
        self.partition_states: dict[TopicPartition, str] = {}
        self.replica_states: dict[Replica, str] = {}
        self.being_reassigned: dict[TopicPartition, None] = {}
        self.topics_to_be_deleted: dict[str, None] = {}
        self.topics_with_deletion_started: dict[str, None] = {}
        self.topics_ineligible_for_deletion: dict[str, None] = {}

    # --- brokers -----------------------------------------------------------------------------------------------------

    def is_live(self, broker_id: int) -> bool:
        """Whether the broker is registered and is not shutting down."""
        return broker_id in self.live_brokers and broker_id not in self.shutting_down

    def is_online(self, broker_id: int, partition: TopicPartition) -> bool:
        """Whether the broker is live and its replica is not in a failed log directory (isReplicaOnline)."""
        return (
            broker_id in self.live_brokers
            and broker_id not in self.shutting_down
            and partition not in self.on_offline_directories.get(broker_id, ())
        )

    def live_or_shutting_down(self) -> list[int]:
        """Every registered broker, sorted."""
        return sorted(self.live_brokers)

    # --- partitions and replicas -------------------------------------------------------------------------------------

    def partitions(self) -> Iterator[TopicPartition]:
        for topic, assignments in self.assignments.items():
            for partition in assignments:
                yield topic, partition

    def partitions_of(self, topics: Iterable[str]) -> list[TopicPartition]:
        return [(topic, partition) for topic in topics for partition in self.assignments.get(topic, ())]

    def assignment(self, partition: TopicPartition) -> ReplicaAssignment:
        """Return the partition's replicas; empty for an unknown partition."""
        return self.assignments.get(partition[0], {}).get(partition[1]) or ReplicaAssignment(())

    def assign(self, partition: TopicPartition, assignment: ReplicaAssignment) -> None:
        self.assignments.setdefault(partition[0], {})[partition[1]] = assignment

    def replicas_of(self, partitions: Iterable[TopicPartition]) -> list[Replica]:
        return [(partition, broker) for partition in partitions for broker in self.assignment(partition).replicas]

    def replicas_on(self, broker_ids: Collection[int]) -> list[Replica]:
        return [
            (partition, broker)
            for broker in sorted(broker_ids)
            for partition in self.partitions()
            if broker in self.assignment(partition).replicas
        ]

    def partitions_on(self, broker_id: int) -> list[TopicPartition]:
        """The partitions with a replica on the broker."""
        return [partition for partition in self.partitions() if broker_id in self.assignment(partition).replicas]

    def has_offline_leader(self, partition: TopicPartition) -> bool:
        """Whether the partition's leader is offline, unless the topic is being deleted."""
        state = self.leadership.get(partition)
        is_offline = state is not None and not self.is_online(state.leader, partition)
        return is_offline and partition[0] not in self.topics_to_be_deleted

    def remove_topic(self, topic: str) -> None:
        """Drop all state of a deleted topic."""
        for partition in self.partitions_of((topic,)):
            for broker in self.assignment(partition).replicas:
                self.replica_states.pop((partition, broker), None)
            self.partition_states.pop(partition, None)
            self.leadership.pop(partition, None)
            self.being_reassigned.pop(partition, None)
        self.topics.pop(topic, None)
        self.assignments.pop(topic, None)
        self.topics_to_be_deleted.pop(topic, None)
        self.topics_with_deletion_started.pop(topic, None)
        self.topics_ineligible_for_deletion.pop(topic, None)

    def replicas_of_topic_in(self, topic: str, state: str) -> list[Replica]:
        """The topic's replicas that are in that state."""
        replicas = self.replicas_of(self.partitions_of((topic,)))
        return [replica for replica in replicas if self.replica_states.get(replica) == state]

    def lacks_live_leader(self, state: LeaderAndIsr | None) -> bool:
        """Whether the partition has no live leader."""
        return state is None or state.leader == NO_LEADER or not self.is_live(state.leader)


def context_rows(context: ControllerContext) -> dict[str, Any]:
    """Return the rows of `derived-state`. Any entry for a broker or topic makes a row, so that leftovers show."""
    brokers = (*context.live_brokers, *context.shutting_down, *context.on_offline_directories)
    rows: dict[str, Any] = {f"broker/{broker_id}": context.live_brokers.get(broker_id, -1) for broker_id in brokers}
    replicas = (replica[0] for replica, state in context.replica_states.items() if state != NON_EXISTENT_REPLICA)
    partitions = (*context.leadership, *context.partition_states, *context.being_reassigned, *replicas)
    topics = (
        *context.topics,
        *context.assignments,
        *(topic for topic, _ in partitions),
        *context.topics_with_deletion_started,
        *context.topics_ineligible_for_deletion,
    )
    rows.update((f"topic/{topic}", context.topics.get(topic, "")) for topic in dict.fromkeys(topics))
    for partition, state in context.leadership.items():
        name = f"{partition[0]}-{partition[1]}/{context.topics.get(partition[0])}"
        rows[f"replicas/{name}"] = [list(part) for part in context.assignment(partition)]
        rows[f"leadership/{name}"] = [state.leader, state.leader_epoch, state.partition_epoch, list(state.isr)]
    return rows


def encode_assignments(topic_id: str, assignments: dict[int, ReplicaAssignment]) -> TopicZnode:
    ordered = sorted(assignments.items())
    return TopicZnode(
        topic_id,
        tuple((partition, each.replicas) for partition, each in ordered),
        tuple((partition, each.adding) for partition, each in ordered if each.adding),
        tuple((partition, each.removing) for partition, each in ordered if each.removing),
    )


def decode_assignments(znode: TopicZnode) -> dict[int, ReplicaAssignment]:
    """Return the assignment of each partition."""
    adding, removing = dict(znode.adding), dict(znode.removing)
    return {
        partition: ReplicaAssignment(replicas, adding.get(partition, ()), removing.get(partition, ()))
        for partition, replicas in znode.replicas
    }


def topic_of(topic_id: str) -> str:
    """Return the name of a topic. In the model, a topic id begins with the name ("orders@1f3a")."""
    return topic_id.rpartition("@")[0]
