"""Known bugs of ZooKeeper-mode brokers: missing checks of controller requests.

A deposed controller may be elected again, and its new connections then overtake its old requests. Kafka does not notice
that, so the ZOMBIE-CTRL bugs also remove the model's check for late requests.
"""

from fencepost.model.broker.partition import Partition
from fencepost.model.broker.transactions.coordinator import TransactionCoordinator
from fencepost.model.bugs.affected import Affected, Condition
from fencepost.model.bugs.registry import KnownBug, Origin, Stake
from fencepost.model.kernel.connection import Reply
from fencepost.model.kernel.patches import changes_state
from fencepost.model.metadata.image import PartitionRegistration
from fencepost.model.protocol.zk_controller import UpdateMetadataRequest
from fencepost.model.zk_broker.change_notifications import ChangeNotifications
from fencepost.model.zk_broker.control_requests import ControlRequests
from fencepost.model.zk_controller.kafka_zk_client import ZkOutcome


class ObeysLateRequests(ControlRequests):
    """Requests are obeyed even if newer ones of their controller have arrived, as in 3.9."""

    def is_late(self, reply: Reply) -> bool:
        super().is_late(reply)  # notes the connection
        return False

    def must_forget_other_topics(self, request: UpdateMetadataRequest, reply: Reply) -> bool:
        """Kafka's request has no list of topics, so its late copy removes no newer topic."""
        return not super().is_late(reply) and super().must_forget_other_topics(request, reply)


class ObeysZombieLeaderAndIsr(ObeysLateRequests):
    """LeaderAndIsr of any controller is obeyed."""

    def is_stale_leader_and_isr(self, controller_epoch: int) -> bool:
        return False


class ObeysZombieUpdateMetadata(ObeysLateRequests):
    """UpdateMetadata of any controller is obeyed."""

    def is_stale_update_metadata(self, controller_epoch: int) -> bool:
        return False


class ObeysZombieStopReplica(ObeysLateRequests):
    """StopReplica of any controller is obeyed."""

    def is_stale_stop_replica(self, controller_epoch: int) -> bool:
        return False


class IgnoresBrokerEpoch(ControlRequests):
    """Requests are obeyed even if they were meant for a previous incarnation of the broker."""

    def is_stale_broker_epoch(self, broker_epoch: int) -> bool:
        return False


class KnowsNoControllerAtFirst(ControlRequests):
    """A freshly started broker knows no controller epoch, and obeys the first controller that reaches it."""

    def first_controller_epoch(self, written: int) -> int:
        return 0


class KeepsDeletedTopics(ControlRequests):
    """Every UpdateMetadata of a ZooKeeper-mode controller counts as a list of changes, even its first."""

    def must_forget_other_topics(self, request: UpdateMetadataRequest, reply: Reply) -> bool:
        return request.is_kraft_controller and super().must_forget_other_topics(request, reply)


class KeepsRemovedLeader(ControlRequests):
    """Only a StopReplica ends the role of a replica that a reassignment has removed."""

    def must_stop_removed_leader(self) -> bool:
        return False


class KeepsStrayLogs(ControlRequests):
    """A log with another topic id is never replaced."""

    def may_replace_other_topic(self, topic_id: str) -> bool:
        return False


class TakesAnyLeaderEpoch(ControlRequests):
    """LeaderAndIsr is applied with any leader epoch; only the controller epoch is checked."""

    def is_stale_leader_epoch(self, leader_epoch: int, local_epoch: int) -> bool:
        return False


class GoesBackInEpochs(Partition):
    """A partition accepts epochs that are not newer than its own."""

    def become_leader(self, state: PartitionRegistration) -> None:
        self._forget_epochs(state)
        super().become_leader(state)

    @changes_state
    def become_follower(self, state: PartitionRegistration) -> bool:
        self._forget_epochs(state)
        return super().become_follower(state)

    def _forget_epochs(self, state: PartitionRegistration) -> None:
        if state.leader_epoch <= self.leader_epoch:
            self.leader_epoch, self.partition_epoch = state.leader_epoch - 1, state.partition_epoch - 1


_ZOMBIE = "ReplicaManager.becomeLeaderOrFollower, maybeUpdateMetadataCache, stopReplicas of 3.9"


class SkipsUnknownPartitions(TransactionCoordinator):
    """Every partition that the metadata lacks counts as deleted, as in 3.9."""

    def is_deleted(self, topic: str) -> bool:
        return True


class TakesMissingSettingsForEmpty(ChangeNotifications):
    """A topic whose settings have no znode has the defaults."""

    def must_read_again(self, outcomes: list[ZkOutcome]) -> bool:
        return False


