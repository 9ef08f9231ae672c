"""Coverage-guided search: choose each run's schedule from the states that earlier runs reached.

A run gets two schedules at once, because overlapping faults hit more half-finished work. The first is generated from
its seed. The second is usually a mutation (`fencepost.nemesis.generators.mutation`) of a schedule that reached rare
protocol states, and otherwise also generated. As in AFL, rarity steers the search: the value of a state is shared among
all runs that reached it.

A run's schedule depends only on its seed and on the runs at least `LAG` seeds before it. So a guided campaign gives the
same result with any number of workers.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

from fencepost.harness.simulation.execution import fault_timing_of
from fencepost.harness.simulation.spec import RunSpec, config_of
from fencepost.harness.simulation.timing import phases
from fencepost.model.kernel.randomness import Stream
from fencepost.nemesis.core.faults import Fault
from fencepost.nemesis.generators.mutation import joined, mutated
from fencepost.nemesis.generators.selection import generate_schedule
from fencepost.nemesis.schedule.reading import fault_from_data

#: A run influences only seeds that are at least this much higher. This also limits the number of busy workers.
LAG = 8
#: In one of this many runs, the second schedule is generated instead of mutated.
_GENERATED_ONE_IN = 4
#: A state that more than this many runs reached is no longer rare.
_RARE = 8


@dataclass(frozen=True, slots=True)
class _Parent:
    """An earlier run that may be mutated: its schedule and the rare states that it reached."""

    faults: Sequence[dict[str, Any]]
    states: Sequence[str]


class Guide:
    """Learns which states runs reached, and plans the next schedules."""

    def __init__(self, spec: RunSpec) -> None:
        config = config_of(spec)
        times = phases(spec.mode, spec.duration_us, config)
        self._rhythm = fault_timing_of(spec, config, times)
        self._selection = spec.draw_from
        self._parents: list[_Parent] = []
        self._reached: dict[str, int] = {}

    def learn(self, faults: Sequence[dict[str, Any]], states: Sequence[str]) -> None:
        """Record that a schedule reached these states. Call it in seed order."""
        for state in states:
            self._reached[state] = self._reached.get(state, 0) + 1
        self._parents.append(_Parent(faults, [state for state in states if self._reached[state] <= _RARE]))

    def plan(self, seed: int) -> list[dict[str, Any]]:
        """Return the schedule for a seed."""
        draws = Stream(seed, "guide")
        values = [(kept, value) for kept in self._parents if (value := self._value(kept))]
        self._parents = [kept for kept, _ in values]
        parts = [self._generated(seed, "")]
        if values and draws.below(_GENERATED_ONE_IN):
            parent, other = ([fault_from_data(fault, "kept") for fault in draws.weighted(values).faults] for _ in "12")
            parts.append(mutated(parent, other, self._rhythm, draws, self._selection))
        else:
            parts.append(self._generated(seed, "second "))
        return [fault.to_data() for fault in joined(*parts)]

    def _generated(self, seed: int, which: str) -> list[Fault]:
        return generate_schedule(lambda name: Stream(seed, f"{which}{name}"), self._rhythm, self._selection, seed)

    def _value(self, kept: _Parent) -> int:
        return sum(60 // count for count in (self._reached[state] for state in kept.states) if count <= _RARE)
