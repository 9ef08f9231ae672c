"""Decides whether the clock may jump past what a process waits for.

In `process.task`, the library counts the kernel's timers, and the `questions`: unanswered requests to servers outside
the run.

A jump is safe only if every wait is understood. For a wait that is not booked, `thread.call()` reads the system call's
number and arguments from /proc.
"""

import os
import platform
from enum import Enum, auto
from functools import lru_cache

from fencepost.harness.tools.applications.skipping.page import NAME
from fencepost.harness.tools.applications.skipping.threads import ASLEEP, Thread, WatchedProcess, read_proc

MACHINES = ("x86_64", "aarch64")
#: A timer of the kernel may fire this late.
_TIMER_SLACK_NS = 50_000_000


class _Kind(Enum):
    """How to tell whether a blocked system call may end by a timeout in real time.

    NOTHING: it never has a timeout.
    FILE: the kind of file in its first argument decides.
    THIRD_ARGUMENT, FOURTH_ARGUMENT: this argument points to the timeout, and must be NULL.
    """

    NOTHING = auto()
    FILE = auto()
    THIRD_ARGUMENT = auto()
    FOURTH_ARGUMENT = auto()


#: The calls that can be understood without the library, with their numbers on each of `MACHINES`.
_CALLS: dict[_Kind, dict[str, tuple[int | None, int | None]]] = {
    _Kind.NOTHING: {"wait4": (61, 260), "waitid": (247, 95), "pause": (34, None), "rt_sigsuspend": (130, 133)},
    _Kind.THIRD_ARGUMENT: {"rt_sigtimedwait": (128, 137)},
    _Kind.FOURTH_ARGUMENT: {"futex": (202, 98)},
    _Kind.FILE: {
        "read": (0, 63),
        "write": (1, 64),
        "readv": (19, 65),
        "accept": (43, 202),
        "accept4": (288, 242),
        "recvfrom": (45, 207),
        "recvmsg": (47, 212),
    },
}
#: A call's number on this machine, as /proc prints it -> its kind.
_KINDS = {
    str(number).encode(): kind
    for kind, calls in _CALLS.items()
    for numbers in calls.values()
    for machine, number in zip(MACHINES, numbers, strict=True)
    if machine == platform.machine()
}
#: Files that do not become ready just because time passes.
_QUIET_FILES = ("pipe:", "anon_inode:[eventfd]", "anon_inode:[signalfd]", "anon_inode:inotify")


def why_real_time(process: WatchedProcess, now_ns: int) -> str | None:
    """Return why the clock must run at the real rate for a process, or None."""
    task = process.task
    if task.questions > 0 and _is_alive(process):
        server = f"port {task.asked_port}" if task.asked_port else "a Unix socket"
        return f"{process.name} waited for a server on {server}"
    if task.timers > 0 and now_ns - _TIMER_SLACK_NS < task.timers_end_ns and _is_alive(process):
        return f"{process.name} had set a timer of the kernel"
    # It has not run since its waits were last understood, so they are the same.
    if process.cpu_ns == process.understood_cpu_ns:
        return None
    unbooked = [thread for thread in process.threads.values() if not thread.is_booked]
    if len(unbooked) == len(process.threads) and _lacks_library(process):
        return f"{process.name} cannot use the clock (Go, a static program, or no LD_PRELOAD)"
    for thread in unbooked:
        if (call := unknown_call(thread, bool(task.has_socket_timeout))) is not None:
            return f"{process.name} waited in {call}"
    return None


def unknown_call(thread: Thread, has_socket_timeout: bool = False) -> str | None:
    """Return a description of the system call in which a thread sleeps, if real time may end it; else None."""
    call = thread.call()
    if _is_endless(call):
        return None
    number, *arguments = call.split() or [b""]
    if _KINDS.get(number) is _Kind.FILE:
        file = _file_name(thread.pid, int(arguments[0], 16))
        is_quiet = file.startswith(_QUIET_FILES) or (file.startswith("socket:") and not has_socket_timeout)
        # Fencepost's own standard input is written from outside the run.
        if is_quiet and file != _file_name(os.getpid(), 0):
            return None
    if number == b"running" or thread.state() != ASLEEP or thread.is_booked or thread.call() != call:
        return None  # it is paused, or has gone on meanwhile
    return f"system call {number.decode()}" if number else "a system call that /proc hides"


@lru_cache(maxsize=1024)
def _is_endless(call: bytes) -> bool:
    """Whether a system call's number and arguments alone show that it has no timeout."""
    number, *arguments = call.split() or [b""]
    match _KINDS.get(number):
        case _Kind.THIRD_ARGUMENT:
            return arguments[2] == b"0x0"
        case _Kind.FOURTH_ARGUMENT:
            return arguments[3] == b"0x0"
        case kind:
            return kind is _Kind.NOTHING


def _file_name(pid: int, file: int) -> str:
    try:
        return os.readlink(f"/proc/{pid}/fd/{file}")
    except OSError:
        return ""


def _is_alive(process: WatchedProcess) -> bool:
    """Whether the process is neither paused nor dead."""
    return any(thread.state() in b"RSD" for thread in process.threads.values())


def _lacks_library(process: WatchedProcess) -> bool:
    """Whether a process sleeps without the preloaded clock library. One that still runs may be about to load it."""
    is_asleep = any(thread.state() == ASLEEP for thread in process.threads.values())
    return is_asleep and f"memfd:{NAME}".encode() not in read_proc(f"{process.pid}/maps")
