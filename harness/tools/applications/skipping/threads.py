"""Finds the processes and threads of a run in /proc, and tells whether any of them can run.

The library books each thread's deadline as `page.tasks[tid].due_ns`; that is 0 outside a wait. When the clock gets
there, `wake` ends the wait with a signal.
"""

import contextlib
import ctypes
import os
import threading
import time
from collections.abc import Collection
from dataclasses import dataclass, field
from typing import NamedTuple, Self

from fencepost.harness.tools.applications.skipping.page import WAKE_SIGNAL, Page, ThreadEntry

#: States of a thread, as in proc_pid_stat(5). One that waits for a disk counts as busy.
ASLEEP, GONE, _BUSY = b"S", b"X", b"RD"
#: The low bits of the id of a CPU clock, as clock_getcpuclockid and pthread_getcpuclockid make it.
_OF_PROCESS, _OF_THREAD = 2, 6


def read_proc(path: str) -> bytes:
    """Return a file below /proc, or nothing if its process is gone or hidden."""
    try:
        with open(f"/proc/{path}", "rb", buffering=0) as file:
            return file.readall()
    except OSError:
        return b""


def _ids_in(folder: str) -> set[int]:
    try:
        return {int(name) for name in os.listdir(folder) if name.isdigit()}
    except FileNotFoundError, ProcessLookupError:
        return set()


def _cpu_ns(task_id: int, kind: int) -> int:
    try:
        return time.clock_gettime_ns(~task_id << 3 | kind)
    except OSError:
        return 0


class _Stat(NamedTuple):
    """The fields of proc_pid_stat(5) that tell whose a process is.

    is_loading: it is in the middle of exec, with new memory but no code yet.
    layout: the addresses of its code and stack, which exec changes.
    """

    parent: int
    group: int
    session: int
    is_loading: bool
    layout: tuple[int, int, int]

    @classmethod
    def of(cls, pid: int) -> Self | None:
        """Read them; None if the process is gone."""
        if not (fields := read_proc(f"{pid}/stat").rpartition(b") ")[2].split()):
            return None
        parent, group, session = map(int, fields[1:4])
        memory, _, _, code, code_end, stack = map(int, fields[20:26])
        return cls(parent, group, session, fields[0] in _BUSY and memory > 0 and code == 0, (code, code_end, stack))


class Thread:
    """A thread that is watched through /proc.

    Its files stay open, because they are read thousands of times a second. Raises OSError.

    task: what the library notes about it.
    woken_for_ns: the last deadline for which it got the signal.
    """

    def __init__(self, pid: int, tid: int, task: ThreadEntry) -> None:
        self.pid, self.tid, self.task, self.woken_for_ns = pid, tid, task, 0
        self._stat = os.open(f"/proc/{pid}/task/{tid}/stat", os.O_RDONLY)
        self._call: int | None = None

    @property
    def is_booked(self) -> bool:
        """Whether the thread waits for a deadline that the clock library has noted, and has not been woken yet."""
        return self.task.due_ns not in (0, self.woken_for_ns)

    def state(self) -> bytes:
        """Return the thread's state from /proc, such as R (running) or S (sleeping)."""
        try:
            # The file begins with "id (name) state", which fits into 40 bytes.
            return os.pread(self._stat, 40, 0).rpartition(b") ")[2][:1]
        except OSError:
            return GONE

    def call(self) -> bytes:
        """Return the system call in which the thread is blocked, as in proc_pid_syscall(5); empty if that is hidden."""
        try:
            if self._call is None:
                self._call = os.open(f"/proc/{self.pid}/task/{self.tid}/syscall", os.O_RDONLY)
            return os.pread(self._call, 256, 0)
        except OSError:
            return b""

    def close(self) -> None:
        """Close the thread's files in /proc."""
        os.close(self._stat)
        if self._call is not None:
            os.close(self._call)


@dataclass(slots=True)
class WatchedProcess:
    """A process whose threads must all sleep before the clock may jump.

    task: what the library notes about it.
    cpu_ns: the CPU time that it had used at the last look.
    understood_cpu_ns: that time when its waits were last found safe to skip. They cannot change unless it runs.
    """

    pid: int
    task: ThreadEntry
    threads: dict[int, Thread] = field(default_factory=dict)
    cpu_ns: int = 0
    understood_cpu_ns: int = -1

    @property
    def name(self) -> str:
        """The name of the process's program."""
        return read_proc(f"{self.pid}/comm").decode(errors="replace").strip() or "a program"


