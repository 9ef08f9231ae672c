"""The offset fencing that the consumer before Kafka 0.9 lacked.

A claim is one multi that creates the owner znode and rewrites the offset znode, provided that the offset has not
changed since it was read. Each commit requires the version that the claim or the previous commit produced. So a new
owner starts from the latest commit, and a former owner's commits fail. A commit without a response is indeterminate.
"""

from collections.abc import Callable, Mapping
from typing import Any

from fencepost.model.protocol import zookeeper as zk
from fencepost.model.protocol.group import TopicPartition
from fencepost.model.zk_client.offset_znodes import NO_OFFSET
from fencepost.model.zk_client.znodes import OFFSETS, OWNERS, partition_path
from fencepost.model.zk_controller.kafka_zk_client import KafkaZkClient, ZkOutcome


class OffsetFence:
    """Tracks the versions of the offset znodes that one owner's claims and commits produced."""

    def __init__(self, zk_client: KafkaZkClient, group: str) -> None:
        self._zk_client = zk_client
        self._group = group
        self._versions: dict[TopicPartition, int] = {}

    def claim(self, partition: TopicPartition, owner: str, offset: int, version: int) -> zk.MultiOp:
        """Return the multi that claims a partition whose offset was read at `version` (-1: no znode)."""
        path = partition_path(self._group, OFFSETS, partition)
        own: zk.MultiPart = zk.CreateOp(partition_path(self._group, OWNERS, partition), owner, True)
        mark: zk.MultiPart = zk.SetDataOp(path, str(offset), version)
        return zk.MultiOp((own, zk.CreateOp(path, str(NO_OFFSET)) if version == NO_OFFSET else mark))

    def claimed(self, partition: TopicPartition, result: zk.ZkResult) -> None:
        """Record the version after a successful claim."""
        assert result.results is not None
        mark = result.results[1].stat
        self._versions[partition] = 0 if mark is None else mark.version

    def write(self, offsets: Mapping[TopicPartition, int], then: Callable[..., None], *args: Any) -> None:
        """Commit atomically, then call `then({partition: zxid}, error or None, *args)`.

        BADVERSION means that nothing was written. Any other error is indeterminate.
        """
        if not offsets:
            then({}, None, *args)
            return
        parts = tuple(
            zk.SetDataOp(partition_path(self._group, OFFSETS, partition), str(offset), self._versions[partition])
            for partition, offset in offsets.items()
        )
        self._zk_client.request_all([zk.MultiOp(parts)], self._on_written, tuple(offsets), then, args)

    def _on_written(
        self,
        outcomes: list[ZkOutcome],
        partitions: tuple[TopicPartition, ...],
        then: Callable[..., None],
        args: tuple[Any, ...],
    ) -> None:
        result, resent = outcomes[0].result, outcomes[0].resent
        if result.error is not None or result.results is None:
            # After a lost response, BADVERSION may be caused by our own first attempt.
            then({}, zk.CONNECTIONLOSS if resent else result.error, *args)
            return
        written: dict[TopicPartition, int] = {}
        for partition, part in zip(partitions, result.results, strict=True):
            if part.stat is not None:
                self._versions[partition], written[partition] = part.stat.version, part.stat.mzxid
        then(written, None, *args)
