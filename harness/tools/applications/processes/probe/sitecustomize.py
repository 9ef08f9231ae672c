"""Lets a Python program say where it waits. Python imports this module before it runs the program.

On SIGURG, which is otherwise ignored, it writes the stacks of its threads and tasks to stderr in the format of
`faulthandler`. The program may have any Python 3.6 or newer, so annotations are quoted.

In the run without faults it also notes which files the program reads, so that `--resume` notices an edit.
"""

import contextlib
import faulthandler
import gc
import importlib.util
import os
import signal
import sys
import time
import traceback
from typing import Any

_STDERR = 2
#: The environment variable that names the list of those files.
READ_FILES = "FENCEPOST_READ_FILES"
#: The one for the files that it writes, which runs at once would share.
WRITTEN_FILES = "FENCEPOST_WRITTEN_FILES"
#: The one that names the list of the places from which the program has called its clients.
CALL_SITES = "FENCEPOST_CALL_SITES"


def task_stacks() -> str:
    """Return the stacks of the tasks that wait, and of those that an exception has ended."""
    # Other threads can outlive the main one. Python keeps the exception that has ended it.
    asyncio, text = sys.modules.get("asyncio"), _dead(sys.last_value) if getattr(sys, "last_value", None) else ""
    if asyncio is None:
        return text
    for task in [candidate for candidate in gc.get_objects() if issubclass(type(candidate), asyncio.Task)]:
        error = task._exception  # `exception()` would keep asyncio from logging it
        if error is not None:
            text += _dead(error)
        elif not task.done():
            text += _stack("Task", _awaited(task._coro))
    return text


def thread_stacks() -> str:
    """Return the stacks of the threads."""
    return "".join(_stack("Thread", list(traceback.walk_stack(frame))) for frame in sys._current_frames().values())


def _dead(error: Any) -> str:
    title = " ".join(f"Dead task {type(error).__name__}: {error}".split()).rstrip(":")
    return _stack(title, list(traceback.walk_tb(error.__traceback__))[::-1])


def _awaited(coroutine: Any) -> "list[tuple[Any, int]]":
    frames = []
    while getattr(coroutine, "cr_frame", None) is not None:
        frames.append((coroutine.cr_frame, coroutine.cr_frame.f_lineno))
        coroutine = coroutine.cr_await
    return frames[::-1]


def _stack(title: str, frames: "list[tuple[Any, int]]") -> str:
    lines = [f'  File "{frame.f_code.co_filename}", line {line} in {frame.f_code.co_name}\n' for frame, line in frames]
    return f"{title} (most recent call first):\n{''.join(lines)}"


def note_reads() -> None:
    """From now on, list each module and each file that is read, if Fencepost asks for that. It needs Python 3.8."""
    _note_files(READ_FILES, _read_in)


def _read_in(event: str, arguments: Any) -> Any:
    if event == "exec":
        return getattr(arguments[0], "co_filename", None)
    return arguments[0] if event == "open" and _written_in(event, arguments) is None else None


def _written_in(event: str, arguments: Any) -> Any:
    if event == "sqlite3.connect" or (event == "open" and (arguments[2] or 0) & (os.O_WRONLY | os.O_RDWR)):
        return arguments[0]
    return arguments[1] if event == "os.rename" else None


def _note_files(variable: str, file_in: Any) -> None:
    if not (hasattr(sys, "addaudithook") and os.access(os.environ.get(variable, ""), os.W_OK)):
        return
    listing, listed = os.open(os.environ[variable], os.O_WRONLY | os.O_APPEND), set()
    status, standard = os.fstat(listing), os.path.dirname(os.__file__)

    def note(event: str, arguments: Any) -> None:
        name = file_in(event, arguments)
        if name is None:
            return
        if not isinstance(name, (str, os.PathLike)) or str(name) in listed:
            return
        listed.add(str(name))
        with contextlib.suppress(OSError, ValueError):
            path = os.path.abspath(name)
            is_own = not path.startswith(("/proc/", "/sys/", "/dev/", standard)) or "-packages/" in path
            # The program may have closed the list, and opened a file of its own under that number.
            if is_own and not path.endswith(".pyc") and os.path.samestat(os.fstat(listing), status):
                os.write(listing, os.fsencode(path) + b"\0")

    sys.addaudithook(note)


def _note_call_sites() -> None:
    path, instance = os.environ.get(CALL_SITES, ""), os.environ.get("FENCEPOST_INSTANCE")

    def report(*fields: str) -> None:
        # It is opened each time, because the program may close all its files.
        with contextlib.suppress(OSError, ValueError), open(path, "a", encoding="utf-8") as file:
            file.write("\t".join((str(time.time_ns() // 1000), str(instance), *fields)) + "\n")

    if hasattr(sys, "addaudithook") and os.access(path, os.W_OK):  # Python 3.8
        module = importlib.import_module("call_sites")
        del sys.modules[module.__name__]
        module.CallSites(
            report, any(name.startswith("FENCEPOST_DEPENDENCY_") for name in os.environ), sees_threads=True
        )


def _install() -> None:
    _note_call_sites()
    note_reads()
    _note_files(WRITTEN_FILES, _written_in)
    here = os.path.dirname(__file__)
    sys.path[:] = [folder for folder in sys.path if folder != here]
    signal.signal(signal.SIGURG, lambda *_: os.write(_STDERR, task_stacks().encode(errors="replace")))
    # This part also works while the main thread is in native code.
    faulthandler.register(signal.SIGURG, _STDERR, chain=True)
    this = sys.modules.pop(__name__)
    if importlib.util.find_spec(__name__) is not None:  # the one that this module hides
        importlib.import_module(__name__)
    sys.modules.setdefault(__name__, this)


if __name__ == "sitecustomize":
    _install()
