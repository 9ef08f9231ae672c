"""Virtual time for a run. The JVM and the callbacks take turns, so no thread is needed."""

import heapq
import itertools
from collections.abc import Callable
from typing import Any

from fencepost.harness.engines.kafka.jvm.virtual_jvm import Message, VirtualJvm
from fencepost.harness.engines.servers.clock import RunClock

#: The JVM runs for at most this long at a time. Fencepost's answer to a message is therefore up to this late.
_TURN_US = 50_000
#: As in `Clocks.java`.
_WALL_ORIGIN_US = 1_800_000_000_000_000


class VirtualClock(RunClock):
    """The JVM's time, from the moment at which the cluster is ready.

    receive: gets each message of the JVM. Meanwhile the clock shows that message's time.
    origin_us: the JVM's time at `begin`, or None before that.
    before_turn: is called with the time until which the JVM is about to run.
    """

    def __init__(self, jvm: VirtualJvm, receive: Callable[[Message], None]) -> None:
        self.jvm = jvm
        jvm.is_interrupted = lambda: self.interrupted is not None and self.interrupted.is_set()
        self.origin_us: int | None = None
        self.before_turn: Callable[[int], None] = lambda _: None
        self._receive = receive
        self._jvm_us = 0
        self._due: list[tuple[int, int, Callable[..., None], tuple[Any, ...]]] = []
        self._numbers = itertools.count()

    def begin(self) -> None:
        self.origin_us = self._jvm_us

    @property
    def elapsed_us(self) -> int:
        return 0 if self.origin_us is None else self._jvm_us - self.origin_us

    def wall_us(self) -> int:
        """Return what the wall clock of a host without a clock fault shows."""
        return _WALL_ORIGIN_US + self._jvm_us

    def schedule(self, delay_us: int, callback: Callable[..., None], *arguments: Any) -> None:
        heapq.heappush(self._due, (self.elapsed_us + delay_us, next(self._numbers), callback, arguments))

    def sleep(self, time_us: int, until: Callable[[], object] = bool) -> None:
        """Let the JVM and the callbacks run. It returns early if the condition holds, or the run has escaped."""
        until_us = self.elapsed_us + time_us
        while self.jvm.escape is None and self.elapsed_us < until_us and not until():
            if self._due and self._due[0][0] <= self.elapsed_us:
                self.callbacks += 1
                _, _, callback, arguments = heapq.heappop(self._due)
                with self.jvm.changing_files():
                    callback(*arguments)
            else:
                next_us = min(until_us, self._due[0][0]) if self._due else until_us
                self.run_jvm(min(_TURN_US, next_us - self.elapsed_us))

    def wait_for(self, is_over: Callable[[], object], limit_us: int) -> bool:
        """Let only the JVM run until the condition holds, or for this long. Return whether it holds."""
        until_us = self._jvm_us + limit_us
        while not is_over() and self.jvm.escape is None and self._jvm_us < until_us:
            self.run_jvm(_TURN_US)
        return bool(is_over())

    def run_jvm(self, time_us: int = 0) -> None:
        """Let the JVM carry out its commands and run for this long, and receive its messages."""
        self.before_turn(self.elapsed_us + time_us)
        for message in self.jvm.run_until(self._jvm_us + time_us):
            self._jvm_us = message.time_us
            self._receive(message)
        self._jvm_us = max(self._jvm_us, self.jvm.now_us)

    def stop(self) -> bool:
        self.stopped = True
        self._due.clear()
        return True
