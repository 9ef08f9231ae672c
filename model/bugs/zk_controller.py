"""Known bugs of the ZooKeeper-mode controller (`fencepost.model.zk_controller`)."""

from fencepost.model.bugs.affected import Affected, Condition
from fencepost.model.bugs.registry import KnownBug, Stake
from fencepost.model.protocol import zookeeper as zk
from fencepost.model.protocol.zk_controller import TopicPartition
from fencepost.model.zk_controller import znodes
from fencepost.model.zk_controller.broker_events import BrokerEvents
from fencepost.model.zk_controller.context import ReplicaAssignment
from fencepost.model.zk_controller.controller import ZkController
from fencepost.model.zk_controller.controller_election import ControllerElection
from fencepost.model.zk_controller.controller_zk import ControllerZk
from fencepost.model.zk_controller.kafka_zk_client import ZkOutcome
from fencepost.model.zk_controller.reassignment import PartitionReassignment
from fencepost.model.zk_controller.registration import ADOPT, BrokerRegistrar
from fencepost.model.zk_controller.replica_states import ReplicaStateMachine
from fencepost.model.zk_controller.request_batch import ControllerBrokerRequestBatch
from fencepost.model.zk_controller.restarted_leaders import RestartedLeaders


class KeepsRestartedLeaders(RestartedLeaders):
    """A new controller takes each registered leader for the process that was elected."""

    def has_restarted(self, broker_id: int, partition: TopicPartition) -> bool:
        return False


class AdoptsWatchedEpoch(ZkController):
    """The controller watches /controller_epoch and adopts its value, instead of keeping the epoch that it won."""

    def register_handlers(self) -> None:
        super().register_handlers()
        self._client.change_handlers[znodes.CONTROLLER_EPOCH] = self._on_epoch_changed
        self._client.request_all([zk.GetDataOp(znodes.CONTROLLER_EPOCH)], self._adopt)

    def _on_epoch_changed(self, event: zk.WatchEvent) -> None:
        self._client.request_all([zk.GetDataOp(znodes.CONTROLLER_EPOCH)], self._adopt)

    def _adopt(self, outcomes: list[ZkOutcome]) -> None:
        if self.is_active and outcomes[0].result.error is None:
            self.parts.context.epoch = int(outcomes[0].result.value)


class WritesWithoutEpochCheck(ControllerZk):
    """Writes do not check the controller epoch, as before 2.1."""

    def must_check_controller_epoch(self) -> bool:
        return False


class SendsNoBrokerEpoch(ControllerBrokerRequestBatch):
    """Requests carry the unknown broker epoch, which every broker accepts."""

    def broker_epoch(self, broker_id: int) -> int:
        return -1


class ComparesBrokerIdsOnly(BrokerEvents):
    """The controller misses the restart of a broker that is back before its absence was noticed."""

    def has_bounced(self, broker_epoch: int, known_epoch: int) -> bool:
        return False


class AdoptsForeignRegistration(BrokerRegistrar):
    """A broker adopts an existing registration znode, whichever session owns it."""

    def action_for_existing(self, owner: int) -> str:
        return ADOPT


class ChangesIsrSilently(ReplicaStateMachine):
    """A replica is taken out of the ISR without a new leader epoch."""

    def must_raise_leader_epoch(self) -> bool:
        return False


class WatchesOnlyOnce(ZkController):
    """Watch handlers are registered only at the first election of the process."""

    def must_register_handlers(self) -> bool:
        return self.failovers <= 1


class MistakesOwnUpdate(ControllerZk):
    """BADVERSION is always treated as another writer's update, as in 3.9."""

    def must_recognise_own_update(self) -> bool:
        return False


class MistakesOwnCreation(ControllerZk):
    """NODEEXISTS is always treated as another writer's znode, as in 3.9."""

    def must_recognise_own_creation(self) -> bool:
        return False


class LeavesPartitionLeaderless(PartitionReassignment):
    """A changed reassignment stops the leader without electing another, even if it has the last copy."""

    def replace_stopped_leader(self, partition: TopicPartition) -> None:
        pass

    def leaves_no_copy(self, partition: TopicPartition, wanted: ReplicaAssignment) -> bool:
        return False


