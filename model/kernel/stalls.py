"""Stalls of single threads of a process: late timers, and requests that wait in a full queue."""

from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from fencepost.model.kernel.connection import Reply
    from fencepost.model.kernel.node import Node

#: Shorter delays stand for work on the same thread. They are not timers, so the timer lag does not apply.
_SHORTEST_TIMER_US = 10_000


class Stalls:
    """The stalls of one host.

    timer_lag_us: how late timers fire.
    full_queues: the number of active faults that block the request queue.
    """

    def __init__(self) -> None:
        self.timer_lag_us = 0
        self.full_queues = 0
        #: incarnation -> its queued requests
        self._queues: dict[int, list[tuple[Any, Reply]]] = {}

    def delayed_us(self, delay_us: int) -> int:
        """Return the actual delay of a timer that is set now."""
        return delay_us if delay_us < _SHORTEST_TIMER_US else delay_us + self.timer_lag_us

    def enqueue_if_blocked(self, node: "Node", request: Any, reply: "Reply") -> bool:
        """Queue the request if the queue is blocked or not yet drained. Return whether it was queued."""
        if not self.full_queues and node.incarnation not in self._queues:
            return False
        self._queues.setdefault(node.incarnation, []).append((request, reply))
        return True

    def drain(self, node: "Node") -> None:
        """Deliver the queued requests in order."""
        for request, reply in self._queues.pop(node.incarnation, ()):
            node.deliver(request, reply)
