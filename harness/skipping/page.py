"""The memory that Fencepost shares with the library. `native/clock.h` has the same constants and layout."""

import ctypes
import mmap
import os
from enum import IntEnum

NEVER = 2**63 - 1
#: A real-time signal that no common runtime uses.
WAKE_SIGNAL = 57
#: The largest `pid_max` of Linux. Only the entries in use take memory.
_MOST_TASKS = 1 << 22
#: The variable with the page's path, and the page's name in the memory map of a process.
VARIABLE, NAME = "FENCEPOST_CLOCK", "fencepost-clock"
_MFD_CLOEXEC = 1


class Port(IntEnum):
    """Who has a TCP port. The servers and clients are programs on the clock."""

    OUTSIDE = 0
    OF_CLUSTER = 1
    OF_SERVER = 2
    OF_CLIENT = 3


class Task(ctypes.Structure):
    """What the library notes under the id of a thread. All but the first field are about a whole process.

    due_ns: the end of the thread's wait, or NEVER; 0 if it is in no wait of the library.
    timers_end_ns: when the last of its timers in the kernel expires.
    timers: how many of those were set and not cancelled.
    questions: on how many connections to other servers it has written, and not read since.
    asked_port: the port of the last such server; 0 for a Unix socket.
    has_socket_timeout: it has set SO_RCVTIMEO or SO_SNDTIMEO.
    """

    _fields_ = (
        *((name, ctypes.c_int64) for name in ("due_ns", "timers_end_ns")),
        *((name, ctypes.c_int32) for name in ("timers", "questions", "asked_port", "has_socket_timeout")),
    )


class Page(ctypes.Structure):
    """The clock. Its monotonic time is the latest that the first three fields give.

    floor_ns: how far Fencepost has moved it.
    latest_ns: the last reading of a program.
    lead_ns: while it runs at the real rate, how far it is ahead of the machine's clock; otherwise NEVER.
    epoch_ns: the wall clock minus the monotonic one.
    contact_ns: when a program last wrote to another server, or read from one.
    alone_until_ns, alone_tid: up to this time, this thread may move the clock itself; see `native/alone.c`.
    ports: a `Port` for each number.
    tasks: a `Task` for each id.
    """

    _fields_ = (
        *((name, ctypes.c_int64) for name in ("floor_ns", "latest_ns", "lead_ns", "epoch_ns", "contact_ns")),
        *((name, ctypes.c_int64) for name in ("alone_until_ns", "alone_tid")),
        ("ports", ctypes.c_uint8 * (1 << 16)),
        ("tasks", Task * _MOST_TASKS),
    )


def new_page() -> tuple[Page, int]:
    """Return a page and its file descriptor. The file has no name, so it ends with the last process that uses it."""
    # A Python that was built for an old glibc, as conda's is, has no os.memfd_create.
    file = ctypes.CDLL(None, use_errno=True).memfd_create(NAME.encode(), _MFD_CLOEXEC)
    if file < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    os.ftruncate(file, ctypes.sizeof(Page))
    return Page.from_buffer(mmap.mmap(file, 0)), file
