"""Followers and observers: they fetch the log, or a snapshot if the leader's log starts too late (KIP-595, KIP-630).

A replica has one fetch in flight at a time. The offset of a fetch acknowledges all earlier records, so a voter syncs
its log before the next fetch. Observers (brokers) do not sync. A replica that has no leader, or cannot reach it,
fetches from a random voter, as in Kafka 4.0 (KAFKA-17030).

A failed fetch is retried after a backoff that doubles, up to half the maximum fetch wait. Kafka repeats a refused one
at once. The difference only reduces the number of messages while there is no leader.
"""

from collections.abc import Callable
from typing import Any

from fencepost.model.kernel.scheduler import Timer, cancel
from fencepost.model.protocol import errors
from fencepost.model.protocol.raft import (
    FetchSnapshotRequest,
    FetchSnapshotResponse,
    QuorumEpochResponse,
    RaftBatch,
    RaftFetchRequest,
    RaftFetchResponse,
    SnapshotId,
    UpdateVoterRequest,
)
from fencepost.model.raft.base import CHANNEL, FOLLOWER, UNATTACHED
from fencepost.model.raft.core import ReplicaCore
from fencepost.model.raft.snapshots import Snapshot

READY, IN_FLIGHT, BACKING_OFF = range(3)


class FollowerRole(ReplicaCore):
    """Fetching, truncating, appending and installing snapshots."""

    _fetching = READY
    _fetch_number = 0
    _fetch_failures = 0
    _fetch_timer: Timer | None = None
    _leader_unreachable = False
    _download: tuple[SnapshotId, list[Any]] | None = None
    _update_due_us = 0

    # --- the fetch loop -------------------------------------------------------------------------------------------

    def _restart_fetching(self) -> None:
        for server in self.servers if self.membership is None else dict.fromkeys((*self.servers, *self.other_voters)):
            self.node.network.wake(self.node, server, CHANNEL)
        self._fetch_number += 1
        self._update_due_us = self._next_update_us()
        self._fetch_failures = 0
        self._fetching = READY
        self._leader_unreachable = False
        self._download = None
        cancel(self._fetch_timer)

    def _fetch(self) -> None:
        """Send the next fetch of a follower or an unattached replica. No fetch may be in flight."""
        destination = self.leader_id if self.state == FOLLOWER and not self._leader_unreachable else self._any_server()
        if destination is None:
            return
        self._fetching = IN_FLIGHT
        config, on_idle_end = self.config, None
        request: RaftFetchRequest | FetchSnapshotRequest
        callback: Callable[..., None]
        if self._download is not None:
            snapshot_id, entries = self._download
            callback = self._on_snapshot_response
            request = FetchSnapshotRequest(
                self.node_id,
                self.epoch,
                snapshot_id,
                len(entries),
                config.raft_max_fetch_records,
                self.own.directory_id,
            )
        else:
            callback = self._on_fetch_response
            request = RaftFetchRequest(
                self.node_id,
                self.epoch,
                self.log.end_offset,
                self.log.last_epoch,
                config.raft_max_fetch_wait_us,
                self.own.directory_id,
            )
            if self._has_fetched and destination == self.leader_id and not self.has_moved:
                on_idle_end = self._on_idle_end
        call = request, config.controller_quorum_request_timeout_us, callback, self._fetch_number, destination
        address = None if self._leader_unreachable else self.kept_leader_address()
        if address is None:
            self.node.request(destination, CHANNEL, *call, on_idle_end=on_idle_end)
        else:
            self.node.request_at(destination, address, CHANNEL, *call, on_idle_end=on_idle_end)

    def kept_leader_address(self) -> str | None:
        """Return None: each response renews the leader's address. Kafka can keep one (STALE-LEADER-ADDRESS)."""
        return None

    def _on_idle_end(self, answered_us: int) -> None:
        """Restart the fetch timeout from `answered_us`, the time of the idle poll's last response."""
        if self.may_be_candidate() and self.state == FOLLOWER:
            self._timer.reset(max(0, answered_us + self.config.controller_quorum_fetch_timeout_us - self.node.now_us))

    def _is_fetch_idle(self) -> bool:
        return self.leader_id is not None and self.node.network.is_idle(self.node, self.leader_id, CHANNEL)

    def _any_server(self) -> int | None:
        """Return a random server to ask for the leader, or None if there is none."""
        servers = self.servers
        return self._random.choice(servers) if servers else None

    def _back_off_fetch(self) -> None:
        config = self.config
        self._fetching = BACKING_OFF
        backoff_us = config.controller_quorum_retry_backoff_us << min(self._fetch_failures, 16)
        self._fetch_failures += 1
        backoff_us = max(1, min(backoff_us, config.raft_max_fetch_wait_us >> 1))
        self._fetch_timer = self.thread.schedule(backoff_us, self._fetch_again, self._fetch_number)

    def _fetch_again(self, number: int) -> None:
        if number == self._fetch_number and self._fetching == BACKING_OFF:
            self._fetching = READY

    def _note_answer(self, number: int, destination: int, error: str | None, answered: bool) -> bool:
        """Update the fetch loop after a response or a failure. Return False if the fetch is outdated."""
        if number != self._fetch_number:
            return False
        self._leader_unreachable = self.state == FOLLOWER and not answered and destination == self.leader_id
        if answered and error is None:
            self._fetching = READY
            self._fetch_failures = 0
        else:
            self._back_off_fetch()
        return True

    # --- fetch responses ------------------------------------------------------------------------------------------

    def _on_fetch_response(self, response: RaftFetchResponse | None, number: int, destination: int) -> None:
        self.thread.run(self._take_fetch_response, response, number, destination)

    def _take_fetch_response(self, response: RaftFetchResponse | None, number: int, destination: int) -> None:
        if response is None:
            self._note_answer(number, destination, None, False)
            return
        error, epoch = response.error, response.leader_epoch
        current = self._note_answer(number, destination, error, True)
        is_from_leader = error is None and epoch == self.epoch and self.leader_id is not None
        if is_from_leader and self.state != UNATTACHED:  # the usual case needs no transition
            self._use_fetched(response, current)
        elif is_from_leader and current and not self.follows_stored_leader():
            self._fail(f"leader {self.leader_id} has answered a fetch, but this replica is not its follower")
        else:
            self._take_response(error, response.leader_id, epoch, self._use_fetched, response, current)

    def follows_stored_leader(self) -> bool:
        """Return whether an unattached replica follows the leader that it knows only by id, once that answers."""
        return True

    def _use_fetched(self, response: RaftFetchResponse, current: bool) -> None:
        """Apply the leader's response. Ignore it if the fetch was sent in an earlier state."""
        if not current or self.state != FOLLOWER:
            return
        if response.diverging is not None:
            self._truncate(response.diverging)
        elif response.snapshot_id is not None:
            self._begin_download(response.snapshot_id)
        elif response.batches:
            self._append_fetched(response)
        else:
            self._finish_fetch(response.high_watermark)

    def is_truncation_of_committed(self, end_offset: int) -> bool:
        """Return whether a truncation to `end_offset` would drop records known to be committed (KAFKA-12460)."""
        return self.high_watermark is not None and end_offset < self.high_watermark

    def _truncate(self, diverging: tuple[int, int]) -> None:
        end_offset = self.log.truncation_offset(diverging)
        if self.is_truncation_of_committed(end_offset):
            self._fail(f"the log would be cut to {end_offset}, below the high watermark {self.high_watermark}")
            return
        self.log.truncate_to(end_offset)
        if self.log.voters.next_offset > self.log.end_offset and self.must_reread_voters():
            self.log.voters.next_offset = self.log.end_offset
        self._refresh_voters()
        self.observe_derived_state()
        self._finish_fetch(None)

    def must_reread_voters(self) -> bool:
        """Return whether the search for voter sets goes back when records that it has passed are dropped."""
        return True

    def _append_fetched(self, response: RaftFetchResponse) -> None:
        for batch in response.batches:
            if not self._append(batch):
                return
        self._refresh_voters()
        self.node.at_point("raft.appended")
        if self.must_sync_before_next_fetch():
            self.thread.sync(self.log.file, self._finish_fetch, response.high_watermark)
        else:
            self._finish_fetch(response.high_watermark)

    def _append(self, batch: RaftBatch) -> bool:
        try:
            self.log.append(self.node.now_us, batch)
        except ValueError as error:
            self._fail(str(error))
            return False
        return True

    def must_sync_before_next_fetch(self) -> bool:
        """Return whether fetched records must be durable before the next fetch acknowledges them (KAFKA-10533).

        This includes a controller that is not a voter yet, because the leader may already count it (KAFKA-17332).
        """
        return self.is_voter or self.may_join

    def _finish_fetch(self, leader_high_watermark: int | None) -> None:
        """Complete a successful fetch: restart the fetch timeout and adopt the leader's high watermark."""
        self._has_fetched = True
        if self.must_update_address():
            self._send_update_voter()
        if self.may_be_candidate():
            self._timer.reset(self.config.controller_quorum_fetch_timeout_us)
        if leader_high_watermark is None:
            return
        end_offset = self.log.end_offset
        self.leader_high_watermark = leader_high_watermark
        high_watermark = end_offset if end_offset < leader_high_watermark else leader_high_watermark
        if self.high_watermark is None or high_watermark > self.high_watermark:
            self._set_high_watermark(high_watermark)
        elif high_watermark < self.high_watermark:
            self._fail(f"the leader's high watermark is {high_watermark}, after {self.high_watermark}")

    # --- address updates ------------------------------------------------------------------------------------------

    def must_update_address(self) -> bool:
        """Return whether to report a new address to the leader now. A voter first fetches for a while (KAFKA-16534)."""
        return self.has_moved and self.node.now_us >= self._update_due_us

    def _next_update_us(self) -> int:
        return self.node.now_us + 3 * self.config.controller_quorum_fetch_timeout_us

    def _send_update_voter(self) -> None:
        """Send UpdateRaftVoter to the leader. It is repeated later if the address is still outdated."""
        self._update_due_us = self._next_update_us()
        if self.leader_id is not None:
            timeout_us = self.config.controller_quorum_request_timeout_us
            request = UpdateVoterRequest(self.epoch, self.own)
            self.node.request(self.leader_id, CHANNEL, request, timeout_us, self._on_quorum_response)

    def _on_quorum_response(self, response: QuorumEpochResponse | None) -> None:
        raise NotImplementedError

    # --- snapshots ------------------------------------------------------------------------------------------------

    @property
    def is_fetching_snapshot(self) -> bool:
        """Whether it has begun to download the leader's snapshot."""
        return self._download is not None

    def _begin_download(self, snapshot_id: SnapshotId) -> None:
        if snapshot_id not in self.log.snapshots:
            self._download = (snapshot_id, [])
        self._finish_fetch(None)

    def _on_snapshot_response(self, response: FetchSnapshotResponse | None, number: int, destination: int) -> None:
        self.thread.run(self._take_snapshot_response, response, number, destination)

    def _take_snapshot_response(self, response: FetchSnapshotResponse | None, number: int, destination: int) -> None:
        error = None if response is None else response.error
        current = self._note_answer(number, destination, error, response is not None)
        if response is None:
            return
        if current and error in (errors.SNAPSHOT_NOT_FOUND, errors.POSITION_OUT_OF_RANGE):
            self._download = None
        self._take_response(error, response.leader_id, response.leader_epoch, self._use_chunk, response, current)

    def _use_chunk(self, response: FetchSnapshotResponse, current: bool) -> None:
        if not current or self.state != FOLLOWER or self._download is None:
            return
        snapshot_id, entries = self._download
        if response.snapshot_id != snapshot_id or response.position != len(entries):
            return
        entries.extend(response.entries)
        if len(entries) < response.size:
            self._finish_fetch(None)
            return
        snapshot = Snapshot(snapshot_id, tuple(entries), response.voters)
        self._download = None
        self.thread.sync(self.log.snapshots.write(snapshot), self._install, snapshot)

    def _install(self, snapshot: Snapshot) -> None:
        """Replace the whole log with a downloaded snapshot that is now durable."""
        log = self.log
        log.snapshots.add(snapshot)
        if log.voters.next_offset >= snapshot.snapshot_id.end_offset and self.must_reread_voters():
            log.voters.next_offset = 0
        log.start_at_snapshot(snapshot.snapshot_id)
        self._refresh_voters()
        self.observe_derived_state()
        self._finish_fetch(None)
        if self.high_watermark is None or log.end_offset > self.high_watermark:
            self._set_high_watermark(log.end_offset)
