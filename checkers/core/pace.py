"""Check the budget regularly during a long loop."""

from collections.abc import Callable, Iterable, Iterator
from itertools import islice
from typing import TypeVar

#: The items between two checks; they take a few milliseconds at most. Chunks start small, because many loops end early.
_FIRST_CHUNK = 32
_CHUNK = 1_024

#: The type of `Budget.spend`.
Spend = Callable[[int], None]

T = TypeVar("T")


def no_limit(_: int) -> None:
    """A `Spend` that never raises."""


def paced(items: Iterable[T], spend: Spend) -> Iterator[T]:
    """Yield the items, and call `spend` before each chunk. It raises `Exhausted` when the budget is used up."""
    iterator = iter(items)
    size = _FIRST_CHUNK
    while chunk := list(islice(iterator, size)):
        spend(0)
        yield from chunk
        size = min(2 * size, _CHUNK)
