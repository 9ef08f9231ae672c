"""Compares the events per second of the simulation kernel and of simpy, on 1,000 periodic timers.

    python -m benchmarks.kernel

Both run in this process, and the best of five runs counts. Only the ratio is comparable between machines.
"""

import time
from collections.abc import Callable, Generator
from typing import Any

from fencepost.model.kernel.scheduler import Scheduler

TIMERS = 1_000
EVENTS = 200_000


class Ticker:
    """A periodic timer."""

    __slots__ = ("delay_us", "scheduler")

    def __init__(self, scheduler: Scheduler, delay_us: int) -> None:
        self.scheduler = scheduler
        self.delay_us = delay_us

    def tick(self) -> None:
        self.scheduler.schedule(self.delay_us, self.tick)


def run_kernel() -> int:
    """Run the timers on Fencepost's kernel. Return the number of events."""
    scheduler = Scheduler()
    for number in range(TIMERS):
        scheduler.schedule(number, Ticker(scheduler, TIMERS).tick)
    scheduler.run_until(EVENTS)
    return scheduler.events


def run_simpy() -> int:
    """Run the same work on simpy."""
    import simpy

    environment = simpy.Environment()
    count = [0]

    def tick(delay: int, first: int) -> Generator[Any, Any]:
        yield environment.timeout(first)
        while True:
            count[0] += 1
            yield environment.timeout(delay)

    for number in range(TIMERS):
        environment.process(tick(TIMERS, number))
    environment.run(until=EVENTS + 1)
    return count[0]


def events_per_second(work: Callable[[], int]) -> float:
    """Return the best rate of five runs, in events per CPU-second."""
    best = 0.0
    for _ in range(5):
        began = time.process_time()
        events = work()
        best = max(best, events / (time.process_time() - began))
    return best


def main() -> None:
    """Print both rates and their ratio."""
    ours = events_per_second(run_kernel)
    print(f"bare kernel                {ours:12,.0f} events per CPU-second")
    try:
        theirs = events_per_second(run_simpy)
    except ModuleNotFoundError:
        print("simpy                      not installed: pip install simpy")
    else:
        print(f"simpy, same work           {theirs:12,.0f} events per CPU-second   ratio {ours / theirs:.1f}")


if __name__ == "__main__":
    main()
