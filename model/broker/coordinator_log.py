"""A coordinator's access to its log: it appends in its epoch, and reads to load (CoordinatorPartitionWriter).

Appends use acks=all. They check the role and the leader epoch first, so a coordinator of an older epoch writes nothing.
Kafka does not check the epoch here, because it handles a partition's elections, resignations and commits in order from
one queue. Reads do not verify checksums and never wait.
"""

from typing import TYPE_CHECKING, Any

from fencepost.model.broker.partition_core import LEADER
from fencepost.model.protocol import errors
from fencepost.model.protocol.data import Record

if TYPE_CHECKING:
    from fencepost.model.broker.replica_manager import ReplicaManager


class CoordinatorLog:
    """Gives coordinators access to the logs of the partitions that this broker leads."""

    __slots__ = ("_manager",)

    def __init__(self, manager: "ReplicaManager") -> None:
        self._manager = manager

    def append_records(
        self, topic: str, partition: int, records: list[tuple[object, object]], required_leader_epoch: int | None,
        timeout_us: int, callback: Any, *context: Any,
    ) -> int:
        """Append (key, value) pairs with acks=all, then call `callback(error or None, base offset, *context)`.

        Returns the base offset. If the append is refused, the offset is -1 and the callback has already been called.
        """
        hosted = self._manager.partitions.get(f"{topic}-{partition}")
        if hosted is None or hosted.role != LEADER or (
            required_leader_epoch is not None and hosted.leader_epoch != required_leader_epoch
        ):
            callback(errors.NOT_LEADER_OR_FOLLOWER, -1, *context)
            return -1
        if not hosted.has_enough_replicas():
            callback(errors.NOT_ENOUGH_REPLICAS, -1, *context)
            return -1
        if hosted.log.write_fails():
            callback(errors.KAFKA_STORAGE_ERROR, -1, *context)
            return -1
        written = hosted.append_as_leader(tuple(value for _, value in records), tuple(key for key, _ in records))
        hosted.wait_for_commit(written, written[-1].offset + 1, timeout_us, callback, written[0].offset, *context)
        return written[0].offset

    def read_log(
        self, topic: str, partition: int, from_offset: int, max_records: int, isolation: str = "log_end",
        required_leader_epoch: int | None = None,
    ) -> tuple[str | None, tuple[Record, ...], int]:
        """Return (error, records, end offset) of a partition that this broker leads."""
        hosted = self._manager.partitions.get(f"{topic}-{partition}")
        if hosted is None or hosted.role != LEADER or required_leader_epoch not in (None, hosted.leader_epoch):
            return errors.NOT_LEADER_OR_FOLLOWER, (), -1
        end_offset = hosted.log.end_offset if isolation == "log_end" else hosted.high_watermark
        begin = max(from_offset, hosted.log.start_offset)
        return None, hosted.log.read(begin, max_records, end_offset), end_offset
