"""What a broker keeps on its disk: its log directories (log.dirs, JBOD), their logs, and the high watermarks.

A log's name is `<topic>-<partition>/<topic id>`. A new log goes to the working directory with the fewest logs
(LogManager.nextLogDirs). A failed directory stays offline until it is repaired, which needs a restart of the broker
(KIP-112). A broker with one directory keeps no table.

Not modelled: moving a replica between directories (KIP-113).
"""

from collections.abc import Iterable

from fencepost.model.broker.partition import Partition
from fencepost.model.broker.storage.replica_log import ReplicaLog
from fencepost.model.kernel.disk import LogFile
from fencepost.model.kernel.node import Node
from fencepost.model.metadata.image import MetadataImage
from fencepost.model.protocol import errors

#: The file with the table: log name -> index of its directory.
_TABLE = "log-directories"
CHECKPOINT = "replication-offset-checkpoint"
#: Files that exist in every directory, and so survive the loss of one.
_IN_EVERY_DIRECTORY = (_TABLE, CHECKPOINT)
_EPOCH_CHECKPOINT = "leader-epoch-checkpoint/"


class Directories:
    """The log directories on a node's disk, by index from 0."""

    __slots__ = ("_count", "_node")

    def __init__(self, node: Node, count: int) -> None:
        self._node = node
        self._count = count

    def _table(self) -> dict[str, int]:
        if self._count == 1:
            return {}
        table: dict[str, int] = self._node.disk.cell(_TABLE, {}).value
        return table

    def _store(self, table: dict[str, int]) -> None:
        cell = self._node.disk.cell(_TABLE, {})
        cell.write(table)
        cell.synced(cell.written())

    def working(self) -> list[int]:
        """The directories that have not failed."""
        return [index for index in range(self._count) if index not in self._node.disk.failed_directories]

    def place(self, log: str) -> None:
        """Choose a directory for a log that has none."""
        if self._count > 1 and log not in (table := self._table()):
            used = list(table.values())
            self._store({**table, log: min(self.working(), key=used.count, default=0)})

    def forget(self, log: str) -> None:
        """Remove a deleted log from the table."""
        if log in (table := self._table()):
            self._store({name: index for name, index in table.items() if name != log})

    def logs_in(self, index: int) -> list[str]:
        """The logs in a directory, sorted."""
        if self._count == 1:
            files = self._node.disk.files
            return [name for name in sorted(files) if isinstance(files[name], LogFile) and "/" in name]
        return sorted(name for name, place in self._table().items() if place == index)

    def offline_logs(self) -> list[str]:
        """Return the logs in failed directories, including those whose data is lost."""
        failed = self._node.disk.failed_directories
        return [log for index in sorted(failed) for log in self.logs_in(index)] if failed else []

    def is_offline(self, log: str) -> bool:
        """Return whether the log is in a failed directory."""
        failed = self._node.disk.failed_directories
        return bool(failed) and self._table().get(log) in failed

    def wipe_lost(self, metadata_directory: int) -> None:
        """Remove the files of the directories that failed with data loss. The files must not be open.

        metadata_directory: the directory of all files that belong to no partition.
        """
        disk = self._node.disk
        for index in [index for index, is_lost in disk.failed_directories.items() if is_lost]:
            disk.failed_directories[index] = False
            table = self._table()
            self._node.lose_files(
                [
                    name
                    for name in disk.files
                    if name not in _IN_EVERY_DIRECTORY
                    and (
                        self._count == 1 or table.get(name.removeprefix(_EPOCH_CHECKPOINT), metadata_directory) == index
                    )
                ]
            )

    def repair(self, index: int) -> None:
        """Mark the directory as working. A log that was lost with it will be placed like a new one."""
        self._node.disk.failed_directories.pop(index, None)
        for log in self.logs_in(index):
            if log not in self._node.disk.files:
                self.forget(log)


