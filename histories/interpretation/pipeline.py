"""Prepares paired calls for a model. Every history passes through here, from Python and from `fencepost check`."""

from collections.abc import Collection, Sequence

from fencepost.histories.foreign.context import ReadContext
from fencepost.histories.interpretation.answers import Checkable, read_answers
from fencepost.histories.interpretation.completions import REPEATING, check_completions
from fencepost.histories.interpretation.keys import with_keys
from fencepost.histories.interpretation.unread_fields import account_for_fields
from fencepost.histories.pairing import Call


def interpret_calls(
    calls: Sequence[Call],
    reading: ReadContext,
    per_key: bool | None = None,
    fields: Collection[str] = (),
    repeating: Collection[str] = REPEATING,
    checkable: Checkable | None = None,
) -> list[Call]:
    """Extract the keys, account for every field, and compare each completion with its invocation.

    per_key: whether values are [key value] if there is no key field. None detects it.
    fields: the extra fields that the model reads. repeating: see `check_completions`.
    checkable: the answers of commands that the model can check.
    Raises HistoryError, with a message that begins with the line number.
    """
    calls = with_keys(calls, reading, per_key)
    calls = read_answers(calls, checkable or {}, reading)
    account_for_fields(calls, fields, reading)
    return check_completions(calls, repeating, reading)
