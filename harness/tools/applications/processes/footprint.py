"""Watches what the processes of a run use of a Linux machine: CPU, memory, files and ports.

It looks a few times a second, so it misses a file or a connection that is open only for a moment. Python's probe
reports each file that is opened for writing.
"""

import contextlib
import os
import stat
import threading
import time
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path

from fencepost.harness.runtime.process_table import PROC, with_descendants
from fencepost.harness.tools.applications.processes.probe.sitecustomize import WRITTEN_FILES
from fencepost.harness.tools.applications.processes.socket_holders import sockets_of
from fencepost.harness.tools.applications.processes.stack_dumps import listing_files

_INTERVAL_S = 0.3


@dataclass(slots=True)
class Footprint:
    """The CPU, memory, files and ports that Fencepost and its child processes have used.

    began_ns: the wall-clock time of the start.
    cpus: the CPU time for each second.
    written: the files that were open for writing.
    listening, called: the ports on which they have listened, and those to which they have connected.
    chosen: those of `listening` that a service has not got from Fencepost.
    """

    began_ns: int = field(default_factory=time.time_ns)
    cpus: float = 0
    memory_bytes: int = 0
    written: list[Path] = field(default_factory=list)
    listening: set[int] = field(default_factory=set)
    called: set[int] = field(default_factory=set)
    chosen: set[int] = field(default_factory=set)

    def look(self) -> None:
        """Add the memory, files and ports that the processes use at this moment."""
        own_pid, *others = with_descendants([os.getpid()])
        self.memory_bytes = max(self.memory_bytes, sum(map(_memory_bytes, [own_pid, *others])))
        self.written += {path for pid in others for path in files_written_by(pid)}.difference(self.written)
        sockets = list(sockets_of([own_pid, *others]))
        for pid, port, peer_port in sockets:
            if not peer_port and port not in self.listening:
                self.listening.add(port)
                self.chosen |= {port} if pid != own_pid and _has_chosen(pid, port) else set()
        self.called |= {peer_port for pid, port, peer_port in sockets if pid != own_pid and port not in self.listening}


@contextlib.contextmanager
def watching_footprint() -> Iterator[Footprint | None]:
    """Measure the CPU, memory, files and ports that are used during the block. Yields None without /proc."""
    if not (PROC / "net/tcp").exists():
        yield None
        return
    footprint = Footprint()
    is_over = threading.Event()

    def watch() -> None:
        while not is_over.wait(_INTERVAL_S):
            footprint.look()

    before = os.times()
    thread = threading.Thread(target=watch, name="fencepost footprint", daemon=True)
    with listing_files(WRITTEN_FILES, footprint.written):
        thread.start()
        try:
            yield footprint
        finally:
            is_over.set()
            thread.join()
    footprint.look()
    *cpu_s, elapsed_s = (now - then for now, then in zip(os.times(), before, strict=True))
    footprint.cpus = sum(cpu_s) / max(elapsed_s, _INTERVAL_S)


def files_written_by(pid: int) -> Iterator[Path]:
    """Yield the files that a process has open for writing."""
    with contextlib.suppress(OSError), os.scandir(PROC / f"{pid}/fd") as descriptors:
        for descriptor in descriptors:
            with contextlib.suppress(OSError):
                opened_path = os.readlink(descriptor)
                if opened_path.startswith("/") and descriptor.stat(follow_symlinks=False).st_mode & stat.S_IWUSR:
                    yield Path(opened_path)


def _memory_bytes(pid: int) -> int:
    with contextlib.suppress(OSError):
        return int((PROC / f"{pid}/statm").read_text().split()[1]) * os.sysconf("SC_PAGE_SIZE")
    return 0


def _has_chosen(pid: int, port: int) -> bool:
    with contextlib.suppress(OSError):
        variables = (PROC / f"{pid}/environ").read_bytes()
        return b"FENCEPOST_INSTANCE=" in variables and b"FENCEPOST_PORT=%d\0" % port not in variables
    return False
