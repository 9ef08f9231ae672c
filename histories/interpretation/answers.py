"""Reads what a command answers beside its success, such as the `false` of a delete or the old value of a put.

`--field F.result=MEANING` says what the results of the function F mean:

- `previous`: the value that a put, a write, an append or a delete replaced, or nil for none (`kv` and the registers);
- `changed`: true or 1 if a delete or a remove found its key, or if an add was new (`kv` and `set`);
- `applied`: false or 0 if the command failed, for whatever reason;
- `offset`: where an append of `at-least-once-log` was written;
- `ignore`: nothing.

Without the option, results that are evidently earlier values are read as `previous`, with a note. If several meanings
are plausible, the history is checked with each. Unless they agree, the verdict is `unknown` and names the options.
A result or an argument that the model cannot use gives `unknown` too. Exceptions are zero values, and
acknowledgments such as a count of 1.
"""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from fencepost.histories.errors import InputError, LineError
from fencepost.histories.foreign.context import Doubt, ReadContext
from fencepost.histories.foreign.error_names import COMPARISON_FAILED
from fencepost.histories.foreign.names import ResultMeaning, normalize_name, spellings, synonyms
from fencepost.histories.foreign.operations import ANSWER
from fencepost.histories.foreign.outcomes import is_success, suggests_failure
from fencepost.histories.interpretation.initial import InitialByKey
from fencepost.histories.pairing import FAIL, OK, Call
from fencepost.histories.text.notation import literal

#: For each command of a model, the meanings that it can check, and the function that such a call then has.
#: The model itself reads the result of a command that is listed without a meaning.
Checkable = Mapping[str, Mapping[ResultMeaning, str]]

_REFUSABLE = frozenset({"write", "add", "delete", "enqueue", "push", "acquire", "release", "insert", "transfer"})
#: For these, no later step takes false for a failure.
_FALSE_IN_DOUBT = ("insert", "transfer")
#: The fields of a completion that hold an answer.
_FIELDS = spellings(previous="prev prevvalue previousvalue old oldvalue", changed="deleted removed existed found added")


def read_answers(calls: Sequence[Call], checkable: Checkable, reading: ReadContext) -> list[Call]:
    """Return the calls with the answers whose meaning is known. Other answers become `reading.doubts`.

    Raises InputError if the user has given a meaning that does not fit.
    """
    found = list(calls)
    for command, meaning, places in _answering_commands(calls, checkable, reading):
        for place, call in zip(places, command.read(meaning or command.evident_meaning(calls)), strict=True):
            found[place] = call
    return found


def has_answers(calls: Sequence[Call], checkable: Checkable, reading: ReadContext) -> bool:
    """Return whether `read_answers` has anything to read."""
    return any(
        meaning or not command.only_acknowledges()
        for command, meaning, _ in _answering_commands(calls, checkable, reading)
    )


def _answering_commands(
    calls: Sequence[Call], checkable: Checkable, reading: ReadContext
) -> Iterator[tuple[_Command, ResultMeaning | None, list[int]]]:
    """Yield each command that has answers, with the meaning that the user gave them, and the places of its calls."""
    for f in dict.fromkeys(call.f for call in calls):
        meaning, own = reading.names.result_meaning(f), checkable.get(f, {})
        if not (meaning or own or (f not in checkable and _REFUSABLE.intersection(synonyms(f)))):
            continue
        reading.spend()
        places = [position for position, call in enumerate(calls) if call.f == f and call.type == OK]
        command = _Command(f, [calls[place] for place in places], own, reading)
        if meaning or command.has_answers:
            yield command, meaning, places


