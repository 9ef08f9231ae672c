"""A completion is compared with its invocation, because a model reads only one of the two.

A write, a compare-and-set or another command may complete `ok` with its own value, with nil, with true, a count or a
word such as "OK". The completion may fill in what the invocation left nil. With `false` the command changed nothing,
and is read as `fail`. Another value, another key or other micro-operations in a transaction are refused.
"""

from collections.abc import Collection, Sequence
from typing import Any

from fencepost.histories.errors import HistoryError
from fencepost.histories.foreign.context import ReadContext
from fencepost.histories.foreign.names import normalize_name, synonyms
from fencepost.histories.foreign.outcomes import ATTEMPTS, is_success, is_trouble
from fencepost.histories.pairing import FAIL, OK, Call

#: Commands that repeat their argument in every model.
REPEATING = frozenset({"write", "put", "cas", "add", "remove", "enqueue", "push", "broadcast"})
#: Commands whose result is no copy of the argument, but for which `false` means failure too.
_REFUSABLE = frozenset({"acquire", "release", "append", "commit", "create", "set", "delete"})
#: Commands that take no argument, so that `false` cannot be their value.
_BARE = frozenset({"acquire", "release", "delete", "cas"})
_WRITES, _READS = ("w", "write", "append"), ("r", "read")


def check_completions(calls: Sequence[Call], repeating: Collection[str], reading: ReadContext) -> list[Call]:
    """The calls, with `ok false` as `fail` and without results that only acknowledge.

    repeating: the functions whose completion repeats the argument.
    Raises HistoryError for a completion that contradicts its invocation.
    """
    checked = list(calls)
    for place, call in enumerate(calls):
        result = call.result
        if result is None or call.type != OK or (result == call.argument and result is not False):
            continue
        f = next((name for name in synonyms(call.f) if name in repeating or name in _REFUSABLE), None)
        if f is not None:
            checked[place] = _command(call, f, f in repeating, reading)
        elif isinstance(call.argument, list):
            _compare_transaction(call)
    return checked


def _command(call: Call, f: str, repeats: bool, reading: ReadContext) -> Call:
    asked, answer = call.argument, call.result
    if isinstance(answer, bool) and not isinstance(asked, bool):
        # A set's add and remove say whether they changed it.
        if answer or f in ("add", "remove") or (asked is None and f not in _BARE):
            return call
        reading.note(f"a {call.f} that returned false is read as failed")
        return call._replace(type=FAIL, result=None)
    if (is_trouble(answer) and (asked is not None or f in _BARE)) or (repeats and not _agrees(call)):
        raise HistoryError(
            f"line {call.line}: {call.f} was invoked with {asked!r:.40} but completed ok with {answer!r:.40}; correct "
            f"the history, or if that is only what {call.f} returns, add --field {call.f}.result=ignore")
    return call._replace(result=None) if repeats and asked is not None and is_success(answer) else call


def _agrees(call: Call) -> bool:
    asked, answer = call.argument, call.result
    if is_success(answer) and not (answer is True and asked is False):
        return True
    if type(answer) is int and not isinstance(asked, int | float | None):  # a count or a version
        return normalize_name(call.f) not in ATTEMPTS or answer == 1 or (
            isinstance(asked, list) and answer in asked[-1:])
    return _fills(asked, answer)


def _fills(asked: Any, answer: Any) -> bool:
    """Whether the answer is what was asked, with anything in the place of nil."""
    if isinstance(asked, list | tuple) and isinstance(answer, list | tuple):
        return len(asked) == len(answer) and all(map(_fills, asked, answer))
    return asked is None or bool(asked == answer)


def _compare_transaction(call: Call) -> None:
    """Reads get their values; nothing else may change. Kafka's sends and polls have other forms."""
    asked, answer = call.argument, call.result
    if not isinstance(answer, list) or not asked or not all(
            isinstance(step, list) and len(step) == 3 and step[0] in _WRITES + _READS for step in asked):
        return
    if len(asked) != len(answer) or not all(map(_is_same_step, asked, answer)):
        raise HistoryError(f"line {call.line}: txn was invoked with {asked!r:.60} but completed with other "
                           f"micro-operations, {answer!r:.60}; only the values of reads may differ")


def _is_same_step(asked: list[Any], answer: Any) -> bool:
    return isinstance(answer, list) and len(answer) == 3 and answer[0] == asked[0] and (
        asked[1] is None or answer[1] == asked[1]) and (asked[0] in _READS or asked[2] is None or asked[2] == answer[2])
