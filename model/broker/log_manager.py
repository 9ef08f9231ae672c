"""The log directories of one broker process, and the logs in them (LogManager).

A broker reads the clean-shutdown files when it starts, and removes them only when it loads its logs. In KRaft mode that
is after its registration. The periodic checkpoints are written in the background. A deletion and a truncation write
theirs before the broker goes on.

Not modelled: moving a replica between directories (KIP-113), and the time that loading takes.
"""

from collections.abc import Iterable

from fencepost.model.broker.storage.log_directory import (
    EPOCH_CHECKPOINT,
    CleanShutdown,
    LogDirectory,
    Offsets,
    log_directories,
    place_log,
)
from fencepost.model.broker.storage.replica_log import ReplicaLog
from fencepost.model.configuration.modelled import KafkaConfig
from fencepost.model.kernel.disk import Cell, LogFile
from fencepost.model.kernel.node import Node


class LogManager:
    """Loads, opens, checkpoints and deletes logs. A topic-partition can have several if its topic was re-created.

    directories: by index, also those that have failed or were taken out of log.dirs.
    """

    def __init__(self, node: Node, config: KafkaConfig) -> None:
        self._node = node
        self._disk = node.disk
        self._config = config
        self.directories = log_directories(node.disk, config.log_directories)
        self._is_loaded = False
        #: topic-partition -> the topic ids of its logs; None before the disk was read
        self._known: dict[str, dict[str, None]] | None = None

    def _configured(self) -> list[LogDirectory]:
        return [directory for directory in self.directories if directory.is_configured]

    def online(self) -> dict[int, LogDirectory]:
        """The directories of log.dirs that have not failed, by index."""
        return {
            index: directory
            for index, directory in enumerate(self.directories)
            if directory.is_configured and not directory.is_offline
        }

    # --- starting and stopping ------------------------------------------------------------------------------------

    def previous_broker_epoch(self) -> int:
        """Return the broker epoch of the last shutdown if that was clean, and otherwise -1.

        Every directory must be online, and have the same clean-shutdown file (readBrokerEpochFromCleanShutdownFiles).
        """
        first, *others = [
            None if directory.is_offline else directory.clean_shutdown for directory in self._configured()
        ]
        if first is None or any(other != first for other in others) or not self.has_all_directories(first):
            return -1
        return first.broker_epoch

    def has_all_directories(self, clean_shutdown: CleanShutdown) -> bool:
        """Return whether no directory has left log.dirs since the shutdown, and taken its replicas with it.

        Kafka lacks this check (DROPPED-DIRECTORY).
        """
        return clean_shutdown.directories == len(self._configured())

    def first_checked_offsets(self) -> dict[str, int]:
        """Return, for each log, the offset from which the next load verifies checksums."""
        by_directory = [directory.first_checked_offsets(self._disk) for directory in self.directories]
        return {name: offset for offsets in by_directory for name, offset in offsets.items()}

    def load(self) -> None:
        """Recover and load the logs of all online directories, and schedule their checkpoints."""
        self._node.recover_logs()
        for directory in self.online().values():
            directory.load(self._disk)
        self._is_loaded = True
        self._node.schedule(self._config.log_initial_task_delay_us, self._checkpoint_recovery_points)
        self._node.schedule(self._config.log_initial_task_delay_us, self._checkpoint_log_starts)

    def shut_down(self, broker_epoch: int) -> None:
        """Flush and checkpoint each online directory, and write its clean-shutdown file."""
        for directory in self.online().values():
            if self._is_loaded:
                directory.shut_down(self._disk, CleanShutdown(broker_epoch, len(self._configured())))
            else:
                self.close_unloaded(directory)

    def close_unloaded(self, directory: LogDirectory) -> None:
        """Leave the files of a directory as they are, because the start has failed before its logs were loaded.

        Kafka writes checkpoints without any log (ERASED-CHECKPOINTS).
        """

    # --- checkpoints ----------------------------------------------------------------------------------------------

    def _checkpoint_recovery_points(self) -> None:
        for directory in self.online().values():
            self._write_in_background(directory.recovery_points, directory.current_recovery_points(self._disk))
        self._node.schedule(self._config.log_flush_offset_checkpoint_interval_us, self._checkpoint_recovery_points)

    def _checkpoint_log_starts(self) -> None:
        for directory in self.online().values():
            self._write_in_background(directory.log_starts, directory.current_log_starts(self._disk))
        self._node.schedule(self._config.log_flush_start_offset_checkpoint_interval_us, self._checkpoint_log_starts)

    def checkpoint_high_watermarks(self, high_watermarks: Offsets, is_final: bool = False) -> None:
        """Write the high watermarks of these logs. A directory without any of them keeps its file.

        is_final: the process is ending, and has already waited for the disk.
        """
        for directory in self.online().values():
            own = {name: high_watermarks[name] for name in directory.logs if name in high_watermarks}
            if own and is_final:
                directory.high_watermarks.store(own)
            elif own:
                self._write_in_background(directory.high_watermarks, own)

    def _write_in_background(self, checkpoint: Cell[Offsets], offsets: Offsets) -> None:
        """Replace a checkpoint when its fsync ends. To save time, one that would not change is not written."""
        if not offsets == checkpoint.value == checkpoint.durable_value:
            checkpoint.write(offsets)
            self._disk.fsync(checkpoint, self._node.schedule, stream=self._node.log_jitter)
        elif not self._disk.is_stalled:
            self._disk.commit()  # as the fsync of Kafka's unchanged checkpoint does

    # --- logs -----------------------------------------------------------------------------------------------------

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
        name = f"{partition}/{topic_id}"
        return ReplicaLog(self._node, name, place_log(self.directories, name))

    def delete(self, name: str) -> None:
        """Remove a log from the disk and from the checkpoints. One in a failed directory stays."""
        for directory in self._remove([name]):
            directory.checkpoint(self._disk)

    def delete_strays(self, names: Iterable[str]) -> None:
        """Delete the logs that the broker has found at its start, and that belong to none of its replicas."""
        for directory in self._remove(names):
            self.forget_strays(directory)

    def forget_strays(self, directory: LogDirectory) -> None:
        """Write the checkpoints without the stray logs, before a new log can get the name of one.

        Kafka keeps their entries until the next periodic checkpoint (INHERITED-LOG-START).
        """
        directory.checkpoint(self._disk)

    def _remove(self, names: Iterable[str]) -> list[LogDirectory]:
        """Remove the logs that are not offline, and return their directories."""
        changed: dict[LogDirectory, None] = {}
        for name in names:
            directory = place_log(self.directories, name)
            if directory.is_offline:
                continue
            changed[directory] = None
            del directory.logs[name]
            self._disk.delete(name)
            self._disk.delete(EPOCH_CHECKPOINT + name)
            partition, _, topic_id = name.partition("/")
            ids = self._index().get(partition, {})
            ids.pop(topic_id, None)
            if not ids:
                self._index().pop(partition, None)
        return list(changed)

    def _index(self) -> dict[str, dict[str, None]]:
        if self._known is None:
            self._known = {}
            for name, file in self._disk.files.items():
                if isinstance(file, LogFile) and "/" in name:
                    partition, _, topic_id = name.partition("/")
                    self._known.setdefault(partition, {})[topic_id] = None
        return self._known

    # --- failed directories ---------------------------------------------------------------------------------------

    def offline_logs(self) -> list[str]:
        """Return the logs in failed directories, including those whose data is lost."""
        return [name for directory in self.directories if directory.is_offline for name in sorted(directory.logs)]

    def is_offline(self, log: str) -> bool:
        """Return whether the log is in a failed directory."""
        return any(directory.is_offline and log in directory.logs for directory in self.directories)

    def wipe_destroyed(self) -> None:
        """Remove the files of the directories that failed with data loss. Their logs must not be open."""
        for index, directory in enumerate(self.directories):
            if directory.is_destroyed:
                directory.is_destroyed = False
                directory.erase()
                self._node.lose_files([name for name in self._disk.files if self._index_of(name) == index])

    def _index_of(self, file: str) -> int | None:
        """Return the directory that holds a file of the disk. What belongs to no partition is with the metadata log."""
        if isinstance(self._disk.files[file], LogDirectory):
            return None
        log = file.removeprefix(EPOCH_CHECKPOINT)
        others = self._config.metadata_log_directory if len(self.directories) > 1 else 0
        return next((index for index, directory in enumerate(self.directories) if log in directory.logs), others)

    def repair(self, index: int) -> None:
        """Bring a failed directory back while the broker is down. A log that was lost will be placed like a new one."""
        self.wipe_destroyed()
        directory = self.directories[index]
        directory.is_offline = False
        directory.logs = {name: None for name in directory.logs if name in self._disk.files}

    def remove(self, index: int) -> None:
        """Take a failed directory out of log.dirs while the broker is down. Its logs are lost."""
        directory = self.directories[index]
        directory.is_destroyed, directory.is_configured = True, False
        self.repair(index)
