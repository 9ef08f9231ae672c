"""Handles Produce (ReplicaManager.appendRecords).

With acks=all the response waits until the high watermark has passed the records; with acks=1 only for a sync. A
duplicate batch of an idempotent producer is not appended again, and gets the offset of the first copy. The first batch
of a transaction waits for its verification, and all checks of the append come after that.
"""

from fencepost.model.broker.hosted_partitions import HostedPartitions
from fencepost.model.broker.log_settings import TopicSettings
from fencepost.model.broker.partition import Partition
from fencepost.model.broker.partition_core import LEADER, VerificationGuard
from fencepost.model.broker.verification import TransactionVerifier
from fencepost.model.kernel.connection import Reply
from fencepost.model.protocol import errors
from fencepost.model.protocol.data import ProduceRequest, ProduceResponse

#: Errors of a verification that the producer gets as NOT_ENOUGH_REPLICAS, which every client retries.
_COORDINATOR_UNAVAILABLE = (
    errors.NOT_COORDINATOR,
    errors.COORDINATOR_NOT_AVAILABLE,
    errors.COORDINATOR_LOAD_IN_PROGRESS,
)


class ProduceRequests:
    """Appends to the partitions that this broker leads."""

    def __init__(self, hosted: HostedPartitions, verifier: TransactionVerifier, settings: TopicSettings) -> None:
        self._verifier = verifier
        self._settings = settings
        self._hosted = hosted

    def handle(self, request: ProduceRequest, reply: Reply) -> None:
        """Append the records and answer as `acks` requires. A produce request has no leader epoch."""
        partition = self._hosted.partitions.get(f"{request.topic}-{request.partition}")
        if request.transactional_id is None or partition is None or partition.role != LEADER:
            self._append(partition, request, reply, None)
        else:
            self._verifier.verify(
                partition,
                request.transactional_id,
                request.producer_id,
                request.producer_epoch,
                request.base_sequence,
                request.transaction_version,
                self._on_verified,
                request,
                reply,
            )

    def _on_verified(
        self, error: str | None, guard: VerificationGuard | None, request: ProduceRequest, reply: Reply
    ) -> None:
        if error is None:
            self._append(self._hosted.partitions.get(f"{request.topic}-{request.partition}"), request, reply, guard)
            return
        if error in _COORDINATOR_UNAVAILABLE or (
            error == errors.CONCURRENT_TRANSACTIONS and request.transaction_version < 2
        ):
            error = errors.NOT_ENOUGH_REPLICAS
        self._answer(error, reply, request, -1, -1)

    def _append(
        self, partition: Partition | None, request: ProduceRequest, reply: Reply, guard: VerificationGuard | None
    ) -> None:
        error = self._refusal(partition, request)
        if error is not None or partition is None:
            self._answer(error, reply, request, -1, -1)
            return
        batch = partition.next_batch(
            request.values,
            request.keys,
            request.producer_id,
            request.producer_epoch,
            request.base_sequence,
            request.transactional_id is not None,
            request.payload,
            request.skew_us,
        )
        original = partition.duplicate_of(batch)
        if original is None:
            error = partition.batch_error(batch, guard) if batch.producer_id >= 0 else None
            if error is not None or partition.log.write_fails():
                self._answer(error or errors.KAFKA_STORAGE_ERROR, reply, request, -1, -1)
                return
            partition.append_as_leader(batch)
        stored = original or batch
        if request.acks == -1:
            partition.wait_for_commit(
                None if original else batch,
                stored.end_offset,
                request.timeout_us,
                self._answer,
                reply,
                request,
                stored.base_offset,
                batch.leader_epoch,
            )
        else:
            partition.log.after_syncs(self._answer, None, reply, request, stored.base_offset, batch.leader_epoch)

    def _refusal(self, partition: Partition | None, request: ProduceRequest) -> str | None:
        if partition is None:
            return self._hosted.missing_error(request.topic, request.partition)
        if partition.role != LEADER:
            return errors.NOT_LEADER_OR_FOLLOWER
        if request.lacks_replicas or (request.acks == -1 and not partition.has_enough_replicas()):
            return errors.NOT_ENOUGH_REPLICAS
        if request.keys is not None and None in request.keys and self._settings.of(request.topic).compacts:
            return errors.INVALID_RECORD
        return None

    @staticmethod
    def _answer(error: str | None, reply: Reply, request: ProduceRequest, base_offset: int, epoch: int) -> None:
        if request.acks != 0:
            reply.send(ProduceResponse(error, base_offset, epoch) if error is None else ProduceResponse(error))
