"""Limits on the wall-clock time and memory for reading and checking a history.

The search for a linearization can take exponential time and memory. So a checker calls `spend` now and then, with the
number of search states (configurations) that it has visited since, or 0. `Exhausted` makes the verdict `unknown`.
"""

import os
import time
from pathlib import Path

from fencepost.checkers.core.budget import Exhausted

_STATM = Path("/proc/self/statm")
_PAGE_BYTES = os.sysconf("SC_PAGE_SIZE") if hasattr(os, "sysconf") else 4096
#: The process may exceed the limit by this factor, because freed memory does not return to the system at once.
_SLACK = 1.1
#: Seconds between two memory measurements, unless a search reports work. Each measurement costs a system call.
_MEASURE_INTERVAL_S = 0.01


class WallBudget:
    """Limits the time and the growth of memory, both counted from the creation of the budget.

    None means no limit. The searches count their own memory. The history and the model's states are measured as the
    resident memory of the process, which works only on Linux.
    """

    def __init__(self, timeout_s: float | None, memory_bytes: int | None = None) -> None:
        self.timeout_s = timeout_s
        self.memory_bytes = memory_bytes
        self._next_measurement_s = time.monotonic()
        self._deadline_s = None if timeout_s is None else self._next_measurement_s + timeout_s
        self._before_bytes = 0 if memory_bytes is None else resident_bytes()

    def spend(self, configurations: int) -> None:
        """Raise Exhausted if the time is over or the process has grown too much."""
        now_s = time.monotonic()
        if self._deadline_s is not None and now_s >= self._deadline_s:
            raise Exhausted(f"the time limit of {self.timeout_s:g} s")
        if self.memory_bytes is not None and (configurations or now_s >= self._next_measurement_s):
            self._next_measurement_s = now_s + _MEASURE_INTERVAL_S
            if resident_bytes() - self._before_bytes > _SLACK * self.memory_bytes:
                raise Exhausted(f"the memory limit of {self.memory_bytes:,} bytes")


def resident_bytes() -> int:
    """Return the resident memory of this process, or 0 if the system does not report it."""
    try:
        return int(_STATM.read_text(encoding="ascii").split()[1]) * _PAGE_BYTES
    except OSError:
        return 0