BUGS: tuple[KnownBug, ...] = (
    KnownBug(
        "ZOMBIE-CTRL",
        "zk",
        "A broker obeys every request from a deposed controller.",
        _ZOMBIE,
        ("EpochFencing",),
        (ObeysZombieLeaderAndIsr, ObeysZombieUpdateMetadata, ObeysZombieStopReplica),
        releases=Affected(note="3.9 checks the controller epoch in all three requests."),
    ),
    KnownBug(
        "ZOMBIE-CTRL-LEADER-AND-ISR",
        "zk",
        "A broker obeys LeaderAndIsr from a deposed controller. The check of leader epochs hides most of the effect.",
        _ZOMBIE,
        ("EpochFencing",),
        (ObeysZombieLeaderAndIsr,),
        releases=Affected(note="3.9 checks the controller epoch in all three requests."),
    ),
    KnownBug(
        "ZOMBIE-CTRL-UPDATE-METADATA",
        "zk",
        "A broker accepts UpdateMetadata from a deposed controller.",
        _ZOMBIE,
        ("EpochFencing", "EventuallyMetadataConverges"),
        (ObeysZombieUpdateMetadata,),
        releases=Affected(note="3.9 checks the controller epoch in all three requests."),
    ),
    KnownBug(
        "ZOMBIE-CTRL-STOP-REPLICA",
        "zk",
        "A broker obeys StopReplica from a deposed controller. It deletes replicas, even those of a topic that was "
        "re-created with the same name.",
        _ZOMBIE,
        ("EpochFencing", "NoAckedRecordLost"),
        (ObeysZombieStopReplica,),
        releases=Affected(note="3.9 checks the controller epoch in all three requests."),
    ),
    KnownBug(
        "KIP-380-A-BROKER",
        "zk",
        "A broker does not check the broker epoch of controller requests. It obeys a request for its previous "
        "incarnation, and leads a replica that has lost the end of its log.",
        "KAFKA-7235; commit 2155c6d54b0; KafkaApis.isBrokerEpochStale",
        ("EpochFencing",),
        (IgnoresBrokerEpoch,),
        releases=Affected(fixed=("2.2.0",)),
    ),
    KnownBug(
        "LATE-CONTROL-REQUEST",
        "zk",
        "A broker obeys a delayed copy of a retried controller request. It goes back to old metadata, starts a replica "
        "of a deleted topic, or deletes its replica of a re-created topic.",
        "RequestSendThread, KafkaApis.handleUpdateMetadataRequest and handleStopReplicaRequest of 3.9, from reading "
        "the source",
        ("EventuallyMetadataConverges", "LeaderEpochMonotone", "NoAckedRecordLost"),
        (ObeysLateRequests,),
        also=("MetadataMatchesRecords", "EpochFencing"),
        releases=Affected(
            first="0.8",
            seen=("3.9.1",),
            note="Real brokers showed old metadata; only the model shows the other two forms.",
        ),
        harm="a late controller request gives a broker old metadata",
    ),
    KnownBug(
        "ZK-STARTED-BROKER",
        "zk",
        "A freshly started broker obeys a deposed controller. It leads again without the records that it lost in a "
        "power loss. A follower that also missed the new controller truncates its log to match.",
        "ReplicaManager.controllerEpoch of 3.9, from reading the source",
        ("CommittedOffsetReadable", "NoAckedRecordLost", "LeaderCompleteness"),
        (KnowsNoControllerAtFirst,),
        releases=Affected(first="0.8", read=("3.9",)),
        condition=Condition.UNSYNCED_REPLICAS,
        harm="a broker that obeys a deposed controller after a power loss loses records",
        stake=Stake.RECORDS,
        found_by=Origin.CAMPAIGN,
    ),
    KnownBug(
        "ZK-MISSED-DELETION",
        "zk",
        "A broker without a ZooKeeper session misses the deletion of a topic of which it has no replica. It lists that "
        "topic until it restarts.",
        "KafkaController.onBrokerStartup and ZkMetadataCache.updateMetadata of 3.9",
        ("MetadataMatchesRecords",),
        (KeepsDeletedTopics,),
        releases=Affected(first="0.8", seen=("3.9.1",)),
        harm="a broker that lost its session can list a deleted topic until it restarts",
        workaround="restart the broker",
        found_by=Origin.CAMPAIGN,
    ),
    KnownBug(
        "ZK-MISSED-REMOVAL",
        "zk",
        "A reassignment removes a group's coordinator, and the StopReplica is lost in a controller failover. The "
        "broker keeps answering its members' heartbeats, while the new coordinator assigns their partitions again.",
        "KafkaController.onPartitionReassignment, stopRemovedReplicasOfReassignedPartition of 3.9",
        ("GroupEventuallyConverges",),
        (KeepsRemovedLeader,),
        releases=Affected(first="3.9", read=("3.9",)),
        harm="two members of a group can own a partition until the old one commits",
        workaround="restart the removed broker",
        stake=Stake.DELIVERY,
    ),
    KnownBug(
        "ZK-SKIPPED-MARKER",
        "zk",
        "A restarted coordinator completes a transaction without its markers. A new controller makes it a leader "
        "before it has sent any partition's metadata, so the coordinator takes the partitions for deleted.",
        "KafkaController.onControllerFailover and TransactionMarkerChannelManager.addTxnMarkersToBrokerQueue of 3.9",
        ("DecisionIsFinal",),
        (SkipsUnknownPartitions,),
        also=("MarkerEndsItsOwnTxn", "NoHangingTransaction", "TxnAtomicity"),
        workload="transactions",
        releases=Affected(first="0.11", seen=("3.9.1",), caveat="UpdateMetadata was delayed by 2 s"),
        harm="a restarted coordinator can leave a committed transaction hanging",
        stake=Stake.SERVICE,
        trigger="After its own restart and a controller failover, a coordinator completes an earlier decision without "
        "a marker. It concerns what that producer has open there until its next marker.",
        feature="transactions",
    ),
    KnownBug(
        "ZK-STRAY-TOPIC",
        "zk",
        "A broker keeps a log that was moved away while it was down. It then refuses a new topic of that name, even as "
        "its leader.",
        "ReplicaManager.becomeLeaderOrFollower of 3.9",
        ("LeaderBoundedTime", "EventuallyReadable"),
        (KeepsStrayLogs,),
        also=("NamedStateExists", "IsrEventuallyConverges"),
        releases=Affected(first="2.8", seen=("3.9.1",)),
        condition=Condition.REPLICAS,
        harm="a log that was moved off a stopped broker blocks a new topic of its name",
        workaround="do not reuse the name",
        stake=Stake.SERVICE,
        found_by=Origin.CAMPAIGN,
    ),
    KnownBug(
        "KAFKA-1188",
        "zk",
        "A broker accepts LeaderAndIsr with an old leader epoch. After a failover the new controller resends the state "
        "that it read earlier, and a broker with a newer leader epoch goes back.",
        "commit 3d830c9ef1a",
        ("LeaderEpochMonotone", "AtMostOneLeaderPerLeaderEpoch", "StrongIsr"),
        (TakesAnyLeaderEpoch, GoesBackInEpochs),
        also=("ReplicationQuorumSuperset",),
        releases=Affected(fixed=("0.8.2.0",)),
    ),
    KnownBug(
        "ZK-NEW-TOPIC-SETTINGS",
        "zk",
        "A broker never gets a new topic's settings. It reads them from a ZooKeeper server that lags, and no "
        "notification follows a creation.",
        "the model of LogManager.fetchLogConfig",
        ("MetadataMatchesRecords",),
        (TakesMissingSettingsForEmpty,),
        releases=Affected(first="0.8"),
        condition=Condition.ENSEMBLE,
        harm="a broker uses its defaults for a new topic, such as a shorter retention",
        workaround="change a setting of the topic once more",
        stake=Stake.RECORDS,
    ),
    KnownBug(
        "ZK-UNANNOUNCED-ACL",
        "zk",
        "An acknowledged ACL never reaches the other brokers. Its first attempt has died between the write and the "
        "notification. The retry finds the ACL in ZooKeeper, and notifies nobody.",
        "AclAuthorizer.updateResourceAcls in 3.9; no pull request found, JIRA was not searched",
        (),
        (),
        releases=Affected(first="0.9", seen=("3.9.1",), caveat="only in virtual time; no command repeats it"),
        condition=Condition.ACLS,
        harm="a broker does not enforce an acknowledged ACL that was retried after a crash",
        workaround="change another ACL of that resource, or restart the brokers",
        stake=Stake.METADATA,
    ),
    KnownBug(
        "ZK-KEPT-ROLE",
        "zk",
        "A broker keeps its old role if the new leader is not in its metadata cache.",
        "ReplicaManager.makeFollowers",
        (),
        (),
        releases=Affected(first="0.8", read=("3.9",)),
        condition=Condition.REPLICAS,
        harm="a deposed leader goes on leading",
    ),
)
