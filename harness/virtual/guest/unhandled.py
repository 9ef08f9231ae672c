"""Notices an exception of the user's code that ends a task, a callback or a thread, and that nobody gets.

Python only logs it, and for a task not before that is collected, which a signal prevents.
"""

import asyncio
import gc
import signal
import threading
import traceback
from collections.abc import Callable
from typing import Any

from . import channel, frames
from .loop import VirtualLoop
from .patching import set_attribute
from .scheduler import scheduler

#: Each gets every such exception.
on_error: list[Callable[[BaseException], None]] = []
#: Each is called before a signal asks the process to end. If it does not, a kill follows without warning.
on_termination: list[Callable[[], None]] = []


def install() -> None:
    """Begin to watch. An exception handler of the user's own counts as getting the exception."""
    log, close = VirtualLoop.default_exception_handler, VirtualLoop.close
    log_thread, deliver = threading.excepthook, scheduler.handlers[channel.SIGNAL]

    def note_and_log(loop: VirtualLoop, context: dict[str, Any]) -> None:
        _note(context.get("exception"))
        log(loop, context)

    def note_and_log_thread(arguments: threading.ExceptHookArgs) -> None:
        _note(arguments.exc_value)
        log_thread(arguments)

    def look_and_close(loop: VirtualLoop) -> None:
        _look_at_futures()
        close(loop)

    def look_and_deliver(number: int) -> None:
        if signal.getsignal(number) == signal.SIG_DFL:
            _look_at_futures()
        for listener in on_termination:
            listener()
        deliver(number)

    set_attribute(VirtualLoop, "default_exception_handler", note_and_log)
    set_attribute(VirtualLoop, "close", look_and_close)
    threading.excepthook, scheduler.handlers[channel.SIGNAL] = note_and_log_thread, look_and_deliver


def _look_at_futures() -> None:
    """Only the objects of this run are listed, because the older ones are frozen."""
    for one in gc.get_objects():
        if issubclass(type(one), asyncio.Future) and one._log_traceback:
            _note(one._exception)  # `exception()` would keep asyncio from logging it


def _note(error: BaseException | None) -> None:
    """Clients leave the errors of their own futures unread, and those have not passed through the user's code."""
    if error is None or isinstance(error, SystemExit | KeyboardInterrupt | asyncio.CancelledError):
        return
    stack = [(frame.f_code.co_filename, line) for frame, line in traceback.walk_tb(error.__traceback__)]
    if where := frames.place(stack[::-1]):
        scheduler.tell(channel.UNHANDLED, type(error).__name__ + where)
        for listener in on_error:
            listener(error)
