"""Runs a task in a forked process. The task can then change a cluster without affecting the original.

`CAN_FORK` is False on platforms without `fork`. There the caller must build the cluster again for each task.
"""

import os
import pickle
import signal
import sys
import threading
from collections.abc import Callable
from types import FrameType
from typing import Any

from fencepost.histories.errors import FencepostError

CAN_FORK = hasattr(os, "fork")


class ForkError(FencepostError):
    """A forked process could not start, or has died."""


def run_in_fork(task: Callable[..., Any], *args: Any) -> Any:
    """Return the task's result, which must be picklable. Raises ForkError, or the task's FencepostError."""
    reading, writing = os.pipe()
    try:
        child = os.fork()
    except OSError as refusal:
        os.close(reading)
        os.close(writing)
        raise ForkError(f"no process could be forked: {refusal.strerror}") from None
    if child == 0:
        os.close(reading)
        _answer(writing, task, args)
    os.close(writing)
    # Only the main thread can set a handler, and a Dask worker runs its tasks in others.
    is_main = threading.current_thread() is threading.main_thread()
    before = signal.signal(signal.SIGTERM, _end) if is_main else None
    try:
        with os.fdopen(reading, "rb") as stream:
            answer = stream.read()
        code = os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])
    except BaseException:
        os.kill(child, signal.SIGKILL)
        os.waitpid(child, 0)
        raise
    finally:
        if is_main:
            signal.signal(signal.SIGTERM, before)
    if code != 0:
        raise ForkError(f"a forked process exited with {code}; it may have run out of memory")
    value, error = pickle.loads(answer)
    if error is not None:
        raise error
    return value


def _answer(writing: int, task: Callable[..., Any], args: tuple[Any, ...]) -> None:
    """The main function of the child process. It never returns."""
    code = 1
    try:
        try:
            answer: tuple[Any, FencepostError | None] = (task(*args), None)
        except FencepostError as error:
            answer = (None, error)
        with os.fdopen(writing, "wb") as stream:
            stream.write(pickle.dumps(answer))
        code = 0
    except BrokenPipeError:
        code = 0  # The parent has ended, so nobody is left to tell.
    finally:
        if code:
            sys.excepthook(*sys.exc_info())
        os._exit(code)


def _end(number: int, frame: FrameType | None) -> None:
    """Exit through an exception on SIGTERM, so that the child is killed too."""
    sys.exit(128 + number)
