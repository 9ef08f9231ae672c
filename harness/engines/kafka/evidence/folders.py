"""Finds the log that a changed file belongs to. A partition's folder gets its topic id from `partition.metadata`.

A topic without an id has no such file. Its folder belongs to the newest topic of that name, because a ZooKeeper-mode
controller removes a topic only after all its replicas.
"""

import re
import uuid
from base64 import urlsafe_b64decode
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from pathlib import Path

from fencepost.checkers.core.observations import METADATA_LOG
from fencepost.checkers.kafka.quorum.snapshots import SUFFIX
from fencepost.checkers.state.quorum_log import QUORUM_STATE
from fencepost.harness.engines.kafka.evidence.journal import Journal
from fencepost.harness.engines.kafka.evidence.quorum import Quorum, RaftReplica
from fencepost.harness.engines.kafka.evidence.replica_logs import Coordinator, Partition, Replica
from fencepost.harness.engines.kafka.jvm.virtual_jvm import FileChange, FileChanged
from fencepost.histories import vocabulary as ev
from fencepost.histories.partition_names import is_partition, is_stand_in_id, topic_of

#: The paths of the files whose content is needed.
KAFKA_FILES = (
    r".*-\d+/(\d+\.log(\.cleaned|\.swap)?|(partition\.metadata|quorum-state|leader-epoch-checkpoint)\.tmp"
    r"|.*\.checkpoint\.part)|.*/log-start-offset-checkpoint\.tmp"
)
_STARTS_FILE = "log-start-offset-checkpoint.tmp"
_EPOCHS_FILE = "leader-epoch-checkpoint.tmp"
_LAST_EPOCH = re.compile(rb"(\d+) (\d+)\n\Z")
_UNFINISHED_SNAPSHOT = f"{SUFFIX}.part"
_TOPIC_ID = re.compile(rb"topic_id: (\S+)")


@dataclass(slots=True)
class _SmallFile:
    """A file that Kafka writes under a temporary name, and then renames."""

    content: bytes = b""
    is_synced: bool = False


@dataclass(slots=True)
class _Folder:
    """The folder of a log. Until its topic id is known, `early` has the changes of its segments.

    early_epoch: likewise, the last entry of its leader epoch file: an epoch and its start offset.
    """

    replica: Replica | None = None
    early_epoch: tuple[int, int] | None = None
    early: list[tuple[FileChange, str, int, bytes]] = field(default_factory=list)


