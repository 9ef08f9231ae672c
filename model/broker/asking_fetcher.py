"""Fetching as a follower did before 2.7: it asks where its last epoch ends in the leader's log, cuts its own, and then
fetches (KIP-101, KIP-279; AbstractFetcherThread.maybeTruncate).

A leader that does not know the epoch answers with the largest one below it. If that is one that the follower does not
know either, the follower cuts down to what it knows and asks again. Fetches do not say the last epoch, so what this
does not find is never found.

Left out: log formats without leader epochs, for which the high watermark decided.
"""

from typing import Any

from fencepost.model.broker.fetcher import ReplicaFetcher
from fencepost.model.broker.partition import Partition
from fencepost.model.configuration.modelled import KafkaConfig
from fencepost.model.kernel.node import Node
from fencepost.model.protocol import errors
from fencepost.model.protocol.data import OffsetsForLeaderEpochRequest, OffsetsForLeaderEpochResponse


class AskingFetcher(ReplicaFetcher):
    """The loop towards one leader; partitions are fetched once their logs are cut."""

    def __init__(self, node: Node, config: KafkaConfig, manager: Any, leader_id: int) -> None:
        super().__init__(node, config, manager, leader_id)
        self._uncut: dict[str, Partition] = {}

    def add(self, partition: Partition, last_leader_id: int) -> None:
        """See `ReplicaFetcher`."""
        if partition.log.latest_epoch >= 0 and self.must_cut_first(last_leader_id):
            self._uncut[partition.name] = partition
        super().add(partition, last_leader_id)

    def remove(self, partition: Partition) -> None:
        """See `ReplicaFetcher`."""
        self._uncut.pop(partition.name, None)
        super().remove(partition)

    def must_cut_first(self, last_leader_id: int) -> bool:
        """Whether the logs may have parted: in every new epoch, also of the leader that was followed before, for
        another one may have led in between (KAFKA-7164)."""
        return True

    def last_fetched_epoch(self, partition: Partition) -> int:
        """Unknown to fetches of that time."""
        return -1

    def _fetch(self) -> None:
        """Ask for one partition after the other, then fetch."""
        for name, partition in self._uncut.items():
            if not partition.fetching_stopped and self._delayed.get(name, 0) <= self._node.now_us:
                request = OffsetsForLeaderEpochRequest(
                    partition.topic, partition.index, self._node.node_id, partition.leader_epoch,
                    partition.log.latest_epoch)
                self._node.request(
                    self._leader_id, "fetch", request, self._config.replica_socket_timeout_us, self._on_epoch_end,
                    partition, request)
                return
        super()._fetch()

    def _on_epoch_end(
        self, response: OffsetsForLeaderEpochResponse | None, partition: Partition,
        request: OffsetsForLeaderEpochRequest,
    ) -> None:
        if response is None:
            self._node.schedule(self._config.replica_fetch_backoff_us, self._fetch)
            return
        if self._uncut.get(partition.name) is partition and partition.leader_epoch == request.current_leader_epoch:
            if response.error == errors.FENCED_LEADER_EPOCH:
                partition.fetching_stopped = True
            elif response.error is not None:
                self._delayed[partition.name] = self._node.now_us + self._config.replica_fetch_backoff_us
            else:
                end_offset, is_found = self.place_to_cut(partition, response.leader_epoch, response.end_offset)
                partition.truncate_to(end_offset)
                if is_found:
                    del self._uncut[partition.name]
        self._fetch()

    def place_to_cut(self, partition: Partition, epoch: int, end_offset: int) -> tuple[int, bool]:
        """Where to cut the log, given where an epoch ends in the leader's, and whether the logs are alike up to there;
        else the leader has to be asked again (KIP-279, AbstractFetcherThread.getOffsetTruncationState)."""
        if end_offset < 0:
            return partition.high_watermark, True
        own_epoch, own_end_offset = partition.log.end_offset_for_epoch(epoch)
        if own_epoch < 0:
            return min(end_offset, partition.log.end_offset), True
        if own_epoch != epoch:
            return own_end_offset, False
        return min(own_end_offset, end_offset), True
