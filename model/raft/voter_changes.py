"""Changing the voters: AddRaftVoter, RemoveRaftVoter and UpdateRaftVoter (KIP-853), at the leader.

One voter at a time comes or goes, so that any majority before and any after have a voter in common. A change is refused
with REQUEST_TIMED_OUT, which asks for patience, in this order: while another one is under way; before the leader has
committed a record of its own epoch, for an earlier leader may have begun a change that it does not know of (the mistake
in Raft's first description, Ongaro 2015); and until the last change is committed. A new voter must answer, and must
have caught up with the leader, or it would hold up what is committed.

The voters count from the moment on which they are in the log. Who asked hears of it once they are committed, by the
majority of the new ones. A leader that has removed itself leads on until then, without counting itself, and resigns.

There is no way back for a quorum that has lost a majority of its voters for good: no change can be committed any more,
and Kafka has no tool that does without. They must come back with their disks.
"""

from collections.abc import Callable
from typing import Any

from fencepost.model.kernel.connection import Reply
from fencepost.model.protocol import errors
from fencepost.model.protocol.raft import (
    ApiVersionsRequest,
    ApiVersionsResponse,
    QuorumEpochResponse,
    UpdateVoterRequest,
    Voter,
    VoterSet,
    VotersRecord,
)
from fencepost.model.raft.core import LEADER
from fencepost.model.raft.leader import LeaderRole
from fencepost.model.raft.metadata_log import make_batch

#: A replica that has not fetched for so long counts as gone, not as caught up.
_FORGOTTEN_AFTER_US = 3_600_000_000

#: Called as `answer(error or None, *args)`, once.
Answer = Callable[..., None]


class VoterChange:
    """A change under way. offset: its record's, None before there is one."""

    __slots__ = ("answer", "args", "offset", "voter")

    def __init__(self, voter: Voter, answer: Answer, args: tuple[Any, ...]) -> None:
        self.voter = voter
        self.answer = answer
        self.args = args
        self.offset: int | None = None


