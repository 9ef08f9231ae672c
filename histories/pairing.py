"""Pairs each completion with the open invocation of its process, to form calls.

A completion belongs to the open invocation of its process.
These are errors: a completion without an open invocation, or with another function or key than that invocation; a
completion that is earlier than its invocation; and an invocation by a process that still has one open, by line order or
by time. A process may continue after `info`, because some writers reuse its name. Its operation stays indeterminate.

If lines name no process, several operations may be open. A completion then belongs to the open operation with the same
function and value, or to the only one with the same function. Each operation gets its own process.

Events are ordered by time, and events with equal times by line order, as in Jepsen, Knossos and Elle. A line without a
time follows the lines before it. If the lines are not sorted by time, as when each client's file was concatenated,
events with equal times overlap unless they belong to one process. If no line has a time, or all have the same (Jepsen
and Elle then write -1 or 0), only line order counts. A note says which case applied. If unsorted lines lack a time, or
a joined log has none, a model that needs real-time order gives `unknown` instead of `valid`.

In Porcupine's format a line is a whole operation, so line order means nothing. Intervals are closed: an operation that
returns at 5 overlaps one that is called at 5. Go writes client 0 if none was set. So if a client has overlapping
operations, each operation gets its own client.

The formats of isolation checkers order only the transactions of one session. If there are several sessions, all calls
therefore overlap, and those of one process are ordered by their invocations.
"""

import re
from collections.abc import Iterable, Sequence
from operator import attrgetter
from typing import Any, NamedTuple

from fencepost.histories.errors import LineError
from fencepost.histories.event import COMPLETIONS, FAIL, INFO, INVOKE, OK
from fencepost.histories.foreign.logical_time import PLAIN_CLOCK, Clock, moments_of
from fencepost.histories.foreign.operations import NEMESIS, HistoryOp, IntervalOp, SessionOp
from fencepost.histories.foreign.outcomes import CLIENT_FUNCTIONS
from fencepost.histories.text.notation import literal

__all__ = ["FAIL", "INFO", "OK", "Call", "Clock", "pair"]


class Call(NamedTuple):
    """One operation of a client, from its invocation to its completion.

    call, ret: when it was invoked and completed, as times, moments (see `clock`) or positions. `ret` is None if the
        operation is indeterminate: `info`, or still open at the end.
    type: `ok`, `fail` or `info`.
    process, f, key: as in `HistoryOp`. The key may come from either line.
    argument, result: the values of the invocation and of the completion. `result` is None without a completion.
    error: the completion's error.
    extra_invoke, extra_ok: the other fields of the invocation and of the completion.
    index, line: the invocation's index and line number.
    completion_index: the completion's index; None if the operation is still open at the end.
    clock: converts moments to the history's times.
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
    index: int  # type: ignore[assignment]  # shadows tuple.index, which is not needed
    line: int
    completion_index: int | None = None
    clock: Clock = PLAIN_CLOCK


def pair(ops: Iterable[HistoryOp], name: str = "history", notes: list[str] | None = None) -> list[Call]:
    """Return the calls in the order of their invocations. Lines of the nemesis are skipped.

    name: the file's name, for messages.
    notes: a list to which notes are added about how the order was determined.
    Raises HistoryError, with the file and the line, for the errors that the module's docstring lists.
    """
    try:
        return _paired(ops, [] if notes is None else notes)
    except LineError as error:
        raise error.in_file(name) from None


def _paired(ops: Iterable[HistoryOp], notes: list[str]) -> list[Call]:
    lines, positions, completions = _matched(ops, notes)
    if lines and isinstance(lines[0], SessionOp):
        return _calls_of_sessions(lines, completions)
    whole = IntervalOp in map(type, lines)
    moments, clock = moments_of(lines, whole, notes)
    calls = [
        _call(lines, moments or positions, position, completions.get(position), clock)
        for position, line in enumerate(lines)
        if line.type == INVOKE
    ]
    calls.sort(key=attrgetter("call"))
    return calls if moments is None else _without_overlaps(calls, whole, notes)


def has_only_session_order(lines: Sequence[HistoryOp]) -> bool:
    """Return whether the history has several sessions, and does not say how they are ordered in real time."""
    return bool(lines) and isinstance(lines[0], SessionOp) and any(line.process != lines[0].process for line in lines)


def nemesis_note(lines: int) -> str:
    """Return the note for so many lines of the nemesis."""
    return f"{lines:,} line{'' if lines == 1 else 's'} of the nemesis skipped"


def _calls_of_sessions(lines: Sequence[HistoryOp], completions: dict[int, int]) -> list[Call]:
    moments = [*range(len(lines))]
    if has_only_session_order(lines):
        for end in completions.values():
            moments[end] += len(lines)
    return [
        _call(lines, moments, position, completions.get(position), PLAIN_CLOCK)
        for position, line in enumerate(lines)
        if line.type == INVOKE
    ]


def _matched(ops: Iterable[HistoryOp], notes: list[str]) -> tuple[list[HistoryOp], list[int], dict[int, int]]:
    """Return the clients' lines, their positions in the history, and a map from invocation to completion."""
    lines: list[HistoryOp] = []
    positions: list[int] = []
    completions: dict[int, int] = {}
    open_by_process: dict[Any, int] = {}
    unnamed: list[int] = []
    most_unnamed = nemesis_lines = 0
    for position, op in enumerate(ops):
        type_, process = op[2], op[3]  # indexing is faster than attribute access
        if process == NEMESIS:
            nemesis_lines += 1
            continue
        place = len(lines)
        if type_ == INVOKE:
            if process is None:
                unnamed.append(place)
                most_unnamed = max(most_unnamed, len(unnamed))
            elif process in open_by_process:
                before = lines[open_by_process[process]]
                raise LineError(
                    f"line {op.line}: process {process} invokes {op.f} while its {before.f} of line "
                    f"{before.line} is open; a process does one thing at a time"
                )
            else:
                open_by_process[process] = place
        elif type_ in COMPLETIONS:
            opened = _open_unnamed(lines, unnamed, op) if process is None else open_by_process.pop(process, None)
            if opened is None:
                is_note = type_ == INFO and op.f not in CLIENT_FUNCTIONS and all(line.f != op.f for line in lines)
                raise LineError(
                    f"line {op.line}: {type_} of {op.f} by process {process}, which has nothing "
                    "open; each completion needs an invoke before it"
                    + (f"; if it is only a note, add --function {op.f}=ignore" if is_note else "")
                )
            _check_completion(lines[opened], op)
            completions[opened] = place
        else:
            raise LineError(f"line {op.line}: type {literal(type_)} must be one of {', '.join((INVOKE, *COMPLETIONS))}")
        lines.append(op)
        positions.append(position)
    if nemesis_lines:
        notes.append(nemesis_note(nemesis_lines))
    if most_unnamed > 1:
        notes.append("lines name no process: each operation is treated as a separate process")
        return _named(lines, completions), positions, completions
    return lines, positions, completions


