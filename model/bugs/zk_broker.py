"""Known bugs of ZooKeeper mode's brokers, each over a guard of what a controller tells them.

A controller that has been replaced has often closed its connections too, and Kafka obeys what arrives over these: so do
the brokers with a bug that is about such controllers.
"""

from fencepost.model.broker.partition import Partition
from fencepost.model.bugs.registry import KnownBug
from fencepost.model.kernel.connection import Reply
from fencepost.model.metadata.image import PartitionRegistration
from fencepost.model.zk_broker.control_requests import ControlRequests


class ObeysWhatWasGivenUp(ControlRequests):
    """Requests are obeyed whenever they arrive."""

    def is_abandoned(self, reply: Reply) -> bool:
        """Never looked at, as in 3.9."""
        return False


class ObeysZombieLeaderAndIsr(ObeysWhatWasGivenUp):
    """LeaderAndIsr of any controller is obeyed."""

    def is_stale_leader_and_isr(self, controller_epoch: int) -> bool:
        """Never."""
        return False


class ObeysZombieUpdateMetadata(ObeysWhatWasGivenUp):
    """UpdateMetadata of any controller is obeyed."""

    def is_stale_update_metadata(self, controller_epoch: int) -> bool:
        """Never."""
        return False


class ObeysZombieStopReplica(ObeysWhatWasGivenUp):
    """StopReplica of any controller is obeyed."""

    def is_stale_stop_replica(self, controller_epoch: int) -> bool:
        """Never."""
        return False


class ObeysWhatWasMeantForPredecessor(ControlRequests):
    """Requests are obeyed whichever incarnation of the broker they were meant for."""

    def is_stale_broker_epoch(self, broker_epoch: int) -> bool:
        """Never."""
        return False


class KnowsNoControllerAtFirst(ControlRequests):
    """A process that has just started obeys whoever comes first."""

    def first_controller_epoch(self, written: int) -> int:
        """None."""
        return 0


class TakesAnyLeaderEpoch(ControlRequests):
    """A role is taken whatever its leader epoch; the controller epoch is all that counts."""

    def is_stale_leader_epoch(self, leader_epoch: int, local_epoch: int) -> bool:
        """Never."""
        return False


class GoesBackInEpochs(Partition):
    """A partition takes the epochs that it is told."""

    def become_leader(self, state: PartitionRegistration) -> None:
        """Whatever the own epochs are."""
        self._forget_epochs(state)
        super().become_leader(state)

    def become_follower(self, state: PartitionRegistration) -> bool:
        """Whatever the own epochs are."""
        self._forget_epochs(state)
        return super().become_follower(state)

    def _forget_epochs(self, state: PartitionRegistration) -> None:
        if state.leader_epoch <= self.leader_epoch:
            self.leader_epoch, self.partition_epoch = state.leader_epoch - 1, state.partition_epoch - 1


_ZOMBIE = "ReplicaManager.becomeLeaderOrFollower, maybeUpdateMetadataCache, stopReplicas of 3.9"

BUGS: tuple[KnownBug, ...] = (
    KnownBug(
        "ZOMBIE-CTRL", "zk",
        "A broker obeys whatever a controller sends that has been replaced.",
        _ZOMBIE, ("EpochFencing",),
        (ObeysZombieLeaderAndIsr, ObeysZombieUpdateMetadata, ObeysZombieStopReplica)),
    KnownBug(
        "ZOMBIE-CTRL-LEADER-AND-ISR", "zk",
        "A broker obeys the LeaderAndIsr of a controller that has been replaced; the leader epochs mask most of it.",
        _ZOMBIE, ("EpochFencing",), (ObeysZombieLeaderAndIsr,)),
    KnownBug(
        "ZOMBIE-CTRL-UPDATE-METADATA", "zk",
        "A broker takes over the metadata of a controller that has been replaced.",
        _ZOMBIE, ("EpochFencing", "EventuallyMetadataConverges"), (ObeysZombieUpdateMetadata,)),
    KnownBug(
        "ZOMBIE-CTRL-STOP-REPLICA", "zk",
        "A broker deletes replicas on the word of a controller that has been replaced, also those of a topic that was "
        "created anew under the same name.",
        _ZOMBIE, ("EpochFencing", "NoAckedRecordLost"), (ObeysZombieStopReplica,)),
    KnownBug(
        "KIP-380-A-BROKER", "zk",
        "A broker obeys what was meant for its previous incarnation: it leads a replica whose log has lost its tail.",
        "KAFKA-7235; commit 2155c6d54b0; KafkaApis.isBrokerEpochStale", ("EpochFencing",),
        (ObeysWhatWasMeantForPredecessor,)),
    KnownBug(
        "LATE-CONTROL-REQUEST", "zk",
        "The controller sends a request again after a time-out; the first copy arrives late. The broker goes back to "
        "the metadata of then, takes up a replica of a topic that was deleted, or deletes its replica of one that was "
        "created anew under the same name.",
        "RequestSendThread, KafkaApis.handleUpdateMetadataRequest and handleStopReplicaRequest of 3.9, by reading",
        ("EventuallyMetadataConverges", "LeaderEpochMonotone", "NoAckedRecordLost"), (ObeysWhatWasGivenUp,)),
    KnownBug(
        "ZK-STARTED-BROKER", "zk",
        "A broker that has just started obeys a controller that has been replaced: it leads again without what it lost "
        "with its power, and a follower that has not heard of the new controller either cuts its log to that.",
        "ReplicaManager.controllerEpoch of 3.9, by reading",
        ("CommittedOffsetReadable", "NoAckedRecordLost", "LeaderCompleteness"), (KnowsNoControllerAtFirst,)),
    KnownBug(
        "KAFKA-1188", "zk",
        "After a fail-over the new controller repeats what it has read earlier; a broker that has gone on to a newer "
        "leader epoch goes back.",
        "commit 3d830c9ef1a",
        ("LeaderEpochMonotone", "AtMostOneLeaderPerLeaderEpoch", "StrongIsr"), (TakesAnyLeaderEpoch, GoesBackInEpochs),
        also=("ReplicationQuorumSuperset",)),
)
