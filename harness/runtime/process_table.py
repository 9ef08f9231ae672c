"""The processes of this machine, with their parents and groups, as Linux shows them in /proc."""

import contextlib
import os
from collections.abc import Iterable
from pathlib import Path
from typing import NamedTuple

PROC = Path("/proc")


class TaskStatus(NamedTuple):
    """The first fields of /proc/PID/stat after the name.

    state: such as R (running), S (sleeping) or Z (zombie).
    """

    state: str
    parent: int


def status_of(task: Path) -> TaskStatus:
    """Return the status of a process or a thread."""
    state, parent, *_ = (task / "stat").read_text(errors="replace").rpartition(")")[2].split()
    return TaskStatus(state, int(parent))


def all_processes() -> list[int]:
    """Return the id of each process that this one can see."""
    return [int(path.name) for path in PROC.iterdir() if path.name.isdigit()]


def members(group: int) -> list[int]:
    """Return the processes of a process group."""
    members = []
    for pid in all_processes():
        with contextlib.suppress(OSError):
            if os.getpgid(pid) == group:
                members.append(pid)
    return members


def with_descendants(pids: Iterable[int]) -> list[int]:
    """Return these processes and all below them."""
    children: dict[int, list[int]] = {}
    for pid in all_processes():
        with contextlib.suppress(OSError):
            children.setdefault(status_of(PROC / str(pid)).parent, []).append(pid)
    all_pids = list(pids)
    for pid in all_pids:
        all_pids += children.pop(pid, ())
    return all_pids


def is_group_alive(group: int) -> bool:
    """Return whether a process of the group may still have open files."""
    try:
        os.killpg(group, 0)
    except OSError:
        return False
    if not PROC.exists():
        return True
    for pid in members(group):
        with contextlib.suppress(OSError):
            if any(status_of(task).state != "Z" for task in (PROC / f"{pid}/task").iterdir()):
                return True
    return False
