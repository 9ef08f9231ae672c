"""A leader's ISR and high watermark.

At most one ISR change is pending. The maximal ISR already includes a member that is being added, and still includes the
members that are being removed (KIP-497). So all members have every record below the high watermark, whatever the
controller decides.

After INELIGIBLE_REPLICA the high watermark is checked at once; Kafka waits for the next fetch or append. A proposal
that metadata has dropped may still be in flight when the next one is sent. Kafka refuses the new one locally
(OPERATION_NOT_ATTEMPTED), and proposes it again at a later fetch or lag check.
"""

from fencepost.model.broker.partition_core import LEADER, FollowerState, PartitionCore, PendingIsr
from fencepost.model.protocol import errors
from fencepost.model.protocol.controller import AlterPartitionRequest, AlterPartitionResponse

#: AlterPartition errors after which the change stays pending until metadata resolves it.
_WAIT_FOR_METADATA = (
    errors.FENCED_LEADER_EPOCH,
    errors.INVALID_UPDATE_VERSION,
    errors.INVALID_REQUEST,
    errors.NEW_LEADER_ELECTED,
)


#: The broker epoch if metadata says only that the broker is alive.
UNKNOWN_EPOCH = -1


class PartitionIsr(PartitionCore):
    """Proposes ISR changes and advances the high watermark."""

    def complete_waiting(self) -> None:
        """Answer every produce that the high watermark has passed."""
        raise NotImplementedError

    # --- the ISR --------------------------------------------------------------------------------------------------

    def is_eligible(self, replica: int) -> bool:
        """Return whether the replica's broker may join the ISR.

        It must be registered, unfenced and not shutting down (KIP-841). It must fetch with its current broker epoch, if
        metadata has that (KIP-903; not in ZooKeeper mode).
        """
        broker = self._manager.image.brokers.get(replica)
        if broker is None or not broker.active:
            return False
        return self.followers[replica].broker_epoch in (-1, broker.broker_epoch) or broker.broker_epoch == UNKNOWN_EPOCH

    def is_in_sync(self, follower: FollowerState) -> bool:
        """Return whether a follower has every record that may be committed.

        It must have reached the high watermark, and also the start of this epoch, because a new leader's high watermark
        may be stale (KAFKA-7128).
        """
        return follower.end_offset >= self.high_watermark and follower.end_offset >= self.epoch_start_offset

    def maybe_expand_isr(self, replica: int) -> None:
        """Propose to add the replica to the ISR if it is in sync and eligible."""
        follower = self.followers[replica]
        if replica in self.isr or self.pending is not None:
            return
        if self.is_in_sync(follower) and self.is_eligible(replica):
            isr = tuple(member for member in self.replicas_and_isr() if member in self.isr or member == replica)
            self._propose(isr, isr)

    def maybe_shrink_isr(self) -> None:
        """Propose to remove the members that have not caught up for replica.lag.time.max.ms (wall clock)."""
        if self.role != LEADER or self.pending is not None:
            return
        late = [
            member
            for member in self.isr
            if member != self._node.node_id and member in self.followers and self.is_lagging(self.followers[member])
        ]
        if late:
            isr = tuple(self.isr_without(late))
            if isr != self.isr:
                self._propose(isr, self.isr)

    def isr_without(self, lagging: list[int]) -> tuple[int, ...]:
        """Return the ISR to propose when these members lag. The present ISR proposes nothing."""
        return tuple(member for member in self.isr if member not in lagging)

    def is_lagging(self, follower: FollowerState) -> bool:
        """Return whether a member must leave the ISR, because it has not caught up for replica.lag.time.max.ms."""
        if follower.end_offset == self.log.end_offset:
            return False
        return self._node.wall_us - follower.last_caught_up_us > self._config.replica_lag_time_max_us

    def _propose(self, isr: tuple[int, ...], maximal: tuple[int, ...]) -> None:
        self.pending = PendingIsr(isr, maximal, self.partition_epoch)
        epochs = tuple((member, self._member_epoch(member)) for member in isr)
        self._send_alter_partition(self.pending, epochs)
        self._node.at_point("broker.isr-proposed")

    def _member_epoch(self, member: int) -> int:
        if member == self._node.node_id:
            return int(self._manager.broker_epoch)
        follower = self.followers.get(member)
        return -1 if follower is None else follower.broker_epoch

    def _send_alter_partition(self, pending: PendingIsr, epochs: tuple[tuple[int, int], ...]) -> None:
        request = AlterPartitionRequest(
            self._node.node_id,
            self._manager.broker_epoch,
            self.topic_id,
            self.index,
            self.leader_epoch,
            pending.partition_epoch,
            epochs,
        )
        self._manager.controller_channel.send(request, self._on_alter_partition, pending, self.leader_epoch, epochs)

    def _on_alter_partition(
        self,
        response: AlterPartitionResponse | None,
        pending: PendingIsr,
        leader_epoch: int,
        epochs: tuple[tuple[int, int], ...],
    ) -> None:
        """Handle the response, or None for a lost request. It is ignored if the change is no longer pending."""
        if self.pending is not pending or self.leader_epoch != leader_epoch or self.role != LEADER:
            return
        if response is not None and response.error is None:
            self._take_answer(response)
        elif response is not None and response.error == errors.INELIGIBLE_REPLICA:
            self.pending = None
            self.maybe_advance_high_watermark()
        elif response is None or not self.waits_for_metadata(response.error):
            backoff_us = self._config.controller_channel_retry_backoff_us
            self._node.schedule(backoff_us, self._retry_alter_partition, pending, leader_epoch, epochs)

    def waits_for_metadata(self, error: str | None) -> bool:
        """Return whether only newer metadata can resolve the error; other errors are retried.

        Kafka also waits after an unknown topic. That error can come from a stale controller, and then no update
        follows.
        """
        return error in _WAIT_FOR_METADATA

    def _retry_alter_partition(
        self, pending: PendingIsr, leader_epoch: int, epochs: tuple[tuple[int, int], ...]
    ) -> None:
        if self.pending is pending and self.leader_epoch == leader_epoch and self.role == LEADER:
            self._send_alter_partition(pending, epochs)

    def _take_answer(self, response: AlterPartitionResponse) -> None:
        if response.leader_epoch != self.leader_epoch or response.partition_epoch < self.partition_epoch:
            return
        if self.has_missed_higher_minimum(response):
            return  # The change stays pending until the metadata brings it, after the new minimum.
        self.pending = None
        self._manager.follower_fetches.note_change(self.name)  # a removed follower rejoins only by a new fetch
        self.isr = response.isr
        self.partition_epoch = response.partition_epoch
        self._node.at_point("broker.isr-committed")
        self.on_isr_committed()

    def has_missed_higher_minimum(self, response: AlterPartitionResponse) -> bool:
        """Return whether the controller takes the new ISR to be below min.insync.replicas, and this leader does not.

        The leader would commit without the eligible leader replicas. Kafka lacks this check (ELR-RAISED-MINIMUM).
        """
        return response.has_eligible_leaders and len(response.isr) >= self.effective_min_isr()

    def on_isr_committed(self) -> None:
        """Advance the high watermark, which no longer waits for the removed members (KAFKA-13091)."""
        self.maybe_advance_high_watermark()

    # --- the high watermark ---------------------------------------------------------------------------------------

    def counts_for_high_watermark(self, replica: int) -> bool:
        """Whether the high watermark waits for a follower: one in the maximal ISR, or one that is about to join it."""
        return replica in self.maximal_isr or self.may_join_soon(replica)

    def may_join_soon(self, replica: int) -> bool:
        """Return whether a follower outside the ISR was caught up recently and is eligible.

        A follower that is shutting down is not eligible, and must not hold the high watermark back (KAFKA-15021).
        """
        return self.was_caught_up_recently(replica) and self.is_eligible(replica)

    def was_caught_up_recently(self, replica: int) -> bool:
        """Return whether a follower was caught up within the last replica.lag.time.max.ms."""
        follower = self.followers[replica]
        caught_up = self._node.wall_us - follower.last_caught_up_us <= self._config.replica_lag_time_max_us
        return caught_up and follower.end_offset >= 0

    def has_enough_replicas(self) -> bool:
        """Return whether the committed ISR is large enough for acks=all and to commit records (KAFKA-15583)."""
        return len(self.isr) >= self.effective_min_isr()

    def maybe_advance_high_watermark(self) -> None:
        """Advance the high watermark to the lowest end offset among the replicas that it waits for."""
        log = self.log
        candidate = min(log.end_offset, *(sync.from_offset for sync in log.blocked)) if log.blocked else log.end_offset
        if self.high_watermark >= candidate or self.role != LEADER:
            return
        for replica, follower in self.followers.items():
            if follower.end_offset < candidate and self.counts_for_high_watermark(replica):
                candidate = follower.end_offset
                if candidate <= self.high_watermark:
                    return
        if self.has_enough_replicas():
            self.high_watermark = candidate

    def _announce_high_watermark(self) -> None:
        """Answer the requests that wait for a leader's new high watermark. Each assignment calls this."""
        self._node.at_point("broker.high-watermark")
        self.complete_waiting()
        self._manager.on_high_watermark(self)

    def subject_of(self, arguments: tuple[object, ...]) -> str:
        return self.name

    def recheck_high_watermark(self) -> None:
        """Recheck the high watermark periodically, because a follower that was about to join may have stopped.

        This runs every half replica.lag.time.max.ms. Kafka rechecks only after a write or a follower's progress.
        """
        self.maybe_advance_high_watermark()

    def set_follower_high_watermark(self, leader_high_watermark: int) -> None:
        """Set a follower's high watermark to the leader's, clamped to its own log. It can decrease."""
        log, high_watermark = self.log, leader_high_watermark
        if not log.start_offset <= high_watermark <= log.end_offset:
            high_watermark = max(log.start_offset, min(high_watermark, log.end_offset))
        if high_watermark != self.high_watermark:
            self.high_watermark = high_watermark
