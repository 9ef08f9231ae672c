"""Intercepts bind and connect in the kernel, to move the fixed ports of a Go program or to refuse a connection.

Linux stops the program at each bind and connect, and tells a thread of ours (seccomp_unotify(2)). That changes the
address in the program's memory, and lets the call go on. Go fills in that memory again for each call. Programs that
use libc are redirected by a preloaded library instead.
"""

import contextlib
import errno
import fcntl
import os
import platform
import re
import select
import socket
import struct
import subprocess
import sys
import threading
from collections.abc import Callable, Sequence
from functools import cache
from typing import NamedTuple

from fencepost.harness.tools.applications.processes import trapped
from fencepost.harness.wire.server import LOOPBACK

_RECEIVE, _SEND, _CONTINUE = 0xC0502100, 0xC0182101, 1
#: Of `struct seccomp_notif`: the id, the thread, the call's number, and its first three arguments.
_CALL = struct.Struct("=QI4xi12xi4xQI28x")
_ANSWER = struct.Struct("=Q8xiI")
_V4_BYTES, _V6_BYTES, _MOST_BYTES = 16, 28, 128
_MAPPED, _V6_LOOPBACK = bytes(10) + b"\xff\xff", bytes(15) + b"\x01"
#: Earlier releases do not say when the last trapped process has ended.
_OLDEST_LINUX = [5, 8]
_SELF_TEST = f"import socket; assert socket.create_server(('{LOOPBACK}', 1)).getsockname()[1] != 1"


class Redirection(NamedTuple):
    """A connection to `old` goes to `new`. With `is_own`, so does a listener on that port of any address."""

    old: tuple[str, int]
    new: tuple[str, int]
    is_own: bool


class SocketCall(NamedTuple):
    """A bind or a connect that waits for our answer.

    address: its `struct sockaddr`, after any redirection.
    """

    thread: int
    is_bind: bool
    descriptor: int
    address: bytes


class SocketTrap:
    """Intercepts the programs that are started with `launcher` before their words, and inherit `descriptor`.

    permits: decides whether a call goes on. Otherwise it fails with ECONNREFUSED.
    """

    def __init__(
        self, redirections: Sequence[Redirection], permits: Callable[[SocketCall], bool] | None = None
    ) -> None:
        self._redirections = redirections
        self._permits = permits
        self._ours, self._theirs = socket.socketpair()
        self.descriptor = self._theirs.fileno()
        self.launcher = [sys.executable, "-I", "-S", trapped.__file__, str(self.descriptor)]
        threading.Thread(target=self._accept, name="fencepost trap", daemon=True).start()

    def close(self) -> None:
        """Close the descriptor through which new programs hand over their seccomp filter."""
        self._theirs.close()

    def _accept(self) -> None:
        with self._ours:
            while listeners := socket.recv_fds(self._ours, 1, 1)[1]:
                threading.Thread(target=self._serve, args=listeners, name="fencepost trap", daemon=True).start()

    def _serve(self, listener: int) -> None:
        waiting = select.poll()
        waiting.register(listener, select.POLLIN)
        while not waiting.poll()[0][1] & select.POLLHUP:
            with contextlib.suppress(OSError):  # a signal has interrupted the call, which then comes again
                call, *details = _CALL.unpack(fcntl.ioctl(listener, _RECEIVE, bytes(_CALL.size)))
                try:
                    socket_call = self._redirect(*details)
                    if self._permits is None or self._permits(socket_call):
                        answer = _ANSWER.pack(call, 0, _CONTINUE)
                    else:
                        answer = _ANSWER.pack(call, -errno.ECONNREFUSED, 0)
                except OSError, OverflowError, ValueError:  # it must not reach whatever listens at the old address
                    answer = _ANSWER.pack(call, -errno.EFAULT, 0)
                fcntl.ioctl(listener, _SEND, answer)
        os.close(listener)

    def _redirect(self, thread: int, number: int, descriptor: int, pointer: int, size: int) -> SocketCall:
        is_bind = number == trapped.SYSTEM_CALLS[platform.machine()].bind
        with open(f"/proc/{thread}/mem", "r+b", buffering=0) as memory:
            address = os.pread(memory.fileno(), min(size, _MOST_BYTES), pointer)
            if new := self._redirected(address[:_V6_BYTES], is_bind):
                os.pwrite(memory.fileno(), new, pointer)
                address = new + address[len(new) :]
        return SocketCall(thread, is_bind, descriptor, address)

    def _redirected(self, address: bytes, is_bind: bool) -> bytes | None:
        """Return the new start of a `struct sockaddr`, or None if it stays."""
        family, port = int.from_bytes(address[:2], sys.byteorder), int.from_bytes(address[2:4])
        if family == socket.AF_INET and len(address) >= _V4_BYTES:
            before_ip, ip = b"", socket.inet_ntoa(address[4:8])
        elif family == socket.AF_INET6 and len(address) == _V6_BYTES:
            before_ip, ip = address[4:8] + _MAPPED, _as_v4(address[8:24])
        else:
            return None
        for (old_ip, old_port), (new_ip, new_port), is_own in self._redirections:
            if port == old_port and (is_own if is_bind else old_ip == (LOOPBACK if ip == "0.0.0.0" else ip)):
                return address[:2] + new_port.to_bytes(2) + before_ip + socket.inet_aton(new_ip)
        return None


def _as_v4(ip: bytes) -> str:
    if ip.startswith(_MAPPED):
        return socket.inet_ntoa(ip.removeprefix(_MAPPED))
    return LOOPBACK if ip in (_V6_LOOPBACK, bytes(16)) else ""


@cache
def can_trap() -> bool:
    """Return whether this system lets seccomp redirect a program's calls of bind and connect."""
    release = list(map(int, re.findall(r"\d+", platform.release())))
    if platform.system() != "Linux" or platform.machine() not in trapped.SYSTEM_CALLS or release < _OLDEST_LINUX:
        return False
    with contextlib.closing(SocketTrap([Redirection((LOOPBACK, 1), (LOOPBACK, 0), is_own=True)])) as trap:
        argv = [*trap.launcher, sys.executable, "-I", "-S", "-c", _SELF_TEST]
        return subprocess.run(argv, pass_fds=[trap.descriptor], capture_output=True).returncode == 0
