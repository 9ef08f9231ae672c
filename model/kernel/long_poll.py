"""Idle long polls: an optimization that skips the events of fetches without data.

A follower fetches in a loop. Its request waits at the leader until there is data or the wait times out, and then the
follower sends the next request. While there is no data, all rounds are the same. Such a poll is *idle*: the kernel
counts its rounds and does not simulate them. It assumes the minimum latency for these rounds.

Anything that could change the next round first *wakes* the poll: new data at the server, a client that would now send a
different request (`Network.wake`), or any fault on a link or a process (`Links.wake`). The poll then continues in the
state that the skipped rounds would have produced.
"""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from fencepost.model.kernel.scheduler import Scheduler

#: The client's callback for the end of an idle period. Its argument is the time of the last skipped response.
OnIdleEnd = Callable[[int], None]
#: The server's callback for a woken poll: (arrival time of the last request, its remaining wait, *context).
OnWake = Callable[..., None]


@dataclass(slots=True, eq=False)
class IdlePoll:
    """A request that waits at the server and stands for all following rounds. Times are virtual microseconds.

    wait_us: how long a request waits at the server. round_us: the time from one request to the next.
    on_end: tells the connection when the current round's request arrived.
    """

    scheduler: Scheduler
    began_us: int
    wait_us: int
    round_us: int
    on_end: Callable[[IdlePoll, int], None]
    on_wake: OnWake
    context: tuple[Any, ...]

    def next_round_us(self) -> int:
        """Return the time until the request of the next round arrives."""
        return self.round_us - (self.scheduler.now_us - self.began_us) % self.round_us

    def end(self) -> int:
        """End the idle period and restart the client's timeout. Return when the current round's request arrived."""
        now_us = self.scheduler.now_us
        arrived_us = now_us - (now_us - self.began_us) % self.round_us
        self.on_end(self, arrived_us)
        return arrived_us

    def wake(self) -> None:
        """End the idle period and notify the server. The server itself calls `end` instead."""
        arrived_us = self.end()
        self.on_wake(arrived_us, max(0, arrived_us + self.wait_us - self.scheduler.now_us), *self.context)
