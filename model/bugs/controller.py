"""Known bugs of the KRaft controller (`fencepost.model.controller`)."""

from typing import Any

from fencepost.model.bugs.affected import Affected, Condition
from fencepost.model.bugs.registry import KnownBug, Origin, Stake
from fencepost.model.controller.cluster_control import ClusterControl
from fencepost.model.controller.heartbeat_manager import HeartbeatState
from fencepost.model.controller.late_requests import LateRequests
from fencepost.model.controller.partition_change import PartitionChangeBuilder
from fencepost.model.controller.quorum_controller import QuorumController
from fencepost.model.controller.replication_control import ReplicationControl
from fencepost.model.controller.result import Result
from fencepost.model.kernel.connection import Reply
from fencepost.model.metadata.image import BrokerRegistration, PartitionRegistration
from fencepost.model.protocol import errors
from fencepost.model.protocol.controller import (
    AlterPartitionRequest,
    BrokerHeartbeatRequest,
    BrokerRegistrationRequest,
)


class KeepsNewIncarnationInIsr(ClusterControl):
    """A broker that re-registers before it is fenced keeps its ISRs and leaderships, as before 4.0-IV0."""

    def must_leave_isrs(self, request: BrokerRegistrationRequest, existing: BrokerRegistration) -> bool:
        return False


class IgnoresBrokerEpochsInIsr(ReplicationControl):
    """The broker epochs in a proposed ISR are ignored, as before NewIsrWithEpochs."""

    def is_other_incarnation(self, broker_epoch: int, registration: BrokerRegistration) -> bool:
        return False


class AcceptsFencedMembers(ReplicationControl):
    """A proposed ISR may contain fenced or stopping brokers, as before INELIGIBLE_REPLICA."""

    def is_fenced_or_shutting_down(self, registration: BrokerRegistration) -> bool:
        return False


class FencesNewerLeader(ReplicationControl):
    """A deposed controller treats a leader's newer epochs as stale ones."""

    def error_for_epochs_ahead(self, request: AlterPartitionRequest, partition: PartitionRegistration) -> str | None:
        if request.leader_epoch > partition.leader_epoch:
            return errors.FENCED_LEADER_EPOCH
        if request.partition_epoch > partition.partition_epoch:
            return errors.INVALID_UPDATE_VERSION
        return None


class RaisesEpochOfSameIncarnation(ClusterControl):
    """A retried registration gets a new broker epoch."""

    def keeps_broker_epoch(self, request: BrokerRegistrationRequest, existing: BrokerRegistration) -> bool:
        return False


class TakesOvertakenProposals(LateRequests):
    """An AlterPartition is accepted even if it arrives after its retry."""

    def is_late_proposal(self, request: Any, reply: Reply) -> bool:
        return False


class TakesOldHeartbeats(LateRequests):
    """A heartbeat is accepted even if it arrives after the broker has shut down."""

    def is_late_heartbeat(self, request: Any, reply: Reply, registration: BrokerRegistration | None) -> bool:
        return False


class ExecutesLateRequests(LateRequests):
    """A forwarded request is executed even if it arrives after its retry, as in 4.0."""

    def is_late_envelope(self, request: Any, reply: Reply) -> bool:
        return False


class WaitsForTheNewestRecord(ClusterControl):
    """A broker has caught up only when it has applied the whole log, which keeps growing."""

    def has_caught_up(self, request: BrokerHeartbeatRequest, registration: BrokerRegistration) -> bool:
        return request.current_metadata_offset >= self._image.next_offset - 1


class AwaitsEveryChange(ClusterControl):
    """Every heartbeat raises the offset that a controlled shutdown waits for."""

    def sets_shutdown_offset(self, state: HeartbeatState) -> bool:
        return True


class CountsHandledHeartbeatsOnly(ClusterControl):
    """A heartbeat that times out in the queue does not renew the session."""

    def renews_session_on_arrival(self) -> bool:
        return False


class KeepsEarlierRemovals(ReplicationControl):
    """A reassignment that removes no replica keeps the removals of the one in progress."""

    def must_replace_removals(self, leaving: tuple[int, ...]) -> bool:
        return bool(leaving)


