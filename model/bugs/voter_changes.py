"""Known bugs of voter changes (KIP-853), in the Raft replica and in the controller."""

from fencepost.model.bugs.affected import Affected, Condition
from fencepost.model.bugs.registry import KnownBug, Stake
from fencepost.model.controller.quorum_controller import QuorumController
from fencepost.model.protocol.controller import AdminRequest
from fencepost.model.protocol.raft import CONTROL_RECORDS, RaftBatch
from fencepost.model.raft.replica import RaftReplica


class CountsItselfAsObserver(RaftReplica):
    """A leader that has removed itself from the voters still counts its own log."""

    def counts_itself(self) -> bool:
        return True


class RedirectsOnlyDescriptions(QuorumController):
    """A former controller refuses a voter change with an error that does not make the broker look for the new one."""

    def must_redirect(self, request: AdminRequest) -> bool:
        return request.operation == "describe-quorum"


class CountsItselfInCheckQuorum(RaftReplica):
    """A leader that has removed itself from the voters still counts itself in check-quorum."""

    def required_fetchers(self) -> int:
        return len(self.voters) // 2


class TakesTheOnlyVoterForItself(RaftReplica):
    """A leader skips check-quorum if there is one voter, even if that is another node."""

    def depends_on_others(self) -> bool:
        return len(self.voters) > 1


class NeverStandsAfterRemoval(RaftReplica):
    """A controller does not stand for election once its log contains its own removal."""

    def may_be_candidate(self) -> bool:
        return self.is_voter


class ResignsOnlyBeforeTimeout(RaftReplica):
    """A removed leader resigns only if the removal request has not timed out."""

    def must_resign_as_observer(self, is_awaited: bool) -> bool:
        return is_awaited


class FollowsWithoutSync(RaftReplica):
    """A controller that is not a voter does not sync what it fetches, like a broker."""

    def must_sync_before_next_fetch(self) -> bool:
        return self.is_voter and super().must_sync_before_next_fetch()


class KnowsVotersById(RaftReplica):
    """A voter is identified by its node id alone; the directory id is ignored."""

    def is_voter_replica(self, node_id: int, directory_id: str | None) -> bool:
        return node_id in self.voters

    def is_addressed(self, node_id: int, directory_id: str | None) -> bool:
        return node_id == self.node_id


class ChangesBeforeCommit(RaftReplica):
    """A voter change may start before the previous one is committed."""

    def is_last_change_committed(self) -> bool:
        return True


class KeepsNoStateAfterControlBatches(QuorumController):
    """A committed control batch advances the rollback offset, but no state is kept for that offset."""

    def is_state_kept_after(self, batch: RaftBatch) -> bool:
        return not isinstance(batch.records[0], CONTROL_RECORDS)


_DYNAMIC = (("fencepost.quorum.dynamic", "true"),)
_KINDS = ("add-controller", "remove-controller")

