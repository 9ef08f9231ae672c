"""Coverage-guided search: choose each run's schedule from the states that earlier runs reached.

A run gets two schedules at once, because overlapping faults hit more half-finished work. The first is generated from
its seed. The second is usually a mutation (`fencepost.nemesis.generators.mutation`) of a schedule that reached rare
protocol states, and otherwise also generated. As in AFL, rarity steers the search: the value of a state is shared among
all runs that reached it.

A run's schedule depends only on its seed and on the runs up to `last_known_seed`. So a guided campaign gives the same
result with any number of workers. `Guide` only chooses the parents; the worker does the rest, which costs more.
"""

import base64
import json
import zlib
from bisect import bisect_right
from collections import deque
from collections.abc import Sequence
from dataclasses import dataclass
from itertools import accumulate, filterfalse
from operator import attrgetter
from typing import Any

from fencepost.harness.simulation.execution import fault_timing_of
from fencepost.harness.simulation.spec import RunSpec, config_of
from fencepost.harness.simulation.timing import phases
from fencepost.model.kernel.randomness import Stream
from fencepost.nemesis.core.faults import Fault
from fencepost.nemesis.generators.mutation import joined, mutated
from fencepost.nemesis.generators.selection import generate_schedule
from fencepost.nemesis.schedule.reading import fault_from_data

#: A schedule as `packed` returns it. Only workers unpack it; as data it would be most of the parent's time and memory.
Schedule = str
#: The schedule to mutate and one to take faults from; empty if the second schedule is generated.
Parents = tuple[Schedule, ...]

#: A run influences only seeds that are at least this much higher. The distance grows to a quarter of the seeds so far,
#: up to `MOST_LAG`. That many runs can be in progress at once.
LAG, MOST_LAG = 8, 2048
#: In one of this many runs, the second schedule is generated instead of mutated.
_GENERATED_ONE_IN = 4
#: A state that more than this many runs reached is no longer rare.
_RARE = 8
#: The guide keeps the latest of its parents.
_MOST_PARENTS = 512


def last_known_seed(first: int, seed: int) -> int:
    """Return the highest seed whose result can influence this one, in a campaign that begins at `first`."""
    return seed - min(max(LAG, (seed - first) // 4), MOST_LAG)


def packed(faults: Sequence[dict[str, Any]]) -> Schedule:
    """Return the faults as compressed JSON in Base64."""
    return base64.b64encode(zlib.compress(json.dumps(faults).encode())).decode()


def _unpacked(schedule: Schedule) -> list[Fault]:
    return [fault_from_data(fault, "kept") for fault in json.loads(zlib.decompress(base64.b64decode(schedule)))]


@dataclass(slots=True, eq=False)
class _Parent:
    """An earlier run that may be mutated: its schedule, the rare states that it reached, and their value."""

    faults: Schedule
    states: Sequence[str]
    value: int = 0


class Guide:
    """Learns which states runs reached, and chooses the schedules to mutate.

    first: the campaign's first seed.
    """

    def __init__(self, first: int = 0) -> None:
        self._first = self._next_seed = first
        #: The runs from `_next_seed` on. They are known, but too recent to have an influence.
        self._recent: deque[tuple[Schedule | None, Sequence[str]]] = deque()
        self._parents: dict[_Parent, None] = {}
        self._common: set[str] = set()
        #: rare state -> how many runs reached it, and the parents that did
        self._reached: dict[str, int] = {}
        self._holders: dict[str, list[_Parent]] = {}

    def add(self, faults: Schedule | None, states: Sequence[str]) -> None:
        """Take the schedule of the next seed, or None if it has no result, and the states that it reached."""
        self._recent.append((faults, states))
        self._learn_until(last_known_seed(self._first, self._next_seed + len(self._recent)))

    def parents(self, seed: int) -> Parents:
        """Return the parents for a seed. Call it in seed order, after `add` for the seed's `last_known_seed`."""
        self._learn_until(last_known_seed(self._first, seed))
        rng = Stream(seed, "parents")
        if not self._parents or not rng.below(_GENERATED_ONE_IN):
            return ()
        # This is `Stream.weighted` twice, with one pass over the parents instead of five.
        parents = list(self._parents)
        totals = list(accumulate(map(attrgetter("value"), parents)))
        return tuple(parents[bisect_right(totals, rng.below(totals[-1]))].faults for _ in range(2))

    def _learn_until(self, seed: int) -> None:
        while self._recent and self._next_seed <= seed:
            faults, states = self._recent.popleft()
            self._next_seed += 1
            if faults is not None:
                self._learn(faults, states)

    def _learn(self, faults: Schedule, states: Sequence[str]) -> None:
        rare = []
        for state in filterfalse(self._common.__contains__, states):
            runs = self._reached[state] = self._reached.get(state, 0) + 1
            for holder in self._holders.get(state, ()):
                holder.value += _value(runs) - _value(runs - 1)
                if not holder.value:
                    self._parents.pop(holder, None)
            if runs <= _RARE:
                rare.append(state)
            else:
                self._common.add(state)
                del self._reached[state], self._holders[state]
        parent = _Parent(faults, [state for state in rare if state not in self._common])
        for state in parent.states:
            parent.value += _value(self._reached[state])
            self._holders.setdefault(state, []).append(parent)
        if parent.value:
            self._parents[parent] = None
        if len(self._parents) > _MOST_PARENTS:
            oldest = next(iter(self._parents))
            del self._parents[oldest]
            for state in oldest.states:
                if state in self._holders:
                    self._holders[state].remove(oldest)


def _value(runs: int) -> int:
    """Return the share of one run in the value of a state that this many runs reached."""
    return 60 // runs if runs <= _RARE else 0


def planned_schedule(spec: RunSpec, seed: int, parents: Parents) -> list[dict[str, Any]]:
    """Return the schedule for a seed of the campaign with this spec."""
    config = config_of(spec)
    timing = fault_timing_of(spec, config, phases(spec.mode, spec.duration_us, config))

    def generated(which: str) -> list[Fault]:
        return generate_schedule(lambda name: Stream(seed, f"{which}{name}"), timing, spec.draw_from, seed)

    if parents:
        parent, other = map(_unpacked, parents)
        second = mutated(parent, other, timing, Stream(seed, "guide"), spec.draw_from)
    else:
        second = generated("second ")
    return [fault.to_data() for fault in joined(generated(""), second)]
