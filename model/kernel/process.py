"""The part of a node that the scheduler and the network use: its state, its timers and its queues.

A slow process needs extra time for each message, so messages queue up. Its timers are not slowed.

The monotonic clock of a process is the simulation's clock. Its wall clock differs from that by `wall_offset_us`.
"""

from collections import deque
from collections.abc import Callable, Hashable
from dataclasses import dataclass, field
from heapq import heappush
from operator import attrgetter
from typing import TYPE_CHECKING, Any

from fencepost.model.kernel.scheduler import CALLBACK, Scheduler, Timer, UnreadMessage

#: Shorter delays stand for work on the same thread. They are not timers, so the timer lag does not apply.
_SHORTEST_TIMER_US = 10_000


class Stalls:
    """The stalls of single threads of a host's process: late timers, and requests that wait in a full queue.

    timer_lag_us: how late timers fire.
    full_queues: the number of active faults that block the request queue.
    """

    def __init__(self) -> None:
        self.timer_lag_us = 0
        self.full_queues = 0
        #: incarnation -> its queued requests, each with its reply
        self._queues: dict[int, list[tuple[Any, Any]]] = {}

    def delayed_us(self, delay_us: int) -> int:
        """Return the actual delay of a timer that is set now."""
        return delay_us if delay_us < _SHORTEST_TIMER_US else delay_us + self.timer_lag_us

    def enqueue_if_blocked(self, node: Process, request: Any, reply: Any) -> bool:
        """Queue the request if the queue is blocked or not yet drained. Return whether it was queued."""
        if not self.full_queues and node.incarnation not in self._queues:
            return False
        self._queues.setdefault(node.incarnation, []).append((request, reply))
        return True

    def drain(self, node: Process) -> None:
        """Deliver the queued requests in order."""
        for request, reply in self._queues.pop(node.incarnation, ()):
            node.deliver(request, reply)


@dataclass(slots=True, eq=False, repr=False)
class Process:
    """The process of one host, through all its restarts. `Node` starts and stops it.

    incarnation: grows with every start and stop. Timers and connections of an earlier incarnation are dead.
    running: the process is alive, even if `paused`. powered: the host has power.
    power_losses: how often the host has lost power.
    address: the address that the process advertises. It changes when the process moves to another host.
    """

    node_id: int
    scheduler: Scheduler
    address: str = ""
    incarnation: int = 0
    running: bool = False
    paused: bool = False
    powered: bool = True
    power_losses: int = 0
    wall_offset_us: int = 0
    #: On a slow node: the time for each message, and the queue. The queue is None if the node is not slow.
    message_us: int = 0
    waiting: deque[tuple[Callable[..., None], tuple[Any, ...]]] | None = None
    stalls: Stalls | None = None
    backlog: list[Timer] = field(default_factory=list)
    #: (connection, correlation id, time) of each request that timed out while a process of this node had it
    overdue: list[tuple[Any, int, int]] = field(default_factory=list)

    def schedule(self, delay_us: int, callback: Callable[..., None], *args: Any) -> Timer:
        """Run `callback(*args)` after `delay_us`, unless this incarnation has ended. `cancel` takes the result.

        The callback waits while the node is paused.
        """
        if self.stalls is not None:
            delay_us = self.stalls.delayed_us(delay_us)
        scheduler = self.scheduler
        sequence = scheduler.sequence = scheduler.sequence + 1
        entry: Timer = [scheduler.now_us + delay_us, sequence, callback, args, self, self.incarnation]
        heappush(scheduler.heap, entry)
        return entry

    def move_timer(self, timer: Timer, time_us: int) -> None:
        """Let a pending result of `schedule` fire at another time."""
        self.scheduler.move(timer, time_us)

    def schedule_message(self, connection: Hashable, handler: Callable[..., None], *args: Any) -> None:
        """Handle a message that has arrived over `connection` as soon as the node runs."""
        delay_us = 0 if self.stalls is None else self.stalls.delayed_us(0)
        scheduler = self.scheduler
        scheduler.sequence += 1
        entry = UnreadMessage([scheduler.now_us + delay_us, scheduler.sequence, handler, args, self, self.incarnation])
        entry.connection = connection
        heappush(scheduler.heap, entry)

    if TYPE_CHECKING:

        @property
        def now_us(self) -> int:
            """Monotonic time."""
            return self.scheduler.now_us

    @property
    def wall_us(self) -> int:
        """Wall-clock time, which may be skewed and may jump."""
        return self.scheduler.now_us + self.wall_offset_us

    def enqueue_message(self, callback: Callable[..., None], *args: Any) -> None:
        """Queue a message on a slow node."""
        assert self.waiting is not None
        self.waiting.append((callback, args))
        if len(self.waiting) == 1:
            self.schedule(self.message_us, self._take_next)

    def takes_queued_message(self, entry: Timer) -> bool:
        """Return whether a scheduled entry hands the first message of `waiting` to this slow node."""
        return bool(entry[CALLBACK] == self._take_next)

    def _take_next(self) -> None:
        assert self.waiting is not None
        callback, args = self.waiting.popleft()
        if self.waiting:
            self.schedule(self.message_us, self._take_next)
        elif not self.message_us:
            self.waiting = None
        callback(*args)

    def start(self) -> None:
        """Start the process."""
        raise NotImplementedError

    def deliver(self, request: Any, reply: Any) -> None:
        """Handle a request that was read from a socket."""
        raise NotImplementedError

    def end_stream(self, connection: Any) -> None:
        """Handle the end of a stream that a client had opened."""
        raise NotImplementedError


if not TYPE_CHECKING:
    # The most frequent call of a run; this form needs no frame. Python 3.14's `dataclass` refuses it in the class body.
    Process.now_us = property(attrgetter("scheduler.now_us"))


class WorkQueue:
    """One thread's queue of work. Work that takes no time runs at once if the queue is empty."""

    __slots__ = ("_busy_until_us", "_node", "_unfinished")

    def __init__(self, node: Process) -> None:
        self._node = node
        self._busy_until_us = -1
        self._unfinished = 0

    def spend(self, work_us: int, callback: Callable[..., None], *args: Any) -> None:
        """Run `callback(*args)` when all earlier work is done and another `work_us` has passed."""
        now_us = self._node.now_us
        if work_us == 0 and self._busy_until_us < now_us and not self._unfinished:
            callback(*args)
            return
        self._busy_until_us = max(now_us, self._busy_until_us) + work_us
        self._unfinished += 1
        timer = self._node.schedule(self._busy_until_us - now_us, self._finish, callback, *args)
        if self._node.stalls is not None:
            # Work is not a timer. If the timer lag delayed it, shorter work would overtake it.
            self._node.move_timer(timer, self._busy_until_us)

    def _finish(self, callback: Callable[..., None], *args: Any) -> None:
        self._unfinished -= 1
        callback(*args)
