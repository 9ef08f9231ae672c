"""Describes, alters and deletes the offsets of share groups, at the group coordinator.

A change needs an empty group. It first commits a new epoch of the group, which fences the leaders that still have the
old state, and then goes to the share coordinators.
"""

from collections.abc import Sequence
from dataclasses import replace
from functools import partial

from fencepost.model.broker.groups.partition import GroupPartition
from fencepost.model.broker.groups.share_records import ShareGroup
from fencepost.model.broker.share.membership import ShareMembership
from fencepost.model.broker.share.persister import Responses
from fencepost.model.kernel.connection import Reply
from fencepost.model.protocol import errors
from fencepost.model.protocol import share_group as messages
from fencepost.model.protocol.data import LATEST, ListOffsetsRequest, ListOffsetsResponse
from fencepost.model.protocol.share_group import UNSET, ShareKey, ShareOffset, ShareOffsetsResponse, ShareState

_Change = messages.AlterShareOffsetsRequest | messages.DeleteShareOffsetsRequest


class ShareGroups(ShareMembership):
    """The share groups that one broker coordinates."""

    def handle_change(self, request: _Change, reply: Reply) -> None:
        """Alter or delete offsets, or delete the group. Altering creates a group that does not exist."""
        name = request.group
        shard, error = self.find(name)
        if shard is None or (error := self._change_error(shard.share_groups.get(name), request)):
            reply.send(ShareOffsetsResponse(error))
            return
        group = shard.share_groups.get(name, ShareGroup())
        epoch, kept = group.epoch + 1, group.initialized
        requests: list[messages.StateRequest]
        if isinstance(request, messages.AlterShareOffsetsRequest):
            requests = [
                messages.InitializeShareStateRequest(ShareKey(name, *partition), epoch, offset, is_reset=True)
                for partition, offset in request.start_offsets.items()
            ]
        else:
            kept = tuple(
                partition
                for partition in kept
                if request.topic_ids is not None and partition[0] not in request.topic_ids
            )
            deleted = [ShareKey(name, *partition) for partition in group.initialized if partition not in kept]
            requests = [messages.DeleteShareStateRequest(key, epoch) for key in deleted]
        self._busy.append(name)
        write = self._store(shard, name, replace(group, epoch=epoch, initialized=kept), "offsets")
        write.then(self._on_epoch_stored, shard, request, requests, reply)

    def _change_error(self, group: ShareGroup | None, request: _Change) -> str | None:
        if group is None:
            return None if isinstance(request, messages.AlterShareOffsetsRequest) else errors.GROUP_ID_NOT_FOUND
        if group.members:
            return errors.NON_EMPTY_GROUP
        return errors.COORDINATOR_LOAD_IN_PROGRESS if request.group in self._busy else None

    def _on_epoch_stored(
        self,
        error: str | None,
        shard: GroupPartition,
        request: _Change,
        requests: Sequence[messages.StateRequest],
        reply: Reply,
    ) -> None:
        if error is None:
            self._persister.send_all(requests, partial(self._on_changed, shard, request, reply))
        else:
            self._busy.remove(request.group)
            reply.send(ShareOffsetsResponse(error))

    def _on_changed(self, shard: GroupPartition, request: _Change, reply: Reply, responses: Responses) -> None:
        name, results = request.group, {key[1:]: ShareOffset(response.error) for key, response in responses.items()}
        error = next((result.error for result in results.values() if result.error), None)
        if isinstance(request, messages.AlterShareOffsetsRequest):
            self._on_initialized(shard, name, responses)
        else:
            self._busy.remove(name)
        group = self._current(shard, name)
        if group is None or error is not None:
            reply.send(ShareOffsetsResponse(error or errors.NOT_COORDINATOR))
        elif isinstance(request, messages.AlterShareOffsetsRequest) or request.topic_ids is not None:
            reply.send(ShareOffsetsResponse(None, results))
        elif group.members:
            reply.send(ShareOffsetsResponse(errors.NON_EMPTY_GROUP))
        else:
            self._store(shard, name, None, "deletion").then(lambda error: reply.send(ShareOffsetsResponse(error)))

    def handle_describe_offsets(self, request: messages.DescribeShareOffsetsRequest, reply: Reply) -> None:
        """Respond with the stored start offsets, and with the lag behind each leader's high watermark (KIP-1226)."""
        shard, error = self.find(request.group)
        if shard is None:
            reply.send(ShareOffsetsResponse(error))
            return
        known = shard.share_groups.get(request.group, ShareGroup()).initialized
        asked = dict.fromkeys(known if request.partitions is None else request.partitions)
        keys = [ShareKey(request.group, *partition) for partition in asked if partition in self._image.partitions]
        self._persister.send_all(list(map(messages.ReadShareStateRequest, keys)), partial(self._add_lags, reply))

    def _add_lags(self, reply: Reply, responses: Responses) -> None:
        response = ShareOffsetsResponse(None)

        def take(latest: ListOffsetsResponse | None, key: ShareKey) -> None:
            response.partitions[key[1:]] = _described(responses[key], latest)
            if len(response.partitions) == len(responses):
                reply.send(response)

        for key in responses:
            partition, config = self._image.partitions.get(key[1:]), self._settings.of(key.group)
            if partition is None or partition.leader < 0:
                take(None, key)
                continue
            topic = self._image.topic_names[key.topic_id]
            request = ListOffsetsRequest(topic, key.partition, LATEST, principal=config.administrator)
            self._node.request(partition.leader, "share lag", request, config.request_timeout_us, take, key)
        if not responses:
            reply.send(response)


def _described(read: messages.ShareStateResponse, latest: ListOffsetsResponse | None) -> ShareOffset:
    state = read.state or ShareState(0)
    if state.start_offset == UNSET:
        return ShareOffset(None if read.error == errors.INVALID_REQUEST else read.error)
    finished = sum(span.last - span.first + 1 for span in state.ranges if span.is_finished)
    lag = -1 if latest is None or latest.error else latest.offset - state.start_offset - finished
    return ShareOffset(None, state.start_offset, max(0, state.leader_epoch), lag)
