"""One partition on one broker: its role, and fetches from it (Partition.scala, UnifiedLog.scala).

The base classes are in `partition_core`, `partition_isr`, `partition_producers` and `partition_log`.

Metadata with the partition epoch that the leader already has does not clear a pending ISR change (ISR-EQUAL-EPOCH).

In Kafka a leader sends a corrupt batch unchecked, and the follower or consumer detects it. Here the leader answers
CORRUPT_MESSAGE instead. Both retry until the leader has recovered its log or another broker leads
(AbstractFetcherThread.processFetchRequest). A loading coordinator does not verify checksums.

Not modelled: the leader recovery state.
"""

from fencepost.model.broker.partition_core import FOLLOWER, LEADER, NEVER_US, FollowerState
from fencepost.model.broker.partition_log import PartitionLog
from fencepost.model.broker.storage.replica_log import UNDEFINED
from fencepost.model.kernel.fencing_checks import fencing_check
from fencepost.model.metadata.image import PartitionRegistration
from fencepost.model.protocol import errors
from fencepost.model.protocol.data import FetchRequest, FetchResponse


class Partition(PartitionLog):
    """The partition's replica on this broker."""

    # --- roles ----------------------------------------------------------------------------------------------------

    def become_leader(self, state: PartitionRegistration) -> None:
        """Become the leader or, in the same leader epoch, update the ISR from metadata."""
        new_epoch = state.leader_epoch > self.leader_epoch
        if not new_epoch and state.partition_epoch < self.partition_epoch:
            return
        if not new_epoch and not self.metadata_replaces_isr(state.partition_epoch):
            return
        was_leader = self.role == LEADER
        self._adopt(state, LEADER)
        self.isr, self.pending = state.isr, None
        if new_epoch:
            self._begin_epoch(was_leader)
        else:
            self.followers = {
                replica: self.followers.get(replica) or FollowerState(NEVER_US) for replica in self.tracked_followers()
            }
            for follower in self.followers.values():
                follower.request = None
        self.maybe_advance_high_watermark()

    def tracked_followers(self) -> tuple[int, ...]:
        """Return the followers that the leader tracks: the other replicas, and ISR members, which can be elected."""
        return tuple(replica for replica in self.replicas_and_isr() if replica != self._node.node_id)

    def metadata_replaces_isr(self, partition_epoch: int) -> bool:
        """Return whether metadata of the current leader epoch is newer. If not, a pending ISR change stays pending."""
        return partition_epoch > self.partition_epoch

    def follower_at_epoch_start(self, replica: int, caught_up_us: int, was_leader: bool) -> FollowerState:
        """Return a follower's state at the start of an epoch: its log end offset is unknown until it fetches.

        A re-elected Kafka leader keeps the old state, even if it missed epochs in between (KEPT-FOLLOWER-STATE).
        """
        return FollowerState(caught_up_us)

    def _begin_epoch(self, was_leader: bool) -> None:
        self.epoch_start_offset = self.log.end_offset
        self.log.assign_epoch(self.leader_epoch, self.log.end_offset)
        if self.log.blocked:
            self.log.after_syncs(self.maybe_advance_high_watermark)
        now_us = self._node.wall_us
        self.followers = {
            replica: self.follower_at_epoch_start(replica, now_us if replica in self.isr else NEVER_US, was_leader)
            for replica in self.tracked_followers()
        }
        self.observe_derived_state(with_producers=True)
        self._node.at_point("broker.became-leader")

    def become_follower(self, state: PartitionRegistration) -> bool:
        """Become a follower. Returns True if the leader epoch is new, because the fetcher must then restart."""
        if state.leader_epoch < self.leader_epoch or state.partition_epoch < self.partition_epoch:
            return False
        new_epoch = state.leader_epoch > self.leader_epoch
        if self.role == LEADER:
            self.observe_derived_state(with_producers=True)
        self._adopt(state, FOLLOWER)
        self.isr, self.pending = (), None
        self.followers = {}
        if not new_epoch:
            return False
        self.fetching_stopped = False
        truncation_offset = self.truncation_before_fetch()
        if truncation_offset is not None:
            self.truncate_to(truncation_offset)
        self.fail_waiting(errors.NOT_LEADER_OR_FOLLOWER)
        self._node.at_point("broker.became-follower")
        return True

    def truncation_before_fetch(self) -> int | None:
        """Return the offset to truncate to before the first fetch. None: leader epochs decide later (KIP-101)."""
        return None

    def _adopt(self, state: PartitionRegistration, role: str) -> None:
        self.role = role
        self.leader_id = state.leader
        self.leader_epoch = state.leader_epoch
        self.partition_epoch = state.partition_epoch
        self.replicas = state.replicas

    # --- being fetched from ---------------------------------------------------------------------------------------

    @fencing_check
    def epoch_error(self, current_leader_epoch: int) -> str | None:
        """Return FENCED_LEADER_EPOCH or UNKNOWN_LEADER_EPOCH for another epoch; -1 skips the check."""
        if current_leader_epoch == -1 or current_leader_epoch == self.leader_epoch:
            return None
        if current_leader_epoch < self.leader_epoch:
            return errors.FENCED_LEADER_EPOCH
        return errors.UNKNOWN_LEADER_EPOCH

    def fetch_error(self, request: FetchRequest) -> str | None:
        """Return the error for a fetch, or None (ReplicaManager.readFromLog, Partition.fetchRecords).

        The topic id is checked first, because the epoch of another topic is meaningless; then the epoch and the role.
        """
        if request.topic_id is not None and request.topic_id != self.topic_id:
            known = request.topic_id in self._manager.image.topic_names
            return errors.INCONSISTENT_TOPIC_ID if known else errors.UNKNOWN_TOPIC_ID
        error = self.epoch_error(request.current_leader_epoch)
        if error is None and self.role != LEADER:
            error = errors.NOT_LEADER_OR_FOLLOWER
        if error is None and request.replica_id >= 0 and request.replica_id not in self.followers:
            # The sender has the right epoch but is not a replica here, so one side has newer metadata.
            has_epoch = request.current_leader_epoch != -1
            error = errors.UNKNOWN_LEADER_EPOCH if has_epoch else errors.NOT_LEADER_OR_FOLLOWER
        return error

    def fetch(self, request: FetchRequest, count: bool = True) -> FetchResponse:
        """Answer a fetch with a diverging epoch or with records. If `count`, also update the follower's state.

        OFFSET_OUT_OF_RANGE includes the end offset; Kafka's follower needs a second request for that. The response has
        the high watermark from before this fetch, even if the fetch advances it (Partition.readRecords).
        """
        log, high_watermark = self.log, self.high_watermark
        error = self.fetch_error(request)
        if error is not None:
            return FetchResponse(error, high_watermark, log.start_offset, leader_epoch=self.leader_epoch)
        diverging = self.divergence(request)
        if request.fetch_offset < log.start_offset or (
            request.fetch_offset > log.end_offset if diverging is None else diverging == UNDEFINED
        ):
            earlier = tuple(epoch for epoch in log.epochs if epoch[1] < log.start_offset)
            return FetchResponse(
                errors.OFFSET_OUT_OF_RANGE, high_watermark, log.start_offset, (), (-1, log.end_offset), epochs=earlier
            )
        if count and self.may_count_fetch(diverging):
            if self._manager.image.is_stale_incarnation(request.replica_id, request.replica_epoch):
                return FetchResponse(errors.NOT_LEADER_OR_FOLLOWER, high_watermark, log.start_offset)
            self.note_fetch(request, request.current_leader_epoch == self.leader_epoch and diverging is None)
        if diverging is not None:
            return FetchResponse(None, high_watermark, log.start_offset, (), diverging, leader_epoch=self.leader_epoch)
        return self.read(request, high_watermark)

    def read(self, request: FetchRequest, high_watermark: int) -> FetchResponse:
        """Return the response to a fetch that has passed the checks of `fetch`."""
        log = self.log
        if request.replica_id >= 0:
            end_offset, stable_offset = log.end_offset, -1
        else:
            end_offset, stable_offset = self.readable_end(request.read_committed), self.last_stable_offset
        response = FetchResponse(None, high_watermark, log.start_offset, (), None, -1, self.leader_epoch, stable_offset)
        if request.fetch_offset < end_offset:
            if request.fetch_offset < log.local_start_offset:
                return self._read_remote(request, end_offset, response)
            intact_end = log.intact_end(request.fetch_offset, end_offset)
            if intact_end <= request.fetch_offset:
                return FetchResponse(errors.CORRUPT_MESSAGE, high_watermark, log.start_offset)
            batches = response.batches = log.read(request.fetch_offset, request.max_bytes, intact_end)
            if batches and request.read_committed:
                response.aborted = log.transactions.aborted_between(request.fetch_offset, batches[-1].end_offset)
        return response

    def _read_remote(self, request: FetchRequest, end_offset: int, response: FetchResponse) -> FetchResponse:
        response.local_start_offset = self.log.local_start_offset
        if request.replica_id >= 0:
            response.error = errors.OFFSET_MOVED_TO_TIERED_STORAGE
            response.epochs = tuple(self.log.epochs)
            # A new leader's may lag, but only committed records are deleted locally.
            response.high_watermark = max(response.high_watermark, response.local_start_offset)
        else:
            self._manager.remote_logs.of(self).reads.read(request, end_offset, response)
        return response

    def readable_end(self, read_committed: bool) -> int:
        """Return the offset below which a consumer may read: the last stable offset or the high watermark."""
        return self.last_stable_offset if read_committed else self.high_watermark

    def divergence(self, request: FetchRequest) -> tuple[int, int] | None:
        """Return (epoch, end offset) where the sender's log diverges; `UNDEFINED` for an unknown epoch; else None."""
        log = self.log
        if request.last_fetched_epoch < 0 or (
            request.last_fetched_epoch == log.latest_epoch and request.fetch_offset <= log.end_offset
        ):
            return None
        epoch, end_offset = log.end_offset_for_epoch(request.last_fetched_epoch)
        if (epoch, end_offset) == UNDEFINED:
            return UNDEFINED
        if epoch < request.last_fetched_epoch or end_offset < request.fetch_offset:
            return epoch, end_offset
        return None

    def may_count_fetch(self, diverging: tuple[int, int] | None) -> bool:
        """Return whether the fetch offset proves what the follower has. It does not if logs diverge (KAFKA-13141)."""
        return diverging is None

    def note_fetch(self, request: FetchRequest, is_valid: bool = False) -> None:
        """Update the follower's state from its fetch. This may expand the ISR and advance the high watermark.

        is_valid: it has this leader epoch and does not diverge, so it needs no checks if it is repeated.
        """
        replica, end_offset = request.replica_id, self.log.end_offset
        follower = self.followers.get(replica)
        if follower is None:
            return
        now_us = self._node.wall_us
        if request.fetch_offset >= end_offset:
            if now_us > follower.last_caught_up_us:  # hot path, and max() is slow
                follower.last_caught_up_us = now_us
        elif request.fetch_offset >= follower.last_fetch_leader_end_offset:
            follower.last_caught_up_us = max(follower.last_caught_up_us, follower.last_fetch_us)
        has_progressed = request.fetch_offset != follower.end_offset
        follower.request = request if is_valid else None
        follower.end_offset = request.fetch_offset
        follower.start_offset = request.log_start_offset
        follower.broker_epoch = request.replica_epoch
        follower.last_fetch_us = now_us
        follower.last_fetch_leader_end_offset = end_offset
        if replica not in self.isr:
            self.maybe_expand_isr(replica)
        if has_progressed and self.high_watermark < end_offset:
            self.maybe_advance_high_watermark()
