"""Derives from the clock faults what each node's wall clock can have shown, and so how old something can have looked.

Example: broker 1 appends a record at 2 s. The clock of broker 2 is 60 s ahead from 3 s to 4 s. To broker 2 the record
looks 61.5 s old at 3.5 s, and 3 s old at 5 s. To every other node it has its true age.
"""

from collections.abc import Iterable
from typing import NamedTuple

from fencepost.checkers.state.timeline import Timeline
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import INVOKE
from fencepost.histories.fault_traits import Trait, has_trait


class ClockOffsets(NamedTuple):
    """The bounds of how far a wall clock was ahead of the true time."""

    lowest_us: int
    highest_us: int


class WallClocks:
    """The wall clocks of one history."""

    def __init__(self, timeline: Timeline) -> None:
        self._timeline = timeline
        self._faults = timeline.select(
            (ev.Injected,), lambda fault: fault.error is None and has_trait(fault.f, Trait.MOVES_CLOCK)
        )
        self._skewed = timeline.select((ev.Produce,), lambda write: write.type == INVOKE and bool(write.skew_us))

    @property
    def largest_skew_us(self) -> int:
        """How far a workload has moved the timestamp of any record, in either direction."""
        return max((abs(write.skew_us) for write in self._skewed()), default=0)

    def offsets(self, node: int, from_us: int, until_us: int) -> ClockOffsets:
        """Return the bounds of a node's offset in this interval."""
        lowest_us = highest_us = 0
        for fault in self._faults():
            if node not in fault.nodes or fault.time_us > until_us:
                continue
            end_us = None if has_trait(fault.f, Trait.INSTANT) else self._timeline.fault_end_us(fault)
            if end_us is not None and end_us < from_us:
                continue
            last_us = until_us if end_us is None else min(end_us, until_us)
            offset_us = fault.offset_us + (last_us - fault.time_us) * fault.rate_ppm // 1_000_000
            is_constant = not fault.rate_ppm and fault.time_us < from_us and last_us != end_us
            lowest_us += offset_us if is_constant else min(0, offset_us)
            highest_us += offset_us if is_constant else max(0, offset_us)
        return ClockOffsets(lowest_us, highest_us)

    def error_us(self, nodes: Iterable[int], from_us: int, until_us: int) -> int:
        """Return the largest error that clock faults can cause in a duration measured within this interval.

        The duration's start and end may each have been read from the wall clock of any of these nodes.
        """
        if not self._faults():
            return 0
        offsets = [self.offsets(node, from_us, until_us) for node in dict.fromkeys(nodes)] or [ClockOffsets(0, 0)]
        return max(offset.highest_us for offset in offsets) - min(offset.lowest_us for offset in offsets)

    def longest_age_us(self, stamped: ev.Observation, read: ev.Observation) -> int:
        """Return how old a timestamp that one node took at `stamped` can have looked to the node of `read`."""
        ahead_us = self.offsets(read.node, read.time_us, read.time_us).highest_us
        return read.time_us - stamped.time_us + ahead_us - self._at(stamped).lowest_us

    def shortest_age_us(self, stamped: ev.Observation, node: int, from_us: int, until_us: int) -> int:
        """Return how old that timestamp must have looked to a node throughout this interval."""
        ahead_us = self.offsets(node, from_us, until_us).lowest_us
        return from_us - stamped.time_us + ahead_us - self._at(stamped).highest_us

    def _at(self, event: ev.Observation) -> ClockOffsets:
        """Return the offset of the timestamp that a node took. That of a batch includes its producer's skew."""
        lowest_us, highest_us = self.offsets(event.node, event.time_us, event.time_us)
        records = set(event.records) if self._skewed() and isinstance(event, ev.LogAppend) else set()
        skew_us = next((write.skew_us for write in self._skewed() if not records.isdisjoint(write.records)), 0)
        return ClockOffsets(lowest_us + skew_us, highest_us + skew_us)
