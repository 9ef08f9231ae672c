"""Converts the calls of a history to the operations of a model, for the linearizability check.

A `Call` is an invocation with its completion, as a client recorded them: `f` names the function, and `call` and `ret`
are the two times. An `Operation` has the argument and the result in the form that the model expects. `reading` collects
notes for the user, and gaps.

All models follow Jepsen and Knossos. A `fail` certainly did not happen and proves nothing, so it is dropped. An `info`
is indeterminate, so its operation has no return and no result. But some failures are answers, such as "not found".
Each `Reader` says which of these its model understands (see `negative_answers`).
"""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import partial
from itertools import chain
from typing import Any

from fencepost.checkers.core.budget import paced
from fencepost.checkers.linearizability.models.base import rank
from fencepost.checkers.linearizability.models.unused_values import Conversion, UnusedValues
from fencepost.checkers.linearizability.operation import Operation, Recorded
from fencepost.histories.errors import HistoryError, LineError
from fencepost.histories.foreign.context import ReadContext
from fencepost.histories.foreign.names import normalize_name, synonyms
from fencepost.histories.formats.python_values import FrozenMap
from fencepost.histories.interpretation.answers import Checkable, has_answers
from fencepost.histories.interpretation.completions import REPEATING, is_plain_completion
from fencepost.histories.interpretation.negative_answers import NegativeAnswers
from fencepost.histories.interpretation.pipeline import interpret_calls
from fencepost.histories.interpretation.samples import Sample
from fencepost.histories.interpretation.zero_values import ZeroValues
from fencepost.histories.pairing import FAIL, INFO, OK, Call
from fencepost.histories.tables import CallTable
from fencepost.histories.text.notation import literal
from fencepost.histories.text.suggestions import function_advice, ignoring


