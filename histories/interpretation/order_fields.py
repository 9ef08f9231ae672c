"""Looks for unread fields that say when, or by whom, each event happened. Without them the order may be wrong.

A field that is not used looks like a time if its name or notation says so, or if it numbers all events and grows in
each process. It is never dropped silently:

- If the history has no other times, and the field contradicts the order of the lines, the history is rejected. Add
  `--field NAME=time`.
- The history is also rejected if an event has this field but no time, or if the field orders events whose times are
  equal.
- It is rejected if seconds and their fraction are in two fields, such as `ts_sec` and `ts_nsec`, and neither orders the
  events alone.
- Without times, logs that were joined client by client are rejected if `index` gives another order, or if a time is
  nested, a vector clock, or in an unknown notation.
- It is rejected if only the intervals without a return have the field, and they have no error.
- Otherwise the field is counted as left out. A note names it, unless it agrees with the times that are used.
"""

from collections.abc import Collection, Iterator, Sequence
from decimal import Decimal
from itertools import groupby, pairwise
from typing import Any

from fencepost.histories.errors import LineError
from fencepost.histories.event import INFO, INVOKE
from fencepost.histories.foreign.context import ReadContext, ReadGapKind
from fencepost.histories.foreign.names import MODEL_FIELDS, words_of
from fencepost.histories.foreign.operations import NEMESIS, HistoryOp, IntervalOp
from fencepost.histories.foreign.time_names import DURATION, EVENT, OTHER, SECOND_NS, time_name
from fencepost.histories.foreign.time_values import NUMBER, parse_time, unix_unit
from fencepost.histories.tables import CallTable
from fencepost.histories.text.notation import literal
from fencepost.histories.text.suggestions import ignoring

_MISSING_TIMES = (
    "some lines have no time, and the order of the lines may not be real time, so real-time order was not "
    "checked; give each line a time"
)
#: Words in the name of a field that holds the process, most likely first.
_PROCESSES = (
    "process",
    "proc",
    "p",
    "client",
    "c",
    "cid",
    "thread",
    "tid",
    "goroutine",
    "gid",
    "worker",
    "actor",
    "who",
    "session",
    "sid",
    "caller",
    "user",
    "agent",
    "task",
    "conn",
    "connection",
    "pid",
)

#: The lines that have a field, each with the field's value as a time.
type _Times = list[tuple[HistoryOp, int | Decimal]]


def account_for_order(ops: Sequence[HistoryOp], used: Collection[str], reading: ReadContext) -> None:
    """Add notes about the unread fields that look like a time or a process. `used` has the fields that the model reads.

    Raises HistoryError if the order of the events is in doubt.
    """
    names = dict.fromkeys(name for op in ops if op.extra and op.process != NEMESIS for name in op.extra)
    lines = [op for op in ops if op.process != NEMESIS]
    first_time = next((line.time for line in lines if line.time is not None), None)
    has_times = any(line.time not in (None, first_time) for line in lines)
    if not has_times and lines and type(lines[0]) is HistoryOp:
        _check_indexes(lines)
    unread = [name for name in names if name not in used and name not in MODEL_FIELDS]
    if reading.time_field is not None:
        _check_chosen_field(lines, reading.time_field)
    if has_times:
        _check_units(lines, reading)
        _check_missing_times(lines, reading)
    if all(line.process is None for line in lines):
        _find_process(lines, unread, reading)
    for name in unread:
        reading.spend()
        if has_times:
            (_check_other_return if isinstance(lines[0], IntervalOp) else _check_split_time)(lines, name, reading)
        if not (times := _times(lines, name, has_times)):
            if not has_times:
                _check_unreadable(lines, name, reading)
            continue
        reading.time_like_fields.append(name)
        if isinstance(lines[0], IntervalOp):
            reading.note(f"the field {name} looks like a time too, but is not used")
        elif has_times:
            _beside_times(lines, name, times, reading)
        else:
            _instead_of_times(lines, name, times, reading)


