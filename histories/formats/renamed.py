"""Renames fields and functions to Jepsen's names: common spellings, and the user's `--field` and `--function`.

If a field of a JSON or EDN history is missing, common spellings are used: `client` or `thread` for `process`; `op` or
`method` for `f`; `val`, `arg` or `result` for `value`; `err` for `error`; and many names for `time`.
"""

from collections.abc import Iterator, Sequence
from functools import lru_cache
from typing import Any

from fencepost.histories.errors import InputError
from fencepost.histories.event import INFO, INVOKE, OK
from fencepost.histories.foreign.context import ReadContext
from fencepost.histories.foreign.names import IGNORE, INPUT, OUTPUT, normalize_name, spellings, synonyms
from fencepost.histories.foreign.operations import ANSWER, NEMESIS, HistoryOp
from fencepost.histories.foreign.outcomes import ATTEMPTS, QUERIES, is_error, type_of

_COMMON = {
    "type": "",
    "index": "",
    "time": "",
    "process": "client clientid processid thread threadid worker",
    "f": "op operation func function fn method action cmd command",
    "key": "k",
    "error": "err",
    "version": "",
    "expected_version": "",
}
#: Another spelling is used only if the line has no field with Jepsen's name.
_SPELLINGS = {
    INPUT: spellings(**_COMMON, value="val v arg argument input"),
    OUTPUT: spellings(**_COMMON, value="val v result ret retval returnvalue output"),
}


def renamed(data: dict[Any, Any], reading: ReadContext) -> dict[Any, Any]:
    """Return the fields of one line under Jepsen's names."""
    names = reading.names
    if not names.fields and not has_spelling(tuple(data)):
        return data
    type_ = data.get("type") or next(
        (value for name, value in data.items() if (names.field(name) or normalize_name(str(name))) == "type"), None
    )
    side = INPUT if isinstance(type_, str) and type_.strip().lower() == INVOKE else OUTPUT
    if names.fields:
        data = _mapped(data, side, reading)
    table = _SPELLINGS[side]
    for name in [name for name in data if isinstance(name, str) and table.get(normalize_name(name), name) != name]:
        target = table[normalize_name(name)]
        if target not in data or (normalize_name(name) == "result" and data[target] is None):
            data[target] = data.pop(name)
    return data


@lru_cache(maxsize=1_024)
def has_spelling(names: tuple[Any, ...]) -> bool:
    """Return whether one of these names is another spelling of a field of Jepsen."""
    return any(
        table.get(normalize_name(name), name) != name
        for name in names
        if isinstance(name, str)
        for table in _SPELLINGS.values()
    )


def _mapped(data: dict[Any, Any], side: str, reading: ReadContext) -> dict[Any, Any]:
    fields, chosen = {}, {}
    for name, value in data.items():
        target = reading.names.field(name, side, _SPELLINGS[side].get(normalize_name(str(name))))
        if target is None:
            fields[name] = value
        elif target == IGNORE:
            reading.leave_out_field(name)
        elif value is not None:
            chosen[target] = value
    for name in chosen:
        if fields.get(name) not in (None, chosen[name]):
            reading.leave_out_field(name)
    applied, found, unknown = (chosen.pop(name, None) for name in ("applied", "found", "unknown"))
    has_expected = "expected" in chosen
    expected = chosen.pop("expected", None)
    fields |= chosen
    f = str(fields.get("f"))
    if normalize_name(reading.names.function(f) or f) in ATTEMPTS and "expected" in reading.names.fields.values():
        value = fields.get("value")
        if side == INPUT:
            fields["value"] = [expected, value]
        elif not isinstance(value, bool):
            fields["value"] = [expected, value] if has_expected and value is not None else None
    if side == OUTPUT and is_error(unknown):
        fields["type"] = INFO
    elif fields.get("type") == OK and type_of(applied) != OK:
        fields["type"] = type_of(applied)
    elif fields.get("type") == OK and (name := normalize_name(reading.names.function(f) or f)) in QUERIES:
        if "found" in reading.names.fields.values():
            own = next((key for key in fields if _SPELLINGS[OUTPUT].get(normalize_name(str(key))) == "value"), "value")
            fields[own] = reading.value_found(name, fields.get(own), None if found is None else bool(found))
    elif fields.get("type") == OK and found is not None and not found:
        fields["value"] = None
    return fields


def with_functions(ops: Iterator[HistoryOp], reading: ReadContext, rename: bool) -> Iterator[HistoryOp]:
    """Yield the operations without the functions, arguments and results that the user ignores.

    rename: also map the names of functions. Pass False if the format's reader has already done that.
    """
    names = reading.names
    for op in ops:
        if op.process != NEMESIS:
            f = (names.function(op.f) if rename else None) or op.f
            if f == IGNORE:
                reading.left_out["operations ignored by --function"] += op.type == INVOKE
                continue
            value, extra = _steps_renamed(op.value, reading) if names.functions else op.value, op.extra
            if op.type != INVOKE and _is_among(names.ignored_results, op.f, f):
                reading.left_out[f"results of {f}"] += value is not None or ANSWER in extra
                value, extra = None, {name: held for name, held in extra.items() if name != ANSWER}
            elif op.type == INVOKE and _is_among(names.ignored_arguments, op.f, f):
                reading.left_out[f"arguments of {f}"] += value is not None
                value = None
            op = op._replace(f=f, value=value, extra=extra)
        yield op


def only_functions(
    ops: Iterator[HistoryOp], wanted: Sequence[str], name: str, reading: ReadContext
) -> Iterator[HistoryOp]:
    """Yield the lines of the wanted functions, and of the nemesis. Like ignored ones, the others need not pair up.

    name: that of the history. Raises InputError at its end if it lacks a wanted function.
    """
    seen: set[str] = set()
    #: By process, its latest line that is no note.
    latest: dict[Any, HistoryOp] = {}
    dropped = 0
    for op in ops:
        process, f = op[3], op[4]  # indexing is faster than attribute access
        if process == NEMESIS:
            yield op
            continue
        seen.add(f)
        if f in wanted:
            latest[process] = op
            yield op
            continue
        before = None if process is None else latest.get(process)
        invocation = before if before is not None and before.type == INVOKE else None
        if op.type == INVOKE or invocation is None:
            dropped += op.type == INVOKE or process is not None
        elif invocation.f in wanted:
            if op.type == INFO:  # a note during an operation
                continue
            yield op  # it misnames the operation that it completes, which the pairing refuses
        latest[process] = op
    if seen and (missing := [f for f in wanted if f not in seen]):
        raise InputError(f"--only {missing[0]}: {name} has no such function; it has {', '.join(sorted(seen))}")
    reading.left_out["operations dropped by --only"] += dropped


def _is_among(functions: list[str], theirs: str, ours: str) -> bool:
    return any(normalize_name(f) in synonyms(function) for function in functions for f in (theirs, ours))


def _steps_renamed(value: Any, reading: ReadContext) -> Any:
    """If the value is a list of micro-operations, return it with their names mapped."""
    if not isinstance(value, list) or not all(
        isinstance(step, list) and step and isinstance(step[0], str) for step in value
    ):
        return value
    steps = [[reading.names.function(step[0]) or step[0], *step[1:]] for step in value]
    kept = [step for step in steps if step[0] != IGNORE]
    reading.left_out["micro-operations ignored by --function"] += len(steps) - len(kept)
    return kept if steps else value
