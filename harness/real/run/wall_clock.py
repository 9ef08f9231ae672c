"""Real time for a run: a clock that runs callbacks when they are due, and a thread-safe recorder."""

import heapq
import itertools
import threading
import time
from collections import Counter
from collections.abc import Callable
from typing import Any

from fencepost.histories.event import FAULT, INVOKE, OBSERVE, Event
from fencepost.histories.recorder import Recorder
from fencepost.histories.vocabulary import MARKS, Injected


class WallClock:
    """A monotonic clock that runs callbacks one at a time in its own thread, from `begin` on.

    callbacks: how many have started.
    stopped: whether `stop` was called.
    failure: the exception of the first callback that failed. No callback runs after it.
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
        """Start the clock. Until then the time is 0."""
        self._start_ns = time.monotonic_ns()
        self._thread.start()

    @property
    def now_us(self) -> int:
        """Microseconds since the start. Inside a callback time stands still, as in the simulation, so that callbacks
        scheduled for the same moment keep their order.
        """
        return self._callback_us if threading.current_thread() is self._thread else self.elapsed_us

    @property
    def elapsed_us(self) -> int:
        """Microseconds since the start, also inside a callback."""
        return 0 if self._start_ns is None else (time.monotonic_ns() - self._start_ns) // 1_000

    def schedule(self, delay_us: int, callback: Callable[..., None], *arguments: Any) -> None:
        """Run `callback(*arguments)` after `delay_us`, or later if earlier callbacks are still running."""
        with self._changed:
            heapq.heappush(self._due, (self.now_us + delay_us, next(self._numbers), callback, arguments))
            self._changed.notify()

    def stop(self, limit_s: float = 180) -> bool:
        """Run no further callbacks, and wait for the current one. Return whether it ended within the limit."""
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
    """Stamps each event with the time at which it is recorded, so that the order of events agrees with their times."""

    __slots__ = ("_clock", "_fault", "_lock", "begun")

    def __init__(self, clock: WallClock) -> None:
        super().__init__()
        self._clock = clock
        self._lock = threading.Lock()
        #: The last fault: the number of the callback that recorded it, and its event's index.
        self._fault = (-1, 0)
        #: The number of operations of each kind that clients have begun.
        self.begun: Counter[str] = Counter()

    @property
    def fault_under_way(self) -> int | None:
        """The event index of the fault that the current callback injects, or None."""
        callback, index = self._fault
        return index if callback == self._clock.callbacks else None

    def amend_fault(self, index: int, error: str | None) -> None:
        """Set why a fault did not happen, or None if it did. Its event is recorded before that is known."""
        with self._lock:
            self.events[index] = self.events[index]._replace(error=error)

    def amend_duration(self, fault: int) -> None:
        """Let the fault at this position of the schedule last until now at most. Its events only had a limit."""
        with self._lock:
            for index, event in enumerate(self.events):
                if isinstance(event, Injected) and event.fault == fault:
                    duration_us = min(event.duration_us, self._clock.elapsed_us - event.time_us)
                    self.events[index] = event._replace(value={**event.value, "duration_us": duration_us})

    def observe(
        self,
        time_us: int,
        f: str,
        node: int | None,
        key: str | None,
        value: Any,
        error: str | None,
        epochs: dict[str, int] | None,
    ) -> None:
        self._add(
            Event(
                index=0,
                time_us=time_us,
                type=OBSERVE,
                f=f,
                process=None,
                node=node,
                key=key,
                value=value,
                error=error,
                epochs=epochs,
            )
        )

    def _add(self, event: Event) -> None:
        with self._lock:
            if event.type == INVOKE:
                self.begun[event.f] += 1
            if event.type == FAULT and event.f not in MARKS:
                self._fault = self._clock.callbacks, len(self.events)
            super()._add(event._replace(index=len(self.events), time_us=self._clock.elapsed_us))
