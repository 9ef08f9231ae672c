"""Raft elections: requesting and granting votes (KIP-595, KIP-996).

When a voter's timeout expires, it becomes Prospective and requests pre-votes in its current epoch. Only with a majority
does it become Candidate in the next epoch. A voter syncs its vote to disk before it responds. A Resigned replica
refuses votes for the rest of its epoch, and then becomes Unattached in the next epoch.

With `fencepost.raft.prevote=false`, a voter becomes Candidate directly, as in Kafka 3.9.
"""

from typing import Any

from fencepost.model.kernel.connection import Reply
from fencepost.model.protocol import errors
from fencepost.model.protocol.raft import (
    BeginQuorumEpochRequest,
    EndQuorumEpochRequest,
    QuorumEpochResponse,
    VoteRequest,
    VoteResponse,
)
from fencepost.model.raft.base import CANDIDATE, FOLLOWER, LEADER, PROSPECTIVE, RESIGNED, UNATTACHED, ElectionState
from fencepost.model.raft.core import ReplicaCore, Role, Then


class VoteCount:
    """The votes in one election, including the replica's own."""

    __slots__ = ("_majority", "_voters", "answers")

    def __init__(self, voters: tuple[int, ...], self_id: int) -> None:
        self._voters = voters
        self._majority = len(voters) // 2 + 1
        self.answers = {self_id: True}

    @property
    def granting(self) -> tuple[int, ...]:
        """The voters that granted their vote, ascending."""
        return tuple(voter for voter in self._voters if self.answers.get(voter, False))

    @property
    def is_won(self) -> bool:
        """Whether a majority has granted its vote."""
        return len(self.granting) >= self._majority

    @property
    def is_lost(self) -> bool:
        """Whether so many voters have refused that a majority is impossible."""
        refusals = sum(1 for granted in self.answers.values() if not granted)
        return len(self._voters) - refusals < self._majority


