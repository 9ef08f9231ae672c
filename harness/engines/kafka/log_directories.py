"""The log directories of one Kafka server, as folders of its host's disk."""

import shutil
import uuid
from pathlib import Path

from fencepost.harness.engines.servers import kafka_servers as servers
from fencepost.harness.engines.servers.server_host import ServerHost
from fencepost.histories.partition_names import in_base64

_METADATA_LOG = "__cluster_metadata-0"
_META = "meta.properties"


class LogDirectories:
    """The entries of `log.dirs`, by their first positions there. The metadata log is always in the folder `data`.

    count: how many there are at first.
    metadata_index: the one with the metadata log, or -1 if that has a directory of its own.
    storage: a formatted directory, from which they are copied. None in ZooKeeper mode.
    """

    def __init__(self, host: ServerHost, count: int, metadata_index: int, storage: Path | None) -> None:
        self._host, self._storage = host, storage
        self._metadata = servers.log_directory(host)
        self._folders = {
            index: self._metadata if index == metadata_index else self._metadata.with_name(f"data{index}")
            for index in range(count)
        }
        #: The failed ones, each with whether its data is lost.
        self._failed: dict[int, bool] = {}
        self._formats = 0
        #: The id of the directory with the metadata log, by which the quorum knows a voter.
        self.directory_id = in_base64(servers.directory_id(host.node_id))

    @property
    def properties(self) -> dict[str, str]:
        """The server's settings that name the directories."""
        separate = {"metadata.log.dir": self._host.path_of(self._metadata)} if self._storage else {}
        return {"log.dirs": ",".join(map(self._host.path_of, self._folders.values())), **separate}

    def format(self, keeps_voters: bool) -> None:
        """Create all directories anew. Without `keeps_voters`, the server begins as an observer of the quorum."""
        for folder in dict.fromkeys((self._metadata, *self._folders.values())):
            self._format(folder, keeps_voters)

    def _format(self, folder: Path, keeps_voters: bool) -> None:
        shutil.rmtree(folder, ignore_errors=True)
        if self._storage is None:
            folder.mkdir()
            return
        left_out = () if keeps_voters and folder == self._metadata else (_METADATA_LOG,)
        shutil.copytree(self._storage, folder, ignore=shutil.ignore_patterns(*left_out))
        identifier = uuid.UUID(int=servers.directory_id(self._host.node_id).int + (self._formats << 32))
        self._formats += 1
        servers.set_identity(folder / _META, self._host.node_id, identifier)
        if folder == self._metadata:
            self.directory_id = in_base64(identifier)

    def partitions(self) -> dict[int, list[str]]:
        """Return the partitions in each directory that works."""
        return {
            index: sorted(
                entry.name
                for entry in folder.glob("*-*")
                if entry.is_dir() and entry.name != _METADATA_LOG and entry.name.rpartition("-")[2].isdecimal()
            )
            for index, folder in self._folders.items()
            if index not in self._failed
        }

    def is_spare(self, index: int) -> bool:
        """Return whether the server can run without this directory."""
        has_metadata = self._storage is not None and self._folders[index] == self._metadata
        return len(self._folders) - len(self._failed) > 1 and not has_metadata

    def folder(self, index: int) -> Path:
        """Return the path of a directory."""
        return self._folders[index]

    def fail(self, index: int, is_lost: bool) -> None:
        """Put a plain file in the directory's place, so that nothing in it can be opened."""
        folder = self._folders[index]
        self._failed[index] = is_lost
        folder.rename(folder.with_suffix(".failed"))
        folder.touch()

    def repair(self, index: int) -> None:
        """Put a failed directory back, or an empty one if its data was lost."""
        folder, is_lost = self._folders[index], self._failed.pop(index)
        if not folder.is_file():  # the whole disk was replaced meanwhile
            return
        folder.unlink()
        folder.with_suffix(".failed").rename(folder)
        if is_lost:
            self._format(folder, keeps_voters=False)

    def remove(self, index: int) -> None:
        """Take a failed directory out of `log.dirs`."""
        self.repair(index)
        shutil.rmtree(self._folders.pop(index))
