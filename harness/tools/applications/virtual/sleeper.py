"""Background work of the host in virtual time, such as `--feed`. It has a thread, and runs only when it is resumed.

The host is the process that simulates the cluster. Its main thread and this one take turns, so the work can wait in
plain blocking code, and the run still repeats exactly.
"""

import threading
from collections.abc import Callable
from contextlib import suppress
from queue import Empty, SimpleQueue

#: `join` gives the work this long to end.
_JOIN_S = 3_600


class Sleeper:
    """A background thread that takes turns with the simulation. The main loop calls `resume` whenever it `is_due`.

    sleep: runs the simulation for so many seconds, or until a condition holds.
    end_us: the virtual time at which its current wait ends.
    """

    def __init__(
        self, work: Callable[[], None], now_us: int, sleep: Callable[[float, Callable[[], bool]], None]
    ) -> None:
        self.end_us = now_us
        self._sleep = sleep
        self._until: Callable[[], bool] = bool  # `bool()` is False
        self._has_ended = False
        self._error: BaseException | None = None
        # Unlike a semaphore, a SimpleQueue stays intact if a signal handler raises in the middle of a call.
        self._its_turn, self._our_turn = SimpleQueue[None](), SimpleQueue[None]()
        self._thread = threading.Thread(target=self._run, args=(work,), name="fencepost background", daemon=True)
        self._thread.start()

    def is_caller(self) -> bool:
        """Return whether the caller is this background thread."""
        return threading.current_thread() is self._thread

    def is_alive(self) -> bool:
        return not self._has_ended

    def join(self) -> None:
        self._sleep(_JOIN_S, lambda: self._has_ended)

    def is_due(self, now_us: int) -> bool:
        """Return whether the background thread's wait is over."""
        return not self._has_ended and (self.end_us <= now_us or self._until())

    def resume(self) -> None:
        """Let the background thread run until it waits again. Raises what that thread raises."""
        try:
            self._its_turn.put(None)
            self._our_turn.get()
        except KeyboardInterrupt, SystemExit:
            with suppress(Empty):  # The cleanup runs the simulation too, so the work should end its turn first.
                self._our_turn.get(timeout=1)
            raise
        if self._has_ended:
            self._thread.join()
        if self._error is not None:
            raise self._error

    def wait(self, end_us: int, until: Callable[[], bool]) -> None:
        """Block the background thread until this virtual time, or until the condition holds."""
        self.end_us, self._until = end_us, until
        self._our_turn.put(None)
        self._its_turn.get()

    def _run(self, work: Callable[[], None]) -> None:
        self._its_turn.get()
        try:
            work()
        except BaseException as error:
            self._error = error
        self._has_ended = True
        self._our_turn.put(None)
