"""Reads negative answers: a read of nil, and the errors "not found", "empty" and "precondition failed".

A store that loses data gives such answers, so they are checked, even if the client recorded them as `fail`:

- A read that fails with "not found", or a dequeue with "empty", found nothing.
- A write or a compare-and-set of a register, a delete or a remove that fails with "not found" is such a read.
- A compare-and-set that returns false, or fails with "precondition failed" or "mismatch", saw another value.

Maelstrom's codes 20 and 22 count too. Other failures, such as a timeout or "node not found", prove nothing. Neither
does a failed transaction, whatever its error.

The verdict is `unknown` if an answer is in doubt:

- the error may be about something other than the key, such as "table not found", "missing" or 404;
- a register reads nil before any write, although `--initial` gives it a value;
- a read has a version but no value, although other reads have values;
- the operation is `info`. Record it as `fail`.

`--option negative_answers=check` checks the first three kinds too. `--option negative_answers=ignore` gives Knossos's
meaning: these failures are dropped, and a read of nil matches any value of a register, except in the model `etcd`.
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from typing import Any

from fencepost.histories.foreign.context import CHECK_ANSWERS, IGNORE_ANSWERS, ReadContext, ReadGapKind
from fencepost.histories.foreign.error_names import Meaning, meaning_of
from fencepost.histories.interpretation.initial import initial_of
from fencepost.histories.pairing import FAIL, INFO, OK, Call
from fencepost.histories.text.notation import literal

#: The option's name.
OPTION = "negative_answers"
#: The gap of a register whose answers are all negative.
_NO_WRITE_SEEN = "nothing was tested: no read saw any write, so the writes may all be lost"

#: Replaces the error of an ignored answer, so that no later step reads it.
_IGNORED = "ignored"
#: The fields of a completion that may hold its error, or the details of its field `error`.
_ERROR_FIELDS = ("code", "error_code", "error-code", "reason", "status", "exception", "message", "msg", "text")
#: The number of calls between two checks of the limits.
_CALLS_PER_CHECK = 1_000
_READ_STEPS = ("r", "read")
_CHOICES = f"add --option {OPTION}={CHECK_ANSWERS} if it found nothing, or {OPTION}={IGNORE_ANSWERS} if it says nothing"


@dataclass(frozen=True, slots=True)
class NegativeAnswers:
    """The negative answers that a model understands.

    lookups: each function that can find nothing -> its result in that case.
    updates: each function that fails if its key is missing -> the lookup that shows the same.
    is_register: whether Knossos takes a read of nil for a read without an answer.
    may_lag: whether a read may miss a write that has returned.
    """

    lookups: Mapping[str, Any] = field(default_factory=dict)
    updates: Mapping[str, str] = field(default_factory=dict)
    is_register: bool = False
    may_lag: bool = False

    def read(
        self, calls: Sequence[Call], reading: ReadContext, name_of: Callable[[str], str | None] = str
    ) -> list[Call]:
        """Return the calls with their negative answers as results. Answers that are in doubt become gaps of `reading`.

        name_of: gives the model's name for a function of the history.
        """
        return _History(self, calls, reading, name_of).read()

    def is_plain(self, call: Call, reading: ReadContext) -> bool:
        """Return whether `read` leaves every call of this kind as it is (see `samples`)."""
        if call.type == OK:
            return call.result is not None or call.f not in self.lookups
        if isinstance(call.result, str) and call.result != call.argument:  # it may be the error
            return False
        meaning = error_meaning(call)
        return meaning is Meaning.OTHER or (meaning is Meaning.MISMATCH and reading.negative_answers != IGNORE_ANSWERS)


def error_meaning(call: Call) -> Meaning:
    """Return what the error of a call says about the object."""
    return meaning_of(_error_of(call))


def _error_of(call: Call) -> Any:
    """Return the error, with its details. Without a field `error`, it is the first other field that says something."""
    if call.type == OK or (call.error is not None and not call.extra_ok):
        return call.error
    others = [call.extra_ok[name] for name in _ERROR_FIELDS if name in call.extra_ok]
    if call.error is not None:
        return [call.error, *others] if others and meaning_of(call.error) is Meaning.OTHER else call.error
    if isinstance(call.result, str) and call.result != call.argument:
        others.insert(0, call.result)
    if call.extra_ok.get("found") is False:  # Go writes that after a timeout too
        others.append("found: false, so it may be missing")
    return next((other for other in others if meaning_of(other) is not Meaning.OTHER), None)


class _History:
    """One reading of the negative answers in a history."""

    def __init__(
        self,
        model: NegativeAnswers,
        calls: Sequence[Call],
        reading: ReadContext,
        name_of: Callable[[str], str | None],
    ) -> None:
        self._model, self._calls, self._reading = model, calls, reading
        self._names = {f: name_of(f) or f for f in dict.fromkeys(call.f for call in calls)}
        self._lookups = {f: model.lookups[name] for f, name in self._names.items() if name in model.lookups}
        self._is_ignoring = reading.negative_answers == IGNORE_ANSWERS
        self._is_checking = reading.negative_answers == CHECK_ANSWERS
        self._has_updates = len(self._lookups) < len(self._names)
        self._has_values = any(call.f in self._lookups and _has_value(call) for call in calls)
        #: The first gap of each kind.
        self._gaps: dict[str, str] = {}

    def read(self) -> list[Call]:
        kept = []
        for position, call in enumerate(self._calls):
            if position % _CALLS_PER_CHECK == 0:
                self._reading.spend()
            is_plain = call.error is None and call.result is not None and call.type == OK and call.f != "txn"
            answer = call if is_plain else self._answer(call)
            if answer is not None:
                kept.append(answer)
        for gap in self._gaps.values():
            self._reading.gap(gap)
        if self._saw_no_write():
            self._reading.gap(_NO_WRITE_SEEN, ReadGapKind.NO_WRITE_SEEN)
        return kept

    def _answer(self, call: Call) -> Call | None:
        """Return the call as the model should see it, or None to leave it out."""
        if call.type != OK:
            return self._failure(call)
        if call.f in self._lookups and _is_zero_for_not_found(call):
            call = call._replace(result=self._lookups[call.f])
        if not self._model.is_register:
            return call
        if call.f == "txn":
            return self._transaction(call)
        return self._nil_read(call) if call.f in self._lookups and call.result is None else call

    def _failure(self, call: Call) -> Call | None:
        name, meaning = self._names[call.f], error_meaning(call)
        is_mismatch = meaning is Meaning.MISMATCH and name == "cas"
        if meaning is Meaning.EMPTY and name not in ("dequeue", "pop"):
            meaning = Meaning.MAYBE_NOT_FOUND
        is_empty = meaning is Meaning.EMPTY
        is_missing = meaning in (Meaning.NOT_FOUND, Meaning.MAYBE_NOT_FOUND)
        is_understood = name in self._model.lookups or name in self._model.updates
        if not is_understood or not (is_mismatch or is_empty or is_missing):
            return call
        if self._is_ignoring:
            return call._replace(error=_IGNORED)
        if is_mismatch:
            self._reading.has_negative_answers = True
            return call
        if self._reading.initial is None and self._is_early(call):
            return call
        said = f"{name} ended with {literal(_error_of(call)):.60}"
        if call.type == INFO:
            advice = f"record it as fail, or add --option {OPTION}={IGNORE_ANSWERS}"
            self._gap("info", call, f"{said} but is indeterminate, so that answer was not checked; {advice}")
            return call
        if meaning is Meaning.MAYBE_NOT_FOUND and not self._is_checking:
            self._gap("error", call, f"{said}, which may mean that the key was lost; {_CHOICES}")
            return call
        return self._found_nothing(call, name)

    def _found_nothing(self, call: Call, name: str) -> Call | None:
        """Return a failed call as a lookup that succeeded."""
        self._reading.has_negative_answers = True
        lookup = self._model.updates.get(name, name)
        if lookup == name:
            self._reading.note(f"a {call.f} that failed because it found nothing is checked as an answer")
        else:
            self._reading.note(f"a {call.f} that failed because it found no key is checked as a {lookup}")
            call = call._replace(f=lookup, argument=call.argument if name in ("delete", "remove") else None)
        call = call._replace(type=OK, result=self._model.lookups[lookup], error=None, extra_ok={})
        return self._nil_read(call) if self._model.is_register else call

    def _nil_read(self, call: Call) -> Call | None:
        if call.extra_ok.get("version") is not None:
            return self._read_of_version(call)
        initial = initial_of(self._reading.initial, call.key)
        if self._is_ignoring and (self._has_updates or initial is not None):
            self._reading.left_out["reads of nil"] += 1
            return None
        if initial is not None and not self._is_checking and (self._model.may_lag or self._is_early(call)):
            self._gap(
                "initial",
                call,
                f"{call.f} found nothing, but the initial value is {literal(initial):.40}; remove "
                f"--initial if keys start absent, or {_CHOICES}",
            )
            self._reading.left_out["reads of nil"] += 1
            return None
        self._reading.has_negative_answers = True
        return call

    def _read_of_version(self, call: Call) -> Call | None:
        """Handle a read with a version but no value. Some clients record only versions, and nil may be written."""
        version = call.extra_ok["version"]
        if not self._has_values or not version or self._writes_nil:
            return call
        if self._is_ignoring:
            self._reading.left_out["reads of nil"] += 1
            return None
        if self._is_checking:
            self._reading.has_negative_answers = True
            return call._replace(extra_ok={})
        self._gap("version", call, f"a read returned version {literal(version):.20} without its value; {_CHOICES}")
        return call

    @cached_property
    def _writes_nil(self) -> bool:
        written = [call.argument for call in self._calls if call.f not in self._lookups and call.type != FAIL]
        return any(value is None or (isinstance(value, list) and value[-1:] == [None]) for value in written)

    def _transaction(self, call: Call) -> Call:
        if not isinstance(call.result, list | tuple):
            return call
        steps = [step for step in call.result if not _is_read_step(step) or step[2] is not None]
        self._has_values = self._has_values or any(map(_is_read_step, steps))
        if len(steps) == len(call.result):
            return call
        if not self._is_ignoring:
            self._reading.has_negative_answers = True
            return call
        self._reading.left_out["reads of nil"] += len(call.result) - len(steps)
        return call._replace(argument=steps, result=steps)

    def _is_early(self, call: Call) -> bool:
        """Return whether the call began before any operation showed that its key exists."""
        return call.call <= self._exists_from.get(literal(call.key), call.call)

    @cached_property
    def _exists_from(self) -> dict[str, int]:
        """For each key, the first return of an operation that shows that the key exists."""
        first: dict[str, int] = {}
        for call in self._calls:
            if call.type == OK and call.ret is not None and (call.f not in self._lookups or _has_value(call)):
                key = literal(call.key)
                first[key] = min(call.ret, first.get(key, call.ret))
        return first

    def _gap(self, kind: str, call: Call, words: str) -> None:
        self._gaps.setdefault(kind, f"line {call.line}: {words}")

    def _saw_no_write(self) -> bool:
        """Return whether a register was updated, but all its answers are negative."""
        if not self._model.is_register or self._model.may_lag or self._has_values or not self._has_updates:
            return False
        returned = [call for call in self._calls if call.type == OK]
        if any(self._names[call.f] == "cas" or call.extra_ok.get("version") for call in returned):
            return False
        return self._reading.has_negative_answers or any(call.f in self._lookups for call in returned)


def _has_value(call: Call) -> bool:
    return call.type == OK and call.result is not None and not _is_zero_for_not_found(call)


def _is_zero_for_not_found(call: Call) -> bool:
    """Whether the call has an empty result together with the error "not found".

    Go returns 0 or "" beside an error.
    """
    return not call.result and call.error is not None and meaning_of(call.error) is Meaning.NOT_FOUND


def _is_read_step(step: Any) -> bool:
    return isinstance(step, list | tuple) and len(step) == 3 and step[0] in _READ_STEPS
