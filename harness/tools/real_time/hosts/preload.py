"""Faults inside a server's process: a wrong wall clock, slow fsyncs and failing writes.

A small library (`preload.c`) is loaded into the server with LD_PRELOAD. It reads the current faults from a
memory-mapped file, and logs what has been synced. It is compiled when Fencepost is installed, if there is a C compiler.
"""

import mmap
import struct
from importlib.util import find_spec
from pathlib import Path

_LAYOUT = struct.Struct("=4q")
_SYNCED = struct.Struct("=2q")


def library() -> str | None:
    """Return the path of the compiled library, or None."""
    spec = find_spec("fencepost.harness.tools.real_time.hosts._preload")
    return None if spec is None else spec.origin


class PreloadFaults:
    """The current faults of one host. They outlast its process. 0 means no fault; call `apply` after a change.

    clock_us: the offset of the wall clock.
    fsync_us: the extra time of each fsync.
    stalls: the number of faults that block fsyncs.
    error: the errno with which every write fails.
    proxied_address: the host's own address, if it must reach other hosts through `network.proxies`.
    """

    def __init__(self, file: Path) -> None:
        file.write_bytes(bytes(_LAYOUT.size))
        with file.open("r+b") as opened:
            self._page = mmap.mmap(opened.fileno(), _LAYOUT.size)
        self._file = file
        self._synced = file.with_suffix(".synced")
        self.forget_synced()
        self.proxied_address = ""
        self.clock_us = self.fsync_us = self.stalls = self.error = 0

    def apply(self) -> None:
        """Make the current values take effect in the server."""
        self._page[:] = _LAYOUT.pack(self.clock_us, self.fsync_us, self.stalls, self.error)

    def forget_synced(self) -> None:
        """Clear the log of fsyncs."""
        self._synced.write_bytes(b"")

    def synced(self) -> dict[int, int]:
        """Return, by inode, how far each file had been written at its last fsync."""
        notes = self._synced.read_bytes()
        return dict(_SYNCED.iter_unpack(notes[: len(notes) // _SYNCED.size * _SYNCED.size]))

    def environment(self) -> dict[str, str]:
        """Return the environment variables with which the server must be started."""
        path = library()
        return (
            {}
            if path is None
            else {
                "LD_PRELOAD": path,
                "FENCEPOST_PRELOAD": str(self._file),
                "FENCEPOST_SYNCED": str(self._synced),
                "FENCEPOST_PROXIED": self.proxied_address,
            }
        )
