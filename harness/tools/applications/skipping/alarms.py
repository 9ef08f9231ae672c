"""How Fencepost's own threads wait on a clock that jumps.

Python's timeouts count real time. So a thread registers its deadline as an alarm, and waits without a timeout. The
thread that moves the clock jumps no further than `next_ns`, and then calls `ring`. NEVER is later than any other time.
"""

import contextlib
import threading
from collections.abc import Callable, Iterator

from fencepost.harness.tools.applications.skipping.page import NEVER


class Alarms:
    """Calls that are due at times of a clock. Any thread may set one; the thread that moves the clock rings them."""

    def __init__(self, now_ns: Callable[[], int]) -> None:
        self._now_ns = now_ns
        self._due_ns: dict[Callable[[], None], int] = {}
        self._lock = threading.Lock()
        self.is_closed = False

    @contextlib.contextmanager
    def after(self, seconds: float, ring: Callable[[], None]) -> Iterator[None]:
        """Call `ring` if the block lasts this long, or if the clock is closed first."""
        try:
            with self._lock:
                self._due_ns[ring] = min(NEVER, self._now_ns() + max(1, round(seconds * 1e9)))
            if self.is_closed:
                self.ring(NEVER)
            yield
        finally:
            with self._lock:
                self._due_ns.pop(ring, None)

    def next_ns(self) -> int:
        """Return when the first alarm is due, or NEVER if there is none."""
        with self._lock:
            return min(self._due_ns.values(), default=NEVER)

    def ring(self, now_ns: int) -> None:
        """Run the callbacks of the alarms that are due."""
        with self._lock:
            for ring in [ring for ring, due_ns in self._due_ns.items() if due_ns <= now_ns]:
                del self._due_ns[ring]
                ring()

    def close(self) -> None:
        """End all waits, because nobody moves the clock any more."""
        self.is_closed = True
        self.ring(NEVER)


class AlarmEvent(threading.Event):
    """A `threading.Event` whose timeouts count on the clock of `--skip-waits`."""

    def __init__(self, alarms: Alarms) -> None:
        super().__init__()
        self._alarms = alarms
        self._waiting: list[threading.Event] = []

    def set(self) -> None:
        super().set()
        for is_over in list(self._waiting):
            is_over.set()

    def wait(self, timeout: float | None = None) -> bool:
        if timeout is None or self._alarms.is_closed:
            return super().wait(timeout)
        # Each waiter has its own event, because its timeout must not wake the others.
        self._waiting.append(is_over := threading.Event())
        try:
            with self._alarms.after(timeout, is_over.set):
                if not self.is_set():
                    is_over.wait()
        finally:
            self._waiting.remove(is_over)
        return self.is_set()
