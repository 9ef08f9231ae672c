"""Idle long polls: an optimization that skips the events of fetches without data.

A follower fetches in a loop. Its request waits at the leader until there is data or the wait times out, and then the
follower sends the next request. While there is no data, all rounds are the same. Such a poll is *idle*: the kernel
counts its rounds and does not simulate them. It assumes the minimum latency for these rounds.

Anything that could change the next round first *wakes* the poll: new data at the server, a client that would now send a
different request (`Network.wake`), or any fault on a link or a process (`Links.wake`). The poll then continues in the
state that the skipped rounds would have produced.
"""

from collections.abc import Callable
from typing import TYPE_CHECKING, Any

from fencepost.model.kernel.scheduler import TIME_US, cancel

if TYPE_CHECKING:
    from fencepost.model.kernel.connection import Connection

#: The client's callback for the end of an idle period. Its argument is the time of the last skipped response.
OnIdleEnd = Callable[[int], None]
#: The server's callback for a woken poll: (arrival time of the last request, its remaining wait, *context).
OnWake = Callable[..., None]


class IdlePoll:
    """A request that waits at the server and stands for all following rounds. Times are virtual microseconds."""

    __slots__ = (
        "_began_us",
        "_client_wait_us",
        "_connection",
        "_context",
        "_correlation",
        "_on_idle_end",
        "_on_wake",
        "_round_us",
        "_wait_us",
    )

    def __init__(
        self,
        connection: "Connection",
        correlation: int,
        on_idle_end: OnIdleEnd,
        wait_us: int,
        on_wake: OnWake,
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

    def next_round_us(self) -> int:
        """Return the time until the request of the next round arrives."""
        return self._round_us - (self._connection.links.scheduler.now_us - self._began_us) % self._round_us

    def end(self) -> int:
        """End the idle period and restart the client's timeout. Return when the current round's request arrived."""
        connection = self._connection
        now_us = connection.links.scheduler.now_us
        arrived_us = now_us - (now_us - self._began_us) % self._round_us
        connection.idle_poll = None
        del connection.links.idle_polls[self]
        entry = connection.pending.get(self._correlation)
        if entry is not None:
            wait_us = arrived_us + self._client_wait_us - now_us
            timer = connection.client.schedule(wait_us if wait_us > 0 else 0, connection.time_out, self._correlation)
            connection.pending[self._correlation] = (entry[0], entry[1], timer)
            if arrived_us > self._began_us:
                self._on_idle_end(arrived_us - connection.links.latency_us)
        return arrived_us

    def wake(self) -> None:
        """End the idle period and notify the server. The server itself calls `end` instead."""
        arrived_us = self.end()
        left_us = max(0, arrived_us + self._wait_us - self._connection.links.scheduler.now_us)
        self._on_wake(arrived_us, left_us, *self._context)
