"""Checks the elections of the metadata quorum.

Examples of violations:

- ElectionSafety: voters 1 and 3 both become leader of epoch 5.
- SingleLeader: observer 11 follows node 1 in epoch 5, while voter 2 follows node 3 in epoch 5.
- VoteOncePerEpoch: voter 2 votes for candidate 1 in epoch 5, loses power before the vote is synced, and votes for
  candidate 3 (VOTE-NOT-FSYNCED). Or a former leader votes again in its own epoch (KAFKA-10661).
- MonotonicEpoch: voter 2 is in epoch 5, loses power, and restarts in epoch 4.

*ElectionSafety*, *SingleLeader*, *VoteOncePerEpoch*, *MonotonicEpoch.* In a static quorum, a voter with a wiped disk
may forget its epoch and its votes. A second leader is then a loss by design only if the voters that remember their vote
could not have prevented it.

Where voters can change, a wiped disk explains no second vote or leader, because a node with an empty disk is no longer
a voter.
"""

from types import MappingProxyType
from typing import NamedTuple

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import MECHANISM, MESSAGES_AND_FILES, WITH_QUORUM, Layer, Rule
from fencepost.checkers.kafka.checker import BaseChecker, HistorySource, View
from fencepost.checkers.policy import causes
from fencepost.checkers.policy.causes import NO_CAUSE, Cause, majority_can_forget
from fencepost.checkers.state import exemptions
from fencepost.checkers.state.quorum_log import QUORUM_STATE
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.header import Header
from fencepost.histories.text.durations import seconds

ELECTION_SAFETY = Rule(
    "ElectionSafety",
    "At most one voter becomes the leader of an epoch.",
    "Raft",
    modes=WITH_QUORUM,
    assumes=(),
    layer=Layer.CONSENSUS,
    evidence=MESSAGES_AND_FILES,
)
SINGLE_LEADER = Rule(
    "SingleLeader",
    "All nodes that know the leader of an epoch name the same node.",
    "KIP-595",
    modes=WITH_QUORUM,
    assumes=(),
    layer=Layer.CONSENSUS,
    evidence=MESSAGES_AND_FILES,
)
VOTE_ONCE = Rule(
    "VoteOncePerEpoch",
    "A voter votes for at most one candidate in an epoch, even across restarts and power loss.",
    "KIP-595",
    modes=WITH_QUORUM,
    assumes=(),
    kind=MECHANISM,
    layer=Layer.CONSENSUS,
    evidence=MESSAGES_AND_FILES,
)
MONOTONIC_EPOCH = Rule(
    "MonotonicEpoch",
    "The epoch of a node never decreases, even across restarts.",
    "KIP-595",
    modes=WITH_QUORUM,
    assumes=(),
    kind=MECHANISM,
    layer=Layer.CONSENSUS,
    evidence=MESSAGES_AND_FILES,
)


class _Wipe(NamedTuple):
    """The loss of a node's disk: the highest epoch whose vote it has erased, and the index of its event."""

    epoch: int
    event: int


