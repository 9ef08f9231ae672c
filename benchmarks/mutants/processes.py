"""Runs each task in a forked process of its own, which may loop for ever or use up its memory."""

import multiprocessing
import resource
import signal
import sys
from collections import deque
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, field
from multiprocessing.connection import Connection, wait
from typing import Any

_MAX_MEMORY_BYTES = 4 << 30

#: A task yields its results one by one, so that the parent has the earlier ones if the process dies.
Task = Callable[[], Iterable[Any]]


@dataclass(slots=True)
class Finished:
    """What a task has yielded, and the exit code of its process: negative for a signal, None while it runs."""

    values: list[Any] = field(default_factory=list)
    exit_code: int | None = None

    @property
    def timed_out(self) -> bool:
        """Whether the process exceeded the limit of `limit_cpu`."""
        return self.exit_code == -signal.SIGPROF


def limit_cpu(limit_s: float) -> None:
    """Let the operating system kill this process after so much more CPU time. A later call replaces the limit."""
    signal.setitimer(signal.ITIMER_PROF, limit_s)


def cpu_used_s() -> float:
    """Return the CPU time of this process and of its finished descendants."""
    usages = map(resource.getrusage, (resource.RUSAGE_SELF, resource.RUSAGE_CHILDREN))
    return sum(usage.ru_utime + usage.ru_stime for usage in usages)


def run_forked(tasks: Iterable[Task], jobs: int) -> Iterator[Finished]:
    """Yield the result of each task, in the order of the tasks. Closing the iterator kills the remaining processes."""
    context, waiting = multiprocessing.get_context("fork"), iter(tasks)
    results: deque[Finished] = deque()
    running: dict[Any, tuple[Any, Finished]] = {}
    try:
        while True:
            while len(running) < jobs and (task := next(waiting, None)) is not None:
                reader, writer = context.Pipe(duplex=False)
                process = context.Process(target=_serve, args=(task, reader, writer))
                process.start()
                writer.close()
                results.append(Finished())
                running[reader] = process, results[-1]
            if not running:
                return
            for reader in wait(list(running)):
                process, result = running[reader]
                try:
                    result.values.append(reader.recv())
                except EOFError:
                    process.join()
                    result.exit_code = process.exitcode
                    reader.close()
                    del running[reader]
            while results and results[0].exit_code is not None:
                yield results.popleft()
    finally:
        for reader, (process, _) in running.items():
            process.kill()
            process.join()
            reader.close()


def _serve(task: Task, reader: Connection, writer: Connection) -> None:
    # Without a reader of its own, the process ends at its next result if the parent has been killed.
    reader.close()
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    signal.signal(signal.SIGPROF, signal.SIG_DFL)
    if sys.platform == "linux" and resource.getrlimit(resource.RLIMIT_DATA)[0] == resource.RLIM_INFINITY:
        resource.setrlimit(resource.RLIMIT_DATA, (_MAX_MEMORY_BYTES, _MAX_MEMORY_BYTES))
    for value in task():
        writer.send(value)
