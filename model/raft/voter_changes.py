"""The leader's handling of AddRaftVoter, RemoveRaftVoter and UpdateRaftVoter (KIP-853).

One voter is added or removed at a time, so that every old majority overlaps every new one. The leader rejects a change
with the retriable REQUEST_TIMED_OUT in these cases, checked in this order:

1. Another change is in progress.
2. The leader has not committed a record of its own epoch. An earlier leader may have started a change that this one
   does not know (the bug in the original Raft thesis; Ongaro, 2015).
3. The previous change is not committed.

A new voter must respond and must have caught up with the leader. Otherwise it could block commits.

A new voter set takes effect when it is appended. The leader responds when a majority of the new set has committed it. A
leader that removes itself leads until then, without counting itself, and then resigns.

A quorum that has permanently lost a majority of its voters cannot commit a change, and Kafka has no tool to force one.
The lost voters must come back with their disks.
"""

from collections.abc import Callable
from typing import Any

from fencepost.model.kernel.connection import Reply
from fencepost.model.protocol import errors
from fencepost.model.protocol import raft as messages
from fencepost.model.raft.base import LEADER
from fencepost.model.raft.leader import LeaderRole
from fencepost.model.raft.metadata_log import make_batch

#: A replica that has not fetched for this long no longer counts as caught up.
_CAUGHT_UP_EXPIRY_US = 3_600_000_000

#: Called as `answer(error or None, *args)`, once.
Answer = Callable[..., None]


class VoterChange:
    """A voter change in progress. `offset` is that of its VotersRecord, or None before the record is appended."""

    __slots__ = ("answer", "args", "offset", "voter")

    def __init__(self, voter: messages.Voter, answer: Answer, args: tuple[Any, ...]) -> None:
        self.voter = voter
        self.answer = answer
        self.args = args
        self.offset: int | None = None


class VoterChanges(LeaderRole):
    """Adds voter changes to the Leader state."""

    _change: VoterChange | None = None

    # --- requests, from any thread --------------------------------------------------------------------------------

    def add_voter(self, voter: messages.Voter, answer: Answer, *args: Any) -> None:
        """Add a replica as a voter, then call `answer(error or None, *args)`."""
        self.thread.schedule(0, self._take_addition, VoterChange(voter, answer, args))

    def remove_voter(self, voter: messages.Voter, answer: Answer, *args: Any) -> None:
        """Turn a voter into an observer, then call `answer(error or None, *args)`."""
        self.thread.schedule(0, self._take_removal, VoterChange(voter, answer, args))

    # --- preconditions --------------------------------------------------------------------------------------------

    def _refusal(self) -> str | None:
        """Return the error with which the leader rejects a voter change now, or None."""
        if self.state != LEADER:
            return errors.NOT_LEADER_OR_FOLLOWER
        if self.is_change_pending() or not self.has_committed_in_epoch():
            return errors.REQUEST_TIMED_OUT
        if self.membership is None:
            return errors.UNSUPPORTED_VERSION
        return None if self.is_last_change_committed() else errors.REQUEST_TIMED_OUT

    def is_change_pending(self) -> bool:
        """Return whether a voter is already being added or removed."""
        return self._change is not None

    def has_committed_in_epoch(self) -> bool:
        """Return whether the leader has committed a record of its epoch, which settles earlier leaders' changes."""
        return self._leader.high_watermark is not None

    def is_last_change_committed(self) -> bool:
        """Return whether the latest voter set is committed. Two open changes could allow disjoint majorities."""
        latest, high_watermark = self.log.voters.latest, self._leader.high_watermark
        return latest is not None and high_watermark is not None and latest.offset < high_watermark

    def has_caught_up(self, voter: messages.Voter) -> bool:
        """Return whether a replica has reached the leader's log end and still fetches."""
        follower = self._follower(voter)
        return (
            follower is not None
            and follower.caught_up
            and follower.fetched_us > self.node.now_us - _CAUGHT_UP_EXPIRY_US
        )

    # --- adding and removing --------------------------------------------------------------------------------------

    def _take_addition(self, change: VoterChange) -> None:
        error = self._refusal()
        if error is None and change.voter.node_id in self.voters:
            error = errors.DUPLICATE_VOTER
        if error is not None:
            change.answer(error, *change.args)
            return
        self._begin_change(change)
        self._ask_voter(change.voter, messages.ApiVersionsRequest(), self._on_versions, change)

    def _on_versions(self, response: messages.ApiVersionsResponse | None, change: VoterChange) -> None:
        self.thread.run(self._add, response, change)

    def _add(self, response: messages.ApiVersionsResponse | None, change: VoterChange) -> None:
        """Append the new voter set if the new voter responded to ApiVersions and has caught up."""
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

    def _append_voters(self, change: VoterChange | None, voters: messages.VoterSet) -> None:
        """Write the voter set without lingering, after the pending batches."""
        offset = self.next_offset
        if change is not None:
            change.offset = offset
        self._leader.pending.append(make_batch(offset, self.epoch, (messages.VotersRecord(voters),)))
        self._drain(self.epoch)

    # --- completing a change --------------------------------------------------------------------------------------

    def _end_change(self, error: str | None) -> None:
        change, self._change = self._change, None
        if change is not None:
            change.answer(error, *change.args)

    def _expire_change(self, change: VoterChange) -> None:
        """Time the request out. Its record may still be committed later."""
        if change is self._change:
            if change.offset is None:
                value = {"voter": change.voter.node_id}
                self.node.observe("raft-addition-expired", value=value, leader_epoch=self.epoch)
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
        """Return whether a leader that has removed itself resigns now.

        It resigns when its removal is committed, even if the request has timed out (`is_awaited` is False).
        """
        return is_awaited or self.is_last_change_committed()

    def _leave_leadership(self) -> None:
        super()._leave_leadership()
        self._end_change(errors.NOT_LEADER_OR_FOLLOWER)

    # --- UpdateRaftVoter ------------------------------------------------------------------------------------------

    def _handle_api_versions(self, request: messages.ApiVersionsRequest, reply: Reply) -> None:
        reply.send(messages.ApiVersionsResponse())

    def _handle_update_voter(self, request: messages.UpdateVoterRequest, reply: Reply) -> None:
        self.thread.run(self._take_update, request, reply)

    def _take_update(self, request: messages.UpdateVoterRequest, reply: Reply) -> None:
        """Update a voter's address. The response does not wait for the commit."""
        voter = request.voter
        error = self._fetch_error(request.current_leader_epoch) or self._refusal()
        if error is None and not self.is_voter_replica(voter.node_id, voter.directory_id):
            error = errors.VOTER_NOT_FOUND
        reply.send(messages.QuorumEpochResponse(error, self.leader_id, self.epoch))
        if error is None:
            self._append_voters(None, self.updated_voters(voter))
