"""Flaws that the Raft client of current Kafka releases has, and the repaired model does not."""

from fencepost.model.bugs.affected import Affected, Condition
from fencepost.model.bugs.registry import KnownBug, Origin, Stake
from fencepost.model.raft.base import FOLLOWER
from fencepost.model.raft.core import Role
from fencepost.model.raft.replica import RaftReplica

ONLY_VOTER_UNSYNCED = "ONLY-VOTER-UNSYNCED"


class KeepsItsReadPosition(RaftReplica):
    """After a truncation, the search for voter sets continues at the former end of the log."""

    def must_reread_voters(self) -> bool:
        return False


class CommitsAloneBeforeSync(RaftReplica):
    """A leader counts its own log before the fsync. Without other voters, that commits it."""

    def must_sync_as_only_voter(self) -> bool:
        return False


class ResumesLostElection(RaftReplica):
    """A replica that has voted for itself starts as a candidate, which only a voter can be."""

    def remembers_lost_election(self) -> bool:
        return False

    def may_start_as_candidate(self) -> bool:
        return self.is_voter


class StaysUnattachedToItsLeader(RaftReplica):
    """An unattached replica that knows its leader's id takes that leader's response as a follower would."""

    def follows_stored_leader(self) -> bool:
        return False


class KeepsStoredLeadersAddress(RaftReplica):
    """An observer that starts as a follower looks for its leader, for that whole epoch, where its voter set says."""

    _stored_epoch, _address = -1, ""

    def initial_role(self) -> Role:
        role = super().initial_role()
        if role.state == FOLLOWER and self.membership is not None and not self.is_voter:
            self._stored_epoch = role.epoch
            self._address = next(voter.address for voter in self.voter_set if voter.node_id == role.leader_id)
        return role

    def kept_leader_address(self) -> str | None:
        return self._address if (self.state, self.epoch) == (FOLLOWER, self._stored_epoch) else None


class ExpectsOnlyVoters(RaftReplica):
    """A leader throws if the sender of a response to BeginQuorumEpoch is not a voter."""

    def ignores_removed_voter(self) -> bool:
        return False


_DYNAMIC = (("fencepost.quorum.dynamic", "true"),)
_VOTER_CHANGES = ("add-controller", "remove-controller")