@dataclass(frozen=True, slots=True)
class Reader:
    """Converts calls to the operations of one model.

    model: the model's name.
    functions: the conversion of each function; common synonyms of the names also match.
    fields: the extra fields that the model reads.
    repeating: functions whose completion repeats the argument, in addition to `REPEATING`.
    validate: raises HistoryError if the calls do not fit together. It may get only one call of each kind (`samples`).
    negative_answers: says which failures, such as "not found", the model checks as results; None if it checks none.
    add_gaps: adds notes and gaps for calls that can be read in more than one way, and for unused values. It must
        have nothing to say if no call has a value.
    refine: edits the finished list of operations, for conclusions that need the whole history.
    answers: for each meaning of a write's result that the model can check, such as "the previous value", the function
        name that such a call is given.
    answering: the conversion of each function that `answers` names.
    is_queue: a dequeue or a pop may return a zero value for nothing (see `zero_values`).
    """

    model: str
    functions: Mapping[str, Conversion]
    fields: tuple[str, ...] = ()
    repeating: tuple[str, ...] = ()
    validate: Callable[[Sequence[Call]], None] | None = None
    negative_answers: NegativeAnswers | None = None
    add_gaps: Callable[[Sequence[Call], ReadContext], None] | None = None
    refine: Callable[[Recorded, ReadContext], None] | None = None
    answers: Checkable = field(default_factory=dict)
    answering: Mapping[str, Conversion] = field(default_factory=dict)
    is_queue: bool = False

    def __call__(self, calls: Iterable[Call]) -> Recorded:
        """Return the operations. Raises HistoryError for calls that the model does not support."""
        operations = self.read(list(calls), reading := ReadContext())
        operations.gaps = [
            *reading.gaps,
            *(f"{doubt.example}, which only check_history can read" for doubt in reading.doubts),
        ]
        return operations

    def read(self, calls: Sequence[Call], reading: ReadContext, per_key: bool | None = None) -> Recorded:
        """Return the operations, and record notes and counts in `reading`. For `per_key`, see `interpret_calls`."""
        calls, earlier_gaps = self._interpreted(calls, reading, per_key)
        if self.is_queue:
            calls = ZeroValues(iter(calls), reading).read(calls)
        unused = UnusedValues(self.model, reading)
        operations = self._converted(paced(calls, reading.spend), unused, reading)
        if self.refine is not None:
            self.refine(operations, reading)
        operations.gaps = list(reading.gaps[earlier_gaps:])
        return operations

    def batches(self, calls: Sequence[Call], reading: ReadContext, per_key: bool | None = None) -> Iterator[Recorded]:
        """Yield the operations of `read` in batches. Of a `CallTable`, few calls are objects at any time."""
        if isinstance(calls, CallTable) and self.refine is None:
            sample = Sample(calls, self._function_synonyms, per_key, self.fields)
            if chosen := sample.choose(partial(self._is_plain, reading), partial(self._needs_all, reading)):
                unused = UnusedValues(self.model, reading)
                interpreted = self._interpreted(chosen, reading, per_key)[0]
                zeros = ZeroValues(chain.from_iterable(sample.merged(interpreted, ReadContext())), reading)
                for batch in sample.merged(interpreted, reading):
                    reading.spend()
                    yield self._converted(zeros.read(batch) if self.is_queue else batch, unused, reading)
                return
        yield self.read(list(paced(calls, reading.spend)), reading, per_key)

    def _is_plain(self, reading: ReadContext, call: Call) -> bool:
        is_positive = self.negative_answers is None or self.negative_answers.is_plain(call, reading)
        return is_positive and is_plain_completion(call, REPEATING.union(self.repeating))

    def _needs_all(self, reading: ReadContext, sample: list[Call]) -> bool:
        has_values = any(call.argument is not None or call.result is not None for call in sample)
        return (has_values and self.add_gaps is not None) or has_answers(sample, self.answers, reading)

    def _interpreted(self, calls: Sequence[Call], reading: ReadContext, per_key: bool | None) -> tuple[list[Call], int]:
        """Prepare the calls for conversion: resolve synonyms, extract keys, and turn negative answers into results.

        Also return how many gaps `reading` had before the model's `negative_answers` and `add_gaps` added theirs.
        """
        spelled = self._function_synonyms(calls)
        for theirs, ours in spelled.items():
            reading.note(f"the function {theirs} is read as {ours}")
        if spelled:
            calls = [call._replace(f=spelled[call.f]) if call.f in spelled else call for call in calls]
        calls = interpret_calls(calls, reading, per_key, self.fields, REPEATING.union(self.repeating), self.answers)
        if self.validate is not None:
            self.validate(calls)
        earlier_gaps = len(reading.gaps)
        if self.negative_answers is not None:
            calls = self.negative_answers.read(calls, reading)
        if self.add_gaps is not None:
            self.add_gaps(calls, reading)
        return calls, earlier_gaps

    def _converted(self, calls: Iterable[Call], unused: UnusedValues, reading: ReadContext) -> Recorded:
        operations, conversions = Recorded(), {**self.functions, **self.answering}
        for call in calls:
            begin, end, type_, process, f, key, argument, result = call[:8]
            convert = conversions[f]
            # A plain write or read needs no conversion, and calling one would take a tenth of a whole check.
            is_bare = result is None if convert is command else convert is query and argument is None
            if is_bare and type_ == OK and type(argument) in _PLAIN and type(result) in _PLAIN and type(key) in _PLAIN:
                operations.append(tuple.__new__(Operation, (begin, end, f, argument, result, process, key)))
                continue
            operation = convert(call)
            if operation is None:
                operations.failed.append(call.f)
                continue
            operations.append(operation)
            kept = operation.argument
            if argument is kept and (result is operation.result or result is argument or result is True):
                continue
            if result is operation.result and (argument is None or kept == (key, argument)):  # as in a map
                continue
            if type(argument) is list and result == argument and kept == tuple(argument):  # as in a cas
                continue
            if self.add_gaps is None:
                unused.account_for(call, operation, convert)
            # Count the arguments that the conversion has dropped, so that the user learns of them.
            if operation.argument is None and argument and hashable(argument) != operation.result:
                reading.left_out[f"arguments of {call.f}"] += 1
        return operations

    def name_of(self, f: str) -> str | None:
        """Return the model's name for the function, or None if it has no such function."""
        if f in self.functions:
            return f
        return next((ours for name in synonyms(f) for ours in self.functions if normalize_name(ours) == name), None)

    def _function_synonyms(self, calls: Sequence[Call]) -> dict[str, str]:
        spelled: dict[str, str] = {}
        for call in calls:
            if call.f not in self.functions and call.f not in spelled:
                ours = self.name_of(call.f)
                if ours is None:
                    raise self._unknown(call)
                spelled[call.f] = ours
        return spelled

    def _unknown(self, call: Call) -> HistoryError:
        texts = [name for name, value in call.extra_invoke.items() if isinstance(value, str)]
        if call.f == "txn" and texts and not isinstance(call.argument, list):
            return LineError(
                f"line {call.line}: the operation has no field f; if its function has another name, "
                f"add an option such as --field {texts[0]}=f"
            )
        return LineError(
            f"line {call.line}: {self.model} has no operation {call.f!r} (it has {', '.join(self.functions)}): "
            f"{function_advice(call.f, self.functions)}"
        )


