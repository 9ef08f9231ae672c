"""Virtual time: a heap of scheduled callbacks.

An entry is a list `[time_us, sequence, callback, args, node, incarnation]`. Each time an entry is rescheduled after a
pause, its old sequence number is appended. Sequence numbers are unique, so the heap never compares callbacks.

Callbacks are bound methods with plain arguments and never closures, so that a whole run can be copied.

An entry is dropped if its node's incarnation has ended, and moves to the node's backlog if the node is paused. The run
loop checks both inline, which saves one function call per event. For the same reason `Process.schedule`,
`Network.request` and `Transport.transmit` build their entries themselves.

Nearly every request is answered long before its timeout. Timeouts that are due after the *horizon* therefore wait in a
list, and only those that are not cancelled when the clock reaches the horizon go into the heap.
"""

from collections.abc import Callable, Hashable
from fractions import Fraction
from heapq import heapify, heappop, heappush
from typing import Any

from fencepost.model.kernel.probes import Probes, Tracer

#: A scheduled entry. Outside the kernel, treat it as a handle for `cancel`.
Timer = list[Any]

TIME_US, SEQUENCE, CALLBACK, ARGS, NODE, INCARNATION = range(6)

#: How far the horizon moves at a time. It does not affect the order of callbacks.
_HORIZON_STEP_US = 100_000


class UnreadMessage(list[Any]):
    """A scheduled entry that reads a message from a socket. After a pause, each connection keeps its order."""

    __slots__ = ("connection",)
    connection: Hashable


def cancel(timer: Timer | None) -> None:
    """Cancel a scheduled entry. Do nothing if it is None, has already run or is already cancelled."""
    if timer is not None:
        timer[CALLBACK] = timer[ARGS] = None  # the arguments often refer to the timer, which would be a cycle


class Scheduler:
    """Runs callbacks in order of time. Callbacks with equal times run in the order in which they were scheduled.

    now_us: virtual microseconds since the start of the run.
    events: the number of callbacks run so far.
    sequence: the number of entries scheduled so far.
    stopped: set this to end `run_until` after the current callback.
    tracer: if set, it is notified of every callback and every message.
    probes: set if a fault waits for a message, an fsync or an observation.
    due_witnesses: those whose component has changed in the current callback (see `boundary`).
    heap, distant, horizon_us: for the kernel only. Every entry in `distant` is due after `horizon_us`.
    """

    __slots__ = (
        "distant",
        "due_witnesses",
        "events",
        "heap",
        "horizon_us",
        "now_us",
        "probes",
        "sequence",
        "stopped",
        "tracer",
    )

    def __init__(self) -> None:
        self.now_us = 0
        self.events = 0
        self.stopped = False
        self.tracer: Tracer | None = None
        self.probes: Probes | None = None
        self.heap: list[Timer] = []
        self.distant: list[Timer] = []
        self.horizon_us = 0
        self.sequence = 0
        self.due_witnesses: list[Any] = []

    def record_changes(self) -> None:
        """Let each witness that is due record its component's state."""
        due, self.due_witnesses = self.due_witnesses, []
        for witness in due:
            witness.is_due = False
            witness.record()

    def schedule(self, delay_us: int, callback: Callable[..., None], *args: Any) -> Timer:
        """Run `callback(*args)` in `delay_us` microseconds of virtual time."""
        self.sequence += 1
        entry: Timer = [self.now_us + delay_us, self.sequence, callback, args, None, 0]
        heappush(self.heap, entry)
        return entry

    def reschedule(self, entry: Timer) -> None:
        """Schedule an entry from a node's backlog to run now."""
        self.sequence += 1
        entry.append(entry[SEQUENCE])
        entry[TIME_US] = self.now_us
        entry[SEQUENCE] = self.sequence
        heappush(self.heap, entry)

    def backdate(self, since: int, behind: int) -> None:
        """Order the heap's entries after the sequence number `since` as if they had come right after `behind`."""
        for entry in self.heap:
            if entry[SEQUENCE] > since:
                entry[SEQUENCE] = behind + Fraction(entry[SEQUENCE], entry[SEQUENCE] + 1)
        heapify(self.heap)

    def move(self, entry: Timer, time_us: int) -> None:
        """Give a pending entry of the heap another time, as if it had been scheduled for that from the start."""
        entry[TIME_US] = time_us
        heapify(self.heap)

    @property
    def next_us(self) -> int:
        """A time before which no callback is due."""
        if self.heap and not (self.distant and self.heap[0][TIME_US] > self.horizon_us):
            due_us: int = self.heap[0][TIME_US]
            return due_us
        return max(self.horizon_us, self.now_us) + 1

    def run_until(self, end_us: int) -> None:
        """Run all callbacks up to and including `end_us`. Then set the clock to `end_us`, unless `stopped` is set."""
        self.record_changes()
        while self._run_heap(min(end_us, self.horizon_us)):
            if end_us <= self.horizon_us:
                self.now_us = end_us
                return
            self._move_horizon(end_us)

    def _move_horizon(self, end_us: int) -> None:
        """Put the distant entries into the heap, and move the horizon beyond the next entry."""
        heap = self.heap
        for entry in self.distant:
            if entry[CALLBACK] is not None:
                heappush(heap, entry)
        self.distant.clear()
        self.horizon_us = (min(heap[0][TIME_US], end_us) if heap else end_us) + _HORIZON_STEP_US

    def _run_heap(self, end_us: int) -> bool:
        """Run the heap's entries up to and including `end_us`. Return False if a callback has set `stopped`."""
        heap = self.heap
        while heap and heap[0][0] <= end_us:
            entry = heappop(heap)
            callback = entry[2]
            if callback is None:
                continue
            self.now_us = entry[0]
            node = entry[4]
            if node is not None:
                if node.incarnation != entry[5]:
                    continue
                if node.paused:
                    node.backlog.append(entry)
                    continue
            self.events += 1
            if self.tracer is not None:
                self.tracer.ran(entry)
            callback(*entry[3])
            if self.due_witnesses:
                self.record_changes()
            if self.stopped:
                return False
        return True
