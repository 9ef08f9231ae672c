"""Appends to a partition's log, deletion and truncation, and produces that wait for their commit."""

from typing import Any

from fencepost.model.broker.partition_core import DelayedProduce
from fencepost.model.broker.partition_producers import PartitionProducers
from fencepost.model.broker.storage.replica_log import RemotePart
from fencepost.model.configuration.modelled import BYTES_PER_RECORD, NEVER
from fencepost.model.kernel.scheduler import cancel
from fencepost.model.protocol import errors
from fencepost.model.protocol.records import Marker, Payload, Record, RecordBatch
from fencepost.model.protocol.tiered_storage import SegmentData


class PartitionLog(PartitionProducers):
    def next_batch(
        self,
        values: tuple[object, ...],
        keys: tuple[object, ...] | None,
        producer_id: int = -1,
        producer_epoch: int = -1,
        base_sequence: int = -1,
        is_transactional: bool = False,
        payload: Payload | None = None,
        skew_us: int = 0,
    ) -> RecordBatch:
        """Return the batch as this leader would append it now: at the log end, in its epoch, with its clock's time."""
        base_offset, epoch = self.log.end_offset, self.leader_epoch
        records: list[Record] = []
        for index, value in enumerate(values):
            offset, key = base_offset + index, None if keys is None else keys[index]
            records.append(Record(offset, epoch, key, value, producer_id, producer_epoch, is_transactional))
        if payload is None:
            count, size_bytes, timestamp_us = len(values), len(values) * BYTES_PER_RECORD, self._node.wall_us + skew_us
        else:
            count, size_bytes, timestamp_us = payload.record_count, len(payload.data), payload.max_timestamp_us
        marker = values[0] if values and isinstance(values[0], Marker) else None
        return RecordBatch(
            base_offset,
            base_offset + count,
            epoch,
            tuple(records),
            size_bytes,
            timestamp_us,
            producer_id,
            producer_epoch,
            base_sequence,
            is_transactional,
            marker,
            payload,
        )

    def append_as_leader(self, batch: RecordBatch) -> None:
        """Append the result of `next_batch`. With a single replica, only a sync delays the commit."""
        self._append(batch)
        self._flush_if_due(batch.base_offset)
        self._node.at_point("broker.appended")
        if self.log.blocked:
            self._manager.follower_fetches.note_change(self.name)  # a fetch reads without the log's lock
        self.log.after_syncs(self._after_append)

    def _after_append(self) -> None:
        self.maybe_advance_high_watermark()
        self._manager.follower_fetches.complete(self)

    def append_as_follower(self, batches: tuple[RecordBatch, ...]) -> None:
        """Append fetched batches, which must not start below the log end offset."""
        if not batches:
            return
        assert batches[0].base_offset >= self.log.end_offset, f"{self.name}: the fetched batches overlap the log"
        for batch in batches:
            self._append(batch, batch is batches[0])
        self._flush_if_due(batches[0].base_offset)
        self._node.at_point("broker.follower-appended")

    def _append(self, batch: RecordBatch, is_first: bool = True) -> None:
        """Append one batch, after rolling the segment if that is due.

        is_first: it is not a later batch of a fetch. Kafka checks segment.ms only once for all batches of a fetch. The
        model does so for tiered topics, and otherwise checks at each batch.
        """
        settings = self._manager.log_settings.of(self.topic)
        segment_us = settings.segment_us if is_first or not settings.is_tiered else NEVER
        self.log.roll_if_due(batch, settings.segment_bytes, segment_us)
        self.log.append(batch)
        if self.guards and batch.is_transactional:
            self.release_guard(batch)

    def _flush_if_due(self, from_offset: int) -> None:
        """Sync the log before any response if flush.messages is reached (UnifiedLog.append)."""
        if self.log.unflushed >= self.flush_messages():
            self.log.flush_blocking(from_offset)

    def truncate_to(self, end_offset: int) -> None:
        """Truncate the log to the last whole batch, and lower the high watermark if necessary."""
        old_end_offset = self.log.end_offset
        self.log.truncate_to(end_offset)
        if end_offset >= old_end_offset:
            return
        if self.high_watermark > self.log.end_offset:
            self.set_follower_high_watermark(self.log.end_offset)
        self.observe_derived_state()
        self._node.at_point("broker.truncated")

    def delete_before(self, start_offset: int, why: str) -> None:
        """Raise the log start offset, unless it is that high already. why: as in the observation `log-start`."""
        if start_offset > self.log.start_offset:
            self.log.delete_before(start_offset, why)
            if self._manager.log_settings.of(self.topic).is_tiered:
                self.log.delete_local_before(start_offset)
            self._manager.on_log_start(self)

    def restore(self, segment_id: str, data: SegmentData, log_start_offset: int, end_offset: int) -> None:
        """Discard a follower's log, and go on at `end_offset` with the epochs and producers of a remote segment."""
        earlier = [batch for batch in (*data.earlier, *data.batches) if batch.end_offset <= end_offset]
        epochs = [entry for entry in data.epochs if entry[1] < end_offset]
        self.log.reset(end_offset, epochs, RemotePart(segment_id, log_start_offset, earlier))
        self.set_follower_high_watermark(end_offset)
        self.observe_derived_state(with_producers=True)

    def start_over(self, start_offset: int, epochs: tuple[tuple[int, int], ...]) -> None:
        """Discard a follower's log, which ends below the leader's start, and go on there (truncateFullyAndStartAt)."""
        self.log.reset(start_offset, epochs)
        self.set_follower_high_watermark(start_offset)

    def wait_for_commit(
        self, batch: RecordBatch | None, required_offset: int, timeout_us: int, answer: Any, *context: Any
    ) -> None:
        """Call `answer(error or None, *context)` when the high watermark reaches `required_offset`, or on failure."""
        timer = self._node.schedule(timeout_us, self._expire_waiting)
        self.waiting.append(
            DelayedProduce(
                required_offset, self.leader_epoch, answer, context, self._node.now_us + timeout_us, batch, timer
            )
        )
        if self.high_watermark >= required_offset:
            self.complete_waiting()

    def complete_waiting(self) -> None:
        """Answer every produce that the high watermark has passed.

        Kafka compares min.insync.replicas with the maximal ISR here. So during an expansion it acknowledges a committed
        write for which the model sends an error that clients retry.
        """
        done = self.waiting and [entry for entry in self.waiting if self.high_watermark >= entry.required_offset]
        if not done:
            return
        self.waiting = [entry for entry in self.waiting if self.high_watermark < entry.required_offset]
        enough = self.has_enough_replicas()
        for entry in done:
            cancel(entry.timer)
            entry.answer(None if enough else errors.NOT_ENOUGH_REPLICAS_AFTER_APPEND, *entry.context)

    def fail_waiting(self, error: str) -> None:
        """Answer every waiting produce with an error."""
        waiting, self.waiting = self.waiting, []
        for entry in waiting:
            entry.answer(error, *entry.context)

    def _expire_waiting(self) -> None:
        now_us = self._node.now_us
        expired = [entry for entry in self.waiting if entry.deadline_us <= now_us]
        if expired:
            self.waiting = [entry for entry in self.waiting if entry.deadline_us > now_us]
            for entry in expired:
                entry.answer(errors.REQUEST_TIMED_OUT, *entry.context)
