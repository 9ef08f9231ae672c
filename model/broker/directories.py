"""Several log directories on one broker (log.dirs, JBOD): the directory of each log, and failed directories.

A new log goes to the working directory with the fewest logs (LogManager.nextLogDirs). A failed directory stays offline
until it is repaired, which needs a restart of the broker (KIP-112). A broker with one directory keeps no table.

Not modelled: moving a replica between directories (KIP-113).
"""

from fencepost.model.kernel.disk import LogFile
from fencepost.model.kernel.node import Node

#: The file with the table: log name -> index of its directory.
_TABLE = "log-directories"
#: Files that exist in every directory, and so survive the loss of one.
_IN_EVERY_DIRECTORY = (_TABLE, "replication-offset-checkpoint")
_EPOCH_CHECKPOINT = "leader-epoch-checkpoint/"


class Directories:
    """The log directories on a node's disk, by index from 0. A log's name is `orders-0/<topic id>`."""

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
