"""Known bugs of elections outside the ISR: eligible leader replicas (ELR, KIP-966) and unclean elections.

The ELR bugs switch ELR on. Without ELR, the last member stays in the ISR whatever it has lost.
"""

from typing import Any

from fencepost.model.broker.partition import Partition
from fencepost.model.bugs.affected import Affected, Condition
from fencepost.model.bugs.registry import KnownBug, Origin, Stake
from fencepost.model.controller.cluster_control import ClusterControl
from fencepost.model.controller.eligible_index import EligibleIndex, PartitionKey, clearing_record
from fencepost.model.controller.partition_change import PartitionChangeBuilder
from fencepost.model.controller.replication_control import ReplicationControl
from fencepost.model.metadata.image import BrokerRegistration
from fencepost.model.metadata.records import NO_LEADER
from fencepost.model.protocol.controller import AlterPartitionResponse, BrokerRegistrationRequest


class AssumesCleanShutdown(ClusterControl):
    """Every shutdown counts as clean, so a broker stays eligible after a power loss."""

    def has_shut_down_cleanly(self, request: BrokerRegistrationRequest, existing: BrokerRegistration) -> bool:
        return True


class ElectsFencedLastLeader(PartitionChangeBuilder):
    """The last known leader is elected although it is fenced."""

    def may_lead_again(self, replica: int) -> bool:
        return True


class ClearsEligibleLeaders(ReplicationControl):
    """A change of min.insync.replicas clears every ELR instead of recomputing it (ClearElrRecord)."""

    def minimum_isr_changes(self, topic: str | None, minimum: int) -> list[Any]:
        return [
            clearing_record(*key)
            for key, partition in sorted(self._image.partitions.items())
            if topic in (None, self._image.topic_names[key[0]])
            and (partition.eligible_leader_replicas or partition.last_known_elr)
        ]


class KeepsClearedReplicas(EligibleIndex):
    """The index keeps the replicas that a change of min.insync.replicas has made ineligible."""

    def follows_changed_minimum(self) -> bool:
        return False


class LimitsMinimumByPartitionZero(ReplicationControl):
    """The replicas of partition 0 limit min.insync.replicas for all partitions of the topic."""

    def effective_minimum(self, key: PartitionKey, minimum: int) -> int:
        return super().effective_minimum((key[0], 0), minimum)


class StoresLeaderOfEmptyIsr(PartitionChangeBuilder):
    """The last known leader is stored when the ISR becomes empty, even if the partition has no leader by then."""

    def last_known_leader(self, leader: int, isr: tuple[int, ...] | None) -> tuple[int, ...] | None:
        before = self._partition
        if isr == () and before.last_known_elr != (before.leader,):
            return (before.leader,)
        leads = leader >= 0 or NO_LEADER not in (leader, before.leader)
        return () if leads and before.last_known_elr else None


class RemovedReplicaIsEligible(PartitionChangeBuilder):
    """A replica that a reassignment removes joins the ELR like any other that leaves the ISR."""

    def stays_replica(self, replica: int) -> bool:
        return True


class CommitsUnderOldMinimum(Partition):
    """A leader takes its new ISR from the controller's response, even if it has not yet heard of a higher minimum."""

    def has_missed_higher_minimum(self, response: AlterPartitionResponse) -> bool:
        return False


_ELR = (("eligible.leader.replicas.enable", "true"),)

