"""Converts a history's calls to operations for the linearizability check, without interpreting their values.

The built-in models know what `read` or `cas` means, and interpret each call accordingly. This reader is for the two
cases in which the values already have the form that the model expects: the user has written the model, or the history
is a *recording*, which Fencepost's `exercise` has made by calling the user's own system.

The value of the invocation is the argument, and that of the completion is the result. A `fail` is dropped, and an
`info` is indeterminate. Lists become tuples, sets become frozensets, and maps become hashable dicts.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from enum import StrEnum
from typing import Any

from fencepost.checkers.core.budget import paced
from fencepost.checkers.linearizability.models.reading import hashable
from fencepost.checkers.linearizability.operation import Operation, Recorded
from fencepost.histories.foreign.context import IGNORE_ANSWERS, ReadContext
from fencepost.histories.foreign.error_names import Meaning
from fencepost.histories.foreign.operations import UnclearError
from fencepost.histories.formats.python_values import FrozenMap, frozen
from fencepost.histories.interpretation.keys import has_keys_in_values, with_keys
from fencepost.histories.interpretation.negative_answers import OPTION, error_meaning
from fencepost.histories.interpretation.unread_fields import account_for_fields
from fencepost.histories.pairing import FAIL, INFO, OK, Call
from fencepost.histories.tables import CallTable


class ErrorMeaning(StrEnum):
    """What an `UnclearError` may mean. Each is the name of the option that says so."""

    TIMEOUT = "timeout"
    REFUSAL = "refusal"
    ANSWER = "answer"


_TYPES = {ErrorMeaning.TIMEOUT: INFO, ErrorMeaning.REFUSAL: FAIL, ErrorMeaning.ANSWER: OK}


@dataclass(frozen=True, slots=True)
class VerbatimReader:
    """Converts calls to operations without knowing their functions, in place of a `Reader`.

    fields: the names of further fields of an event that the model needs, such as `version`. If there are any, each
        argument and result becomes a map, such as {"value": 3, "version": 7}.
    is_raw: the model has `raw_values`. No key is looked for in the values, and an `info` keeps its result.
    functions: the model's spelling of each function that is renamed.
    errors: the meaning of each `UnclearError` of the history.
    """

    fields: tuple[str, ...] = ()
    is_raw: bool = False
    functions: Mapping[str, str] = field(default_factory=dict)
    errors: Mapping[str, ErrorMeaning] = field(default_factory=dict)

    def batches(self, calls: Sequence[Call], reading: ReadContext, per_key: bool | None = None) -> Iterator[Recorded]:
        """Yield the operations. Raises HistoryError for a field that is not read, but could change the verdict."""
        per_key = bool(per_key) if reading.is_recording or self.is_raw else per_key
        operations = Recorded()
        if isinstance(calls, CallTable) and (unusual := self._unusual(calls, per_key)) is not None:
            operations += calls.operations(Operation, frozen, FrozenMap, self.functions, self.is_raw, reading.spend)
            calls = list(paced(calls, reading.spend)) if calls.first_extras else unusual
        else:
            calls = with_keys(list(map(self._resolved, paced(calls, reading.spend))), reading, per_key)
            operations += (self._operation(call) for call in paced(calls, reading.spend) if call.type != FAIL)
        account_for_fields(calls, self.fields, reading)
        if not reading.is_recording and reading.negative_answers != IGNORE_ANSWERS:
            _add_gap_of_answers(calls, reading)
        operations.failed += [call.f for call in calls if call.type == FAIL]
        yield operations

    def _unusual(self, table: CallTable, per_key: bool | None) -> list[Call] | None:
        """Return calls that include all with an error or without an `ok`, if the table can convert the calls itself."""
        examples = examples_of(table)
        has_plain_keys = all(isinstance(call.key, int | str | None) for call in examples)
        splits_keys = has_keys_in_values(examples) if per_key is None else per_key
        if self.fields or self.errors or splits_keys or not has_plain_keys:
            return None
        is_plain = [call.type == OK and call.error is None for call in examples]
        return [table[number] for number in sorted(table.select(is_plain, splits_keys=False))]

    def _resolved(self, call: Call) -> Call:
        if not has_unclear_error(call):
            return call
        type_ = _TYPES[self.errors[call.error]]
        return call._replace(type=type_, ret=None if type_ == INFO else call.ret, error=None)

    def _operation(self, call: Call) -> Operation:
        f, argument = self.functions.get(call.f, call.f), self._value(call.argument, call.extra_invoke)
        result = self._value(call.result, call.extra_ok) if call.type == OK or self.is_raw else None
        return Operation(call.call, call.ret, f, argument, result, call.process, hashable(call.key))

    def _value(self, value: Any, extra: dict[str, Any]) -> Any:
        return frozen({"value": value} | {name: extra.get(name) for name in self.fields} if self.fields else value)


def examples_of(calls: Sequence[Call]) -> Sequence[Call]:
    """Return calls that include the first with each function, outcome and error."""
    if not isinstance(calls, CallTable):
        return calls
    return [calls[number] for number in calls.first_of_each_kind(frozenset(calls.first_extras))]


def has_unclear_error(call: Call) -> bool:
    """Return whether the call has returned an error that may be a timeout, a refusal or an answer."""
    return call.type == OK and isinstance(call.error, UnclearError)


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
