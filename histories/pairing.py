"""Pairing: from lines to calls. Each completion is that of its process's open invocation.

Refused, with the file and the line: a completion that nothing was open for, one of another function or key than what
is open, an invocation by a process that has one open (by the order of the lines, or by their times), and a completion
earlier than its invocation. A process that got `info` may go on, because some writers reuse its name; its operation
never returned all the same.

Where lines name no process, several operations may be open: a completion is that of the open one with its function and
value, or of the only one with its function. Each is then taken for one of a process of its own.

What came first is told by the times of the lines, and for lines of one time by their order, as in Jepsen, Knossos and
Elle. A line without a time follows the lines before it. If the lines are not in the order of their times, as in files
put together from each client's, lines of one time overlap, but for those of one process. Where no line has one, or all
have the same (-1 or 0, as Jepsen and Elle write where there are none), the order of the lines is all there is. Notes
say which of this was so.

Where a line is a whole operation, with its call and its return (Porcupine's), lines have no order: intervals are
closed, so that one that returns at 5 and one that is called at 5 overlap. There a client's name may mean nothing, for
Go writes 0 where none was given: if one client does several things at a time, each operation is taken for a client of
its own.
"""

from collections.abc import Iterable, Sequence
from typing import Any, NamedTuple

from fencepost.histories.errors import HistoryError
from fencepost.histories.event import COMPLETIONS, FAIL, INFO, INVOKE, OK
from fencepost.histories.foreign.logical_time import PLAIN_CLOCK, Clock, moments_of
from fencepost.histories.foreign.operations import NEMESIS, HistoryOp, IntervalOp

__all__ = ["FAIL", "INFO", "OK", "Call", "Clock", "pair"]


class Call(NamedTuple):
    """One operation of a client, from its invocation to its completion.

    call, ret: when it was invoked and when it completed, as times, moments (see `clock`) or positions; ret None where
        nobody knows whether it took effect (`info`, or still open at the end).
    type: `ok`, `fail` or `info`.
    process, f, key: see `HistoryOp`; the key of either line.
    argument, result: the invocation's and the completion's value; result None where there is no completion.
    error: the completion's.
    extra_invoke, extra_ok: the other fields of the invocation and of the completion.
    index, line: of the invocation.
    completion_index: of the completion; None if it is still open at the end.
    clock: the history's, which turns moments into its times.
    """

    call: int
    ret: int | None
    type: str
    process: Any
    f: str
    key: Any
    argument: Any
    result: Any
    error: Any
    extra_invoke: dict[str, Any]
    extra_ok: dict[str, Any]
    index: int  # type: ignore[assignment]  # shadows tuple.index, which nobody needs of a call
    line: int
    completion_index: int | None = None
    clock: Clock = PLAIN_CLOCK


def pair(ops: Iterable[HistoryOp], name: str = "history", notes: list[str] | None = None) -> list[Call]:
    """The calls, in the order in which they were invoked; the nemesis's lines are left out.

    name: the file's, for messages.
    notes: gets what a reader should know of how the order came about, in words.
    Raises HistoryError, in one line, for what the module's docstring lists.
    """
    said: list[str] = [] if notes is None else notes
    lines, positions, completions = _matched(ops, name, said)
    whole = any(isinstance(line, IntervalOp) for line in lines)
    moments, clock = moments_of(lines, whole, said)
    calls = [_call(lines, positions, moments or positions, place, completions.get(place), clock)
             for place, line in enumerate(lines) if line.type == INVOKE]
    calls.sort(key=_invoked)
    return calls if moments is None else _without_overlaps(name, calls, whole, said)


