"""Reads and writes a group's offsets in ZooKeeper like the consumer before 0.9 (ZkUtils.updatePersistentPath).

A write checks neither a version nor the partition's owner, so the last write wins. A write that is lost, or in flight
when the session expires, is retried in the next session until it succeeds (ZkClient.retryUntilConnected). That is how a
zombie's commit gets through. Reads go to the connected server, and may be stale.
"""

from collections.abc import Callable, Mapping, Sequence
from typing import Any

from fencepost.model.protocol import zookeeper as zk
from fencepost.model.protocol.group import TopicPartition
from fencepost.model.zk_client.znodes import OFFSETS, parents_of, partition_path
from fencepost.model.zk_controller.kafka_zk_client import KafkaZkClient, ZkOutcome

#: The offset of a partition without a znode.
NO_OFFSET = -1

#: Partition -> (offset, zxid of the responding server, znode version or -1).
Readings = dict[TopicPartition, tuple[int, int, int]]


class OffsetZnodes:
    """The offsets of one group, accessed through one ZooKeeper client."""

    def __init__(self, zk_client: KafkaZkClient, group: str) -> None:
        self._zk_client = zk_client
        self._group = group
        self._stopped = False

    def stop(self) -> None:
        """Stop all retries and callbacks."""
        self._stopped = True

    def path(self, partition: TopicPartition) -> str:
        """Return the path of the partition's offset znode."""
        return partition_path(self._group, OFFSETS, partition)

    # --- reading ------------------------------------------------------------------------------------------------------

    def read(self, partitions: Sequence[TopicPartition], then: Callable[..., None], *args: Any) -> None:
        """Read each offset; `then(readings, *args)` follows."""
        readings: Readings = {}
        if not partitions:
            then(readings, *args)
        for partition in partitions:
            self._read(partition, len(partitions), readings, then, args)

    def _read(
        self,
        partition: TopicPartition,
        count: int,
        readings: Readings,
        then: Callable[..., None],
        args: tuple[Any, ...],
    ) -> None:
        self._zk_client.request_all(
            [zk.GetDataOp(self.path(partition), False)], self._on_read, partition, count, readings, then, args
        )

    def _on_read(
        self,
        outcomes: list[ZkOutcome],
        partition: TopicPartition,
        count: int,
        readings: Readings,
        then: Callable[..., None],
        args: tuple[Any, ...],
    ) -> None:
        result = outcomes[0].result
        if self._stopped:
            return
        if result.error == zk.SESSIONEXPIRED:
            self._read(partition, count, readings, then, args)
            return
        offset = NO_OFFSET if result.error is not None else int(result.value)
        version = NO_OFFSET if result.stat is None else result.stat.version
        readings[partition] = (offset, self._zk_client.last_zxid, version)
        if len(readings) == count:
            then(readings, *args)

    # --- writing ------------------------------------------------------------------------------------------------------

    def write(self, offsets: Mapping[TopicPartition, int], then: Callable[..., None], *args: Any) -> None:
        """Write each offset unconditionally, then call `then({partition: zxid}, *args)`."""
        left = {self.path(partition): (partition, offset) for partition, offset in offsets.items()}
        self._write(left, {}, {}, then, args)

    def _write(
        self,
        left: dict[str, tuple[TopicPartition, int]],
        missing: Mapping[str, None],
        written: dict[TopicPartition, int],
        then: Callable[..., None],
        args: tuple[Any, ...],
    ) -> None:
        if not left:
            then(written, *args)
            return
        operations: list[zk.Operation] = []
        for path, (_, offset) in left.items():
            if path in missing:
                operations += [zk.CreateOp(parent, None) for parent in parents_of(path)]
                operations.append(zk.CreateOp(path, str(offset)))
            else:
                operations.append(zk.SetDataOp(path, str(offset)))
        self._zk_client.request_all(operations, self._on_written, left, written, then, args)

    def _on_written(
        self,
        outcomes: list[ZkOutcome],
        left: dict[str, tuple[TopicPartition, int]],
        written: dict[TopicPartition, int],
        then: Callable[..., None],
        args: tuple[Any, ...],
    ) -> None:
        if self._stopped:
            return
        missing: dict[str, None] = {}
        for outcome in outcomes:
            operation, result = outcome.operation, outcome.result
            path = getattr(operation, "path", "")
            if path not in left:
                continue
            if result.error is None and result.stat is not None:
                partition, _ = left.pop(path)
                written[partition] = result.stat.mzxid
            elif result.error == zk.NONODE:
                missing[path] = None
        self._write(left, missing, written, then, args)
