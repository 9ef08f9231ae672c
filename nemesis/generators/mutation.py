"""Mutate schedules for the coverage-guided search.

A mutation adds an episode, removes faults, moves a fault, changes its duration, repeats a group of faults, or takes the
end of another schedule. It does not read which bug is enabled.
"""

from collections.abc import Callable, Sequence
from dataclasses import replace

from fencepost.nemesis.core.events import FAULT_BEGAN, FAULT_ENDED
from fencepost.nemesis.core.fault_timing import FaultTiming
from fencepost.nemesis.core.faults import Fault, sorted_by_time
from fencepost.nemesis.core.targets import RandomSource
from fencepost.nemesis.generators.selection import generate_episode
from fencepost.nemesis.schedule.reading import renamed, without_dangling

#: A schedule with this many faults gets no more, because they would mask each other.
_MOST_FAULTS = 50


class Mutation:
    """Applies changes to one schedule."""

    def __init__(
        self, faults: Sequence[Fault], other: Sequence[Fault], timing: FaultTiming, rng: RandomSource, selection: str
    ) -> None:
        self.faults = list(faults)
        self._other = other
        self._timing = timing.normalized()
        self._rng = rng
        self._selection = selection

    def change(self) -> None:
        """Apply one random change."""
        if not self.faults:
            self._add_episode()
            return
        changes: list[tuple[Callable[[], None], int]] = [
            (self._remove_faults, 2),
            (self._move_fault, 3),
            (self._scale_duration, 2),
        ]
        if len(self.faults) < _MOST_FAULTS:
            changes += [(self._add_episode, 3), (self._repeat_group, 2), (self._cross_over, 2)]
        self._rng.weighted(changes)()

    def _add_episode(self) -> None:
        self.faults += generate_episode(self._rng, self._timing, self._selection, self._moment_us())

    def _remove_faults(self) -> None:
        for _ in range(self._rng.between(1, 1 + len(self.faults) // 4)):
            if self.faults:
                del self.faults[self._rng.below(len(self.faults))]

    def _move_fault(self) -> None:
        place = self._rng.below(len(self.faults))
        self.faults[place] = self._shifted(self.faults[place], self._shift_us())

    def _scale_duration(self) -> None:
        place = self._rng.below(len(self.faults))
        fault = self.faults[place]
        factor = self._rng.choice((25, 50, 200, 400))
        self.faults[place] = replace(fault, duration_us=fault.duration_us * factor // 100)

    def _repeat_group(self) -> None:
        """Repeat a group of faults at another time, so that it meets the state that the first group left."""
        begin_us = self._rng.choice(self.faults).begin_us
        end_us = begin_us + self._timing.replica_lag_us
        together = [fault for fault in self.faults if begin_us <= fault.begin_us <= end_us]
        shift_us = self._moment_us() - begin_us
        self.faults += renamed([self._shifted(fault, shift_us) for fault in together], " again")

    def _cross_over(self) -> None:
        """Keep this schedule up to a random time, and continue with the other schedule."""
        moment_us = self._moment_us()
        self.faults = [fault for fault in self.faults if fault.begin_us < moment_us] + [
            fault for fault in self._other if fault.begin_us >= moment_us
        ]

    def _moment_us(self) -> int:
        return self._rng.between(self._timing.begin_us, self._timing.end_us)

    def _shift_us(self) -> int:
        timing = self._timing
        scale_us = self._rng.choice((5_000, timing.fetch_timeout_us, timing.session_timeout_us, timing.replica_lag_us))
        return self._rng.between(-scale_us, scale_us)

    def _shifted(self, fault: Fault, shift_us: int) -> Fault:
        def within(time_us: int) -> int:
            return max(self._timing.begin_us, min(self._timing.end_us, time_us))

        if fault.at_point is None:
            assert fault.at_us is not None
            return replace(fault, at_us=within(fault.at_us + shift_us))
        happens_once = fault.at_point.point in (FAULT_BEGAN, FAULT_ENDED)
        count = 1 if happens_once else max(1, fault.at_point.count + self._rng.between(-2, 2))
        return replace(
            fault, at_point=replace(fault.at_point, from_us=within(fault.at_point.from_us + shift_us), count=count)
        )


def joined(*schedules: Sequence[Fault]) -> list[Fault]:
    """Return the faults of all schedules as one schedule. If two have the same name, the later one loses it."""
    together = [fault for schedule in schedules for fault in schedule]
    return sorted_by_time(without_dangling(replace(fault, draws=None) for fault in sorted_by_time(together)))


def mutated(
    faults: Sequence[Fault], other: Sequence[Fault], timing: FaultTiming, rng: RandomSource, selection: str
) -> list[Fault]:
    """Return a valid schedule that is similar to `faults` and may end like `other`, sorted by time.

    selection: the value of `--faults`, which limits the kinds in new episodes.
    """
    mutation = Mutation(faults, other, timing, rng, selection)
    for _ in range(rng.weighted(((1, 4), (2, 2), (4, 1)))):
        mutation.change()
    return joined(mutation.faults)
