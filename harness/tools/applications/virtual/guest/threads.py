"""Replaces the threads and locks of an application's process in virtual time, so that their order depends on the seed.

Threads stay real, but the `scheduler` lets only one run at a time. It knows each as a `Runner`, which waits for its
turn on a real lock, its *baton*. A thread runs until it waits in `scheduler.block`, and no virtual time passes
meanwhile. Waiting on any other real lock would stop the whole process, so `Lock` takes the place of Python's.
Conditions, events, queues and executors are built on that.

`rebind` replaces an object in all imported modules, and `redirect` replaces a built-in function in place.
"""

import _thread
import concurrent.futures.thread
import fcntl
import queue
import threading
from collections.abc import Callable
from typing import Any

from .patching import original, rebind, redirect, set_attribute
from .scheduler import Runner, scheduler

#: The time between two attempts to lock a file.
_FILE_LOCK_S = 0.005


class Lock:
    """A `threading.Lock` that waits in virtual time. The thread that has waited longest gets it."""

    def __init__(self) -> None:
        self._at_fork_reinit()

    def _at_fork_reinit(self) -> None:
        self._is_locked = False
        self._waiting: list[Runner] = []

    def acquire(self, blocking: bool = True, timeout: float = -1) -> bool:
        if not self._is_locked:
            self._is_locked = True
            return True
        if not blocking:
            return False
        me, end_us = scheduler.current, scheduler.deadline_us(None if timeout < 0 else timeout)
        self._waiting.append(me)
        try:
            while me in self._waiting and (end_us is None or scheduler.now_us < end_us):
                scheduler.block(end_us)
        except BaseException:  # from a signal's handler
            if me in self._waiting:
                self._waiting.remove(me)
            else:
                self.release()
            raise
        if me in self._waiting:
            self._waiting.remove(me)
            return False
        return True

    def release(self) -> None:
        if not self._is_locked:
            raise RuntimeError("release unlocked lock")
        if self._waiting:
            scheduler.wake(self._waiting.pop(0))
        else:
            self._is_locked = False

    def locked(self) -> bool:
        return self._is_locked

    __enter__ = acquire

    def __exit__(self, *_: object) -> None:
        self.release()


class _Life:
    """The scheduler's side of a started thread."""

    def __init__(self) -> None:
        self.runner = Runner()
        self.ended = threading.Event()


def install() -> None:
    """Replace the locks and threads of this process."""
    private: Any = threading
    rebind({threading.Lock: Lock, _thread.allocate_lock: Lock, queue.SimpleQueue: vars(queue)["_PySimpleQueue"]})
    private._CRLock = None  # `RLock` then uses its version in Python, which is built on `Lock`
    # It is held while a worker starts.
    set_attribute(concurrent.futures.thread, "_global_shutdown_lock", Lock())
    _install_threads()
    _install_shutdown()
    for lock_file in (fcntl.flock, fcntl.lockf):
        redirect(lock_file, _patient(original(lock_file)))


def _life_of(thread: threading.Thread) -> _Life | None:
    return vars(thread).get("_fencepost_life")


def _install_threads() -> None:
    thread_type: Any = threading.Thread
    real_start, real_bootstrap = thread_type.start, thread_type._bootstrap
    real_join, real_is_alive = thread_type.join, thread_type.is_alive

    def start(thread: threading.Thread) -> None:
        if _life_of(thread) is None:
            life = vars(thread)["_fencepost_life"] = _Life()
            scheduler.runners.append(life.runner)
        real_start(thread)

    def bootstrap(thread: threading.Thread) -> None:
        life = vars(thread)["_fencepost_life"]
        life.runner.baton.acquire()
        life.runner.ident = _thread.get_ident()
        try:
            real_bootstrap(thread)
        finally:
            life.ended.set()
            scheduler.leave()

    def join(thread: threading.Thread, timeout: float | None = None) -> None:
        life = _life_of(thread)
        if life is None or life.runner is scheduler.current:
            real_join(thread, timeout)
        elif life.ended.wait(timeout):
            real_join(thread)

    def is_alive(thread: threading.Thread) -> bool:
        life = _life_of(thread)
        return bool(real_is_alive(thread)) if life is None else not life.ended.is_set()

    thread_type.start, thread_type._bootstrap = start, bootstrap
    thread_type.join, thread_type.is_alive = join, is_alive


def _install_shutdown() -> None:
    """Make Python's exit wait in virtual time for the threads that are not daemons."""
    private: Any = threading
    real_shutdown = private._shutdown

    def shutdown() -> None:
        while private._threading_atexits:
            private._threading_atexits.pop()()
        while waited := [thread for thread in threading.enumerate() if _life_of(thread) and not thread.daemon]:
            waited[0].join()
        real_shutdown()

    private._shutdown = shutdown


def _patient(lock_file: Callable[..., Any]) -> Callable[..., Any]:
    """Wrap a call that locks a file, so that it waits in virtual time. Otherwise the holder could never release it."""

    def locking(file: Any, operation: int, *arguments: Any) -> Any:
        while not operation & (fcntl.LOCK_NB | fcntl.LOCK_UN):
            try:
                return lock_file(file, operation | fcntl.LOCK_NB, *arguments)
            except (BlockingIOError, PermissionError):
                scheduler.sleep(_FILE_LOCK_S)
        return lock_file(file, operation, *arguments)

    return locking
