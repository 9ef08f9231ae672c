"""The time of a run on real servers, which is real or virtual."""

import threading
from abc import ABC, abstractmethod
from collections.abc import Callable
from typing import Any


class RunClock(ABC):
    """A monotonic clock that runs callbacks one at a time, from `begin` on.

    callbacks: how many have started.
    stopped: whether `stop` was called.
    failure: the exception of the first callback that failed. No callback runs after it.
    interrupted: once it is set, `sleep` returns within seconds even if a server keeps the clock from moving.
    """

    callbacks = 0
    stopped = False
    failure: BaseException | None = None
    interrupted: threading.Event | None = None

    @abstractmethod
    def begin(self) -> None:
        """Start the clock. Until then the time is 0."""

    @property
    @abstractmethod
    def elapsed_us(self) -> int:
        """Microseconds since the start, also inside a callback."""

    @property
    def now_us(self) -> int:
        """Microseconds since the start. Inside a callback time stands still, as in the simulation, so that callbacks
        scheduled for the same moment keep their order.
        """
        return self.elapsed_us

    @abstractmethod
    def schedule(self, delay_us: int, callback: Callable[..., None], *arguments: Any) -> None:
        """Run `callback(*arguments)` after `delay_us`, or later if earlier callbacks are still running."""

    @abstractmethod
    def sleep(self, time_us: int) -> None:
        """Let this much time pass."""

    @abstractmethod
    def stop(self) -> bool:
        """Run no further callbacks, and wait for the current one. Return whether it has ended in time."""
