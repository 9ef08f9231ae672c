"""The Raft thread: it runs one piece of work at a time and blocks during an fsync.

KafkaRaftClient polls on one thread, and syncs the log and the quorum state on the same thread. Messages and timers
therefore wait, in order, until an fsync completes. Work that ends with an fsync passes a continuation.

Raft's timers use the wall clock, as in Kafka. If the clock jumps forward, they expire at the thread's next piece of
work, or at their original time. If it jumps backward, they are delayed.
"""

from collections import deque
from collections.abc import Callable
from typing import Any

from fencepost.model.kernel.disk import DurableFile
from fencepost.model.kernel.node import Node
from fencepost.model.kernel.scheduler import TIME_US, Timer, cancel


class RaftThread:
    """Runs work in order. `idle` is called after each piece of work that did not end in an fsync."""

    __slots__ = ("_busy", "_idle", "_queue", "_stopped", "_wall_offset_us", "deadlines", "node")

    def __init__(self, node: Node, idle: Callable[[], None]) -> None:
        self.node = node
        self.deadlines: list[Deadline] = []
        self._idle = idle
        self._queue: deque[tuple[Callable[..., None], tuple[Any, ...]]] = deque()
        self._busy = False
        self._stopped = False
        self._wall_offset_us = node.wall_offset_us

    def run(self, callback: Callable[..., None], *args: Any) -> None:
        """Run the callback now. During an fsync, queue it behind all waiting work."""
        if self._stopped:
            return
        if self._busy:
            self._queue.append((callback, args))
            return
        if self.node.wall_offset_us != self._wall_offset_us:
            self._notice_clock_jump()
        callback(*args)
        if not self._busy and not self._stopped:
            self._idle()

    def schedule(self, delay_us: int, callback: Callable[..., None], *args: Any) -> Timer:
        """Run the callback after `delay_us` of monotonic time. Once it waits for an fsync, it cannot be cancelled."""
        return self.node.schedule(delay_us, self.run, callback, *args)

    def sync(self, file: DurableFile, callback: Callable[..., None], *args: Any) -> None:
        """Sync `file`, then run the callback. This must be the caller's last action."""
        self._busy = True
        self.node.disk.fsync(file, self.node.schedule, self._synced, callback, args)

    def stop(self) -> None:
        """Drop all waiting and future work."""
        self._stopped = True
        self._queue.clear()

    def _synced(self, callback: Callable[..., None], args: tuple[Any, ...]) -> None:
        self._busy = False
        self.run(callback, *args)
        while self._queue and not self._busy:
            waiting, waiting_args = self._queue.popleft()
            self.run(waiting, *waiting_args)

    def _notice_clock_jump(self) -> None:
        self._wall_offset_us = self.node.wall_offset_us
        for deadline in self.deadlines:
            deadline.rearm()


class Deadline:
    """A wall-clock timer on the Raft thread. Postponing it is cheap, because that schedules no event."""

    __slots__ = ("_callback", "_due_us", "_thread", "_timer")

    def __init__(self, thread: RaftThread, callback: Callable[[], None]) -> None:
        self._thread = thread
        self._callback = callback
        self._due_us: int | None = None
        self._timer: Timer | None = None
        thread.deadlines.append(self)

    def reset(self, delay_us: int) -> None:
        """Expire `delay_us` from now. This replaces the previous deadline."""
        node = self._thread.node
        time_us = node.scheduler.now_us + delay_us
        self._due_us = time_us + node.wall_offset_us
        if self._timer is None or self._timer[TIME_US] > time_us:
            self.rearm()

    def clear(self) -> None:
        """Do not expire."""
        self._due_us = None

    def remaining_us(self) -> int | None:
        """Return the remaining wall-clock time: 0 if overdue, None if not set."""
        if self._due_us is None:
            return None
        node = self._thread.node
        left_us = self._due_us - node.scheduler.now_us - node.wall_offset_us
        return left_us if left_us > 0 else 0

    def rearm(self) -> None:
        """Schedule a check for the time of the deadline, assuming that the wall clock does not jump."""
        cancel(self._timer)
        self._timer = None
        remaining_us = self.remaining_us()
        if remaining_us is not None:
            self._timer = self._thread.node.schedule(remaining_us, self._wake)

    def _wake(self) -> None:
        self._timer = None
        if self._due_us is not None:
            self._thread.run(self._expire)

    def _expire(self) -> None:
        remaining_us = self.remaining_us()
        if remaining_us is None:
            return
        if remaining_us > 0:
            if self._timer is None:
                self._timer = self._thread.node.schedule(remaining_us, self._wake)
            return
        self._due_us = None
        self._callback()
