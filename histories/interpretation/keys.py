"""Keys that hide in values: Jepsen's independent workloads and Maelstrom's write `[key value]` as the value."""

from collections.abc import Iterable, Sequence
from typing import Any

from fencepost.histories.errors import HistoryError
from fencepost.histories.pairing import OK, Call

#: What reads of one object are called, which take no argument.
_READS = ("read", "sync-read", "dequeue", "pop")


def split_keys(calls: Iterable[Call]) -> list[Call]:
    """The calls with the key taken out of `[key value]`, where they have no key of their own.

    Raises HistoryError, in one line, for a value that is no such pair, or a completion with another key.
    """
    return [call if call.key is not None else _split(call) for call in calls]


def hides_keys(calls: Sequence[Call]) -> bool:
    """Whether every value is [key value]: nobody asks a read of one object with [something, nil].

    Without reads, a compare-and-set of the form [key [expected new]] shows it.
    """
    if not all(call.key is None and _is_pair(call.argument) for call in calls):
        return False
    reads = [call.argument for call in calls if call.f in _READS]
    if reads:
        return all(value is None for _, value in reads)
    swaps = [call.argument for call in calls if call.f == "cas"]
    return bool(swaps) and all(_is_pair(value) and not _is_pair(key) for key, value in swaps)


def _is_pair(value: Any) -> bool:
    return isinstance(value, list | tuple) and len(value) == 2


def _split(call: Call) -> Call:
    if not _is_pair(call.argument):
        raise HistoryError(
            f"line {call.line}: with --per-key the value of {call.f} should be [key value] where there is no "
            f"key field, but is {str(call.argument)[:60]}")
    key, argument = call.argument
    result = call.result
    if _is_pair(result) and result[0] == key:
        result = result[1]
    elif _is_pair(result) and call.type == OK and result != argument:
        raise HistoryError(f"line {call.line}: {call.f} was invoked on the key {key!r:.40} but completed on "
                           f"{result[0]!r:.40}; a completion must have the key of its invocation")
    return call._replace(key=tuple(key) if isinstance(key, list) else key, argument=argument, result=result)
