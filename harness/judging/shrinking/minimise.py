"""Remove items from a list while a test still holds (probabilistic delta debugging, Wang et al. 2021).

Each item has an estimated probability of being needed. Each step removes the group of items with the largest expected
gain. If the test then fails, the probabilities of these items rise. Hypothesis cannot do this job, because it shrinks
only values that it generated itself.
"""

from collections.abc import Callable, Iterable, Iterator, Sequence
from math import prod

#: Takes sublists in the order in which to try them. Returns the index of the first for which the test holds, or None.
type FirstThatHolds[T] = Callable[[Iterable[list[T]]], int | None]

#: The initial estimate: this many items are needed, but at most this fraction of all.
_NEEDED, _LARGEST_PART = 4, 0.4


def minimise[T](items: Sequence[T], first_that_holds: FirstThatHolds[T]) -> list[T]:
    """Return a sublist, in the original order, for which the test holds and from which no single item can be removed.

    The test is assumed to hold for the full list. The empty list is tried first.
    """
    if items and first_that_holds([[]]) is not None:
        return []
    return _without_singles(_without_groups(list(items), first_that_holds), first_that_holds)


def _without_groups[T](kept: list[T], first_that_holds: FirstThatHolds[T]) -> list[T]:
    """Remove groups of items until every remaining item was needed when it was tried."""
    needed = [min(_LARGEST_PART, _NEEDED / max(1, len(kept)))] * len(kept)
    while len(kept) > 1:
        guesses = _Guesses(needed)
        number = first_that_holds(guesses.sublists(kept))
        if number is None:
            break
        gone, needed = guesses.made[number]
        kept = [item for position, item in enumerate(kept) if position not in gone]
        needed = [belief for position, belief in enumerate(needed) if position not in gone]
    return kept


def _without_singles[T](kept: list[T], first_that_holds: FirstThatHolds[T]) -> list[T]:
    """Remove single items, cycling from the last to the first, until each remaining item is needed."""
    begin = len(kept) - 1
    while len(kept) > 1:
        positions = [*range(begin, -1, -1), *range(len(kept) - 1, begin, -1)]
        number = first_that_holds(kept[:position] + kept[position + 1 :] for position in positions)
        if number is None:
            break
        del kept[positions[number]]
        begin = (positions[number] - 1) % len(kept)
    return kept


class _Guesses:
    """Chooses which items to remove together next, from the estimated chance that each is needed.

    made: for each attempt, the positions and the probabilities before it.
    """

    def __init__(self, needed: list[float]) -> None:
        self._needed = needed
        self.made: list[tuple[set[int], list[float]]] = []

    def sublists[T](self, items: list[T]) -> Iterator[list[T]]:
        """Yield the list without each group in turn, assuming that all earlier attempts failed."""
        while gone := _best_group(self._needed):
            self.made.append((gone, self._needed))
            yield [item for position, item in enumerate(items) if position not in gone]
            some_needed = 1 - prod(1 - self._needed[position] for position in gone)
            self._needed = [
                min(1.0, belief / some_needed) if position in gone else belief
                for position, belief in enumerate(self._needed)
            ]


def _best_group(needed: list[float]) -> set[int]:
    """Return the positions whose removal has the largest expected gain: never all, and none if all are needed."""
    unsure = [position for position, belief in enumerate(needed) if belief < 1]
    order = sorted(unsure, key=lambda position: (needed[position], -position))[: len(needed) - 1]
    best, best_gain, chance = 0, 0.0, 1.0
    for size, position in enumerate(order, start=1):
        chance *= 1 - needed[position]
        if size * chance > best_gain:
            best, best_gain = size, size * chance
    return set(order[:best])