BUGS: tuple[KnownBug, ...] = (
    KnownBug(
        "UNCLEAN-DEFAULT",
        "any",
        "A replica outside the ISR is elected, and its missing records are lost. This happens when no ISR member is "
        "available. (unclean.leader.election.enable=true, the default of 0.8.2)",
        "KafkaConfig of 0.8.2, line 284",
        ("NoAckedRecordLost", "LeaderCompleteness"),
        (),
        kafka_config=(("unclean.leader.election.enable", "true"),),
        releases=Affected(
            first="0.8",
            fixed=("0.11.0.0",),
            is_always_on=True,
            note="The default before 0.11.0.0; an optional setting of topics and brokers since then.",
        ),
        condition=Condition.REPLICAS,
    ),
    KnownBug(
        "KIP-966",
        "kraft",
        "The last replica stays eligible after an unclean shutdown. It has lost its unsynced records but is elected, "
        "and the other replicas truncate committed records.",
        "KIP-966 (KAFKA-15332); PartitionChangeBuilder.maybePopulateTargetElr",
        ("LeaderCompleteness", "LeaderCandidateCompleteness", "NoAckedRecordLost"),
        (AssumesCleanShutdown,),
        kafka_config=_ELR,
        releases=Affected(
            note="With eligible leader replicas, the check exists. Without them, Kafka and the model lose records"
            " in this way."
        ),
    ),
    KnownBug(
        "KAFKA-19522",
        "kraft",
        "The last known leader is elected although it is fenced. This happens when both the ISR and the eligible "
        "leader replicas are empty.",
        "PR apache/kafka#20200; PartitionChangeBuilder.canElectLastKnownLeader of 3.9",
        ("NoFencedBrokerInIsr",),
        (ElectsFencedLastLeader,),
        kafka_config=_ELR,
        releases=Affected(first="4.0", fixed=("4.1.0",), seen=("4.0.0",), caveat="only in virtual time"),
        condition=Condition.ELIGIBLE_LEADERS,
        harm="a fenced broker is elected",
        trigger="The last known leader is elected while it is fenced. It concerns that replica until it leaves the "
        "ISR.",
    ),
    KnownBug(
        "ELR-CLEARED",
        "kraft",
        "Changing min.insync.replicas clears the eligible leader replicas. A partition that has no leader at that "
        "moment never gets one again. Any write of the cluster's default, even of the same value, clears all topics.",
        "ClearElrRecord (KAFKA-16540); TopicDelta.replay and ReplicationControlManager.replay of 4.1",
        ("IsrEventuallyConverges", "IsrBoundedTime", "LeaderBoundedTime", "EventuallyWriteAcked"),
        (ClearsEligibleLeaders,),
        also=("EventuallyReadable",),
        kafka_config=_ELR,
        releases=Affected(first="4.0", seen=("4.1.0", "4.4.0"), read=("4.0",)),
        condition=Condition.ELIGIBLE_LEADERS,
        harm="a partition without a leader stays offline if min.insync.replicas is changed",
        workaround="change it only while every partition has a leader",
        stake=Stake.SERVICE,
        trigger="A write of min.insync.replicas empties the eligible leader replicas of a partition without a leader. "
        "It concerns that partition until it has one.",
        feature="a change of min.insync.replicas",
    ),
    KnownBug(
        "ELR-STALE-INDEX",
        "kraft",
        "A crashed broker cannot register, and each attempt makes the controller resign. The broker was an eligible "
        "leader replica of a topic when min.insync.replicas was changed, and that topic was deleted later. "
        "Standbys fail in the same way, until they restart from a snapshot that is newer than the change.",
        "ReplicationControlManager.removeTopicElrs and handleBrokerShutdown",
        ("EventuallyUnfenced", "NoNeedlessDisruption"),
        (KeepsClearedReplicas,),
        also=(
            *("IsrEventuallyConverges", "EventuallyLeaderElected", "NoStrayReplica"),
            *("NoServerFault", "NoUnexplainedExit"),
        ),
        kafka_config=_ELR,
        releases=Affected(
            first="4.0",
            seen=("4.4.0",),
            read=("4.0",),
            note="If removeTopicElrs updates brokersToElrs, the classes of 4.3.0 pass in a simulation. "
            "That patch was not tried on real servers.",
        ),
        condition=Condition.ELIGIBLE_LEADERS,
        harm="a crashed broker cannot return after min.insync.replicas was changed and a topic deleted",
        workaround="change min.insync.replicas only while no partition is below it",
        stake=Stake.SERVICE,
        trigger="A registration gets UNKNOWN_SERVER_ERROR after the broker was cleared from the eligible leader "
        "replicas of a topic that is now deleted. It concerns that broker until it registers.",
        feature="a change of min.insync.replicas",
    ),
    KnownBug(
        "ELR-PARTITION-ZERO",
        "kraft",
        "The controller limits min.insync.replicas by the replicas of partition 0. If that has fewer than the "
        "minimum, the other partitions get too few eligible leader replicas, and one power loss loses records.",
        "ReplicationControlManager.getTopicEffectiveMinIsr",
        ("NoAckedRecordLost", "LeaderCompleteness"),
        (LimitsMinimumByPartitionZero,),
        kafka_config=_ELR,
        releases=Affected(
            first="4.0",
            seen=("4.4.0",),
            caveat="a segment was emptied by hand in place of a power loss",
            read=("4.0",),
            ticket="KAFKA-21266",
            merged=("trunk",),
            fix_tried_on="4.4.0",
            note="With that fix, the partition is offline for longer.",
        ),
        condition=Condition.ELIGIBLE_LEADERS,
        harm="acknowledged records can be lost in a topic whose partitions have different numbers of replicas",
        workaround="give every partition at least min.insync.replicas replicas",
        stake=Stake.RECORDS,
        trigger="A replica leaves an ISR that is below its minimum, but not below the replicas of partition 0, and "
        "does not become eligible. The last known leader is then elected. It concerns that partition.",
        feature="min.insync.replicas above the replicas of partition 0",
        report="elr-partition-zero.md",
    ),
    KnownBug(
        "LAST-KNOWN-LEADER",
        "kraft",
        "The last known leader is stored only when the ISR becomes empty. If the leader was lost before that, nobody "
        "is stored, and the partition has no leader once its eligible replicas have crashed.",
        "PR apache/kafka#20629; PartitionChangeBuilder.maybeUpdateLastKnownLeader",
        ("IsrEventuallyConverges",),
        (StoresLeaderOfEmptyIsr,),
        kafka_config=_ELR,
        releases=Affected(first="4.0", fixed=("4.1.1", "4.2.0")),
        condition=Condition.ELIGIBLE_LEADERS,
        harm="a partition can stay without a leader after a log directory has failed and its replicas have crashed",
        stake=Stake.SERVICE,
    ),
    KnownBug(
        "ELR-ENABLED-OFFLINE",
        "kraft",
        "A partition that has no leader when eligible leader replicas are enabled gets no last known leader. If the "
        "last member of its ISR then returns from a crash, it leaves the ISR, and nobody can be elected.",
        "PartitionChangeBuilder.maybeUpdateLastKnownLeader in 4.4.0; JIRA was not searched",
        (),
        (),
        also=("IsrEventuallyConverges", "EventuallyReadable"),
        releases=Affected(
            first="4.1.1",
            seen=("4.4.0",),
            caveat="only in virtual time",
            read=("4.1.1", "4.2.0"),
            note="4.1.1 and 4.2.0 were only read. Earlier releases have other code, and were not tried.",
        ),
        condition=Condition.ELIGIBLE_LEADERS,
        harm="a partition stays offline if eligible leader replicas are enabled while its last replica is down",
        workaround="raise eligible.leader.replicas.version only while every partition has a leader",
        stake=Stake.SERVICE,
        trigger="A partition has had no leader since the feature was enabled, and loses its ISR and its eligible "
        "leader replicas. It concerns that partition until it has a leader.",
        feature="a cluster that was formatted without them",
    ),
    KnownBug(
        "ELR-RAISED-MINIMUM",
        "kraft",
        "After min.insync.replicas is raised, the controller makes a replica that leaves the ISR eligible. The leader "
        "has not yet applied the new value, and commits without that replica, which can then be elected.",
        "PartitionChangeBuilder.maybePopulateTargetElr; Partition.maybeIncrementLeaderHW",
        ("LeaderCandidateCompleteness", "LeaderCompleteness", "NoAckedRecordLost"),
        (CommitsUnderOldMinimum,),
        kafka_config=_ELR,
        releases=Affected(first="4.0", seen=("4.4.0",), read=("4.0",)),
        condition=Condition.ELIGIBLE_LEADERS,
        harm="acknowledged records can be lost if a leader is late to apply a higher min.insync.replicas",
        workaround="pause the producers while you raise it",
        stake=Stake.RECORDS,
        trigger="Within a second after the leader has fetched a higher min.insync.replicas, a replica becomes eligible "
        "although the ISR still has the old minimum. It concerns the records that the leader takes in that "
        "time, if that replica lacks them.",
        found_by=Origin.CAMPAIGN,
        feature="a change of min.insync.replicas",
        report="elr-raised-minimum.md",
    ),
    KnownBug(
        "ELR-REMOVED-REPLICA",
        "kraft",
        "A replica that a reassignment has removed stays an eligible leader replica. That happens if the ISR is "
        "below min.insync.replicas when the reassignment ends: with too few replicas or, from 4.3 on, while replicas "
        "are down. If it is assigned again while the partition is offline, it is elected with an empty log, and all "
        "records are lost.",
        "PartitionChangeBuilder.maybePopulateTargetElr and canElectLastKnownLeader",
        ("IsrEventuallyConverges", "IsrBoundedTime", "LeaderBoundedTime", "EventuallyWriteAcked"),
        (RemovedReplicaIsEligible,),
        also=("EventuallyReadable", "LeaderCandidateCompleteness", "LeaderCompleteness", "NoAckedRecordLost"),
        kafka_config=_ELR,
        releases=Affected(
            first="4.0",
            seen=("4.4.0",),
            read=("4.3.0",),
            ticket="KAFKA-21266",
            merged=("trunk",),
            remains="a removed replica still stays eligible while other replicas are down (KAFKA-21749)",
        ),
        condition=Condition.ELIGIBLE_LEADERS,
        harm="a partition that is moved while below min.insync.replicas can stay offline after a crash, and loses its "
        "records if it is moved back while offline",
        workaround="move only partitions that will have min.insync.replicas in sync, and never an offline one",
        stake=Stake.RECORDS,
        trigger="A partition without a leader has only removed replicas as eligible ones, or such a replica is "
        "assigned again. It concerns the partition until it has a leader, and for good if that replica leads "
        "before it has caught up.",
        found_by=Origin.CAMPAIGN,
        feature="min.insync.replicas above 1",
        report="elr-removed-replica.md",
    ),
)
