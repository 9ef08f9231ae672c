"""The members of share groups, at the group coordinator (GroupMetadataManager.shareGroupHeartbeat).

A change of members, subscriptions or partitions raises the group's epoch. A member gets its new target with its next
heartbeat. A partition is assigned only after its state has been initialised at the share coordinator.
"""

from dataclasses import replace
from functools import partial

from fencepost.histories.group_partitions import OFFSETS_TOPIC
from fencepost.model.broker.groups.partition import GroupPartition, Write
from fencepost.model.broker.groups.service import GroupService
from fencepost.model.broker.groups.settings import GroupSettings
from fencepost.model.broker.groups.share_records import ShareGroup, ShareGroupKey, ShareMember
from fencepost.model.broker.share.assignor import assign
from fencepost.model.broker.share.persister import Persister, Responses
from fencepost.model.kernel.connection import Reply
from fencepost.model.kernel.fencing_checks import fencing_check
from fencepost.model.kernel.node import Node
from fencepost.model.metadata.image import MetadataImage
from fencepost.model.protocol import errors
from fencepost.model.protocol.consumer_group import TopicIdPartition
from fencepost.model.protocol.group import partition_name
from fencepost.model.protocol.share_group import (
    FINAL_EPOCH,
    FIRST_EPOCH,
    UNSET,
    InitializeShareStateRequest,
    ShareGroupHeartbeatRequest,
    ShareGroupHeartbeatResponse,
    ShareKey,
)


