"""Rules about the elections of the metadata quorum.

*ElectionSafety.* At most one voter becomes leader of an epoch. Example: voters 1 and 3 both become leader of epoch 5.

*SingleLeader.* Whoever names a leader of an epoch names the same one. Example: observer 11 follows 1 in epoch 5 while
voter 2 follows 3 in epoch 5.

*VoteOncePerEpoch.* A voter votes for at most one candidate in an epoch, restarts and power cuts included. Example:
voter 2 grants candidate 1 its vote of epoch 5, loses power before the vote is durable, and grants candidate 3 its vote
of epoch 5 (VOTE-NOT-FSYNCED); or a former leader of epoch 5, which voted for itself, votes in it again (KAFKA-10661).

*MonotonicEpoch.* A replica's epoch never falls, restarts included. Example: voter 2 is in epoch 5, loses power and is
back in epoch 4.

Excused is only what a wiped disk (`disk-lost` of `quorum-state` with `wiped`) makes a voter forget: its own epoch, and
a vote that it had given before; a second leader only if fewer than n - majority + 1 voters still remember their vote
for the first. Where voters can change, nothing of that is excused: with an empty disk a voter is a voter no more.
"""

from typing import Any

from fencepost.checkers.core.rule import (
    WITH_QUORUM,
    Rule,
)
from fencepost.checkers.kafka.checker import BaseChecker, Target, View
from fencepost.checkers.policy import causes
from fencepost.checkers.policy.causes import NO_CAUSE, Cause, majority_can_forget
from fencepost.checkers.state.quorum_log import QUORUM_STATE
from fencepost.checkers.state.shared import SharedState
from fencepost.histories.durations import seconds
from fencepost.histories.event import Event

ELECTION_SAFETY = Rule(
    "ElectionSafety", "At most one voter becomes the leader of an epoch.",
    "Raft", modes=WITH_QUORUM, assumes=())
SINGLE_LEADER = Rule(
    "SingleLeader", "All nodes that know the leader of an epoch name the same node.",
    "KIP-595", modes=WITH_QUORUM, assumes=())
VOTE_ONCE = Rule(
    "VoteOncePerEpoch", "A voter votes for at most one candidate in an epoch, even across restarts and power loss.",
    "KIP-595", modes=WITH_QUORUM, assumes=())
MONOTONIC_EPOCH = Rule(
    "MonotonicEpoch", "The epoch of a node never decreases, even across restarts.",
    "KIP-595", modes=WITH_QUORUM, assumes=())


