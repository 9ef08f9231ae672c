"""A host's disk: an in-memory file system that can be filled, hidden, wiped, or lose unsynced writes."""

import contextlib
import os
import shutil
import time
from collections.abc import Mapping
from pathlib import Path
from typing import NamedTuple

from fencepost.harness.runtime import linux

#: The size limit of the tmpfs. Only written data takes memory.
_SIZE = "size=80%"
#: When dirty pages count as written back. Linux takes 30 s, but the run's timeouts are about a tenth of the usual.
_WRITTEN_BACK_S = 3.0


class _Extent(NamedTuple):
    """How far a file has been written, and its size. Between them are zeros, as in ZooKeeper's preallocated log."""

    written_bytes: int
    size_bytes: int


class MountedDisk:
    """A disk mounted at `folder`. Without namespaces it is an ordinary folder, which cannot be filled."""

    def __init__(self, folder: Path, mounts: bool) -> None:
        self.folder = folder
        self._hidden = folder.with_name(f"{folder.name}.gone")
        self._initial = folder.with_name(f"{folder.name}.first")
        #: inode -> its extent at the last `mark_synced`
        self._marked: dict[int, _Extent] = {}
        folder.mkdir()
        if mounts:
            linux.mount("tmpfs", str(folder), options=_SIZE)

    def fill(self) -> None:
        """Make all further writes fail for lack of space. Reads still work."""
        used = os.statvfs(self.folder)
        self._resize(f"size={max(1, used.f_blocks - used.f_bfree) * used.f_frsize}")

    def hide(self) -> None:
        """Hide all files until `repair` is called."""
        self._move(self.folder, self._hidden)

    def repair(self) -> None:
        """Restore the free space and the hidden files."""
        if os.path.ismount(self.folder):
            self._resize(_SIZE)
        if self._hidden.is_dir():
            self._clear()
            self._move(self._hidden, self.folder)
            self._hidden.rmdir()

    def save_initial_files(self) -> None:
        """Save the current files (configuration, ids) for a replacement disk. Only the first call counts."""
        if not self._initial.exists():
            shutil.copytree(self.folder, self._initial)

    def mark_synced(self) -> None:
        """Treat all current data as synced, so that it survives a power loss."""
        self._marked = {
            stat.st_ino: _Extent(_written_bytes(file, stat.st_size), stat.st_size)
            for file, stat in self._files().items()
        }

    def lose_unsynced(self, synced: Mapping[int, int]) -> None:
        """Simulate a power loss: drop what was appended to each file since its last fsync or `mark_synced`.

        A file that was not written recently stays whole, because the kernel would have written it back.
        synced: see `PreloadFaults.synced`.
        """
        written_back = time.time() - _WRITTEN_BACK_S
        for file, stat in self._files().items():
            end = synced.get(stat.st_ino)
            kept = self._marked.get(stat.st_ino, _Extent(0, 0)) if end is None else _Extent(end, end)
            if kept.written_bytes < stat.st_size and stat.st_mtime > written_back:
                os.truncate(file, kept.written_bytes)
                os.truncate(file, min(kept.size_bytes, stat.st_size))

    def _files(self) -> dict[Path, os.stat_result]:
        """Return the status of each file, except those that a running server renames or deletes meanwhile."""
        files = {}
        for folder, _, names in os.walk(self.folder):
            for name in names:
                with contextlib.suppress(FileNotFoundError):
                    files[Path(folder, name)] = Path(folder, name).stat()
        return files

    def wipe(self) -> None:
        """Replace the disk with one that has only the files of `save_initial_files`."""
        self._clear()
        shutil.copytree(self._initial, self.folder, dirs_exist_ok=True)

    def _clear(self) -> None:
        for entry in self.folder.iterdir():
            if entry.is_dir():
                shutil.rmtree(entry)
            else:
                entry.unlink()

    def _resize(self, room: str) -> None:
        linux.mount("tmpfs", str(self.folder), linux.REMOUNT, room)

    @staticmethod
    def _move(source: Path, destination: Path) -> None:
        destination.mkdir(exist_ok=True)
        for entry in list(source.iterdir()):
            shutil.move(entry, destination / entry.name)


def _written_bytes(path: Path, size_bytes: int) -> int:
    """Return the length of a file without the zeros at its end. The file must have been written from its start."""
    try:
        with path.open("rb", buffering=0) as file:
            # Kafka's index files are large, and mostly a hole.
            before_hole = min(size_bytes, file.seek(0, os.SEEK_HOLE))
            return len(os.pread(file.fileno(), before_hole, 0).rstrip(b"\0"))
    except OSError:  # it is empty, or a running server has renamed it
        return size_bytes