class RunThreads:
    """The calling thread, and all threads and processes that Fencepost starts from now on, with their descendants.

    mark: a variable in their environment, by which those are found whose parents have ended.
    programs: the processes apart from Fencepost's own, by id.
    """

    def __init__(self, page: Page, mark: bytes) -> None:
        self._page, self._mark = page, mark
        self.programs: dict[int, WatchedProcess] = {}
        self._own, self._leader = WatchedProcess(os.getpid(), ThreadEntry()), threading.get_native_id()
        self._other_threads = _ids_in("/proc/self/task") - {self._leader}
        self._other_processes = _ids_in("/proc")
        self._of_programs: list[Thread] = []
        self._databases: dict[int, WatchedProcess] = {}
        #: The thread of a database that was busy at the last look, if any was.
        self._serving: Thread | None = None
        #: The thread that was last seen busy, or was woken, comes first.
        self._all: list[Thread] = []
        self._load = os.open("/proc/loadavg", os.O_RDONLY)
        self._used_ns = 0
        self._tgkill = ctypes.CDLL(None).tgkill

    @property
    def leader(self) -> Thread | None:
        """The thread that created this object; None if it is the one that moves the clock, which is not watched."""
        return self._own.threads.get(self._leader)

    @property
    def has_databases(self) -> bool:
        return bool(self._databases)

    def leave_out_running(self, databases: Collection[int]) -> None:
        """Do not count the processes that were started so far, or their descendants. Call it before `find`.

        databases: those among them that `is_database_busy` looks at, with their later descendants.
        """
        self._other_processes = _ids_in("/proc")
        self._databases = {pid: WatchedProcess(pid, ThreadEntry()) for pid in databases}

    def newest_id(self) -> bytes:
        """Return the id that the machine gave to a thread last. While it stays, there is nothing new to find."""
        return os.pread(self._load, 128, 0).rpartition(b" ")[2]

    def find(self) -> bool:
        """Scan /proc for the run's threads, except the caller. Raises OSError.

        Return whether they have changed, or a new process may yet turn out to be one of them.
        """
        pids, before = _ids_in("/proc"), set(self._all)
        self._other_processes &= pids
        new = sorted(pids - self._other_processes - self.programs.keys() - self._databases.keys())
        undecided = [pid for pid in new if not self._sort_in(pid)]
        self._serving = None
        for processes in (self.programs, self._databases):
            for process in list(processes.values()):
                self._set_threads(process, _ids_in(f"/proc/{process.pid}/task"))
                if not process.threads:
                    del processes[process.pid]
        self._set_threads(self._own, _ids_in("/proc/self/task") - self._other_threads - {threading.get_native_id()})
        self._of_programs = [thread for process in self.programs.values() for thread in process.threads.values()]
        if before == {*self._of_programs, *self._own.threads.values()}:
            return bool(undecided)
        self._all = [*self._of_programs, *self._own.threads.values()]
        return True

    def is_busy(self) -> bool:
        """Return whether a thread runs, or waits for a CPU or a disk."""
        for thread in self._all:
            if thread.state() in _BUSY:
                self._suspect(thread)
                return True
        return False

    def is_database_busy(self) -> bool:
        """Return whether a thread of a database can run.

        The newest processes come first, because they serve connections.
        """
        threads = (thread for process in reversed(self._databases.values()) for thread in process.threads.values())
        self._serving = next((thread for thread in threads if thread.state() in _BUSY), None)
        return self._serving is not None

    def is_suspect_busy(self) -> bool:
        """Return whether the thread that was last seen busy, or was woken, still is."""
        return bool(self._all) and (self._serving or self._all[0]).state() in _BUSY

    def programs_cpu_ns(self) -> int:
        """Return the CPU time that the programs have used."""
        for process in self.programs.values():
            if (cpu_ns := _cpu_ns(process.pid, _OF_PROCESS)) > process.cpu_ns:
                self._used_ns += cpu_ns - process.cpu_ns
                process.cpu_ns = cpu_ns
        return self._used_ns

    def own_cpu_ns(self) -> int:
        """Return the CPU time of the run's living threads in Fencepost."""
        return sum([_cpu_ns(tid, _OF_THREAD) for tid in self._own.threads])

    def sleepers(self) -> list[tuple[int, Thread]]:
        """Return (deadline, thread) for each thread that is yet to be woken."""
        return [
            (due_ns, thread)
            for thread in self._of_programs
            if (due_ns := thread.task.due_ns) and due_ns != thread.woken_for_ns
        ]

    def wake(self, thread: Thread, due_ns: int) -> None:
        """Signal a thread that its deadline has come. A paused thread gets the signal when it continues."""
        thread.woken_for_ns = due_ns
        # `find` may have dropped it since `sleepers`. Its file or its id may be another's by now.
        if thread in self._all and thread.state() != GONE:
            self._tgkill(thread.pid, thread.tid, WAKE_SIGNAL)
            self._suspect(thread)

    def close(self) -> None:
        """Close the files in /proc of all watched threads."""
        for process in (self._own, *self.programs.values(), *self._databases.values()):
            self._set_threads(process, set())
        os.close(self._load)

    def _suspect(self, thread: Thread) -> None:
        """Move a thread that is probably busy to the front, so that `is_busy` reads few files."""
        self._all.remove(thread)
        self._all.insert(0, thread)

    def _sort_in(self, pid: int) -> bool:
        """Decide whether a new process belongs to the run. Return False if the next `find` must try again."""
        if (stat := _Stat.of(pid)) is None:
            return True
        if stat.parent in self._databases:
            self._databases[pid] = WatchedProcess(pid, ThreadEntry())
        elif (
            stat.parent == self._own.pid
            or not self.programs.keys().isdisjoint((stat.parent, stat.group, stat.session))
            or self._mark in read_proc(f"{pid}/environ").split(b"\0")
        ):
            self.programs[pid] = WatchedProcess(pid, self._page.tasks[pid])
        elif stat.is_loading or (later := _Stat.of(pid)) is None or later.layout != stat.layout:
            return False  # an environment that is read during exec is empty, or cut short
        else:
            self._other_processes.add(pid)
        return True

    def _set_threads(self, process: WatchedProcess, tids: set[int]) -> None:
        for tid in process.threads.keys() - tids:
            ended = process.threads.pop(tid)
            ended.task.due_ns = 0
            ended.close()
        for tid in tids - process.threads.keys():
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):
                process.threads[tid] = Thread(process.pid, tid, self._page.tasks[tid])
                process.understood_cpu_ns = -1