class ShareMembership:
    """The share groups of the partitions that `coordinator` has loaded."""

    def __init__(
        self,
        node: Node,
        settings: GroupSettings,
        image: MetadataImage,
        coordinator: GroupService,
        persister: Persister,
    ) -> None:
        self._node = node
        self._settings = settings
        self._image = image
        self._coordinator = coordinator
        self._persister = persister
        #: (shard, group, member) -> when it was last heard. Each entry has one timer.
        self._heard_us: dict[tuple[GroupPartition, str, str], int] = {}
        #: The groups that wait for share coordinators, once for each operation.
        self._busy: list[str] = []
        coordinator.load_listeners.append(self._on_loaded)

    def find(self, name: str) -> tuple[GroupPartition | None, str | None]:
        """Return (the group's partition, None), or (None, error) if it is not served here or has another type."""
        shard, error = self._coordinator.loaded_shard_of(name, is_share_group=True)
        return (None, errors.GROUP_ID_NOT_FOUND) if shard and shard.find_group(name) else (shard, error)

    def handle_heartbeat(self, request: ShareGroupHeartbeatRequest, reply: Reply) -> None:
        """Let a member join, stay or leave. The response waits until the group's record is committed."""
        name, member_id = request.group, request.member_id
        shard, error = (None, errors.INVALID_REQUEST) if _is_malformed(request) else self.find(name)
        if shard is None or (error := self._member_error(shard.share_groups.get(name), request)):
            reply.send(ShareGroupHeartbeatResponse(error))
            return
        old = shard.share_groups.get(name, ShareGroup())
        if request.member_epoch == FINAL_EPOCH:
            write = self._store(shard, name, _without(old, member_id), "leave", member_id)
            write.then(_answer, reply, ShareGroupHeartbeatResponse(None, FINAL_EPOCH))
            return
        group = self._reconciled(self._assigned(name, self._subscribed(old, request)), member_id)
        member = group.members[member_id]
        is_told = request.topics is not None or member.epoch != request.member_epoch
        interval_us = self._settings.of(name).group_share_heartbeat_interval_us
        response = ShareGroupHeartbeatResponse(None, member.epoch, interval_us, member.assignment if is_told else None)
        write = self._store(shard, name, group, "heartbeat", member_id)
        self._hear_from(shard, name, member_id)
        write.then(self._on_heartbeat_stored, shard, name, group, reply, response)

    def _member_error(self, group: ShareGroup | None, request: ShareGroupHeartbeatRequest) -> str | None:
        is_join = request.member_epoch == FIRST_EPOCH
        if group is None:
            return None if is_join else errors.GROUP_ID_NOT_FOUND
        if (member := group.members.get(request.member_id)) is not None:
            return errors.FENCED_MEMBER_EPOCH if self.is_fenced_member(member, request.member_epoch) else None
        if not is_join:
            return errors.UNKNOWN_MEMBER_ID
        is_full = len(group.members) >= self._settings.of(request.group).group_share_max_size
        return errors.GROUP_MAX_SIZE_REACHED if is_full else None

    @fencing_check
    def is_fenced_member(self, member: ShareMember, epoch: int) -> bool:
        """Return whether a heartbeat's member epoch must be refused.

        The previous epoch is accepted, because the response with the current one may have been lost.
        """
        return epoch not in (FIRST_EPOCH, FINAL_EPOCH, member.epoch, member.previous_epoch)

    # --- assignments --------------------------------------------------------------------------------------------------

    def _wanted(self, members: dict[str, ShareMember]) -> list[TopicIdPartition]:
        """Return the partitions of the topics that have a subscriber."""
        image = self._image
        names = sorted({topic for member in members.values() for topic in member.topics if topic in image.topics})
        ids = [image.topics[name] for name in names]
        return [(topic_id, index) for topic_id in ids for index in range(image.partition_counts.get(topic_id, 0))]

    def _subscribed(self, group: ShareGroup, request: ShareGroupHeartbeatRequest) -> ShareGroup:
        """Return the group with the member's topics, and in a new epoch if it needs another assignment."""
        old = group.members.get(request.member_id, ShareMember(client_id=request.client_id))
        member = old if request.topics is None else old._replace(topics=tuple(sorted(set(request.topics))))
        members, initialized = {**group.members, request.member_id: member}, set(group.initialized)
        assignable = tuple(partition for partition in self._wanted(members) if partition in initialized)
        if member == old and assignable == group.assignable:
            return group
        return replace(group, epoch=group.epoch + 1, members=members, assignable=assignable)

    def _assigned(self, name: str, group: ShareGroup) -> ShareGroup:
        now_us, interval_us = self._node.wall_us, self._settings.of(name).group_share_assignment_interval_us
        is_recent = group.assigned_us is not None and 0 <= now_us - group.assigned_us < interval_us
        if group.assignment_epoch == group.epoch or is_recent:
            return group
        targets = assign(group.members, group.assignable, self._image.topic_names)
        members = {member_id: member._replace(target=targets[member_id]) for member_id, member in group.members.items()}
        return replace(group, members=members, assignment_epoch=group.epoch, assigned_us=now_us)

    def _reconciled(self, group: ShareGroup, member_id: str) -> ShareGroup:
        member = old = group.members[member_id]
        if member.epoch != group.assignment_epoch:
            member = old._replace(epoch=group.assignment_epoch, previous_epoch=old.epoch, assignment=old.target)
        member = member._replace(assignment=self.subscribed_partitions(member))
        return group if member == old else replace(group, members={**group.members, member_id: member})

    def subscribed_partitions(self, member: ShareMember) -> tuple[TopicIdPartition, ...]:
        """Return the member's assigned partitions of the topics that it still subscribes to.

        An unsubscribed topic is taken away at once, although the next target may have to wait.
        """
        return tuple(
            partition for partition in member.assignment if self._image.topic_names.get(partition[0]) in member.topics
        )

    # --- new partitions -----------------------------------------------------------------------------------------------

    def _on_heartbeat_stored(
        self,
        error: str | None,
        shard: GroupPartition,
        name: str,
        group: ShareGroup,
        reply: Reply,
        response: ShareGroupHeartbeatResponse,
    ) -> None:
        """Respond, and initialise each topic's new partitions in the epoch that is now committed."""
        _answer(error, reply, response)
        if error is not None or name in self._busy or shard.share_groups.get(name) is not group:
            return
        initialized, new = set(group.initialized), dict[str, list[int]]()
        for topic_id, index in self._wanted(group.members):
            if (topic_id, index) not in initialized:
                new.setdefault(topic_id, []).append(index)
        for topic_id, indexes in new.items():
            is_added = topic_id in dict(group.initialized)
            value = {"topic_id": topic_id, "partitions": indexes, "added": is_added}
            self._node.observe("share-initializing", name, value, state_epoch=group.epoch)
            keys, offset = [ShareKey(name, topic_id, index) for index in indexes], self.first_offset(is_added)
            self._busy.append(name)
            requests = [InitializeShareStateRequest(key, group.epoch, offset) for key in keys]
            self._persister.send_all(requests, partial(self._on_initialized, shard, name))

    def first_offset(self, is_added: bool) -> int:
        """A partition that is added to a topic of the group has only records that the group wants (KAFKA-20742)."""
        return 0 if is_added else UNSET

    def _on_initialized(self, shard: GroupPartition, name: str, responses: Responses) -> None:
        """Store that the partitions have a state at their share coordinators. After an error, a heartbeat retries."""
        self._busy.remove(name)
        group = self._current(shard, name)
        if group is not None and not any(response.error for response in responses.values()):
            partitions = {*group.initialized, *(key[1:] for key in responses)}
            existing = tuple(partition for partition in sorted(partitions) if partition[0] in self._image.topic_names)
            self._store(shard, name, replace(group, initialized=existing), "initialized")

    # --- sessions -----------------------------------------------------------------------------------------------------

    def _on_loaded(self, shard: GroupPartition) -> None:
        for name, group in shard.share_groups.items():
            for member_id in group.members:
                self._hear_from(shard, name, member_id)

    def _hear_from(self, shard: GroupPartition, name: str, member_id: str) -> None:
        if (shard, name, member_id) not in self._heard_us:
            timeout_us = self._settings.of(name).group_share_session_timeout_us
            self._node.schedule(timeout_us, self._check_session, shard, name, member_id)
        self._heard_us[shard, name, member_id] = self._node.now_us

    def _check_session(self, shard: GroupPartition, name: str, member_id: str) -> None:
        group, config = self._current(shard, name), self._settings.of(name)
        if group is None or member_id not in group.members:
            del self._heard_us[shard, name, member_id]
            return
        timeout_us = config.group_share_session_timeout_us
        left_us = self._heard_us[shard, name, member_id] + timeout_us - self._node.now_us
        if left_us <= 0:
            if not self._store(shard, name, _without(group, member_id), "session", member_id).refused:
                times = {"timer": "session", "waited_us": timeout_us - left_us, "timeout_us": timeout_us}
                value = {"member": member_id, **times, "partition": f"{OFFSETS_TOPIC}-{shard.index}"}
                self._node.observe("group-member-expired", name, value)
            left_us = config.group_share_heartbeat_interval_us  # the log may have refused the record
        self._node.schedule(left_us, self._check_session, shard, name, member_id)

    # --- the log ------------------------------------------------------------------------------------------------------

    def _current(self, shard: GroupPartition, name: str) -> ShareGroup | None:
        """Return the group, unless it has been deleted or its partition unloaded."""
        return shard.share_groups.get(name) if self.find(name)[0] is shard else None

    def _store(
        self, shard: GroupPartition, name: str, group: ShareGroup | None, why: str, member_id: str | None = None
    ) -> Write:
        """Append the group's record if it has changed, or with None its tombstone. It takes effect at once."""
        if group is shard.share_groups.get(name):
            return self._coordinator.await_commit(shard)
        write = self._coordinator.append(shard, [(ShareGroupKey(name), group)])
        if not write.refused:
            shard.replay(write.base_offset, ShareGroupKey(name), group)
            self._observe(name, group or ShareGroup(), why, member_id)
        return write

    def _observe(self, name: str, group: ShareGroup, why: str, member_id: str | None) -> None:
        member = group.members.get(member_id or "", ShareMember())
        value = {
            "why": why,
            "member": member_id,
            "topics": {each_id: list(member.topics) for each_id, member in group.members.items()},
            "targets": {each_id: list(map(partition_name, member.target)) for each_id, member in group.members.items()},
            "assignment": list(map(partition_name, member.assignment)),
            "assignable": list(map(partition_name, group.assignable)),
        }
        epochs = {"group_epoch": group.epoch, "assignment_epoch": group.assignment_epoch}
        self._node.observe("share-group-changed", name, value, None, **epochs)


def _is_malformed(request: ShareGroupHeartbeatRequest) -> bool:
    lacks_topics = request.member_epoch == FIRST_EPOCH and not request.topics
    return (
        lacks_topics or request.member_epoch < FINAL_EPOCH or not (request.group.strip() and request.member_id.strip())
    )


def _without(group: ShareGroup, member_id: str) -> ShareGroup:
    members = {other_id: member for other_id, member in group.members.items() if other_id != member_id}
    return replace(group, epoch=group.epoch + 1, members=members)


def _answer(error: str | None, reply: Reply, response: ShareGroupHeartbeatResponse) -> None:
    reply.send(response if error is None else ShareGroupHeartbeatResponse(error))
