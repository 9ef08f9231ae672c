"""The controller's single thread (KafkaEventQueue): events run in order of arrival and never overlap."""

from collections import deque
from collections.abc import Callable
from typing import Any

from fencepost.model.kernel.node import Node


class EventQueue:
    """The queue of one process. If an event stops the process, no further event runs.

    delay_us: extra delay before each event; the nemesis sets it to simulate a slow thread.
    """

    __slots__ = ("_events", "_incarnation", "_node", "_stream", "_working", "delay_us")

    def __init__(self, node: Node) -> None:
        self._node = node
        self._incarnation = node.incarnation
        self._stream = node.simulation.streams(f"controller queue {node.node_id}")
        self._events: deque[tuple[Callable[..., None], tuple[Any, ...]]] = deque()
        self._working = False
        self.delay_us = 0

    def append(self, event: Callable[..., None], *args: Any) -> None:
        """Queue the call `event(*args)`."""
        self._events.append((event, args))
        if len(self._events) == 1:
            latencies = self._node.simulation.latencies
            latency_us = latencies.sample_us(latencies.queue_latency_us, self._stream)
            self._node.schedule(latency_us + self.delay_us, self._run)

    def work(self, work_us: int, step: Callable[..., None], *args: Any) -> None:
        """Block the queue for `work_us`, then finish the current event with `step(*args)`."""
        if work_us:
            self._working = True
            self._node.schedule(work_us, self._continue, step, args)
        else:
            step(*args)

    def _run(self) -> None:
        """Run the queued events. An event stays in the queue until it has finished."""
        events = self._events
        while events:
            event, args = events[0]
            event(*args)
            if self._node.incarnation != self._incarnation or self._working:
                return
            events.popleft()
            if self.delay_us and events:
                self._node.schedule(self.delay_us, self._run)
                return

    def _continue(self, step: Callable[..., None], args: tuple[Any, ...]) -> None:
        self._working = False
        step(*args)
        if self._node.incarnation == self._incarnation and not self._working:
            self._events.popleft()
            self._run()
