"""Operations as Jepsen, Knossos and Elle want to read them: one event a line, in the order in which they happened.

These tools go by the place of a line and not by its time, and a process of theirs is a number that does one thing at a
time and is never used again after `info`. So events are put into the order of their times; those of one time keep their
order, unless the file had none: then calls come before returns, for these overlap. Processes with names, or
that break the rule, get new numbers; the name stays in the field `process-name`. A completion repeats what was done.
"""

from collections.abc import Iterable
from itertools import count, pairwise
from typing import Any

from fencepost.histories.event import INFO, INVOKE
from fencepost.histories.foreign.logical_time import steps_of_processes
from fencepost.histories.foreign.operations import NEMESIS, HistoryOp, IntervalOp
from fencepost.histories.formats.edn import Keyword

#: What answers with no value: Knossos takes that of an `ok` completion for what was done.
_COMMANDS = frozenset({"write", "put", "append", "cas", "add", "remove", "enqueue", "push", "transfer"})
#: The field that keeps a process's name.
PROCESS_NAME = "process-name"


def in_order(ops: Iterable[HistoryOp]) -> list[HistoryOp]:
    """The events in order; their indexes are new where that changed."""
    lines = list(ops)
    if any(isinstance(line, IntervalOp) for line in lines):
        lines = _one_at_a_time(lines)
    times, latest = [], -2**63
    for line in lines:
        latest = line.time if line.time is not None and line.time > latest else latest
        times.append(latest if line.time is None else line.time)
    has_order = not any(isinstance(line, IntervalOp) for line in lines[:1])
    if has_order and all(before <= after for before, after in pairwise(times)):
        return lines
    steps = steps_of_processes(lines, times)
    order = sorted(range(len(lines)), key=lambda place: (times[place], steps[place], lines[place].type != INVOKE))
    return [lines[place]._replace(index=index) for index, place in enumerate(order)]


def _one_at_a_time(lines: list[HistoryOp]) -> list[HistoryOp]:
    """Whole operations, call and return; those that overlap another of their client get a client of their own."""
    busy: dict[Any, int] = {}
    told = list(lines)
    begins = [place for place, line in enumerate(lines) if line.type == INVOKE]
    for place in sorted(begins, key=lambda place: lines[place].time or 0):
        call, ret = lines[place], lines[place + 1]
        if call.time is not None and busy.get(call.process, call.time - 1) >= call.time:
            name = f"operation {place // 2}"
            told[place:place + 2] = [call._replace(process=name), ret._replace(process=name)]
        elif ret.time is not None:
            busy[call.process] = ret.time
    return told


def as_in_jepsen(lines: list[HistoryOp]) -> list[HistoryOp]:
    """The events with processes as Jepsen has them, and with the values of what was done in completions too."""
    asked: dict[Any, Any] = {}
    told = []
    for line in _with_numbers(lines):
        if line.type == INVOKE:
            asked[line.process] = line.value
        elif line.value is None and line.f in _COMMANDS and not isinstance(line.f, Keyword):
            line = line._replace(value=asked.get(line.process))
        told.append(line)
    return told


def _with_numbers(lines: list[HistoryOp]) -> list[HistoryOp]:
    numbers = [line.process for line in lines if type(line.process) is int]
    new = count(max(numbers, default=-1) + 1)
    now: dict[Any, int] = {}
    retired: dict[Any, None] = {}
    told = []
    for line in lines:
        process = line.process
        if process is None or process == NEMESIS:
            told.append(line)
            continue
        if line.type == INVOKE and (process in retired or (process not in now and type(process) is not int)):
            now[process] = next(new)
            retired.pop(process, None)
        if line.type == INFO:
            retired[process] = None
        number = now.get(process, process)
        extra = line.extra if number == process else {**line.extra, PROCESS_NAME: process}
        told.append(line if number == process else line._replace(process=number, extra=extra))
    return told
