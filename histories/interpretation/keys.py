"""Extracts keys from values. Jepsen's independent workloads and Maelstrom write each value as `[key value]`."""

from collections.abc import Iterable, Sequence
from typing import Any

from fencepost.histories.errors import LineError
from fencepost.histories.foreign.context import ReadContext
from fencepost.histories.pairing import OK, Call
from fencepost.histories.text.notation import literal

#: The functions that read one object and take no argument.
_READS = ("read", "sync-read", "dequeue", "pop")


def with_keys(calls: Sequence[Call], reading: ReadContext, per_key: bool | None) -> Sequence[Call]:
    """Split off the keys if `per_key` says so, or if it is None and the values show it. Raises HistoryError."""
    if per_key is None and has_keys_in_values(calls):
        reading.note("values are taken as [key, value] and checked key by key, as with --per-key")
        per_key = True
    return split_keys(calls) if per_key else calls


def split_keys(calls: Iterable[Call]) -> list[Call]:
    """Return the calls with the key moved out of `[key value]`. Calls that have a key are unchanged.

    Raises HistoryError if a value is not such a pair, or if a completion has a different key.
    """
    return [call if call.key is not None else _split(call) for call in calls]


def has_keys_in_values(calls: Sequence[Call]) -> bool:
    """Return whether every value is evidently [key value].

    That is so if all reads are invoked with [something nil]. In a history without reads, it is so if all
    compare-and-sets have the form [key [expected new]].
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
        raise LineError(
            f"line {call.line}: with --per-key the value of {call.f} should be [key value] where there is no "
            f"key field, but is {str(call.argument)[:60]}"
        )
    key, argument = call.argument
    result = call.result
    if _is_pair(result) and result[0] == key:
        result = result[1]
    elif _is_pair(result) and call.type == OK and result != argument:
        raise LineError(
            f"line {call.line}: {call.f} was invoked on the key {literal(key):.40} but completed on "
            f"{literal(result[0]):.40}; a completion must have the key of its invocation"
        )
    return call._replace(key=tuple(key) if isinstance(key, list) else key, argument=argument, result=result)
