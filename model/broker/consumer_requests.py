"""Handles Fetch from consumers, ListOffsets and OffsetsForLeaderEpoch.

A consumer reads only below the high watermark, or with read_committed below the last stable offset. A fetch that finds
nothing waits until that limit passes its offset, the replica's role changes, or it times out. Several fetches may wait
for one partition.

Source: ReplicaManager.fetchMessages, fetchOffset, lastOffsetForLeaderEpoch.
"""

from fencepost.model.broker.hosted_partitions import HostedPartitions
from fencepost.model.broker.partition import Partition
from fencepost.model.broker.partition_core import LEADER
from fencepost.model.broker.storage.replica_log import ReplicaLog
from fencepost.model.kernel.connection import Reply
from fencepost.model.kernel.node import Node
from fencepost.model.kernel.scheduler import Timer, cancel
from fencepost.model.protocol import errors
from fencepost.model.protocol.data import (
    EARLIEST,
    EARLIEST_LOCAL,
    EARLIEST_PENDING_UPLOAD,
    LATEST,
    LATEST_TIERED,
    MAX_TIMESTAMP,
    FetchRequest,
    FetchResponse,
    ListOffsetsRequest,
    ListOffsetsResponse,
    OffsetsForLeaderEpochRequest,
    OffsetsForLeaderEpochResponse,
)


