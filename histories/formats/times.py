"""Finds the time of each event, and makes all times of a history whole numbers in one unit.

All times of a history must use one notation, and dates must all have a time zone or all have none. Times since 1970
must have one unit. A JSON number with a fraction keeps about 16 digits, and at most 9 decimals. Times with fractions
are multiplied to whole numbers, so that seconds become nanoseconds. `--json` and `fencepost convert` give these
numbers. The option `staleness` is in the file's unit (seconds for dates), and may have a fraction.

The first 10,000 events decide the field, and whether times have fractions. The field must be in invocations and in
completions; a call's name in invocations goes with a return's name in completions. Of several fields, the one with the
most distinct values is used. A note names it.
"""

from collections.abc import Iterator, Sequence
from decimal import Decimal
from itertools import chain, islice
from typing import Any

from fencepost.histories.errors import LineError
from fencepost.histories.event import INVOKE
from fencepost.histories.foreign.context import ReadContext
from fencepost.histories.foreign.operations import NEMESIS, HistoryOp
from fencepost.histories.foreign.time_names import CALL, EVENT, RETURN, SECOND_NS, TimeName, time_name
from fencepost.histories.foreign.time_values import DATE, LOCAL_DATE, NUMBER, TIME_OF_DAY, parse_time
from fencepost.histories.formats.source import Lines
from fencepost.histories.text.notation import literal

#: Times have 64 bits. The largest value is reserved for "never returned".
FIRST_TIME, LAST_TIME = -(2**63), 2**63 - 2
#: This many events are read ahead to find the time's field, and to see whether times have fractions.
LOOK_AHEAD_EVENTS = 10_000
#: Go writes this day for a time that was never set.
_UNSET = "0001-01-01"
_HALF_A_DAY_S = 12 * 3_600
_BEYOND = "beyond 64 bits: count from the history's start"


def time_of(lines: Lines, number: int, name: str, value: Any) -> Any:
    """Return the value as a time, or None if it is empty. Raises HistoryError.

    The time is an int, or a Decimal that `with_whole_times` converts.
    """
    if value is None or value == "" or (isinstance(value, str) and value.startswith(_UNSET)):
        return None
    time, reading = parse_time(value), lines.reading
    if time is None:
        raise lines.error(
            f"{name} is {literal(value):.40}, not a time; write a number, or a date such as 2026-03-01T10:00:00.125Z",
            number,
        )
    if not FIRST_TIME <= time.amount <= LAST_TIME:
        raise lines.error(f"{name} is {literal(value):.40}, {_BEYOND}", number)
    reading.time_notation = reading.time_notation or time.notation
    if time.notation != reading.time_notation:
        raise lines.error(
            f"{name} is {literal(value):.40}, {time.notation}, but an earlier time is {reading.time_notation}; "
            "write all times in one way",
            number,
        )
    return checked_fraction(lines, number, name, time.amount)


def checked_fraction(lines: Lines, number: int, name: str, time: int | Decimal) -> int | Decimal:
    """Return the time. Raises HistoryError if it has a fraction, and the times were already taken as whole numbers."""
    if lines.reading.time_scale == 1 and time != int(time):
        raise lines.error(
            f"{name} is {time}, but the first {LOOK_AHEAD_EVENTS:,} events have no time with a fraction; "
            "write all times in one way",
            number,
        )
    return int(time) if lines.reading.time_scale == 1 else time


