"""The replica fetcher: one loop per leader broker, for all partitions that it leads (ReplicaFetcherThread).

If a response has a diverging epoch, the follower truncates its log before it appends anything or updates its high
watermark (KAFKA-14704). A response for an old leader epoch is dropped. A partition that got FENCED_LEADER_EPOCH is not
fetched until metadata brings a new epoch.

If logs have diverged undetected, a fetched batch can begin below the follower's log end. Kafka's follower then stops
fetching the partition until the next epoch. This one truncates to the start of that batch.

A follower whose log ends below the leader's log start offset discards it, and begins again there.
"""

from functools import partial
from typing import Any

from fencepost.model.broker.partition import Partition
from fencepost.model.broker.partition_core import FOLLOWER
from fencepost.model.configuration.modelled import KafkaConfig
from fencepost.model.kernel.component import Component
from fencepost.model.kernel.node import Node
from fencepost.model.protocol import errors
from fencepost.model.protocol.data import (
    FetchRequest,
    FetchResponse,
    FollowerFetchRequest,
    FollowerFetchResponse,
)


class ReplicaFetcher(Component):
    """Fetches from one leader. The loop stops while there is nothing to fetch."""

    def __init__(self, node: Node, config: KafkaConfig, manager: Any, leader_id: int) -> None:
        self._node = node
        self._config = config
        self._manager = manager
        self._leader_id = leader_id
        self._partitions: dict[str, Partition] = {}
        self._delayed: dict[str, int] = {}
        self._running = False
        self._max_bytes = max(1, config.replica_fetch_max_bytes)

    def add(self, partition: Partition, last_leader_id: int) -> None:
        """Include the partition in the next fetch. last_leader_id: its previous leader, or -1."""
        self.wake()
        self._partitions[partition.name] = partition
        self._delayed.pop(partition.name, None)
        if not self._running:
            self._running = True
            self._node.schedule(0, self._fetch)

    def remove(self, partition: Partition) -> None:
        """Stop fetching the partition."""
        self.wake()
        self._partitions.pop(partition.name, None)

    def wake(self) -> None:
        """Wake the idle long poll, because the next fetch request will differ (see `kernel.long_poll`)."""
        self._node.network.wake(self._node, self._leader_id, "fetch")

    def _on_idle_end(self, answered_us: int) -> None:
        """Do nothing: the fetcher does not depend on the time of the last response."""

    def _fetch(self) -> None:
        for partition in self._partitions.values():
            if partition.log.blocked:  # and with it this thread, for all its partitions
                partition.log.after_syncs(self._fetch)
                return
        ready = self._ready_requests()
        if ready:
            wait_us = self._config.replica_fetch_wait_max_us
            request = FollowerFetchRequest(self._node.node_id, self._manager.broker_epoch, wait_us, tuple(ready))
            on_idle_end = self._on_idle_end if len(ready) == len(self._partitions) else None
            self._node.network.request(
                self._node,
                self._leader_id,
                "fetch",
                request,
                self._config.replica_socket_timeout_us,
                self._on_response,
                (),
                on_idle_end,
            )
        elif any(not partition.fetching_stopped for partition in self._partitions.values()):
            self._node.schedule(self._config.replica_fetch_backoff_us, self._fetch)
        else:
            self._running = False

    def _ready_requests(self) -> list[FetchRequest]:
        """Return the parts of the next fetch. A partition's last one is reused if nothing has changed."""
        ready = []
        delayed, epoch = self._delayed, self._manager.broker_epoch
        for name, partition in self._partitions.items():
            if partition.fetching_stopped or (name in delayed and delayed[name] > self._node.now_us):
                continue
            sent = partition.log.fetch_request
            if sent is None or sent.replica_epoch != epoch or sent.current_leader_epoch != partition.leader_epoch:
                sent = partition.log.fetch_request = self.request_for(partition)
            ready.append(sent)
        return ready

    def request_for(self, partition: Partition) -> FetchRequest:
        """Return the partition's part of a fetch request."""
        log = partition.log
        return FetchRequest(
            partition.topic,
            partition.index,
            partition.topic_id,
            self._node.node_id,
            self._manager.broker_epoch,
            partition.leader_epoch,
            log.end_offset,
            self.last_fetched_epoch(partition),
            log.start_offset,
            0,
            self._max_bytes,
        )

    def last_fetched_epoch(self, partition: Partition) -> int:
        """Return the epoch with which the leader detects a divergence (KIP-595, since 2.7)."""
        return partition.log.latest_epoch

    def _on_response(self, response: FollowerFetchResponse | None) -> None:
        if response is None:
            self._node.schedule(self._config.replica_fetch_backoff_us, self._fetch)
            return
        for request, answer in response.partitions:
            partition = self._partitions.get(request.name)
            if partition is not None and self.is_current(partition, request):
                self._take(partition, request, answer)
        self._fetch()

    def is_current(self, partition: Partition, request: FetchRequest) -> bool:
        """Return whether the request still matches the follower's topic id, leader epoch and log end offset."""
        return (
            partition.role == FOLLOWER
            and partition.leader_epoch == request.current_leader_epoch
            and partition.topic_id == request.topic_id
            and partition.log.end_offset == request.fetch_offset
        )

    def _take(self, partition: Partition, request: FetchRequest, answer: FetchResponse) -> None:
        # Kafka retries if it already has a newer epoch, also before KAFKA-18991 (onPartitionFenced).
        if answer.error == errors.FENCED_LEADER_EPOCH and request.current_leader_epoch == partition.leader_epoch:
            partition.fetching_stopped = True
        elif answer.error == errors.OFFSET_OUT_OF_RANGE and answer.diverging is not None:
            if partition.log.end_offset < answer.log_start_offset:
                partition.start_over(answer.log_start_offset, answer.epochs)
            else:
                partition.truncate_to(answer.diverging[1])
        elif answer.error == errors.OFFSET_MOVED_TO_TIERED_STORAGE:
            self._manager.remote_logs.of(partition).reads.rebuild(answer, partial(self.is_current, partition, request))
            self._delayed[partition.name] = self._node.now_us + self._config.replica_fetch_backoff_us
        elif answer.error is not None or (answer.batches and partition.log.write_fails()):
            self._delayed[partition.name] = self._node.now_us + self._config.replica_fetch_backoff_us
        elif answer.diverging is not None:
            self.truncate(partition, *answer.diverging)
        elif answer.batches and answer.batches[0].base_offset < partition.log.end_offset:
            was_empty = not partition.log.batches()
            partition.truncate_to(answer.batches[0].base_offset)
            if was_empty and answer.batches[0].base_offset < answer.log_start_offset:
                self._copy(partition, answer)  # the leader's start is inside that batch, so it cannot be fetched again
        else:
            self._copy(partition, answer)

    def _copy(self, partition: Partition, answer: FetchResponse) -> None:
        """Append the leader's batches, and adopt its high watermark and its log start offset."""
        if answer.batches:
            partition.append_as_follower(answer.batches)
        known = partition.high_watermark
        if answer.high_watermark != known:
            partition.set_follower_high_watermark(answer.high_watermark)
        if answer.log_start_offset:
            partition.delete_before(min(answer.log_start_offset, partition.high_watermark), "leader")
        if partition.high_watermark != known:
            self._manager.notify_high_watermark(partition)

    def truncate(self, partition: Partition, epoch: int, end_offset: int) -> None:
        """Truncate to where this log diverges from the leader's (AbstractFetcherThread.getOffsetTruncationState)."""
        own_epoch, own_end_offset = partition.log.end_offset_for_epoch(epoch)
        if own_epoch != epoch:
            partition.truncate_to(max(own_end_offset, 0))
        else:
            partition.truncate_to(min(own_end_offset, end_offset))
