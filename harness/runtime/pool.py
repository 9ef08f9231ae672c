"""A pool of worker processes that survives the death of a worker.

Each worker has one item at a time. When a worker dies, the result of its item reports that, and a new worker replaces
it. Workers are spawned, not forked, so they start the same way on every system. They ignore Ctrl-C: the parent decides
when to stop.
"""

import contextlib
import multiprocessing
import signal
import threading
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from multiprocessing.connection import Connection, wait
from multiprocessing.process import BaseProcess
from typing import Any

from fencepost.harness.runtime.gc_tuning import infrequent_gc
from fencepost.histories.errors import FencepostError

#: The pool gives up after this many worker deaths without a result between them.
MAX_DEATHS = 5


#: In a worker process, the connection to the parent.
_parent_connections: list[Connection] = []


@dataclass(frozen=True, slots=True)
class TaskResult:
    """The result for one item: a value, the error that the task raised, or how its worker died.

    is_part: the value is an intermediate result (see `report`); more results for this item follow.
    """

    item: Any
    value: Any = None
    error: FencepostError | None = None
    death: str | None = None
    is_part: bool = False


class NotYet:
    """A placeholder that the item iterator yields while the next item depends on pending results."""


@dataclass(slots=True)
class _Worker:
    process: BaseProcess
    connection: Connection
    item: Any = None
    busy: bool = False


class Pool:
    """Runs `task(item)` in `jobs` processes. The task is a module-level function; items and values must pickle."""

    def __init__(self, jobs: int, task: Callable[[Any], Any]) -> None:
        self._jobs = jobs
        self._task = task
        self._context = multiprocessing.get_context("spawn")
        self._workers: list[_Worker] = []
        self._deaths_in_a_row = 0
        self.deaths = 0

    def run(self, items: Iterator[Any]) -> Iterator[TaskResult]:
        """Yield results in the order of completion. Close the generator to stop early."""
        try:
            self._fill(items)
            while self._workers:
                yield from self._collect()
                self._fill(items)
        finally:
            self.end()

    def busy(self) -> list[Any]:
        """Return the items that workers are processing."""
        return [worker.item for worker in self._workers if worker.busy]

    def _fill(self, items: Iterator[Any]) -> None:
        """Give every idle worker an item. Start workers as needed, and stop idle ones when no items are left.

        `NotYet` means that a busy worker has the result that the next item needs. Idle workers wait for that result.
        """
        idle = [worker for worker in self._workers if not worker.busy]
        while idle or len(self._workers) < self._jobs:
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

    def _collect(self) -> Iterator[TaskResult]:
        by_connection = {worker.connection: worker for worker in self._workers}
        for ready in wait(list(by_connection)):
            worker = by_connection[ready]  # type: ignore[index]
            try:
                value, error, is_part = worker.connection.recv()
            except (EOFError, OSError):
                yield self._handle_death(worker)
                continue
            self._deaths_in_a_row = 0
            worker.busy = is_part
            yield TaskResult(worker.item, value, error, is_part=is_part)

    def _handle_death(self, worker: _Worker) -> TaskResult:
        self._workers.remove(worker)
        worker.connection.close()
        worker.process.join(5)
        self.deaths += 1
        self._deaths_in_a_row += 1
        if self._deaths_in_a_row >= MAX_DEATHS:
            raise FencepostError(f"{MAX_DEATHS} worker processes died in a row ({_cause_of_death(worker.process)})")
        return TaskResult(worker.item, death=_cause_of_death(worker.process))

    def _start_worker(self) -> _Worker:
        ours, theirs = self._context.Pipe()
        process = self._context.Process(target=_work, args=(theirs, self._task), daemon=True)
        with _interrupts_ignored():
            process.start()
        theirs.close()
        worker = _Worker(process, ours)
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
        for worker in self._workers:
            worker.process.join(5)
            worker.connection.close()


def _work(connection: Connection, task: Callable[[Any], Any]) -> None:
    """A worker's main loop: receive items and send results until the parent closes the connection."""
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    _parent_connections.append(connection)
    with infrequent_gc(), contextlib.suppress(EOFError, OSError):
        while True:
            item = connection.recv()
            try:
                answer: tuple[Any, FencepostError | None, bool] = (task(item), None, False)
            except FencepostError as error:
                answer = (None, error, False)
            connection.send(answer)


def report(part: Any) -> None:
    """Send the parent an intermediate result for the current item. Does nothing outside a worker process."""
    for connection in _parent_connections:
        connection.send((part, None, True))


@contextlib.contextmanager
def _interrupts_ignored() -> Iterator[None]:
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
