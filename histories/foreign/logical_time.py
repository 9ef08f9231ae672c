"""When each line of a history was: from its time and its place in the file to moments that can be compared.

`fencepost.histories.pairing` says what the rules are.
"""

from collections.abc import Sequence
from itertools import pairwise
from typing import Any, NamedTuple

from fencepost.histories.event import INVOKE
from fencepost.histories.foreign.operations import HistoryOp


class Clock(NamedTuple):
    """How the moments of calls follow from the times of a history.

    unit: so many moments are one unit of time: 1, or more where lines of one time are told apart by their order.
    origin: the time of moment 0.
    """

    unit: int = 1
    origin: int = 0

    def time(self, moment: int) -> int:
        """The time that the history has for a moment."""
        return moment // self.unit + self.origin


PLAIN_CLOCK = Clock()


def moments_of(lines: Sequence[HistoryOp], whole: bool, notes: list[str]) -> tuple[list[int] | None, Clock]:
    """When each line was, so that a return comes before a later call exactly if it is less; None: by positions."""
    times = [line.time for line in lines]
    known = {time for time in times if time is not None}
    if len(known) < 2 and not whole:
        if lines:
            notes.append("no line has a time of its own: the order of the lines tells what came first")
        return None, PLAIN_CLOCK
    filled = _filled(lines, notes)
    if whole or len(known) == len(filled):
        return filled, PLAIN_CLOCK
    return _told_apart(lines, filled, notes)


def _filled(lines: Sequence[HistoryOp], notes: list[str]) -> list[int]:
    """The times; a line without one has the latest time before it."""
    missing = [line.line for line in lines if line.time is None]
    if missing:
        have = "line {} has" if len(missing) == 1 else f"{len(missing):,} lines, first line {{}}, have"
        notes.append(f"{have.format(missing[0])} no time: taken to follow the lines before")
    latest = next(line.time for line in lines if line.time is not None)
    filled = []
    for line in lines:
        if line.time is None:
            filled.append(latest)
        else:
            filled.append(line.time)
            latest = max(latest, line.time)
    return filled


def _told_apart(lines: Sequence[HistoryOp], times: list[int], notes: list[str]) -> tuple[list[int], Clock]:
    """Moments in which lines of one time follow each other, where a call comes after a return."""
    is_sorted = all(before <= after for before, after in pairwise(times))
    steps = _steps_of_lines(lines, times) if is_sorted else steps_of_processes(lines, times)
    unit = max(steps) + 1
    if unit == 1:
        return times, PLAIN_CLOCK
    notes.append("lines of the same time are taken in their order" if is_sorted else
                 "the lines are not in the order of their times: of the same time, only those of one process follow "
                 "each other")
    clock = Clock(unit, min(times))
    return [(time - clock.origin) * unit + step for time, step in zip(times, steps, strict=True)], clock


def _steps_of_lines(lines: Sequence[HistoryOp], times: Sequence[int]) -> list[int]:
    """Of each line, how many times a call had followed a return at its time."""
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
    """Of each line, how many times its process had returned before at that time; a last return is as late as any line.

    So the operations of one process keep their order, and all others of one time overlap.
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
