"""Replays and writes the records of consumer groups (GroupMetadataManager.replay, CoordinatorRuntime).

The records of one operation change the group at once, and go into one batch. If the log refuses the batch, they are
undone. If the batch times out, they are not, because it stays in the log.

A load must accept what compaction leaves: tombstones of unknown rows, any record first, and offsets before their group.
"""

from typing import Any, Protocol

from fencepost.model.broker.groups.consumer_records import CURRENT, GROUP, MEMBER, ConsumerKey, CurrentAssignment
from fencepost.model.broker.groups.consumer_state import ConsumerGroup
from fencepost.model.broker.groups.group_witness import GroupWitness
from fencepost.model.broker.groups.partition import GroupPartition, KeyValue, Write
from fencepost.model.broker.groups.settings import GroupSettings
from fencepost.model.configuration.modelled import KafkaConfig
from fencepost.model.kernel.component import Component
from fencepost.model.kernel.connection import Reply
from fencepost.model.kernel.node import Node
from fencepost.model.metadata.image import MetadataImage

_NOTHING = CurrentAssignment()


class ConsumerGroupLog(Protocol):
    """Where the records are written."""

    def append(self, shard: GroupPartition, records: list[KeyValue]) -> Write:
        """Append one batch in the coordinator's epoch."""

    def await_commit(self, shard: GroupPartition) -> Write:
        """Return a write without records that ends when all earlier ones are committed."""

    def answer_heartbeat(self, shard: GroupPartition, error: str | None, reply: Reply) -> None:
        """Answer a classic heartbeat, which may have to wait for earlier writes."""


class ConsumerProtocolUse:
    """Whether a run has had a consumer group. Only then do coordinators report theirs, even if they have none."""

    is_used = False


class GroupChange:
    """The records of one operation. undo: the key and the former value for each record that has been applied."""

    __slots__ = ("group", "records", "shard", "undo")

    def __init__(self, shard: GroupPartition, group: ConsumerGroup) -> None:
        self.shard = shard
        self.group = group
        self.records: list[KeyValue] = []
        self.undo: list[tuple[ConsumerKey, Any]] = []


class ConsumerGroupStore(Component):
    """The base of `ConsumerGroups`. `image` is the broker's live image."""

    def __init__(self, node: Node, config: KafkaConfig, image: MetadataImage, log: ConsumerGroupLog) -> None:
        self._node = node
        self._config = config
        self._image = image
        self._log = log
        self._witness = GroupWitness(node)
        self._settings = GroupSettings(config, image)

    # --- replaying ------------------------------------------------------------------------------------------------

    def replay(self, shard: GroupPartition, key: ConsumerKey, value: object) -> None:
        """Apply a record that was read from the log."""
        group = self.group_of_record(shard, key, value)
        if group is None:
            return
        self._apply(group, key, value)
        if value is None and key.table == GROUP:
            del shard.consumer_groups[key.group]

    def group_of_record(self, shard: GroupPartition, key: ConsumerKey, value: object) -> ConsumerGroup | None:
        """Return the group that a loaded record changes. Any record but a tombstone creates it (KAFKA-17306)."""
        if value is not None and key.group not in shard.consumer_groups:
            shard.groups.pop(key.group, None)
            shard.consumer_groups[key.group] = ConsumerGroup(key.group)
        return shard.consumer_groups.get(key.group)

    def _apply(self, group: ConsumerGroup, key: ConsumerKey, value: Any) -> Any:
        """Set or remove a row, and update the indexes. Return the former value."""
        rows, member_id = group.tables[key.table], key.member_id
        old = rows.get(member_id)
        if value is None:
            rows.pop(member_id, None)
        else:
            rows[member_id] = value
        if key.table == CURRENT:
            self.update_held(group, member_id, old or _NOTHING, value or _NOTHING)
        elif key.table == MEMBER:
            if old is not None and group.static_members.get(old.instance_id) == member_id:
                del group.static_members[old.instance_id]
            if value is not None and value.instance_id is not None:
                group.static_members[value.instance_id] = member_id
        return old

    def update_held(self, group: ConsumerGroup, member_id: str, old: CurrentAssignment, new: CurrentAssignment) -> None:
        """Release all old partitions before claiming the new ones (KAFKA-16147).

        After compaction, another member's claim can come before this release (KAFKA-19862).
        """
        for partition in old.held:
            if group.held.get(partition) == member_id:
                del group.held[partition]
        group.held.update(dict.fromkeys(new.held, member_id))

    # --- writing --------------------------------------------------------------------------------------------------

    def put(self, change: GroupChange, table: str, member_id: str, value: object) -> None:
        """Add a record, or a tombstone (None), and apply it. A record that changes nothing is left out."""
        if value is None or change.group.tables[table].get(member_id) != value:
            key = ConsumerKey(change.group.group_id, table, member_id)
            change.records.append((key, value))
            change.undo.append((key, self._apply(change.group, key, value)))

    def undo(self, change: GroupChange) -> None:
        """Take the records back."""
        for key, old in reversed(change.undo):
            self._apply(change.group, key, old)
        change.records, change.undo = [], []

    def append(self, change: GroupChange) -> Write:
        """Append the records, or undo them if the log refuses."""
        self._node.simulation.shared(ConsumerProtocolUse).is_used = True
        write = self._log.append(change.shard, change.records)
        if write.refused:
            self.undo(change)
        return write
