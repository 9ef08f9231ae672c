"""Finds the process at the other end of a client's connection. Only Linux shows other processes than our own.

The signal of a fault goes to the process group of an application's instance, so it hits the Kafka client only if that
runs in the group. To find out, the connection's two ports are looked up in /proc/net/tcp, which gives the inode of the
client's socket. The process that has this inode among its files in /proc/PID/fd holds the connection.
"""

import contextlib
import errno
import os
import socket
import stat
import sys
from collections.abc import Iterable, Iterator, Sequence
from enum import Enum, auto
from itertools import chain, islice
from pathlib import Path
from typing import NamedTuple

from fencepost.harness.runtime.process_table import PROC, all_processes, members, status_of

_ESTABLISHED = "01"


class Holder(Enum):
    """Which process has the client's end of a TCP connection, relative to one instance of the application."""

    #: A process in the instance's process group, which gets the signals of its faults.
    GROUP = auto()
    #: Fencepost's own process, which may run a test with its clients, or another program that it has started.
    TEST = auto()
    #: Any other process, such as one in another session or in a container.
    OUTSIDE = auto()
    #: The connection is closing, so its process cannot be found any more.
    GONE = auto()
    #: The system does not say.
    UNKNOWN = auto()


class _End(NamedTuple):
    """One end of a TCP connection.

    link: the target of a file descriptor for it.
    peer: the IP address of the other end, as the table has it.
    """

    is_established: bool
    user: int
    link: str
    peer: str


def holder_of(connection: socket.socket, group: int, mark: bytes) -> Holder:
    """Return whether the client of a connection is in this process group, in the test, or elsewhere.

    mark: the variable that the program's processes have in their environment.
    """
    try:
        ours, theirs = connection.getsockname()[1], connection.getpeername()[1]
        if not (PROC / "net/tcp").exists():
            return Holder.TEST if _is_in_this_process(theirs, ours) else Holder.UNKNOWN
        ends = _ends()
        if (theirs, ours) not in ends:
            ends |= _ends()  # a table that changes while it is read can omit a row
        if (ours, theirs) not in ends or not ends[ours, theirs].is_established:
            return Holder.GONE
        end = ends.get((theirs, ours))
        return Holder.OUTSIDE if end is None else _holder_of_end(end, group, mark)
    except OSError as error:
        return Holder.GONE if error.errno == errno.ENOTCONN else Holder.UNKNOWN


def group_holding(connection: socket.socket, groups: Sequence[int]) -> int | None:
    """Return which of these process groups has the client's end of a connection, or None if none is seen to."""
    with contextlib.suppress(OSError):
        ports = connection.getpeername()[1], connection.getsockname()[1]
        # A table that changes while it is read can omit a row.
        ends = (end for row_ports, end in chain(_rows(), _rows()) if row_ports == ports and end.is_established)
        if (end := next(ends, None)) is not None:
            # The leaders come first, because listing all processes is slow.
            for pid in chain(groups, (pid for group in groups for pid in members(group))):
                if _has_open(pid, end.link):
                    return os.getpgid(pid)
    return None


def peers_of(group: int) -> list[tuple[str, int]]:
    """Return the IPv4 address and the port of the other end of each connection of a process group."""
    peers = []
    for (_, port), end in _rows_of(group):
        if port:
            ip = socket.inet_ntoa(int(end.peer[-8:], 16).to_bytes(4, sys.byteorder))
            peers.append(("localhost" if ip == "0.0.0.1" else ip, port))  # the end of ::1
    return peers


def ports_of(group: int) -> list[int]:
    """Return the ports on which a process group listens."""
    return [local_port for (local_port, other), _ in _rows_of(group) if not other]


def sockets_of(pids: Iterable[int]) -> Iterator[tuple[int, int, int]]:
    """Yield (process id, port, peer's port) for each TCP socket of these processes. A listener has peer port 0."""
    holders: dict[str, int] = {}
    for pid in pids:
        with contextlib.suppress(OSError):
            holders |= dict.fromkeys(_links_of(pid), pid)
    yield from ((holders[end.link], *ports) for ports, end in _rows() if end.link in holders)


def open_files(pids: Iterable[int]) -> set[str]:
    """Return the targets of the file descriptors of these processes, as far as the system shows them."""
    links: set[str] = set()
    for pid in pids:
        with contextlib.suppress(OSError):
            links.update(_links_of(pid))
    return links


