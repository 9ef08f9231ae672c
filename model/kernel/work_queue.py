"""A thread that does timed work, one item after the other."""

from collections.abc import Callable
from typing import Any

from fencepost.model.kernel.node import Node


class WorkQueue:
    """One thread's queue of work. Work that takes no time runs at once if the queue is empty."""

    __slots__ = ("_busy_until_us", "_node")

    def __init__(self, node: Node) -> None:
        self._node = node
        self._busy_until_us = -1

    def spend(self, work_us: int, callback: Callable[..., None], *args: Any) -> None:
        """Run `callback(*args)` when all earlier work is done and another `work_us` has passed."""
        now_us = self._node.now_us
        if work_us == 0 and self._busy_until_us < now_us:
            callback(*args)
            return
        self._busy_until_us = max(now_us, self._busy_until_us) + work_us
        self._node.schedule(self._busy_until_us - now_us, callback, *args)