BUGS: tuple[KnownBug, ...] = (
    KnownBug(
        "KAFKA-16530",
        "kraft",
        "A leader removed from the voters still counts its own log. It commits records, starting with its own removal, "
        "that too few of the remaining voters have. Finding this needs the faults add-controller and "
        "remove-controller.",
        "commit f880ad6ccfe; LeaderState.maybeUpdateHighWatermark",
        ("MajorityReachedHighWatermark",),
        (CountsItselfAsObserver,),
        kafka_config=_DYNAMIC,
        faults=_KINDS,
        releases=Affected(note="Before 3.9.0, the first release that can remove voters."),
    ),
    KnownBug(
        "KAFKA-16531",
        "kraft",
        "A leader removed from the voters counts itself in check-quorum. It keeps leading although no majority follows "
        "it. Finding this needs the faults add-controller and remove-controller.",
        "commit d646a09dd0b; LeaderState.updateCheckQuorumForFollowingVoter",
        ("StaleLeaderBoundedTime",),
        (CountsItselfInCheckQuorum,),
        kafka_config=_DYNAMIC,
        faults=_KINDS,
        releases=Affected(note="Before 3.9.0, the first release that can remove voters."),
    ),
    KnownBug(
        "ONLY-VOTER-AWAY",
        "kraft",
        "A removed leader mistakes the only remaining voter for itself. If that voter is unavailable, it keeps leading "
        "and never commits anything. Finding this needs the faults add-controller and remove-controller.",
        "LeaderState.timeUntilCheckQuorumExpires in 4.1.0; no JIRA found",
        ("StaleLeaderBoundedTime",),
        (TakesTheOnlyVoterForItself,),
        ("ControllerBoundedTime",),
        kafka_config=_DYNAMIC,
        faults=_KINDS,
        releases=Affected(first="3.9", seen=("4.0.0", "4.1.0"), read=("3.9.1", "4.3.1")),
        condition=Condition.DYNAMIC_QUORUM,
        harm="a removed controller stays active while the only voter is down",
        workaround="remove a controller only while all voters are up",
        trigger="A leader removes itself, and one voter remains. It concerns the quorum while that node leads.",
    ),
    KnownBug(
        "REMOVED-LEADER-NEEDED",
        "kraft",
        "A two-voter quorum deadlocks if its leader restarts during its own removal. The leader no longer stands for "
        "election, and does not vote for the other controller, whose log lacks the removal. Finding this needs the "
        "faults add-controller and remove-controller.",
        "QuorumState.transitionToCandidate in 4.1.0; Raft, 4.2.2; no JIRA found",
        ("EventuallyLeaderElected", "ControllerBoundedTime"),
        (NeverStandsAfterRemoval,),
        also=("EventuallyMetadataConverges",),
        kafka_config=_DYNAMIC,
        faults=_KINDS,
        releases=Affected(first="3.9", seen=("4.0.0", "4.1.0")),
        condition=Condition.DYNAMIC_QUORUM,
        harm="removing the active controller can block the quorum permanently",
        workaround="remove only standby controllers",
        stake=Stake.SERVICE,
        trigger="One of two voters has its own removal in its log. It concerns the quorum until that is committed.",
    ),
    KnownBug(
        "REMOVED-LEADER-STAYS",
        "kraft",
        "A removed leader stays active if the removal request times out. The removal commits later, and a non-voter "
        "keeps controlling the cluster. Finding this needs the faults add-controller and remove-controller.",
        "RemoveVoterHandler.highWatermarkUpdated in 4.1.0; no JIRA found",
        ("EventuallyLeaderElected",),
        (ResignsOnlyBeforeTimeout,),
        also=("EventuallyUnfenced",),
        kafka_config=_DYNAMIC,
        faults=_KINDS,
        releases=Affected(first="3.9", seen=("4.0.0", "4.1.0")),
        condition=Condition.DYNAMIC_QUORUM,
        harm="a removed controller stays active, and no broker finds it",
        workaround="stop it once the removal is committed",
        stake=Stake.SERVICE,
        trigger="A leader's own removal is committed after its request has expired. It concerns the quorum while that "
        "node leads.",
    ),
    KnownBug(
        "KAFKA-17608",
        "kraft",
        "The active controller crashes when it is removed from the voters. It must roll back to the offset of the "
        "removal, and has kept no state for that offset. Finding this needs the faults add-controller and "
        "remove-controller.",
        "PR apache/kafka#17146; commit 68b97705062",
        ("NoIllegalState",),
        (KeepsNoStateAfterControlBatches,),
        kafka_config=_DYNAMIC,
        faults=_KINDS,
        releases=Affected(note="Before 3.9.0, the first release that can remove voters."),
    ),
    KnownBug(
        "KAFKA-17332",
        "kraft",
        "An observer controller does not sync what it fetches. The leader counts its log as soon as it becomes a "
        "voter, so a power loss drops committed records. Finding this needs the faults add-controller and "
        "remove-controller.",
        "commit ee71156295f; KafkaRaftClient.appendAsFollower",
        ("MajorityReachedHighWatermark", "LeaderCompleteness"),
        (FollowsWithoutSync,),
        kafka_config=_DYNAMIC,
        faults=_KINDS,
        releases=Affected(note="Before 3.9.0, the first release that can add voters."),
    ),
    KnownBug(
        "VOTER-WITHOUT-DIRECTORY",
        "kraft",
        "A voter that returns with an empty disk still counts. Only its node id is checked, so it can elect a leader "
        "that lacks records which it had acknowledged.",
        "KIP-853, motivation; VoterSet.VoterNode.isVoter",
        ("LeaderCompleteness", "VoteOncePerEpoch", "ElectionSafety"),
        (KnowsVotersById,),
        ("ConsistentCommittedData", "MonotonicHighWatermark", "NoIllegalState"),
        kafka_config=_DYNAMIC,
        faults=_KINDS,
        releases=Affected(
            note="A dynamic quorum has the check. A static one has no directory ids, in Kafka and in the model."
        ),
    ),
    KnownBug(
        "VOTER-CHANGES-AT-ONCE",
        "kraft",
        "A voter change starts before the previous one is committed. A leader without followers can then become a "
        "majority on its own. Finding this needs the faults add-controller and remove-controller.",
        "Raft, 4.1; RemoveVoterHandler.handleRemoveVoterRequest",
        ("LeaderCompleteness", "ConsistentCommittedData"),
        (ChangesBeforeCommit,),
        ("MonotonicHighWatermark", "NoIllegalState"),
        kafka_config=_DYNAMIC,
        faults=_KINDS,
    ),
    KnownBug(
        "VOTER-CHANGE-MISDIRECTED",
        "kraft",
        "After a failover, a broker keeps sending voter changes to the former controller. Finding this needs an "
        'add-controller or remove-controller operation with "describe_first": false.',
        "RequestChannel.Request.shouldReturnNotController in 4.1.0; no JIRA found",
        ("NoFalseRefusal",),
        (RedirectsOnlyDescriptions,),
        kafka_config=_DYNAMIC,
        releases=Affected(first="3.9", seen=("4.4.0",), caveat="in virtual time only", read=("3.9.1", "4.3.1")),
        condition=Condition.DYNAMIC_QUORUM,
        harm="after a failover, add-controller and remove-controller keep failing",
        workaround="describe the quorum through that broker",
        trigger="After a failover, a voter change that has not described the quorum first gets NOT_LEADER_OR_FOLLOWER. "
        "It concerns that refusal, if a former leader has sent it, or on whole Kafka has kept running.",
    ),
)