class RaftElections(BaseChecker):
    """Checks the rules above in constant time per event."""

    name = "raft-elections"
    rules = (ELECTION_SAFETY, SINGLE_LEADER, VOTE_ONCE, MONOTONIC_EPOCH)
    targets = (Target.SIMULATION, Target.REAL_KAFKA)
    views = (View.QUORUM,)
    needs = frozenset({"raft-state"})
    consumes = frozenset({"raft-state", "raft-vote-granted", "disk-lost"})

    def __init__(self, header: dict[str, Any], state: SharedState) -> None:
        super().__init__(header, state)
        #: epoch -> (leader, event) of the first that entered the state, and of the first that was named
        self._leaders: dict[int, tuple[int, int]] = {}
        self._named: dict[int, tuple[int, int]] = {}
        #: (voter, epoch) -> (candidate, event) of its first vote, and of its last one for somebody new
        self._votes: dict[tuple[int, int], tuple[int, int]] = {}
        self._last_votes: dict[tuple[int, int], tuple[int, int]] = {}
        #: node -> (epoch, event)
        self._epochs: dict[int, tuple[int, int]] = {}
        #: node -> (the highest epoch whose vote it was made to forget, event)
        self._wiped: dict[int, tuple[int, int]] = {}

    def feed(self, event: Event) -> None:
        if event.node is None:
            return
        if event.f == "raft-state":
            self._on_state(event, event.node)
        elif event.f == "raft-vote-granted":
            self._on_vote(event, event.node)
        elif event.key == QUORUM_STATE and event.value.get("wiped"):
            self._on_wiped(event, event.node)

    # --- epochs and leaders -----------------------------------------------------------------------------------------

    def _on_state(self, event: Event, node: int) -> None:
        epoch = (event.epochs or {})["leader_epoch"]
        known = self._epochs.get(node)
        if known is not None and epoch < known[0]:
            self.report(
                MONOTONIC_EPOCH,
                f"At {seconds(event.time_us)} node {node} entered state {event.value['state']} in epoch {epoch}, after "
                f"it had been in epoch {known[0]} (event {known[1]}). An epoch is durable before it is acted on.",
                event, (known[1],))
        self._epochs[node] = (epoch, event.index)
        if event.value["state"] == "leader":
            self._on_leader(event, node, epoch)
        leader = event.value.get("leader")
        if leader is not None:
            self._on_named(event, node, leader, epoch)

    def _on_leader(self, event: Event, node: int, epoch: int) -> None:
        first = self._leaders.setdefault(epoch, (node, event.index))
        if first[0] == node:
            return
        message = (
            f"At {seconds(event.time_us)} voter {node} became leader of epoch {epoch}, which voter {first[0]} leads "
            f"already (event {first[1]}). An epoch has at most one leader.")
        self._judge_second_leader(ELECTION_SAFETY, message, event, epoch, first)

    def _on_named(self, event: Event, node: int, leader: int, epoch: int) -> None:
        first = self._named.setdefault(epoch, (leader, event.index))
        if first[0] == leader:
            return
        message = (
            f"At {seconds(event.time_us)} node {node} takes {leader} for the leader of epoch {epoch}, which was known "
            f"to be {first[0]} (event {first[1]}). All must agree on an epoch's leader.")
        self._judge_second_leader(SINGLE_LEADER, message, event, epoch, first)

    def _judge_second_leader(self, rule: Rule, message: str, event: Event, epoch: int, first: tuple[int, int]) -> None:
        leader, index = first
        voters = self.state.voters.known
        votes = [voter for voter in voters if self._votes.get((voter, epoch), (None, 0))[0] == leader]
        forgot = [voter for voter in votes if self._has_forgotten(voter, epoch, self._votes[voter, epoch][1])]
        if forgot and majority_can_forget(len(votes) - len(forgot), len(voters)):
            self.report(rule, message, event, (index,), cause=Cause(
                causes.WIPED_DISK, f"The disks of {forgot}, which had voted for {leader}, were wiped, and too few "
                "voters still knew their vote", tuple(self._wiped[voter][1] for voter in forgot)))
        else:
            granted = [self._votes[(voter, epoch)][1] for voter in voters if (voter, epoch) in self._votes]
            self.report(rule, message, event, (index, *granted))

    # --- votes ------------------------------------------------------------------------------------------------------

    def _on_vote(self, event: Event, node: int) -> None:
        epoch = (event.epochs or {})["leader_epoch"]
        candidate = event.value["candidate"]
        self._votes.setdefault((node, epoch), (candidate, event.index))
        last = self._last_votes.setdefault((node, epoch), (candidate, event.index))
        if last[0] == candidate:
            return
        self._last_votes[(node, epoch)] = (candidate, event.index)
        message = (
            f"At {seconds(event.time_us)} voter {node} granted candidate {candidate} its vote of epoch {epoch}, which "
            f"it had given to candidate {last[0]} (event {last[1]}). A vote is durable before it is given, and given "
            f"once an epoch.")
        cause = NO_CAUSE
        if self._has_forgotten(node, epoch, last[1]):
            cause = Cause(causes.WIPED_DISK, "Its disk was wiped in between", (self._wiped[node][1],))
        self.report(VOTE_ONCE, message, event, (last[1],), cause=cause)

    def _has_forgotten(self, voter: int, epoch: int, vote: int) -> bool:
        """Whether the voter's disk was wiped after that vote (an event's index), and it is a voter still."""
        if self.state.voters.can_change or voter not in self._wiped:
            return False
        highest, wiped = self._wiped[voter]
        return epoch <= highest and wiped > vote

    def _on_wiped(self, event: Event, node: int) -> None:
        epoch, _ = self._epochs.pop(node, (-1, 0))
        self._wiped[node] = (max(epoch, self._wiped.get(node, (-1, 0))[0]), event.index)
