"""What compaction keeps of a log (Cleaner.cleanInto, CleanedTransactionMetadata).

It keeps the last record of each key, at its old offset. Aborted records are removed, and replace no other record. A
tombstone, and a marker whose transaction has no batch left, stay for delete.retention.ms after the first compaction
that finds them so (KIP-534). A real client's records without a key, which are from before the topic was compacted, are
removed (Cleaner.shouldRetainRecord). A simulated client's record has the key in its id, or else one of its own.

A batch that has lost all its records is kept as an empty batch if replicas derive something from it. That is the last
batch and the last marker of a producer, and the last batch of the compacted range. The model also keeps the first batch
of each leader epoch, which Kafka does not (see `Compaction.marks_epoch_start`).
"""

from collections.abc import Sequence
from dataclasses import replace

from fencepost.histories.record_keys import is_tombstone, record_key
from fencepost.model.broker.storage.replica_log import ReplicaLog
from fencepost.model.protocol.records import Record, RecordBatch


class Compaction:
    """One pass over the batches at the start of a log. All their transactions must have ended.

    now_us: the wall clock. retention_us: delete.retention.ms.
    """

    def __init__(self, log: ReplicaLog, batches: Sequence[RecordBatch], now_us: int, retention_us: int) -> None:
        self._log = log
        self._batches = batches
        self._now_us = now_us
        self._retention_us = retention_us
        #: The base offsets of the aborted batches.
        self._aborted: set[int] = set()
        #: key -> the offset of its last record. producer id -> the offset of its last marker.
        self._latest: dict[object, int] = {}
        self._last_markers: dict[int, int] = {}
        #: The producers whose current transaction has a batch in the result.
        self._unfinished: set[int] = set()

    def result(self) -> list[RecordBatch]:
        """Return the batches that replace the given ones."""
        self._index()
        kept: list[RecordBatch] = []
        for batch in self._batches:
            rest = self._rest_of_marker(batch) if batch.marker is not None else self._rest_of_batch(batch)
            if rest.has_records or self._is_needed(batch, kept[-1] if kept else None):
                kept.append(rest)
                if batch.is_transactional and batch.marker is None:
                    self._unfinished.add(batch.producer_id)
            if batch.marker is not None:
                self._unfinished.discard(batch.producer_id)
        return kept

    def _index(self) -> None:
        aborted, start_offset = self._log.transactions.aborted, self._batches[0].base_offset
        first_offsets = {each.first_offset for each in aborted}
        aborting = {each.producer_id for each in aborted if each.first_offset < start_offset <= each.marker_offset}
        for batch in self._batches:
            if batch.base_offset in first_offsets:
                aborting.add(batch.producer_id)
            if batch.marker is not None:
                aborting.discard(batch.producer_id)
                self._last_markers[batch.producer_id] = batch.base_offset
            elif batch.is_transactional and batch.producer_id in aborting:
                self._aborted.add(batch.base_offset)
            else:
                self._latest.update((_key_of(record), record.offset) for record in batch.records)

    def _rest_of_batch(self, batch: RecordBatch) -> RecordBatch:
        if batch.base_offset in self._aborted:
            return _thinned(batch, ())
        has_expired = self._has_expired(batch)
        records = tuple(
            record
            for record in batch.records
            if (_key_of(record) is None and batch.payload is None)
            or (_key_of(record) is not None and self.is_latest(record) and not (has_expired and _deletes(record)))
        )
        if len(records) < len(batch.records):
            batch = _thinned(batch, records)
        return self._with_horizon(batch) if any(map(_deletes, records)) else batch

    def _rest_of_marker(self, batch: RecordBatch) -> RecordBatch:
        if self.is_marker_needed(batch):
            return batch
        return _thinned(batch, ()) if self._has_expired(batch) else self._with_horizon(batch)

    def _has_expired(self, batch: RecordBatch) -> bool:
        return batch.delete_horizon_us is not None and batch.delete_horizon_us <= self._now_us

    def _with_horizon(self, batch: RecordBatch) -> RecordBatch:
        if batch.delete_horizon_us is not None:
            return batch
        return replace(batch, delete_horizon_us=self._now_us + self._retention_us)

    def _is_needed(self, batch: RecordBatch, previous: RecordBatch | None) -> bool:
        """Return whether a batch without records stays. previous: the last batch that stays before it."""
        if batch is self._batches[-1] or self.marks_epoch_start(batch, previous):
            return True
        producer = self._log.producers.entries.get(batch.producer_id)
        if producer is None:
            return False
        if batch.marker is not None:
            return self._last_markers[batch.producer_id] == batch.base_offset
        return bool(producer.batches) and producer.batches[-1].base_offset == batch.base_offset

    def is_latest(self, record: Record) -> bool:
        """Return whether no later record in the compacted range replaces this one."""
        return self._latest[_key_of(record)] == record.offset

    def is_marker_needed(self, batch: RecordBatch) -> bool:
        """Return whether a batch of the marker's transaction stays. Without the marker that would be open again."""
        return batch.producer_id in self._unfinished

    def marks_epoch_start(self, batch: RecordBatch, previous: RecordBatch | None) -> bool:
        """Return whether the batch is the first of its leader epoch.

        A follower learns the epochs from the batches that it fetches. Without this batch it takes the epoch before for
        longer than it was. As leader it then does not see that a replica with more records of that epoch has diverged.
        """
        return previous is None or previous.leader_epoch != batch.leader_epoch


def _key_of(record: Record) -> object:
    return record_key(record.value) if record.key is None else record.key


def _deletes(record: Record) -> bool:
    return record.value is None or is_tombstone(record.value)


def _thinned(batch: RecordBatch, records: tuple[Record, ...]) -> RecordBatch:
    """Return the batch with only these of its records, and its size in proportion."""
    size_bytes = max(1, batch.size_bytes * len(records) // max(1, len(batch.records)))
    return replace(batch, records=records, size_bytes=size_bytes, is_thinned=True)
