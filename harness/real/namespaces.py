"""A world of our own, without root: users, mounts, processes and networks that end with the process.

`enter` forks. The child goes on as process 1 of new namespaces; the kernel kills every process there when it ends,
and takes the network interfaces and the files with it. The caller's own process stays outside, passes signals on, and
ends as the child does; if it is killed itself, the child dies at once. Only an empty folder can then be left, which the
next `enter` removes.
"""

import contextlib
import os
import shutil
import signal
import sys
import tempfile
from collections.abc import Sequence
from pathlib import Path
from typing import Any, NoReturn

from fencepost.harness.real import linux
from fencepost.harness.real.interruption import ending_signals

_PREFIX = "fencepost-real-"


def why_not() -> str | None:
    """Why no such world can be had here, in one line, or None. Nothing is left of the trial."""
    if sys.platform != "linux":
        return f"{sys.platform} has no namespaces"
    trial = os.fork()
    if trial == 0:
        try:
            _separate()
            inside = os.fork()
            if inside == 0:
                _settle()
                os._exit(0)
            os._exit(os.waitstatus_to_exitcode(os.waitpid(inside, 0)[1]))
        except OSError as error:
            os._exit(error.errno or 1)
    code = os.waitstatus_to_exitcode(os.waitpid(trial, 0)[1])
    return None if code == 0 else f"the system does not permit namespaces ({os.strerror(abs(code))})"


def enter() -> Path:
    """Go on in namespaces of our own; gives the folder for files, which is in memory and ends with them.

    To be called once, before there are threads. In the caller's own process it does not return.
    Raises OSError where that is not permitted (see `why_not`).
    """
    sweep()
    folder, _lock = make_folder()
    signals = ending_signals()
    sys.stdout.flush()
    sys.stderr.flush()
    _separate()
    # One that comes before both have their handlers waits.
    signal.pthread_sigmask(signal.SIG_BLOCK, signals)
    child = os.fork()
    if child:
        _stand_by(child, folder, signals)
    linux.die_with_parent(signal.SIGKILL)
    os.setsid()
    _settle()
    linux.mount("tmpfs", str(folder))
    for number in signals:
        signal.signal(number, signal.default_int_handler)
    signal.pthread_sigmask(signal.SIG_UNBLOCK, signals)
    return folder


def _separate() -> None:
    """The calling process becomes root of a namespace of users, and its next child process 1."""
    user, group = os.getuid(), os.getgid()
    try:
        linux.unshare(linux.NEW_USERS | linux.NEW_PROCESSES)
    except OSError:
        if user != 0:
            raise
        linux.unshare(linux.NEW_PROCESSES)  # a real root needs no other users
        return
    Path("/proc/self/setgroups").write_text("deny", encoding="ascii")
    Path("/proc/self/uid_map").write_text(f"0 {user} 1", encoding="ascii")
    Path("/proc/self/gid_map").write_text(f"0 {group} 1", encoding="ascii")


def _settle() -> None:
    """The calling process gets mounts and a network of its own; /proc shows the new processes only."""
    linux.unshare(linux.NEW_MOUNTS | linux.NEW_NETWORK)
    linux.mount(None, "/", linux.RECURSIVE | linux.PRIVATE)
    linux.mount("proc", "/proc")


def _stand_by(child: int, folder: Path, signals: Sequence[signal.Signals]) -> NoReturn:
    """Pass signals on, wait, clean up, and end as the child did."""
    def pass_on(_number: int, _frame: Any) -> None:
        with contextlib.suppress(ProcessLookupError):
            os.kill(child, signal.SIGINT)

    for number in signals:
        signal.signal(number, pass_on)
    signal.pthread_sigmask(signal.SIG_UNBLOCK, signals)
    code = os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])
    with contextlib.suppress(OSError):
        folder.rmdir()
    os._exit(code if code >= 0 else 128 - code)


# --- folders ----------------------------------------------------------------------------------------------------------


def make_folder() -> tuple[Path, int]:
    """A new folder among the system's temporary ones, and the lock that tells `sweep` that its owner lives: a file
    descriptor to be kept open."""
    import fcntl

    while True:
        folder = Path(tempfile.mkdtemp(prefix=_PREFIX))
        with contextlib.suppress(OSError):
            lock = os.open(folder, os.O_RDONLY)
            fcntl.flock(lock, fcntl.LOCK_EX)
            if folder.exists():
                return folder, lock
            os.close(lock)  # another process took it for a dead one's, between the two lines


def sweep() -> None:
    """Remove the folders of those who were killed."""
    import fcntl

    for folder in Path(tempfile.gettempdir()).glob(f"{_PREFIX}*"):
        with contextlib.suppress(OSError):
            lock = os.open(folder, os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW)
            try:
                fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
                shutil.rmtree(folder)
            finally:
                os.close(lock)
