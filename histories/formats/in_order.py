"""Prepares operations for Jepsen, Knossos and Elle: one event per line, in the order in which they happened.

Jepsen, Knossos and Elle use line order. They expect a process to be a number, to run one operation at a time, and
never to be used again after `info`. So events are sorted by time. Events with equal times keep their order. If the file
had no order, calls come before returns, because such operations overlap. A process that has a name or breaks these
rules gets a new number, and keeps its name in the field `process-name`. The completion of a command repeats its
argument.

No order of lines can say that only each session is ordered. So lines from a format without times get a field for that.
"""

from collections.abc import Iterable
from itertools import count, pairwise
from typing import Any

from fencepost.histories.event import INFO, INVOKE
from fencepost.histories.foreign.logical_time import steps_of_processes
from fencepost.histories.foreign.operations import NEMESIS, REAL_TIME, HistoryOp, IntervalOp, SessionOp
from fencepost.histories.formats.edn import Keyword
from fencepost.histories.formats.transactions.sessions import READ

#: Commands without a result. Knossos reads the value of their `ok` completion as the argument.
_COMMANDS = frozenset({"write", "put", "append", "cas", "add", "remove", "enqueue", "push", "transfer"})
#: The field that keeps a process's name.
PROCESS_NAME = "process-name"


def in_order(ops: Iterable[HistoryOp]) -> list[HistoryOp]:
    """Return the events sorted by time. If the order changes, they get new indexes."""
    lines = list(ops)
    if lines and isinstance(lines[0], SessionOp):
        return [
            line._replace(
                index=index,
                value=_without_results(line.value) if line.type == INVOKE else line.value,
                extra={**line.extra, REAL_TIME: False},
            )
            for index, line in enumerate(lines)
        ]
    if any(isinstance(line, IntervalOp) for line in lines):
        lines = _one_at_a_time(lines)
    times, latest = [], -(2**63)
    for line in lines:
        latest = line.time if line.time is not None and line.time > latest else latest
        times.append(latest if line.time is None else line.time)
    has_order = not any(isinstance(line, IntervalOp) for line in lines[:1])
    if has_order and all(before <= after for before, after in pairwise(times)):
        return lines
    steps = steps_of_processes(lines, times)
    order = sorted(range(len(lines)), key=lambda place: (times[place], steps[place], lines[place].type != INVOKE))
    return [lines[place]._replace(index=index) for index, place in enumerate(order)]


def _without_results(steps: Any) -> Any:
    if not isinstance(steps, list):
        return steps
    return [[*step[:2], None] if isinstance(step, list) and step[:1] == [READ] else step for step in steps]


def _one_at_a_time(lines: list[HistoryOp]) -> list[HistoryOp]:
    """Give each interval that overlaps another one of the same client its own client."""
    busy: dict[Any, int] = {}
    result = list(lines)
    begins = [position for position, line in enumerate(lines) if line.type == INVOKE]
    for place in sorted(begins, key=lambda place: lines[place].time or 0):
        call, ret = lines[place], lines[place + 1]
        if call.time is not None and busy.get(call.process, call.time - 1) >= call.time:
            name = f"operation {place // 2}"
            result[place : place + 2] = [call._replace(process=name), ret._replace(process=name)]
        elif ret.time is not None:
            busy[call.process] = ret.time
    return result


def as_in_jepsen(lines: list[HistoryOp]) -> list[HistoryOp]:
    """Return the events with numbered processes, and with each command's argument repeated in its completion."""
    arguments: dict[Any, Any] = {}
    result = []
    for line in _with_numbers(lines):
        if line.type == INVOKE:
            arguments[line.process] = line.value
        elif line.value is None and line.f in _COMMANDS and not isinstance(line.f, Keyword):
            line = line._replace(value=arguments.get(line.process))
        result.append(line)
    return result


def _with_numbers(lines: list[HistoryOp]) -> list[HistoryOp]:
    numbers = [line.process for line in lines if type(line.process) is int]
    new = count(max(numbers, default=-1) + 1)
    now: dict[Any, int] = {}
    retired: dict[Any, None] = {}
    result = []
    for line in lines:
        process = line.process
        if process is None or process == NEMESIS:
            result.append(line)
            continue
        if line.type == INVOKE and (process in retired or (process not in now and type(process) is not int)):
            now[process] = next(new)
            retired.pop(process, None)
        if line.type == INFO:
            retired[process] = None
        number = now.get(process, process)
        extra = line.extra if number == process else {**line.extra, PROCESS_NAME: process}
        result.append(line if number == process else line._replace(process=number, extra=extra))
    return result