def is_order_evident(calls: CallTable, reading: ReadContext) -> bool:
    """Return whether `account_for_order` would find nothing in the events of a regular history."""
    first, last = calls.extent.first_time, calls.extent.last_time
    if first == last or (calls.extent.has_intervals and calls.first_extras):
        return not calls.first_extras
    units = {unix_unit(time // (reading.time_scale or 1)) for time in (first, last)}
    return len(units - {None}) < 2 and all(
        time_name(name) is None and value is not None and (type(value) is int or parse_time(value) is None)
        for name, value in calls.first_extras.items()
    )


def _is_joined(lines: Sequence[HistoryOp]) -> bool:
    """Return whether the lines are one client's log after the other."""
    seen = set()
    for process, _ in groupby(line.process for line in lines):
        if process in seen:
            return False
        seen.add(process)
    return len(seen) > 1


def _check_indexes(lines: Sequence[HistoryOp]) -> None:
    """Raise HistoryError if joined logs have indexes from one counter, which give another order."""
    if _is_joined(lines):
        indexes: _Times = [(line, line.index) for line in lines]
        back = _first_step_back(indexes)
        if back is not None and _grows(indexes) and _counts_events(lines, indexes):
            raise LineError(
                f"line {back.line}: the indexes give another order than the lines; if they count the "
                "events as they happened, add --field index=time"
            )


def _check_unreadable(lines: Sequence[HistoryOp], name: Any, reading: ReadContext) -> None:
    """Handle a time in an unknown notation, or inside another field, in a history without times."""
    line = next(line for line in lines if name in line.extra)
    value = line.extra[name]
    path = next(
        (
            path
            for path, last in _paths(name, value)
            if (meaning := time_name(last)) and meaning.role == EVENT and not meaning.is_vague
        ),
        None,
    )
    if path is None and (_is_vector_clock(lines, name) or (_is_joined(lines) and _sorts_like_a_time(lines, name))):
        path = name
    if path is None or all(other.extra.get(name) in (None, value) for other in lines):
        return
    what = f"the field {path} looks like a time, but {literal(value):.40} cannot be read as one"
    if _is_joined(lines):
        raise LineError(
            f"line {line.line}: {what}; write a number or an ISO 8601 date in the field time {_ignoring(name)}"
        )
    reading.time_like_fields.append(name)
    reading.note(f"{what}: the order of the lines is used")


def _paths(name: Any, value: Any) -> Iterator[tuple[Any, Any]]:
    """Yield the path and the last name of a field, and of each field inside it, the outer ones first."""
    found = [(name, name, value)]
    for path, last, inside in found:
        yield path, last
        if isinstance(inside, dict):
            found += [(f"{path}.{inner}", inner, part) for inner, part in inside.items()]


def _is_vector_clock(lines: Sequence[HistoryOp], name: Any) -> bool:
    """Return whether every line has several counters in this field, and their sum grows in each process."""
    sums: _Times = []
    for line in lines:
        value = line.extra.get(name)
        counters = list(value.values()) if isinstance(value, dict) else value
        if not isinstance(counters, list) or any(type(counter) is not int for counter in counters):
            return False
        sums.append((line, sum(counters)))
    return _grows(sums) and _changes(sums)


def _sorts_like_a_time(lines: Sequence[HistoryOp], name: Any) -> bool:
    """Return whether the field is a text that grows in each process and gives another order, as a hybrid clock does."""
    texts: list[Any] = [line.extra.get(name) for line in lines]
    if not all(isinstance(text, str) for text in texts):
        return False
    ranks = {text: rank for rank, text in enumerate(sorted(set(texts), key=lambda text: (len(text), text)))}
    times: _Times = [(line, ranks[text]) for line, text in zip(lines, texts, strict=True)]
    return _first_step_back(times) is not None and _grows(times) and _counts_events(lines, times)


def _check_units(lines: Sequence[HistoryOp], reading: ReadContext) -> None:
    """Raise HistoryError if all times count from 1970, but in different units."""
    scale = reading.time_scale or 1
    first_lines: dict[str, int] = {}
    for line in lines:
        if line.time is not None:
            if (unit := unix_unit(line.time // scale)) is None:
                return
            first_lines.setdefault(unit, line.line)
    if len(first_lines) > 1:
        (one, earlier), (other, later), *_ = first_lines.items()
        raise LineError(
            f"line {later}: a time is in {other} since 1970, but one of line {earlier} is in {one}; "
            "write all times in one unit"
        )


def _check_missing_times(lines: Sequence[HistoryOp], reading: ReadContext) -> None:
    """Record a gap if some lines have no time, and the file seems to be several logs joined together.

    A line without a time is placed after the lines before it. That proves nothing if logs were joined.
    """
    timeless = {line.process for line in lines if line.time is None and line.type != INFO}
    if timeless:
        times: _Times = [(line, line.time) for line in lines if line.time is not None]
        if _first_step_back(times) is not None or (
            _is_joined(lines) and timeless - {line.process for line, _ in times}
        ):
            reading.gap(_MISSING_TIMES, ReadGapKind.REAL_TIME)


def _check_split_time(lines: Sequence[HistoryOp], name: Any, reading: ReadContext) -> None:
    """Raise HistoryError if the times and this field are the seconds and their fraction, as in C's `timespec`."""
    meaning, used = time_name(name), time_name(reading.time_field)
    if (
        meaning is None
        or meaning.role != EVENT
        or not all(type(line.extra.get(name)) is int and line.time is not None for line in lines)
    ):
        return
    is_fraction = meaning.unit_ns not in (None, SECOND_NS)
    if not is_fraction and meaning.unit_ns is None and (used is None or used.unit_ns in (None, SECOND_NS)):
        return
    pairs: list[tuple[Any, Any]] = [
        (line.time, line.extra[name]) if is_fraction else (line.extra[name], line.time) for line in lines
    ]
    ordered = sorted(set(pairs))
    if (
        all(0 <= fraction < SECOND_NS for _, fraction in ordered)
        and any(after[1] < before[1] for before, after in pairwise(ordered))
        and any(after[0] == before[0] for before, after in pairwise(ordered))
        and _grows(
            [(line, seconds * SECOND_NS + fraction) for line, (seconds, fraction) in zip(lines, pairs, strict=True)]
        )
    ):
        raise LineError(
            f"line {lines[0].line}: the field {name} and the time look like seconds and their fraction, and neither "
            'orders the events alone; write both in the field time, as one number or as {"seconds": 3, "nanos": 500}'
        )


def _check_other_return(lines: Sequence[HistoryOp], name: Any, _: ReadContext) -> None:
    """Raise HistoryError if only the intervals without a return have this field, and it is a time."""
    meaning = time_name(name)
    having = [(call, end) for call, end in pairwise(lines) if call.type == INVOKE and name in call.extra]
    if (
        meaning is not None
        and having
        and all(
            end.type == INFO and end.time == call.time and end.error is None and parse_time(call.extra[name])
            for call, end in having
        )
    ):
        advice = (
            "give the operation the time of its response, or " + ignoring(f"--field {name}", "none arrived")
            if meaning.role == DURATION
            else f"say what it is with --field {name}=NAME, where NAME is return if it is when the response arrived, "
            "and ignore only if none did"
        )
        raise LineError(
            f"line {having[0][0].line}: the operation has no return, but its field {name} looks like a time; {advice}"
        )


def _ignoring(name: Any) -> str:
    return f"(read {name} as ignore only if the lines are in real-time order)"


def _check_chosen_field(lines: Sequence[HistoryOp], name: str) -> None:
    """Raise HistoryError if a field that was taken as the time reorders the lines, but behaves like something else."""
    if _first_step_back([(line, line.time) for line in lines if line.time is not None]) is None:
        return
    calls, returns = ({line.time for line in lines if (line.type == INVOKE) is side} for side in (True, False))
    meaning = time_name(name)
    is_duration = meaning is not None and meaning.is_vague and calls == {0}
    if is_duration or (calls and returns <= calls and not _changes([(line, line.time or 0) for line in lines])):
        what = "is 0 in every invocation" if is_duration else "is the same in each invocation and its completion"
        raise LineError(
            f"line {lines[0].line}: the field {name} {what}, so it may not be a time; if it is, add "
            f"--field {name}=time, otherwise say what it is with --field {name}=NAME"
        )


def _changes(times: _Times) -> bool:
    """Return whether some completion has another time than its invocation."""
    called: dict[Any, int | Decimal] = {}
    for line, time in times:
        if line.type == INVOKE:
            called[line.process] = time
        elif called.pop(line.process, time) != time:
            return True
    return False


def _find_process(lines: Sequence[HistoryOp], names: Sequence[Any], reading: ReadContext) -> None:
    for word in _PROCESSES:
        for name in names:
            if words_of(name) in ([word], [word, "id"], [word, "name"]) and _alternates(lines, name):
                reading.probable_process = name
                reading.note(f"lines have no process; if the field {name} names it, add --field {name}=process")
                return


def _alternates(lines: Sequence[HistoryOp], name: Any) -> bool:
    """Return whether the field has several values, and invocations and completions alternate under each."""
    is_open: dict[Any, bool] = {}
    for line in lines:
        value = line.extra.get(name)
        if not isinstance(value, int | str) or is_open.get(value, False) == (line.type == INVOKE):
            return False
        is_open[value] = line.type == INVOKE
    return len(is_open) > 1


def _times(lines: Sequence[HistoryOp], name: Any, has_times: bool) -> _Times:
    """Return the field's values if it looks like a time, and otherwise nothing."""
    meaning = time_name(name)
    if meaning is not None and meaning.role == DURATION and not meaning.is_vague:
        return []
    times: _Times = []
    is_evident = meaning is not None and meaning.role != OTHER and not meaning.is_vague
    for line in lines:
        value = line.extra.get(name)
        if value is not None:
            time = parse_time(value)
            if time is None:
                return []
            is_evident = is_evident or time.notation != NUMBER
            if has_times and not is_evident and meaning is None:
                return []
            times.append((line, time.amount))
    if is_evident or (_grows(times) and (meaning is not None or _counts_events(lines, times))):
        return times
    return []


def _grows(times: _Times) -> bool:
    """Return whether a field's values vary, and never decrease within a process.

    If the lines name no process, up to a quarter may decrease, because the file may join the logs of several clients.
    """
    latest: dict[Any, int | Decimal] = {}
    falls = 0
    for line, time in times:
        falls += latest.get(line.process, time) > time
        latest[line.process] = time
    return len({time for _, time in times}) > 1 and falls <= (len(times) // 4 if None in latest else 0)


def _counts_events(lines: Sequence[HistoryOp], times: _Times) -> bool:
    """Return whether a field looks like one counter over the events of all processes.

    Every line must have it, and the distinct values must number at least three quarters of the lines. If several
    processes all begin with the same value, each has a counter of its own, which says nothing about their order.
    """
    firsts = {line.process: time for line, time in reversed(times)}
    return (
        len(times) == len(lines)
        and 4 * len({time for _, time in times}) >= 3 * len(times)
        and (len(firsts) == 1 or len({*firsts.values()}) > 1)
    )


def _first_step_back(times: _Times) -> HistoryOp | None:
    return next((line for (_, before), (line, after) in pairwise(times) if after < before), None)


def _instead_of_times(lines: Sequence[HistoryOp], name: Any, times: _Times, reading: ReadContext) -> None:
    """Handle a history in which only the order of the lines counts."""
    back = _first_step_back(times)
    if back is None:
        reading.note(f"the field {name} looks like a time; it agrees with the order of the lines")
        return
    meaning = time_name(name)
    is_in_both = _changes(times) or (len(times) == len(lines) and (meaning is None or meaning.role == EVENT))
    if is_in_both or (_is_joined(lines) and _grows(times)):
        raise LineError(
            f"line {back.line}: the field {name} looks like a time, and gives another order than the lines; "
            + (
                f"if it is when each event happened, add --field {name}=time"
                if is_in_both
                else "give each invocation and each completion its time in the field time"
            )
            + f" {_ignoring(name)}"
        )
    reading.note(f"the field {name} looks like a time, but not that of each event: the order of the lines is used")


def _beside_times(lines: Sequence[HistoryOp], name: Any, times: _Times, reading: ReadContext) -> None:
    timeless = next((line for line, _ in times if line.time is None), None)
    if timeless is not None:
        raise LineError(
            f"line {timeless.line}: this event has no time, but its field {name} looks like one; if that is from the "
            f"same clock and in the same unit as the other times, add --field {name}=time"
        )
    disagrees = _first_step_back(sorted(times, key=lambda item: item[0].time or 0)) is not None
    is_unsorted = any((line.time or 0) > (other.time or 0) for line, other in pairwise(lines))
    if (disagrees or is_unsorted) and len(times) == len(lines) and _is_finer(times):
        raise LineError(
            f"line {lines[0].line}: the field {name} looks like a more exact time, and orders events "
            f"that have the same time; if it is when each event happened, add --field {name}=time"
        )
    if disagrees:
        reading.note(f"the field {name} looks like a time too, but is not used; it gives another order")


def _is_finer(times: _Times) -> bool:
    """Return whether the field agrees with the times of its lines, and tells apart lines with the same time."""
    own = [line.time or 0 for line, _ in sorted(times, key=lambda item: item[1])]
    return own == sorted(own) and len({time for _, time in times}) > len(set(own)) and _changes(times)
