"""The Raft leader: it appends, serves fetches and advances the high watermark.

A new leader first writes a LeaderChange record. It commits nothing before that record is committed (Raft paper, 5.4.2;
KAFKA-12619). It sends new records to waiting followers at once. Its own log counts towards the majority only after the
fsync (RaftFsync.tla: LeaderFsyncBeforeIncludeInQuorum). Kafka counts it before, but handles no fetch during the fsync,
so only a single voter differs (ONLY-VOTER-UNSYNCED). A leader resigns if no majority has fetched for 1.5 fetch timeouts
(CheckQuorum, KAFKA-15489).

A *parked* fetch waits for new records, as in Kafka's purgatory. An *idle poll* is a parked fetch whose empty rounds are
not simulated until something *wakes* it (`kernel.long_poll`).
"""

from typing import Any

from fencepost.model.kernel.connection import Connection, Reply
from fencepost.model.kernel.long_poll import IdlePoll
from fencepost.model.kernel.scheduler import Timer, cancel
from fencepost.model.protocol import errors
from fencepost.model.protocol import raft as messages
from fencepost.model.raft.base import LEADER, NotLeaderError
from fencepost.model.raft.core import Role
from fencepost.model.raft.election import ElectionRole
from fencepost.model.raft.metadata_log import EpochEnd, make_batch
from fencepost.model.raft.thread import Deadline


class ParkedFetch:
    """A fetch that waits for new records, with a timer or as an idle poll. `high_watermark` is from its arrival."""

    __slots__ = ("high_watermark", "idle_poll", "reply", "request", "timer")

    def __init__(self, request: messages.RaftFetchRequest, reply: Reply, high_watermark: int | None) -> None:
        self.request = request
        self.reply = reply
        self.high_watermark = high_watermark
        self.timer: Timer | None = None
        self.idle_poll: IdlePoll | None = None


class Follower:
    """The progress of one replica in a dynamic quorum, as the leader sees it.

    end_offset: the replica's log end offset, or -1 if unknown.
    caught_up: whether a fetch ever reached the leader's log end, as of that fetch or the previous one.
    """

    __slots__ = ("_leader_end_offset", "caught_up", "end_offset", "fetched_us")

    def __init__(self) -> None:
        self.end_offset = self._leader_end_offset = -1
        self.fetched_us = 0
        self.caught_up = False

    def note_fetch(self, fetch_offset: int, leader_end_offset: int, now_us: int) -> None:
        """Update the progress from a fetch (LeaderState.ReplicaState.updateFollowerState)."""
        if fetch_offset >= leader_end_offset or 0 < self._leader_end_offset <= fetch_offset:
            self.caught_up = True
        self.end_offset, self._leader_end_offset, self.fetched_us = fetch_offset, leader_end_offset, now_us


