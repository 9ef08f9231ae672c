"""The interface through which long work reports its progress."""

from collections.abc import Iterable, Iterator
from contextlib import AbstractContextManager, nullcontext


class ProgressListener:
    """Receives progress reports. This base class ignores them."""

    def begin(self, what: str, unit: str = "", total: float | None = None, limit_s: float | None = None) -> None:
        """Start a new phase of the work.

        total: the amount of work in `unit`, or None if it is unknown.
        limit_s: the time limit of the phase in wall-clock seconds, or None.
        """

    def at(self, done: float, also: str = "", before: float = 0) -> None:
        """Report the amount done, in the phase's unit. Called often.

        also: extra text to show.
        before: the part that was done before the phase began.
        """

    def paused(self) -> AbstractContextManager[None]:
        """Return a context in which other code may write to the terminal."""
        return nullcontext()

    def each[T](self, items: Iterable[T]) -> Iterator[T]:
        """Yield the items, and report progress for each."""
        for number, item in enumerate(items):
            self.at(number)
            yield item


NO_PROGRESS = ProgressListener()
