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
        "A broker obeys every request from a deposed controller.",
        _ZOMBIE,
        ("EpochFencing",), (ObeysZombieLeaderAndIsr, ObeysZombieUpdateMetadata, ObeysZombieStopReplica),
    ),
    KnownBug(
        "ZOMBIE-CTRL-LEADER-AND-ISR", "zk",
        "A broker obeys LeaderAndIsr from a deposed controller. The check of leader epochs hides most of the effect.",
        _ZOMBIE,
        ("EpochFencing",), (ObeysZombieLeaderAndIsr,),
    ),
    KnownBug(
        "ZOMBIE-CTRL-UPDATE-METADATA", "zk",
        "A broker accepts UpdateMetadata from a deposed controller.",
        _ZOMBIE,
        ("EpochFencing", "EventuallyMetadataConverges"), (ObeysZombieUpdateMetadata,),
    ),
    KnownBug(
        "ZOMBIE-CTRL-STOP-REPLICA", "zk",
        "A broker obeys StopReplica from a deposed controller. It deletes replicas, even those of a topic that was "
        "re-created with the same name.",
        _ZOMBIE,
        ("EpochFencing", "NoAckedRecordLost"), (ObeysZombieStopReplica,),
    ),
    KnownBug(
        "KIP-380-A-BROKER", "zk",
        "A broker does not check the broker epoch of controller requests. It obeys a request for its previous "
        "incarnation, and leads a replica that has lost the end of its log.",
        "KAFKA-7235; commit 2155c6d54b0; KafkaApis.isBrokerEpochStale",
        ("EpochFencing",), (ObeysWhatWasMeantForPredecessor,),
    ),
    KnownBug(
        "LATE-CONTROL-REQUEST", "zk",
        "A broker obeys a delayed copy of a retried controller request. It goes back to old metadata, starts a replica "
        "of a deleted topic, or deletes its replica of a re-created topic.",
        "RequestSendThread, KafkaApis.handleUpdateMetadataRequest and handleStopReplicaRequest of 3.9, from reading "
        "the source",
        ("EventuallyMetadataConverges", "LeaderEpochMonotone", "NoAckedRecordLost"), (ObeysWhatWasGivenUp,),
    ),
    KnownBug(
        "ZK-STARTED-BROKER", "zk",
        "A freshly started broker obeys a deposed controller. It leads again without the records that it lost in a "
        "power loss. A follower that also missed the new controller truncates its log to match.",
        "ReplicaManager.controllerEpoch of 3.9, from reading the source",
        ("CommittedOffsetReadable", "NoAckedRecordLost", "LeaderCompleteness"), (KnowsNoControllerAtFirst,),
    ),
    KnownBug(
        "KAFKA-1188", "zk",
        "A broker accepts LeaderAndIsr with an old leader epoch. After a failover the new controller resends the state "
        "that it read earlier, and a broker with a newer leader epoch goes back.",
        "commit 3d830c9ef1a",
        ("LeaderEpochMonotone", "AtMostOneLeaderPerLeaderEpoch", "StrongIsr"), (TakesAnyLeaderEpoch, GoesBackInEpochs),
        also=("ReplicationQuorumSuperset",),
    ),
)