class ConsumerRequests:
    """Serves consumers from the partitions that this broker hosts. remote_wait_us: remote.fetch.max.wait.ms."""

    def __init__(self, node: Node, hosted: HostedPartitions, remote_wait_us: int) -> None:
        self._remote_wait_us = remote_wait_us
        self._node = node
        self._hosted = hosted
        #: topic-partition -> the fetches that wait, in the order of their arrival
        self._waiting: dict[str, list[tuple[FetchRequest, Reply, Timer]]] = {}

    def handle_fetch(self, request: FetchRequest, reply: Reply) -> None:
        """Answer a consumer's fetch, or make it wait if there are no records yet."""
        name = request.name
        partition = self._hosted.partitions.get(name)
        if partition is None:
            reply.send(FetchResponse(self._hosted.missing_error(request.topic, request.partition, request.topic_id)))
            return
        answer = partition.fetch(request, False)
        wait_us = self._remote_wait_us if answer.awaits_store and request.max_wait_us >= 0 else request.max_wait_us
        if answer.error is not None or answer.batches or answer.diverging is not None or wait_us <= 0:
            self._send(partition, request, answer, reply)
        else:
            timer = self._node.schedule(wait_us, self._expire, name, reply)
            self._waiting.setdefault(name, []).append((request, reply, timer))

    def complete(self, partition: Partition, role_changed: bool) -> None:
        """Answer the fetches that can now read something, or all of them if the role changed."""
        if partition.name not in self._waiting:
            return
        still = []
        for request, reply, timer in self._waiting.pop(partition.name):
            if role_changed or partition.readable_end(request.read_committed) > request.fetch_offset:
                response = self.read_after_wait(partition, request)
                if role_changed or not response.awaits_store:
                    cancel(timer)
                    self._send(partition, request, response, reply)
                    continue
            still.append((request, reply, timer))
        if still:
            self._waiting[partition.name] = still

    def _expire(self, name: str, reply: Reply) -> None:
        waiting = self._waiting.get(name, [])
        for index, (request, other, _) in enumerate(waiting):
            if other is reply:
                del waiting[index]
                partition = self._hosted.partitions.get(name)
                if partition is None:
                    error = self._hosted.missing_error(request.topic, request.partition, request.topic_id)
                    reply.send(FetchResponse(error))
                else:
                    self._send(partition, request, self.read_after_wait(partition, request), reply)
                return

    def read_after_wait(self, partition: Partition, request: FetchRequest) -> FetchResponse:
        """Return the response to a fetch that has waited (DelayedFetch.onComplete)."""
        return partition.fetch(request, False)

    def _send(self, partition: Partition, request: FetchRequest, response: FetchResponse, reply: Reply) -> None:
        if request.read_committed and response.batches:
            self._observe_stable_read(
                partition,
                response.last_stable_offset,
                from_offset=request.fetch_offset,
                end_offset=response.batches[-1].end_offset,
                aborted=list(map(list, response.aborted)),
            )
        reply.send(response)

    def _observe_stable_read(self, partition: Partition, last_stable_offset: int, **fetch: object) -> None:
        value = {
            "topic_id": partition.topic_id,
            "high_watermark": partition.high_watermark,
            "last_stable_offset": last_stable_offset,
            **fetch,
        }
        self._node.observe("stable-read", key=partition.name, value=value, leader_epoch=partition.leader_epoch)

    def handle_list_offsets(self, request: ListOffsetsRequest, reply: Reply) -> None:
        """Answer with the earliest offset, the end of what the consumer may read, or the batch of a time.

        The end is not available until the high watermark reaches the start of the leader's epoch (KIP-207).
        """
        partition = self._hosted.partitions.get(f"{request.topic}-{request.partition}")
        if partition is None:
            reply.send(ListOffsetsResponse(self._hosted.missing_error(request.topic, request.partition)))
            return
        error = partition.epoch_error(request.current_leader_epoch)
        if error is None and partition.role != LEADER:
            error = errors.NOT_LEADER_OR_FOLLOWER
        reply.send(self.offset_for(partition, request) if error is None else ListOffsetsResponse(error))

    def offset_for(self, partition: Partition, request: ListOffsetsRequest) -> ListOffsetsResponse:
        """Return the offset that the request asks for, in a partition that this broker leads."""
        log = partition.log
        if request.timestamp == EARLIEST:
            return ListOffsetsResponse(None, log.start_offset, log.start_epoch)
        if request.timestamp in (EARLIEST_LOCAL, LATEST_TIERED, EARLIEST_PENDING_UPLOAD):
            offset = _offset_of_tier(log, request.timestamp)
            return ListOffsetsResponse(None, offset, log.epoch_at(offset))
        end_offset = partition.readable_end(request.read_committed)
        if request.timestamp != LATEST:
            time_us = request.timestamp
            batches = [
                batch for batch in log.batches_of_both_tiers() if batch.payload is None or batch.payload.has_timestamps
            ]
            if time_us == MAX_TIMESTAMP:
                time_us = max((batch.max_timestamp_us for batch in batches), default=0)
            batch = next((batch for batch in batches if batch.max_timestamp_us >= time_us and batch.has_records), None)
            if batch is not None and batch.end_offset <= end_offset:
                return ListOffsetsResponse(None, max(batch.base_offset, log.start_offset), batch.leader_epoch, batch)
        if partition.high_watermark < partition.epoch_start_offset:
            return ListOffsetsResponse(errors.OFFSET_NOT_AVAILABLE)
        if request.timestamp != LATEST:
            return ListOffsetsResponse(None)
        if request.read_committed:
            self._observe_stable_read(partition, end_offset)
        return ListOffsetsResponse(None, end_offset, partition.leader_epoch)

    def handle_offsets_for_leader_epoch(self, request: OffsetsForLeaderEpochRequest, reply: Reply) -> None:
        """Answer with the end offset of an epoch in the leader's log."""
        partition = self._hosted.partitions.get(f"{request.topic}-{request.partition}")
        if partition is None:
            reply.send(OffsetsForLeaderEpochResponse(self._hosted.missing_error(request.topic, request.partition)))
            return
        error = partition.epoch_error(request.current_leader_epoch)
        if error is None and partition.role != LEADER:
            error = errors.NOT_LEADER_OR_FOLLOWER
        if error is not None:
            reply.send(OffsetsForLeaderEpochResponse(error))
        else:
            reply.send(OffsetsForLeaderEpochResponse(None, *partition.log.end_offset_for_epoch(request.leader_epoch)))


def _offset_of_tier(log: ReplicaLog, timestamp: int) -> int:
    if timestamp == EARLIEST_LOCAL:
        return log.local_start_offset
    if timestamp == LATEST_TIERED:
        return max(-1, log.remote_end_offset - 1)
    return log.remote_end_offset
