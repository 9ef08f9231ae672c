"""Offsets in transactions: TxnOffsetCommit, and the markers of __consumer_offsets (KIP-447, OffsetMetadataManager).

The offsets of a TxnOffsetCommit are pending under their producer id. An ABORT marker drops them, and a COMMIT marker
makes them the group's offsets. A fetch of stable offsets gets UNSTABLE_OFFSET_COMMIT meanwhile. So the commit of a
partition's old owner either comes after the rebalance and is refused, or the new owner waits for its marker.

A marker takes effect when it is appended, as in Kafka 4.x. The model does the same in ZooKeeper mode.
"""

from collections.abc import Callable
from typing import Any

from fencepost.histories.group_partitions import OFFSETS_TOPIC
from fencepost.model.broker.coordinator_log import TransactionalWrite
from fencepost.model.broker.groups.deletion import GroupDeletion
from fencepost.model.broker.groups.partition import AnyGroup, GroupPartition
from fencepost.model.broker.groups.records import OffsetKey, OffsetValue
from fencepost.model.broker.partition_core import VerificationGuard
from fencepost.model.protocol import errors
from fencepost.model.protocol.group import OffsetCommitRequest
from fencepost.model.protocol.records import Marker, Record
from fencepost.model.protocol.transaction import TxnOffsetCommitRequest

#: The errors of a plain commit that a transactional one gets in another form, or not at all.
_COMMIT_ERRORS = {errors.REBALANCE_IN_PROGRESS: None, errors.STALE_MEMBER_EPOCH: errors.ILLEGAL_GENERATION}
#: The same for the errors of the verification.
_VERIFICATION_ERRORS = {
    errors.NOT_LEADER_OR_FOLLOWER: errors.NOT_COORDINATOR,
    errors.UNKNOWN_TOPIC_OR_PARTITION: errors.COORDINATOR_NOT_AVAILABLE,
}


class TransactionalOffsets(GroupDeletion):
    """The pending offsets of the groups in the loaded partitions."""

    # --- checks that model/bugs overrides -------------------------------------------------------------------------

    def transactional_commit_error(self, group: AnyGroup | None, request: OffsetCommitRequest) -> str | None:
        """Return the group's error for a commit, or None. One that names no member is not fenced (KAFKA-9365)."""
        if group is None and request.generation >= 0:
            return errors.ILLEGAL_GENERATION
        if group is None or (request.generation < 0 and not request.member_id and request.instance_id is None):
            return None
        error = self.commit_error(group, request)
        return None if error is None else _COMMIT_ERRORS.get(error, error)

    def is_superseded(self, record_offset: int, present_record_offset: int) -> bool:
        """Return whether a pending offset has lost to a commit that is later in the log (KAFKA-14505)."""
        return record_offset < present_record_offset

    def on_marker_appended(self, shard: GroupPartition, marker_offset: int, producer_id: int, committed: bool) -> None:
        """Apply a marker before it is acknowledged, so before the next transaction can begin (KAFKA-17507)."""
        self.apply_marker(shard, marker_offset, producer_id, committed)

    # --- TxnOffsetCommit ------------------------------------------------------------------------------------------

    def commit_in_transaction(self, request: TxnOffsetCommitRequest, then: Callable[..., None], *args: Any) -> None:
        """Verify the transaction, check the member, and append the offsets. Call `then(error or None, *args)`."""
        shard, error = self.loaded_shard_of(request.group)
        if shard is None:
            then(error, *args)
            return
        self._log.verify(
            OFFSETS_TOPIC,
            shard.index,
            request.transactional_id,
            request.producer_id,
            request.producer_epoch,
            request.transaction_version,
            self._on_verified,
            request,
            then,
            args,
        )

    def _on_verified(
        self,
        error: str | None,
        guard: VerificationGuard | None,
        request: TxnOffsetCommitRequest,
        then: Callable[..., None],
        args: tuple[Any, ...],
    ) -> None:
        shard, unserved = self.loaded_shard_of(request.group)
        if error is not None or shard is None:
            then(unserved if error is None else _VERIFICATION_ERRORS.get(error, error), *args)
            return
        commit = OffsetCommitRequest(
            request.group,
            request.generation,
            request.member_id,
            request.instance_id,
            request.offsets,
            metadata=request.metadata,
            knows_member_epochs=True,
            owned_only=request.owned_only,
        )
        error = self.transactional_commit_error(shard.find_group(request.group), commit)
        if error is not None:
            self._witness.commit_refusal(shard, commit, error)
            then(error, *args)
            return
        records = self.commit_records(commit)
        write = self.append(shard, records, TransactionalWrite(request.producer_id, request.producer_epoch, guard))
        if not write.refused:
            for record_offset, (key, value) in enumerate(records, write.base_offset):
                self._take_pending(shard, record_offset, request.producer_id, key, value)
            self._node.at_point("transaction.offsets-appended")
        write.then(then, *args)

    @staticmethod
    def _take_pending(shard: GroupPartition, record_offset: int, producer_id: int, key: object, value: object) -> None:
        assert isinstance(key, OffsetKey)
        assert isinstance(value, OffsetValue)
        shard.group(key.group)
        shard.pending.setdefault(producer_id, {})[key] = (record_offset, value)

    # --- markers --------------------------------------------------------------------------------------------------

    def write_marker(
        self,
        partition: int,
        producer_id: int,
        producer_epoch: int,
        marker: Marker,
        transaction_version: int,
        then: Callable[..., None],
        *args: Any,
    ) -> None:
        """Append and apply a marker. Call `then(error or None, *args)` when it is committed or has failed."""
        shard = self._shards.get(partition)
        if shard is None or not shard.loaded:
            then(errors.NOT_COORDINATOR, *args)
            return
        offset = self._log.append_marker(
            OFFSETS_TOPIC,
            partition,
            producer_id,
            producer_epoch,
            marker,
            transaction_version,
            shard.epoch,
            self._config.offsets_commit_timeout_us,
            self._on_marker_written,
            then,
            args,
            needs_min_isr=self.needs_min_isr_to_append(),
        )
        if offset >= 0:
            shard.end_offset = offset + 1
            self.on_marker_appended(shard, offset, producer_id, marker.committed)

    @staticmethod
    def _on_marker_written(error: str | None, offset: int, then: Callable[..., None], args: tuple[Any, ...]) -> None:
        then(error, *args)

    def apply_marker(self, shard: GroupPartition, marker_offset: int, producer_id: int, committed: bool) -> None:
        """End the producer's pending offsets. They count as stable offsets when the marker is committed."""
        for key, (record_offset, value) in shard.pending.pop(producer_id, {}).items():
            if committed and not self.is_superseded(record_offset, shard.record_offsets.get(key, -1)):
                shard.take_offset(marker_offset, key, value)
                shard.record_offsets[key] = record_offset
        shard.settle(shard.high_watermark)

    def replay(self, shard: GroupPartition, record: Record) -> None:
        if not record.is_transactional:
            super().replay(shard, record)
            return
        if isinstance(record.value, Marker):
            self.apply_marker(shard, record.offset, record.producer_id, record.value.committed)
        else:
            self._take_pending(shard, record.offset, record.producer_id, record.key, record.value)
        shard.end_offset = record.offset + 1