def _rows_of(group: int) -> Iterator[tuple[tuple[int, int], _End]]:
    with contextlib.suppress(OSError):
        links = {link for pid in members(group) for link in _links_of(pid)}
        yield from ((ports, end) for ports, end in _rows() if end.link in links)


def is_seen_running(connection: socket.socket) -> bool:
    """Return whether the process at the other end can be found, and is neither stopped nor in a frozen cgroup."""
    try:
        link = _ends()[connection.getpeername()[1], connection.getsockname()[1]].link
    except OSError, KeyError:
        return False
    for pid in all_processes():
        with contextlib.suppress(OSError):
            if _has_open(pid, link):
                return status_of(PROC / str(pid)).state in ("R", "S") and not _is_frozen(pid)
    return False


def _is_frozen(pid: int) -> bool:
    """Return whether a process is in a frozen cgroup of version 2.

    `docker pause` freezes a cgroup. In version 2 its processes seem to sleep; in version 1 their state is D.
    """
    group = (PROC / f"{pid}/cgroup").read_text().partition("0::/")[2].strip()
    events = Path("/sys/fs/cgroup", group, "cgroup.events")
    return events.exists() and "frozen 1" in events.read_text()


def _holder_of_end(end: _End, group: int, mark: bytes) -> Holder:
    """Return whether a socket is open in this process group, in the test, or elsewhere.

    Raises PermissionError if a process of the group hides its files.
    """
    if any(_has_open(pid, end.link) for pid in members(group)):
        return Holder.GROUP
    for pid in (os.getpid(), *all_processes()):
        with contextlib.suppress(OSError):
            if _has_open(pid, end.link):
                return _holder_of_process(pid, group, mark)
    # A process of the same user would have been found, unless it is exiting.
    return Holder.OUTSIDE if end.is_established and end.user != os.geteuid() else Holder.GONE


def _holder_of_process(pid: int, group: int, mark: bytes) -> Holder:
    """Return whether a process belongs to this process group, to the test, or to neither.

    It is the test's if it descends from our process, and no ancestor on the way has `mark` in its environment.
    """
    if os.getpgid(pid) == group:
        return Holder.GROUP
    while pid != os.getpid():
        try:
            if pid <= 1 or mark in (PROC / f"{pid}/environ").read_bytes().split(b"\0"):
                return Holder.OUTSIDE
        except PermissionError:
            return Holder.OUTSIDE
        pid = status_of(PROC / str(pid)).parent
    return Holder.TEST


def _ends() -> dict[tuple[int, int], _End]:
    """Return the ends of this host's connections, by local and remote port."""
    ends = {}
    for ports, end in _rows():
        if end.is_established or ports not in ends:
            ends[ports] = end
    return ends


def _rows() -> Iterator[tuple[tuple[int, int], _End]]:
    for table in (PROC / "net/tcp", PROC / "net/tcp6"):
        with contextlib.suppress(FileNotFoundError), table.open() as lines:
            for line in islice(lines, 1, None):
                _, local, remote, state, _, _, _, user, _, inode, *_ = line.split()
                ports = int(local.rpartition(":")[2], 16), int(remote.rpartition(":")[2], 16)
                yield ports, _End(state == _ESTABLISHED, int(user), f"socket:[{inode}]", remote.partition(":")[0])


def _has_open(pid: int, link: str) -> bool:
    return link in _links_of(pid)


def _links_of(pid: int) -> Iterator[str]:
    with contextlib.suppress(FileNotFoundError, ProcessLookupError):
        if status_of(PROC / str(pid)).state != "Z":
            for descriptor in (PROC / f"{pid}/fd").iterdir():
                with contextlib.suppress(FileNotFoundError):
                    yield str(descriptor.readlink())


def _is_in_this_process(local_port: int, remote_port: int) -> bool:
    if socket.getdefaulttimeout() is not None:
        return False  # a new socket object would make the test's socket non-blocking
    for path in Path("/dev/fd").iterdir():
        with contextlib.suppress(OSError):
            if not stat.S_ISSOCK(os.fstat(int(path.name)).st_mode):
                continue
            with socket.socket(fileno=os.dup(int(path.name))) as candidate:
                is_tcp = candidate.family in (socket.AF_INET, socket.AF_INET6)
                if is_tcp and (candidate.getsockname()[1], candidate.getpeername()[1]) == (local_port, remote_port):
                    return True
    return False
