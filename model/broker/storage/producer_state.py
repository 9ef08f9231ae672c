"""What a replica knows about each idempotent or transactional producer (ProducerStateManager, KIP-98, KIP-360).

Every replica learns this from the batches that it appends. The leader's checks are in `partition_producers`.

After a truncation or a restart the replica replays its whole log, where Kafka loads a snapshot. So an expired producer
is back until the next expiry check.
"""

from fencepost.model.protocol.records import RecordBatch

#: The number of a producer's batches in which a leader finds a duplicate.
RETAINED_BATCHES = 5


class ProducerEntry:
    """One producer in one partition.

    batches: its latest batches with sequence numbers in this epoch, oldest first.
    coordinator_epoch: that of its last marker, or -1.
    last_timestamp_us: the timestamp of its last batch or marker.
    """

    __slots__ = ("batches", "coordinator_epoch", "epoch", "last_timestamp_us")

    def __init__(self, epoch: int) -> None:
        self.epoch = epoch
        self.batches: list[RecordBatch] = []
        self.coordinator_epoch = -1
        self.last_timestamp_us = 0


class ProducerState:
    """The producers of one partition. entries: by producer id."""

    __slots__ = ("entries",)

    def __init__(self) -> None:
        self.entries: dict[int, ProducerEntry] = {}

    def learn(self, batch: RecordBatch) -> None:
        """Update the state from an appended batch that has a producer id. A higher epoch forgets the batches."""
        entry = self.entries.get(batch.producer_id)
        if entry is None:
            entry = self.entries[batch.producer_id] = ProducerEntry(batch.producer_epoch)
        elif batch.producer_epoch > entry.epoch:
            entry.epoch, entry.batches = batch.producer_epoch, []
        entry.last_timestamp_us = batch.max_timestamp_us
        if batch.marker is not None:
            entry.coordinator_epoch = batch.marker.coordinator_epoch
        elif batch.base_sequence >= 0:
            entry.batches.append(batch)
            del entry.batches[:-RETAINED_BATCHES]

    def epoch(self, producer_id: int) -> int:
        """Return the producer's latest epoch, or -1 if the producer is unknown."""
        entry = self.entries.get(producer_id)
        return -1 if entry is None else entry.epoch

    def duplicate_of(self, batch: RecordBatch) -> RecordBatch | None:
        """Return the remembered batch with the same epoch and the same first and last sequence number, or None."""
        entry = self.entries.get(batch.producer_id)
        if entry is not None and entry.epoch == batch.producer_epoch:
            for known in entry.batches:
                if known.base_sequence == batch.base_sequence and known.last_sequence == batch.last_sequence:
                    return known
        return None

    def rows(self) -> dict[str, list[object]]:
        """Return each producer's epoch, its coordinator epoch, and the [base sequence, base offset] of its batches."""
        return {
            f"producer/{producer_id}": [
                entry.epoch,
                entry.coordinator_epoch,
                [[batch.base_sequence, batch.base_offset] for batch in entry.batches],
            ]
            for producer_id, entry in self.entries.items()
        }
