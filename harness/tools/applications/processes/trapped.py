"""A launcher that installs a seccomp filter for bind and connect, and then executes a program. See `socket_trap`.

Its arguments are the descriptor of a Unix socket, and the command. It needs only the standard library.
"""

import ctypes
import os
import signal
import socket
import struct
import sys
from typing import NamedTuple


class SystemCalls(NamedTuple):
    """Linux's system call numbers on one CPU architecture."""

    architecture: int
    seccomp: int
    bind: int
    connect: int


SYSTEM_CALLS = {"x86_64": SystemCalls(0xC000003E, 317, 49, 42), "aarch64": SystemCalls(0xC00000B7, 277, 200, 203)}
_LOAD, _JUMP_IF_EQUAL, _RETURN = 0x20, 0x15, 0x06
_ALLOW, _NOTIFY = 0x7FFF0000, 0x7FC00000
_SET_NO_NEW_PRIVS, _SET_MODE_FILTER, _NEW_LISTENER = 38, 1, 8


def _install_filter(calls: SystemCalls) -> int:
    """Install a seccomp filter for bind and connect, and return its notification descriptor. Raises OSError."""
    # An operation, how many instructions it skips if true and if false, and its operand.
    program = [
        (_LOAD, 0, 0, 4),  # the architecture
        (_JUMP_IF_EQUAL, 0, 3, calls.architecture),
        (_LOAD, 0, 0, 0),  # the call's number
        (_JUMP_IF_EQUAL, 2, 0, calls.bind),
        (_JUMP_IF_EQUAL, 1, 0, calls.connect),
        (_RETURN, 0, 0, _ALLOW),
        (_RETURN, 0, 0, _NOTIFY),
    ]
    code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *instruction) for instruction in program))
    libc, whole = ctypes.CDLL(None, use_errno=True), struct.pack("HP", len(program), ctypes.addressof(code))
    libc.prctl(*map(ctypes.c_long, (_SET_NO_NEW_PRIVS, 1, 0, 0, 0)))
    if (listener := libc.syscall(*map(ctypes.c_long, (calls.seccomp, _SET_MODE_FILTER, _NEW_LISTENER)), whole)) < 0:
        raise OSError(ctypes.get_errno(), "the system refuses seccomp, which --init and `hosts` for Go need")
    return int(listener)


def _become(descriptor: str, *argv: str) -> None:
    try:
        with socket.socket(fileno=int(descriptor)) as parent:
            socket.send_fds(parent, [b"."], [_install_filter(SYSTEM_CALLS[os.uname().machine])])
        for ignored_by_python in signal.SIGPIPE, signal.SIGXFSZ:
            signal.signal(ignored_by_python, signal.SIG_DFL)
        os.execvp(argv[0], argv)
    except OSError as error:
        sys.exit(f"{argv[0]}: the command cannot be started: {error.strerror}")


if __name__ == "__main__":
    _become(*sys.argv[1:])