class RaftElections(BaseChecker):
    """Checks that each quorum epoch has at most one leader and one vote per voter, and that epochs never decrease.

    Takes constant time for each event.
    """

    name = "raft-elections"
    claim = ClaimKind.SINGLE_CONTROLLER
    rules = (ELECTION_SAFETY, SINGLE_LEADER, VOTE_ONCE, MONOTONIC_EPOCH)
    due = MappingProxyType({MONOTONIC_EPOCH: ev.RaftState, VOTE_ONCE: ev.RaftVoteGranted})
    targets = (HistorySource.SIMULATION, HistorySource.REAL_KAFKA)
    views = (View.QUORUM,)
    needs = frozenset({"raft-state"})

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        #: epoch -> (leader, event index), for the first node that became its leader and the first that was named as
        #: such
        self._leaders: dict[int, tuple[int, int]] = {}
        self._named: dict[int, tuple[int, int]] = {}
        #: (voter, epoch) -> its first vote, and its last change of candidate
        self._votes: dict[tuple[int, int], ev.RaftVoteGranted] = {}
        self._last_votes: dict[tuple[int, int], ev.RaftVoteGranted] = {}
        #: By node.
        self._last_states: dict[int, ev.RaftState] = {}
        self._wiped: dict[int, _Wipe] = {}

    # --- epochs and leaders -----------------------------------------------------------------------------------------

    @handles()
    def _on_state(self, event: ev.RaftState) -> None:
        node, epoch = event.node, event.leader_epoch
        known = self._last_states.get(node)
        self.compared(MONOTONIC_EPOCH)
        if (
            known is not None
            and epoch < known.leader_epoch
            and not self.is_exempt(MONOTONIC_EPOCH, exemptions.wiped_epoch(self.state, known, event), event)
        ):
            self.report(
                MONOTONIC_EPOCH,
                f"At {seconds(event.time_us)} node {node} entered state {event.state} in epoch {epoch}, after it had "
                f"been in epoch {known.leader_epoch} (event {known.index}). An epoch must be synced before it is used.",
                event,
                (known.index,),
            )
        self._last_states[node] = event
        if event.state == "leader":
            self._on_leader(event, node, epoch)
        if event.leader is not None:
            self._on_named(event, node, event.leader, epoch)

    def _on_leader(self, event: Event, node: int, epoch: int) -> None:
        self.compared(ELECTION_SAFETY)
        first, index = self._leaders.setdefault(epoch, (node, event.index))
        if first == node:
            return
        message = (
            f"At {seconds(event.time_us)} voter {node} became leader of epoch {epoch}, which voter {first} leads "
            f"already (event {index}). An epoch must have at most one leader."
        )
        self._report_second_leader(ELECTION_SAFETY, message, event, epoch, first, index)

    def _on_named(self, event: Event, node: int, leader: int, epoch: int) -> None:
        self.compared(SINGLE_LEADER)
        first, index = self._named.setdefault(epoch, (leader, event.index))
        if first == leader:
            return
        message = (
            f"At {seconds(event.time_us)} node {node} named {leader} as the leader of epoch {epoch}, but {first} "
            f"was named before (event {index}). All nodes must agree on the leader of an epoch."
        )
        self._report_second_leader(SINGLE_LEADER, message, event, epoch, first, index)

    def _report_second_leader(self, rule: Rule, message: str, event: Event, epoch: int, first: int, index: int) -> None:
        """Report a second leader of an epoch.

        first: the epoch's first leader.
        index: the index of the event that showed the first leader.
        """
        voters = self.state.voters.known
        votes = [self._votes[voter, epoch] for voter in voters if (voter, epoch) in self._votes]
        for_first = [vote for vote in votes if vote.candidate == first]
        forgot = [vote.node for vote in for_first if self._is_forgotten(vote)]
        if forgot and majority_can_forget(len(for_first) - len(forgot), len(voters)):
            why = f"The disks of {forgot}, which had voted for {first}, were wiped, and too few voters still remembered"
            wipes = tuple(self._wiped[voter].event for voter in forgot)
            self.report(rule, message, event, (index,), cause=Cause(causes.WIPED_DISK, f"{why} their vote", wipes))
        else:
            self.report(rule, message, event, (index, *(vote.index for vote in votes)))

    # --- votes ------------------------------------------------------------------------------------------------------

    @handles()
    def _on_vote(self, event: ev.RaftVoteGranted) -> None:
        node, epoch, candidate = event.node, event.leader_epoch, event.candidate
        self._votes.setdefault((node, epoch), event)
        last = self._last_votes.setdefault((node, epoch), event)
        self.compared(VOTE_ONCE)
        if last.candidate == candidate:
            return
        self._last_votes[(node, epoch)] = event
        message = (
            f"At {seconds(event.time_us)} voter {node} granted candidate {candidate} its vote of epoch {epoch}, which "
            f"it had given to candidate {last.candidate} (event {last.index}). A voter must sync its vote "
            "before it responds, and vote only once in an epoch."
        )
        cause = NO_CAUSE
        if self._is_forgotten(last):
            cause = Cause(causes.WIPED_DISK, "Its disk was wiped in between", (self._wiped[node].event,))
        self.report(VOTE_ONCE, message, event, (last.index,), cause=cause)

    def _is_forgotten(self, vote: ev.RaftVoteGranted) -> bool:
        """Return whether the node's disk was wiped after its vote, and it is still a voter."""
        wipe = self._wiped.get(vote.node)
        if wipe is None or self.state.voters.can_change:
            return False
        return vote.leader_epoch <= wipe.epoch and wipe.event > vote.index

    @handles()
    def _on_disk_lost(self, event: ev.DiskLost) -> None:
        if event.key == QUORUM_STATE and event.wiped:
            last = self._last_states.get(event.node)
            epoch = -1 if last is None else last.leader_epoch
            if event.node in self._wiped:
                epoch = max(epoch, self._wiped[event.node].epoch)
            self._wiped[event.node] = _Wipe(epoch, event.index)
