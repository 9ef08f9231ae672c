"""Converts calls to operations without knowing their functions: for a model of the user, and for a recording.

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

    fields: the extra fields that the model reads. With these, each argument and result is a map of `value` and them.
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
    """Record a gap if the error of a call may be an answer of the system.

    A failure such as "not found" may be the violation, and the model never sees it.
    """
    answers = (call for call in calls if call.type != OK and error_meaning(call) is not Meaning.OTHER)
    if (call := next(answers, None)) is not None:
        reading.gap(
            f"line {call.line}: the error of {call.f} may be an answer, but your model sees only the results of ok; "
            f"record it as ok with a value, or add --option {OPTION}={IGNORE_ANSWERS} if it says nothing"
        )
