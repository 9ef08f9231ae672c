"""Makes the calls of a round overlap.

Python lets a thread run for 5 ms before it switches, so a short call would end before the next one begins, and no race
would be tested. So the calls of a round begin together, and each thread pauses between its first lines. The operating
system could cause the same switches.
"""

import asyncio
import sys
import threading
import time
from collections.abc import Callable
from concurrent.futures import Future
from random import Random
from types import FrameType, GeneratorType
from typing import Any

#: A call may pause before this many of its lines. More would slow down a long call.
_LINES = 200
#: The share of these lines before which it pauses, and the time that suffices to wake another thread.
_SHARE, _PAUSE_S = 0.5, 1e-5


class CommonStart:
    """Holds back each call of a round until all have begun.

    is_over: is set when the plan has ended.
    """

    def __init__(self, calls: int, is_over: threading.Event) -> None:
        self._lock, self._calls, self._is_over = threading.Lock(), calls, is_over
        self._arrived: set[int] = set()
        self._all_arrived: Future[None] = Future()
        self._all_arrived.set_running_or_notify_cancel()  # a cancelled task must not cancel the others

    def arrive(self, client: int) -> None:
        """Note that a client's call has begun. It may do so several times."""
        with self._lock:
            self._arrived.add(client)
            if len(self._arrived) == self._calls and not self._all_arrived.done():
                self._all_arrived.set_result(None)

    async def wait_in_loop(self, client: int) -> None:
        """Let a task wait for the other calls."""
        self.arrive(client)
        await asyncio.wrap_future(self._all_arrived)

    def run_switching(self, client: int, invoke: Callable[[], Any]) -> Any:
        """Return the result of a call, or the awaitable that it makes. Raises what it raises.

        The thread waits for the other calls at the system's first line, and pauses at later lines, unless a debugger or
        a coverage tool traces it.
        """
        if self._calls == 1 or sys.gettrace() is not None:
            return _result_of(invoke(), self._is_over)
        random, lines = Random(), 0

        def trace(frame: FrameType, event: str, _: Any) -> Any:
            nonlocal lines
            if event == "call":
                return None if frame.f_code in (_result_of.__code__, threading.Event.is_set.__code__) else trace
            if event == "line":
                lines += 1
                if lines == 1:
                    self.arrive(client)
                    self._all_arrived.result()
                if lines > _LINES:
                    sys.settrace(None)
                elif random.random() < _SHARE:
                    time.sleep(_PAUSE_S)
            return trace

        sys.settrace(trace)
        try:
            return _result_of(invoke(), self._is_over)
        finally:
            sys.settrace(None)


def _result_of(made: Any, is_over: threading.Event) -> Any:
    """Run a generator to its end and return its result. In a thread, its yields are not needed.

    One that still waits at the end of the plan is closed, or it would take the processor from all later tests.
    """
    if type(made) is not GeneratorType:
        return made
    while not is_over.is_set():
        try:
            made.send(None)
        except StopIteration as end:
            return end.value
    return made.close()
