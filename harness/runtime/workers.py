"""An ordered parallel map on top of `Pool`.

Results come in the order of the items, so they do not depend on the number of processes. The processes stay alive
between calls of `Workers.run`.
"""

from collections import deque
from collections.abc import Callable, Iterable, Iterator
from functools import partial
from itertools import count
from types import TracebackType
from typing import Any, Self

from fencepost.harness.runtime.pool import MakePool, NotYet, Pool, TaskResult


class Workers[Item, Result]:
    """A context manager that runs `task`, a module-level function, in a pool; for one local job, in this process."""

    def __init__(self, task: Callable[[Item], Result], jobs: int = 1, make_pool: MakePool = Pool) -> None:
        self._task = task
        pool = make_pool(jobs, partial(_numbered, task))
        self._pool = pool if jobs > 1 or pool.is_remote else None
        self._waiting: deque[tuple[int, Item]] = deque()
        self._outcomes: Iterator[TaskResult] | None = None
        self._numbers = count()

    @property
    def remote(self) -> int | None:
        """The number of workers if they are those of a Dask cluster."""
        return self._pool.workers if self._pool is not None and self._pool.is_remote else None

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        if self._pool is not None:
            self._pool.end()

    def run(self, items: Iterable[Item]) -> Iterator[Result | None]:
        """Yield the result of each item in order, or None if its worker died.

        Some items are started ahead. The caller may stop iterating at any time.
        """
        if self._pool is None:
            yield from map(self._task, items)
            return
        source = iter(items)
        under_way = deque[int]()  # the numbers of the started items, in order
        done: dict[int, Result | None] = {}  # the results that wait for their turn, by number
        try:
            while True:
                while len(under_way) < self._pool.capacity and (item := next(source, None)) is not None:
                    under_way.append(next(self._numbers))
                    self._waiting.append((under_way[-1], item))
                if not under_way:
                    return
                while under_way[0] not in done:
                    done |= self._next()
                yield done.pop(under_way.popleft())
        finally:
            self._waiting.clear()

    def _next(self) -> dict[int, Result | None]:
        """Wait for the next result, which may belong to an abandoned `run`. Raises the error that the task raised."""
        assert self._pool is not None
        if self._outcomes is None:
            self._outcomes = self._pool.run(self._items())
        outcome = next(self._outcomes)
        if outcome.error is not None:
            raise outcome.error
        return {outcome.item[0]: None if outcome.value is None else outcome.value[1]}

    def _items(self) -> Iterator[tuple[int, Item] | NotYet]:
        """Feed the pool for ever. `NotYet` tells it that no item is ready, so that it keeps its idle workers."""
        while True:
            yield self._waiting.popleft() if self._waiting else NotYet()


def _numbered(task: Callable[[Any], Any], item: tuple[int, Any]) -> tuple[int, Any]:
    """Run the task in a worker, and return the result with the item's number."""
    return item[0], task(item[1])
