"""From paired calls to what a model may read. Every model's history goes through here, from Python as from `check`."""

from collections.abc import Collection, Sequence

from fencepost.histories.completions import REPEATING, compared
from fencepost.histories.keyed import hides_keys, split_keys
from fencepost.histories.pairing import Call
from fencepost.histories.reading import Reading
from fencepost.histories.unread import account_for_fields


def understood(
    calls: Sequence[Call], reading: Reading, per_key: bool | None = None, fields: Collection[str] = (),
    repeating: Collection[str] = REPEATING,
) -> list[Call]:
    """The calls with their keys, each field accounted for and each completion compared with its invocation.

    per_key: whether values are [key value] where there is no key field; None: if they look like it.
    fields: the further fields that the model reads. repeating: see `compared`.
    Raises HistoryError; its message begins with the line.
    """
    if per_key is None and hides_keys(calls):
        reading.note("values are taken as [key, value] and checked key by key, as with --per-key")
        per_key = True
    if per_key:
        calls = split_keys(calls)
    account_for_fields(calls, fields, reading)
    return compared(calls, repeating, reading)
