"""The evidence about committed offsets: the records that a group coordinator hands to its log."""

from collections.abc import Callable, Mapping
from operator import attrgetter
from typing import Any

from fencepost.model.broker.coordinator_log import CoordinatorLog, TransactionalWrite
from fencepost.model.broker.groups.classic_state import Group
from fencepost.model.broker.groups.consumer_state import ConsumerGroup
from fencepost.model.broker.groups.partition import GroupPartition, KeyValue
from fencepost.model.broker.groups.records import OffsetKey, OffsetValue
from fencepost.model.kernel.node import Node
from fencepost.model.protocol.consumer_group import CONSUMER
from fencepost.model.protocol.group import partition_name
from fencepost.model.protocol.records import Record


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
    ) -> int:
        """Like `CoordinatorLog.append_records`. Record the offsets of each member, with its group's present state."""
        base_offset = self._log.append_records(topic, index, records, epoch, *rest, transaction=transaction)
        commits: dict[tuple[str, str, str | None, int], dict[str, tuple[int, int]]] = {}
        for position, (key, stored) in enumerate(records if base_offset >= 0 else (), base_offset):
            if isinstance(key, OffsetKey) and isinstance(stored, OffsetValue):
                committer = key.group, stored.member_id, stored.instance_id, stored.generation
                commits.setdefault(committer, {})[partition_name(key.partition)] = stored.offset, position
        for (name, member, instance, generation), offsets in commits.items():
            shard = self._shards.get(index)
            group = (shard.find_group(name) if shard else None) or Group(name)
            value: dict[str, Any] = {
                "member": member,
                "instance": instance,
                "current_member_of_instance": None if instance is None else group.static_members.get(instance),
                "offsets": {partition: offset for partition, (offset, _) in offsets.items()},
                "record_offsets": {partition: position for partition, (_, position) in offsets.items()},
                "partition": f"{topic}-{index}",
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
        return base_offset