class AwaitsRemovedAdditions(PartitionChangeBuilder):
    """A reassignment waits for all replicas that were being added, even if it removes them."""

    def awaited_replicas(self, replicas: tuple[int, ...]) -> tuple[int, ...]:
        return (*super().awaited_replicas(replicas), *self.target_adding)


class CompletesOnlyBeforeElection(PartitionChangeBuilder):
    """A reassignment does not end with an election that puts its last awaited replica into the ISR."""

    def complete_after_election(self, isr: tuple[int, ...]) -> None:
        pass


class UnfencesBeforeOfflineReplicas(ClusterControl):
    """A heartbeat's change of state and its failed directories are both handled on the image from before it."""

    def awaits_offline_replicas(self) -> bool:
        return False


class CountsExpiredHeartbeats(QuorumController):
    """A heartbeat that has timed out in the queue renews the session when its turn comes."""

    def _process_heartbeat(self, request: BrokerHeartbeatRequest, deadline_us: int) -> Result:
        self.cluster.heartbeats.renew_session(request.broker_id, request.broker_epoch, self._node.now_us)
        return super()._process_heartbeat(request, deadline_us)


BUGS: tuple[KnownBug, ...] = (
    KnownBug(
        "LATE-FORWARDED-REQUEST",
        "kraft",
        "A delayed copy of a forwarded deletion deletes a re-created topic. The broker had timed out and retried the "
        "request. A delayed change of a setting brings back a value that was replaced.",
        "NodeToControllerRequestThread and ControllerApis.deleteTopics of 4.0.0, from reading the source",
        ("TopicLastsUntilDeleted", "NoAckedRecordLost", "MetadataWritesLinearizable"),
        (ExecutesLateRequests,),
        ("AcknowledgedMetadataWrite",),
        releases=Affected(first="2.8", seen=("4.1.0", "4.4.0"), read=("4.0",)),
        harm="a late deletion deletes a new topic of the same name",
        workaround="delete topics by id",
        stake=Stake.RECORDS,
        trigger="A controller removes a re-created topic just after it has read a forwarded request that a later one "
        "had overtaken, or writes an earlier value of a topic's setting again. It concerns that topic.",
        found_by=Origin.CAMPAIGN,
    ),
    KnownBug(
        "LATE-ALTER-PARTITION",
        "any",
        "A delayed AlterPartition adds an out-of-sync follower to the ISR. The leader's retry was refused, so it has "
        "committed records without that follower. If the follower is elected, acknowledged records are lost.",
        "ReplicationControlManager.alterPartition, seen on real brokers of 3.9.1 to 4.4.0; no JIRA found",
        ("ReplicationQuorumSuperset", "LeaderCandidateCompleteness", "NoAckedRecordLost"),
        (TakesOvertakenProposals,),
        ("StrongIsr", "WeakIsr", "LeaderCompleteness"),
        releases=Affected(first="3.3", seen=("3.9.1", "4.0.0", "4.1.0", "4.4.0")),
        on_zookeeper=Affected(first="3.3"),
        condition=Condition.REPLICAS,
        harm="a late ISR change and one crash lose acknowledged records",
        stake=Stake.RECORDS,
        trigger="A replica joins the ISR just after the controller has read an AlterPartition that a later one had "
        "overtaken. It concerns that replica until it has caught up or cannot be elected, and the records that "
        "it lacks if it leads before.",
        found_by=Origin.CAMPAIGN,
        report="late-alter-partition.md",
    ),
    KnownBug(
        "LATE-HEARTBEAT",
        "kraft",
        "A delayed heartbeat unfences a broker that has shut down. The broker is then elected in partitions that have "
        "no leader.",
        "BrokerHeartbeatManager.calculateNextBrokerState",
        ("NoFencedBrokerInIsr",),
        (TakesOldHeartbeats,),
        kafka_config=(("eligible.leader.replicas.enable", "true"),),
        releases=Affected(first="4.0", seen=("4.4.0",), caveat="only in virtual time"),
        condition=Condition.ELIGIBLE_LEADERS,
        harm="a broker that has shut down is elected",
        trigger="A broker that has shut down is unfenced by a heartbeat that does not ask for the shutdown. It "
        "concerns that broker until its registration changes.",
    ),
    KnownBug(
        "KAFKA-18106",
        "kraft",
        "A broker that re-registers before it is fenced stays in the ISR. It may have lost the end of its log in a "
        "power loss, and can still be elected.",
        "PR apache/kafka#18045; ReplicationControlManager.handleBrokerUncleanShutdown of 3.9",
        ("NoFencedBrokerInIsr", "UncleanReplicaExcluded", "LeaderCandidateCompleteness", "NoAckedRecordLost"),
        (KeepsNewIncarnationInIsr,),
        also=("StrongIsr", "LeaderCompleteness"),
        releases=Affected(first="2.8", fixed=("4.0.0",)),
        condition=Condition.UNSYNCED_REPLICAS,
        harm="a broker can stay in the ISR after a power loss, and be elected",
        stake=Stake.RECORDS,
        trigger="A restarted broker registers with the quorum, and stays in an ISR that has other members. It concerns "
        "that replica until it has caught up or cannot be elected, and the records that it lacks if it leads "
        "before with a shorter log.",
    ),
    KnownBug(
        "KIP-903",
        "kraft",
        "The controller ignores the broker epochs in a proposed ISR. A delayed AlterPartition then adds a replica that "
        "has restarted and lost the end of its log.",
        "KIP-903 (KAFKA-14139, KAFKA-14617); commits 79b5f7f1ce2, 8c88cdb7186, d5e216d6183",
        ("UncleanReplicaExcluded", "LeaderCompleteness", "NoAckedRecordLost"),
        (IgnoresBrokerEpochsInIsr,),
        also=("EpochFencing",),
        releases=Affected(first="2.8", fixed=("3.5.0",)),
        on_zookeeper=Affected(first="0.8", read=("3.9",), is_reported=True, is_always_on=True),
        condition=Condition.REPLICAS,
        harm="a broker that lost data can rejoin the ISR and be elected",
        stake=Stake.RECORDS,
    ),
    KnownBug(
        "KIP-841",
        "kraft",
        "The controller accepts fenced or stopping brokers into an ISR. A leader with stale metadata proposes them, "
        "and they can be elected after they have lost records.",
        "KIP-841 (KAFKA-13916); commits 151ca12a56c, f83d95d9a28",
        ("NoFencedBrokerInIsr", "LeaderCandidateCompleteness"),
        (AcceptsFencedMembers,),
        releases=Affected(first="2.8", fixed=("3.3.0",)),
        condition=Condition.REPLICAS,
        harm="a fenced broker can rejoin the ISR",
    ),
    KnownBug(
        "KAFKA-14154",
        "kraft",
        "A deposed controller fences a leader that has newer epochs. It answers FENCED_LEADER_EPOCH or "
        "INVALID_UPDATE_VERSION instead of NOT_CONTROLLER. The leader waits for metadata that never comes, and its ISR "
        "is stuck.",
        "KAFKA-14154; commit 5990471b8ca",
        ("IsrEventuallyConverges", "IsrBoundedTime"),
        (FencesNewerLeader,),
        releases=Affected(fixed=("3.3.0",)),
    ),
    KnownBug(
        "KAFKA-16952",
        "kraft",
        "A retried broker registration gets a new broker epoch. That fences the requests that the same process has in "
        "flight.",
        "KAFKA-16952; commit 2fd00ce5367",
        ("BrokerEpochOnlyOnRestart",),
        (RaisesEpochOfSameIncarnation,),
        releases=Affected(first="3.8", fixed=("3.9.0",)),
    ),
    KnownBug(
        "KAFKA-14292",
        "kraft",
        "Controlled shutdown never finishes while the metadata log is busy. Each heartbeat of the stopping broker "
        "raises the offset that all other brokers must apply first.",
        "commit 0cb1d614136",
        ("ShutdownAwaitsOneChange",),
        (AwaitsEveryChange,),
        releases=Affected(fixed=("3.3.2",)),
    ),
    KnownBug(
        "KAFKA-13959",
        "kraft",
        "A broker is never unfenced while the metadata log keeps growing. It must apply the newest record first, which "
        "never happens if the controller writes a NoOpRecord as often as brokers fetch.",
        "commit 50e5b32a6d5",
        ("EventuallyUnfenced",),
        (WaitsForTheNewestRecord,),
        kafka_config=(("metadata.max.idle.interval.ms", "50"),),
        releases=Affected(fixed=("3.3.0",)),
    ),
    KnownBug(
        "KAFKA-15019",
        "kraft",
        "An overloaded controller fences healthy brokers. Their heartbeats time out in its queue.",
        "commit 9b3db6d50a9",
        ("NoSpuriousFencing",),
        (CountsHandledHeartbeatsOnly,),
        releases=Affected(fixed=("3.5.0",)),
    ),
    KnownBug(
        "REASSIGNMENT-CHANGED",
        "kraft",
        "A changed reassignment removes a replica that it lists. If it removes none itself, the controller keeps the "
        "removals of the reassignment in progress.",
        "ReplicationControlManager.changePartitionReassignment of 4.4.0, and real brokers",
        ("ReassignmentTakesEffect",),
        (KeepsEarlierRemovals,),
        ("MetadataWritesLinearizable", "AcknowledgedMetadataWrite"),
        releases=Affected(first="3.0", seen=("4.4.0",)),
        harm="changing a running reassignment can leave a partition with too few replicas",
        workaround="cancel a reassignment before you change it",
        trigger="A reassignment lists all present replicas, and one of them stays among those to remove. It concerns "
        "that partition until it has them all again.",
    ),
    KnownBug(
        "REASSIGNMENT-STUCK",
        "kraft",
        "A changed reassignment never ends if it adds no replica and drops one that was being added. The controller "
        "keeps that replica among those to add, and waits for it in an ISR from which it has just taken it out.",
        "ReplicationControlManager.changePartitionReassignment and maybeCompleteReassignment of 4.4",
        ("ReassignmentEnds",),
        (AwaitsRemovedAdditions,),
        also=("ReassignmentTakesEffect",),
        releases=Affected(first="4.3", seen=("4.4.0",)),
        condition=Condition.REPLICAS,
        harm="a running reassignment that is changed to drop a new replica never ends",
        workaround="cancel a reassignment before you change it",
        stake=Stake.SERVICE,
        trigger="A partition has one replica both among those to add and among those to remove. It concerns that "
        "partition for as long.",
    ),
    KnownBug(
        "REASSIGNMENT-AFTER-ELECTION",
        "kraft",
        "The reassignment of a partition without a leader does not end when its only target is elected. The controller "
        "looks at the ISR before the election, and the new leader has no change of the ISR to request.",
        "PartitionChangeBuilder.build and Partition.makeLeader of 4.4",
        ("ReassignmentEnds",),
        (CompletesOnlyBeforeElection,),
        also=("ReassignmentTakesEffect",),
        releases=Affected(first="3.3", seen=("4.4.0",), caveat="only in virtual time"),
        condition=Condition.REPLICAS,
        harm="a partition that is moved off a lost broker by an unclean election stays in reassignment",
        workaround="request the same reassignment again",
        stake=Stake.SERVICE,
        trigger="A partition without a leader elects the only target of its reassignment. It concerns that partition "
        "until its next change.",
    ),
    KnownBug(
        "FAILED-DIRECTORY-ELECTED",
        "kraft",
        "A replica in a failed log directory is elected. That happens if the heartbeat that unfences its broker is "
        "the first to report the directory.",
        "ReplicationControlManager.processBrokerHeartbeat",
        ("LeaderBoundedTime",),
        (UnfencesBeforeOfflineReplicas,),
        faults=("log-directory-failure",),
        kafka_config=(("fencepost.log.directories", "2"),),
        releases=Affected(first="3.7", seen=("4.4.0",), read=("4.0",)),
        harm="a partition stays offline if a log directory fails while its broker is fenced",
        workaround="restart that broker",
        stake=Stake.SERVICE,
        trigger="The batch that unfences a broker elects its replica in a failed directory, which no earlier heartbeat "
        "has reported. It concerns that partition until a leader starts.",
        feature="several log.dirs",
    ),
    KnownBug(
        "KAFKA-17793",
        "kraft",
        "A controller whose thread was blocked for a whole session fences healthy brokers. Their heartbeats count only "
        "when that thread takes them from its queue.",
        "PR apache/kafka#17502; BrokerHeartbeatManager of 3.9",
        ("NoSpuriousFencing",),
        (CountsHandledHeartbeatsOnly, CountsExpiredHeartbeats),
        releases=Affected(first="3.5", fixed=("4.0.0",), note="Earlier releases have KAFKA-15019, which is worse."),
        harm="a slow controller fences healthy brokers",
    ),
)
