"""Writes the times of a history with their unit, for messages and reports.

Messages give times in seconds if the unit is known: from the name of their field, such as `time_us`, or because they
count from 1970. Otherwise the times of EDN are Jepsen's nanoseconds. So are others, with a note, if they exceed
10,000,000. Smaller numbers are shown as they are.
"""

from collections.abc import Callable
from decimal import Decimal

from fencepost.histories.foreign.context import ReadContext
from fencepost.histories.foreign.logical_time import NO_DISTINCT_TIMES, PLAIN_CLOCK, SORTED_COMPLETIONS, Clock
from fencepost.histories.foreign.time_names import SECOND_NS
from fencepost.histories.foreign.time_values import NUMBER, UNIX_UNITS, WrittenTime, unix_unit

ASSUMED_NANOSECONDS = "times are shown as if they were nanoseconds; a field name such as time_us gives another unit"
_MOST_WITHOUT_UNIT = 10_000_000
_SMALL_UNITS = {1: "ns", 10**3: "us"}


class TimeWriter:
    """Formats the times of one history for messages.

    The checkers work with *moments*: integers that order the events (see `logical_time`). This converts a moment back
    to the file's time. `first` and `last` are the history's extreme moments, from which the unit is guessed.

    is_assumed: nothing in the file says that its times are nanoseconds.
    has_times: False if the file has no usable times. Messages then give positions, such as "event 7".
    """

    def __init__(self, clock: Clock, reading: ReadContext, first: int, last: int) -> None:
        self._clock, self._scale = clock, reading.time_scale or 1
        self._notation, self._counts_steps = reading.time_notation or NUMBER, reading.counts_steps
        self.has_times = NO_DISTINCT_TIMES not in reading.notes and SORTED_COMPLETIONS not in reading.notes
        first, self._last = (clock.time(moment) // self._scale for moment in (first, last))
        self._unit_ns, self.is_assumed = reading.time_unit_ns, False
        # The second and the third second of a test in nanoseconds look like seconds since 1970, but span years.
        since_1970 = unix_unit(first) if self._last - first < first // 10_000 else None
        if self._unit_ns is None and since_1970 is not None:
            self._unit_ns = SECOND_NS // UNIX_UNITS[since_1970]
        elif self._unit_ns is None and self._scale == 1 and (reading.is_edn or self._last > _MOST_WITHOUT_UNIT):
            self._unit_ns, self.is_assumed = 1, self.has_times and not reading.is_edn

    def __call__(self, moment: int) -> WrittenTime:
        """Return the time of a moment, as an integer that prints with its unit, such as "1.5 s"."""
        time = self._clock.time(moment)
        if not self.has_times or self._counts_steps:
            return WrittenTime.with_text(time, f"{'step' if self.has_times else 'event'} {time}")
        if self._notation != NUMBER or self._unit_ns is None:
            return WrittenTime.of(time, self._notation, self._scale)
        if self._last * self._unit_ns < _MOST_WITHOUT_UNIT and self._unit_ns in _SMALL_UNITS:
            return WrittenTime.with_text(time, f"{Decimal(time) / self._scale:f} {_SMALL_UNITS[self._unit_ns]}")
        return WrittenTime.with_text(time, f"{Decimal(time * self._unit_ns) / (self._scale * SECOND_NS):f} s")

    def moment(self, time: int) -> int:
        """Return the first moment of a time."""
        return self._clock.moment(time)

    def file_time(self) -> Callable[[int], float] | None:
        """Return the function that gives a moment in the file's unit, or None if the moments are the file's times."""
        if self._scale != 1:
            return lambda moment: self._clock.time(moment) / self._scale
        return None if self._clock == PLAIN_CLOCK else self._clock.time
