"""Checks the elections of the metadata quorum.

Examples of violations:

- ElectionSafety: voters 1 and 3 both become leader of epoch 5.
- SingleLeader: observer 11 follows node 1 in epoch 5, while voter 2 follows node 3 in epoch 5.
- VoteOncePerEpoch: voter 2 votes for candidate 1 in epoch 5, loses power before the vote is synced, and votes for
  candidate 3 (VOTE-NOT-FSYNCED). Or a former leader votes again in its own epoch (KAFKA-10661).
- MonotonicEpoch: voter 2 is in epoch 5, loses power, and restarts in epoch 4.

*ElectionSafety*, *SingleLeader*, *VoteOncePerEpoch*, *MonotonicEpoch.* In a static quorum, a voter with a wiped disk
may forget its epoch and its votes. A second leader is then an expected loss only if the voters that remember their vote
could not have prevented it.

Where voters can change, a wiped disk explains no second vote or leader, because a node with an empty disk is no longer
a voter.
"""

from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import WITH_QUORUM, Rule
from fencepost.checkers.kafka.checker import BaseChecker, Target, View
from fencepost.checkers.policy import causes
from fencepost.checkers.policy.causes import NO_CAUSE, Cause, majority_can_forget
from fencepost.checkers.state.quorum_log import QUORUM_STATE
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.durations import seconds
from fencepost.histories.event import Event
from fencepost.histories.header import Header

ELECTION_SAFETY = Rule(
    "ElectionSafety", "At most one voter becomes the leader of an epoch.", "Raft", modes=WITH_QUORUM, assumes=()
)
SINGLE_LEADER = Rule(
    "SingleLeader",
    "All nodes that know the leader of an epoch name the same node.",
    "KIP-595",
    modes=WITH_QUORUM,
    assumes=(),
)
VOTE_ONCE = Rule(
    "VoteOncePerEpoch",
    "A voter votes for at most one candidate in an epoch, even across restarts and power loss.",
    "KIP-595",
    modes=WITH_QUORUM,
    assumes=(),
)
MONOTONIC_EPOCH = Rule(
    "MonotonicEpoch",
    "The epoch of a node never decreases, even across restarts.",
    "KIP-595",
    modes=WITH_QUORUM,
    assumes=(),
)


