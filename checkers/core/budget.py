"""Limits on the work of a check. Checkers never read a clock: a budget with a time limit reads the clock itself."""

from collections.abc import Callable, Iterable, Iterator
from itertools import islice
from typing import Protocol


class Exhausted(Exception):
    """The budget ran out before the check finished. The message names the limit: "the time limit of 60 s"."""


class Budget(Protocol):
    """A limit that a search consults regularly."""

    @property
    def memory_bytes(self) -> int | None:
        """The memory that the searches may use at one time; None for no limit."""

    def spend(self, configurations: int) -> None:
        """Record the work done since the last call, a few milliseconds ago. Raises `Exhausted` to stop."""


class Unlimited:
    """A budget that never runs out."""

    memory_bytes: int | None = None

    def spend(self, configurations: int) -> None: ...


class WorkBudget:
    """A limit on the number of search configurations. It gives the same result on every machine."""

    def __init__(self, configurations: int, memory_bytes: int | None = None) -> None:
        self.memory_bytes = memory_bytes
        self._limit = configurations
        self._left = configurations

    def spend(self, configurations: int) -> None:
        """Raises Exhausted when the total exceeds the limit."""
        self._left -= configurations
        if self._left < 0:
            raise Exhausted(f"the limit of {self._limit:,} configurations")


#: The items between two checks; they take a few milliseconds at most. Chunks start small, because many loops end early.
_FIRST_CHUNK = 32
_CHUNK = 1_024

#: The type of `Budget.spend`.
Spend = Callable[[int], None]


def no_limit(_: int) -> None:
    """A `Spend` that never raises."""


def paced[T](items: Iterable[T], spend: Spend) -> Iterator[T]:
    """Yield the items, and call `spend` before each chunk. It raises `Exhausted` when the budget is used up."""
    iterator = iter(items)
    size = _FIRST_CHUNK
    while chunk := list(islice(iterator, size)):
        spend(0)
        yield from chunk
        size = min(2 * size, _CHUNK)
