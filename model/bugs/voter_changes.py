"""Known bugs of changing the quorum's voters (KIP-853): of its replicas, and of the controller beside them."""

from fencepost.model.bugs.registry import KnownBug
from fencepost.model.controller.quorum_controller import QuorumController
from fencepost.model.protocol.raft import CONTROL_RECORDS, RaftBatch
from fencepost.model.raft.replica import RaftReplica


class CountsItselfAsObserver(RaftReplica):
    """A leader that has removed itself from the voters still counts its own log."""

    def counts_itself(self) -> bool:
        """Always."""
        return True


class HearsItselfAsObserver(RaftReplica):
    """A leader that has removed itself from the voters takes itself for a part of the majority that follows it."""

    def required_fetchers(self) -> int:
        """One voter less than a majority."""
        return len(self.voters) // 2


class TakesTheOnlyVoterForItself(RaftReplica):
    """A leader needs nobody's fetches if there is one voter, whoever that is."""

    def depends_on_others(self) -> bool:
        """Only with two voters or more."""
        return len(self.voters) > 1


class StandsNoMore(RaftReplica):
    """Whoever has the record of its own removal in its log leaves elections to the others."""

    def may_be_candidate(self) -> bool:
        """Only as a voter."""
        return self.is_voter


class ResignsIfSomebodyWaits(RaftReplica):
    """A leader forgets with the request that it was removed from the voters."""

    def must_resign_as_observer(self, is_awaited: bool) -> bool:
        """Only if the request has not timed out."""
        return is_awaited


class FollowsWithoutSync(RaftReplica):
    """A controller that is no voter leaves what it fetches to the page cache, as brokers do."""

    def must_sync_before_next_fetch(self) -> bool:
        """Only once it knows that it is a voter."""
        return self.is_voter


class KnowsVotersById(RaftReplica):
    """Whoever has a voter's id is that voter, with whatever disk."""

    def is_voter_replica(self, node_id: int, directory_id: str | None) -> bool:
        """Whatever the directory."""
        return node_id in self.voters

    def is_addressed(self, node_id: int, directory_id: str | None) -> bool:
        """Whatever the directory."""
        return node_id == self.node_id


class ChangesBeforeCommit(RaftReplica):
    """The next voter comes or goes as soon as nobody waits for the last change any more."""

    def is_last_change_committed(self) -> bool:
        """Not looked at."""
        return True


class KeepsNoStateAfterControlBatches(QuorumController):
    """A committed control batch moves on the offset to which a deposed controller goes back, and nobody keeps the state
    of then."""

    def is_state_kept_after(self, batch: RaftBatch) -> bool:
        """After the controller's own batches only."""
        return not isinstance(batch.records[0], CONTROL_RECORDS)


_NEEDS = (("fencepost.quorum.dynamic", "true"),)
_KINDS = ("add-controller", "remove-controller")
_FAULT = "(To be found it takes the faults add-controller and remove-controller.)"

BUGS: tuple[KnownBug, ...] = (
    KnownBug(
        "KAFKA-16530", "kraft",
        "A leader removed from the voters still counts its own log. It commits records, starting with its own removal, "
        "that too few of the remaining voters have. Finding this needs the faults add-controller and "
        "remove-controller.",
        "commit f880ad6ccfe; LeaderState.maybeUpdateHighWatermark",
        ("MajorityReachedHighWatermark",), (CountsItselfAsObserver,), kafka_config=_NEEDS, faults=_KINDS,
    ),
    KnownBug(
        "KAFKA-16531", "kraft",
        "A leader removed from the voters counts itself in check-quorum. It keeps leading although no majority follows "
        "it. Finding this needs the faults add-controller and remove-controller.",
        "commit d646a09dd0b; LeaderState.updateCheckQuorumForFollowingVoter",
        ("StaleLeaderBoundedTime",), (HearsItselfAsObserver,), kafka_config=_NEEDS, faults=_KINDS,
    ),
    KnownBug(
        "ONLY-VOTER-AWAY", "kraft",
        "A removed leader mistakes the only remaining voter for itself. If that voter is unavailable, it keeps leading "
        "and never commits anything. Finding this needs the faults add-controller and remove-controller.",
        "LeaderState.timeUntilCheckQuorumExpires in 4.1.0; no JIRA found",
        ("StaleLeaderBoundedTime",), (TakesTheOnlyVoterForItself,), ("ControllerBoundedTime",), kafka_config=_NEEDS,
        faults=_KINDS,
    ),
    KnownBug(
        "REMOVED-LEADER-NEEDED", "kraft",
        "A two-voter quorum deadlocks if its leader restarts during its own removal. The leader no longer stands for "
        "election, and does not vote for the other controller, whose log lacks the removal. Finding this needs the "
        "faults add-controller and remove-controller.",
        "QuorumState.transitionToCandidate in 4.1.0; Raft, 4.2.2; no JIRA found",
        ("EventuallyLeaderElected", "ControllerBoundedTime"), (StandsNoMore,), kafka_config=_NEEDS, faults=_KINDS,
    ),
    KnownBug(
        "REMOVED-LEADER-STAYS", "kraft",
        "A removed leader stays active if the removal request times out. The removal commits later, and a non-voter "
        "keeps controlling the cluster. Finding this needs the faults add-controller and remove-controller.",
        "RemoveVoterHandler.highWatermarkUpdated in 4.1.0; no JIRA found",
        ("EventuallyLeaderElected",), (ResignsIfSomebodyWaits,), kafka_config=_NEEDS, faults=_KINDS,
    ),
    KnownBug(
        "KAFKA-17608", "kraft",
        "The active controller crashes when it is removed from the voters. It must roll back to the offset of the "
        "removal, and has kept no state for that offset. Finding this needs the faults add-controller and "
        "remove-controller.",
        "PR apache/kafka#17146; commit 68b97705062",
        ("NoIllegalState",), (KeepsNoStateAfterControlBatches,), kafka_config=_NEEDS, faults=_KINDS,
    ),
    KnownBug(
        "KAFKA-17332", "kraft",
        "An observer controller does not sync what it fetches. The leader counts its log as soon as it becomes a "
        "voter, so a power loss drops committed records. Finding this needs the faults add-controller and "
        "remove-controller.",
        "commit ee71156295f; KafkaRaftClient.appendAsFollower",
        ("MajorityReachedHighWatermark", "LeaderCompleteness"), (FollowsWithoutSync,), kafka_config=_NEEDS,
        faults=_KINDS,
    ),
    KnownBug(
        "VOTER-WITHOUT-DIRECTORY", "kraft",
        "A voter that returns with an empty disk still counts. Only its node id is checked, so it can elect a leader "
        "that lacks records which it had acknowledged.",
        "KIP-853, motivation; VoterSet.VoterNode.isVoter",
        ("LeaderCompleteness", "VoteOncePerEpoch", "ElectionSafety"), (KnowsVotersById,),
        ("ConsistentCommittedData", "MonotonicHighWatermark", "NoIllegalState"), kafka_config=_NEEDS, faults=_KINDS,
    ),
    KnownBug(
        "VOTER-CHANGES-AT-ONCE", "kraft",
        "A voter change starts before the previous one is committed. A leader without followers can then become a "
        "majority on its own. Finding this needs the faults add-controller and remove-controller.",
        "Raft, 4.1; RemoveVoterHandler.handleRemoveVoterRequest",
        ("LeaderCompleteness", "ConsistentCommittedData"), (ChangesBeforeCommit,),
        ("MonotonicHighWatermark", "NoIllegalState"), kafka_config=_NEEDS, faults=_KINDS,
    ),
)