def operation_of(call: Call, argument: Any = None, result: Any = None) -> Operation:
    """Return the call as an operation with this argument and result. An indeterminate call gets no result."""
    ret, key = call.ret, call.key
    if call.type == INFO:
        ret = result = None
    # This runs for each operation. The tests save calls, and `tuple.__new__` is twice as fast as the constructor.
    if type(argument) not in _PLAIN:
        argument = hashable(argument)
    if type(result) not in _PLAIN or type(key) not in _PLAIN:
        result, key = hashable(result), hashable(key)
    return tuple.__new__(Operation, (call.call, ret, call.f, argument, result, call.process, key))


def done(call: Call) -> Any:
    """Return the value of a command, such as the value written.

    As in Knossos, the value of an `ok` completion replaces that of the invocation. A completion value of another type,
    such as true after 3, is only an acknowledgment and is ignored.
    """
    invoked, completed = call.argument, call.result
    if invoked is completed:
        return invoked
    if invoked is None or (call.type == OK and completed is not None and _is_alike(invoked, completed)):
        return completed
    return invoked


def _is_alike(one: Any, other: Any) -> bool:
    return any(isinstance(one, kind) and isinstance(other, kind) for kind in (bool, str, list | tuple, dict)) or (
        isinstance(one, int | float)
        and isinstance(other, int | float)
        and not isinstance(one, bool)
        and not isinstance(other, bool)
    )


def command(call: Call) -> Operation | None:
    """Convert a call that has an argument and no result, such as `write(3)`."""
    return None if call.type == FAIL else operation_of(call, done(call))


def query(call: Call) -> Operation | None:
    """Convert a call with only a result, such as `read() -> 3`. Raises HistoryError if a read has an argument."""
    if call.type == FAIL:
        return None
    invoked = call.argument
    if invoked and call.type == OK and call.key is None and invoked != call.result and call.f == "read":
        raise LineError(
            f"line {call.line}: read takes no argument but has {literal(invoked):.40}; if that names a key, give "
            "every operation a field key, or use --per-key or --model kv; otherwise "
            + ignoring("--field read.argument", "the argument means nothing")
        )
    return operation_of(call, None, call.result)


def exchange(call: Call) -> Operation | None:
    """Convert a call that has an argument and a result, such as `get("x") -> 3`."""
    return None if call.type == FAIL else operation_of(call, call.argument, call.result)


def refused_as(call: Call, *errors: str) -> bool:
    """Return whether the call failed with one of these errors. Give them as lower-case letters, such as "badversion".

    Only letters are compared, because tools spell errors differently: BadVersion, BAD_VERSION, :bad-version,
    BadVersionException.
    """
    if call.type != FAIL or call.error is None:
        return False
    said = call.error if isinstance(call.error, list | tuple) else [call.error]
    spelled = ["".join(filter(str.isalpha, str(part).lower())) for part in said]
    return any(error in part for error in errors for part in spelled)


def pair_of(call: Call, meaning: str) -> tuple[Any, Any]:
    """Return the command's value as a pair. Raises HistoryError if it is not one; `meaning` describes the pair."""
    value = done(call)
    if not isinstance(value, (list, tuple)) or len(value) != 2:
        raise LineError(f"line {call.line}: the value of {call.f} should be {meaning}, but is {literal(value)}")
    return value[0], value[1]


#: Types that are already hashable. Long lists rarely hold anything else.
_PLAIN = frozenset({int, str, type(None)})


def hashable(value: Any) -> Any:
    """Return a hashable form of plain data: sequences and sets become tuples, and maps become `FrozenMap`s."""
    kind = value.__class__
    if kind is int or kind is str or value is None:  # fast path for the most common values
        return value
    if isinstance(value, (list, tuple)):
        return tuple(value) if _PLAIN.issuperset(map(type, value)) else tuple(hashable(element) for element in value)
    if isinstance(value, dict):
        return FrozenMap(sorted(((hashable(key), hashable(held)) for key, held in value.items()), key=rank))
    if isinstance(value, set | frozenset):
        return tuple(sorted((hashable(element) for element in value), key=rank))
    return value
