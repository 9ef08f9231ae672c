"""The shared memory that holds the clock of `--skip-waits`. `native/clock.h` has the same constants and layout.

The library reads the time from this memory, and writes there until when each thread sleeps. It also notes what still
runs in real time: the kernel's timers, and *other servers*, such as a database that is not on the clock. A jump while
such a server prepares its response would cause a false timeout.
"""

import ctypes
import mmap
import os
from enum import IntEnum

#: The largest int64: no deadline.
NEVER = 2**63 - 1
#: Fencepost ends a thread's wait with this real-time signal, which no common runtime uses.
WAKE_SIGNAL = 57
#: The largest `pid_max` of Linux. Only the entries in use take memory.
_MOST_TASKS = 1 << 22
#: The environment variable with the page's path, and the page's name in the memory map of a process.
VARIABLE, NAME = "FENCEPOST_CLOCK", "fencepost-clock"
#: In place of `VARIABLE`, it gives a database only the time of day.
WALL_VARIABLE = "FENCEPOST_WALL_CLOCK"
_MFD_CLOEXEC = 1


class Port(IntEnum):
    """Who has a TCP port. That shows whether both ends of a connection are on the clock.

    OUTSIDE: the default. A server on this port runs in real time.
    OF_CLUSTER: Fencepost listens on it for the simulated Kafka cluster.
    OF_SERVER: a program on the clock listens on it, such as the application's own HTTP server; or the proxy of a
        database whose threads are watched.
    OF_CLIENT: from this port, a program on the clock has connected to one of those two.
    CALLED: like OUTSIDE, and a program has connected to it. Port 0 stands for Unix sockets.
    """

    OUTSIDE = 0
    OF_CLUSTER = 1
    OF_SERVER = 2
    OF_CLIENT = 3
    CALLED = 4


class ThreadEntry(ctypes.Structure):
    """The shared memory in which the clock library notes a thread's deadline, and the timers of its process.

    All fields but the first are stored under the process's id, which is also the id of its main thread.

    due_ns: the end of the thread's wait, or NEVER; 0 if it is in no wait of the library.
    timers_end_ns: when the last of its timers in the kernel expires.
    timers: how many of those were set and not cancelled.
    questions: on how many connections to other servers it has written, and not read since. Each counts as a
        request without a response yet, so the clock must not jump.
    asked_port: the port of the last such server; 0 for a Unix socket.
    has_socket_timeout: it has set SO_RCVTIMEO or SO_SNDTIMEO, which the kernel counts in real time.
    """

    _fields_ = (
        *((name, ctypes.c_int64) for name in ("due_ns", "timers_end_ns")),
        *((name, ctypes.c_int32) for name in ("timers", "questions", "asked_port", "has_socket_timeout")),
    )


class Page(ctypes.Structure):
    """The shared memory of the `--skip-waits` clock. Its time is the latest that the first three fields give.

    floor_ns: how far Fencepost has moved it.
    latest_ns: the latest time that a program has read. The clock must not go back behind it.
    lead_ns: while it runs at the real rate, how far it is ahead of the machine's clock; otherwise NEVER.
    epoch_ns: the wall clock minus the monotonic one.
    contact_ns: when a program last wrote to another server, or read from one. Later if more is likely to come.
    alone_until_ns, alone_tid: up to this time, this thread may move the clock itself, because all others sleep.
    ports: a `Port` for each port number.
    tasks: a `ThreadEntry` for each thread id.
    """

    _fields_ = (
        *((name, ctypes.c_int64) for name in ("floor_ns", "latest_ns", "lead_ns", "epoch_ns", "contact_ns")),
        *((name, ctypes.c_int64) for name in ("alone_until_ns", "alone_tid")),
        ("ports", ctypes.c_uint8 * (1 << 16)),
        ("tasks", ThreadEntry * _MOST_TASKS),
    )


def new_page() -> tuple[Page, int]:
    """Create the clock's shared memory, and return it with its file descriptor.

    The file has no name, so it ends with the last process that uses it.
    """
    # A Python that was built for an old glibc, as conda's is, has no os.memfd_create.
    file = ctypes.CDLL(None, use_errno=True).memfd_create(NAME.encode(), _MFD_CLOEXEC)
    if file < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    os.ftruncate(file, ctypes.sizeof(Page))
    return Page.from_buffer(mmap.mmap(file, 0)), file
