"""Private user, mount, process and network namespaces that need no root and end with the process.

`enter` forks. The child continues as process 1 of the new namespaces. When it exits, the kernel kills every process
there and removes the network interfaces and files. The parent stays outside, forwards signals, and exits as the child
does. If the parent is killed, the child dies at once. Only an empty folder then remains, and the next `enter` removes
it.
"""

import contextlib
import os
import secrets
import shutil
import signal
import sys
import tempfile
import zlib
from collections.abc import Sequence
from pathlib import Path
from typing import Any, NoReturn

from fencepost.harness.runtime import linux
from fencepost.harness.runtime.signals import ending_signals

_PREFIX = "fencepost-real-"


def why_not() -> str | None:
    """Return why namespaces cannot be created here, in one line, or None. The probe leaves nothing behind."""
    if sys.platform != "linux":
        return f"{sys.platform} has no namespaces"
    probe = os.fork()
    if probe == 0:
        try:
            _separate()
            inside = os.fork()
            if inside == 0:
                _isolate()
                os._exit(0)
            os._exit(os.waitstatus_to_exitcode(os.waitpid(inside, 0)[1]))
        except OSError as error:
            os._exit(error.errno or 1)
    code = os.waitstatus_to_exitcode(os.waitpid(probe, 0)[1])
    return None if code == 0 else f"the system does not permit namespaces ({os.strerror(abs(code))})"


def enter() -> Path:
    """Continue in new namespaces. Return a folder for files, which is in memory and ends with them.

    Call it once, before any thread is started. It returns only in the child process.
    Raises OSError if namespaces are not permitted (see `why_not`).
    """
    sweep()
    folder, lock = make_folder()
    signals = ending_signals()
    sys.stdout.flush()
    sys.stderr.flush()
    _separate()
    # Block the signals until both processes have installed their handlers.
    signal.pthread_sigmask(signal.SIG_BLOCK, signals)
    child = os.fork()
    if child:
        _supervise(child, folder, signals)
    linux.die_with_parent(signal.SIGKILL)
    os.close(lock)  # or a sweep right after the parent's death would find it held
    os.setsid()
    _isolate()
    linux.mount("tmpfs", str(folder))
    for number in signals:
        signal.signal(number, signal.default_int_handler)
    signal.pthread_sigmask(signal.SIG_UNBLOCK, signals)
    return folder


def _separate() -> None:
    """Make the calling process root of a new user namespace, and its next child process 1."""
    user, group = os.getuid(), os.getgid()
    try:
        os.unshare(os.CLONE_NEWUSER | os.CLONE_NEWPID)
    except OSError:
        if user != 0:
            raise
        os.unshare(os.CLONE_NEWPID)  # root needs no user namespace
        return
    Path("/proc/self/setgroups").write_text("deny", encoding="ascii")
    Path("/proc/self/uid_map").write_text(f"0 {user} 1", encoding="ascii")
    Path("/proc/self/gid_map").write_text(f"0 {group} 1", encoding="ascii")


def _isolate() -> None:
    """Give the calling process its own mounts and network, and a /proc that shows only the new processes."""
    os.unshare(os.CLONE_NEWNS | os.CLONE_NEWNET)
    linux.mount(None, "/", linux.RECURSIVE | linux.PRIVATE)
    linux.mount("proc", "/proc")


def _supervise(child: int, folder: Path, signals: Sequence[signal.Signals]) -> NoReturn:
    """Forward signals to the child, wait for it, remove the folder, and exit with its code."""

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
    """Create a temporary folder. Return it with a lock: a file descriptor that keeps `sweep` away while it is open."""
    import fcntl

    while True:
        folder = Path(tempfile.gettempdir(), _with_checksum(_PREFIX + secrets.token_hex(6)))
        folder.mkdir(0o700)
        with contextlib.suppress(OSError):
            lock = os.open(folder, os.O_RDONLY)
            fcntl.flock(lock, fcntl.LOCK_EX)
            if folder.exists():
                return folder, lock
            os.close(lock)  # another process swept the folder before it was locked


def _with_checksum(name: str) -> str:
    """Return a name that no user gives a folder by chance."""
    return f"{name}-{zlib.crc32(os.fsencode(name)):08x}"


def sweep() -> None:
    """Remove the folders of killed runs. A folder of the user with a similar name stays."""
    import fcntl

    for folder in Path(tempfile.gettempdir()).glob(f"{_PREFIX}*"):
        if folder.name != _with_checksum(folder.name.rpartition("-")[0]):
            continue
        with contextlib.suppress(OSError):
            lock = os.open(folder, os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW)
            try:
                fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
                shutil.rmtree(folder)
            finally:
                os.close(lock)
