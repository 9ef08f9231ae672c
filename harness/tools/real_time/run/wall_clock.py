"""Real time for a run: a clock that runs callbacks when they are due."""

import heapq
import itertools
import threading
import time
from collections.abc import Callable
from typing import Any

from fencepost.harness.engines.servers.clock import RunClock


class WallClock(RunClock):
    """Real time. The callbacks run in a thread of their own."""

    def __init__(self) -> None:
        self._start_ns: int | None = None
        self._callback_us = 0
        self._due: list[tuple[int, int, Callable[..., None], tuple[Any, ...]]] = []
        self._numbers = itertools.count()
        self._changed = threading.Condition()
        self._thread = threading.Thread(target=self._run, name="nemesis", daemon=True)

    def begin(self) -> None:
        self._start_ns = time.monotonic_ns()
        self._thread.start()

    @property
    def now_us(self) -> int:
        return self._callback_us if threading.current_thread() is self._thread else self.elapsed_us

    @property
    def elapsed_us(self) -> int:
        return 0 if self._start_ns is None else (time.monotonic_ns() - self._start_ns) // 1_000

    def schedule(self, delay_us: int, callback: Callable[..., None], *arguments: Any) -> None:
        with self._changed:
            heapq.heappush(self._due, (self.now_us + delay_us, next(self._numbers), callback, arguments))
            self._changed.notify()

    def sleep(self, time_us: int) -> None:
        time.sleep(time_us / 1_000_000)

    def stop(self, limit_s: float = 180) -> bool:
        with self._changed:
            self.stopped = True
            self._changed.notify()
        if self._start_ns is not None:
            self._thread.join(limit_s)
        return not self._thread.is_alive()

    def _run(self) -> None:
        while (due := self._next()) is not None:
            callback, arguments = due
            try:
                callback(*arguments)
            except Exception as error:
                self.failure = error
                return

    def _next(self) -> tuple[Callable[..., None], tuple[Any, ...]] | None:
        with self._changed:
            while not self.stopped:
                wait_us = self._due[0][0] - self.elapsed_us if self._due else None
                if wait_us is not None and wait_us <= 0:
                    self._callback_us = self.elapsed_us
                    self.callbacks += 1
                    return heapq.heappop(self._due)[2:]
                self._changed.wait(None if wait_us is None else wait_us / 1_000_000)
        return None