class LeaderState:
    """The leader's state for one epoch (org.apache.kafka.raft.LeaderState).

    end_offsets: voter -> the offset of its last valid fetch, or -1. For the leader itself, its synced end offset.
    followers: (node id, directory id) -> the progress of every replica with a directory id, voter or not.
    fetched: the other voters that have fetched in the current CheckQuorum window.
    fetched_us: voter -> the time of its last fetch. observed_us: that of the last one that the history has.
    last_response: replica -> the connection and the high watermark of the last fetch response to it.
    """

    __slots__ = (
        "end_offsets",
        "epoch_start_offset",
        "fetched",
        "fetched_us",
        "followers",
        "high_watermark",
        "last_response",
        "observed_us",
        "pending",
    )

    def __init__(self, voters: tuple[int, ...], epoch_start_offset: int) -> None:
        self.epoch_start_offset = epoch_start_offset
        self.high_watermark: int | None = None
        self.end_offsets = dict.fromkeys(voters, -1)
        self.followers: dict[tuple[int, str], Follower] = {}
        self.fetched: dict[int, bool] = {}
        self.fetched_us: dict[int, int] = {}
        self.observed_us: dict[int, int] = {}
        self.pending: list[messages.RaftBatch] = []
        self.last_response: dict[int, tuple[Connection, int | None]] = {}

    def majority_end_offset(self) -> int:
        """Return the largest offset that a majority of the voters has reached."""
        end_offsets = sorted(self.end_offsets.values(), reverse=True)
        return end_offsets[len(end_offsets) // 2]

    def successors(self, leader_id: int) -> tuple[int, ...]:
        """Return the other voters, longest log first."""
        others = [voter for voter in self.end_offsets if voter != leader_id]
        return tuple(sorted(others, key=lambda voter: (-self.end_offsets[voter], voter)))


class LeaderRole(ElectionRole):
    """The Leader state."""

    _leader: LeaderState
    _drain_timer: Timer | None = None
    _check_quorum: Deadline
    _begin_epoch: Deadline
    _parked: dict[ParkedFetch, None]

    @property
    def voter_end_offsets(self) -> dict[int, int]:
        """The log end offset of each voter as this leader knows it, or -1. It is empty on other replicas."""
        return dict(self._leader.end_offsets) if self.is_leader else {}

    @property
    def next_offset(self) -> int:
        """The offset that the next appended record gets. Only meaningful on the leader."""
        if self.state == LEADER and self._leader.pending:
            return self._leader.pending[-1].end_offset
        return self.log.end_offset

    # --- gaining and losing leadership ----------------------------------------------------------------------------

    def _become_leader(self) -> None:
        role = Role(LEADER, self.epoch, self.node_id, None)
        self._enter_durably(role, self._became_leader, self._votes.granting)

    def _became_leader(self, granting_voters: tuple[int, ...]) -> None:
        """Start the epoch and write its LeaderChange record without lingering."""
        self._leader = LeaderState(self.voters, self.log.end_offset)
        if self.depends_on_others():
            self._reset_check_quorum()
        self._begin_epoch.reset(0)
        change = messages.LeaderChange(self.node_id, self.voters, granting_voters)
        records = (change, *self.bootstrap_records())
        self._leader.pending.append(make_batch(self.log.end_offset, self.epoch, records))
        self._notify_own_leadership()
        self.node.at_point("raft.became-leader")
        self._drain(self.epoch)

    def bootstrap_records(self) -> tuple[Any, ...]:
        """Return the extra records for a new leader's first batch in a dynamic quorum.

        They are needed if the log has no voter set yet, or has an outdated address for the leader.
        """
        if self.membership is None or (self.log.voters.latest is not None and not self.has_moved):
            return ()
        return messages.KRaftVersionRecord(1), messages.VotersRecord(self.updated_voters(self.own))

    def updated_voters(self, voter: messages.Voter) -> messages.VoterSet:
        """Return the voter set with this voter's entry replaced."""
        return tuple(voter if each.node_id == voter.node_id else each for each in self.voter_set)

    def _on_voters_changed(self, before: messages.VoterSet) -> None:
        """Switch to the new voter set and keep the known log end offsets (updateVoterAndObserverStates)."""
        if self.state != LEADER:
            return
        leader = self._leader
        leader.end_offsets = {
            voter.node_id: follower.end_offset if (follower := self._follower(voter)) is not None else -1
            for voter in self.voter_set
        }
        if self.counts_itself():
            leader.end_offsets[self.node_id] = self.countable_own_end()
        for voter in [voter for voter in leader.fetched if voter not in leader.end_offsets]:
            del leader.fetched[voter]
        if not self.depends_on_others():
            self._check_quorum.clear()
        elif self._check_quorum.remaining_us() is None:
            self._reset_check_quorum()

    def _follower(self, voter: messages.Voter) -> Follower | None:
        return None if voter.directory_id is None else self._leader.followers.get((voter.node_id, voter.directory_id))

    def _leave_leadership(self) -> None:
        """Drop the unwritten batches, and fail the waiting fetches with NOT_LEADER_OR_FOLLOWER."""
        self._check_quorum.clear()
        self._begin_epoch.clear()
        cancel(self._drain_timer)
        self._drain_timer = None
        self._leader.pending.clear()
        parked, self._parked = self._parked, {}
        for fetch in parked:
            self._unpark(fetch)
            self._refuse_fetch(fetch.reply, errors.NOT_LEADER_OR_FOLLOWER)

    def _send_begin_quorum_epoch(self) -> None:
        """Twice per fetch timeout, send BeginQuorumEpoch to the other voters (KAFKA-16926).

        A shortcut leaves out those that have fetched since, because they know the epoch.
        """
        if self.state != LEADER:
            return
        self._note_idle_voters()
        period_us, fetched_us = self.config.controller_quorum_fetch_timeout_us // 2, self._leader.fetched_us
        for node_id in self.other_voters:
            is_fetching = node_id in fetched_us and self.node.now_us - fetched_us[node_id] < period_us
            if not is_fetching or not self.node.simulation.takes_shortcuts:
                voter = self._voter(node_id)
                request = messages.BeginQuorumEpochRequest(self.node_id, self.epoch, node_id, voter.directory_id)
                self._ask_voter(voter, request, self._on_acknowledgement, node_id)
        self._begin_epoch.reset(period_us)

    def _on_acknowledgement(self, response: messages.QuorumEpochResponse | None, node_id: int) -> None:
        is_current = response is not None and response.error is None and response.leader_epoch == self.epoch
        if is_current and self.state == LEADER and node_id not in self.voters and not self.ignores_removed_voter():
            self._fail(f"node {node_id} has acknowledged its epoch, but is no longer a voter")
        else:
            self._on_quorum_response(response)

    def ignores_removed_voter(self) -> bool:
        """Return whether a leader ignores a response to BeginQuorumEpoch from a voter that it has removed since."""
        return True

    # --- CheckQuorum ----------------------------------------------------------------------------------------------

    def _reset_check_quorum(self, ago_us: int = 0) -> None:
        self._leader.fetched.clear()
        left_us = self.config.controller_quorum_fetch_timeout_us * 3 // 2 - ago_us
        self._check_quorum.reset(left_us if left_us > 0 else 0)

    def depends_on_others(self) -> bool:
        """Return whether CheckQuorum applies. It does not if the leader is the only voter (KAFKA-16144)."""
        return bool(self.other_voters)

    def required_fetchers(self) -> int:
        """Return how many other voters must fetch for a majority. A removed leader does not count (KAFKA-16531)."""
        return len(self.voters) // 2 + (0 if self.is_voter else 1)

    def _note_fetching_voter(self, voter: int, directory_id: str | None, at_us: int | None = None) -> None:
        """Note a voter's fetch, now or at `at_us`. Start a new CheckQuorum window when a majority has fetched."""
        leader = self._leader
        if voter == self.node_id or not self.is_voter_replica(voter, directory_id):
            return
        leader.fetched[voter] = True
        now_us = leader.fetched_us[voter] = self.node.scheduler.now_us
        if len(leader.fetched) >= self.required_fetchers():
            self._reset_check_quorum(0 if at_us is None else now_us - at_us)
        last_us = leader.observed_us.get(voter)
        if last_us is None or now_us - last_us >= self.config.controller_quorum_fetch_timeout_us // 2:
            leader.observed_us[voter] = now_us
            self.node.observe("raft-fetch", value={"replica": voter}, leader_epoch=self.epoch)

    def _note_idle_voters(self) -> None:
        """Count every idle fetch as a fetch at this moment."""
        for fetch in self._parked:
            if fetch.idle_poll is not None:
                self._note_fetching_voter(fetch.request.replica_id, fetch.request.directory_id)

    def must_resign_without_quorum(self) -> bool:
        """Return whether the leader resigns when CheckQuorum fails."""
        return True

    def _on_check_quorum(self) -> None:
        if self.state == LEADER:
            self._note_idle_voters()
            if self._check_quorum.remaining_us() is not None:
                return
            if self.must_resign_without_quorum():
                self._resign()
            else:
                self._reset_check_quorum()

    def _resign(self) -> None:
        self._become_resigned(self._leader.successors(self.node_id))

    def _resign_from(self, epoch: int) -> None:
        if self.state == LEADER and epoch == self.epoch:
            self._resign()

    # --- appending ------------------------------------------------------------------------------------------------

    def append(self, epoch: int, records: tuple[Any, ...]) -> int:
        """Append the records as one batch and return its base offset. The batch is written after the linger time.

        May be called from any thread. Raises NotLeaderError, or ValueError if `records` is empty.
        """
        if self.state != LEADER or epoch != self.epoch:
            raise NotLeaderError(f"replica {self.node_id} does not lead epoch {epoch}")
        if not records:
            raise ValueError("a batch needs at least one record")
        batch = make_batch(self.next_offset, epoch, records)
        self._leader.pending.append(batch)
        if self._drain_timer is None:
            linger_us = self.config.controller_quorum_append_linger_us
            self._drain_timer = self.thread.schedule(linger_us, self._drain, epoch)
        return batch.base_offset

    def _drain(self, epoch: int) -> None:
        """Write the pending batches, send them to waiting followers, and sync the log."""
        if self.state != LEADER or epoch != self.epoch:
            return
        cancel(self._drain_timer)
        self._drain_timer = None
        pending, self._leader.pending = self._leader.pending, []
        if not pending:
            return
        for batch in pending:
            self.log.append(self.node.now_us, batch)
        self._refresh_voters()
        self.node.at_point("raft.leader-appended")
        if self.is_voter and not self.other_voters and not self.must_sync_as_only_voter():
            self._leader.end_offsets[self.node_id] = self.log.end_offset
            self._advance_high_watermark()
        self._complete_parked()
        if delay_us := self.sync_delay_us():
            self.thread.schedule(delay_us, self._sync_later, epoch)
            self._on_leader_synced(epoch)  # what counts of the leader's own log may have grown
        else:
            self.thread.sync(self.log.file, self._on_leader_synced, epoch)

    def must_sync_as_only_voter(self) -> bool:
        """Return whether the only voter waits for its fsync before it commits what it has appended."""
        return True

    def sync_delay_us(self) -> int:
        """Return how long a leader waits after an append before it syncs its log. Kafka syncs at once."""
        return 0

    def _sync_later(self, epoch: int) -> None:
        self.thread.sync(self.log.file, self._on_leader_synced, epoch)

    def countable_own_end(self) -> int:
        """Return the offset up to which the leader's own log counts towards a majority: its synced end."""
        return self.log.synced_end_offset

    def counts_itself(self) -> bool:
        """Return whether the leader's own log counts. It does not after the leader removed itself (KAFKA-16530)."""
        return self.is_voter

    def _on_leader_synced(self, epoch: int) -> None:
        if self.state == LEADER and epoch == self.epoch:
            if self.counts_itself():
                self._leader.end_offsets[self.node_id] = self.countable_own_end()
            self._advance_high_watermark()

    # --- the high watermark ---------------------------------------------------------------------------------------

    def is_committed_by_own_epoch(self, end_offset: int, epoch_start_offset: int) -> bool:
        """Return whether a majority at `end_offset` commits it. That needs a record of the leader's own epoch."""
        return end_offset > epoch_start_offset

    def _advance_high_watermark(self) -> None:
        leader = self._leader
        end_offset = leader.majority_end_offset()
        if not self.is_committed_by_own_epoch(end_offset, leader.epoch_start_offset):
            return
        if leader.high_watermark is None or end_offset > leader.high_watermark:
            leader.high_watermark = end_offset
            for fetch in self._parked:
                if fetch.idle_poll is not None and fetch.timer is None:
                    # The current round still answers with the old high watermark, so it can stay idle.
                    fetch.timer = self.thread.schedule(fetch.idle_poll.next_round_us(), self._begin_round, fetch)
            self._set_high_watermark(end_offset)
            self._notify_own_leadership()
            self.node.at_point("raft.high-watermark")

    def may_claim(self, next_offset: int, epoch_start_offset: int) -> bool:
        """Return whether a listener at `next_offset` may be notified that this replica is the leader.

        The listener must have received the leader's LeaderChange record, and so all earlier commits (KAFKA-15345).
        """
        return next_offset > epoch_start_offset

    def _notify_own_leadership(self) -> None:
        for progress in self._listeners:
            if self.may_claim(progress.next_offset, self._leader.epoch_start_offset):
                progress.notify_leader_change(self.node_id, self.epoch)

    # --- serving fetches ------------------------------------------------------------------------------------------

    def _take_fetch_request(self, request: messages.RaftFetchRequest, reply: Reply) -> None:
        error = self._fetch_error(request.current_leader_epoch)
        if request.last_fetched_epoch > request.current_leader_epoch:
            error = errors.INVALID_REQUEST
        if error is not None:
            self._refuse_fetch(reply, error)
            return
        diverging, snapshot_id = self.log.validate(request.fetch_offset, request.last_fetched_epoch)
        if request.fetch_offset == 0 and self.log.snapshots.latest_id is not None:
            diverging, snapshot_id = None, self.log.snapshots.latest_id
        if diverging is not None or snapshot_id is not None:
            self._answer_fetch(reply, (), self._leader.high_watermark, diverging, snapshot_id)
            return
        leader = self._leader
        last_connection, last_high_watermark = leader.last_response.get(request.replica_id, (None, None))
        if last_connection is not reply.connection:
            self._wake_fetches_of(request.replica_id)
        self._note_valid_fetch(request)
        if request.fetch_offset < self.log.end_offset or request.max_wait_us == 0:
            self._answer_fetch(reply, self._read(request), leader.high_watermark)
        else:
            fetch = ParkedFetch(request, reply, leader.high_watermark)
            self._parked[fetch] = None
            if last_connection is reply.connection and last_high_watermark == leader.high_watermark:
                fetch.idle_poll = reply.go_idle(request.max_wait_us, self._on_wake, fetch)
            if fetch.idle_poll is None:
                fetch.timer = self.thread.schedule(request.max_wait_us, self._time_out_parked, fetch)

    def _wake_fetches_of(self, replica_id: int) -> None:
        """Wake the replica's idle polls, so that its next fetch is simulated.

        A late fetch on an old connection lowers the replica's offset. Its next fetch must correct that.
        """
        for fetch in self._parked:
            if fetch.idle_poll is not None and fetch.request.replica_id == replica_id:
                fetch.idle_poll.wake()

    def _begin_round(self, fetch: ParkedFetch) -> None:
        """Wake an idle poll whose next request arrives now, and sees a new high watermark."""
        if fetch.idle_poll is not None:
            fetch.high_watermark = self._leader.high_watermark
            fetch.idle_poll.wake()

    def _on_wake(self, arrived_us: int, left_us: int, fetch: ParkedFetch) -> None:
        """Give a fetch that is no longer idle a timer for its remaining wait."""
        cancel(fetch.timer)
        fetch.idle_poll = None
        if self.state == LEADER:
            self._note_fetching_voter(fetch.request.replica_id, fetch.request.directory_id, arrived_us)
        fetch.timer = self.thread.schedule(left_us, self._time_out_parked, fetch)

    def _unpark(self, fetch: ParkedFetch) -> None:
        """Cancel a parked fetch's timer, or end its idle poll."""
        cancel(fetch.timer)
        if fetch.idle_poll is not None:
            idle_poll, fetch.idle_poll = fetch.idle_poll, None
            arrived_us = idle_poll.end()
            if self.state == LEADER:
                self._note_fetching_voter(fetch.request.replica_id, fetch.request.directory_id, arrived_us)

    def _fetch_error(self, current_leader_epoch: int) -> str | None:
        if self.is_stale_epoch(current_leader_epoch):
            return errors.FENCED_LEADER_EPOCH
        if current_leader_epoch > self.epoch:
            return errors.UNKNOWN_LEADER_EPOCH
        if self.state != LEADER:
            return errors.NOT_LEADER_OR_FOLLOWER
        return errors.BROKER_NOT_AVAILABLE if self._shutting_down else None

    def _note_valid_fetch(self, request: messages.RaftFetchRequest) -> None:
        """Note the replica's progress. It has all records below the fetch offset, and a voter has synced them."""
        replica_id, directory_id = request.replica_id, request.directory_id
        if directory_id is not None:
            follower = self._leader.followers.setdefault((replica_id, directory_id), Follower())
            follower.note_fetch(request.fetch_offset, self.log.end_offset, self.node.now_us)
        if replica_id != self.node_id and self.is_voter_replica(replica_id, directory_id):
            self._note_fetching_voter(replica_id, directory_id)
            self._leader.end_offsets[replica_id] = request.fetch_offset
            self._advance_high_watermark()

    def _read(self, request: messages.RaftFetchRequest) -> tuple[messages.RaftBatch, ...]:
        return self.log.read(request.fetch_offset, self.log.end_offset, self.config.raft_max_fetch_records)

    def _complete_parked(self) -> None:
        """Respond to all parked fetches, because the log has grown."""
        parked, self._parked = self._parked, {}
        for fetch in parked:
            self._unpark(fetch)
            self._answer_fetch(fetch.reply, self._read(fetch.request), self._leader.high_watermark)

    def _time_out_parked(self, fetch: ParkedFetch) -> None:
        """Send an empty response. Its high watermark is the one from the fetch's arrival (before KIP-1166)."""
        fetch.timer = None
        if self._parked.pop(fetch, self) is None:
            self._answer_fetch(fetch.reply, (), fetch.high_watermark)

    def _answer_fetch(
        self,
        reply: Reply,
        batches: tuple[messages.RaftBatch, ...],
        high_watermark: int | None,
        diverging: EpochEnd | None = None,
        snapshot_id: messages.SnapshotId | None = None,
    ) -> None:
        self._leader.last_response[reply.peer] = reply.connection, high_watermark
        reply.send(
            messages.RaftFetchResponse(
                None, self.leader_id, self.epoch, high_watermark, batches, diverging, snapshot_id
            )
        )

    def _refuse_fetch(self, reply: Reply, error: str) -> None:
        reply.send(messages.RaftFetchResponse(error, self.leader_id, self.epoch))

    # --- serving snapshots ----------------------------------------------------------------------------------------

    def _take_snapshot_request(self, request: messages.FetchSnapshotRequest, reply: Reply) -> None:
        error = self._fetch_error(request.current_leader_epoch)
        snapshot = self.log.snapshots.get(request.snapshot_id)
        if error is None and snapshot is None:
            error = errors.SNAPSHOT_NOT_FOUND
        if error is not None or snapshot is None:
            reply.send(messages.FetchSnapshotResponse(error, self.leader_id, self.epoch))
            return
        size, position = len(snapshot.entries), request.position
        if position < 0 or position > size or (position == size and size > 0):
            reply.send(messages.FetchSnapshotResponse(errors.POSITION_OUT_OF_RANGE, self.leader_id, self.epoch))
            return
        entries = snapshot.entries[position : position + request.max_entries]
        reply.send(
            messages.FetchSnapshotResponse(
                None, self.leader_id, self.epoch, request.snapshot_id, position, size, entries, snapshot.voters
            )
        )
        self._note_fetching_voter(request.replica_id, request.directory_id)