class TrustsLeftOverZnode(ControllerElection):
    """A broker is active whenever /controller has its id, whichever session has won, as in 3.9."""

    def is_left_over(self, znode: znodes.ControllerZnode) -> bool:
        return False


BUGS: tuple[KnownBug, ...] = (
    KnownBug(
        "KAFKA-1096",
        "zk",
        "A deposed controller adopts its successor's epoch from a watch. Brokers then cannot fence the requests that "
        "it still sends.",
        "commit 62f208704fe",
        ("SingleControllerPerEpoch", "StrongIsr"),
        (AdoptsWatchedEpoch,),
        releases=Affected(fixed=("0.8.2.0",)),
    ),
    KnownBug(
        "KAFKA-6082",
        "zk",
        "A deposed controller keeps writing to ZooKeeper. Its writes of partitions and topics are not conditional on "
        "the controller epoch.",
        "commit 297fb396a00; KafkaZkClient.wrapRequestWithControllerEpochCheck",
        ("ZkWriteFencing", "EventuallyMetadataConverges"),
        (WritesWithoutEpochCheck,),
        releases=Affected(fixed=("2.1.0",)),
    ),
    KnownBug(
        "KIP-380-A",
        "zk",
        "Controller requests carry no broker epoch. A restarted broker obeys a request for its previous incarnation: "
        "it leads, or stops, a replica that has lost the end of its log.",
        "KAFKA-7235; commit 2155c6d54b0; KafkaApis.isBrokerEpochStale",
        ("EpochFencing", "IsrEventuallyConverges"),
        (SendsNoBrokerEpoch,),
        releases=Affected(fixed=("2.2.0",)),
    ),
    KnownBug(
        "KIP-380-B",
        "zk",
        "The controller misses a quick restart of a broker. The broker stays in the ISR although it has lost the end "
        "of its log, and receives no state from the controller.",
        "KAFKA-7235; KafkaController.processBrokerChange",
        ("NoAckedRecordLost", "IsrEventuallyConverges", "EventuallyMetadataConverges"),
        (ComparesBrokerIdsOnly,),
        releases=Affected(first="0.8", fixed=("2.2.0",)),
        condition=Condition.UNSYNCED_REPLICAS,
        harm="a broker that restarts quickly stays in the ISR without its last records",
    ),
    KnownBug(
        "KAFKA-7165",
        "zk",
        "A re-registering broker adopts the znode of its old session. Its registration disappears when that session "
        "expires.",
        "commits eb3335ef592, 1daf6ac5106, f3f8fa5c8c1; CheckedEphemeral",
        ("LiveBrokerEventuallyRegistered", "RegisteredImpliesOwnedByLiveSession"),
        (AdoptsForeignRegistration,),
        releases=Affected(fixed=("2.2.0",), note="KAFKA-992 and KAFKA-1387 were earlier forms of it."),
    ),
    KnownBug(
        "KAFKA-2729",
        "zk",
        "The controller changes an ISR without raising the leader epoch. The leader ignores the update, and all its "
        "own ISR changes fail because its cached znode version is stale.",
        "Partition.scala of 1.0, lines 598-607",
        ("IsrEventuallyConverges", "EventuallyWriteAcked"),
        (ChangesIsrSilently,),
        releases=Affected(
            first="1.0",
            fixed=("1.1.0",),
            note='Seen in 1.0, whose leader then logs "Cached zkVersion not equal to that in zookeeper, skip '
            'updating ISR".',
        ),
        condition=Condition.REPLICAS,
    ),
    KnownBug(
        "KAFKA-928",
        "zk",
        "A re-elected controller does not register its watches again. It misses new topics and brokers until its "
        "process restarts.",
        "commit 658427638f1",
        ("EventuallyMetadataConverges", "IsrEventuallyConverges"),
        (WatchesOnlyOnce,),
        releases=Affected(fixed=("0.8.0",)),
    ),
    KnownBug(
        "ZK-LOST-ALTER-PARTITION",
        "zk",
        "A lost ZooKeeper response leaves an ISR change pending. The controller retries its write, which fails on the "
        "version that the first attempt wrote. The leader's change stays pending until the next leader epoch.",
        "KafkaZkClient.retryRequestsUntilConnected and updateLeaderAndIsr of 3.9, from reading the source",
        ("IsrEventuallyConverges",),
        (MistakesOwnUpdate,),
        also=("EventuallyMetadataConverges", "MetadataMatchesRecords"),
        releases=Affected(first="2.7", seen=("3.9.1",)),
        condition=Condition.REPLICAS,
        harm="a lost answer of ZooKeeper blocks changes of an ISR",
        workaround="elect another leader",
        stake=Stake.SERVICE,
    ),
    KnownBug(
        "ZK-LOST-NEW-PARTITION",
        "zk",
        "A lost ZooKeeper response leaves a new partition without a leader. The controller retries the creation of the "
        "state znode and gets NODEEXISTS. Only the next controller failover repairs this.",
        "PartitionStateMachine.initializeLeaderAndIsrForPartitions of 3.9, from reading the source",
        ("LeaderBoundedTime", "EventuallyMetadataConverges", "IsrEventuallyConverges"),
        (MistakesOwnCreation,),
        also=("MetadataMatchesRecords", "NamedStateExists"),
        releases=Affected(first="1.1", seen=("3.9.1",)),
        harm="a lost answer of ZooKeeper leaves a new partition without a leader",
        workaround="restart the controller",
        stake=Stake.SERVICE,
    ),
    KnownBug(
        "ZK-REASSIGNMENT-CHANGED",
        "zk",
        "Changing a reassignment in progress can leave a partition leaderless. The controller stops a leader that only "
        "the old reassignment added. It elects the next one when the new replicas are in the ISR, which needs a "
        "leader. If the stopped replica was the only ISR member, it is deleted with its acknowledged records.",
        "KAFKA-14808; KafkaController.updateCurrentReassignment and onPartitionReassignment of 3.9",
        ("LeaderBoundedTime", "IsrEventuallyConverges"),
        (LeavesPartitionLeaderless,),
        also=("EventuallyReadable", "EventuallyWriteAcked", "LeaderCandidateCompleteness", "LeaderCompleteness"),
        releases=Affected(first="2.4", seen=("3.9.1",), ticket="KAFKA-14808"),
        harm="changing a running reassignment can leave a partition without a leader",
        workaround="cancel a reassignment before you change it",
        stake=Stake.SERVICE,
        trigger="A leader that a reassignment was adding loses its role, and is dropped from the replicas. It concerns "
        "that partition until it has a leader, and that replica's deleted log if it was the only ISR member.",
    ),
    KnownBug(
        "ZK-UNSEEN-RESTART",
        "zk",
        "A leader loses records in a power loss, and resumes its epoch. It has registered again before a new "
        "controller reads the brokers, so nobody notices. Its followers can keep other records at the same offsets.",
        "KafkaController.initializeControllerContext and PartitionStateMachine.initializePartitionState of 3.9",
        ("NoEpochResumedWithLoss",),
        (KeepsRestartedLeaders,),
        releases=Affected(first="2.2", seen=("3.9.1",), caveat="in virtual time only", read=("3.9",)),
        condition=Condition.UNSYNCED_REPLICAS,
        harm="after a leader's power loss during a controller failover, records are lost and replicas can differ",
        stake=Stake.RECORDS,
        trigger="A leader loses records, registers again before a new controller has begun, and resumes its epoch. It "
        "concerns those records.",
    ),
    KnownBug(
        "ZK-EMPTY-CONTROLLER",
        "zk",
        "A controller that has resigned is active again, with an empty context. ZooKeeper's leader reported its "
        "session as expired, and failed before it committed the close, so /controller still names the broker. Until "
        "the old session ends, it refuses valid reassignments.",
        "KafkaController.maybeResign, elect and isActive of 3.9",
        ("NoFalseRefusal",),
        (TrustsLeftOverZnode,),
        releases=Affected(first="0.8", seen=("3.9.1",), caveat="syncLimit was longer than the session"),
        harm="after a ZooKeeper failover, a controller can briefly refuse valid requests",
        workaround="retry after a session timeout",
    ),
)