class ElectionRole(ReplicaCore):
    """The states Prospective, Candidate and Resigned, and the handling of vote requests."""

    _votes: VoteCount
    _retries = 0
    _backing_off = False
    _candidate_due_us = 0
    _successors: tuple[int, ...] = ()

    def _become_leader(self) -> None:
        raise NotImplementedError

    # --- timeouts -------------------------------------------------------------------------------------------------

    def must_ask_for_pre_votes(self) -> bool:
        """Return whether a replica must win a pre-vote before it increments the epoch (KIP-996)."""
        return self.config.raft_prevote

    def _on_timer(self) -> None:
        if self._shutting_down:
            return
        if self.state == RESIGNED:
            self._become_unattached(self.epoch + 1, self._nothing)
        elif self.state == PROSPECTIVE:
            self._lose_pre_vote()
        elif self.state == CANDIDATE and not self._backing_off and not self.must_ask_for_pre_votes():
            self._back_off()
        elif self.state == FOLLOWER and self._is_fetch_idle():
            self._timer.reset(self.config.controller_quorum_fetch_timeout_us)
        elif self.state != LEADER and self.may_be_candidate():
            self._start_election()

    def _start_election(self) -> None:
        if self.must_ask_for_pre_votes():
            self._become_prospective()
        else:
            self._become_candidate()

    def _election_time_left_us(self) -> int | None:
        """Keep the election's deadline, unless the pre-vote was rejected. Then the replica gets a new timeout."""
        if self.state == CANDIDATE or (self.state == PROSPECTIVE and not self._votes.is_lost):
            return max(0, self._candidate_due_us - self.node.wall_us)
        if self.state == RESIGNED:
            return self._timer.remaining_us() or 0
        return super()._election_time_left_us()

    # --- requesting votes -----------------------------------------------------------------------------------------

    def _become_prospective(self) -> None:
        retries = self._retries + 1 if self.state == CANDIDATE else 1
        role = Role(PROSPECTIVE, self.epoch, self.leader_id, self.voted_id)
        self._enter(role, self._ask_for_votes, (retries,))

    def _become_candidate(self) -> None:
        """Increment the epoch and vote for this replica, durably."""
        retries = self._retries
        if self.state != PROSPECTIVE:
            retries = self._retries + 1 if self.state == CANDIDATE else 1
        role = Role(CANDIDATE, self.epoch + 1, None, self.node_id)
        self._enter_durably(role, self._became_candidate, retries)

    def _became_candidate(self, retries: int) -> None:
        self.node.at_point("raft.became-candidate")
        self._ask_for_votes(retries)

    def _ask_for_votes(self, retries: int) -> None:
        """Request votes, or pre-votes if Prospective, from all other voters."""
        self._retries = retries
        self._backing_off = False
        self._votes = VoteCount(self.voters, self.node_id)
        timeout_us = self._random_election_timeout_us()
        self._candidate_due_us = self.node.wall_us + timeout_us
        self._timer.reset(timeout_us)
        for voter in self.other_voters:
            self._ask_for_vote(voter, self._transitions)
        self._count_votes()

    def _ask_for_vote(self, voter: int, transitions: int) -> None:
        if transitions != self._transitions or voter in self._votes.answers:
            return
        pre_vote, asked = self.state == PROSPECTIVE, self._voter(voter)
        request = VoteRequest(
            self.epoch, self.node_id, voter, self.log.last_epoch, self.log.end_offset, pre_vote, asked.directory_id
        )
        self._ask_voter(asked, request, self._on_vote_response, voter, transitions)

    def _on_vote_response(self, response: VoteResponse | None, voter: int, transitions: int) -> None:
        self.thread.run(self._take_vote_response, response, voter, transitions)

    def _take_vote_response(self, response: VoteResponse | None, voter: int, transitions: int) -> None:
        if response is None:
            self.thread.schedule(self.config.controller_quorum_retry_backoff_us, self._ask_for_vote, voter, transitions)
        else:
            self._take_response(
                response.error, response.leader_id, response.leader_epoch, self._note_vote, response, voter, transitions
            )

    def _note_vote(self, response: VoteResponse, voter: int, transitions: int) -> None:
        if transitions == self._transitions:
            self._votes.answers[voter] = response.vote_granted
            self._count_votes()

    def _count_votes(self) -> None:
        if self._votes.is_won:
            if self.state == PROSPECTIVE:
                self._become_candidate()
            else:
                self._become_leader()
        elif self._votes.is_lost:
            if self.state == PROSPECTIVE:
                self._lose_pre_vote()
            elif not self._backing_off:
                self._back_off()

    def _lose_pre_vote(self) -> None:
        """Return to Follower if the leader is known, and to Unattached if not. The replica keeps its vote."""
        if self.leader_id is not None:
            self._become_follower(self.epoch, self.leader_id, self._nothing)
        else:
            self._become_unattached(self.epoch, self._nothing)

    def _back_off(self) -> None:
        """Wait before the next election, with binary exponential backoff."""
        self._backing_off = True
        base_us = self.config.raft_election_backoff_base_us
        backoff_us = base_us * self._random.below(2 << min(20, max(0, self._retries - 1)))
        self._timer.reset(min(backoff_us, self.config.controller_quorum_election_backoff_max_us))

    # --- granting votes -------------------------------------------------------------------------------------------

    def _handle_vote(self, request: VoteRequest, reply: Reply) -> None:
        self.thread.run(self._take_vote_request, request, reply)

    def _take_vote_request(self, request: VoteRequest, reply: Reply) -> None:
        error = self._vote_request_error(request)
        if error is not None:
            self._answer_vote(reply, error, False)
        elif request.candidate_epoch > self.epoch:
            self._become_unattached(request.candidate_epoch, self._decide_vote, request, reply)
        else:
            self._decide_vote(request, reply)

    def _vote_request_error(self, request: VoteRequest) -> str | None:
        if request.last_epoch > request.candidate_epoch:
            return errors.INVALID_REQUEST
        if request.last_epoch == request.candidate_epoch and not request.pre_vote:
            return errors.INVALID_REQUEST
        return errors.FENCED_LEADER_EPOCH if self.is_stale_epoch(request.candidate_epoch) else None

    def _decide_vote(self, request: VoteRequest, reply: Reply) -> None:
        if not self.is_addressed(request.voter_id, request.voter_directory_id):
            self._answer_vote(reply, errors.INVALID_VOTER_KEY, False)
        elif request.pre_vote:
            reply.send(VoteResponse(None, self.leader_id, self.epoch, self.may_grant_pre_vote(request)))
        elif not self.may_grant_vote(request):
            self._answer_vote(reply, None, False)
        elif self.voted_id is None:
            self._cast_vote(request, reply)
        else:
            self._answer_vote(reply, None, True)

    def is_up_to_date(self, request: VoteRequest) -> bool:
        """Return whether the candidate's log is at least as up to date as this replica's."""
        return (request.last_epoch, request.last_end_offset) >= (self.log.last_epoch, self.log.end_offset)

    def may_grant_pre_vote(self, request: VoteRequest) -> bool:
        """Return whether to grant a pre-vote. A leader refuses, and so does a follower whose fetch has succeeded."""
        if self.state == LEADER or (self.state == FOLLOWER and self._has_fetched):
            return False
        return self.is_up_to_date(request)

    def may_grant_vote(self, request: VoteRequest) -> bool:
        """Return whether to grant a vote: one per epoch, only without a known leader, and only to an up-to-date log."""
        if self.state not in (UNATTACHED, PROSPECTIVE):
            return False
        if self.voted_id is not None:
            return self.voted_id == request.candidate_id
        return self.leader_id is None and self.is_up_to_date(request)

    def must_sync_vote(self) -> bool:
        """Return whether a vote must be durable before the response is sent."""
        return True

    def _cast_vote(self, request: VoteRequest, reply: Reply) -> None:
        self._election_file.write(ElectionState(None, self.epoch, request.candidate_id))
        if self.must_sync_vote():
            self.thread.sync(self._election_file, self._voted, request.candidate_id, reply)
        else:
            self._voted(request.candidate_id, reply)

    def _voted(self, candidate_id: int, reply: Reply) -> None:
        role = Role(self.state, self.epoch, None, candidate_id)
        self._enter(role, self._answer_cast_vote, (reply,))

    def _answer_cast_vote(self, reply: Reply) -> None:
        """Send the vote and restart the election timeout. A Prospective replica restarts its pre-vote."""
        self._answer_vote(reply, None, True)
        self.node.at_point("raft.vote-granted")
        if self.state == PROSPECTIVE:
            self._ask_for_votes(self._retries)
        else:
            self._timer.reset(self._random_election_timeout_us())

    def _answer_vote(self, reply: Reply, error: str | None, granted: bool) -> None:
        reply.send(VoteResponse(error, self.leader_id, self.epoch, granted))

    # --- resigning ------------------------------------------------------------------------------------------------

    def _become_resigned(self, successors: tuple[int, ...]) -> None:
        """Resign as leader. Listeners are not notified until the next epoch."""
        self._enter(Role(RESIGNED, self.epoch, self.node_id, self.voted_id), self._became_resigned, (successors,))

    def _became_resigned(self, successors: tuple[int, ...]) -> None:
        self._timer.reset(self._random_election_timeout_us())
        self._successors = successors
        for voter in self.other_voters:
            self._send_end_quorum_epoch(voter, self._transitions)

    def _send_end_quorum_epoch(self, voter: int, transitions: int) -> None:
        if transitions == self._transitions:
            request = EndQuorumEpochRequest(self.node_id, self.epoch, self._successors)
            self._ask_voter(self._voter(voter), request, self._on_end_quorum_response, voter, transitions)

    def _on_end_quorum_response(self, response: QuorumEpochResponse | None, voter: int, transitions: int) -> None:
        if response is None:
            self.thread.schedule(
                self.config.controller_quorum_retry_backoff_us, self._send_end_quorum_epoch, voter, transitions
            )
        else:
            self._on_quorum_response(response)

    def _on_quorum_response(self, response: QuorumEpochResponse | None) -> None:
        if response is not None:
            self.thread.run(
                self._take_response, response.error, response.leader_id, response.leader_epoch, self._nothing
            )

    # --- BeginQuorumEpoch and EndQuorumEpoch ----------------------------------------------------------------------

    def _take_quorum_request(self, leader_id: int, epoch: int, reply: Reply, then: Then, *args: Any) -> None:
        """Check the epoch and adopt the leader of a BeginQuorumEpoch or EndQuorumEpoch request."""
        if self.is_stale_epoch(epoch):
            reply.send(QuorumEpochResponse(errors.FENCED_LEADER_EPOCH, self.leader_id, self.epoch))
        else:
            self._maybe_transition(leader_id, epoch, then, *args)

    def _begin_quorum_epoch(self, request: BeginQuorumEpochRequest, reply: Reply) -> None:
        addressed = self.is_addressed(request.voter_id, request.voter_directory_id)
        error = None if addressed else errors.INVALID_VOTER_KEY
        reply.send(QuorumEpochResponse(error, self.leader_id, self.epoch))

    def _end_quorum_epoch(self, request: EndQuorumEpochRequest, reply: Reply) -> None:
        """Handle the leader's resignation. The preferred successor starts an election at once, the others later."""
        if self.state == FOLLOWER and self.leader_id == request.leader_id and self.may_be_candidate():
            self._timer.reset(self._successor_backoff_us(request.preferred_successors))
        reply.send(QuorumEpochResponse(None, self.leader_id, self.epoch))

    def _successor_backoff_us(self, successors: tuple[int, ...]) -> int:
        """Return how long this replica waits before it starts an election.

        The first successor does not wait. The wait doubles along the list, up to half the maximum backoff for the last.
        A replica that is not listed waits for the maximum. If the list is empty, no replica waits.
        """
        longest_us = self.config.controller_quorum_election_backoff_max_us
        if not successors:
            return 0
        if self.node_id not in successors:
            return longest_us
        position = successors.index(self.node_id)
        return 0 if position == 0 else longest_us >> (len(successors) - position)
