"""The replica logs on one broker's disk, by topic-partition.

A log's name is `<topic>-<partition>/<topic id>`. The disk is scanned once, on first use. After that an index makes each
lookup take constant time.
"""

from fencepost.model.broker.directories import Directories
from fencepost.model.broker.storage.replica_log import ReplicaLog
from fencepost.model.kernel.disk import LogFile
from fencepost.model.kernel.node import Node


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
