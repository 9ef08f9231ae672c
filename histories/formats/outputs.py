"""Derives the outcome and the result of an operation from its output in Porcupine's format.

The output gives the result and the outcome:

- `Value`, `Val`, `Result` or `Ret`, or an output that is not an object, is the result.
- `Err` or `Error` is no error if empty, null or "OK". "Not found" or `ErrNoKey` means that a read found nothing, or
  that another operation failed. `ErrVersion`, `BadVersion` or "precondition failed" mean failure. Other errors, such as
  `ErrMaybe`, are indeterminate.
- `Unknown` or `Timeout` true: indeterminate. A `Timeout` such as 5000 is a setting, and is ignored.
- `Exists` or `Found` false: a read found nothing.
- `Ok` or `Success` false: a compare-and-set or an acquire failed.

Go writes `"Ok": false` even if the field was never set. For a compare-and-set or an acquire it means failure. For
another function it counts only if that function has `"Ok": true` somewhere: then a read found nothing, and a write
failed. If it is never true, the field is ignored if it is evidently unused: `Exists` is present, the history has a
compare-and-set, or the written values are read. Otherwise a read found nothing, and a write is an error until the user
passes `--field Ok=applied` or `--field Ok=ignore`.
"""

from collections.abc import Iterator
from itertools import compress
from typing import Any, NamedTuple

from fencepost.histories.event import FAIL, INFO, INVOKE, OK
from fencepost.histories.foreign.error_names import COMPARISON_FAILED
from fencepost.histories.foreign.names import normalize_name, spellings
from fencepost.histories.foreign.operations import ANSWER, HistoryOp, UnclearError
from fencepost.histories.foreign.outcomes import (
    ATTEMPTS,
    COMMANDS,
    COMPARISONS,
    QUERIES,
    is_error,
    is_not_found,
    is_refusal,
    is_timeout,
    suggests_failure,
    type_of,
)
from fencepost.histories.foreign.time_values import NUMBER, parse_time
from fencepost.histories.formats.source import Lines
from fencepost.histories.text.notation import literal

FIELDS = spellings(
    value="val v result res ret retval returnvalue",
    error="err errmsg errormessage",
    ok="success succeeded",
    applied="",
    swapped="acquired",
    found="exists",
    unknown="timeout timedout indeterminate",
    version="",
    offset="",
)
#: Functions whose result is true or false.
_PREDICATES = ("contains", "check")


#: Invocations and completions, and the `Output.ok` of each.
type Batch = tuple[list[HistoryOp], list[bool | None]]


class Output(NamedTuple):
    """The outcome of an operation. `ok` is the field `Ok`, if its meaning depends on the rest of the history."""

    type: str
    result: Any
    error: Any
    extra: dict[str, Any]
    ok: bool | None = None


def output_of(f: str, fields: dict[str, Any], lines: Lines) -> Output:
    """Return the outcome that `fields`, named as in `FIELDS`, describe. Removes the fields that it uses."""
    f, take = normalize_name(f), fields.pop
    if f in QUERIES and len(fields) == 1 and fields.get("value", "") != "":  # fast path for plain reads
        return Output(OK, take("value"), None, fields)
    value, error, ok, found = take("value", None), take("error", None), take("ok", None), take("found", None)
    applied, unknown = take("applied", None), take("unknown", None)
    swapped = take("swapped", None)  # meaningful only for ATTEMPTS
    applied = swapped if applied is None and f in ATTEMPTS else applied
    is_command = f in COMMANDS or f in ATTEMPTS or f in ("append", "release", "unlock")
    if is_command and error is None and isinstance(value, str) and value.startswith("Err") and suggests_failure(value):
        value, error = None, value
    error = error if is_error(error) else None
    if unknown and _is_time_limit(unknown, lines):
        lines.reading.leave_out_field("timeout")
    elif unknown and is_error(unknown):
        return Output(INFO, None, error, fields)
    if error is not None:
        if f in QUERIES and is_not_found(error):
            return Output(OK, lines.reading.value_found(f, value, False), None, fields)
        if not is_refusal(error) and (is_timeout(error) or not lines.reading.is_verbatim):
            lines.remark("operations with an error that does not prove a failure are read as indeterminate")
        return (
            Output(FAIL, None, error, fields)
            if is_refusal(error)
            else Output(INFO, None, _unclear(error, lines) or error, fields)
        )
    if f in _PREDICATES and value is None:
        return Output(OK, ok if found is None else found, None, fields)
    if f in COMPARISONS and (swapped is False or (applied is None and (ok is False or (value is False and not ok)))):
        return Output(FAIL, None, COMPARISON_FAILED, fields)
    if type_of(applied) != OK:
        return Output(type_of(applied), None, _unclear(applied, lines) if type_of(applied) == INFO else None, fields)
    if f == "delete" and ok is None and found is None and isinstance(value, int):
        return Output(OK, value, None, fields)
    if (is_command and value is False and ok is not True) or (f in ATTEMPTS and _is_no(ok)):
        return Output(FAIL, None, None, fields)
    if f in COMMANDS or (f == "append" and value == ""):
        if value:
            fields[ANSWER] = value
        elif f == "delete" and found is not None:
            fields[ANSWER] = not _is_no(found)
            lines.reading.has_found = True
        elif f != "delete":
            lines.reading.write_found(f, found is not None and not _is_no(found))
        value = None
    elif f in QUERIES:
        value = lines.reading.value_found(f, value, None if found is None else not _is_no(found))
    return Output(OK, value, None, fields, None if ok is None or found is not None else not _is_no(ok))


