"""Reads the zero value that Go returns for an empty queue.

A dequeue or a pop of `""`, 0 or an empty struct that nobody enqueued is checked as one that found nothing. The verdict
is `unknown` instead of `valid`, unless you give `negative_answers=check`.
"""

from collections.abc import Iterator, Sequence
from typing import Any

from fencepost.histories.foreign.context import CHECK_ANSWERS, IGNORE_ANSWERS, ReadContext
from fencepost.histories.interpretation.initial import initial_of
from fencepost.histories.interpretation.negative_answers import OPTION
from fencepost.histories.pairing import OK, Call
from fencepost.histories.text.notation import literal

_TAKING = ("dequeue", "pop")


def is_zero(value: Any) -> bool:
    """Return whether a value is what Go gives a variable of its type at first. Nil is no value."""
    return not any(value.values()) if isinstance(value, dict) else not value and value is not None


def zero_words(call: Call) -> str:
    """Return the start of the question about a call that has returned such a value."""
    return f"line {call.line}: {call.f} returned {literal(call.result):.40}, which nobody enqueued"


class ZeroValues:
    """Turns the zero values of one history into negative answers.

    history: all its calls. They are searched only as far as is needed.
    """

    def __init__(self, history: Iterator[Call], reading: ReadContext) -> None:
        self._reading = reading
        self._unsearched = history
        self._enqueued: set[str] = set()
        self._has_asked = False

    def read(self, calls: Sequence[Call]) -> Sequence[Call]:
        """Return some of the history's calls as the model should see them."""
        reading = self._reading
        if reading.has_found or reading.is_ok_found:  # the history says itself when nothing was found
            return calls
        doubtful = {
            id(call)
            for call in calls
            if call.f in _TAKING and (not call.result or type(call.result) is dict) and self._is_doubtful(call)
        }
        if not doubtful:
            return calls
        if reading.negative_answers == IGNORE_ANSWERS:
            reading.left_out["zero values that nobody enqueued"] += len(doubtful)
            return [call for call in calls if id(call) not in doubtful]
        reading.has_negative_answers = True
        if reading.negative_answers != CHECK_ANSWERS and not self._has_asked:
            self._has_asked = True
            reading.gap(
                f"{zero_words(next(call for call in calls if id(call) in doubtful))}; if that means that it found "
                f"nothing, add --option {OPTION}={CHECK_ANSWERS}; an element would be a violation"
            )
        return [call._replace(result=None) if id(call) in doubtful else call for call in calls]

    def _is_doubtful(self, call: Call) -> bool:
        if call.type != OK or not is_zero(call.result):
            return False
        initial = initial_of(self._reading.initial, call.key)
        if isinstance(initial, list | tuple) and call.result in initial:
            return False
        wanted = _element(call, call.result)
        while wanted not in self._enqueued and (other := next(self._unsearched, None)) is not None:
            if other.f not in _TAKING and is_zero(value := other.result if other.argument is None else other.argument):
                self._enqueued.add(_element(other, value))
        return wanted not in self._enqueued


def _element(call: Call, value: Any) -> str:
    # 0 equals 0.0, and a struct may list its fields in any order.
    return literal([call.key, sorted(map(str, value)) if isinstance(value, dict) else value == 0 or value])
