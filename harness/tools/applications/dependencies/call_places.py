"""Tells the calls of an instance to a dependency apart without reading them, so that each can lose an answer once.

The proxy sees only bytes. So it numbers the calls, and starts again whenever the instance gets records or commits
offsets. In this module, that number is the call's *place*.

Only a limited number of places is tracked, and a batch of records may take more calls. So a call is also recognised by
its size and the size of its answer. That finds the last calls of a batch, such as a COMMIT.
"""

from collections import Counter
from statistics import median_low
from typing import NamedTuple

from fencepost.nemesis.kinds.dependencies import MOST_PLACES


class Sizes(NamedTuple):
    """The sizes of a call to a dependency and of its answer, by which similar calls are recognised."""

    call_bytes: int
    answer_bytes: int


class CallPlaces:
    """Tracks which kinds of call from one instance to one dependency have lost an answer so far."""

    def __init__(self) -> None:
        #: How many calls the present piece of work has had.
        self._calls = 0
        #: So many more calls may belong to a retry, and have no place.
        self._retries = 0
        self._seen = Counter[int | Sizes]()
        self._lost = set[int | Sizes]()
        self._lengths: list[int] = []

    def begin_work(self, has_committed: bool) -> None:
        """Restart the numbering of calls, because the instance has fetched records or committed offsets.

        Only a commit shows that its retries are over: a client may fetch ahead while the application still retries.
        """
        if has_committed and self._retries < MOST_PLACES:
            self._retries = 0
        self._lengths += [self._calls] if self._calls else []
        self._calls = 0

    def is_untried(self, sizes: Sizes) -> bool:
        """Return whether the current call is of a kind that was seen before, and whose answer was never dropped."""
        return any(self._seen[kind] and kind not in self._lost for kind in self._kinds(sizes))

    def note_answer(self, sizes: Sizes, is_lost: bool) -> None:
        self._seen.update(kinds := self._kinds(sizes))
        if is_lost:
            self._lost.update(kinds)
            self._retries = MOST_PLACES
        else:
            self._calls, self._retries = self._calls + 1, max(0, self._retries - 1)

    def not_hit(self) -> list[str]:
        """Return the positions of the calls for one record whose answer was never dropped; none if no answer was."""
        usual = median_low(self._lengths or [self._calls]) if self._lost else 0
        places = [str(position) for position in range(1, min(usual, MOST_PLACES) + 1) if position not in self._lost]
        return places + ([f"{MOST_PLACES + 1} and later"] if usual > MOST_PLACES and self._lengths else [])

    def _kinds(self, sizes: Sizes) -> list[int | Sizes]:
        """Return the marks by which the current call is recognised: its sizes, and its position since the last fetch.

        Without a fetch, as for an HTTP request, the positions wrap around.
        """
        return [sizes] if self._retries else [sizes, self._calls % MOST_PLACES + 1]