class VoterChanges(LeaderRole):
    """The leader's part in changes of the voters."""

    _change: VoterChange | None = None

    # --- requests, from any thread --------------------------------------------------------------------------------

    def add_voter(self, voter: Voter, answer: Answer, *args: Any) -> None:
        """Make a replica a voter; `answer(error or None, *args)` follows."""
        self.thread.schedule(0, self._take_addition, VoterChange(voter, answer, args))

    def remove_voter(self, voter: Voter, answer: Answer, *args: Any) -> None:
        """Make a voter an observer; `answer(error or None, *args)` follows."""
        self.thread.schedule(0, self._take_removal, VoterChange(voter, answer, args))

    # --- what must be true before ---------------------------------------------------------------------------------

    def _refusal(self) -> str | None:
        """Why the leader changes no voters now, or None."""
        if self.state != LEADER:
            return errors.NOT_LEADER_OR_FOLLOWER
        if self.is_change_pending() or not self.has_committed_in_epoch():
            return errors.REQUEST_TIMED_OUT
        if self.membership is None:
            return errors.UNSUPPORTED_VERSION
        return None if self.is_last_change_committed() else errors.REQUEST_TIMED_OUT

    def is_change_pending(self) -> bool:
        """Whether a voter is being added or removed already."""
        return self._change is not None

    def has_committed_in_epoch(self) -> bool:
        """Whether the leader has committed a record of its own epoch, by which what earlier leaders began is known."""
        return self._leader.high_watermark is not None

    def is_last_change_committed(self) -> bool:
        """Whether the last voters that the log names are committed: two changes at once could part the majorities."""
        latest, high_watermark = self.log.voters.latest, self._leader.high_watermark
        return latest is not None and high_watermark is not None and latest.offset < high_watermark

    def has_caught_up(self, voter: Voter) -> bool:
        """Whether a replica has had all that the leader has, and still fetches."""
        follower = self._follower(voter)
        return (follower is not None and follower.caught_up
                and follower.fetched_us > self.node.now_us - _FORGOTTEN_AFTER_US)

    # --- adding and removing --------------------------------------------------------------------------------------

    def _take_addition(self, change: VoterChange) -> None:
        error = self._refusal()
        if error is None and change.voter.node_id in self.voters:
            error = errors.DUPLICATE_VOTER
        if error is not None:
            change.answer(error, *change.args)
            return
        self._begin_change(change)
        self._ask_voter(change.voter, ApiVersionsRequest(), self._on_versions, change)

    def _on_versions(self, response: ApiVersionsResponse | None, change: VoterChange) -> None:
        self.thread.run(self._add, response, change)

    def _add(self, response: ApiVersionsResponse | None, change: VoterChange) -> None:
        """The new voter has answered, or has not."""
        if change is not self._change:
            return
        if response is None or not self.has_caught_up(change.voter):
            self._end_change(errors.REQUEST_TIMED_OUT)
        else:
            self._append_voters(change, tuple(sorted((*self.voter_set, change.voter))))

    def _take_removal(self, change: VoterChange) -> None:
        voter, error = change.voter, self._refusal()
        left = tuple(each for each in self.voter_set if each[:2] != voter[:2])
        if error is None and (len(left) == len(self.voter_set) or not left):
            error = errors.VOTER_NOT_FOUND
        if error is not None:
            change.answer(error, *change.args)
            return
        self._begin_change(change)
        self._append_voters(change, left)

    def _begin_change(self, change: VoterChange) -> None:
        self._change = change
        self.thread.schedule(self.config.controller_quorum_request_timeout_us, self._expire_change, change)

    def _append_voters(self, change: VoterChange | None, voters: VoterSet) -> None:
        """Write the voters at once, behind what lingers."""
        offset = self.next_offset
        if change is not None:
            change.offset = offset
        self._leader.pending.append(make_batch(offset, self.epoch, (VotersRecord(voters),)))
        self._drain(self.epoch)

    # --- the end of a change --------------------------------------------------------------------------------------

    def _end_change(self, error: str | None) -> None:
        change, self._change = self._change, None
        if change is not None:
            change.answer(error, *change.args)

    def _expire_change(self, change: VoterChange) -> None:
        """Its record may be committed all the same."""
        if change is self._change:
            self._end_change(errors.REQUEST_TIMED_OUT)

    def _advance_high_watermark(self) -> None:
        super()._advance_high_watermark()
        change, high_watermark = self._change, self._leader.high_watermark
        is_done = change is not None and change.offset is not None and change.offset < (high_watermark or 0)
        if is_done:
            self._end_change(None)
        if not self.is_voter and self.must_resign_as_observer(is_done):
            self.thread.schedule(0, self._resign_from, self.epoch)

    def must_resign_as_observer(self, is_awaited: bool) -> bool:
        """Whether a leader that is no voter gives up: once the voters without it are committed, though nobody may wait
        for that any more."""
        return is_awaited or self.is_last_change_committed()

    def _leave_leadership(self) -> None:
        super()._leave_leadership()
        self._end_change(errors.NOT_LEADER_OR_FOLLOWER)

    # --- updating -------------------------------------------------------------------------------------------------

    def _handle_api_versions(self, request: ApiVersionsRequest, reply: Reply) -> None:
        reply.send(ApiVersionsResponse())

    def _handle_update_voter(self, request: UpdateVoterRequest, reply: Reply) -> None:
        self.thread.run(self._take_update, request, reply)

    def _take_update(self, request: UpdateVoterRequest, reply: Reply) -> None:
        """A voter is to be found elsewhere; it is answered without waiting for the commit."""
        voter = request.voter
        error = self._fetch_error(request.current_leader_epoch) or self._refusal()
        if error is None and not self.is_voter_replica(voter.node_id, voter.directory_id):
            error = errors.VOTER_NOT_FOUND
        reply.send(QuorumEpochResponse(error, self.leader_id, self.epoch))
        if error is None:
            self._append_voters(None, self.updated_voters(voter))