def _matched(
    ops: Iterable[HistoryOp], name: str, notes: list[str]
) -> tuple[list[HistoryOp], list[int], dict[int, int]]:
    """The clients' lines, the position of each in the history, and the place of each invocation's completion."""
    lines: list[HistoryOp] = []
    positions: list[int] = []
    completions: dict[int, int] = {}
    open_by_process: dict[Any, int] = {}
    unnamed: list[int] = []
    most_unnamed = of_nemesis = 0
    for position, op in enumerate(ops):
        type_, process = op[2], op[3]  # by position: there are many
        if process == NEMESIS:
            of_nemesis += 1
            continue
        place = len(lines)
        if type_ == INVOKE:
            if process is None:
                unnamed.append(place)
                most_unnamed = max(most_unnamed, len(unnamed))
            elif process in open_by_process:
                before = lines[open_by_process[process]]
                raise HistoryError(
                    f"{name} line {op.line}: process {process} invokes {op.f} while its {before.f} of line "
                    f"{before.line} is open; a process does one thing at a time")
            else:
                open_by_process[process] = place
        elif type_ in COMPLETIONS:
            opened = _open_unnamed(name, lines, unnamed, op) if process is None else open_by_process.pop(process, None)
            if opened is None:
                raise HistoryError(f"{name} line {op.line}: {type_} of {op.f} by process {process}, which has nothing "
                                   "open; each completion needs an invoke before it")
            _check_completion(name, lines[opened], op)
            completions[opened] = place
        else:
            raise HistoryError(
                f"{name} line {op.line}: type {type_!r} must be one of {', '.join((INVOKE, *COMPLETIONS))}")
        lines.append(op)
        positions.append(position)
    if of_nemesis:
        notes.append(f"{of_nemesis:,} line{' is' if of_nemesis == 1 else 's are'} the nemesis's and passed over")
    if most_unnamed > 1:
        notes.append("lines name no process: each operation is taken for one of a process of its own")
        return _named(lines, completions), positions, completions
    return lines, positions, completions


def _named(lines: list[HistoryOp], completions: dict[int, int]) -> list[HistoryOp]:
    """The lines, each operation without a process by one of its own."""
    named = list(lines)
    number = 0
    for place, line in enumerate(lines):
        if line.type == INVOKE:
            for end in (place, completions.get(place, place)) if line.process is None else ():
                named[end] = lines[end]._replace(process=f"operation {number}")
            number += 1
    return named


def _open_unnamed(name: str, lines: Sequence[HistoryOp], unnamed: list[int], op: HistoryOp) -> int | None:
    """Take the open invocation without a process that this completion belongs to, or one that it cannot belong to."""
    alike = [place for place in unnamed if lines[place].f == op.f]
    exact = [place for place in alike if lines[place].value == op.value]
    if len(alike) > 1 and not exact:
        raise HistoryError(f"{name} line {op.line}: {op.type} of {op.f}, of which {len(alike)} are open: give each "
                           "line a process, or nobody can tell which of them this is")
    found = next(iter(exact or alike or unnamed), None)
    if found is not None:
        unnamed.remove(found)
    return found


def _check_completion(name: str, invocation: HistoryOp, completion: HistoryOp) -> None:
    if completion.f != invocation.f:
        raise HistoryError(
            f"{name} line {completion.line}: {completion.type} of {completion.f} by process {completion.process}, "
            f"whose open operation is the {invocation.f} of line {invocation.line}")
    if completion.key != invocation.key and completion.key is not None and invocation.key is not None:
        raise HistoryError(
            f"{name} line {completion.line}: {completion.f} completes on the key {completion.key!r:.40}, but was "
            f"invoked on {invocation.key!r:.40} (line {invocation.line}); a completion must have the key of its "
            "invocation")
    if invocation.time is not None and completion.time is not None and completion.time < invocation.time:
        raise HistoryError(
            f"{name} line {completion.line}: process {completion.process} completed {completion.f} at time "
            f"{completion.time}, before its invocation at {invocation.time} (line {invocation.line})")


def _without_overlaps(name: str, calls: list[Call], whole: bool, notes: list[str]) -> list[Call]:
    """Times may say what the order of the lines does not: that a process did two things at a time."""
    last: dict[Any, Call] = {}
    for call in calls:
        before = last.get(call.process)
        if before is not None and before.ret is not None and before.ret > call.call:
            if whole:
                notes.append(f"client {call.process} does several things at a time: each operation is taken for a "
                             "client of its own")
                return [one._replace(process=f"operation {number}") for number, one in enumerate(calls)]
            time = call.clock.time
            raise HistoryError(
                f"{name} line {call.line}: process {call.process} invokes {call.f} at time {time(call.call)} while its "
                f"{before.f} of line {before.line} is open until {time(before.ret)}; a process does one thing at a "
                "time")
        last[call.process] = call
    return calls


def _call(
    lines: Sequence[HistoryOp], positions: Sequence[int], moments: Sequence[int], begin: int, end: int | None,
    clock: Clock,
) -> Call:
    index, _, _, process, f, key, argument, _, extra, line = lines[begin]
    if end is None:
        return Call(moments[begin], None, INFO, process, f, key, argument, None, None, extra, {}, index, line, None,
                    clock)
    completion_index, _, type_, _, _, other_key, result, error, extra_ok, _ = lines[end]
    return Call(
        moments[begin], None if type_ == INFO else moments[end], type_, process, f, other_key if key is None else key,
        argument, result, error, extra, extra_ok, index, line, completion_index, clock)


def _invoked(call: Call) -> int:
    return call.call
