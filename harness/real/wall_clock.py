"""Real time for a run: the microseconds since its start, callbacks that are due, and a recorder for many threads."""

import heapq
import itertools
import threading
import time
from collections.abc import Callable
from typing import Any

from fencepost.histories.event import FAULT, Event
from fencepost.histories.recorder import Recorder
from fencepost.histories.vocabulary import MARKS


class WallClock:
    """Runs callbacks one after the other, in a thread of its own, from `begin` on. Monotonic.

    callbacks: how many have begun. stopped: nothing is run any more.
    failure: what the first callback that failed has raised; nothing is run after it.
    """

    def __init__(self) -> None:
        self._start_ns: int | None = None
        self._callback_us = 0
        self._due: list[tuple[int, int, Callable[..., None], tuple[Any, ...]]] = []
        self._numbers = itertools.count()
        self._changed = threading.Condition()
        self.callbacks = 0
        self.stopped = False
        self.failure: BaseException | None = None
        self._thread = threading.Thread(target=self._run, name="nemesis", daemon=True)

    def begin(self) -> None:
        """The run starts now: until then it is 0."""
        self._start_ns = time.monotonic_ns()
        self._thread.start()

    @property
    def now_us(self) -> int:
        """Microseconds since the beginning. For a callback time stands still, as in the simulation: what it schedules
        for one moment comes in its order."""
        return self._callback_us if threading.current_thread() is self._thread else self.elapsed_us

    @property
    def elapsed_us(self) -> int:
        """Microseconds since the beginning, whoever asks."""
        return 0 if self._start_ns is None else (time.monotonic_ns() - self._start_ns) // 1_000

    def schedule(self, delay_us: int, callback: Callable[..., None], *arguments: Any) -> None:
        """Run `callback(*arguments)` in `delay_us`, or as soon after it as the callbacks before it have ended."""
        with self._changed:
            heapq.heappush(self._due, (self.now_us + delay_us, next(self._numbers), callback, arguments))
            self._changed.notify()

    def stop(self, limit_s: float = 180) -> bool:
        """Run nothing any more, and wait for the callback at work; whether it has ended within the limit."""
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


class WallRecorder(Recorder):
    """Each event has the time at which it is written, whatever time its writer gives: order and times agree."""

    __slots__ = ("_clock", "_fault", "_lock")

    def __init__(self, clock: WallClock) -> None:
        super().__init__()
        self._clock = clock
        self._lock = threading.Lock()
        #: The last fault: in which callback it was written, and its event's index.
        self._fault = (-1, 0)

    @property
    def fault_under_way(self) -> int | None:
        """The index of the fault that the clock's present callback injects; None if it does something else."""
        callback, index = self._fault
        return index if callback == self._clock.callbacks else None

    def amend_fault(self, index: int, error: str | None) -> None:
        """Say why a fault did not happen, or (None) that it did: its event is written before that is known."""
        with self._lock:
            self.events[index] = self.events[index]._replace(error=error)

    def _add(self, event: Event) -> None:
        with self._lock:
            if event.type == FAULT and event.f not in MARKS:
                self._fault = self._clock.callbacks, len(self.events)
            super()._add(event._replace(index=len(self.events), time_us=self._clock.elapsed_us))
