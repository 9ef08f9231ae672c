"""The output of an operation in Porcupine's form gives its outcome and its result.

| in the output | meaning |
| --- | --- |
| `Value` (`Val`, `Result`, `Ret`) | the result; an output that is no object is the result itself |
| `Err` or `Error`: empty, null or "OK" | no error |
| ... "not found", `ErrNoKey` | a read found nothing; anything else failed |
| ... `ErrVersion`, `BadVersion`, "precondition failed" and the like | the operation failed |
| ... any other error, such as a timeout or `ErrMaybe` | the operation is indeterminate |
| `Unknown` or `Timeout`: true | the operation is indeterminate |
| `Exists` or `Found`: false | a read found nothing |
| `Ok` or `Success`: false | a compare-and-set or an acquire failed; for other functions see below |

Go writes `"Ok": false` also where nobody set it. So for other functions it counts only if the same function has
`"Ok": true` somewhere: then a read found nothing, and a write failed. If it never has, the field is ignored where the
history shows that it is unused: beside `Exists`, beside a compare-and-set, or if such values are read. Otherwise a read
found nothing, and a write is refused until `--field Ok=applied` or `--field Ok=ignore` says what it means.
"""

from collections.abc import Iterator
from typing import Any, NamedTuple

from fencepost.histories.event import FAIL, INFO, INVOKE, OK
from fencepost.histories.foreign.names import normalize_name, spellings
from fencepost.histories.foreign.operations import ANSWER, HistoryOp
from fencepost.histories.foreign.outcomes import (
    ATTEMPTS,
    COMMANDS,
    QUERIES,
    is_error,
    is_not_found,
    is_refusal,
    is_trouble,
    type_of,
)
from fencepost.histories.formats.source import Lines

FIELDS = spellings(
    value="val v result res ret retval returnvalue", error="err errmsg errormessage", ok="success succeeded",
    applied="", swapped="acquired", found="exists", unknown="timeout timedout indeterminate", version="", offset="")
#: Functions whose result is true or false.
_QUESTIONS = ("contains", "check")


class Output(NamedTuple):
    """How an operation ended. ok: the field `Ok`, where its meaning depends on the rest of the history."""

    type: str
    result: Any
    error: Any
    extra: dict[str, Any]
    ok: bool | None = None


def output_of(f: str, fields: dict[str, Any], lines: Lines) -> Output:
    """The output with these fields, named as in `FIELDS`; they are taken out of `fields`."""
    f, take = normalize_name(f), fields.pop
    if f in QUERIES and len(fields) == 1 and "value" in fields:  # half of many a history
        return Output(OK, take("value"), None, fields)
    value, error, ok, found = take("value", None), take("error", None), take("ok", None), take("found", None)
    applied, unknown = take("applied", None), take("unknown", None)
    swapped = take("swapped", None)  # says nothing about other functions
    applied = swapped if applied is None and f in ATTEMPTS else applied
    is_command = f in COMMANDS or f in ATTEMPTS or f in ("append", "release", "unlock")
    if is_command and error is None and isinstance(value, str) and value.startswith("Err") and is_trouble(value):
        value, error = None, value
    error = error if is_error(error) else None
    if unknown and is_error(unknown):
        return Output(INFO, None, error, fields)
    if error is not None:
        if f in QUERIES and is_not_found(error):
            lines.reading.has_not_found_read = True
            return Output(OK, None, None, fields)
        if not is_refusal(error):
            lines.remark("operations with an error that does not prove a failure are read as indeterminate")
        return Output(FAIL if is_refusal(error) else INFO, None, error, fields)
    if f in _QUESTIONS and value is None:
        return Output(OK, ok if found is None else found, None, fields)
    if type_of(applied) != OK:
        return Output(type_of(applied), None, None, fields)
    if (is_command and value is False and ok is not True) or (f in ATTEMPTS and _is_no(ok)):
        return Output(FAIL, None, None, fields)
    if f in COMMANDS or (f == "append" and value == ""):
        if value:
            fields[ANSWER] = value
        value = None
    elif f in QUERIES and _is_no(found):
        lines.reading.has_not_found_read = True
        value = None
    return Output(OK, value, None, fields, None if ok is None or found is not None else not _is_no(ok))


def _is_no(flag: Any) -> bool:
    return flag is not None and (not flag or is_trouble(flag))


def settled(ops: Iterator[tuple[HistoryOp, bool | None]], lines: Lines) -> Iterator[HistoryOp]:
    """The operations, given with their `Output.ok`. From the first false one on, they are held until the end."""
    sometimes_true: dict[str, None] = {}
    held: list[tuple[HistoryOp, bool | None]] = []
    for op, ok in ops:
        if ok:
            sometimes_true[op.f] = None
        if held or ok is False:
            held.append((op, ok))
        else:
            yield op
            if op.type == INVOKE:
                last_invocation = op
    if held:
        yield from _decided([(last_invocation, None), *held], sometimes_true, lines)


def _decided(
    held: list[tuple[HistoryOp, bool | None]], sometimes_true: dict[str, None], lines: Lines
) -> list[HistoryOp]:
    """The held operations but the first, which is there for its argument."""
    has_attempts = any(normalize_name(f) in ATTEMPTS for f in (*sometimes_true, *(op.f for op, _ in held)))
    unused = {op.f for op, ok in held if ok is False and op.f not in sometimes_true and (has_attempts or op.value)}
    read = {repr(op.value) for op, _ in held if op.type == OK and normalize_name(op.f) in QUERIES and op.value}
    if any(op.type == INVOKE and op.f not in sometimes_true and normalize_name(op.f) not in QUERIES
           and repr(op.value) in read
           for op, _ in held):
        unused |= {op.f for op, _ in held if op.f not in sometimes_true and normalize_name(op.f) not in QUERIES}
    ops = []
    for op, ok in held[1:]:
        if ok is not False:
            ops.append(op)
        elif op.f in unused:
            lines.reading.leave_out_field("Ok")
            ops.append(op)
        elif normalize_name(op.f) in QUERIES and not op.value:
            lines.remark(f"a {op.f} with Ok false is read as having found nothing; if it failed, add "
                         "--field Ok=applied")
            lines.reading.has_not_found_read = True
            ops.append(op._replace(value=None))
        elif op.f in sometimes_true:
            ops.append(op._replace(type=FAIL, value=None))
        else:
            raise lines.refusal(f"every {op.f} has Ok false; if that means that it failed, add --field Ok=applied, "
                                "otherwise --field Ok=ignore", op.line)
    return ops
