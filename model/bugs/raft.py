"""Known bugs of the Raft quorum (`fencepost.model.raft`)."""

from fencepost.model.bugs.affected import Affected, Condition
from fencepost.model.bugs.registry import KnownBug
from fencepost.model.raft.base import LEADER, ElectionState
from fencepost.model.raft.core import Role
from fencepost.model.raft.replica import RaftReplica


class ForgetsItsLeadership(RaftReplica):
    """A restarted leader forgets that it led its epoch, and starts as Unattached without a vote."""

    def is_former_leader(self, election: ElectionState) -> bool:
        return False


class ResumesItsLeadership(RaftReplica):
    """A restarted leader keeps leading if the quorum-state file names it, even if its log has lost records."""

    def initial_role(self) -> Role:
        election: ElectionState = self._election_file.value
        if election.leader_id == self.node_id and election.leader_epoch >= self.log.last_epoch:
            return Role(LEADER, election.leader_epoch, self.node_id, None)
        return super().initial_role()


class FetchesPastItsSyncedEnd(RaftReplica):
    """A voter sends its next fetch, which acknowledges records, without syncing them."""

    def must_sync_before_next_fetch(self) -> bool:
        return False


class VotesWithoutSync(RaftReplica):
    """A vote is never synced. With a delayed sync, the window would be too short for a fault to hit."""

    def must_sync_vote(self) -> bool:
        return False


class CommitsAtEpochStart(RaftReplica):
    """Off by one: records are committed when a majority has everything before the leader's first record."""

    def is_committed_by_own_epoch(self, end_offset: int, epoch_start_offset: int) -> bool:
        return end_offset >= epoch_start_offset


class NeverChecksQuorum(RaftReplica):
    """A leader does not resign when the voters stop fetching."""

    def must_resign_without_quorum(self) -> bool:
        return False


class NeverAsksForPreVotes(RaftReplica):
    """An isolated voter keeps raising its epoch, and deposes the leader when it reconnects, as before 4.0."""

    def must_ask_for_pre_votes(self) -> bool:
        return False


BUGS: tuple[KnownBug, ...] = (
    KnownBug(
        "KAFKA-10661",
        "kraft",
        "A restarted Raft leader votes for another candidate in its own epoch. It restarts as Unattached without a "
        "vote, so the epoch gets two leaders.",
        "commit f49c6c203f6; QuorumState.initialize",
        ("ElectionSafety", "SingleLeader", "PromiseKept"),
        (ForgetsItsLeadership,),
        ("VoteOncePerEpoch", "NoIllegalState"),
        releases=Affected(first="2.7", fixed=("2.8.0",), note="2.7 has the Raft code, but no usable KRaft mode."),
    ),
    KnownBug(
        "KAFKA-10527",
        "kraft",
        "A restarted Raft leader resumes its epoch after losing unsynced records. One offset and epoch can then "
        "identify two different records.",
        "commit 05f9803d72b",
        ("LogMatching", "ConsistentCommittedData"),
        (ResumesItsLeadership,),
        releases=Affected(note="Fixed in 2.7.0, the first release with the Raft code."),
    ),
    KnownBug(
        "KAFKA-10533",
        "kraft",
        "A voter acknowledges records that it has not synced. Its next fetch counts as the acknowledgement, so a power "
        "loss drops records that the leader has committed.",
        "commit a72f0c1eac6; RaftFsync.tla",
        ("LeaderCompleteness", "LogMatching", "MajorityReachedHighWatermark"),
        (FetchesPastItsSyncedEnd,),
        ("ConsistentCommittedData",),
        releases=Affected(first="2.7", fixed=("2.8.0",), note="2.7 has the Raft code, but no usable KRaft mode."),
    ),
    KnownBug(
        "VOTE-NOT-FSYNCED",
        "kraft",
        "A vote is sent before it is synced. A voter that loses power can vote again, for another candidate in the "
        "same epoch.",
        "QuorumState.durableTransitionTo; FileQuorumStateStore.writeElectionStateToFile; KIP-595",
        ("VoteOncePerEpoch", "ElectionSafety", "MonotonicEpoch", "DurableBeforePromised"),
        (VotesWithoutSync,),
        releases=Affected(note="The quorum-state file is synced before a vote is sent."),
    ),
    KnownBug(
        "KAFKA-12619",
        "kraft",
        "A Raft leader commits before a majority has its first record. Records of earlier epochs then count as "
        "committed, but can still be overwritten (Raft paper, figure 8).",
        "commit d2c06c9c3c3",
        ("ConsistentCommittedData", "LeaderCompleteness", "MonotonicHighWatermark"),
        (CommitsAtEpochStart,),
        releases=Affected(first="2.7", fixed=("2.8.0",), note="2.7 has the Raft code, but no usable KRaft mode."),
    ),
    KnownBug(
        "KAFKA-15489",
        "kraft",
        "A Raft leader that receives nothing never resigns. It can still send, so brokers keep using a controller that "
        "cannot commit.",
        "commit 37416e1aeba; LeaderState.CHECK_QUORUM_TIMEOUT_FACTOR",
        ("StaleLeaderBoundedTime",),
        (NeverChecksQuorum,),
        releases=Affected(first="2.8", fixed=("3.7.0",)),
        condition=Condition.CONTROLLERS,
        harm="a controller that is cut off from its quorum stays active",
    ),
    KnownBug(
        "KIP-996",
        "kraft",
        "An isolated voter deposes a healthy leader when it reconnects. Without PreVote it keeps raising its epoch "
        "while it is cut off.",
        "KIP-996; KAFKA-16164",
        ("LeaderStability",),
        (NeverAsksForPreVotes,),
        releases=Affected(first="2.8", fixed=("4.0.0",), is_always_on=True),
        condition=Condition.CONTROLLERS,
        harm="a voter that was cut off deposes a healthy controller",
    ),
)
