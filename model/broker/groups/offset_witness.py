"""The evidence about committed offsets: the records that a group coordinator hands to its log."""

from collections.abc import Callable, Iterable, Mapping
from operator import attrgetter
from typing import Any, Literal
from zlib import crc32

from fencepost.histories.group_partitions import OFFSETS_TOPIC
from fencepost.model.broker.coordinator_log import CoordinatorLog, TransactionalWrite
from fencepost.model.broker.groups.classic_state import Group
from fencepost.model.broker.groups.consumer_records import GROUP, ConsumerKey
from fencepost.model.broker.groups.consumer_state import ConsumerGroup
from fencepost.model.broker.groups.partition import GroupPartition, KeyValue
from fencepost.model.broker.groups.records import GroupKey, OffsetKey, OffsetValue
from fencepost.model.kernel.node import Node
from fencepost.model.protocol.consumer_group import CONSUMER
from fencepost.model.protocol.group import TopicPartition, partition_name
from fencepost.model.protocol.records import Record

#: The reason that a coordinator gives for a tombstone. The checkers verify it.
Removal = Literal["expiry", "topic", "offsets", "group"]


def attachments(commits: Iterable[tuple[TopicPartition, int, str]]) -> dict[str, Any]:
    """Return the field `attached` for (partition, leader epoch, metadata), or nothing if no offset has either."""
    attached = {
        partition_name(one): [epoch, crc32(text.encode())] for one, epoch, text in commits if epoch >= 0 or text
    }
    return {"attached": attached} if attached else {}


class WitnessedLog:
    """The coordinator's only access to its `CoordinatorLog`. shards: its state, by partition."""

    def __init__(self, node: Node, log: CoordinatorLog, shards: Mapping[int, GroupPartition]) -> None:
        self._node, self._log, self._shards = node, log, shards

    @property
    def read_log(self) -> Callable[..., tuple[str | None, tuple[Record, ...], int]]:
        return self._log.read_log

    verify = property(attrgetter("_log.verify"))
    append_marker = property(attrgetter("_log.append_marker"))

    def append_records(
        self,
        topic: str,
        index: int,
        records: list[KeyValue],
        epoch: int,
        *rest: Any,
        transaction: TransactionalWrite | None = None,
        why: Removal = "offsets",
        needs_min_isr: bool = True,
    ) -> int:
        """Like `CoordinatorLog.append_records`. The context must end with the `Write`."""
        base_offset = self._log.append_records(
            topic, index, records, epoch, *rest, transaction=transaction, needs_min_isr=needs_min_isr
        )
        if base_offset >= 0:
            self._record_commits(index, records, base_offset, epoch, transaction)
        for position, (key, stored) in enumerate(records, base_offset):
            is_group = isinstance(key, GroupKey) or (isinstance(key, ConsumerKey) and key.table == GROUP)
            # The record of a group is also removed when the group changes its protocol.
            if stored is None and (isinstance(key, OffsetKey) or (is_group and why == "group")):
                self._record_tombstone(index, key, why, position, epoch, rest[-1].error if base_offset < 0 else None)
        return base_offset

    def _record_tombstone(self, index: int, key: Any, why: Removal, offset: int, epoch: int, error: str | None) -> None:
        value = {
            "of": partition_name(key.partition) if isinstance(key, OffsetKey) else None,
            "partition": f"{OFFSETS_TOPIC}-{index}",
            "record_offset": offset if error is None else -1,
        }
        if why != "expiry":
            self._node.observe("offset-deleted", key.group, {**value, "why": why}, error, coordinator_epoch=epoch)
        elif error is None:
            self._node.observe("offset-expired", key.group, value, coordinator_epoch=epoch)

    def _record_commits(
        self, index: int, records: list[KeyValue], base_offset: int, epoch: int, transaction: TransactionalWrite | None
    ) -> None:
        """Record the offsets of each member, with its group's present state."""
        commits: dict[tuple[str, str, str | None, int], list[tuple[TopicPartition, OffsetValue, int]]] = {}
        for position, (key, stored) in enumerate(records, base_offset):
            if isinstance(key, OffsetKey) and isinstance(stored, OffsetValue):
                committer = key.group, stored.member_id, stored.instance_id, stored.generation
                commits.setdefault(committer, []).append((key.partition, stored, position))
        for (name, member, instance, generation), offsets in commits.items():
            shard = self._shards.get(index)
            group = (shard.find_group(name) if shard else None) or Group(name)
            value: dict[str, Any] = {
                "member": member,
                "instance": instance,
                "current_member_of_instance": None if instance is None else group.static_members.get(instance),
                "offsets": {partition_name(one): stored.offset for one, stored, _ in offsets},
                "record_offsets": {partition_name(one): position for one, _, position in offsets},
                "partition": f"{OFFSETS_TOPIC}-{index}",
                **attachments((one, stored.leader_epoch, stored.metadata) for one, stored, _ in offsets),
            }
            if transaction is not None:
                value["producer"] = [transaction.producer_id, transaction.producer_epoch]
            if isinstance(group, ConsumerGroup):
                value["protocol"] = CONSUMER
            self._node.observe(
                "offset-commit-accepted" if transaction is None else "txn-offsets-accepted",
                name,
                value,
                generation=generation,
                current_generation=group.generation_of(member),
                coordinator_epoch=shard.epoch if shard else epoch,
            )
