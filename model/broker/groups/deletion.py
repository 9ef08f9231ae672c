"""Handles OffsetDelete (KIP-496) and DeleteGroups (KIP-229).

Both append tombstones and respond when these are committed. A deleted group is forgotten, so the next group of that
name starts at generation 1.

Not modelled: errors for single partitions. OffsetDelete fails as a whole if the group subscribes to one of its topics.
"""

from collections.abc import Sequence

from fencepost.histories.group_partitions import OFFSETS_TOPIC
from fencepost.model.broker.groups.classic_state import DEAD, EMPTY, Group
from fencepost.model.broker.groups.offset_expiry import OffsetExpiry
from fencepost.model.broker.groups.offset_witness import Removal
from fencepost.model.broker.groups.offsets import AnyKey
from fencepost.model.broker.groups.partition import AnyGroup, GroupPartition, Write
from fencepost.model.broker.groups.records import GroupKey, OffsetKey
from fencepost.model.kernel.connection import Reply
from fencepost.model.protocol import errors
from fencepost.model.protocol.group import DeleteGroupRequest, DeletionResponse, OffsetDeleteRequest


class GroupDeletion(OffsetExpiry):
    """Deletes the offsets and groups of the loaded partitions on request."""

    def handle_offset_delete(self, request: OffsetDeleteRequest, reply: Reply) -> None:
        """Handle OffsetDelete. A partition without a committed offset needs no tombstone."""
        found = self._find_group(request.group, reply)
        if found is None:
            return
        shard, group = found
        if any(group.subscribes_to(topic) for topic, _ in request.partitions):
            reply.send(DeletionResponse(errors.GROUP_SUBSCRIBED_TO_TOPIC))
            return
        keys = [OffsetKey(request.group, partition) for partition in request.partitions]
        keys = [key for key in keys if key in shard.latest or shard.is_pending(key)]
        if keys:
            self._delete(shard, keys, "offsets", reply)
        else:
            reply.send(DeletionResponse(None, shard.epoch))

    def handle_delete_group(self, request: DeleteGroupRequest, reply: Reply) -> None:
        """Handle DeleteGroups: delete an empty group with all its offsets."""
        found = self._find_group(request.group, reply)
        if found is None:
            return
        shard, group = found
        if group.state != EMPTY:
            reply.send(DeletionResponse(errors.NON_EMPTY_GROUP))
            return
        offsets = [key for key in shard.offset_keys() if key.group == request.group]
        keys = [GroupKey(request.group)] if isinstance(group, Group) else group.records()
        if self._delete(shard, [*offsets, *keys], "group", reply).refused:
            return
        if isinstance(group, Group):
            group.state = DEAD
            del shard.groups[request.group]
        else:
            self.consumer_groups.drop(shard, group, "deletion")

    def _find_group(self, group_id: str, reply: Reply) -> tuple[GroupPartition, AnyGroup] | None:
        """Return the group and its partition, or respond with an error and return None."""
        shard, error = self.loaded_shard_of(group_id)
        if shard is None or shard.find_group(group_id) is None:
            reply.send(DeletionResponse(error or errors.GROUP_ID_NOT_FOUND))
            return None
        return shard, shard.group(group_id)

    def _delete(self, shard: GroupPartition, keys: Sequence[AnyKey], why: Removal, reply: Reply) -> Write:
        write = self.append_tombstones(shard, keys, why)
        write.then(self._answer_deletion, shard.index, shard.epoch, write, reply)
        return write

    @staticmethod
    def _answer_deletion(error: str | None, index: int, epoch: int, write: Write, reply: Reply) -> None:
        reply.send(DeletionResponse(error, epoch, write.end_offset - 1, f"{OFFSETS_TOPIC}-{index}"))
