"""How far long work is: told by who does it, shown by whoever wants to know."""

from collections.abc import Iterable, Iterator
from typing import TypeVar

T = TypeVar("T")


class ProgressListener:
    """Told how far work is. This one tells nobody."""

    def begin(self, what: str, unit: str = "", total: float | None = None, limit_s: float | None = None) -> None:
        """A part of the work begins.

        total: how much there is to do, in units; None: nobody knows.
        limit_s: the wall-clock seconds after which it ends in any case, or None.
        """

    def at(self, done: float, also: str = "") -> None:
        """So much of the part is done, in units; `also` is what else there is to say. Called often."""

    def each(self, items: Iterable[T]) -> Iterator[T]:
        """The items of a part that was begun, each told."""
        for number, item in enumerate(items):
            self.at(number)
            yield item


NO_PROGRESS = ProgressListener()
