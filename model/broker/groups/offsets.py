"""Handles OffsetCommit and OffsetFetch (OffsetMetadataManager).

A commit is appended with acks=all and answered when it is committed. A fetch with requireStable sees it from the append
on, and waits until the high watermark covers what it saw. Other fetches read only committed offsets. After the append,
an error is indeterminate: the record is in the log and the offset is in memory.

A deposed coordinator with no write in progress answers from its old state, as in Kafka. A fetch can ask it to commit a
record first, which only the real coordinator can do.

Not modelled: offset.metadata.max.bytes.
"""

from collections.abc import Sequence

from fencepost.histories.group_partitions import OFFSETS_TOPIC
from fencepost.model.broker.groups.classic_state import COMPLETING_REBALANCE, DEAD, EMPTY, Group
from fencepost.model.broker.groups.consumer.groups import ConsumerGroups
from fencepost.model.broker.groups.consumer_records import ConsumerKey
from fencepost.model.broker.groups.consumer_state import ConsumerGroup
from fencepost.model.broker.groups.loader import GroupLoader
from fencepost.model.broker.groups.offset_witness import Removal
from fencepost.model.broker.groups.partition import AnyGroup, GroupPartition, KeyValue, Offsets, WaitingFetch, Write
from fencepost.model.broker.groups.records import GroupKey, OffsetKey, OffsetValue
from fencepost.model.kernel.connection import Reply
from fencepost.model.kernel.fencing_checks import fencing_check
from fencepost.model.kernel.scheduler import cancel
from fencepost.model.protocol import errors
from fencepost.model.protocol.group import (
    OffsetCommitRequest,
    OffsetCommitResponse,
    OffsetFetchRequest,
    OffsetFetchResponse,
    TopicPartition,
)

AnyKey = OffsetKey | GroupKey | ConsumerKey
_NO_OFFSET = OffsetValue(-1, -1, "", -1, 0)


