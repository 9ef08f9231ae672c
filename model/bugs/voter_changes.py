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
        "A leader that has removed itself from the voters still counts its own log: what it calls committed, its own "
        f"removal first of all, is held by too few of the voters that are left. {_FAULT}",
        "commit f880ad6ccfe; LeaderState.maybeUpdateHighWatermark", ("MajorityReachedHighWatermark",),
        (CountsItselfAsObserver,), kafka_config=_NEEDS, faults=_KINDS,
    ),
    KnownBug(
        "KAFKA-16531", "kraft",
        "A leader that has removed itself from the voters takes itself for a part of the majority that follows it, and "
        f"leads on without one. {_FAULT}",
        "commit d646a09dd0b; LeaderState.updateCheckQuorumForFollowingVoter", ("StaleLeaderBoundedTime",),
        (HearsItselfAsObserver,), kafka_config=_NEEDS, faults=_KINDS,
    ),
    KnownBug(
        "ONLY-VOTER-AWAY", "kraft",
        "Of two controllers the active one is removed from the voters while the other is away. It takes the only voter "
        f"that is left for itself, and leads on without ever committing anything. {_FAULT}",
        "LeaderState.timeUntilCheckQuorumExpires in 4.1.0; no JIRA found", ("StaleLeaderBoundedTime",),
        (TakesTheOnlyVoterForItself,), ("ControllerBoundedTime",), kafka_config=_NEEDS, faults=_KINDS,
    ),
    KnownBug(
        "REMOVED-LEADER-NEEDED", "kraft",
        "Of two controllers the active one is removed from the voters, and ends before the other one has heard of it. "
        f"Back again, it stands for no election, and does not vote for the other, whose log is shorter. {_FAULT}",
        "QuorumState.transitionToCandidate in 4.1.0; Raft, 4.2.2; no JIRA found",
        ("EventuallyLeaderElected", "ControllerBoundedTime"), (StandsNoMore,), kafka_config=_NEEDS, faults=_KINDS,
    ),
    KnownBug(
        "REMOVED-LEADER-STAYS", "kraft",
        "The active controller is removed from the voters, and the commit of that takes longer than the request may: "
        f"it goes on controlling the cluster as no voter. {_FAULT}",
        "RemoveVoterHandler.highWatermarkUpdated in 4.1.0; no JIRA found", ("EventuallyLeaderElected",),
        (ResignsIfSomebodyWaits,), kafka_config=_NEEDS, faults=_KINDS,
    ),
    KnownBug(
        "KAFKA-17608", "kraft",
        "The active controller is removed from the voters. It has to go back to its state after the removal was "
        f"committed, which it has not kept, and crashes. {_FAULT}",
        "PR apache/kafka#17146; commit 68b97705062", ("NoIllegalState",), (KeepsNoStateAfterControlBatches,),
        kafka_config=_NEEDS, faults=_KINDS,
    ),
    KnownBug(
        "KAFKA-17332", "kraft",
        "A controller that is no voter yet does not sync what it fetches. The leader counts it as soon as it is made "
        f"one, and a power cut loses what is committed. {_FAULT}",
        "commit ee71156295f; KafkaRaftClient.appendAsFollower", ("MajorityReachedHighWatermark", "LeaderCompleteness"),
        (FollowsWithoutSync,), kafka_config=_NEEDS, faults=_KINDS,
    ),
    KnownBug(
        "VOTER-WITHOUT-DIRECTORY", "kraft",
        "A voter that comes back with an empty disk still votes and is counted, for only its id is looked at: it may "
        "elect a leader that lacks what it had acknowledged.",
        "KIP-853, motivation; VoterSet.VoterNode.isVoter", ("LeaderCompleteness", "VoteOncePerEpoch", "ElectionSafety"),
        (KnowsVotersById,), ("ConsistentCommittedData", "MonotonicHighWatermark", "NoIllegalState"),
        kafka_config=_NEEDS, faults=_KINDS,
    ),
    KnownBug(
        "VOTER-CHANGES-AT-ONCE", "kraft",
        "The next voter is removed before the removal of the last one is committed: a leader without followers is left "
        f"as its own majority. {_FAULT}",
        "Raft, 4.1; RemoveVoterHandler.handleRemoveVoterRequest", ("LeaderCompleteness", "ConsistentCommittedData"),
        (ChangesBeforeCommit,), ("MonotonicHighWatermark", "NoIllegalState"), kafka_config=_NEEDS, faults=_KINDS,
    ),
)
