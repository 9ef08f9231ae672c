"""Converts between Jepsen's fields and `HistoryOp`. EDN and JSON Lines both use this."""

import re
from typing import Any

from fencepost.histories.event import COMPLETIONS, INVOKE
from fencepost.histories.foreign.operations import NEMESIS, HistoryOp
from fencepost.histories.formats.renamed import renamed
from fencepost.histories.formats.source import Lines

TYPES = (INVOKE, *COMPLETIONS)
_TYPES = {name: name for name in TYPES}
#: The fields that are attributes of `HistoryOp`. All others go into `extra`.
_NAMED = frozenset({"index", "time", "type", "process", "f", "key", "value", "error"})
_NOTHING: dict[str, Any] = {}
#: The function of an operation without `f`. Elle's small examples omit it.
UNNAMED = "txn"
#: Other names for the field `time`.
_TIMES = ("timestamp", "ts", "time_ns", "time_us", "time_ms")
_WHOLE = re.compile(r"\s*-?[0-9]{1,20}\s*")
#: Times have 64 bits. The largest value is reserved for "never returned".
FIRST_TIME, LAST_TIME = -2**63, 2**63 - 2


def operation_of(lines: Lines, number: int, position: int, data: Any) -> HistoryOp:
    """Return the operation with the fields `data`. Raises HistoryError.

    lines, number: the source and the line number, for messages.
    position: the number of earlier operations. It is the default for the index.
    """
    if not isinstance(data, dict):
        raise lines.error(
            f"an operation is expected, a map with type, process, f and value, not {str(data)[:60]!r}", number)
    extra = _NOTHING
    if not data.keys() <= _NAMED or lines.reading.names.fields:
        data = renamed(data, lines.reading)
        extra = {name: data[name] for name in data if name not in _NAMED} or _NOTHING
    given = data.get("type")
    type_ = _TYPES.get(given) or _TYPES.get(given.strip().lower()) if isinstance(given, str) else None
    if type_ is None:
        what = "an operation without a type" if given is None else f"type {given!r:.40}"
        other = next((name for name, value in data.items() if given is None and value in TYPES), None)
        hint = "" if other is None else f"; add --field {other}=type"
        raise lines.error(f"{what}; the type must be one of {', '.join(TYPES)}{hint}", number)
    f, process = data.get("f"), data.get("process")
    if f is None:
        f = UNNAMED
    elif isinstance(f, int):
        f = str(f).lower() if lines.reading.names.function(f) else f
    if not isinstance(f, str) and process != NEMESIS:  # the nemesis may use a vector, such as [:db :kill]
        raise lines.error(f"f is {f!r:.40}, not a name" + (
            f"; give it one, such as --function {f}=write" if isinstance(f, int) else ""), number)
    if isinstance(process, float) and process.is_integer():
        process = int(process)
    if not (process is None or isinstance(process, (int, str))):
        raise lines.error(f"process is {process!r:.40}, not a number or a name", number)
    time, index = data.get("time"), data.get("index")
    if time is None and not data.keys().isdisjoint(_TIMES):
        time = _other_time(lines, data)
    if type(time) is not int or not FIRST_TIME <= time <= LAST_TIME:
        time = time_of(lines, number, "time", time)
    if type(index) is not int:
        index = whole(lines, number, "index", index)
    if index is None or index < 0:
        index = position
    return HistoryOp(index, time, type_, process, f, data.get("key"), data.get("value"), data.get("error"), extra,
                     number)


def _other_time(lines: Lines, data: dict[str, Any]) -> int | None:
    """Return the time from a field with another name, if it is an integer. Add a note in either case."""
    name = next(name for name in _TIMES if name in data)
    time = data[name]
    if type(time) is int:
        lines.remark(f'lines have no field "time": "{name}" is used instead')
        return time
    lines.remark(f'lines have no field "time", and "{name}" is not a whole number: it is ignored')
    return None


def fields_of(op: HistoryOp) -> dict[str, Any]:
    """Return the operation's fields under Jepsen's names. Fields that are None are omitted, except `value`."""
    fields: dict[str, Any] = {
        "index": op.index, "time": op.time, "type": op.type, "process": op.process, "f": op.f, "key": op.key}
    fields = {name: value for name, value in fields.items() if value is not None}
    fields["value"] = op.value
    if op.error is not None:
        fields["error"] = op.error
    return {**fields, **op.extra}


def whole(lines: Lines, number: int, name: str, value: Any) -> int | None:
    """Return the value as an integer, or None. Accept 3.0 and "3", as spreadsheets write. Raises HistoryError."""
    if value is None or (isinstance(value, int) and not isinstance(value, bool)):
        return value
    if (isinstance(value, float) and value.is_integer()) or (isinstance(value, str) and _WHOLE.fullmatch(value)):
        return int(value)
    raise lines.error(f"{name} is {value!r:.40}, not a whole number", number)


def time_of(lines: Lines, number: int, name: str, value: Any) -> int | None:
    """Return the value as a 64-bit time, or None. Raises HistoryError."""
    time = whole(lines, number, name, value)
    if time is None or FIRST_TIME <= time <= LAST_TIME:
        return time
    raise lines.error(f"{name} is {time!r:.40}, beyond 64 bits: count from the history's start", number)