def own_output(f: str, given: Any, fields: dict[str, Any], beside: dict[str, Any], lines: Lines) -> Output:
    """Return the outcome for a user's model, which decides what an output means unless there was no answer.

    given, fields: the output as it is written, and with our names. beside: the outcome's fields next to it.
    """
    output = output_of(f, fields, lines)
    if output.type == INFO and not isinstance(output.error, UnclearError):
        return output
    outer = output_of(f, beside, lines)
    if output.type == INFO and outer.type == OK:
        outer = outer._replace(error=output.error)
    type_ = OK if isinstance(outer.error, UnclearError) else outer.type
    return outer._replace(type=type_, result=unwrapped(given) if isinstance(given, dict) else given)


def unwrapped(struct: dict[str, Any]) -> Any:
    """Return the value of a struct that has only the field `value`, None for an empty one, and else the struct."""
    return next(iter(struct.values()), None) if all(str(name).lower() == "value" for name in struct) else struct


def _unclear(error: Any, lines: Lines) -> UnclearError | None:
    """Return an error that is no known refusal in the form that a user's model is asked about, if it is no timeout."""
    if not lines.reading.is_verbatim or is_timeout(error):
        return None
    return UnclearError(error if isinstance(error, str) else literal(error))


def _is_time_limit(value: Any, lines: Lines) -> bool:
    """Return whether the field `timeout` holds the client's setting, such as 5000 or "5s", and not an outcome."""
    time = parse_time(value)
    return time is not None and time != (1, NUMBER) and "unknown" not in lines.reading.names.fields.values()


def _is_no(flag: Any) -> bool:
    return flag is not None and (not flag or suggests_failure(flag))


def resolve_ok_fields(batches: Iterator[Batch], lines: Lines) -> Iterator[list[HistoryOp]]:
    """Resolve `Output.ok` and yield the operations. Everything from the first false `ok` on is buffered to the end."""
    sometimes_true: dict[str, None] = {}
    held: list[tuple[HistoryOp, bool | None]] = []
    last_invocation: Any = None
    for ops, oks in batches:
        if any(oks):
            sometimes_true |= {op.f: None for op in compress(ops, oks)}
        if held or (oks.count(None) < len(oks) and False in oks):
            free = 0 if held else oks.index(False)
            held += zip(ops[free:], oks[free:], strict=True)
            ops = ops[:free]
        for op in ops[-2:]:
            if op.type == INVOKE:
                last_invocation = op
        yield ops
    if held:
        yield _decided([(last_invocation, None), *held], sometimes_true, lines)


def _decided(
    held: list[tuple[HistoryOp, bool | None]], sometimes_true: dict[str, None], lines: Lines
) -> list[HistoryOp]:
    """Decide what `"Ok": false` means for each buffered operation, and return the operations.

    The first item of `held` is not returned. It is there only so that its argument can be compared with later reads.

    sometimes_true: the functions that have `"Ok": true` somewhere in the history.
    """
    has_attempts = any(normalize_name(f) in ATTEMPTS for f in (*sometimes_true, *(op.f for op, _ in held)))
    unused = {op.f for op, ok in held if ok is False and op.f not in sometimes_true and (has_attempts or op.value)}
    read = {repr(op.value) for op, _ in held if op.type == OK and normalize_name(op.f) in QUERIES and op.value}
    if any(
        op.type == INVOKE
        and op.f not in sometimes_true
        and normalize_name(op.f) not in QUERIES
        and repr(op.value) in read
        for op, _ in held
    ):
        unused |= {op.f for op, _ in held if op.f not in sometimes_true and normalize_name(op.f) not in QUERIES}
    ops = []
    for op, ok in held[1:]:
        if ok is not False:
            ops.append(op)
        elif op.f in unused:
            lines.reading.leave_out_field("Ok")
            ops.append(op)
        elif normalize_name(op.f) in QUERIES and not op.value:
            lines.remark(
                f"a {op.f} with Ok false is read as having found nothing; if it failed, add --field Ok=applied"
            )
            lines.reading.is_ok_found = True
            ops.append(op._replace(value=None))
        elif op.f in sometimes_true and normalize_name(op.f) == "delete":
            ops.append(op._replace(value=False))  # it may have found nothing
        elif op.f in sometimes_true:
            ops.append(op._replace(type=FAIL, value=None))
        else:
            raise lines.error(
                f"every {op.f} has Ok false; say what that means with --field Ok=NAME, where NAME is "
                "applied if it failed, and ignore only if the field is never set",
                op.line,
            )
    return ops