def _named(lines: list[HistoryOp], completions: dict[int, int]) -> list[HistoryOp]:
    """Return the lines with a new process for each operation that has none."""
    named = list(lines)
    number = 0
    for position, line in enumerate(lines):
        if line.type == INVOKE:
            for end in (position, completions.get(position, position)) if line.process is None else ():
                named[end] = lines[end]._replace(process=f"operation {number}")
            number += 1
    return named


def _open_unnamed(lines: Sequence[HistoryOp], unnamed: list[int], op: HistoryOp) -> int | None:
    """Remove and return the open invocation without a process that matches this completion.

    If none matches, return any open one, so that the caller reports the mismatch.
    """
    alike = [place for place in unnamed if lines[place].f == op.f]
    exact = [place for place in alike if lines[place].value == op.value]
    if len(alike) > 1 and not exact:
        raise LineError(
            f"line {op.line}: {op.type} of {op.f}, of which {len(alike)} are open: give each "
            "line a process, so that the completion can be matched"
        )
    found = next(iter(exact or alike or unnamed), None)
    if found is not None:
        unnamed.remove(found)
    return found


def _check_completion(invocation: HistoryOp, completion: HistoryOp) -> None:
    if completion.f != invocation.f:
        completed, invoked = completion.f, invocation.f
        if not all(re.fullmatch(r"[!-~]+", str(process)) for process in (completed, invoked)):
            # Errors are printed with single spaces, so only an escape shows a second one.
            completed, invoked = (re.sub(r"(?<= ) ", r"\\x20", repr(process)) for process in (completed, invoked))
        raise LineError(
            f"line {completion.line}: {completion.type} of {completed} by process {completion.process}, "
            f"whose open operation is the {invoked} of line {invocation.line}"
        )
    if completion.key != invocation.key and completion.key is not None and invocation.key is not None:
        raise LineError(
            f"line {completion.line}: {completion.f} completes on the key "
            f"{literal(completion.key):.40}, but was "
            f"invoked on {literal(invocation.key):.40} (line {invocation.line}); a completion must have the key of its "
            "invocation"
        )
    if invocation.time is not None and completion.time is not None and completion.time < invocation.time:
        raise LineError(
            f"line {completion.line}: process {completion.process} completed {completion.f} at time "
            f"{completion.time}, before its invocation at {invocation.time} (line {invocation.line})"
        )


def _without_overlaps(calls: list[Call], whole: bool, notes: list[str]) -> list[Call]:
    """Raise LineError if, by their times, two calls of one process overlap. For intervals, split the clients."""
    last: dict[Any, Call] = {}
    for call in calls:
        before = last.get(call.process)
        if before is not None and before.ret is not None and before.ret > call.call:
            if whole:
                notes.append(
                    f"client {call.process} has overlapping operations: each operation is treated as a separate client"
                )
                return [call._replace(process=f"operation {number}") for number, call in enumerate(calls)]
            time = call.clock.time
            raise LineError(
                f"line {call.line}: process {call.process} invokes {call.f} at time {time(call.call)} while its "
                f"{before.f} of line {before.line} is open until {time(before.ret)}; a process does one thing at a "
                "time"
            )
        last[call.process] = call
    return calls


def _call(lines: Sequence[HistoryOp], moments: Sequence[int], begin: int, end: int | None, clock: Clock) -> Call:
    index, _, _, process, f, key, argument, _, extra, line = lines[begin]
    if end is None:
        return Call(
            moments[begin], None, INFO, process, f, key, argument, None, None, extra, {}, index, line, None, clock
        )
    completion_index, _, type_, _, _, other_key, result, error, extra_ok, _ = lines[end]
    return tuple.__new__(
        Call,
        (  # twice as fast as the constructor
            moments[begin],
            None if type_ == INFO else moments[end],
            type_,
            process,
            f,
            other_key if key is None else key,
            argument,
            result,
            error,
            extra,
            extra_ok,
            index,
            line,
            completion_index,
            clock,
        ),
    )