class _Command:
    """The successful calls of one function."""

    def __init__(self, f: str, calls: list[Call], checkable: Mapping[ResultMeaning, str], reading: ReadContext) -> None:
        self._f, self._calls, self._checkable, self._reading = f, calls, checkable, reading
        names = dict.fromkeys(name for call in calls for name in call.extra_ok)
        fields = [name for name in names if name == ANSWER or self._meaning_of_field(name) in checkable]
        #: The field that has the answers, or None if they are the completions' values.
        self._field = fields[0] if fields else None
        self.has_answers = bool(fields) or any(
            call.result is not None and (call.result != call.argument or type(call.result) is not type(call.argument))
            for call in calls
        )

    def only_acknowledges(self) -> bool:
        """Return whether the results say nothing but "done".

        Each must be true or nil, and true must not be able to mean "this changed the object" in the model.
        """
        is_bare = self._field is None and ResultMeaning.CHANGED not in self._checkable
        return is_bare and all(call.result is None or call.result is True for call in self._calls)

    @staticmethod
    def _meaning_of_field(name: object) -> str | None:
        return ResultMeaning.OFFSET if name == ResultMeaning.OFFSET else _FIELDS.get(normalize_name(str(name)))

    def _answer(self, call: Call) -> Any:
        if self._field is not None:
            return call.extra_ok.get(self._field)
        return (
            call.result[1]
            if _has_key_in_value(call) and _is_pair(call.result) and call.result[0] == call.argument[0]
            else call.result
        )

    def evident_meaning(self, history: Sequence[Call]) -> ResultMeaning | None:
        """Return PREVIOUS if the answers can hardly be anything else."""
        if ResultMeaning.PREVIOUS not in self._checkable:
            return None
        if self._meaning_of_field(self._field) != ResultMeaning.PREVIOUS:
            initial, answers = self._initial_values(), list(map(self._answer, self._calls))
            written = Counter(map(literal, [*initial, *map(_written, history)]))
            values = [
                (literal(answer), call)
                for answer, call in zip(answers, self._calls, strict=True)
                if answer not in (None, "")
            ]
            echoes = [text for text, call in values if text == literal(_written(call))]
            if len(echoes) == len(values) or any(written[text] < 2 for text in echoes):
                return None
            if any(text not in written for text, _ in values) or any(map(is_success, answers)):
                return None
            if all(isinstance(answer, int) for answer in answers) and not any(answer in initial for answer in answers):
                return None  # these may be counts or revisions
        self._reading.note(f"the result of {self._f} is read as the previous value")
        return ResultMeaning.PREVIOUS

    def _initial_values(self) -> list[Any]:
        initial = self._reading.initial
        return list(initial.values()) if isinstance(initial, InitialByKey) else [initial]

    def read(self, meaning: ResultMeaning | None) -> list[Call]:
        """Return the calls as the model gets them."""
        if meaning is None:
            return self._in_doubt()
        if meaning is not ResultMeaning.APPLIED and meaning not in self._checkable:
            known = " or ".join([*self._checkable, ResultMeaning.APPLIED])
            raise InputError(f"--field {self._f}.result={meaning}: this model cannot check that; use {known}")
        may_be_zero = meaning is ResultMeaning.PREVIOUS and self._field == ANSWER
        if may_be_zero and 0 in [*self._initial_values(), *map(_written, self._calls)]:
            self._reading.gap(
                f"in this format, a {self._f} that returned 0 looks like one without a result; use other values"
            )
            return [call if self._answer(call) is None else self._with(call, meaning) for call in self._calls]
        return [self._with(call, meaning) for call in self._calls]

    def _with(self, call: Call, meaning: ResultMeaning) -> Call:
        answer, bare = self._answer(call), self._bare(call)
        if meaning is ResultMeaning.PREVIOUS:
            return bare._replace(f=self._checkable[meaning], result=answer)
        if answer is None or (is_success(answer) and answer is not True):
            return bare
        if not isinstance(answer, int):
            raise LineError(
                f"line {call.line}: {call.f} returned {literal(answer):.40}, which does not fit "
                f"--field {call.f}.result={meaning}; correct one of them"
            )
        if meaning is ResultMeaning.APPLIED:
            return bare if answer else bare._replace(type=FAIL, error=COMPARISON_FAILED if call.f == "cas" else None)
        return bare._replace(
            f=self._checkable[meaning], result=answer if meaning is ResultMeaning.OFFSET else bool(answer)
        )

    def _bare(self, call: Call) -> Call:
        return call._replace(
            result=None, extra_ok={name: value for name, value in call.extra_ok.items() if name != self._field}
        )

    def _in_doubt(self) -> list[Call]:
        """Record a `Doubt` if the results have several plausible meanings, and return the calls without those results.

        A result of false is kept if it is assumed to mean failure, so that `check_completions` turns it into `fail`.
        """
        answered = [call for call in self._calls if self._answer(call) is not None]
        answered = [call for call in answered if self._answer(call) is True or not is_success(self._answer(call))]
        if not answered or not (meanings := self._plausible(answered)):
            return self._calls
        first = next((call for call in answered if not self._answer(call)), answered[0])
        has_failed = self._field is None and first.result is False and self._f not in _FALSE_IN_DOUBT
        said = f"line {first.line}: {self._f} returned {literal(self._answer(first)):.40}"
        self._reading.doubts.append(Doubt(self._f, said, "applied" if has_failed else "ignore", tuple(meanings)))
        return [call if has_failed and call.result is False else self._bare(call) for call in self._calls]

    def _plausible(self, calls: list[Call]) -> list[ResultMeaning]:
        answers, checkable = list(map(self._answer, calls)), self._checkable
        if ResultMeaning.OFFSET in checkable:
            return [ResultMeaning.OFFSET] if all(type(answer) is int for answer in answers) else []
        if not all(answer in (0, 1) for answer in answers):
            is_value = self._f == "delete" and not any(map(suggests_failure, answers))
            is_key = all(self._answer(call) == call.key for call in calls)
            return [ResultMeaning.PREVIOUS] if is_value and not is_key and ResultMeaning.PREVIOUS in checkable else []
        are_flags = self._field is None and all(isinstance(answer, bool) for answer in answers)
        if ResultMeaning.CHANGED in checkable:
            is_read_by_model = are_flags and checkable[ResultMeaning.CHANGED] == self._f
            return [] if is_read_by_model else [ResultMeaning.CHANGED]
        # A completion may fill in a missing argument, and must not contradict one of its own type.
        has_no_value = self._f in ("acquire", "release", "delete")
        may_be_values = any(type(call.argument) is type(call.result) or call.argument is None for call in calls)
        if all(answers) or (may_be_values and not has_no_value) or (are_flags and self._f not in _FALSE_IN_DOUBT):
            return []
        return [ResultMeaning.APPLIED]


def _is_pair(value: Any) -> bool:
    return isinstance(value, list | tuple) and len(value) == 2


def _has_key_in_value(call: Call) -> bool:
    return call.key is None and call.f in ("put", "append", "delete") and _is_pair(call.argument)


def _written(call: Call) -> Any:
    if _has_key_in_value(call) or (call.f == "cas" and _is_pair(call.argument)):
        return call.argument[1]
    return call.argument if call.f in ("put", "write") else None
