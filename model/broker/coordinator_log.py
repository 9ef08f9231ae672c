"""A coordinator's access to its log: it appends in its epoch, and reads to load (CoordinatorPartitionWriter).

Each append is one batch, and is acknowledged when it is committed. With `needs_min_isr` it is refused below
min.insync.replicas, like a write with acks=all. That holds for the transaction coordinator, and for groups before 4.0.
CoordinatorRuntime appends with acks=1, and waits for the high watermark.

An append checks the role and the leader epoch first, so a coordinator of an older epoch writes nothing. Kafka does not
check the epoch here, because it handles a partition's elections, resignations and commits in order from one queue
(GROUP-UNFENCED-APPEND). Reads do not verify checksums and never wait.
"""

from typing import Any, NamedTuple

from fencepost.model.broker.hosted_partitions import HostedPartitions
from fencepost.model.broker.partition import Partition
from fencepost.model.broker.partition_core import LEADER, VerificationGuard
from fencepost.model.broker.verification import TransactionVerifier
from fencepost.model.protocol import errors
from fencepost.model.protocol.records import Marker, Record, RecordBatch


class TransactionalWrite(NamedTuple):
    """The producer in whose transaction a coordinator appends, and the guard from `CoordinatorLog.verify`."""

    producer_id: int
    producer_epoch: int
    guard: VerificationGuard | None


class CoordinatorLog:
    """Gives coordinators access to the logs of the partitions that this broker leads."""

    def __init__(self, hosted: HostedPartitions, verifier: TransactionVerifier) -> None:
        self._verifier = verifier
        self._hosted = hosted

    def append_records(
        self,
        topic: str,
        partition: int,
        records: list[tuple[object, object]],
        required_leader_epoch: int | None,
        timeout_us: int,
        callback: Any,
        *context: Any,
        transaction: TransactionalWrite | None = None,
        needs_min_isr: bool = True,
    ) -> int:
        """Append (key, value) pairs as one batch, then call `callback(error or None, base offset, *context)`.

        Returns the base offset. If the append is refused, the offset is -1 and the callback has already been called.
        """
        hosted = self._led(topic, partition, required_leader_epoch)
        if hosted is None:
            callback(errors.NOT_LEADER_OR_FOLLOWER, -1, *context)
            return -1
        values, keys = tuple(value for _, value in records), tuple(key for key, _ in records)
        if transaction is None:
            batch, error = hosted.next_batch(values, keys), None
        else:
            batch = hosted.next_batch(values, keys, transaction.producer_id, transaction.producer_epoch, -1, True)
            error = hosted.batch_error(batch, transaction.guard)
        return self._append(hosted, batch, error, needs_min_isr, timeout_us, callback, context)

    def append_marker(
        self,
        topic: str,
        partition: int,
        producer_id: int,
        producer_epoch: int,
        marker: Marker,
        transaction_version: int,
        required_leader_epoch: int | None,
        timeout_us: int,
        callback: Any,
        *context: Any,
        needs_min_isr: bool = True,
    ) -> int:
        """Append a marker. The result and the callback are those of `append_records`."""
        hosted = self._led(topic, partition, required_leader_epoch)
        if hosted is None:
            callback(errors.NOT_LEADER_OR_FOLLOWER, -1, *context)
            return -1
        batch = hosted.next_batch((marker,), None, producer_id, producer_epoch, -1, True)
        error = hosted.marker_error(batch, transaction_version)
        return self._append(hosted, batch, error, needs_min_isr, timeout_us, callback, context)

    @staticmethod
    def _append(
        hosted: Partition,
        batch: RecordBatch,
        error: str | None,
        needs_min_isr: bool,
        timeout_us: int,
        callback: Any,
        context: tuple[Any, ...],
    ) -> int:
        """Append a batch, and return its base offset, or -1 if it is refused.

        error: the result of the caller's checks of the producer. NOT_ENOUGH_REPLICAS takes precedence over it.
        """
        if needs_min_isr and not hosted.has_enough_replicas():
            error = errors.NOT_ENOUGH_REPLICAS
        if error is not None or hosted.log.write_fails():
            callback(error or errors.KAFKA_STORAGE_ERROR, -1, *context)
            return -1
        hosted.append_as_leader(batch)
        answer = hosted.witness.acknowledging(batch, callback)
        hosted.wait_for_commit(batch, batch.end_offset, timeout_us, answer, batch.base_offset, *context)
        return batch.base_offset

    def verify(
        self,
        topic: str,
        partition: int,
        transactional_id: str,
        producer_id: int,
        producer_epoch: int,
        transaction_version: int,
        callback: Any,
        *context: Any,
    ) -> None:
        """Check that the partition is in the producer's transaction, as `TransactionVerifier.verify` does."""
        hosted = self._led(topic, partition, None)
        if hosted is None:
            callback(errors.NOT_LEADER_OR_FOLLOWER, None, *context)
        else:
            self._verifier.verify(
                hosted, transactional_id, producer_id, producer_epoch, -1, transaction_version, callback, *context
            )

    def read_log(
        self,
        topic: str,
        partition: int,
        from_offset: int,
        max_bytes: int,
        isolation: str = "log_end",
        required_leader_epoch: int | None = None,
    ) -> tuple[str | None, tuple[Record, ...], int]:
        """Return (error, records, end offset) of a partition that this broker leads.

        Compaction leaves gaps between the offsets. With `max_bytes` above 0, no records means that none are left.
        """
        hosted = self._led(topic, partition, required_leader_epoch)
        if hosted is None:
            has_failed = self._hosted.missing_error(topic, partition) == errors.KAFKA_STORAGE_ERROR
            return errors.KAFKA_STORAGE_ERROR if has_failed else errors.NOT_LEADER_OR_FOLLOWER, (), -1
        end_offset = hosted.log.end_offset if isolation == "log_end" else hosted.high_watermark
        position = max(from_offset, hosted.log.start_offset)
        records: tuple[Record, ...] = ()
        while not records and (batches := hosted.log.read(position, max_bytes, end_offset)):
            records = tuple(record for batch in batches for record in batch.records if record.offset >= position)
            position = batches[-1].end_offset
        return None, records, end_offset

    def prune(self, topic: str, partition: int, leader_epoch: int, start_offset: int) -> None:
        """Delete the committed records below an offset, if this broker still leads in that epoch."""
        if (hosted := self._led(topic, partition, leader_epoch)) is not None:
            hosted.delete_before(start_offset, "pruning")

    def _led(self, topic: str, partition: int, required_leader_epoch: int | None) -> Partition | None:
        hosted = self._hosted.partitions.get(f"{topic}-{partition}")
        if hosted is None or hosted.role != LEADER or required_leader_epoch not in (None, hosted.leader_epoch):
            return None
        return hosted