class LogFolders:
    """Passes each change of a file to its log.

    replicas: by broker and partition (`orders-0`). This class fills it.
    coordinators: by their internal topic.
    on_election: gets a node whose quorum-state has changed.
    """

    def __init__(
        self,
        journal: Journal,
        quorum: Quorum,
        replicas: dict[tuple[int, str], Replica],
        coordinators: Mapping[str, Coordinator],
        on_election: Callable[[RaftReplica], None],
    ) -> None:
        self._journal, self._quorum, self._replicas, self._on_election = journal, quorum, replicas, on_election
        self._coordinators = coordinators
        self._folders: dict[tuple[int, str], _Folder] = {}
        #: By the partition's name and its topic id.
        self._partitions: dict[tuple[str, str], Partition] = {}
        self._metadata_paths: dict[int, str] = {}
        #: The temporary files, by node and path.
        self._small: dict[tuple[int, str], _SmallFile] = {}
        #: The folders of logs in which the current power loss has undone a change.
        self._undone: dict[str, None] = {}

    def take(self, changed: FileChanged) -> None:
        """Take a change of any file of a Kafka server."""
        node, change = changed.host, changed.change
        path, _, name = changed.path.rpartition("/")
        key = path.rpartition("/")[2]
        if change is FileChange.UNDONE:
            self._undone.update(
                dict.fromkeys(
                    changed_path for changed_path in (changed.path, path) if is_partition(Path(changed_path).name)
                )
            )
        if change is FileChange.MOVED and (node, changed.path) in self._folders:
            self._give_up(node, changed.path)
        elif name == _STARTS_FILE:
            self._take_small(changed, path, key)
        elif not is_partition(key):
            return
        elif name.endswith((".tmp", _UNFINISHED_SNAPSHOT)):
            self._take_small(changed, path, key)
        elif key == METADATA_LOG and name.endswith(SUFFIX):
            if change in (FileChange.MOVED, FileChange.DELETED):
                self._quorum.replica(node).snapshots.pop(name, None)
        elif key == METADATA_LOG:
            self._metadata_paths[node] = path
            self._quorum.replica(node).files.take(change, name, changed.number, _data_of(changed))
        else:
            folder = self._folders.setdefault((node, path), _Folder())
            folder.early.append((change, name, changed.number, _data_of(changed)))
            if folder.replica is None and change is FileChange.OPENED:
                self._identify(node, path, key, self._stand_in_id(key))
            self._pass_on(folder)

    def _stand_in_id(self, key: str) -> str | None:
        return next(filter(is_stand_in_id, self._journal.metadata.ids_of(topic_of(key))[-1:]), None)

    def _pass_on(self, folder: _Folder) -> None:
        if folder.replica is not None:
            for change in folder.early:
                if change[0] is FileChange.OPENED:
                    folder.replica.opened()
                folder.replica.files.take(*change)
            folder.early.clear()
            if folder.early_epoch is not None:
                folder.replica.take_epoch(*folder.early_epoch)
                folder.early_epoch = None

    def _take_small(self, changed: FileChanged, path: str, key: str) -> None:
        place = changed.host, changed.path
        if changed.path.endswith(f"{QUORUM_STATE}.tmp"):
            self._take_election(changed)
        if changed.change is FileChange.OPENED:
            self._small[place] = _SmallFile()
        if (small := self._small.get(place)) is None:
            return
        if changed.change is FileChange.WRITTEN:
            small.content, small.is_synced = small.content + changed.data, False
        elif changed.change is FileChange.SYNCED:
            small.is_synced = True
        elif changed.change is FileChange.MOVED and changed.path.endswith(_STARTS_FILE):
            self._take_starts(changed.host, path, small.content)
        elif changed.change is FileChange.MOVED and changed.path.endswith(_EPOCHS_FILE):
            if key != METADATA_LOG and (last := _LAST_EPOCH.search(small.content)):
                folder = self._folders.setdefault((changed.host, path), _Folder())
                folder.early_epoch = int(last[1]), int(last[2])
                self._pass_on(folder)
        elif changed.change is FileChange.MOVED and changed.path.endswith(_UNFINISHED_SNAPSHOT):
            self._quorum.replica(changed.host).take_snapshot(_data_of(changed).decode(), small.content)
        elif changed.change is FileChange.MOVED and key != METADATA_LOG:
            self._identify(changed.host, path, key, _topic_id(small.content))

    def _take_starts(self, node: int, directory: str, checkpoint: bytes) -> None:
        """A log may restart at such an offset after a power loss, although no response has shown it."""
        for topic, index, offset in map(str.split, checkpoint.decode().splitlines()[2:]):
            folder = self._folders.get((node, f"{directory}/{topic}-{index}"))
            if folder is not None and folder.replica is not None:
                folder.replica.raise_start(int(offset))

    def _take_election(self, changed: FileChanged) -> None:
        replica, is_new = self._quorum.replica(changed.host), False
        if changed.change is FileChange.MOVED and (small := self._small.get((changed.host, changed.path))):
            is_new = replica.take_election(small.content, small.is_synced, is_awaited=bool(changed.number))
        elif changed.change is FileChange.MOVE_SYNCED:
            is_new = replica.take_durable_rename()
        elif changed.change is FileChange.UNDONE and changed.data.endswith(QUORUM_STATE.encode()):
            replica.lose_rename()
        if is_new:
            self._on_election(replica)

    def read_again(self, node: int, disk: Path) -> None:
        """Read the folders in which a power loss has undone a change."""
        paths, self._undone = self._undone, {}
        for path in paths:
            key, folder = Path(path).name, disk / path
            contents = {file.name: file.read_bytes() for file in folder.glob("*.log*")}
            if key == METADATA_LOG:
                ends = {file.name: int(file.name.partition("-")[0]) for file in folder.glob(f"*-*{SUFFIX}")}
                self._quorum.replica(node).snapshots = ends
                self._quorum.replica(node).files.read_again(contents)
                continue
            identity = folder / "partition.metadata"
            topic_id = _topic_id(identity.read_bytes()) if identity.exists() else None
            replica = self._folders.get((node, path), _Folder()).replica
            # The folder is gone, or that of a deleted topic is back in its place.
            if replica is not None and (not folder.exists() or topic_id not in (None, replica.partition.topic_id)):
                replica.files.read_again({})
                del self._folders[node, path]
                self._replicas.pop((node, key), None)
            self._identify(node, path, key, topic_id or (self._stand_in_id(key) if folder.exists() else None))
            if (replica := self._folders[node, path].replica) is not None:
                replica.files.read_again(contents)

    def _identify(self, node: int, path: str, key: str, topic_id: str | None) -> None:
        folder = self._folders.setdefault((node, path), _Folder())
        if folder.replica is None and topic_id is not None:
            new = Partition(key, topic_id, self._coordinators.get(topic_of(key)))
            partition = self._partitions.setdefault((key, topic_id), new)
            folder.replica = self._replicas[node, key] = Replica(self._journal, node, partition)
            self._pass_on(folder)

    def _give_up(self, node: int, path: str) -> None:
        """Kafka renames the folder of a log that it deletes."""
        if (replica := self._folders.pop((node, path)).replica) is not None:
            replica.deleted()
            self._replicas.pop((node, replica.partition.key), None)

    def wipe(self, node: int, within: str) -> None:
        """Record that a node's logs are gone whose paths begin with `within`."""
        for host, path in list(self._folders):
            if host == node and path.startswith(within) and (replica := self._folders.pop((host, path)).replica):
                replica.stop()
                self._record_wipe(node, replica.partition.name, replica.files.end_offset)
                self._replicas.pop((node, replica.partition.key), None)
        if (
            self._metadata_paths.get(node, "").startswith(within)
            and (voter := self._quorum.replicas.pop(node, None)) is not None
        ):
            self._record_wipe(node, METADATA_LOG, voter.files.end_offset)
            self._journal.add(ev.DiskLost, node, QUORUM_STATE, {"wiped": True})

    def _record_wipe(self, node: int, key: str, end_offset: int) -> None:
        self._journal.add(ev.DiskLost, node, key, {"from_offset": 0, "end_offset": end_offset, "wiped": True})


def _topic_id(metadata: bytes) -> str | None:
    """Return the id in the content of a `partition.metadata`."""
    found = _TOPIC_ID.search(metadata)
    return None if found is None else str(uuid.UUID(bytes=urlsafe_b64decode(found[1] + b"==")))


def _data_of(changed: FileChanged) -> bytes:
    """Return the bytes that were written, or the new name within the folder."""
    return changed.data.rpartition(b"/")[2] if changed.change is FileChange.MOVED else changed.data
