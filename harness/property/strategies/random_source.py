"""A random source backed by Hypothesis. With it, the nemesis' generators work in property tests and can be shrunk."""

from collections.abc import Sequence
from typing import Any

from hypothesis import strategies as st

from fencepost.harness.runtime.frameworks.of_hypothesis import draw_chance

#: Bytes are uniform, whereas Hypothesis prefers a few integers.
SEEDS = st.binary(min_size=2, max_size=2).map(int.from_bytes)
#: A probability of 1 could not be shrunk.
_KEPT = 1 - 1e-9
#: In a range at least this wide, microseconds are drawn in whole milliseconds, which are easier to read.
_COARSE = 20_000
_MILLISECOND = 1_000


class HypothesisRandomSource:
    """Implements the `RandomSource` of the nemesis and the workload. `draw` comes from `strategies.composite`.

    Weights and probabilities are ignored, because Hypothesis searches for failures, not for typical cases. A choice
    shrinks to the first item.
    """

    def __init__(self, draw: st.DrawFn) -> None:
        self._draw = draw

    def below(self, bound: int) -> int:
        """An integer in [0, bound)."""
        return self._draw(st.integers(0, bound - 1))

    def between(self, low: int, high: int) -> int:
        """An integer in [low, high]."""
        step = _MILLISECOND if high - low >= _COARSE else 1
        return low + step * self._draw(st.integers(0, (high - low) // step))

    def chance(self, numerator: int, denominator: int) -> bool:
        return numerator > 0 and self._draw(st.booleans())

    def choice(self, items: Sequence[Any]) -> Any:
        return items[self.below(len(items))]

    def weighted(self, items: Sequence[tuple[Any, int]]) -> Any:
        return self.choice(items)[0]

    def shuffled(self, items: Sequence[Any]) -> list[Any]:
        return self._draw(st.permutations(items))

    def sample(self, items: Sequence[Any], count: int) -> list[Any]:
        return self.shuffled(items)[:count]


@st.composite
def part_of(draw: st.DrawFn, items: Sequence[Any]) -> list[Any]:
    """Draw a subset of the items. A new example has all of them, and shrinking leaves some out.

    Each half of the list is a nested draw, so that Hypothesis can drop a whole half in one attempt.
    """
    if len(items) <= 2:
        return [item for item in items if draw_chance(_KEPT)]
    middle = len(items) // 2
    return draw(part_of(items[:middle])) + draw(part_of(items[middle:]))
