"""One entry of log.dirs: its logs, its three checkpoints and its clean-shutdown file.

A log's name is `<topic>-<partition>/<topic id>`. As in Kafka, the checkpoints of recovery points and log start offsets
have only `<topic>-<partition>`. That of the high watermarks has the whole name, and Kafka's does not. So in Kafka, a
re-created topic can also inherit a high watermark, if its broker crashes before the next checkpoint.
"""

from collections.abc import Callable, Iterator, Mapping
from typing import Any, ClassVar, NamedTuple

from fencepost.model.broker.storage.batch_file import BatchFile
from fencepost.model.kernel.disk import Cell, Disk
from fencepost.model.kernel.node import Node
from fencepost.model.kernel.randomness import Stream

#: The content of a checkpoint.
Offsets = Mapping[str, int]
#: Followed by a log's name, the name of its leader epoch checkpoint.
EPOCH_CHECKPOINT = "leader-epoch-checkpoint/"


class CleanShutdown(NamedTuple):
    """The clean-shutdown file. directories: the length of log.dirs at that shutdown, which Kafka does not store."""

    broker_epoch: int
    directories: int


class LogDirectory:
    """A log directory. It is on a disk like a file, and so outlives the broker's processes.

    logs: the names of its logs, oldest first. They stay listed if a failure has destroyed their files.
    recovery_points, log_starts, high_watermarks: the checkpoints. A reader sees only their `durable_value`.
    is_offline: it has failed, and stays offline until it is repaired while the broker is down (KIP-112).
    is_destroyed: it has failed with data loss, and its files still have to be removed from the disk.
    is_configured: it is in log.dirs.
    """

    CONTENT: ClassVar[str] = "state"
    is_synced = True

    def __init__(self) -> None:
        self.logs: dict[str, None] = {}
        self.is_offline = self.is_destroyed = False
        self.is_configured = True
        self.erase()

    def erase(self) -> None:
        """Remove the checkpoints and the clean-shutdown file."""
        self.recovery_points: Cell[Offsets] = Cell({})
        self.log_starts: Cell[Offsets] = Cell({})
        self.high_watermarks: Cell[Offsets] = Cell({})
        self.clean_shutdown: CleanShutdown | None = None

    def files(self, disk: Disk) -> Iterator[tuple[str, str, BatchFile]]:
        """Yield the name, the topic-partition and the file of each log that is on the disk."""
        for name in self.logs:
            if isinstance(file := disk.files.get(name), BatchFile):
                yield name, name.partition("/")[0], file

    # --- loading --------------------------------------------------------------------------------------------------

    def first_checked_offsets(self, disk: Disk) -> dict[str, int]:
        """Return, for each log, the offset from which the next load verifies checksums (LogLoader.recoverLog).

        After a crash that is the start of the segment with the recovery point. After a clean shutdown it is the end.
        """
        if self.clean_shutdown is not None:
            return {name: file.end_offset for name, _, file in self.files(disk)}
        points = self.recovery_points.durable_value
        return {name: file.segment_start(points.get(partition, 0)) for name, partition, file in self.files(disk)}

    def load(self, disk: Disk) -> None:
        """Remove the clean-shutdown file, and give each recovered log its start and its recovery point."""
        was_clean, self.clean_shutdown = self.clean_shutdown is not None, None
        points, starts = self.recovery_points.durable_value, self.log_starts.durable_value
        for _, partition, file in self.files(disk):
            file.load(starts.get(partition, 0))
            point = file.end_offset if was_clean else points.get(partition, 0)
            file.recovery_point = max(file.start_offset, min(point, file.end_offset))

    # --- checkpoints ----------------------------------------------------------------------------------------------

    def current_recovery_points(self, disk: Disk) -> Offsets:
        """Return what the checkpoint of recovery points would have if it were written now."""
        return {partition: file.recovery_point for _, partition, file in self.files(disk)}

    def current_log_starts(self, disk: Disk) -> Offsets:
        """Like `current_recovery_points`. A log that starts with its oldest segment needs no entry."""
        newest = {partition: file for _, partition, file in self.files(disk)}
        return {name: file.start_offset for name, file in newest.items() if file.start_offset > file.oldest_segment}

    def checkpoint(self, disk: Disk) -> None:
        """Store the recovery points and the log start offsets, before anything else happens to a log."""
        self.recovery_points.store(self.current_recovery_points(disk))
        self.log_starts.store(self.current_log_starts(disk))
        disk.commit()

    def shut_down(self, disk: Disk, clean_shutdown: CleanShutdown) -> None:
        """Flush the logs, write the checkpoints, and then the clean-shutdown file."""
        for _, _, file in self.files(disk):
            file.synced(file.written())
        self.checkpoint(disk)
        self.clean_shutdown = clean_shutdown

    # --- as a file of the disk: its parts are replaced atomically, so a power loss takes nothing ------------------

    def written(self) -> None:
        """Return no token."""

    def synced(self, token: None) -> None:
        """Do nothing."""

    def lose_unsynced(self, now_us: int, stream: Stream) -> None:
        """Lose nothing."""


def log_directories(disk: Disk, count: int) -> list[LogDirectory]:
    """Return a broker's log directories. Those that the disk lacks are created empty."""
    directories = []
    for index in range(count):
        directory = disk.files.get(name := f"log-directory-{index}")
        if directory is None:
            directory = disk.files[name] = LogDirectory()
        assert isinstance(directory, LogDirectory)
        directories.append(directory)
    return directories


def place_log(directories: list[LogDirectory], name: str) -> LogDirectory:
    """Return the directory of a log. A new log gets the working one with the fewest logs (LogManager.nextLogDirs)."""
    for directory in directories:
        if name in directory.logs:
            return directory
    working = [directory for directory in directories if directory.is_configured and not directory.is_offline]
    chosen = min(working, key=lambda directory: len(directory.logs), default=directories[0])
    chosen.logs[name] = None
    return chosen


def wait_for_disk(node: Node, callback: Callable[..., Any], *args: Any) -> None:
    """Call back after the time of one fsync, for a thread that syncs several files of a log directory."""
    node.disk.fsync(log_directories(node.disk, 1)[0], node.schedule, callback, *args, stream=node.log_jitter)