class GroupOffsets(GroupLoader):
    """The offsets of the groups in the loaded partitions."""

    consumer_groups: ConsumerGroups

    # --- commits --------------------------------------------------------------------------------------------------

    def handle_offset_commit(self, request: OffsetCommitRequest, reply: Reply) -> None:
        """Handle OffsetCommit. The group validates it before anything is written."""
        shard, error = self.loaded_shard_of(request.group)
        if shard is None:
            reply.send(OffsetCommitResponse(error))
            return
        if shard.find_group(request.group) is None and request.generation >= 0:
            error = errors.GROUP_ID_NOT_FOUND if request.knows_member_epochs else errors.ILLEGAL_GENERATION
            self._refuse_commit(shard, request, reply, error)
            return
        group = shard.group(request.group)
        error = self.commit_error(group, request)
        if error is not None:
            self._refuse_commit(shard, request, reply, error)
            return
        self.on_member_alive(shard, group, request.member_id)
        self._append_commit(shard, group, request, reply)

    def commit_error(self, group: AnyGroup, request: OffsetCommitRequest) -> str | None:
        """Return the error for a commit, or None (ClassicGroup.validateOffsetCommit).

        The checks are in this order: group state, instance id, member id, generation. While members rejoin, the old
        generation may still commit. Between the join and the assignment a commit is refused, but only as a hint to the
        member. It would be safe, because new owners read the offsets later; Kafka accepts transactional commits then.
        """
        if isinstance(group, ConsumerGroup):
            return self.consumer_groups.commit_error(group, request)
        if group.state == DEAD:
            return errors.COORDINATOR_NOT_AVAILABLE
        if request.generation < 0 and group.state == EMPTY:
            return None
        if self.is_fenced_instance(group, request.instance_id, request.member_id):
            return errors.FENCED_INSTANCE_ID
        if self.is_unknown_member(group, request.instance_id, request.member_id):
            return errors.UNKNOWN_MEMBER_ID
        if self.is_illegal_generation(group, request.generation):
            return errors.ILLEGAL_GENERATION
        return errors.REBALANCE_IN_PROGRESS if group.state == COMPLETING_REBALANCE else None

    @fencing_check
    def is_fenced_instance(self, group: Group, instance_id: str | None, member_id: str) -> bool:
        """Return whether the instance id now belongs to another member id (KIP-345)."""
        return instance_id is not None and group.static_members.get(instance_id, member_id) != member_id

    def is_unknown_member(self, group: Group, instance_id: str | None, member_id: str) -> bool:
        """Return whether the sender of a commit is not a current member."""
        return member_id not in group.members or (instance_id is not None and instance_id not in group.static_members)

    @fencing_check
    def is_illegal_generation(self, group: Group, generation: int) -> bool:
        """Return whether a commit has another generation than the group."""
        return generation != group.generation

    def on_member_alive(self, shard: GroupPartition, group: AnyGroup, member_id: str) -> None:
        """Hook: a valid commit has named this member, which need not exist."""

    def _refuse_commit(self, shard: GroupPartition, request: OffsetCommitRequest, reply: Reply, error: str) -> None:
        self._witness.commit_refusal(shard, request, error)
        reply.send(OffsetCommitResponse(error, shard.epoch))

    def commit_records(self, request: OffsetCommitRequest) -> list[KeyValue]:
        """Return the records for the offsets of a commit."""
        now_us = self._node.wall_us
        expire_us = None if request.retention_us is None else now_us + request.retention_us
        return [
            (
                OffsetKey(request.group, partition),
                OffsetValue(
                    offset,
                    leader_epoch,
                    request.member_id,
                    request.generation,
                    now_us,
                    expire_us,
                    request.metadata.get(partition, ""),
                    request.instance_id,
                ),
            )
            for partition, offset, leader_epoch in request.offsets
        ]

    def _append_commit(
        self, shard: GroupPartition, group: AnyGroup, request: OffsetCommitRequest, reply: Reply
    ) -> None:
        records = self.commit_records(request)
        if not records:
            reply.send(OffsetCommitResponse(None, shard.epoch))
            return
        write = self.append(shard, records)
        if not write.refused:
            self._take_offsets(shard, write, records)
            self._node.at_point("coordinator.commit-appended")
        write.then(self._answer_commit, shard, shard.epoch, write, reply)

    @staticmethod
    def _take_offsets(shard: GroupPartition, write: Write, records: list[KeyValue]) -> None:
        for index, (key, value) in enumerate(records):
            if isinstance(key, OffsetKey):
                shard.take_offset(write.base_offset + index, key, value if isinstance(value, OffsetValue) else None)
        shard.settle(shard.high_watermark)

    @staticmethod
    def _answer_commit(error: str | None, shard: GroupPartition, epoch: int, write: Write, reply: Reply) -> None:
        if error is None:
            reply.send(OffsetCommitResponse(None, epoch, write.end_offset - 1, f"{OFFSETS_TOPIC}-{shard.index}"))
        else:
            reply.send(OffsetCommitResponse(error, epoch))

    # --- fetches --------------------------------------------------------------------------------------------------

    def visible_offsets(self, shard: GroupPartition, request: OffsetFetchRequest) -> Offsets:
        """Return the offsets that a fetch reads. A group with pending offsets is never deleted (KAFKA-19163)."""
        return shard.latest if request.require_stable else shard.stable

    def handle_offset_fetch(self, request: OffsetFetchRequest, reply: Reply) -> None:
        """Handle OffsetFetch. An unknown offset is -1, without an error."""
        shard, error = self.loaded_shard_of(request.group)
        if shard is not None and request.group in shard.consumer_groups:
            error = self.consumer_groups.fetch_error(shard.consumer_groups[request.group], request)
        if shard is None or error is not None:
            reply.send(OffsetFetchResponse(error))
            return
        offsets = self.visible_offsets(shard, request)
        partitions = request.partitions
        if partitions is None:
            partitions = tuple(sorted(partition for group_id, partition in offsets if group_id == request.group))
        unstable = self.pending_partitions(shard, request.group, partitions) if request.require_stable else ()
        found, epochs, metadata = [], [], []
        for wanted in partitions:
            value = (None if wanted in unstable else offsets.get((request.group, wanted))) or _NO_OFFSET
            found.append((wanted, value.offset))
            epochs.append(value.leader_epoch)
            metadata.append(value.metadata)
        response = OffsetFetchResponse(
            errors.UNSTABLE_OFFSET_COMMIT if unstable else None,
            tuple(found),
            shard.epoch,
            tuple(epochs),
            unstable,
            tuple(metadata),
        )
        if request.confirm_leadership and not unstable and not self.begin_confirmation(shard):
            reply.send(OffsetFetchResponse(errors.NOT_COORDINATOR, (), shard.epoch))
            return
        if request.require_stable and self.is_unstable(shard):
            timeout_us = self._config.offsets_commit_timeout_us
            timer = self._node.schedule(timeout_us, self._expire_fetch, shard, reply)
            shard.fetches.append(WaitingFetch(shard.end_offset, reply, response, timer))
        else:
            reply.send(response)

    def pending_partitions(
        self, shard: GroupPartition, group_id: str, partitions: Sequence[TopicPartition]
    ) -> tuple[TopicPartition, ...]:
        """Return those of the partitions for which an open transaction has an offset of the group (KAFKA-9346)."""
        return (
            tuple(partition for partition in partitions if shard.is_pending(OffsetKey(group_id, partition)))
            if shard.pending
            else ()
        )

    def begin_confirmation(self, shard: GroupPartition) -> bool:
        """Append a record without effect, for which a stable fetch then waits. Return False if the log refuses it."""
        return not self.append(shard, [(GroupKey(""), None)]).refused

    def is_unstable(self, shard: GroupPartition) -> bool:
        """Return whether some written or loaded records are not committed yet."""
        return shard.high_watermark < shard.end_offset

    @staticmethod
    def _expire_fetch(shard: GroupPartition, reply: Reply) -> None:
        for fetch in shard.fetches:
            if fetch.reply is reply:
                shard.fetches.remove(fetch)
                reply.send(OffsetFetchResponse(errors.NOT_COORDINATOR, (), shard.epoch))
                return

    def on_unloaded(self, shard: GroupPartition) -> None:
        fetches, shard.fetches = shard.fetches, []
        for fetch in fetches:
            cancel(fetch.timer)
            fetch.reply.send(OffsetFetchResponse(errors.NOT_COORDINATOR, (), shard.epoch))

    # --- deletion ---------------------------------------------------------------------------------------------------

    def on_topic_deleted(self, topic: str) -> None:
        """Write tombstones for the offsets of a deleted topic in the loaded partitions, without waiting for them.

        They are found by name. Kafka 4.3 spares those that were committed with another topic id.
        """
        for shard in list(self._shards.values()):
            keys = [key for key in shard.offset_keys() if key.partition[0] == topic]
            if shard.loaded and keys:
                self.append_tombstones(shard, keys, "topic")

    def append_tombstones(self, shard: GroupPartition, keys: Sequence[AnyKey], why: Removal = "offsets") -> Write:
        """Append a tombstone for each key. Offsets are deleted at once; the caller deletes a group."""
        tombstones: list[KeyValue] = [(key, None) for key in keys]
        write = self.append(shard, tombstones, why=why)
        if not write.refused:
            self._take_offsets(shard, write, tombstones)
        return write
