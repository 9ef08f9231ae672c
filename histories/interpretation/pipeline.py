"""From paired calls to what a model may read. Every model's history goes through here, from Python as from `check`."""

from collections.abc import Collection, Sequence

from fencepost.histories.foreign.context import ReadContext
from fencepost.histories.interpretation.completions import REPEATING, check_completions
from fencepost.histories.interpretation.keys import hides_keys, split_keys
from fencepost.histories.interpretation.unread_fields import account_for_fields
from fencepost.histories.pairing import Call


def interpret_calls(
    calls: Sequence[Call], reading: ReadContext, per_key: bool | None = None, fields: Collection[str] = (),
    repeating: Collection[str] = REPEATING,
) -> list[Call]:
    """The calls with their keys, each field accounted for and each completion compared with its invocation.

    per_key: whether values are [key value] where there is no key field; None: if they look like it.
    fields: the further fields that the model reads. repeating: see `check_completions`.
    Raises HistoryError; its message begins with the line.
    """
    if per_key is None and hides_keys(calls):
        reading.note("values are taken as [key, value] and checked key by key, as with --per-key")
        per_key = True
    if per_key:
        calls = split_keys(calls)
    account_for_fields(calls, fields, reading)
    return check_completions(calls, repeating, reading)
