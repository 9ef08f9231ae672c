"""Compares each completion with its invocation, because a model reads only one of the two.

A write, a compare-and-set or another command may complete `ok` with its own value, nil, true, a count, or a word such
as "OK". The completion may fill in a nil of the invocation. A command that completes with `false` changed nothing, and
is read as `fail`. A completion with a different value, key or list of micro-operations is an error, unless it is an
[answer](#answers-of-commands).
"""

from collections.abc import Collection, Sequence
from typing import Any

from fencepost.histories.errors import LineError
from fencepost.histories.foreign.context import ReadContext
from fencepost.histories.foreign.error_names import COMPARISON_FAILED
from fencepost.histories.foreign.names import normalize_name, synonyms
from fencepost.histories.foreign.outcomes import ATTEMPTS, is_success, suggests_failure
from fencepost.histories.pairing import FAIL, OK, Call
from fencepost.histories.text.notation import literal
from fencepost.histories.text.suggestions import ignoring

#: Commands whose completion repeats the argument, in every model.
REPEATING = frozenset({"write", "put", "cas", "add", "remove", "enqueue", "push", "broadcast"})
#: Commands whose result does not repeat the argument, but for which `false` also means failure.
_REFUSABLE = frozenset({"acquire", "release", "append", "commit", "create", "set", "delete"})
#: Commands for which `false` cannot be the value.
_BARE = frozenset({"acquire", "release", "delete", "cas"})
_WRITES, _READS = ("w", "write", "append"), ("r", "read")


def check_completions(calls: Sequence[Call], repeating: Collection[str], reading: ReadContext) -> list[Call]:
    """Return the calls with `ok false` turned into `fail`, and without results that are only acknowledgments.

    A transaction whose completion only fills in its reads gets that as its argument too, which halves its memory.
    repeating: the functions whose completion repeats the argument.
    Raises HistoryError if a completion contradicts its invocation.
    """
    checked = list(calls)
    commands = {f: _command_name(f, repeating) for f in {call.f for call in calls}}
    for position, call in enumerate(calls):
        result = call.result
        if result is None or call.type != OK or (result == call.argument and result is not False):
            continue
        f = commands[call.f]
        if f is not None:
            checked[position] = _command(call, f, f in repeating, reading)
        elif call.f == "txn" and _has_only_filled_reads(call.argument, result):
            checked[position] = call._replace(argument=result)
        elif isinstance(call.argument, list):
            _compare_transaction(call)
    return checked


def is_plain_completion(call: Call, repeating: Collection[str]) -> bool:
    """Return whether `check_completions` leaves every call of this kind as it is (see `CallTable`)."""
    result = call.result
    if result is None or call.type != OK or (result == call.argument and result is not False):
        return True
    if (f := _command_name(call.f, repeating)) is None:
        return not isinstance(call.argument, list)
    return (result is True and not isinstance(call.argument, bool)) or (type(result) is int and f not in repeating)


def _command_name(f: str, repeating: Collection[str]) -> str | None:
    return next((name for name in synonyms(f) if name in repeating or name in _REFUSABLE), None)


def _command(call: Call, f: str, repeats: bool, reading: ReadContext) -> Call:
    argument, result = call.argument, call.result
    if isinstance(result, bool) and not isinstance(argument, bool):
        # A set's add and remove return whether they changed the set.
        if result or f in ("add", "remove") or (argument is None and f not in _BARE):
            return call
        reading.note(f"a {call.f} that returned false is read as failed")
        return call._replace(type=FAIL, result=None, error=COMPARISON_FAILED if f == "cas" else call.error)
    if (suggests_failure(result) and (argument is not None or f in _BARE)) or (repeats and not _agrees(call)):
        raise LineError(
            f"line {call.line}: {call.f} was invoked with {literal(argument):.40} but completed ok with "
            f"{literal(result):.40}; correct the history, "
            + (f"add --field {call.f}.result=previous if that is the old value, " if f in (*_WRITES, "put") else "")
            + "or "
            + ignoring(f"--field {call.f}.result", f"that says nothing about what {call.f} did")
        )
    return call._replace(result=None) if repeats and argument is not None and is_success(result) else call


def _agrees(call: Call) -> bool:
    argument, result = call.argument, call.result
    if is_success(result) and not (result is True and argument is False):
        return True
    if type(result) is int and not isinstance(argument, int | float | None):  # a count or a version
        return (
            normalize_name(call.f) not in ATTEMPTS
            or result == 1
            or (isinstance(argument, list) and result in argument[-1:])
        )
    return _fills(argument, result)


def _fills(argument: Any, result: Any) -> bool:
    """Return whether the result equals the argument. A nil in the argument matches anything."""
    if isinstance(argument, list | tuple) and isinstance(result, list | tuple):
        return len(argument) == len(result) and all(map(_fills, argument, result, strict=False))
    return argument is None or bool(argument == result)


def _has_only_filled_reads(argument: Any, result: Any) -> bool:
    """Whether a transaction's result equals its argument, with only the values of reads filled in.

    This is a fast test for the usual case. If it fails, `_compare_transaction` decides.
    """
    if type(argument) is not list or type(result) is not list or len(result) != len(argument):
        return False
    for asked, got in zip(argument, result, strict=True):
        if asked != got and not (
            type(got) is list and len(got) == 3 and got[0] == "r" and asked == ["r", got[1], None]
        ):
            return False
    return True


def _compare_transaction(call: Call) -> None:
    """Raise HistoryError if more than the values of reads changed. Kafka's sends and polls are not checked here."""
    argument, result = call.argument, call.result
    if (
        not isinstance(result, list)
        or not argument
        or not all(isinstance(step, list) and len(step) == 3 and step[0] in _WRITES + _READS for step in argument)
    ):
        return
    if len(argument) != len(result) or not all(map(_is_same_step, argument, result, strict=False)):
        raise LineError(
            f"line {call.line}: txn was invoked with {literal(argument):.60} but completed with other "
            f"micro-operations, {literal(result):.60}; only the values of reads may differ"
        )


def _is_same_step(argument: list[Any], result: Any) -> bool:
    return (
        isinstance(result, list)
        and len(result) == 3
        and result[0] == argument[0]
        and (argument[1] is None or result[1] == argument[1])
        and (argument[0] in _READS or argument[2] is None or argument[2] == result[2])
    )
