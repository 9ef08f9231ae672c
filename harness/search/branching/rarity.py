"""`--guide coverage`: gives branches only to the seeds whose runs reach unusual protocol states.

The campaign's first seeds get no branches, and show what is usual. A later seed gets them if its own run is as unusual
as the most unusual of those. It waits for all of the first seeds, so the result is the same with any number of workers.
"""

import zlib
from collections import Counter
from collections.abc import Sequence
from typing import NamedTuple

from fencepost.harness.results.analysis.states import states as states_in
from fencepost.histories.event import Event

#: A state that this many seeds have reached is common.
COMMON_SEEDS = 3
#: Such a campaign begins with this many plain seeds. One seed takes about a second, or three in a migration.
_PLAIN_SEEDS, _SEED_S = 25, 3
#: About one in this many of the later seeds is unusual. As many get branches in turn, so that no cluster is left out.
_ONE_IN = 13


class Guidance(NamedTuple):
    """What a seed's worker needs to know of earlier seeds, to decide whether to try branches.

    usual: the states that the campaign's first seeds, which get no branches, have often reached.
    least_unusual: the seed gets branches if its own run reaches at least this many states outside `usual`. With None it
        gets no branches.
    """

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


def state_ids(events: Sequence[Event], refusals: Counter[str]) -> frozenset[int]:
    """Return a number for each state of a run, and for each fencing check that has refused something in it."""
    return frozenset(zlib.crc32(state.encode()) for state in (*states_in(events), *+refusals))


class Rarity:
    """Learns from a campaign's first seeds which protocol states are usual.

    first: the campaign's first seed.
    plain_seeds: the number of seeds at the start that get no branches. With 0, every seed gets branches.
    """

    def __init__(self, first: int, plain_seeds: int = 0) -> None:
        self._first, self._plain_seeds = first, plain_seeds
        #: The states of each plain seed, and what follows from all of them.
        self._plain: list[Sequence[int]] = []
        self._selective = Guidance()

    def add(self, states: Sequence[int]) -> None:
        """Take the states that the next seed has reached."""
        if len(self._plain) < self._plain_seeds:
            self._plain.append(states)
            if len(self._plain) == self._plain_seeds:
                self._selective = _selective(self._plain)

    def awaited(self, seed: int) -> int:
        """Return the highest seed that must have been added before this one starts."""
        last_plain = self._first + self._plain_seeds - 1
        return self._first - 1 if seed <= last_plain else last_plain

    def guidance(self, seed: int) -> Guidance:
        """Return the `Guidance` for a seed, once the seeds up to `awaited(seed)` are added."""
        turn = seed - self._first - self._plain_seeds
        if turn < 0:
            return Guidance(least_unusual=None)
        return self._selective if turn % _ONE_IN else Guidance()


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
