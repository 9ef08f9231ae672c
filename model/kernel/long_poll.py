"""Long polls that find nothing, and cost no event.

A follower fetches in a loop: its request waits at the leader until there is something to tell or its time is over, and
the next one follows the answer. While nothing happens, each round is like the last. Such a poll *rests*: its rounds are
counted, not simulated. Whatever could make the next round different ends the rest first: news at the server, a client
that would now ask for something else (`Network.wake`), and every fault at a link or a process (`Links.wake`). The poll
then is where its rounds would have brought it. Latencies are not drawn meanwhile: each counts as the least one.
"""

from collections.abc import Callable
from typing import TYPE_CHECKING, Any

from fencepost.model.kernel.scheduler import TIME_US, cancel

if TYPE_CHECKING:
    from fencepost.model.kernel.connection import Connection

#: Told to a client whose poll has rested: when it last had an answer.
OnIdleEnd = Callable[[int], None]
#: Told to a server whose poll is stirred: when its last request arrived, and how long that may still wait.
OnWake = Callable[..., None]


class IdlePoll:
    """A request that waits at the server, and stands for all the rounds that follow.

    Everything that `on_wake` and `on_idle_end` are told is in virtual microseconds.
    """

    __slots__ = (
        "_began_us", "_client_wait_us", "_connection", "_context", "_correlation", "_on_idle_end", "_on_wake",
        "_round_us", "_wait_us",
    )

    def __init__(
        self, connection: "Connection", correlation: int, on_idle_end: OnIdleEnd, wait_us: int, on_wake: OnWake,
        context: tuple[Any, ...],
    ) -> None:
        scheduler = connection.links.scheduler
        self._connection = connection
        self._correlation = correlation
        self._on_idle_end = on_idle_end
        self._on_wake = on_wake
        self._context = context
        self._began_us = scheduler.now_us
        self._wait_us = wait_us
        self._round_us = wait_us + 2 * connection.links.latency_us
        timer = connection.pending[correlation][2]
        self._client_wait_us = timer[TIME_US] - scheduler.now_us
        cancel(timer)

    @property
    def arrived_us(self) -> int:
        """When the last request arrived."""
        rested_us = self._connection.links.scheduler.now_us - self._began_us
        return self._began_us + rested_us - rested_us % self._round_us

    def end(self) -> int:
        """Simulate the rounds again; returns when the last request arrived."""
        connection, arrived_us = self._connection, self.arrived_us
        connection.idle_poll = None
        del connection.links.idle_polls[self]
        entry = connection.pending.get(self._correlation)
        if entry is not None:
            wait_us = max(0, arrived_us + self._client_wait_us - connection.links.scheduler.now_us)
            timer = connection.client.schedule(wait_us, connection.time_out, self._correlation)
            connection.pending[self._correlation] = (entry[0], entry[1], timer)
            if arrived_us > self._began_us:
                self._on_idle_end(arrived_us - connection.links.latency_us)
        return arrived_us

    def wake(self) -> None:
        """End the rest for a reason that the server does not know."""
        arrived_us = self.end()
        left_us = max(0, arrived_us + self._wait_us - self._connection.links.scheduler.now_us)
        self._on_wake(arrived_us, left_us, *self._context)
