"""Notices an exception of the user's code that ends a task, a callback or a thread, and that nobody gets.

Python only logs it, and for a task not before that is collected, which a signal or a kill prevents.

This runs inside an application's process in virtual time. It wraps the hooks through which asyncio and `threading` log
such exceptions. Before the loop closes or the process dies, it also searches the heap for futures whose exception was
never retrieved. `scheduler.tell` reports each to Fencepost's process, and `scheduler.handlers` has a function for each
message from there: deliver a signal, die, or send the stacks.
"""

import asyncio
import gc
import runpy
import signal
import threading
import traceback
from collections.abc import Callable
from typing import Any

from . import channel, frames
from .loop import VirtualLoop
from .patching import set_attribute
from .scheduler import scheduler

#: The packages of the clients. A fault causes their errors, and an application may read them late on purpose.
_CLIENTS = ("aiokafka", "kafka")

#: Each gets every such exception, except for those of faults that a killed process might still have read.
on_error: list[Callable[[BaseException], None]] = []
#: Each is called before a signal asks the process to end. If it does not, a kill follows without warning.
on_termination: list[Callable[[], None]] = []


def install() -> None:
    """Install the hooks that report unhandled exceptions. One that reaches the user's own handler counts as handled."""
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

    def look_and_die() -> None:
        _look_at_futures(is_killed=True)
        signal.raise_signal(signal.SIGKILL)

    scheduler.handlers[channel.STACKS] = _tell_stacks
    scheduler.handlers[channel.CALL_SITE] = _tell_call_sites
    scheduler.handlers[channel.KILL] = look_and_die
    set_attribute(VirtualLoop, "default_exception_handler", note_and_log)
    set_attribute(VirtualLoop, "close", look_and_close)
    threading.excepthook, scheduler.handlers[channel.SIGNAL] = note_and_log_thread, look_and_deliver


def _tell_stacks(path: str) -> None:
    """Send the stacks of all tasks and threads, by the module at `path`. Tasks that have died are among them."""
    probe = runpy.run_path(path)
    scheduler.tell(channel.STACKS, probe["task_stacks"]() + probe["thread_stacks"]())


def _tell_call_sites(path: str) -> None:
    """From now on, send where the program calls its Kafka client, by the module at `path`."""
    runpy.run_path(path)["CallSites"](lambda *site: scheduler.tell(channel.CALL_SITE, *site), has_dependencies=False)


def _look_at_futures(is_killed: bool = False) -> None:
    """Note each exception that was never retrieved. `gc.freeze` has hidden the objects from before this run."""
    for candidate in gc.get_objects():
        if issubclass(type(candidate), asyncio.Future) and candidate._log_traceback:
            _note(candidate._exception, is_killed)  # `exception()` would keep asyncio from logging it


def _note(error: BaseException | None, is_killed: bool = False) -> None:
    """Report an exception if its traceback has a frame of the user's. Clients leave their own errors unread."""
    if error is None or isinstance(error, SystemExit | KeyboardInterrupt | asyncio.CancelledError):
        return
    stack = [(frame.f_code.co_filename, line) for frame, line in traceback.walk_tb(error.__traceback__)]
    if where := frames.place(stack[::-1]):
        scheduler.tell(channel.UNHANDLED, type(error).__name__ + where)
        if not is_killed or not _is_of_a_fault(error):
            for listener in on_error:
                listener(error)


def _is_of_a_fault(error: BaseException) -> bool:
    return isinstance(error, TimeoutError | ConnectionError) or type(error).__module__.partition(".")[0] in _CLIENTS