class RaftElections(BaseChecker):
    """Takes constant time for each event."""

    name = "raft-elections"
    claim = ClaimKind.SINGLE_CONTROLLER
    rules = (ELECTION_SAFETY, SINGLE_LEADER, VOTE_ONCE, MONOTONIC_EPOCH)
    due = MappingProxyType({MONOTONIC_EPOCH: ev.RaftState, VOTE_ONCE: ev.RaftVoteGranted})
    targets = (Target.SIMULATION, Target.REAL_KAFKA)
    views = (View.QUORUM,)
    needs = frozenset({"raft-state"})

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        #: epoch -> (leader, event index), for the first node that became its leader and the first that was named as
        #: such
        self._leaders: dict[int, tuple[int, int]] = {}
        self._named: dict[int, tuple[int, int]] = {}
        #: (voter, epoch) -> (candidate, event index), for its first vote and for its last change of candidate
        self._votes: dict[tuple[int, int], tuple[int, int]] = {}
        self._last_votes: dict[tuple[int, int], tuple[int, int]] = {}
        #: node -> (epoch, event)
        self._epochs: dict[int, tuple[int, int]] = {}
        #: node -> (the highest epoch whose vote a wiped disk erased, event index)
        self._wiped: dict[int, tuple[int, int]] = {}

    # --- epochs and leaders -----------------------------------------------------------------------------------------

    @handles()
    def _on_state(self, event: ev.RaftState) -> None:
        node, epoch = event.node, event.leader_epoch
        known = self._epochs.get(node)
        if known is not None or node not in self._wiped:  # The first check after a wipe is counted as skipped.
            self.compared(MONOTONIC_EPOCH)
        if known is not None and epoch < known[0]:
            self.report(
                MONOTONIC_EPOCH,
                f"At {seconds(event.time_us)} node {node} entered state {event.state} in epoch {epoch}, after it had "
                f"been in epoch {known[0]} (event {known[1]}). An epoch must be synced before it is used.",
                event,
                (known[1],),
            )
        self._epochs[node] = (epoch, event.index)
        if event.state == "leader":
            self._on_leader(event, node, epoch)
        if event.leader is not None:
            self._on_named(event, node, event.leader, epoch)

    def _on_leader(self, event: Event, node: int, epoch: int) -> None:
        self.compared(ELECTION_SAFETY)
        first = self._leaders.setdefault(epoch, (node, event.index))
        if first[0] == node:
            return
        message = (
            f"At {seconds(event.time_us)} voter {node} became leader of epoch {epoch}, which voter {first[0]} leads "
            f"already (event {first[1]}). An epoch must have at most one leader."
        )
        self._report_second_leader(ELECTION_SAFETY, message, event, epoch, first)

    def _on_named(self, event: Event, node: int, leader: int, epoch: int) -> None:
        self.compared(SINGLE_LEADER)
        first = self._named.setdefault(epoch, (leader, event.index))
        if first[0] == leader:
            return
        message = (
            f"At {seconds(event.time_us)} node {node} named {leader} as the leader of epoch {epoch}, but {first[0]} "
            f"was named before (event {first[1]}). All nodes must agree on the leader of an epoch."
        )
        self._report_second_leader(SINGLE_LEADER, message, event, epoch, first)

    def _report_second_leader(self, rule: Rule, message: str, event: Event, epoch: int, first: tuple[int, int]) -> None:
        leader, index = first
        voters = self.state.voters.known
        votes = [voter for voter in voters if self._votes.get((voter, epoch), (None, 0))[0] == leader]
        forgot = [voter for voter in votes if self._has_forgotten(voter, epoch, self._votes[voter, epoch][1])]
        if forgot and majority_can_forget(len(votes) - len(forgot), len(voters)):
            why = (
                f"The disks of {forgot}, which had voted for {leader}, were wiped, and too few voters still remembered"
            )
            wipes = tuple(self._wiped[voter][1] for voter in forgot)
            self.report(rule, message, event, (index,), cause=Cause(causes.WIPED_DISK, f"{why} their vote", wipes))
        else:
            granted = [self._votes[(voter, epoch)][1] for voter in voters if (voter, epoch) in self._votes]
            self.report(rule, message, event, (index, *granted))

    # --- votes ------------------------------------------------------------------------------------------------------

    @handles()
    def _on_vote(self, event: ev.RaftVoteGranted) -> None:
        node, epoch, candidate = event.node, event.leader_epoch, event.candidate
        self._votes.setdefault((node, epoch), (candidate, event.index))
        last = self._last_votes.setdefault((node, epoch), (candidate, event.index))
        self.compared(VOTE_ONCE)
        if last[0] == candidate:
            return
        self._last_votes[(node, epoch)] = (candidate, event.index)
        message = (
            f"At {seconds(event.time_us)} voter {node} granted candidate {candidate} its vote of epoch {epoch}, which "
            f"it had given to candidate {last[0]} (event {last[1]}). A voter must sync its vote before it responds, "
            "and vote only once in an epoch."
        )
        cause = NO_CAUSE
        if self._has_forgotten(node, epoch, last[1]):
            cause = Cause(causes.WIPED_DISK, "Its disk was wiped in between", (self._wiped[node][1],))
        self.report(VOTE_ONCE, message, event, (last[1],), cause=cause)

    def _has_forgotten(self, voter: int, epoch: int, vote: int) -> bool:
        """Return whether the node's disk was wiped after its vote (an event index), and it is still a voter."""
        if self.state.voters.can_change or voter not in self._wiped:
            return False
        highest, wiped = self._wiped[voter]
        return epoch <= highest and wiped > vote

    @handles()
    def _on_disk_lost(self, event: ev.DiskLost) -> None:
        if event.key == QUORUM_STATE and event.wiped:
            epoch, _ = self._epochs.pop(event.node, (-1, 0))
            if epoch > 0:
                self.skip(MONOTONIC_EPOCH, causes.WIPED_DISK)
            self._wiped[event.node] = (max(epoch, self._wiped.get(event.node, (-1, 0))[0]), event.index)
