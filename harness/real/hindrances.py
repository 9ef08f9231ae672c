"""What servers are hindered by from inside of their process: a wrong wall clock, slow fsyncs, writes that fail.

A small library (`hindrances.c`) is loaded into the server before its others and does as a file says that both have
mapped. It also notes what has been synced. It is compiled when Fencepost is installed, if there is a C compiler.
"""

import mmap
import struct
from importlib.util import find_spec
from pathlib import Path

_LAYOUT = struct.Struct("=4q")
_SYNCED = struct.Struct("=2q")


def library() -> str | None:
    """The path of the compiled library, or None."""
    spec = find_spec("fencepost.harness.real._hindrances")
    return None if spec is None else spec.origin


class Hindrances:
    """Those of one host; they outlast its process. All numbers are of the moment, and 0 is none.

    clock_us: how far the wall clock is off. fsync_us: how much longer each fsync takes. stalls: how many keep fsyncs
    from returning. error: the errno with which every write fails. Call `apply` after a change.
    proxied_address: the host's own, if it is to reach other hosts by way of their `proxies`.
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
        """From now on it is so."""
        self._page[:] = _LAYOUT.pack(self.clock_us, self.fsync_us, self.stalls, self.error)

    def forget_synced(self) -> None:
        """From now on only what is synced later is noted."""
        self._synced.write_bytes(b"")

    def synced(self) -> dict[int, int]:
        """Inode -> up to which position a file had been written when it was last synced."""
        notes = self._synced.read_bytes()
        return dict(_SYNCED.iter_unpack(notes[:len(notes) // _SYNCED.size * _SYNCED.size]))

    def environment(self) -> dict[str, str]:
        """What a server must be started with."""
        path = library()
        return {} if path is None else {
            "LD_PRELOAD": path, "FENCEPOST_HINDRANCES": str(self._file), "FENCEPOST_SYNCED": str(self._synced),
            "FENCEPOST_PROXIED": self.proxied_address}
