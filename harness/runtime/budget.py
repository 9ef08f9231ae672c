"""The budget of wall-clock time and memory within which a history is read and checked."""

import os
import time
from pathlib import Path

from fencepost.checkers.core.budget import Exhausted

_STATM = Path("/proc/self/statm")
_PAGE_BYTES = os.sysconf("SC_PAGE_SIZE") if hasattr(os, "sysconf") else 4096
#: The process may hold so much more than the limit: memory that was given back is not at once the system's.
_SLACK = 1.1
#: Between two looks at the process's memory, unless a search reports work: a look costs a system call.
_LOOK_S = 0.01


class WallBudget:
    """So many seconds, and so much more memory, since it was made.

    timeout_s: None for no limit of time. memory_bytes: None for no limit of memory. The searches count what they hold
    themselves; the history and the model's states are measured on the process, which works only on Linux.
    """

    def __init__(self, timeout_s: float | None, memory_bytes: int | None = None) -> None:
        self.timeout_s = timeout_s
        self.memory_bytes = memory_bytes
        self._look_s = time.monotonic()
        self._deadline_s = None if timeout_s is None else self._look_s + timeout_s
        self._before_bytes = 0 if memory_bytes is None else resident_bytes()

    def spend(self, configurations: int) -> None:
        """Raises Exhausted when the time is over, however much was done, or when the process has grown too much."""
        now_s = time.monotonic()
        if self._deadline_s is not None and now_s >= self._deadline_s:
            raise Exhausted(f"the time limit of {self.timeout_s:g} s")
        if self.memory_bytes is not None and (configurations or now_s >= self._look_s):
            self._look_s = now_s + _LOOK_S
            if resident_bytes() - self._before_bytes > _SLACK * self.memory_bytes:
                raise Exhausted(f"the memory limit of {self.memory_bytes:,} bytes")


def resident_bytes() -> int:
    """What the process holds in memory; 0 where the system does not tell."""
    try:
        return int(_STATM.read_text(encoding="ascii").split()[1]) * _PAGE_BYTES
    except OSError:
        return 0
