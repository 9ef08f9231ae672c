"""The replica fetcher before Kafka 2.7 (KIP-101, KIP-279; AbstractFetcherThread.maybeTruncate).

The follower asks the leader for the end offset of its last epoch (OffsetsForLeaderEpoch), truncates, and then fetches.
A leader that does not know the epoch answers with the next lower one that it knows. If the follower does not know that
one, it truncates to an epoch that it knows and asks again. Fetches do not carry the last epoch, so a divergence that
this step misses is never found.

Not modelled: log formats without leader epochs, which truncate to the high watermark.
"""

from typing import Any

from fencepost.model.broker.fetcher import ReplicaFetcher
from fencepost.model.broker.partition import Partition
from fencepost.model.configuration.modelled import KafkaConfig
from fencepost.model.kernel.node import Node
from fencepost.model.protocol import errors
from fencepost.model.protocol.data import OffsetsForLeaderEpochRequest, OffsetsForLeaderEpochResponse


class LegacyFetcher(ReplicaFetcher):
    """Fetches from one leader. A partition is fetched only after its log has been truncated."""

    def __init__(self, node: Node, config: KafkaConfig, manager: Any, leader_id: int) -> None:
        super().__init__(node, config, manager, leader_id)
        self._to_truncate: dict[str, Partition] = {}

    def add(self, partition: Partition, last_leader_id: int) -> None:
        if partition.log.latest_epoch >= 0 and self.must_truncate_first(last_leader_id):
            self._to_truncate[partition.name] = partition
        super().add(partition, last_leader_id)

    def remove(self, partition: Partition) -> None:
        self._to_truncate.pop(partition.name, None)
        super().remove(partition)

    def must_truncate_first(self, last_leader_id: int) -> bool:
        """Return True: logs may diverge in every new epoch, even under the same leader (KAFKA-7164).

        Another broker may have led in between.
        """
        return True

    def last_fetched_epoch(self, partition: Partition) -> int:
        """Return -1: fetch requests had no such field."""
        return -1

    def _fetch(self) -> None:
        """Truncate the partitions one at a time, then fetch."""
        for name, partition in self._to_truncate.items():
            if not partition.fetching_stopped and self._delayed.get(name, 0) <= self._node.now_us:
                request = OffsetsForLeaderEpochRequest(
                    partition.topic,
                    partition.index,
                    self._node.node_id,
                    partition.leader_epoch,
                    partition.log.latest_epoch,
                )
                self._node.request(
                    self._leader_id,
                    "fetch",
                    request,
                    self._config.replica_socket_timeout_us,
                    self._on_epoch_end,
                    partition,
                    request,
                )
                return
        super()._fetch()

    def _on_epoch_end(
        self,
        response: OffsetsForLeaderEpochResponse | None,
        partition: Partition,
        request: OffsetsForLeaderEpochRequest,
    ) -> None:
        if response is None:
            self._node.schedule(self._config.replica_fetch_backoff_us, self._fetch)
            return
        is_pending = self._to_truncate.get(partition.name) is partition
        if is_pending and partition.leader_epoch == request.current_leader_epoch:
            if response.error == errors.FENCED_LEADER_EPOCH:
                partition.fetching_stopped = True
            elif response.error is not None:
                self._delayed[partition.name] = self._node.now_us + self._config.replica_fetch_backoff_us
            else:
                end_offset, is_final = self.truncation_offset(partition, response.leader_epoch, response.end_offset)
                partition.truncate_to(end_offset)
                if is_final:
                    del self._to_truncate[partition.name]
        self._fetch()

    def truncation_offset(self, partition: Partition, epoch: int, end_offset: int) -> tuple[int, bool]:
        """Return the truncation offset, given the end offset of an epoch in the leader's log, and whether it is final.

        If it is not, the follower must ask again (KIP-279, AbstractFetcherThread.getOffsetTruncationState).
        """
        if end_offset < 0:
            return partition.high_watermark, True
        own_epoch, own_end_offset = partition.log.end_offset_for_epoch(epoch)
        if own_epoch < 0:
            return min(end_offset, partition.log.end_offset), True
        if own_epoch != epoch:
            return own_end_offset, False
        return min(own_end_offset, end_offset), True
