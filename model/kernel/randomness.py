"""Named random streams.

Each stream decides one thing, such as a link's latency or a client's operations. Removing a fault from a run therefore
does not shift the other streams. Streams use only `getrandbits` and integer arithmetic, so all Python versions produce
the same values.
"""

import hashlib
import random
from collections.abc import Sequence
from operator import itemgetter


class Stream:
    """A stream of random numbers that depends only on (seed, name)."""

    __slots__ = ("bits",)

    def __init__(self, seed: int, name: str) -> None:
        material = hashlib.sha256(f"{seed}/{name}".encode()).digest()
        #: `bits(k)` returns a uniform integer of k bits. All other methods are built on it.
        self.bits = random.Random(int.from_bytes(material, "big")).getrandbits

    def below(self, bound: int) -> int:
        """Return a uniform integer in [0, bound). Raises ValueError unless `bound` is positive."""
        if bound <= 0:
            raise ValueError(f"below({bound}): the bound must be positive")
        width, bits = bound.bit_length(), self.bits
        value = bits(width)
        while value >= bound:
            value = bits(width)
        return value

    def between(self, low: int, high: int) -> int:
        """Return a uniform integer in [low, high], including both ends."""
        return low + self.below(high - low + 1)

    def chance(self, numerator: int, denominator: int) -> bool:
        """Return True with probability numerator / denominator."""
        return self.below(denominator) < numerator

    def choice[T](self, items: Sequence[T]) -> T:
        """Return one item, chosen uniformly."""
        return items[self.below(len(items))]

    def weighted[T](self, items: Sequence[tuple[T, int]]) -> T:
        """Return one item of the (item, weight) pairs, with a probability proportional to its weight."""
        value = self.below(sum(map(itemgetter(1), items)))
        for item, weight in items:
            value -= weight
            if value < 0:
                return item
        raise AssertionError("unreachable: the value is below the sum of the weights")

    def sample[T](self, items: Sequence[T], count: int) -> list[T]:
        """Return `count` different items in random order."""
        return self.shuffled(items)[:count]

    def shuffled[T](self, items: Sequence[T]) -> list[T]:
        """Return a shuffled copy (Fisher-Yates)."""
        copy = list(items)
        for last in range(len(copy) - 1, 0, -1):
            other = self.below(last + 1)
            copy[last], copy[other] = copy[other], copy[last]
        return copy


class Streams:
    """All random streams of one run. `streams("link 1>2")` always returns the same stream."""

    __slots__ = ("_streams", "seed")

    def __init__(self, seed: int) -> None:
        self.seed = seed
        self._streams: dict[str, Stream] = {}

    def __call__(self, name: str) -> Stream:
        stream = self._streams.get(name)
        if stream is None:
            stream = self._streams[name] = Stream(self.seed, name)
        return stream