class LogDirectory:
    """Opens, finds and deletes logs. A topic-partition can have several logs if its topic was re-created."""

    __slots__ = ("_known", "_node", "directories")

    def __init__(self, node: Node, directories: int = 1) -> None:
        self._node = node
        self.directories = Directories(node, directories)
        #: topic-partition -> the topic ids of its logs; None before the disk was read
        self._known: dict[str, dict[str, None]] | None = None

    def names(self) -> list[str]:
        """The names of all logs, sorted."""
        return sorted(f"{partition}/{topic_id}" for partition, ids in self._index().items() for topic_id in ids)

    def topic_id(self, partition: str) -> str | None:
        """Return the lowest topic id among the logs of the topic-partition, or None if it has no log."""
        return min(self._index().get(partition, ()), default=None)

    def open(self, partition: str, topic_id: str) -> ReplicaLog:
        """Open the log, and create it if it does not exist."""
        if self._known is not None:
            self._known.setdefault(partition, {})[topic_id] = None
        self.directories.place(f"{partition}/{topic_id}")
        return ReplicaLog(self._node, f"{partition}/{topic_id}")

    def delete(self, name: str) -> None:
        """Remove a log from the disk; one in a failed directory stays."""
        if self.directories.is_offline(name):
            return
        ReplicaLog(self._node, name).delete()
        self.directories.forget(name)
        partition, _, topic_id = name.partition("/")
        if self._known is not None:
            ids = self._known.get(partition, {})
            ids.pop(topic_id, None)
            if not ids:
                self._known.pop(partition, None)

    def _index(self) -> dict[str, dict[str, None]]:
        if self._known is None:
            self._known = {}
            for name, file in self._node.disk.files.items():
                if isinstance(file, LogFile) and "/" in name:
                    partition, _, topic_id = name.partition("/")
                    self._known.setdefault(partition, {})[topic_id] = None
        return self._known


class HighWatermarkCheckpoint:
    """Each log's high watermark, which is written periodically and so may be stale (OffsetCheckpointFile)."""

    __slots__ = ("_cell", "_disk")

    def __init__(self, node: Node) -> None:
        self._disk = node.disk
        self._cell = node.disk.cell(CHECKPOINT, {})

    def high_watermark(self, log: ReplicaLog) -> int:
        """Return the checkpointed high watermark, clamped to the log's offsets; the log start if there is none."""
        known: int = self._cell.value.get(log.name, 0)
        return max(log.local_start_offset, min(known, log.end_offset))

    def write(self, partitions: Iterable[Partition], offline: Iterable[str] = ()) -> bool:
        """Write and sync the high watermarks; `offline` logs keep their old ones. Returns False if the disk fails."""
        if self._disk.write_fails(CHECKPOINT):
            return False
        kept = {name: self._cell.value.get(name, 0) for name in offline}
        self._cell.write(kept | {partition.log.name: partition.high_watermark for partition in partitions})
        self._disk.sync_now(self._cell)
        return True


class HostedPartitions:
    """The partitions with a running replica on this broker, by name. `ReplicaManager` adds and removes them."""

    def __init__(self, image: MetadataImage, directories: Directories) -> None:
        self.image = image
        self.directories = directories
        self.partitions: dict[str, Partition] = {}

    def missing_error(self, topic: str, partition: int, topic_id: str | None = None) -> str:
        """Return the error for a topic-partition that this broker does not host."""
        if topic_id is not None and topic_id not in self.image.topic_names:
            return errors.UNKNOWN_TOPIC_ID
        topic_id = self.image.topics.get(topic, "")
        if self.directories.is_offline(f"{topic}-{partition}/{topic_id}"):
            return errors.KAFKA_STORAGE_ERROR
        known = (topic_id, partition) in self.image.partitions
        return errors.NOT_LEADER_OR_FOLLOWER if known else errors.UNKNOWN_TOPIC_OR_PARTITION
