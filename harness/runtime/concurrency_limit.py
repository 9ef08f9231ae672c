"""Measures whether a Linux machine has room for one more run, within the limits of its container."""

import contextlib
import math
import os
import time
from pathlib import Path

_CGROUP = Path("/sys/fs/cgroup")
#: The CPUs are watched for this long before each further run starts.
INTERVAL_S = 0.25
#: So much of one CPU must have been idle in that time.
_SPARE_CPUS = 0.5


def available_bytes() -> int:
    """Return the memory that further processes can have."""
    free = 1024 * int(Path("/proc/meminfo").read_text().partition("MemAvailable:")[2].split()[0])
    with contextlib.suppress(OSError, ValueError):
        return min(free, int((_CGROUP / "memory.max").read_text()) - _statistic("memory.stat", "anon"))
    with contextlib.suppress(OSError, ValueError):  # cgroups of version 1
        limit = _statistic("memory/memory.stat", "hierarchical_memory_limit")
        return min(free, limit - _statistic("memory/memory.stat", "total_rss"))
    return free


def total_bytes() -> int:
    """Return the memory of the machine, or the lower limit of this container. It works on macOS too."""
    limits = [os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE")]
    with contextlib.suppress(OSError, ValueError):
        limits.append(int((_CGROUP / "memory.max").read_text()))
    with contextlib.suppress(OSError, ValueError):  # cgroups of version 1
        limits.append(_statistic("memory/memory.stat", "hierarchical_memory_limit"))
    return min(limits)


def cpu_quota() -> float:
    """Return the number of CPUs to which a container is limited, or infinity."""
    with contextlib.suppress(OSError, ValueError):
        quota_us, period_us = map(int, (_CGROUP / "cpu.max").read_text().split())
        return quota_us / period_us
    with contextlib.suppress(OSError, ValueError):  # cgroups of version 1
        if (quota_us := int((_CGROUP / "cpu/cpu.cfs_quota_us").read_text())) > 0:
            return quota_us / int((_CGROUP / "cpu/cpu.cfs_period_us").read_text())
    return math.inf


def _statistic(file: str, name: str) -> int:
    words = (_CGROUP / file).read_text().split()
    return int(words[words.index(name) + 1])


def _idle_s() -> float:
    """Return a counter of the CPU time that this process could have had, and that nobody has used."""
    own = {f"cpu{number}" for number in os.sched_getaffinity(0)}
    if (quota := cpu_quota()) < len(own):
        with contextlib.suppress(OSError, ValueError):
            return quota * time.monotonic() - _statistic("cpu.stat", "usage_usec") / 1e6
    rows = map(str.split, Path("/proc/stat").read_text().splitlines())
    return sum(int(row[4]) + int(row[5]) for row in rows if row[0] in own) / os.sysconf("SC_CLK_TCK")


class ConcurrencyLimit:
    """Lets `least` runs go on at once, and one more whenever the CPUs have been idle."""

    def __init__(self, least: int) -> None:
        self._least = least
        self._since_s = time.monotonic()
        self._idle_s = _idle_s()

    def admits(self, running: int) -> bool:
        """Return whether another run may start beside those that are running."""
        if running < self._least:
            return True
        if (passed_s := time.monotonic() - self._since_s) < INTERVAL_S:
            return False
        spare_s = _idle_s() - self._idle_s
        self._since_s += passed_s
        self._idle_s += spare_s
        return spare_s >= _SPARE_CPUS * passed_s
