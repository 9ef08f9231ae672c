"""A pool of worker processes that survives the death of a worker.

Each worker has one item at a time. When a worker dies, the result of its item reports that, and a new worker replaces
it. Workers are spawned, not forked, so they start the same way on every system. They ignore Ctrl-C: the parent decides
when to stop.

A task may set itself a deadline, which the parent keeps. A worker that misses it is asked for its stacks and its task's
log, and is then ended. The stacks come even if native code holds the interpreter's lock.
"""

import contextlib
import faulthandler
import math
import multiprocessing
import os
import pickle
import signal
import threading
import time
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from multiprocessing.connection import Connection, wait
from multiprocessing.process import BaseProcess
from typing import Any, NamedTuple, Protocol

from fencepost.harness.runtime.concurrency_limit import INTERVAL_S, ConcurrencyLimit
from fencepost.harness.runtime.gc_tuning import freeze_once, infrequent_gc
from fencepost.histories.errors import FencepostError

#: The pool gives up after this many worker deaths without a result between them.
MAX_DEATHS = 5
#: How long a worker that is ended may take to stop the processes of its task. Then it is killed.
_CLEANUP_S = 300
#: The same for one that has missed its deadline, and so probably hangs.
_OVERDUE_CLEANUP_S = 45
_HAS_DEADLINES = hasattr(signal, "SIGUSR1")


#: In a worker process, the connection to the parent.
_parent_connections: list[Connection] = []
#: In a worker process, what returns the log of its task.
_logs: list[Callable[[], Iterable[str]]] = []


class _Deadline(NamedTuple):
    """A worker's message that it is to be done within this time."""

    limit_s: float


class Overdue(NamedTuple):
    """The time limit that a task has exceeded, with its worker's stack traces and log."""

    limit_s: float
    text: str


@dataclass(frozen=True, slots=True)
class TaskResult:
    """The result for one item: a value, the error that the task raised, or how its worker died.

    is_part: the value is an intermediate result (see `report`); more results for this item follow.
    overdue: set beside `death` if the worker was ended at its deadline.
    """

    item: Any
    value: Any = None
    error: FencepostError | None = None
    death: str | None = None
    is_part: bool = False
    overdue: Overdue | None = None


class NotYet:
    """A placeholder that the item iterator yields while the next item depends on pending results."""


class WorkersLostError(FencepostError):
    """No further item can be run. The results so far are still good."""


class TaskPool(Protocol):
    """What `Pool` and the pool of a Dask cluster have in common.

    is_remote: the workers may be on other machines.
    deaths: how many items have lost their worker.
    """

    is_remote: bool
    deaths: int

    @property
    def workers(self) -> int:
        """The number of workers."""

    @property
    def capacity(self) -> int:
        """The number of items that keep all workers busy."""

    def run(self, items: Iterator[Any], deadline: float | None = None) -> Iterator[TaskResult]:
        """Yield results in the order of completion, until the monotonic `deadline`. Raises WorkersLostError."""

    def end(self) -> None:
        """Give up the items that are not done."""


#: Returns a pool for a number of local processes and a task.
MakePool = Callable[[int, Callable[[Any], Any]], TaskPool]


@dataclass(slots=True)
class _Worker:
    process: BaseProcess
    connection: Connection
    stacks: Connection
    item: Any = None
    busy: bool = False
    limit_s: float = math.inf
    due_s: float = math.inf
    is_overdue: bool = False

    def enforce_deadline(self) -> None:
        """Signal an overdue worker to dump its stacks and exit. On the second call, kill it."""
        assert self.process.pid is not None
        if self.is_overdue:
            self.process.kill()
        elif self.process.is_alive():
            os.kill(self.process.pid, signal.SIGUSR1)
        self.is_overdue, self.due_s = True, time.monotonic() + _OVERDUE_CLEANUP_S


