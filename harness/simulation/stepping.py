"""Drives a simulated cluster step by step, for code that must react to what the cluster does.

A fixed schedule cannot say "just after this acknowledgement" or "until the service is back".
"""

from collections.abc import Callable, Sequence
from dataclasses import replace
from typing import Protocol

from fencepost.model.cluster.simulated_cluster import SimulatedCluster
from fencepost.nemesis.core.faults import Fault
from fencepost.nemesis.schedule.injector import Injector

#: The duration of a fault, or of a run, until a step ends it.
OPEN_END_US = 1 << 50
#: Another name would change the random choices, and with them the answers of `advise`.
_STREAM = "faults of advise"


class Clock(Protocol):
    @property
    def now_us(self) -> int:
        """Virtual microseconds since the start."""


def advance_until(
    clock: Clock, advance: Callable[[int], None], condition: Callable[[], object], limit_us: int, every_us: int
) -> bool:
    """Let virtual time pass until the condition holds, at most for `limit_us`. Return whether it holds.

    advance: moves the clock forward by at most this time.
    """
    end_us = clock.now_us + limit_us
    while not condition():
        if clock.now_us >= end_us:
            return False
        advance(min(every_us, end_us - clock.now_us))
    return True


class Stepper:
    """Injects faults into a cluster, ends them, and waits. The cluster may have any recorder.

    step_us: how often `wait_until` checks its condition by default.
    faults: those injected so far, as a schedule would have them.
    """

    def __init__(self, cluster: SimulatedCluster, step_us: int) -> None:
        self.cluster = cluster
        self.step_us = step_us
        self.faults: list[Fault] = []
        self._injectors: list[Injector] = []

    @property
    def now_us(self) -> int:
        """Virtual microseconds since the start."""
        return self.cluster.now_us

    def wait_until(self, condition: Callable[[], object], limit_us: int, every_us: int | None = None) -> bool:
        """Run until the condition holds, at most for `limit_us`. Return whether it holds."""
        return advance_until(self, self._advance, condition, limit_us, every_us or self.step_us)

    def sleep(self, time_us: int) -> None:
        """Advance the simulation by this time."""
        self.wait_until(lambda: False, time_us, time_us)

    def wake(self) -> None:
        """Make `wait_until` check its condition right after the simulator's current event."""
        self.cluster.simulation.scheduler.stopped = True

    def _advance(self, time_us: int) -> None:
        self.cluster.simulation.scheduler.stopped = False
        self.cluster.run_until(self.now_us + time_us)

    def inject(self, faults: Sequence[Fault]) -> list[int]:
        """Begin faults at once, and return their numbers. They last until `end`, whatever their duration."""
        first = len(self.faults)
        for fault in faults:
            # "asked" forces the fault, even if it destroys the last copy of committed data.
            self.faults.append(replace(fault, at_us=self.now_us + 1, duration_us=OPEN_END_US, asked=True))
            self._injectors.append(
                Injector(self.cluster, self.faults[-1:], lambda _: self.cluster.simulation.streams(_STREAM))
            )
            self._injectors[-1].start()
        self.sleep(2)  # the faults begin after 1 microsecond
        return list(range(first, len(self.faults)))

    def end(self, number: int) -> None:
        """End a fault now."""
        fault = self.faults[number]
        self.faults[number] = replace(fault, duration_us=self.now_us - fault.begin_us)
        self._injectors[number].leave_out(0)  # ends the only fault of this injector
