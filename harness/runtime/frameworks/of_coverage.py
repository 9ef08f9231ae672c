"""Gives coverage.py the lines that a forked process has run.

coverage.py's support for forks needs a setting, names its files by the process id and by chance, which both follow the
seed here, and misses a process that a fault kills.

In virtual time, a test's coroutine runs in a fork of the test's process. The fork sends the result of `covered` before
it ends, and the test's process passes that to `add_covered`.
"""

import sys
from typing import Any

from fencepost.harness.runtime.frameworks.attributes import missing

#: By file, the lines or the branches.
Covered = dict[str, set[Any]]


def covered() -> Covered:
    """Return what this process has measured and not yet saved. It is empty unless coverage.py is running."""
    return {} if _running() is None else _running()._collector.data


def changed() -> list[str]:
    """Return the private attributes that we need and the running coverage.py lacks."""
    return [] if _running() is None else missing(_running(), {"_collector.data": dict})


def _running() -> Any:
    module = sys.modules.get("coverage")
    return module.Coverage.current() if module is not None and hasattr(module, "Coverage") else None


def add_covered(lines: Covered) -> None:
    """Count these lines as run by this process."""
    own = covered()
    for file, numbers in lines.items():
        own.setdefault(file, set()).update(numbers)