class Pool:
    """Runs `task(item)` in `jobs` processes. The task is a module-level function; items and values must pickle.

    room: decides how many processes work at once; None for all.
    """

    is_remote = False

    def __init__(self, jobs: int, task: Callable[[Any], Any], room: ConcurrencyLimit | None = None) -> None:
        self._room = room
        self.workers = self.capacity = jobs
        self._task = task
        self._context = multiprocessing.get_context("spawn")
        self._workers: list[_Worker] = []
        self._deaths_in_a_row = 0
        self.deaths = 0

    def run(self, items: Iterator[Any], deadline: float | None = None) -> Iterator[TaskResult]:
        """Yield results in the order of completion, until the monotonic `deadline`. Raises WorkersLostError."""
        try:
            self._fill(items)
            while self._workers and (deadline is None or time.monotonic() < deadline):
                yield from self._collect(math.inf if deadline is None else deadline)
                self._fill(items)
        finally:
            self.end()

    def _fill(self, items: Iterator[Any]) -> None:
        """Give every idle worker an item. Start workers as needed, and stop idle ones when no items are left.

        `NotYet` means that a busy worker has the result that the next item needs. Idle workers wait for that result.
        """
        idle = [worker for worker in self._workers if not worker.busy]
        while idle or len(self._workers) < self.workers:
            if self._room is not None and not self._room.admits(len(self._workers) - len(idle)):
                return
            try:
                item = next(items)
            except StopIteration:
                for worker in idle:
                    self._stop_worker(worker)
                return
            if isinstance(item, NotYet):
                return
            worker = idle.pop() if idle else self._start_worker()
            worker.item, worker.busy = item, True
            # A worker that has just died is noticed when its connection is read.
            with contextlib.suppress(OSError):
                worker.connection.send(item)

    def _collect(self, until_s: float) -> Iterator[TaskResult]:
        by_connection = {worker.connection: worker for worker in self._workers}
        until_s = min(until_s, *(worker.due_s for worker in self._workers))
        ready = wait(list(by_connection), min(3600 if self._room is None else INTERVAL_S, until_s - time.monotonic()))
        for worker in self._workers:
            if worker.connection not in ready and worker.due_s <= time.monotonic():
                worker.enforce_deadline()
        for connection in ready:
            worker = by_connection[connection]  # type: ignore[index]
            try:
                message = worker.connection.recv()
            except EOFError, OSError:
                death = self._handle_death(worker)
                if worker.busy:  # An idle worker's last item already has its result.
                    yield death
                continue
            if worker.is_overdue:
                continue
            if isinstance(message, _Deadline):
                worker.limit_s, worker.due_s = message.limit_s, time.monotonic() + message.limit_s
                continue
            value, error, is_part = message
            self._deaths_in_a_row = 0
            worker.busy, worker.due_s = is_part, worker.due_s if is_part else math.inf
            yield TaskResult(worker.item, value, error, is_part=is_part)

    def _handle_death(self, worker: _Worker) -> TaskResult:
        self._stop_worker(worker)
        if worker.is_overdue:
            worker.process.kill()
            told = os.read(worker.stacks.fileno(), 1 << 20) if worker.stacks.poll() else b""
            overdue = Overdue(worker.limit_s, told.decode(errors="replace"))
            return TaskResult(worker.item, death="it missed its deadline", overdue=overdue)
        self.deaths += 1
        self._deaths_in_a_row += 1
        if self._deaths_in_a_row >= MAX_DEATHS:
            raise WorkersLostError(f"{MAX_DEATHS} worker processes died in a row ({_cause_of_death(worker.process)})")
        return TaskResult(worker.item, death=_cause_of_death(worker.process))

    def _start_worker(self) -> _Worker:
        ours, theirs = self._context.Pipe()
        stacks, their_stacks = self._context.Pipe(duplex=False)
        process = self._context.Process(
            target=_work, args=(theirs, their_stacks, pickle.dumps(self._task)), daemon=True
        )
        with interrupts_ignored():
            process.start()
        theirs.close()
        their_stacks.close()
        worker = _Worker(process, ours, stacks)
        self._workers.append(worker)
        return worker

    def _stop_worker(self, worker: _Worker) -> None:
        self._workers.remove(worker)
        worker.connection.close()
        worker.process.join(5)

    def end(self) -> None:
        """Terminate all workers, including busy ones."""
        for worker in self._workers:
            worker.process.terminate()
            worker.connection.close()  # A task may swallow the signal. Its worker must not wait for the next item.
        deadline_s = time.monotonic() + _CLEANUP_S
        for worker in self._workers:
            worker.process.join(max(0, deadline_s - time.monotonic()))
            worker.process.kill()  # If it hangs, Python would wait for it at exit, without a limit.
        self._workers.clear()


