"""Keeps native code, such as libpq or gRPC, from opening real connections in an application that runs in virtual time.

Such a connection would escape the simulation, and Python's own hooks do not see it. So on Linux a seccomp filter makes
the kernel answer `connect` with SIGSYS. That ends the process, and Fencepost reports where it happened.
"""

import ctypes
import os
import signal
import struct
import sys

#: The options of prctl(2), and SECCOMP_MODE_FILTER.
_SET_PARENT_DEATH_SIGNAL, _SET_SECCOMP, _SET_NO_NEW_PRIVILEGES, _FILTER_MODE = 1, 22, 38, 2
#: By machine: its AUDIT_ARCH, and the number of the system call `connect`.
_MACHINES = {"x86_64": (0xC000003E, 42), "aarch64": (0xC00000B7, 203)}
#: The opcodes of classic BPF, the filter's two results, and the offsets of two fields of struct seccomp_data.
_LOAD, _JUMP_IF_EQUAL, _RETURN = 0x20, 0x15, 0x06
_TRAP, _ALLOW = 0x0003_0000, 0x7FFF_0000
_NUMBER_OFFSET, _MACHINE_OFFSET = 0, 4


def confine() -> None:
    """Forbid `connect` (see seccomp(2)), and die with the parent. Where that is not possible, nothing happens."""
    if sys.platform != "linux" or os.uname().machine not in _MACHINES:
        return
    libc = ctypes.CDLL(None)
    machine, connect = _MACHINES[os.uname().machine]
    # Otherwise glibc connects to its caching daemon to look up a user.
    if hasattr(libc, "__nss_configure_lookup"):
        for database in (b"passwd", b"group"):
            libc["__nss_configure_lookup"](database, b"files")
    # Trap if both the architecture and the system call match. Each instruction is (opcode, how many to skip if equal,
    # how many if not, operand).
    instructions = [
        (_LOAD, 0, 0, _MACHINE_OFFSET),
        (_JUMP_IF_EQUAL, 0, 3, machine),
        (_LOAD, 0, 0, _NUMBER_OFFSET),
        (_JUMP_IF_EQUAL, 0, 1, connect),
        (_RETURN, 0, 0, _TRAP),
        (_RETURN, 0, 0, _ALLOW),
    ]
    code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *instruction) for instruction in instructions))
    program = ctypes.create_string_buffer(struct.pack("HP", len(instructions), ctypes.addressof(code)))
    libc.prctl.argtypes = [ctypes.c_int, *[ctypes.c_ulong] * 4]
    libc.prctl(_SET_PARENT_DEATH_SIGNAL, signal.SIGKILL, 0, 0, 0)
    libc.prctl(_SET_NO_NEW_PRIVILEGES, 1, 0, 0, 0)
    libc.prctl(_SET_SECCOMP, _FILTER_MODE, ctypes.addressof(program), 0, 0)
