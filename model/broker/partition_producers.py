"""A leader's checks of producers' batches and markers, and the expiry of producers (UnifiedLog, ProducerAppendInfo).

The first batch of a transaction is appended only after the transaction coordinator has confirmed that the partition is
in that transaction (KIP-890, see `verification`). A guard covers the time between the question and the append. A marker
removes the guard, so a batch cannot reopen a transaction that has ended in between.

The checks are those of Kafka 4.2 and later. A leader accepts any sequence number from an unknown idempotent producer.
"""

from fencepost.model.broker.partition_core import VerificationGuard
from fencepost.model.broker.partition_isr import PartitionIsr
from fencepost.model.broker.storage.producer_state import ProducerEntry
from fencepost.model.kernel.fencing_checks import fencing_check
from fencepost.model.protocol import errors
from fencepost.model.protocol.records import MAX_SEQUENCE, RecordBatch


class PartitionProducers(PartitionIsr):
    """Decides whether a batch with a producer id may be appended."""

    # --- verification -------------------------------------------------------------------------------------------------

    @fencing_check
    def is_fenced(self, producer_id: int, producer_epoch: int) -> bool:
        """Return whether this log has a newer epoch of the producer."""
        return producer_epoch < self.log.producers.epoch(producer_id)

    def has_open_transaction(self, producer_id: int, producer_epoch: int) -> bool:
        """Return whether the producer has an open transaction of this epoch here, which needs no more verification."""
        return producer_id in self.log.transactions.open and self.log.producers.epoch(producer_id) == producer_epoch

    def guard_for(
        self, producer_id: int, producer_epoch: int, sequence: int, transaction_version: int
    ) -> VerificationGuard:
        """Return the producer's guard, which is created if it has none, and note the batch that waits for it."""
        guard = self.guards.get(producer_id)
        if guard is None:
            guard = self.guards[producer_id] = VerificationGuard(
                producer_epoch, sequence, transaction_version, self._node.wall_us
            )
        elif producer_epoch > guard.epoch or (producer_epoch == guard.epoch and sequence < guard.lowest_sequence):
            guard.epoch, guard.lowest_sequence = producer_epoch, sequence
        return guard

    def is_verified(self, batch: RecordBatch, guard: VerificationGuard | None) -> bool:
        """Return whether a transactional batch continues an open transaction, or its guard is still the producer's."""
        return (
            not self._config.transaction_partition_verification_enable
            or self.has_open_transaction(batch.producer_id, batch.producer_epoch)
            or (guard is not None and self.guards.get(batch.producer_id) is guard)
        )

    def release_guard(self, batch: RecordBatch) -> None:
        """Remove the producer's guard after a transactional batch or a marker was appended."""
        guard = self.guards.get(batch.producer_id)
        if guard is not None and not self.is_marker_of_previous_transaction(batch, guard):
            del self.guards[batch.producer_id]

    def is_marker_of_previous_transaction(self, batch: RecordBatch, guard: VerificationGuard) -> bool:
        """In protocol version 2, a marker has the epoch of the next transaction's records (KAFKA-18575)."""
        return batch.marker is not None and guard.transaction_version >= 2 and batch.producer_epoch == guard.epoch

    # --- batches ------------------------------------------------------------------------------------------------------

    def duplicate_of(self, batch: RecordBatch) -> RecordBatch | None:
        """Return the first copy of a retried batch, if it is among the producer's last five.

        Kafka forgets all but the last when it loads a snapshot (KAFKA-9199).
        """
        return self.log.producers.duplicate_of(batch)

    def batch_error(self, batch: RecordBatch, guard: VerificationGuard | None) -> str | None:
        """Return why a producer's batch that is no duplicate is refused, or None. Coordinators send no sequence."""
        if self.is_fenced(batch.producer_id, batch.producer_epoch):
            return errors.INVALID_PRODUCER_EPOCH
        if batch.is_transactional and not self.is_verified(batch, guard):
            return errors.INVALID_TXN_STATE
        if batch.base_sequence >= 0 and (self.overtakes_waiting_batch(batch) or not self.is_in_sequence(batch)):
            return errors.OUT_OF_ORDER_SEQUENCE_NUMBER
        if not batch.is_transactional and batch.producer_id in self.log.transactions.open:
            return errors.INVALID_TXN_STATE
        return None

    def overtakes_waiting_batch(self, batch: RecordBatch) -> bool:
        """Return whether an earlier batch has asked for verification and has not been appended (KAFKA-14920)."""
        guard = self.guards.get(batch.producer_id)
        return (
            guard is not None
            and batch.base_sequence > guard.lowest_sequence
            and not self.is_written(batch.producer_id, guard.epoch, guard.lowest_sequence)
        )

    def is_written(self, producer_id: int, producer_epoch: int, sequence: int) -> bool:
        """Return whether the log has this sequence number. Kafka lacks this check (TXN-STALE-VERIFICATION)."""
        entry = self.log.producers.entries.get(producer_id)
        batches = entry.batches if entry is not None and entry.epoch == producer_epoch else []
        return bool(batches) and sequence <= batches[-1].last_sequence

    def is_in_sequence(self, batch: RecordBatch) -> bool:
        """Return whether the batch has the producer's next sequence number. Each epoch starts at 0."""
        entry = self.log.producers.entries.get(batch.producer_id)
        if entry is None:
            return batch.base_sequence == 0 or not self.must_start_at_zero(batch.producer_id)
        if batch.producer_epoch != entry.epoch or not entry.batches:
            return batch.base_sequence == 0
        return batch.base_sequence == entry.batches[-1].last_sequence + 1 & MAX_SEQUENCE

    def must_start_at_zero(self, producer_id: int) -> bool:
        """Return whether the producer's first batch must have the sequence number 0.

        In protocol version 2 each transaction has its own epoch, even if the producer is unknown (KAFKA-18202).
        """
        guard = self.guards.get(producer_id)
        return guard is not None and guard.transaction_version >= 2

    # --- markers ------------------------------------------------------------------------------------------------------

    def marker_error(self, batch: RecordBatch, transaction_version: int) -> str | None:
        """Return why a marker is refused, or None."""
        assert batch.marker is not None
        entry = self.log.producers.entries.get(batch.producer_id)
        if entry is None:
            return None
        if self.is_fenced(batch.producer_id, batch.producer_epoch) or (
            batch.producer_epoch == entry.epoch
            and self.marker_needs_higher_epoch(batch, transaction_version)
            and not self.is_repeated_marker(batch)
        ):
            return errors.INVALID_PRODUCER_EPOCH
        if self.is_coordinator_fenced(entry, batch.marker.coordinator_epoch):
            return errors.TRANSACTION_COORDINATOR_FENCED
        return None

    def marker_needs_higher_epoch(self, batch: RecordBatch, transaction_version: int) -> bool:
        """In protocol version 2, records with a marker's epoch belong to the next transaction (KIP-1228).

        The highest epoch is exempt, because no marker can exceed it.
        """
        return transaction_version >= 2 and batch.producer_epoch < self._config.max_producer_epoch

    def is_repeated_marker(self, batch: RecordBatch) -> bool:
        """Return whether a marker with the producer's current epoch finds nothing to end (KAFKA-19999)."""
        return batch.producer_id not in self.log.transactions.open

    @fencing_check
    def is_coordinator_fenced(self, entry: ProducerEntry, coordinator_epoch: int) -> bool:
        """Return whether a newer coordinator has written a marker of this producer."""
        return coordinator_epoch < entry.coordinator_epoch

    # --- expiry -------------------------------------------------------------------------------------------------------

    def expire_producers(self) -> None:
        """Forget the producers and guards that were idle for producer.id.expiration.ms, on any replica."""
        limit_us = self._node.wall_us - self._config.producer_id_expiration_us
        entries = self.log.producers.entries
        expired = [
            producer_id
            for producer_id, entry in entries.items()
            if self.last_active_us(entry) <= limit_us and self.may_expire(producer_id)
        ]
        for producer_id in expired:
            del entries[producer_id]
        if expired:
            self._observe("producers-expired", {"topic_id": self.topic_id, "producer_ids": expired})
        for producer_id in [key for key, guard in self.guards.items() if guard.created_us <= limit_us]:
            age_us = self._node.wall_us - self.guards.pop(producer_id).created_us
            self._observe(
                "verification-expired", {"topic_id": self.topic_id, "producer": producer_id, "age_us": age_us}
            )

    def last_active_us(self, entry: ProducerEntry) -> int:
        """Return the timestamp from which the producer's expiry is counted. Markers count too (KAFKA-9144)."""
        return entry.last_timestamp_us

    def may_expire(self, producer_id: int) -> bool:
        """Return whether the producer has no open transaction."""
        return producer_id not in self.log.transactions.open
