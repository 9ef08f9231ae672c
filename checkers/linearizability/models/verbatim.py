"""Converts a history's calls to operations for the linearizability check, without interpreting their values.

The built-in models know what `read` or `cas` means, and interpret each call accordingly. This reader is for the two
cases in which the values already have the form that the model expects: the user has written the model, or the history
is a *recording*, which Fencepost's `exercise` has made by calling the user's own system.

The value of the invocation is the argument, and that of the completion is the result. A `fail` is dropped, and an
`info` is indeterminate. Lists become tuples, sets become frozensets, and maps become hashable dicts.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Any

from fencepost.checkers.core.budget import paced
from fencepost.checkers.linearizability.models.reading import hashable
from fencepost.checkers.linearizability.operation import Operation, Recorded
from fencepost.histories.foreign.context import IGNORE_ANSWERS, ReadContext
from fencepost.histories.foreign.error_names import Meaning
from fencepost.histories.formats.python_values import frozen
from fencepost.histories.interpretation.keys import with_keys
from fencepost.histories.interpretation.negative_answers import OPTION, error_meaning
from fencepost.histories.interpretation.unread_fields import account_for_fields
from fencepost.histories.pairing import FAIL, OK, Call


@dataclass(frozen=True, slots=True)
class VerbatimReader:
    """Converts calls to operations without knowing their functions, in place of a `Reader`.

    fields: the names of further fields of an event that the model needs, such as `version`. If there are any, each
        argument and result becomes a map, such as {"value": 3, "version": 7}.
    """

    fields: tuple[str, ...] = ()

    def batches(self, calls: Sequence[Call], reading: ReadContext, per_key: bool | None = None) -> Iterator[Recorded]:
        """Yield the operations. Raises HistoryError for a field that is not read, but could change the verdict."""
        calls = with_keys(calls, reading, bool(per_key) if reading.is_recording else per_key)
        account_for_fields(calls, self.fields, reading)
        if not reading.is_recording and reading.negative_answers != IGNORE_ANSWERS:
            _add_gap_of_answers(calls, reading)
        operations = Recorded()
        for call in paced(calls, reading.spend):
            if call.type == FAIL:
                operations.failed.append(call.f)
                continue
            argument = self._value(call.argument, call.extra_invoke)
            result = self._value(call.result, call.extra_ok) if call.type == OK else None
            operations.append(
                Operation(call.call, call.ret, call.f, argument, result, call.process, hashable(call.key))
            )
        yield operations

    def _value(self, value: Any, extra: dict[str, Any]) -> Any:
        return frozen({"value": value} | {name: extra.get(name) for name in self.fields} if self.fields else value)


def _add_gap_of_answers(calls: Sequence[Call], reading: ReadContext) -> None:
    """Record a gap if a call failed with an error that may describe the object's state, such as "not found".

    Such an error can be the only sign of lost data. The model never sees errors, so it could not report that.
    """
    answers = (call for call in calls if call.type != OK and error_meaning(call) is not Meaning.OTHER)
    if (call := next(answers, None)) is not None:
        reading.gap(
            f"line {call.line}: the error of {call.f} may be an answer, but your model sees only the results of ok; "
            f"record it as ok with a value, or add --option {OPTION}={IGNORE_ANSWERS} if it says nothing"
        )