BUGS: tuple[KnownBug, ...] = (
    KnownBug(
        "MISSED-VOTERS",
        "kraft",
        "After a truncation, a controller skips the voter changes below its former log end. If it misses two, its "
        "majority need not overlap that of the real voters, and two leaders commit. Finding this needs the faults "
        "add-controller and remove-controller.",
        "KRaftControlRecordStateMachine.truncateNewEntries in 4.3.0",
        ("NoSplitBrain", "LeaderCompleteness", "IndexMatchesSource"),
        (KeepsItsReadPosition,),
        # A broker that has missed its first voter set finds no controller, and exits. So does a node that would have to
        # truncate committed records.
        also=("MetadataMatchesRecords", "DecidedBeforeUsed", "NoUnexplainedExit", "MajorityReachedHighWatermark"),
        kafka_config=_DYNAMIC,
        faults=_VOTER_CHANGES,
        releases=Affected(
            first="3.9",
            seen=("4.3.0", "4.4.0"),
            caveat="longer timeouts and no NoOpRecords",
            read=("3.9.1", "4.0.0", "4.1.1", "4.2.0"),
            ticket="KAFKA-21753",
            merged=("trunk",),
            note="That fix changes only the truncation, and not the loading of a snapshot.",
        ),
        condition=Condition.DYNAMIC_QUORUM,
        harm="two controllers commit, and acknowledged metadata is lost",
        workaround="before the next voter change, restart each controller that has not logged the last one",
        stake=Stake.METADATA,
        trigger="After a truncation, a node appends a voter set below its former log end. It concerns the quorum for "
        "good.",
        found_by=Origin.READING,
        report="missed-voters.md",
    ),
    KnownBug(
        ONLY_VOTER_UNSYNCED,
        "kraft",
        "The only voter of a quorum acknowledges metadata before its fsync. A power loss destroys that metadata, and a "
        "broker that has applied it exits. Finding this needs --controllers 1.",
        "KafkaRaftClient.flushLeaderLog in 4.3.0; no JIRA found",
        ("MajorityReachedHighWatermark",),
        (CommitsAloneBeforeSync,),
        also=("LeaderCompleteness", "CommittedMetadataKept"),
        releases=Affected(
            first="2.8",
            seen=("4.4.0",),
            caveat="the power loss was only simulated",
            read=("2.8.0", "3.9.1", "4.3.0"),
        ),
        condition=Condition.ONE_CONTROLLER,
        harm="a power loss of the only controller can lose acknowledged metadata",
        workaround="run three controllers",
        stake=Stake.METADATA,
        trigger="The only voter commits records that are not durable. It concerns that commit, and the metadata for "
        "good if it then loses them.",
        found_by=Origin.READING,
    ),
    KnownBug(
        "REMOVED-CANDIDATE",
        "kraft",
        "A removed controller cannot start if it has lost the latest election. It prefers its own vote to the stored "
        "leader, and a candidate must be a voter. Finding this needs the faults add-controller and remove-controller.",
        "QuorumState.initialize and the constructor of CandidateState in 4.3.0; no JIRA found",
        ("NoIllegalState",),
        (ResumesLostElection,),
        also=("NoUnexplainedExit", "NoServerFault"),
        kafka_config=_DYNAMIC,
        faults=_VOTER_CHANGES,
        releases=Affected(
            first="4.0",
            seen=("4.4.0",),
            caveat="the vote was written by hand",
            read=("4.0.0", "4.1.1", "4.2.0", "4.3.0"),
            note="A follower of 3.9 does not store its vote.",
        ),
        condition=Condition.DYNAMIC_QUORUM,
        harm="a removed controller, and the broker of a combined node, exits at each start",
        workaround="delete the file quorum-state of the removed node, and of no voter",
        stake=Stake.SERVICE,
        trigger="A starting node that is no voter exits because it must be in the set of voters. It concerns that node "
        "until its next start.",
        found_by=Origin.READING,
    ),
    KnownBug(
        "STALE-LEADER-ADDRESS",
        "kraft",
        "A restarted broker keeps the former address of a controller that has moved and leads. It has stored that "
        "leader's epoch, and stopped before it fetched the new address. Until the next election, it gets the log only "
        "from bootstrap servers, and no snapshot at all.",
        "QuorumState.initialize and KafkaRaftClient.maybeTransition in 4.3.0; KAFKA-20514 is a related report",
        ("UnfencedBoundedTime",),
        (KeepsStoredLeadersAddress,),
        also=("LeaderBoundedTime", "EventuallyMetadataConverges", "NamedStateExists", "NoUnexplainedExit"),
        kafka_config=_DYNAMIC,
        faults=("move-controller",),
        releases=Affected(
            first="4.2",
            seen=("4.4.0",),
            read=("4.3.0",),
            note="The classes of 4.2.0 to 4.4.0 show it, but less often than the model. Earlier ones ask only "
            "bootstrap servers once the fetch timeout has expired.",
        ),
        condition=Condition.ANY_DYNAMIC_QUORUM,
        harm="after the active controller has moved, a restarted broker that needs a snapshot cannot start",
        workaround="restart the active controller; restarting the broker does not help",
        stake=Stake.SERVICE,
        trigger="An observer starts as the follower of a leader whose address has changed. It concerns that node until "
        "it learns of another leader, and its exit if it has not caught up in time.",
        found_by=Origin.CAMPAIGN,
    ),
    KnownBug(
        "MOVED-LEADER-UNREACHED",
        "kraft",
        "A voter cannot fetch from a leader that has moved. It has one connection for each node id, and its pre-votes "
        "keep that busy with the old, silent address of its voter set. Only a fetch would update that set.",
        "KafkaRaftClient.maybeSendVoteRequests and NetworkClient.ready in 4.4.0; no pull request found, JIRA was not "
        "searched",
        (),
        (),
        also=("EventuallyLeaderElected", "ControllerBoundedTime", "NoUnexplainedExit"),
        releases=Affected(first="4.0", seen=("4.4.0",), caveat="only in virtual time", note="3.9 was not tried."),
        condition=Condition.DYNAMIC_QUORUM,
        harm="after a controller has moved, a quorum that needs it can be down for half a minute or more",
        workaround="move a controller only while the others are a majority",
        stake=Stake.SERVICE,
        trigger="A controller that has moved is elected twice in a row without a commit, while another voter has its "
        "old address. It concerns the quorum until the next commit, and a broker that gives up its start.",
    ),
    KnownBug(
        "REFUSED-SNAPSHOT",
        "kraft",
        "A broker repeats a refused FetchSnapshot for ever. The controller cannot serialise its refusal, and answers "
        "UNKNOWN_SERVER_ERROR, so the broker learns neither of a new epoch nor that the snapshot is gone.",
        "RaftUtil.singletonFetchSnapshotResponse in 4.3.0",
        (),
        (),
        releases=Affected(
            first="4.2",
            seen=("4.2.0", "4.3.0", "4.4.0"),
            note="Earlier controllers give the same answer, but before KAFKA-19354 their brokers recover after the "
            "fetch timeout. According to the source, voters and dynamic quorums recover too.",
            ticket="KAFKA-21908",
            merged=("trunk",),
        ),
        condition=Condition.STATIC_QUORUM,
        harm="a broker never catches up if the controller restarts or deletes the snapshot during its download",
        workaround="restart the broker",
        stake=Stake.SERVICE,
    ),
    KnownBug(
        "OBSERVER-BUSY-LOOP",
        "kraft",
        "An observer without a leader uses a whole core. Once its fetch timer has expired, it polls with a timeout "
        "of 0. Brokers do so in any longer outage of the controllers.",
        "KafkaRaftClient in 4.4.0; KAFKA-19605 fixed a similar loop",
        (),
        (),
        releases=Affected(
            first="4.2",
            seen=("4.2.0", "4.4.0"),
            ticket="KAFKA-21657",
            merged=("4.2", "4.3", "4.4", "trunk"),
            note="It came with the fix of KAFKA-19354.",
        ),
        harm="each broker uses a whole core during a longer outage of the controllers",
        found_by=Origin.READING,
    ),
    KnownBug(
        "STORED-LEADER-UNKNOWN",
        "kraft",
        "A restarted node exits at its first fetch if its voter set lacks the stored leader. It starts unattached, and "
        "throws if the bootstrap server that it asks is that leader.",
        "KafkaRaftClient.handleFetchResponse in 4.3.0; no JIRA found",
        ("NoIllegalState",),
        (StaysUnattachedToItsLeader,),
        also=("NoUnexplainedExit", "NoServerFault"),
        kafka_config=_DYNAMIC,
        releases=Affected(
            first="3.9",
            seen=("4.4.0",),
            caveat="the log was emptied by hand in place of a power loss",
            read=("3.9.1", "4.0.0", "4.1.1", "4.2.0", "4.3.0"),
        ),
        condition=Condition.ANY_DYNAMIC_QUORUM,
        harm="a new node that has lost power exits when it starts again",
        workaround="start it again; if it keeps exiting, restart the active controller first",
        stake=Stake.SERVICE,
        trigger="A starting node with a stored leader exits because it expects to be a follower. It concerns that node "
        "until its next start.",
        found_by=Origin.READING,
    ),
    KnownBug(
        "REMOVED-VOTER-ANSWERS",
        "kraft",
        "The active controller exits if a voter that it has just removed answers BeginQuorumEpoch. A leader repeats "
        "that request to a slow voter, and expects only voters to answer. Finding this needs the faults add-controller "
        "and remove-controller.",
        "LeaderState.addAcknowledgementFrom in 4.3.0; JIRA was not searched",
        ("NoIllegalState",),
        (ExpectsOnlyVoters,),
        also=("NoUnexplainedExit", "NoServerFault"),
        kafka_config=_DYNAMIC,
        faults=_VOTER_CHANGES,
        releases=Affected(first="4.0", seen=("4.4.0",), read=("4.0.0", "4.3.0")),
        condition=Condition.DYNAMIC_QUORUM,
        harm="the active controller exits during the removal of a slow voter",
        workaround="stop a controller before you remove it, if the other voters are a majority",
        trigger="A leader exits because of a response from a voter that it has removed. It concerns that node until "
        "its next start.",
        found_by=Origin.CAMPAIGN,
    ),
)
