"""Runs a task in a forked process. The task can then change a cluster without affecting the original.

`CAN_FORK` is False on platforms without `fork`. There the caller must build the cluster again for each task.
"""

import os
import pickle
import signal
import sys
from collections.abc import Callable
from types import FrameType
from typing import Any

from fencepost.histories.errors import FencepostError

CAN_FORK = hasattr(os, "fork")


def run_in_fork(task: Callable[..., Any], *args: Any) -> Any:
    """Return the task's result, which must be picklable. Raises FencepostError if the task does or the child dies."""
    reading, writing = os.pipe()
    child = os.fork()
    if child == 0:
        os.close(reading)
        _answer(writing, task, args)
    os.close(writing)
    before = signal.signal(signal.SIGTERM, _end)
    try:
        with os.fdopen(reading, "rb") as stream:
            answer = stream.read()
        code = os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])
    except BaseException:
        os.kill(child, signal.SIGKILL)
        os.waitpid(child, 0)
        raise
    finally:
        signal.signal(signal.SIGTERM, before)
    if code != 0:
        raise FencepostError(f"a measuring process exited with {code}; it may have run out of memory")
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
    finally:
        if code:
            sys.excepthook(*sys.exc_info())
        os._exit(code)


def _end(number: int, frame: FrameType | None) -> None:
    """Exit through an exception on SIGTERM, so that the child is killed too."""
    sys.exit(128 + number)
