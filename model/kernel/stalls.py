"""Threads of a process that fall behind while its others work: that of its timers, and those that take requests."""

from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from fencepost.model.kernel.connection import Reply
    from fencepost.model.kernel.node import Node

#: What is scheduled for sooner stands for work on the same thread, and is no timer.
_SHORTEST_TIMER_US = 10_000


class Stalls:
    """Those of one host. timer_lag_us: how late timers fire. full_queues: how many faults keep requests waiting."""

    def __init__(self) -> None:
        self.timer_lag_us = 0
        self.full_queues = 0
        #: incarnation -> the requests that it has not taken
        self._queues: dict[int, list[tuple[Any, Reply]]] = {}

    def delayed_us(self, delay_us: int) -> int:
        """When a timer fires that is set now."""
        return delay_us if delay_us < _SHORTEST_TIMER_US else delay_us + self.timer_lag_us

    def keeps_waiting(self, node: "Node", request: Any, reply: "Reply") -> bool:
        """Whether the request has been put behind those that wait."""
        if not self.full_queues and node.incarnation not in self._queues:
            return False
        self._queues.setdefault(node.incarnation, []).append((request, reply))
        return True

    def drain(self, node: "Node") -> None:
        """Hand over what waits, in its order."""
        for request, reply in self._queues.pop(node.incarnation, ()):
            node.deliver(request, reply)
