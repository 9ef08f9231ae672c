"""Which protocol states a campaign has seen often. Branches that reach others get more of its time.

A campaign simulates many seeds in parallel. A branch is a copy of one seed's run with further faults, and a state is a
short text for a situation in the protocol. The campaign tells each seed which states are common, so that it can prefer
the branches that reach others.

Workers finish in any order. If a seed used all results so far, it would depend on their speed. So it uses only those up
to `last_known_seed`, and waits for them: in a campaign from 0, seed 100 uses the seeds 0 to 25. A campaign thus has the
same result with any number of workers.

`--guide coverage` goes for breadth first, because plain seeds find common mistakes sooner. The first seeds get no
branches, and show what is usual. A later seed gets them if its own run is as unusual as the most unusual of those.
"""

import zlib
from collections import Counter, deque
from collections.abc import Iterable, Sequence
from typing import NamedTuple

#: A run influences only seeds that are at least this much higher. The distance grows to three quarters of the seeds so
#: far, up to `MOST_LAG`. That many runs can be in progress at once.
LAG, MOST_LAG = 16, 2048
#: A state that this many seeds have reached is common.
COMMON_SEEDS = 3
#: Such a campaign begins with this many plain seeds. One seed takes about a second, or three in a migration.
_PLAIN_SEEDS, _SEED_S = 25, 3
#: About one in this many of the later seeds is unusual. As many get branches in turn, so that no cluster is left out.
_ONE_IN = 13


class Guidance(NamedTuple):
    """What a seed's worker needs to know of earlier seeds, to decide whether and where to try branches.

    common: the ids of the protocol states that the campaign has often seen.
    usual: the states that the campaign's first seeds, which get no branches, have often reached.
    least_unusual: the seed gets branches if its own run reaches at least this many states outside `usual`. With None it
        gets no branches.
    """

    common: frozenset[int] = frozenset()
    usual: frozenset[int] = frozenset()
    least_unusual: int | None = 0

    def is_worth_branches(self, states: frozenset[int]) -> bool:
        """Return whether a run with these states gets branches."""
        return self.least_unusual is not None and len(states - self.usual) >= self.least_unusual


def default_plain_seeds(seeds: int | None, time_limit_s: float | None = None) -> int:
    """Return how many seeds run before any is branched: at most half of the seeds, or else about half of the time."""
    if seeds is None:
        return _PLAIN_SEEDS if time_limit_s is None else min(_PLAIN_SEEDS, int(time_limit_s / 2 / _SEED_S))
    return min(_PLAIN_SEEDS, seeds // 2)


def last_known_seed(first: int, seed: int) -> int:
    """Return the highest seed whose result can influence this one, in a campaign that begins at `first`."""
    return seed - min(max(LAG, (seed - first) * 3 // 4), MOST_LAG)


def state_ids(states: Iterable[str]) -> frozenset[int]:
    """Return a number for each state. Numbers keep the messages to the workers small."""
    return frozenset(zlib.crc32(state.encode()) for state in states)


class Rarity:
    """Learns which protocol states are common in a campaign.

    Its memory is bounded: states contain no ids, times or offsets, so there is only a limited number of them.
    first: the campaign's first seed.
    plain_seeds: the number of seeds at the start that get no branches. Later seeds are mostly chosen for branches by
        how unusual their run is. With 0, every seed gets branches.
    """

    def __init__(self, first: int, plain_seeds: int = 0) -> None:
        self._plain_seeds = plain_seeds
        #: The states of each plain seed, and what follows from all of them.
        self._plain: list[Sequence[int]] = []
        self._selective = Guidance()
        self._first = self._next_seed = first
        #: The states of the seeds from `_next_seed` on. They are known, but too recent to have an influence.
        self._recent: deque[Sequence[int]] = deque()
        self._seeds_by_state = Counter[int]()
        self._common = frozenset[int]()

    def add(self, states: Sequence[int]) -> None:
        """Take the states that the next seed and its branches have reached."""
        self._recent.append(states)
        if len(self._plain) < self._plain_seeds:
            self._plain.append(states)
            if len(self._plain) == self._plain_seeds:
                self._selective = _selective(self._plain)
        # Count what is old enough by now, so that `_recent` stays short.
        self.common(self._next_seed + len(self._recent))

    def awaited(self, seed: int) -> int:
        """Return the highest seed that must have been added before this one starts."""
        last_plain = self._first + self._plain_seeds - 1
        return self._first - 1 if seed <= last_plain else max(last_plain, last_known_seed(self._first, seed))

    def guidance(self, seed: int) -> Guidance:
        """Return the `Guidance` for a seed. Call it in seed order, once the seeds up to `awaited(seed)` are added."""
        turn = seed - self._first - self._plain_seeds
        if turn < 0:
            return Guidance(least_unusual=None)
        return (self._selective if turn % _ONE_IN else Guidance())._replace(common=self.common(seed))

    def common(self, seed: int) -> frozenset[int]:
        """Return the states that count as common when this seed runs.

        Call it in seed order, once the seeds up to `awaited(seed)` are added.
        """
        while self._recent and self._next_seed <= self.awaited(seed):
            states = self._recent.popleft()
            self._next_seed += 1
            self._seeds_by_state.update(states)
            if added := [state for state in states if self._seeds_by_state[state] == COMMON_SEEDS]:
                self._common = self._common.union(added)
        return self._common


def _selective(plain: Sequence[Sequence[int]]) -> Guidance:
    """Return the guidance that gives branches only to seeds that are as unusual as the most unusual plain seeds.

    plain: the states of each of the campaign's first seeds, which get no branches.
    A later seed has no part in these counts. To rate a plain seed in the same way, its own visit to a state is not
    counted, hence `<=` below.
    """
    seeds = Counter(state for states in plain for state in states)
    unusual = sorted((sum(seeds[state] <= COMMON_SEEDS for state in states) for states in plain), reverse=True)
    usual = frozenset(state for state in seeds if seeds[state] >= COMMON_SEEDS)
    return Guidance(usual=usual, least_unusual=max(1, unusual[len(plain) // _ONE_IN]))