class ThisProcess:
    """A pool without workers, for tasks that need the terminal. Its items must not wait for each other."""

    is_remote, deaths, workers, capacity = False, 0, 1, 1

    def __init__(self, _jobs: int, task: Callable[[Any], Any]) -> None:
        self._task = task

    def run(self, items: Iterator[Any], deadline: float | None = None) -> Iterator[TaskResult]:
        """Yield the result of each item. Raises what the task raises."""
        return (TaskResult(item, self._task(item)) for item in items)

    def end(self) -> None:
        """Do nothing: this pool has no workers to stop."""


def _work(connection: Connection, stacks: Connection, pickled_task: bytes) -> None:
    """A worker's main loop: receive items and send results until the parent closes the connection."""
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    _parent_connections.append(connection)
    if _HAS_DEADLINES:
        signal.signal(signal.SIGUSR1, lambda *_: _end_overdue(stacks))
        faulthandler.register(signal.SIGUSR1, stacks.fileno(), chain=True)
    threading.Thread(target=_end_with_parent, name="parent watch", daemon=True).start()
    with infrequent_gc(), contextlib.suppress(EOFError, OSError):
        task = pickle.loads(pickled_task)  # its modules are imported faster here, with few collections
        while True:
            item = connection.recv()
            try:
                answer: tuple[Any, FencepostError | None, bool] = (task(item), None, False)
            except FencepostError as error:
                answer = (None, error, False)
            connection.send(answer)
            freeze_once()  # the first task has imported what the others need


def set_deadline(limit_s: float, log: Callable[[], Iterable[str]] = tuple) -> None:
    """Let the parent end this worker unless its item is done, or has a new deadline, within this time.

    log: returns the lines that the parent then gets, beside the stacks.
    Does nothing outside a worker process.
    """
    if not _HAS_DEADLINES:
        return
    for connection in _parent_connections:
        _logs[:] = [log]
        connection.send(_Deadline(limit_s))


def _end_overdue(stacks: Connection) -> None:
    os.write(stacks.fileno(), "".join(f"\n{line}" for log in _logs for line in log()).encode(errors="replace"))
    raise SystemExit(128 + signal.SIGUSR1)


def _end_with_parent() -> None:
    """Wait for the parent process to exit, and then terminate this worker.

    A parent that is killed cannot end its workers, and a task may take minutes.
    """
    if (parent := multiprocessing.parent_process()) is not None:
        parent.join()
        os.kill(os.getpid(), signal.SIGTERM)


@contextlib.contextmanager
def ending_cleanly() -> Iterator[None]:
    """For a task that starts processes: if its worker is ended, raise SystemExit in the block, so that it cleans up."""

    def end(number: int, _frame: object) -> None:
        signal.signal(signal.SIGTERM, lambda *_: None)  # the cleanup is not interrupted
        raise SystemExit(128 + number)

    if not _parent_connections or threading.current_thread() is not threading.main_thread():
        yield
        return
    # A handler, unlike the worker's SIG_IGN, is not inherited by the programs that the task starts.
    handlers = {signal.SIGTERM: end, signal.SIGHUP: lambda *_: None, signal.SIGINT: lambda *_: None}
    before = {number: signal.signal(number, handler) for number, handler in handlers.items()}
    try:
        yield
    finally:
        for number, handler in before.items():
            signal.signal(number, handler)


def available_cpus() -> int:
    """Return the number of CPUs that this process may use."""
    return len(os.sched_getaffinity(0)) if hasattr(os, "sched_getaffinity") else os.cpu_count() or 1


def report(part: Any) -> None:
    """Send the parent an intermediate result for the current item. Does nothing outside a worker process."""
    for connection in _parent_connections:
        connection.send((part, None, True))


@contextlib.contextmanager
def interrupts_ignored() -> Iterator[None]:
    """Ignore Ctrl-C inside the block. A process that is started there inherits this from its first moment."""
    if threading.current_thread() is not threading.main_thread():
        yield
        return
    before = signal.signal(signal.SIGINT, signal.SIG_IGN)
    try:
        yield
    finally:
        signal.signal(signal.SIGINT, before)


def _cause_of_death(process: BaseProcess) -> str:
    code = process.exitcode
    if code is not None and code < 0:
        try:
            return f"killed by {signal.Signals(-code).name}"
        except ValueError:
            return f"killed by signal {-code}"
    return f"exit code {code}"