def with_time_field(ops: Iterator[HistoryOp], lines: Lines) -> Iterator[HistoryOp]:
    """Return the operations. Those without a time take it from a field whose name says that it is one.

    The first events decide the field. It must be in invocations and in completions: one that only completions have may
    be a latency or a commit timestamp. A time of the call, such as `start_ns`, goes with one of the return.
    """
    ahead = [*islice(ops, LOOK_AHEAD_EVENTS)]
    clients = [op for op in ahead if op.process != NEMESIS]
    calls, returns = ([op for op in clients if (op.type == INVOKE) is side] for side in (True, False))
    of_calls, of_returns = _candidates(calls or returns, CALL), _candidates(returns or calls, RETURN)
    pairs = [
        (call, end)
        for call, invoked in of_calls.items()
        for end, other in of_returns.items()
        if call == end or (invoked.unit_ns == other.unit_ns and (invoked.role == CALL or other.role == RETURN))
    ]
    if not pairs or (len(pairs) > 1 and all(of_calls[call].is_vague for call, _ in pairs)):  # `secs` and `nanos`
        return chain(ahead, ops)
    names = next((pair for pair in pairs if pair[0] == pair[1]), pairs[0])
    used = " and ".join(f'"{name}"' for name in dict.fromkeys(names))
    lines.remark(f'lines have no field "time": {used} {"is" if names[0] == names[1] else "are"} used instead')
    lines.reading.time_field = names[0]
    lines.reading.time_unit_ns = of_calls[names[0]].unit_ns
    return (_with_time(op, names[op.type != INVOKE], lines) for op in chain(ahead, ops))


def _candidates(ops: Sequence[HistoryOp], role: str) -> dict[str, TimeName]:
    """Return the fields that hold the time of the event or of this role, the one with most distinct values first."""
    names = dict.fromkeys(name for op in ops if op.time is None for name in op.extra)
    found = {
        name: meaning
        for name in names
        if (meaning := time_name(name)) and (meaning.role in (EVENT, role) or meaning.is_vague)
    }
    distinct = {name: len({parse_time(op.extra.get(name)) for op in ops} - {None}) for name in found}
    ranked = sorted(found, key=lambda name: (found[name].is_vague, -distinct[name], found[name].unit_ns or 10**6))
    return {name: found[name] for name in ranked if distinct[name]}


def _with_time(op: HistoryOp, name: str, lines: Lines) -> HistoryOp:
    if op.time is not None or name not in op.extra:
        return op
    extra = {other: value for other, value in op.extra.items() if other != name}
    return op._replace(time=time_of(lines, op.line, name, op.extra[name]), extra=extra)


def with_whole_times(ops: Iterator[HistoryOp], reading: ReadContext) -> Iterator[HistoryOp]:
    """Return the operations with whole times, and set `reading.time_scale`. Raises HistoryError.

    The first time does not show whether there are fractions, because JavaScript writes 2.0 as 2.
    """
    ahead = [*islice(ops, LOOK_AHEAD_EVENTS)]
    times: list[Any] = [op.time for op in ahead if op.time is not None]
    if Decimal not in map(type, times):
        reading.time_scale = 1
        return chain(ahead, ops)
    # Seconds, milliseconds and microseconds since 1970 all become nanoseconds.
    largest = max(map(abs, times))
    reading.time_scale = next((scale for scale in (SECOND_NS, 10**6, 10**3) if largest * scale < LAST_TIME // 2), 1)
    if reading.time_notation == NUMBER:
        reading.note(f"times have fractions: as whole numbers, they are multiplied by {reading.time_scale:,}")
    elif reading.time_notation in (DATE, LOCAL_DATE) and reading.time_scale == SECOND_NS:
        reading.note("times are dates: as whole numbers, they are nanoseconds since 1970")
    return _scaled(chain(ahead, ops), reading.time_scale, reading.time_notation, times[0])


def _scaled(ops: Iterator[HistoryOp], scale: int, notation: str | None, first: Decimal) -> Iterator[HistoryOp]:
    for op in ops:
        if op.time is None:
            yield op
            continue
        if notation != NUMBER and type(op.time) is int:
            raise LineError(
                f"line {op.line}: the time {op.time} is a number, but another one is {notation}; write "
                "all times in one way"
            )
        if notation == TIME_OF_DAY and abs(op.time - first) > _HALF_A_DAY_S:
            raise LineError(
                f"line {op.line}: the times of day are more than 12 hours apart, so midnight may lie "
                "between them; write each time with its date"
            )
        time = round(op.time * scale)
        if not FIRST_TIME <= time <= LAST_TIME:
            raise LineError(f"line {op.line}: the time {op.time}, multiplied by {scale:,}, is {_BEYOND}")
        yield op._replace(time=time)
