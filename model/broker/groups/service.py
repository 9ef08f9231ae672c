"""What a broker asks of its group coordinator, and what any coordinator shows of its state (GroupCoordinator)."""

from collections.abc import Callable
from typing import Any

from fencepost.histories.group_partitions import OFFSETS_TOPIC, group_partition
from fencepost.model.broker.groups.classic_state import Group
from fencepost.model.broker.groups.consumer.store import ConsumerProtocolUse
from fencepost.model.broker.groups.partition import AnyGroup, GroupPartition, KeyValue, Write
from fencepost.model.broker.groups.state_rows import consumer_group_rows, coordinator_rows, instance_rows
from fencepost.model.configuration.modelled import KafkaConfig
from fencepost.model.kernel.connection import Reply
from fencepost.model.kernel.node import Node
from fencepost.model.metadata.image import MetadataImage
from fencepost.model.protocol import errors
from fencepost.model.protocol import group as messages
from fencepost.model.protocol.consumer_group import (
    ConsumerGroupHeartbeatRequest,
    DescribeGroupRequest,
    ListGroupsResponse,
)
from fencepost.model.protocol.records import Marker
from fencepost.model.protocol.transaction import TxnOffsetCommitRequest


class GroupService:
    """The group coordinator of one broker process. The broker has authorised each request.

    An implementation keeps its state, or a copy of it, in `_shards`. The history and the tools read it there.
    load_listeners: each is called with a partition that has just been loaded.
    """

    load_listeners: list[Callable[[GroupPartition], None]]
    _node: Node
    _config: KafkaConfig
    _image: MetadataImage
    _shards: dict[int, GroupPartition]
    #: partition -> the replica's epoch, which the coordinator may not have been told yet
    _announced: dict[int, int]

    # --- what the replicas and the metadata tell it -----------------------------------------------------------------

    def on_become_leader(self, topic: str, partition: int, leader_epoch: int) -> None:
        raise NotImplementedError

    def on_resign(self, topic: str, partition: int, leader_epoch: int | None) -> None:
        raise NotImplementedError

    def on_high_watermark(self, topic: str, partition: int, leader_epoch: int, high_watermark: int) -> None:
        raise NotImplementedError

    def on_topic_deleted(self, topic: str) -> None:
        raise NotImplementedError

    # --- requests ---------------------------------------------------------------------------------------------------

    def handle_join_group(self, request: messages.JoinGroupRequest, reply: Reply) -> None:
        raise NotImplementedError

    def handle_sync_group(self, request: messages.SyncGroupRequest, reply: Reply) -> None:
        raise NotImplementedError

    def handle_heartbeat(self, request: messages.GroupHeartbeatRequest, reply: Reply) -> None:
        raise NotImplementedError

    def handle_leave_group(self, request: messages.LeaveGroupRequest, reply: Reply) -> None:
        raise NotImplementedError

    def handle_consumer_group_heartbeat(self, request: ConsumerGroupHeartbeatRequest, reply: Reply) -> None:
        raise NotImplementedError

    def handle_offset_commit(self, request: messages.OffsetCommitRequest, reply: Reply) -> None:
        raise NotImplementedError

    def handle_offset_fetch(self, request: messages.OffsetFetchRequest, reply: Reply) -> None:
        raise NotImplementedError

    def handle_offset_delete(self, request: messages.OffsetDeleteRequest, reply: Reply) -> None:
        raise NotImplementedError

    def handle_delete_group(self, request: messages.DeleteGroupRequest, reply: Reply) -> None:
        raise NotImplementedError

    def handle_describe_group(self, request: DescribeGroupRequest, reply: Reply) -> None:
        raise NotImplementedError

    def list_groups(self) -> ListGroupsResponse:
        raise NotImplementedError

    def commit_in_transaction(self, request: TxnOffsetCommitRequest, then: Callable[..., None], *args: Any) -> None:
        raise NotImplementedError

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
        raise NotImplementedError

    # --- the records of share groups, whose members the broker manages itself ---------------------------------------

    def append(self, shard: GroupPartition, records: list[KeyValue]) -> Write:
        raise NotImplementedError

    def await_commit(self, shard: GroupPartition) -> Write:
        raise NotImplementedError

    # --- its state --------------------------------------------------------------------------------------------------

    @property
    def partition_count(self) -> int:
        """The number of partitions that __consumer_offsets has, or will have."""
        topic_id = self._image.topics.get(OFFSETS_TOPIC, "")
        return self._image.partition_counts.get(topic_id, 0) or self._config.offsets_topic_num_partitions

    def partition_of(self, group_id: str) -> int:
        """The partition of __consumer_offsets that a group belongs to."""
        return group_partition(group_id, self.partition_count, self._config.coordinator_hash)

    @property
    def shards(self) -> list[GroupPartition]:
        """The partitions that are served or being loaded."""
        return list(self._shards.values())

    def loaded_shard_of(self, group_id: str, is_share_group: bool = False) -> tuple[GroupPartition | None, str | None]:
        """Return (the group's partition, None) if it is served here as that type of group, else (None, error)."""
        shard = self._shards.get(self.partition_of(group_id))
        if shard is None:
            return None, errors.NOT_COORDINATOR
        if group_id in shard.share_groups and shard.loaded and not is_share_group:
            return None, errors.GROUP_ID_NOT_FOUND
        return (shard, None) if shard.loaded else (None, errors.COORDINATOR_LOAD_IN_PROGRESS)

    def describe(self) -> dict[str, Any]:
        """The groups that are served here, as plain data."""
        return {
            group.group_id: {
                "state": group.state,
                "members": list(group.members),
                "generation": group.generation if isinstance(group, Group) else group.metadata.epoch,
                "coordinator_epoch": shard.epoch,
                "offsets": {
                    messages.partition_name(partition): value.offset
                    for (group_id, partition), value in shard.latest.items()
                    if group_id == group.group_id
                },
            }
            for shard, group in self.served()
        }

    def served(self) -> list[tuple[GroupPartition, AnyGroup]]:
        """Return (offsets partition, group) for every loaded group."""
        return [
            (shard, shard.group(name))
            for shard in self._shards.values()
            if shard.loaded
            for name in (*shard.groups, *shard.consumer_groups)
        ]

    def handle_find_coordinator(self, request: messages.FindCoordinatorRequest, reply: Reply) -> None:
        """Handle FindCoordinator: answer with the leader of the group's partition in this broker's image."""
        topic_id = self._image.topics.get(OFFSETS_TOPIC, "")
        state = self._image.partitions.get((topic_id, self.partition_of(request.group)))
        if state is None or state.leader < 0:
            reply.send(messages.FindCoordinatorResponse(errors.COORDINATOR_NOT_AVAILABLE))
        else:
            reply.send(messages.FindCoordinatorResponse(None, state.leader))

    # --- recording the history --------------------------------------------------------------------------------------

    def observe_derived_state(self) -> None:
        """Record the offsets and groups of all served partitions."""
        for shard in self._shards.values():
            self._observe_state(shard)

    def _observe_state(self, shard: GroupPartition, is_just_loaded: bool = False) -> None:
        """Record a partition's state, unless its log may have changed in a later epoch."""
        if not shard.loaded or shard.epoch != self._announced.get(shard.index):
            return
        self._observe(
            "derived-state",
            shard,
            {
                "what": "loaded groups" if is_just_loaded else "groups",
                "offset": shard.high_watermark,
                "rows": coordinator_rows(shard, is_just_loaded),
            },
        )
        if self._node.simulation.shared(ConsumerProtocolUse).is_used:
            self._observe("derived-state", shard, {"what": "consumer groups", "rows": consumer_group_rows(shard)})
        rows, source = instance_rows(shard)
        if rows or source:
            self._observe("derived-state", shard, {"what": "static members", "rows": rows, "source": source})

    def _observe(
        self, f: str, shard: GroupPartition, value: dict[str, Any] | None = None, error: str | None = None
    ) -> None:
        self._node.observe(f, f"{OFFSETS_TOPIC}-{shard.index}", value, error, coordinator_epoch=shard.epoch)
