"""Gives each line of a history a logical time (a moment), from its timestamp and its position in the file.

`fencepost.histories.pairing` describes the rules.
"""

from bisect import bisect_left
from collections.abc import Sequence
from itertools import pairwise
from typing import Any, NamedTuple

from fencepost.histories.event import INVOKE
from fencepost.histories.foreign.operations import FileLine, HistoryOp


class Clock(NamedTuple):
    """Converts moments back to the history's own times.

    unit: the number of moments in one unit of time. It is above 1 if lines with equal times are ordered by position.
    origin: the time of moment 0.
    ranked: all distinct times, if they are so far apart that moments count their ranks in order to fit 64 bits.
    """

    unit: int = 1
    origin: int = 0
    ranked: tuple[int, ...] = ()

    def time(self, moment: int) -> int:
        """Return the history's time for a moment."""
        if self.ranked:
            return self.ranked[min(moment // self.unit, len(self.ranked) - 1)]
        return moment // self.unit + self.origin

    def moment(self, time: int) -> int:
        """Return the first moment that is not before a time."""
        return (bisect_left(self.ranked, time) if self.ranked else time - self.origin) * self.unit


PLAIN_CLOCK = Clock()
#: The note of a history whose times were used up to sort it.
SORTED_COMPLETIONS = "the completions are ordered by their times, and messages give positions in that order"
NO_DISTINCT_TIMES = "the lines have no distinct times: their order in the file is used"
TIES_IN_FILE_ORDER = "lines with the same time are read in file order"


def moments_of(lines: Sequence[HistoryOp], whole: bool, notes: list[str]) -> tuple[list[int] | None, Clock]:
    """Return the moment of each line and the clock. The moments are None if only the order of the lines counts.

    A return precedes a call exactly if its moment is smaller. `whole` says that the lines come from intervals.
    """
    times = [line.time for line in lines if line.time is not None]
    known = set(times)
    if len(known) < 2 and not whole:
        if lines and SORTED_COMPLETIONS not in notes:
            notes.append(NO_DISTINCT_TIMES)
        return None, PLAIN_CLOCK
    filled = times if len(times) == len(lines) else _filled(lines, notes)
    if whole or len(known) == len(filled):
        return filled, PLAIN_CLOCK
    return _break_ties(lines, filled, notes)


def _filled(lines: Sequence[HistoryOp], notes: list[str]) -> list[int]:
    """Return the time of each line. A line without a time gets the latest time before it."""
    missing = [line.line for line in lines if line.time is None]
    have = "line {} has" if len(missing) == 1 else f"{len(missing):,} lines, first line {{}}, have"
    notes.append(f"{have.format(missing[0])} no time: assumed to follow the previous lines")
    latest = next(line.time for line in lines if line.time is not None)
    filled = []
    for line in lines:
        if line.time is None:
            filled.append(latest)
        else:
            filled.append(line.time)
            latest = max(latest, line.time)
    return filled


def _break_ties(lines: Sequence[HistoryOp], times: list[int], notes: list[str]) -> tuple[list[int], Clock]:
    """Return moments that order the lines of equal time, wherever a call follows a return."""
    is_joined = isinstance(lines[0].line, FileLine)  # the order of files means nothing
    is_sorted = not is_joined and all(before <= after for before, after in pairwise(times))
    steps = _steps_of_lines(lines, times) if is_sorted else steps_of_processes(lines, times)
    unit = max(steps) + 1
    if unit == 1:
        return times, PLAIN_CLOCK
    why = "there are several files" if is_joined else "the lines are not sorted by time"
    notes.append(
        TIES_IN_FILE_ORDER
        if is_sorted
        else f"{why}: operations with the same time overlap, unless they belong to one process"
    )
    fits = max(times) - min(times) < (2**63 - 1) // unit
    clock = Clock(unit, min(times)) if fits else Clock(unit, ranked=tuple(sorted(set(times))))
    return [clock.moment(time) + step for time, step in zip(times, steps, strict=True)], clock


def _steps_of_lines(lines: Sequence[HistoryOp], times: Sequence[int]) -> list[int]:
    """For each line, count how often a call has followed a return at the same time."""
    steps = []
    before, step, has_returned = None, 0, False
    for line, time in zip(lines, times, strict=True):
        if time != before:
            before, step, has_returned = time, 0, False
        if line.type != INVOKE:
            has_returned = True
        elif has_returned:
            step, has_returned = step + 1, False
        steps.append(step)
    return steps


def steps_of_processes(lines: Sequence[HistoryOp], times: Sequence[int]) -> list[int]:
    """For each line, count the earlier returns of its process at the same time. A last return gets the highest count.

    The operations of one process then keep their order, and all other operations with the same time overlap.
    """
    steps = [0] * len(lines)
    last: dict[Any, int] = {}
    most: dict[int, int] = {}
    for place, (line, time) in enumerate(zip(lines, times, strict=True)):
        before = last.get(line.process)
        if before is not None and times[before] == time:
            steps[place] = steps[before] + (lines[before].type != INVOKE)
            most[time] = max(most.get(time, 0), steps[place])
        last[line.process] = place
    following: dict[Any, int] = {}
    for place in range(len(lines) - 1, -1, -1):
        line, time = lines[place], times[place]
        after = following.get(line.process)
        if line.type != INVOKE and (after is None or times[after] != time):
            steps[place] = most.get(time, 0)
        following[line.process] = place
    return steps
