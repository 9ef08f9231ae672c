"""A task done for many items, in this process or in several, with the results in the items' order.

The order decides, not the clock: the number of processes does not change what comes of it. Unlike a `Pool`, which ends
with its items, the processes wait for more.
"""

from collections import deque
from collections.abc import Callable, Iterable, Iterator
from functools import partial
from itertools import count
from types import TracebackType
from typing import Any, Generic, Self, TypeVar

from fencepost.harness.runtime.pool import NotYet, Pool, TaskResult

Item = TypeVar("Item")
Result = TypeVar("Result")


class Workers(Generic[Item, Result]):
    """Does `task`, a module's function, in this process, or with `jobs` above 1 in so many others. For a `with`."""

    def __init__(self, task: Callable[[Item], Result], jobs: int = 1) -> None:
        self._task = task
        self._pool = Pool(jobs, partial(_numbered, task)) if jobs > 1 else None
        self._waiting: deque[tuple[int, Item]] = deque()
        self._outcomes: Iterator[TaskResult] | None = None
        self._numbers = count()
        self._jobs = jobs

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        if self._pool is not None:
            self._pool.end()

    def run(self, items: Iterable[Item]) -> Iterator[Result | None]:
        """What comes of each item, in their order; some are begun ahead. To be left as soon as no more is wanted.

        None where the worker died.
        """
        if self._pool is None:
            yield from map(self._task, items)
            return
        source, under_way, done = iter(items), deque[int](), dict[int, Result | None]()
        try:
            while True:
                while len(under_way) < self._jobs and (item := next(source, None)) is not None:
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
        """The next outcome, maybe one of those that nobody wants any more. Raises what the task refused."""
        assert self._pool is not None
        if self._outcomes is None:
            self._outcomes = self._pool.run(self._items())
        outcome = next(self._outcomes)
        if outcome.error is not None:
            raise outcome.error
        return {outcome.item[0]: None if outcome.value is None else outcome.value[1]}

    def _items(self) -> Iterator[tuple[int, Item] | NotYet]:
        while True:
            yield self._waiting.popleft() if self._waiting else NotYet()


def _numbered(task: Callable[[Any], Any], item: tuple[int, Any]) -> tuple[int, Any]:
    """The task of the processes."""
    return item[0], task(item[1])
