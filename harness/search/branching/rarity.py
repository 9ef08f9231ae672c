"""Which protocol states a campaign has seen often. Branches that reach others get more of its time.

A campaign simulates many seeds in parallel. A branch is a copy of one seed's run with further faults, and a state is a
short text for a situation in the protocol. The campaign tells each seed which states are common, so that it can prefer
the branches that reach others.

Workers finish in any order. If a seed used all results so far, it would depend on their speed. So it uses only those up
to `last_known_seed`, and waits for them: in a campaign from 0, seed 100 uses the seeds 0 to 25. A campaign thus has the
same result with any number of workers.
"""

import zlib
from collections import Counter, deque
from collections.abc import Iterable, Sequence

#: A run influences only seeds that are at least this much higher. The distance grows to three quarters of the seeds so
#: far, up to `MOST_LAG`. That many runs can be in progress at once.
LAG, MOST_LAG = 16, 2048
#: A state that this many seeds have reached is common.
COMMON_SEEDS = 3


def last_known_seed(first: int, seed: int) -> int:
    """Return the highest seed whose result can influence this one, in a campaign that begins at `first`."""
    return seed - min(max(LAG, (seed - first) * 3 // 4), MOST_LAG)


def state_ids(states: Iterable[str]) -> frozenset[int]:
    """Return a number for each state. Numbers keep the messages to the workers small."""
    return frozenset(zlib.crc32(state.encode()) for state in states)


class Rarity:
    """Learns which states are common. It stops growing, because states have no ids, times or offsets in them.

    first: the campaign's first seed.
    """

    def __init__(self, first: int) -> None:
        self._first = self._next_seed = first
        #: The states of the seeds from `_next_seed` on. They are known, but too recent to have an influence.
        self._recent: deque[Sequence[int]] = deque()
        self._seeds_by_state = Counter[int]()
        self._common = frozenset[int]()

    def add(self, states: Sequence[int]) -> None:
        """Take the states that the next seed and its branches have reached."""
        self._recent.append(states)
        # Count what is old enough by now, so that `_recent` stays short.
        self.common(self._next_seed + len(self._recent))

    def common(self, seed: int) -> frozenset[int]:
        """Return the states that are common for a seed. Call it in seed order, after `add` of its `last_known_seed`."""
        while self._recent and self._next_seed <= last_known_seed(self._first, seed):
            states = self._recent.popleft()
            self._next_seed += 1
            self._seeds_by_state.update(states)
            if added := [state for state in states if self._seeds_by_state[state] == COMMON_SEEDS]:
                self._common = self._common.union(added)
        return self._common
